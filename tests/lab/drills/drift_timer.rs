//! Tests scheduled drift checks on a control machine, with alerts delivered by a real mail server.

use std::fs;
use std::path::Path;

use crate::command::{Result, ensure, wait_for};
use crate::fixture::StartState;
use crate::lab::{HOSTS, seconds};
use crate::operator_dir::read;
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[
    Drill {
        name: "drift-timer",
        cases: &[],
        tier: Tier::Full,
        start_state: StartState::Applied,
        modifies_hosts: true,
        expected: "the timer mails a test message, drift, its own failures, and health with stale secrets, each once",
        run: check_timer,
    },
    Drill {
        name: "drift-cron",
        cases: &[],
        tier: Tier::Full,
        start_state: StartState::Applied,
        modifies_hosts: true,
        expected: "cron runs the printed line, and one mail arrives",
        run: check_cron,
    },
];

/// The lab host that stands in for the control machine.
const CONTROL_MACHINE: &str = "nas";
const SET_UP: &str =
    "set -e; chmod 600 /srv/operator/*; install -m 0755 /srv/operator/hacluster /usr/local/bin/
DEBIAN_FRONTEND=noninteractive apt-get install -qy cron exim4-daemon-light bsd-mailx
systemctl start cron; useradd -m oncall";
/// A `--notify` option with a relative path and every character that systemd, cron or a shell would
/// interpret.
const NOTIFY: &str = r#"--notify 'echo run >>notified
mail -s "50% $(date +%Y) a\\b \% it'\''s" oncall'"#;
const SUBJECT: &str = r"a\b \% it's";
const CHECK: &str = "systemctl start hacluster-drift-cold.service; systemctl show --value -p ExecMainStatus hacluster-drift-cold.service";
const FILE: &str = "/etc/security/limits.d/60-hacluster.conf";

/// Copies the inventory, the secrets, the binary and the SSH files to the control machine.
fn copy_operator_files(stage: &Stage) -> Result {
    let disk = stage.lab.run(seconds(5), &["root", CONTROL_MACHINE])?.stdout;
    let dir = Path::new(disk.trim()).join("srv/operator");
    fs::create_dir_all(&dir).map_err(|error| error.to_string())?;
    let text = read(&stage.workdir.path("cluster.toml"))?;
    let cache = stage.lab.cache.to_string_lossy().into_owned();
    fs::write(dir.join("cluster.toml"), text.replace(&cache, "/srv/operator")).map_err(|e| e.to_string())?;
    let operator_files = [stage.workdir.path("secrets.toml"), stage.workdir.binary().to_owned()];
    for file in
        operator_files.into_iter().chain(["id_ed25519", "known_hosts"].map(|name| stage.lab.cache.join(name)))
    {
        let name = file.file_name().ok_or("a file without a name")?;
        fs::copy(&file, dir.join(name)).map_err(|error| format!("{}: {error}", file.display()))?;
    }
    Ok(())
}

fn set_up(stage: &Stage) -> Result {
    stage.cluster()?.wait_healthy(&HOSTS, seconds(90))?;
    copy_operator_files(stage)?;
    stage.lab.try_sh(CONTROL_MACHINE, seconds(300), SET_UP)?.ok().map(drop)
}

fn inbox(stage: &Stage) -> Result<String> {
    stage.lab.sh(CONTROL_MACHINE, "cat /var/mail/oncall 2>/dev/null; exit 0")
}

/// Waits for a mail with this text, and returns the whole inbox.
fn wait_for_mail(stage: &Stage, text: &str, timeout: u64) -> Result<String> {
    wait_for(&format!("a mail with '{text}'"), seconds(timeout), seconds(1), || {
        let inbox = inbox(stage)?;
        ensure!(inbox.contains(text), "{inbox}");
        Ok(inbox)
    })
}

/// Runs the timer's service twice. Both runs must exit with `status`, and only one may send mail.
fn expect_one_mail(stage: &Stage, status: &str, text: &str) -> Result<String> {
    stage.lab.sh(CONTROL_MACHINE, "rm -f /var/mail/oncall /srv/operator/notified")?;
    for _ in 0..2 {
        let output = stage.lab.try_sh(CONTROL_MACHINE, seconds(180), CHECK)?;
        ensure!(output.stdout.trim() == status, "not exit {status} for '{text}': {}", output.describe());
    }
    let inbox = wait_for_mail(stage, text, 30)?;
    ensure!(stage.lab.sh(CONTROL_MACHINE, "cat /srv/operator/notified")? == "run\n", "sent twice: {inbox}");
    ensure!(inbox.contains("Subject: 50% 2") && inbox.contains(SUBJECT), "{inbox}");
    Ok(inbox)
}

