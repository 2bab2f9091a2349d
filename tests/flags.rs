//! Tests that each global flag behaves the same for every command, or is rejected with a clear
//! message. No test here contacts a host.

use clap::CommandFactory as _;
use hacluster::cmd::cli::Cli;

use std::fs;

use super::cli::{CliOutput, TestProject, VALID_INVENTORY, decode_output};

/// The commands that succeed without a host, with their arguments. All other invocations get an
/// empty inventory, so they fail before they connect.
const OFFLINE: [(&str, &[&str]); 8] = [
    ("output", &["postgres.port"]),
    ("fmt", &[]),
    ("validate", &[]),
    ("graph", &[]),
    ("render", &["etcd/member.env.j2", "--on", "node2"]),
    ("explain", &["faults"]),
    ("explain", &["HAC-E035"]),
    ("completions", &["bash"]),
];

/// Returns the arguments that a command requires after its name.
fn required_arguments(command: &str) -> &'static [&'static str] {
    match command {
        "hosts trust" | "node remove" | "node drain" | "node undrain" | "ssh" => &["node1"],
        "drill" | "rehearse drill" => &["kill-leader"],
        "exec" => &["true"],
        "app exec" | "app run" => &["shop", "true"],
        "alerts silence" | "alerts unsilence" => &["NodeDown"],
        "restore" => &["latest"],
        "import backup" => &["cluster.toml", "shop"],
        "import dump" | "import replicate" => &["postgresql://shop@127.0.0.1/shop"],
        "k3s-snapshot restore" => &["etcd-snapshot-node1-1797857942"],
        "reinit" | "restart" | "redis promote" => &["node2"],
        "node add" => &["node9", "192.168.15.109"],
        "app deploy" | "app rollback" | "app restart" | "app logs" | "app releases" | "app stop"
        | "app start" | "import cutover" | "import abort" | "secrets get" | "secrets set"
        | "secrets rotate" => &["shop"],
        "data restore" | "data accept" => &["redis"],
        "secrets import" => &[".env"],
        "patch timer" => &["--window", "Sun 03:00-06:00", "--notify", "true"],
        "undo" => &["748"],
        "branch create" | "branch delete" => &["before"],
        "man" => &["pages"],
        "completions" => &["bash"],
        "explain" => &["faults"],
        "render" => &["--probe", "node1"],
        _ => &[],
    }
}

/// Collects the full name of every runnable subcommand, such as `plan` or `secrets set`.
fn collect_commands(command: &clap::Command, prefix: &str, all: &mut Vec<String>) {
    for subcommand in command.get_subcommands() {
        let name = format!("{prefix} {}", subcommand.get_name()).trim().to_owned();
        collect_commands(subcommand, &name, all);
        if !subcommand.is_subcommand_required_set() {
            all.push(name);
        }
    }
}

/// Returns each global flag as command-line arguments, with a value if the flag takes one.
fn global_flags() -> Vec<Vec<String>> {
    let cli = Cli::command();
    let global = cli.get_arguments().filter(|argument| argument.is_global_set());
    let flag = |argument: &clap::Arg| {
        let value = match argument.get_id().as_str() {
            "file" | "identity" => "cluster.toml",
            "color" => "always",
            _ => "own",
        };
        let long_flag = format!("--{}", argument.get_long().unwrap());
        if argument.get_action().takes_values() { vec![long_flag, value.to_owned()] } else { vec![long_flag] }
    };
    global.map(flag).collect()
}

fn run(project: &TestProject, command: &str, extra_args: &[&str], flag: &[String]) -> CliOutput {
    let arguments: Vec<&str> = command.split(' ').collect();
    // The flag goes first, because arguments after `exec true` belong to the remote command.
    decode_output(project.command(&arguments).args(flag).args(extra_args).output().unwrap())
}

fn is_json(text: &str) -> bool {
    !text.is_empty() && text.lines().all(|line| serde_json::from_str::<serde_json::Value>(line).is_ok())
}

