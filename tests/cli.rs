//! Tests of the command line (output, exit codes and streams), and helpers that run the binary.
//!
//! No test here contacts a host.

use std::fs;
use std::io::Read as _;
use std::path::Path;
use std::process::{Command, Output, Stdio};
use std::time::{Duration, Instant};

use tempfile::TempDir;

/// A valid inventory with three nodes.
pub(crate) const VALID_INVENTORY: &str = r#"backup.enabled = false
[cluster]
name = "cold"
[network]
subnet = "192.168.15.0/24"

[[node]]
name = "node1"
address = "192.168.15.101"

[[node]]
name = "node2"
address = "192.168.15.102"

[[node]]
name = "node3"
address = "192.168.15.103"

[vip]
database = "192.168.15.200"

[etcd]

[postgres]
version = 17

[timescaledb]
port = 5434
"#;

/// Returns [`VALID_INVENTORY`] followed by `tables`, which may have their own `[backup]`.
pub(crate) fn inventory_with(tables: &str) -> String {
    VALID_INVENTORY.replacen("backup.enabled = false", "", tables.matches("[backup]").count()) + tables
}

/// A temporary directory with a `cluster.toml`, in which the binary runs with an empty environment.
pub(crate) struct TestProject(TempDir);

/// The exit code, standard output and standard error of a finished run of the binary.
#[must_use = "look at the exit code or the streams"]
pub(crate) struct CliOutput {
    pub(crate) code: i32,
    pub(crate) out: String,
    pub(crate) err: String,
}

impl TestProject {
    pub(crate) fn new(inventory: &str) -> Self {
        let dir = tempfile::tempdir().unwrap();
        fs::write(dir.path().join("cluster.toml"), inventory).unwrap();
        Self(dir)
    }

    pub(crate) fn path(&self) -> &Path {
        self.0.path()
    }

    pub(crate) fn command(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_hacluster"));
        command.args(arguments).current_dir(self.path()).env_clear().env("HOME", self.path());
        command.stdin(Stdio::null());
        command
    }

    pub(crate) fn run(&self, arguments: &[&str]) -> CliOutput {
        decode_output(self.command(arguments).output().unwrap())
    }
}

pub(crate) fn decode_output(output: Output) -> CliOutput {
    let [out, err] = [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).unwrap());
    CliOutput { code: output.status.code().unwrap(), out, err }
}

#[test]
fn validate_accepts_a_valid_inventory() {
    let project = TestProject::new(VALID_INVENTORY);
    let output = project.run(&["validate"]);
    assert_eq!((output.code, output.err.as_str()), (0, ""));
    let out = mask_resource_count(&output.out);
    insta::assert_snapshot!(out, @"cold: valid. 3 nodes, N resources, votes 1,1,1 (quorum 2): can lose any 1 node.");
    assert!(!project.path().join("secrets.toml").exists());
    let quiet = project.run(&["-q", "validate"]);
    assert_eq!((quiet.code, quiet.out.as_str()), (0, ""));
}

/// Replaces the resource count with `N`, because the count grows with the playbooks.
fn mask_resource_count(text: &str) -> String {
    let words: Vec<&str> = text.split(' ').collect();
    let count = words.windows(2).find(|pair| pair[1].starts_with("resources")).map(|pair| pair[0]);
    count
        .map_or_else(|| text.to_owned(), |count| text.replace(&format!(" {count} resources"), " N resources"))
}