fn install_timer(stage: &Stage) -> Result {
    let install = |options: &str| {
        let script = format!("cd /srv/operator; hacluster drift-check timer {options}");
        stage.lab.try_sh(CONTROL_MACHINE, seconds(60), &script)
    };
    let refused = install("--metrics cluster.toml/a.prom")?;
    ensure!(refused.status == 1 && refused.stderr.contains("cannot write metrics"), "{}", refused.describe());
    let bad_mailer = install("--notify no-such-mailer")?;
    ensure!(
        bad_mailer.status == 1 && bad_mailer.stderr.contains("the test message"),
        "{}",
        bad_mailer.describe()
    );
    install(&format!("--every 90 --metrics metrics/hacluster.prom {NOTIFY}"))?.ok()?;
    wait_for_mail(stage, "This is a test message", 30)?;
    stage.lab.sh(CONTROL_MACHINE, "systemctl is-enabled hacluster-drift-cold.timer")?;
    // Retry the drift check, because a member may still be catching up.
    wait_for("a clean check", seconds(120), seconds(2), || {
        let status = stage.lab.sh(CONTROL_MACHINE, CHECK)?;
        ensure!(status == "0\n", "exit {status}");
        Ok(())
    })
}

fn check_timer(stage: &mut Stage) -> Result<String> {
    set_up(stage)?;
    install_timer(stage)?;
    let on_machine =
        |stage: &Stage, script: &str| stage.lab.sh(CONTROL_MACHINE, &format!("cd /srv/operator; {script}"));
    stage.lab.sh("node1", &format!("echo '# by hand' >>{FILE}"))?;
    expect_one_mail(stage, "2", &format!("file:{FILE} on node1"))?;
    on_machine(stage, "grep -x 'hacluster_drift{cluster=\"cold\"} 1' metrics/hacluster.prom")?;

    on_machine(stage, "mv metrics metrics.away")?;
    let inbox = expect_one_mail(stage, "1", "cannot write metrics")?;
    ensure!(inbox.contains(FILE), "the drift is missing: {inbox}");
    on_machine(stage, "mv metrics.away metrics; mv cluster.toml away.toml")?;
    expect_one_mail(stage, "1", "cannot read /srv/operator/cluster.toml")?;
    on_machine(stage, "mv away.toml cluster.toml")?;

    // Another operator adds a user, which makes the control machine's secrets stale.
    stage.workdir.edit("[timescaledb]", "[[postgres.user]]\nname = \"billing\"\n\n[timescaledb]")?;
    stage.expect(0, &["apply", "--auto-approve"])?;
    expect_one_mail(stage, "1", "are older than those applied to")?;
    stage.lab.sh("node1", "systemctl stop redis-server")?;
    expect_one_mail(stage, "1", "redis-server.service on node1 is inactive")?;

    // From here on, only the timer starts the check.
    stage.lab.sh("node1", "systemctl start redis-server")?;
    on_machine(stage, &format!("hacluster drift-check timer --every 1 --skip-test {NOTIFY}; {CHECK}"))?;
    stage.lab.sh("node2", &format!("echo '# by hand' >>{FILE}"))?;
    wait_for_mail(stage, &format!("file:{FILE} on node2"), 150)?;
    Ok("exim delivered the test message and six alerts".to_owned())
}

fn check_cron(stage: &mut Stage) -> Result<String> {
    set_up(stage)?;
    stage.lab.sh("node1", &format!("echo '# by hand' >>{FILE}"))?;
    stage.lab.sh(CONTROL_MACHINE, "chown -R oncall /srv/operator")?;
    let install = format!(
        "cd /srv/operator; runuser -u oncall -- hacluster drift-check timer --every 1 --metrics m.prom {NOTIFY}"
    );
    let printed = stage.lab.sh(CONTROL_MACHINE, &install)?;
    wait_for_mail(stage, "This is a test message", 30)?;
    let entry = printed.lines().find(|line| line.starts_with('*')).ok_or(printed.clone())?;
    stage
        .lab
        .sh(CONTROL_MACHINE, &format!("rm /var/mail/oncall; crontab -u oncall - <<'END'\n{entry}\nEND"))?;
    wait_for("two checks by cron", seconds(240), seconds(3), || {
        let log = stage.lab.sh(CONTROL_MACHINE, "journalctl -t hacluster-drift-cold")?;
        ensure!(log.matches("cold: 1 drifted").count() >= 2, "{log}");
        Ok(())
    })?;
    let inbox = wait_for_mail(stage, &format!("file:{FILE} on node1"), 30)?;
    ensure!(inbox.matches("\nSubject: ").count() == 1 && inbox.contains(SUBJECT), "{inbox}");
    stage.lab.sh(CONTROL_MACHINE, "grep -x 'hacluster_drift{cluster=\"cold\"} 1' /srv/operator/m.prom")?;
    Ok("two checks by cron, one mail".to_owned())
}
