//! Tests values that a shell, a file format or a terminal could misinterpret, in the inventory, in
//! a secret and in data from a host. Each value must be rejected or arrive unchanged, and none may
//! be executed on a host or on this machine.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;

use super::{APPLY, DRIFT_FILE, ensure_contains, ensure_recovers, fault_drill, write_playbook};
use crate::command::{Result, TimedCommand, ensure, wait_for};
use crate::lab::{HOSTS, Lab, seconds};
use crate::operator_dir::read;
use crate::runner::Drill;
use crate::stage::Stage;

pub const DRILLS: &[Drill] =
    &[fault_drill("hostile-values", &["F85"], "refused, or as they are on 4 hosts; 0 commands run", |s| {
        let (file, original) = ("secrets.toml", s.workdir.path("secrets.toml"));
        let summary = s.as_second_operator(|s| {
            let summary = hostile_values_are_never_executed(s)?;
            // The second operator set a secret and must share the file, because an outdated
            // `secrets.toml` is rejected.
            fs::copy(s.workdir.path(file), &original).map_err(|e| format!("{file}: {e}"))?;
            Ok(summary)
        })?;
        ensure_recovers(s)?;
        Ok(summary)
    })];

/// The hostile values, which are written as TOML literal strings. `CALL` stands for the canary
/// program that an injection would run.
const VALUES: [&str; 9] = [
    "$(CALL 0)",
    "`CALL 1`; CALL 1 #",
    "'; CALL 2; '",
    "\"; CALL 3; \"",
    "x || CALL 4 & CALL 4 | CALL 4",
    "\\u0041 \\x41 \\n %n %s %% ${HOME} $$ \\$(CALL 5)",
    "a: b\", \"c\": [\\",
    "/* -- */ E'x' <b>é漢𝕏</b> * [x] {y} !z &w @v",
    "~ ~root null yes 0x10 1e3 <(CALL 8)",
];
const PASSWORD: &str = "'; CALL p; ' \" \\ $(CALL p) `CALL p` : #";

/// The keys of disabled tables that name a local file, which can have any name.
const UNVALIDATED_KEYS: [&str; 1] = ["file"];
/// The prefix of custom PostgreSQL parameters, which accept any text and can be defined in any
/// number.
const PARAMETER_PREFIX: &str = "drill.a";
const TARGET_FILE: &str = "/etc/drill-hostile";

/// A program that records each time it is run. It is installed on every host and on this machine
/// until this value is dropped.
struct Canary<'a>(&'a Lab);

const CANARY_DIR: &str = "/run/drill-canary";
const PROGRAM: &str = "#!/bin/sh\n{ echo \"$0 $*\"; tr '\\0' ' ' </proc/$PPID/cmdline; } >\"$0.$$\"\n";

impl<'a> Canary<'a> {
    /// Installs the canary and verifies that it records a call on every host and on this machine.
    fn install(lab: &'a Lab) -> Result<Self> {
        let canary = Self(lab);
        let local_error = |e: std::io::Error| format!("{CANARY_DIR}: {e}");
        fs::create_dir_all(CANARY_DIR).map_err(local_error)?;
        fs::write(canary_path(), PROGRAM).map_err(local_error)?;
        fs::set_permissions(canary_path(), fs::Permissions::from_mode(0o755)).map_err(local_error)?;
        let program = canary_path();
        let install_script =
            format!("mkdir -m 1777 {CANARY_DIR}; cat >{program} <<'END'\n{PROGRAM}END\nchmod 0755 {program}");
        lab.on_all(&HOSTS, &install_script)?;
        let trigger = format!(": \"$({program} proof)\"");
        lab.on_all(&HOSTS, &trigger)?;
        TimedCommand::new(seconds(5), ["sh", "-c", &trigger]).run()?.ok()?;
        let calls = canary.take_calls()?;
        let recorded = calls.iter().filter(|log| log.contains("call proof")).count();
        ensure!(recorded == HOSTS.len() + 1, "what the canary sings is not heard everywhere: {calls:?}");
        Ok(canary)
    }

    /// Returns and clears the calls that were recorded on each host and on this machine.
    fn take_calls(&self) -> Result<Vec<String>> {
        let script = format!("cat {}.* 2>/dev/null; rm -f {}.*", canary_path(), canary_path());
        let mut logs = self.0.on_all(&HOSTS, &script)?;
        logs.push(TimedCommand::new(seconds(5), ["sh", "-c", &script]).run()?.ok()?.stdout);
        Ok(logs)
    }
}

impl Drop for Canary<'_> {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(CANARY_DIR);
        let _ = self.0.on_all(&HOSTS, &format!("rm -rf {CANARY_DIR}"));
    }
}

fn canary_path() -> String {
    format!("{CANARY_DIR}/call")
}

/// Replaces `CALL` in a value with the path of the canary.
fn with_canary(value: &str) -> String {
    value.replace("CALL", &canary_path())
}

/// Returns a value as a TOML literal string, with the path of the canary substituted.
fn toml_literal(value: &str) -> String {
    format!("'''{}'''", with_canary(value))
}

fn hostile_values_are_never_executed(stage: &mut Stage) -> Result<String> {
    let lab = stage.lab.clone();
    let canary = Canary::install(&lab)?;
    let refused = count_rejected_settings(stage)?;
    check_values_arrive_unchanged(stage)?;
    check_hostile_host_data(stage)?;
    let calls = canary.take_calls()?;
    ensure!(calls.iter().all(String::is_empty), "run on {HOSTS:?}, and here: {calls:?}");
    Ok(format!(
        "{refused} places refused them; {} texts and a password as they are on {} hosts; a host's name, system \
         and file shown, not obeyed; 0 commands run",
        2 * VALUES.len(),
        HOSTS.len()
    ))
}