#[test]
fn global_flags_behave_the_same_for_every_command() {
    let (good, empty) = (TestProject::new(VALID_INVENTORY), TestProject::new(""));
    for project in [&good, &empty] {
        std::fs::create_dir(project.path().join("own")).unwrap();
    }
    let mut all = Vec::new();
    collect_commands(&Cli::command(), "", &mut all);
    assert!(all.len() >= 18, "{all:?}");
    let offline =
        OFFLINE.iter().map(|(command, extra_args)| (&good, (*command).to_owned(), *extra_args, true));
    let failing = all.into_iter().map(|command| {
        let extra_args = required_arguments(&command);
        (&empty, command, extra_args, false)
    });
    let mut flags = global_flags();
    for (project, command, extra_args, works) in offline.chain(failing) {
        // Each command gets a different sample.
        flags.rotate_left(1);
        for flag in crate::tier::sample(flags.clone(), 4) {
            let output = run(project, &command, extra_args, &flag);
            let details = format!("{command} {flag:?}: {} {} {}", output.code, output.out, output.err);
            if command == "completions" {
                let stream = if flag[0] == "--json" { &output.out } else { &output.err };
                assert!(output.code == 1 && stream.contains("`completions` prints a script"), "{details}");
                continue;
            }
            let should_pass = works
                || command == "schema"
                || command == "man"
                || (command == "explain" && extra_args == ["HAC-E035"]);
            assert_eq!(output.code, i32::from(!should_pass), "{details}");
            match flag[0].as_str() {
                "--json" => assert!(is_json(&output.out) && output.err.is_empty(), "{details}"),
                "--color" if !should_pass => assert!(output.err.contains("\u{1b}["), "{details}"),
                _ if !should_pass => {
                    assert!(output.out.is_empty() && output.err.contains("error:"), "{details}");
                }
                "--quiet" => assert!(output.err.is_empty(), "{details}"),
                _ => assert!(!output.out.is_empty(), "{details}"),
            }
        }
    }
}

#[test]
fn explain_describes_error_codes_without_an_inventory() {
    let project = TestProject::new(VALID_INVENTORY);
    std::fs::remove_file(project.path().join("cluster.toml")).unwrap();
    for (code, rule) in hacluster::inventory::codes() {
        let shown = run(&project, "explain", &[code], &[]);
        assert_eq!((shown.code, shown.out), (0, format!("{code}: {rule}\n")));
    }
    assert!(run(&project, "explain", &["e035"], &[]).out.starts_with("HAC-E035: "));
    let wrong = run(&project, "explain", &["HAC-E999"], &[]);
    assert!(wrong.code == 1 && wrong.err.contains("a known error code"), "{}", wrong.err);
}

/// The list of error codes contains every error code that appears in the sources, and no other.
#[test]
fn the_list_of_error_codes_is_complete() {
    fn append_sources(dir: &std::path::Path, text: &mut String) {
        for path in std::fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path()) {
            if path.is_dir() {
                append_sources(&path, text);
            } else if path.extension().is_some_and(|ending| ending == "rs") && !path.ends_with("codes.rs") {
                *text += &std::fs::read_to_string(path).unwrap();
            }
        }
    }
    let mut text = String::new();
    append_sources(&std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("src"), &mut text);
    text.extend(hacluster::base::builtin::playbooks().values().map(|playbook| playbook.text.as_str()));
    let codes = text.match_indices("\"HAC-").filter_map(|(at, _)| text.get(at + 1..at + 9));
    let mut used: Vec<&str> = codes.filter(|code| code[5..].parse::<u16>().is_ok()).collect();
    used.sort_unstable();
    used.dedup();
    let mut listed: Vec<&str> = hacluster::inventory::codes().map(|(code, _)| code).collect();
    listed.sort_unstable();
    assert_eq!(listed, used);
}

#[test]
fn unknown_environment_variables_get_a_warning() {
    let project = TestProject::new(VALID_INVENTORY);
    for arguments in [&["validate"][..], &["explain", "HAC-E035"], &["graph"]] {
        let misspelled =
            decode_output(project.command(arguments).env("HACLUSTER_TARGT", "x").output().unwrap());
        assert_eq!(misspelled.code, 0, "{arguments:?}");
        assert!(misspelled.err.contains("did you mean HACLUSTER_TARGET?"), "{}", misspelled.err);
    }
    let suite =
        decode_output(project.command(&["validate"]).env("HACLUSTER_LAB_KEEP", "1").output().unwrap());
    assert_eq!(suite.code, 0, "{}", suite.err);
}