#[test]
fn validation_errors_show_their_source_location() {
    let project =
        TestProject::new(&VALID_INVENTORY.replace("name = \"cold\"", "name = \"cold\"\nnmae = \"x\""));
    let output = project.run(&["validate"]);
    assert_eq!((output.code, output.out.as_str()), (1, ""));
    insta::assert_snapshot!(output.err, @r#"
    HAC-E010

      × unknown key `nmae` in [cluster]
       ╭─[cluster.toml:4:1]
     3 │ name = "cold"
     4 │ nmae = "x"
       · ────
     5 │ [network]
       ╰────
      help: remove the line: `name` is already set

    error: 1 problem
    "#);
    let json = project.run(&["--json", "validate"]);
    assert_eq!((json.code, json.err.as_str()), (1, ""));
    let lines: Vec<serde_json::Value> = json.out.lines().map(|l| serde_json::from_str(l).unwrap()).collect();
    assert_eq!(lines[0]["version"], 1);
    assert_eq!((&lines[1]["code"], &lines[1]["locations"][0]["line"]), (&"HAC-E010".into(), &4.into()));
    assert_eq!((&lines[2]["type"], &lines[2]["cause"]), (&"error".into(), &"configuration".into()));
}

#[test]
fn usage_errors_are_errors_not_drift() {
    let project = TestProject::new(VALID_INVENTORY);
    for arguments in [&["plan", "--bogus"][..], &["nonsense"], &[], &["-v", "-q", "validate"]] {
        let output = project.run(arguments);
        assert_eq!((output.code, output.out.as_str()), (1, ""), "{arguments:?}");
        assert!(output.err.contains("Usage:"), "{}", output.err);
    }
    let output = project.run(&["-f", "other.toml", "validate"]);
    assert_eq!(output.code, 1);
    assert!(output.err.contains("cannot read other.toml"), "{}", output.err);
    let output = project.run(&["apply", "--on", "node9"]);
    assert!(
        output.err.contains("no node matches node9") && output.err.contains("node1, node2, node3"),
        "{}",
        output.err
    );
    assert_eq!(project.run(&["--templates", "no", "validate"]).code, 1);
}

#[test]
fn environment_variables_can_replace_flags() {
    let project = TestProject::new("");
    fs::write(project.path().join("other.toml"), VALID_INVENTORY).unwrap();
    let mut command = project.command(&["validate"]);
    command.envs([("HACLUSTER_FILE", "other.toml"), ("HACLUSTER_JSON", "1"), ("HACLUSTER_COLOR", "always")]);
    let output = decode_output(command.output().unwrap());
    assert_eq!(output.code, 0, "{}", output.err);
    assert!(output.out.starts_with("{\"hacluster\""));
}

#[test]
fn color_is_used_only_on_request() {
    let project = TestProject::new(VALID_INVENTORY);
    assert!(!project.run(&["validate"]).out.contains('\u{1b}'));
    assert!(project.run(&["--color", "always", "validate"]).out.contains('\u{1b}'));
    let forced = |variables: &[(&str, &str)]| {
        let mut command = project.command(&["validate"]);
        command.envs(variables.iter().copied());
        decode_output(command.output().unwrap()).out.contains('\u{1b}')
    };
    assert!(forced(&[("CLICOLOR_FORCE", "1")]));
    assert!(!forced(&[("CLICOLOR_FORCE", "1"), ("NO_COLOR", "1")]));
}

#[test]
fn help_and_completions_need_no_inventory() {
    let (project, start) = (TestProject::new(""), Instant::now());
    let help = project.run(&["--help"]);
    assert!(start.elapsed() < Duration::from_secs(2));
    assert_eq!(help.code, 0);
    for subcommand in ["validate", "plan", "apply", "drift-check", "status", "graph", "render", "explain"] {
        assert!(
            help.out.contains(subcommand) && project.run(&[subcommand, "--help"]).code == 0,
            "{subcommand}"
        );
    }
    for shell in ["bash", "zsh", "fish"] {
        let script = project.run(&["completions", shell]);
        assert!(script.code == 0 && script.out.contains("_HACLUSTER_COMPLETE"), "{shell}");
        let mut request = project.command(&["--", "hacluster", "dri"]);
        request.env("_HACLUSTER_COMPLETE", shell).env("_CLAP_COMPLETE_INDEX", "1");
        assert!(decode_output(request.output().unwrap()).out.contains("drift-check"), "{shell}");
    }
}

#[test]
fn a_closed_stdout_pipe_is_not_an_error() {
    let project = TestProject::new(VALID_INVENTORY);
    let mut child =
        project.command(&["graph"]).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    drop(child.stdout.take());
    let mut err = String::new();
    child.stderr.take().unwrap().read_to_string(&mut err).unwrap();
    assert_eq!((child.wait().unwrap().code(), err.as_str()), (Some(0), ""));
}

#[test]
fn render_redacts_secrets() {
    let project = TestProject::new(VALID_INVENTORY);
    let rendered = project.run(&["render", "etcd/member.env.j2", "--on", "node2"]);
    assert_eq!(rendered.code, 0, "{}", rendered.err);
    assert!(rendered.out.contains("ETCD_NAME=node2"), "{}", rendered.out);
    assert!(!project.path().join("secrets.toml").exists());
    let redis = TestProject::new(&format!("{VALID_INVENTORY}\n[redis]\n")).run(&[
        "render",
        "redis/redis.conf.j2",
        "--on",
        "node1",
    ]);
    assert!(redis.out.contains("requirepass (redis)"), "{}", redis.err);
    let own = project.path().join("templates/own");
    fs::create_dir_all(&own).unwrap();
    fs::write(own.join("a.j2"), "{{ host.name }} {{ secret('patroni.rest') }}\n").unwrap();
    let rendered = project.run(&["render", "own/a.j2", "--on", "node2"]);
    assert_eq!((rendered.code, rendered.out.as_str()), (0, "node2 (patroni.rest)\n"), "{}", rendered.err);
    assert_eq!(project.run(&["render", "own/b.j2", "--on", "node2"]).code, 1);
}