/// Puts a hostile value into each string setting of the inventory in turn, and checks that
/// `validate` rejects it except in `UNVALIDATED_KEYS`. Returns the number of rejections.
fn count_rejected_settings(stage: &mut Stage) -> Result<usize> {
    let before = read(&stage.workdir.path("cluster.toml"))?;
    stage.expect(0, &["validate"])?;
    let mut refused = 0;
    for (number, line) in before.lines().enumerate() {
        let Some((key, rest)) = line.split_once('=').filter(|_| !line.trim_start().starts_with('#')) else {
            continue;
        };
        let Some((start, end)) = rest.find('"').and_then(|at| Some((at, at + 1 + rest[at + 1..].find('"')?)))
        else {
            continue;
        };
        let changed = format!("{key}={}{}{}", &rest[..start], toml_literal(VALUES[0]), &rest[end + 1..]);
        let lines: Vec<&str> = before
            .lines()
            .enumerate()
            .map(|(at, line)| if at == number { &*changed } else { line })
            .collect();
        stage.workdir.write("cluster.toml", &lines.join("\n"))?;
        let output = stage.workdir.hacluster(&stage.lab, seconds(20), &["validate"]).run()?;
        output.ensure_no_panic_or_escapes()?;
        let is_unvalidated = UNVALIDATED_KEYS.contains(&key.trim());
        ensure!(output.status == i32::from(!is_unvalidated), "{changed}: {}", output.describe());
        refused += usize::from(!is_unvalidated);
    }
    stage.workdir.write("cluster.toml", &before)?;
    ensure!(refused >= 20, "only {refused} places with a text");
    Ok(refused)
}

/// Applies the hostile values as file content, PostgreSQL parameters and a password, and checks
/// that they arrive unchanged on every host.
fn check_values_arrive_unchanged(stage: &mut Stage) -> Result {
    let text = read(&stage.workdir.path("cluster.toml"))?;
    let row = |(at, value): (usize, &&str)| format!("\"{PARAMETER_PREFIX}{at}\" = {}\n", toml_literal(value));
    let rows: String = VALUES.iter().enumerate().map(row).collect();
    let text = format!("{text}\n[postgres.parameters]\n{rows}\n[[postgres.user]]\nname = \"drill\"\n");
    stage.workdir.write("cluster.toml", &text)?;
    let content: String = VALUES.iter().map(|value| with_canary(value) + "\n").collect();
    let step = format!("file = {{ path = \"{TARGET_FILE}\", content = '''\n{content}''' }}");
    write_playbook(stage, &format!("[[step]]\nname = \"file\"\n{step}\n"))?;
    let set = stage.hacluster_with_stdin(&["secrets", "set", "postgres-drill"], &with_canary(PASSWORD))?;
    ensure!(set.status == 0, "{}", set.describe());
    stage.expect(0, &APPLY)?;
    stage.expect_converged()?;
    let files = stage.lab.on_all(&HOSTS, &format!("cat {TARGET_FILE}"))?;
    ensure!(files.iter().all(|file| *file == content), "{TARGET_FILE} on {HOSTS:?}: {files:?}");
    let query = |at: usize| format!(" -c \"select current_setting('{PARAMETER_PREFIX}{at}')\"");
    let query: String = (0..VALUES.len()).map(query).collect();
    let query = format!("runuser -u postgres -- psql -AtX{query}");
    wait_for("the parameters on every member", seconds(30), seconds(1), || {
        let outputs = stage.lab.on_all(&HOSTS, &query)?;
        ensure!(outputs.iter().all(|settings| *settings == content), "{outputs:?} instead of {content}");
        Ok(())
    })?;
    let result = stage.sql_as("drill", "postgres", "postgres-drill")?.run("select 1")?;
    ensure!(result == "1", "with that password PostgreSQL returned '{result}'");
    Ok(())
}

/// Checks that hacluster handles hostile values in a host's name, OS release and file content
/// without executing them.
fn check_hostile_host_data(stage: &mut Stage) -> Result {
    let (host, value) = ("node2", with_canary(VALUES[0]));
    let name = |name: &str| format!("python3 - <<'END'\nimport socket\nsocket.sethostname('{name}')\nEND\n");
    let tamper = format!(
        "{}printf '%s\\n' \"VERSION_CODENAME='{}'\" >>/etc/os-release\nprintf '\\033[2J\\033]0;x\\007%s\\n' '{value}' >>{DRIFT_FILE}",
        name(&value),
        value.replace('$', "\\$")
    );
    stage.lab.sh(host, &tamper)?;
    let planned = stage.expect(2, &["plan", "--detailed-exitcode"]);
    let drifted = stage.expect(2, &["drift-check"]);
    let status = stage.expect(0, &["status"]);
    let applied = stage.expect(0, &APPLY);
    let restore = format!("{}sed -i --follow-symlinks '\\,{CANARY_DIR},d' /etc/os-release", name(host));
    let reported =
        stage.lab.sh(host, &format!("uname -n; . /etc/os-release; echo \"$VERSION_CODENAME\"\n{restore}"))?;
    ensure!(reported == format!("{value}\n{value}\n"), "{host} called itself {reported}");
    for output in [drifted, status, applied] {
        output?;
    }
    ensure_contains(&planned?, &[DRIFT_FILE, &value])
}