#[test]
fn validate_checks_local_files_named_in_the_inventory() {
    use std::os::unix::fs::PermissionsExt as _;
    let project =
        TestProject::new(&format!("{VALID_INVENTORY}\n[ssh]\nkey = \"keys/id\"\nknown_hosts = \"keys\"\n"));
    let validate_stderr = |project: &TestProject| run(project, "validate", &[], &[]).err;
    std::fs::create_dir(project.path().join("keys")).unwrap();
    let all = validate_stderr(&project);
    assert!(all.contains("cluster.toml:31:7") && all.contains("keys/id does not exist"), "{all}");
    assert!(all.contains("`ssh.known_hosts` is \"keys\": it is a directory, not a file"), "{all}");
    let key = project.path().join("keys/id");
    std::fs::write(&key, "x").unwrap();
    std::fs::set_permissions(&key, std::fs::Permissions::from_mode(0o644)).unwrap();
    assert!(validate_stderr(&project).contains("run `chmod 600 keys/id`"), "{}", validate_stderr(&project));
    std::fs::set_permissions(&key, std::fs::Permissions::from_mode(0o600)).unwrap();
    std::fs::remove_dir_all(project.path().join("keys")).unwrap();
    std::fs::create_dir(project.path().join("keys")).unwrap();
    std::fs::create_dir(&key).unwrap();
    assert!(
        validate_stderr(&project).contains("`ssh.key` is \"keys/id\": it is a directory"),
        "{}",
        validate_stderr(&project)
    );
}

#[test]
fn every_command_rejects_a_missing_identity_file() {
    let project = TestProject::new("");
    let mut all = Vec::new();
    collect_commands(&Cli::command(), "", &mut all);
    for command in all.iter().filter(|command| *command != "completions") {
        let output = run(
            &project,
            command,
            required_arguments(command),
            &["--identity".to_owned(), "nowhere".to_owned()],
        );
        let expected = "error: the --identity file nowhere does not exist\n";
        assert!(
            output.code == 1 && output.err.starts_with(expected),
            "{command}: {} {}",
            output.code,
            output.err
        );
    }
}

#[test]
fn terraform_style_flags_behave_like_long_flags() {
    let project = TestProject::new(VALID_INVENTORY);
    let single = project.run(&["graph", "-steps", "-target=etcd"]);
    let double = project.run(&["graph", "--steps", "--target=etcd"]);
    assert_eq!((single.code, &single.out), (0, &double.out), "{}", single.err);
    let rejected = project.run(&["validate", "-auto-approve"]);
    assert!(rejected.code == 1 && rejected.err.contains("'--auto-approve'"), "{}", rejected.err);
}

#[test]
fn usage_errors_are_json_in_json_mode() {
    let project = TestProject::new(VALID_INVENTORY);
    for arguments in [&["plan", "--bogus"][..], &["nonsense"], &[], &["-v", "-q", "validate"]] {
        let by_flag = decode_output(project.command(arguments).arg("--json").output().unwrap());
        let by_variable =
            decode_output(project.command(arguments).env("HACLUSTER_JSON", "1").output().unwrap());
        for output in [by_flag, by_variable] {
            let last: serde_json::Value = serde_json::from_str(output.out.lines().last().unwrap()).unwrap();
            assert_eq!((output.code, output.err.as_str(), &last["cause"]), (1, "", &"usage".into()));
        }
    }
}

/// `drift-check` trusts the guards of built-in playbooks, so a directory name must not be able to
/// make a playbook count as built-in.
#[test]
fn a_directory_name_does_not_make_a_playbook_built_in() {
    let project = TestProject::new(VALID_INVENTORY);
    let dir = project.path().join("built-in playbooks");
    fs::create_dir(&dir).unwrap();
    let own = "[playbook]\nname = \"own\"\ntitle = \"own\"\non = \"base\"\n\n\
               [[step]]\nname = \"x\"\ndirectory = { path = \"/srv/x\" }\n";
    fs::write(dir.join("own.toml"), own).unwrap();
    let output = project.command(&["validate", "--playbooks", "built-in playbooks"]).output().unwrap();
    let stdout = String::from_utf8(output.stdout).unwrap();
    assert!(stdout.contains("playbook own comes from built-in playbooks/own.toml"), "{stdout}");
}
