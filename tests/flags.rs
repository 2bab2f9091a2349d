//! Every command with every flag that all commands take: it means the same there, or
//! the parser refuses it in a sentence. No test here contacts a host.

use clap::CommandFactory as _;
use hacluster::cli::Cli;

use std::fs;

use super::cli::{Ended, GOOD, Place, ended};

/// What a command must have besides its name. What would contact a host is given a
/// file that is not there, so it ends before.
const OFFLINE: [(&str, &[&str]); 7] = [
    ("fmt", &[]),
    ("validate", &[]),
    ("graph", &[]),
    ("render", &["etcd/member.env.j2", "--host", "node2"]),
    ("explain", &["faults"]),
    ("explain", &["HAC-E035"]),
    ("completions", &["bash"]),
];

fn words(command: &str) -> &'static [&'static str] {
    match command {
        "hosts trust" | "node remove" | "node hand-over" | "ssh" => &["node1"],
        "drill" => &["kill-leader"],
        "exec" => &["true"],
        "restore" => &["latest"],
        "reinit" | "restart" => &["node2"],
        "node add" => &["node9", "192.168.15.109"],
        "secrets get" | "secrets set" | "secrets rotate" => &["shop"],
        "completions" => &["bash"],
        "explain" => &["faults"],
        "render" => &["--probe", "node1"],
        _ => &[],
    }
}

/// `secrets set`, `plan`: all that can be run.
fn leaves(command: &clap::Command, before: &str, all: &mut Vec<String>) {
    for below in command.get_subcommands() {
        let name = format!("{before} {}", below.get_name()).trim().to_owned();
        leaves(below, &name, all);
        if !below.is_subcommand_required_set() {
            all.push(name);
        }
    }
}

/// As on the command line, each with a value where it takes one.
fn flags() -> Vec<Vec<String>> {
    let cli = Cli::command();
    let global = cli.get_arguments().filter(|argument| argument.is_global_set());
    let flag = |argument: &clap::Arg| {
        let value = match argument.get_id().as_str() {
            "file" | "identity" => "cluster.toml",
            "color" => "always",
            _ => "own",
        };
        let word = format!("--{}", argument.get_long().unwrap());
        if argument.get_action().takes_values() { vec![word, value.to_owned()] } else { vec![word] }
    };
    global.map(flag).collect()
}

fn run(place: &Place, command: &str, more: &[&str], flag: &[String]) -> Ended {
    let arguments: Vec<&str> = command.split(' ').collect();
    // What follows `exec true` is no flag of ours.
    ended(place.command(&arguments).args(flag).args(more).output().unwrap())
}

fn is_json(text: &str) -> bool {
    !text.is_empty() && text.lines().all(|line| serde_json::from_str::<serde_json::Value>(line).is_ok())
}

#[test]
fn a_flag_of_all_commands_means_the_same_for_all() {
    let (good, empty) = (Place::new(GOOD), Place::new(""));
    for place in [&good, &empty] {
        std::fs::create_dir(place.path().join("own")).unwrap();
    }
    let mut all = Vec::new();
    leaves(&Cli::command(), "", &mut all);
    assert!(all.len() >= 18, "{all:?}");
    let offline = OFFLINE.iter().map(|(command, more)| (&good, (*command).to_owned(), *more, true));
    let failing = all.into_iter().map(|command| {
        let more = words(&command);
        (&empty, command, more, false)
    });
    for (place, command, more, works) in offline.chain(failing) {
        for flag in flags() {
            let ended = run(place, &command, more, &flag);
            let said = format!("{command} {flag:?}: {} {} {}", ended.code, ended.out, ended.err);
            if command == "completions" {
                let told = if flag[0] == "--json" { &ended.out } else { &ended.err };
                assert!(ended.code == 1 && told.contains("`completions` prints a script"), "{said}");
                continue;
            }
            let fine = works || command == "schema" || (command == "explain" && more == ["HAC-E035"]);
            assert_eq!(ended.code, i32::from(!fine), "{said}");
            match flag[0].as_str() {
                "--json" => assert!(is_json(&ended.out) && ended.err.is_empty(), "{said}"),
                "--color" if !fine => assert!(ended.err.contains("\u{1b}["), "{said}"),
                _ if !fine => assert!(ended.out.is_empty() && ended.err.contains("error:"), "{said}"),
                "--quiet" => assert!(ended.err.is_empty(), "{said}"),
                _ => assert!(!ended.out.is_empty(), "{said}"),
            }
        }
    }
}

#[test]
fn a_code_is_explained_without_any_file() {
    let place = Place::new(GOOD);
    std::fs::remove_file(place.path().join("cluster.toml")).unwrap();
    for (code, rule) in hacluster::inventory::codes() {
        let shown = run(&place, "explain", &[code], &[]);
        assert_eq!((shown.code, shown.out), (0, format!("{code}: {rule}\n")));
    }
    assert!(run(&place, "explain", &["e035"], &[]).out.starts_with("HAC-E035: "));
    let wrong = run(&place, "explain", &["HAC-E999"], &[]);
    assert!(wrong.code == 1 && wrong.err.contains("neither `faults` nor a code"), "{}", wrong.err);
}

/// Every code of the program is in the list, and nothing else is.
#[test]
fn the_list_of_codes_is_whole() {
    fn sources(folder: &std::path::Path, text: &mut String) {
        for path in std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()) {
            if path.is_dir() {
                sources(&path, text);
            } else if path.extension().is_some_and(|ending| ending == "rs") && !path.ends_with("codes.rs") {
                *text += &std::fs::read_to_string(path).unwrap();
            }
        }
    }
    let mut text = String::new();
    sources(&std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("src"), &mut text);
    text.extend(hacluster::shipped::playbooks().values().map(|playbook| playbook.text.as_str()));
    let codes = text.match_indices("\"HAC-").filter_map(|(at, _)| text.get(at + 1..at + 9));
    let mut used: Vec<&str> = codes.filter(|code| code[5..].parse::<u16>().is_ok()).collect();
    used.sort_unstable();
    used.dedup();
    let mut listed: Vec<&str> = hacluster::inventory::codes().map(|(code, _)| code).collect();
    listed.sort_unstable();
    assert_eq!(listed, used);
}

#[test]
fn a_variable_that_nobody_reads_is_refused_by_every_command() {
    let place = Place::new(GOOD);
    for arguments in [&["validate"][..], &["explain", "HAC-E035"], &["graph"]] {
        let slip = ended(place.command(arguments).env("HACLUSTER_TARGT", "x").output().unwrap());
        assert_eq!((slip.code, slip.out.as_str()), (1, ""), "{arguments:?}");
        assert!(slip.err.contains("did you mean HACLUSTER_TARGET?"), "{}", slip.err);
    }
    let suite = ended(place.command(&["validate"]).env("HACLUSTER_LAB_KEEP", "1").output().unwrap());
    assert_eq!(suite.code, 0, "{}", suite.err);
}

#[test]
fn what_the_inventory_names_on_this_machine_is_there() {
    use std::os::unix::fs::PermissionsExt as _;
    let place = Place::new(&format!("{GOOD}\n[ssh]\nkey = \"keys/id\"\nknown_hosts = \"keys\"\n"));
    let said = |place: &Place| run(place, "validate", &[], &[]).err;
    std::fs::create_dir(place.path().join("keys")).unwrap();
    let all = said(&place);
    assert!(all.contains("cluster.toml:31:7") && all.contains("there is no file keys/id"), "{all}");
    assert!(all.contains("`ssh.known_hosts` is \"keys\": it is a folder, not a file"), "{all}");
    let key = place.path().join("keys/id");
    std::fs::write(&key, "x").unwrap();
    std::fs::set_permissions(&key, std::fs::Permissions::from_mode(0o644)).unwrap();
    assert!(said(&place).contains("run `chmod 600 keys/id`"), "{}", said(&place));
    std::fs::set_permissions(&key, std::fs::Permissions::from_mode(0o600)).unwrap();
    std::fs::remove_dir_all(place.path().join("keys")).unwrap();
    std::fs::create_dir(place.path().join("keys")).unwrap();
    std::fs::create_dir(&key).unwrap();
    assert!(said(&place).contains("`ssh.key` is \"keys/id\": it is a folder"), "{}", said(&place));
}

#[test]
fn a_key_file_that_is_not_there_is_refused_by_every_command() {
    let place = Place::new("");
    let mut all = Vec::new();
    leaves(&Cli::command(), "", &mut all);
    for command in all.iter().filter(|command| *command != "completions") {
        let ended = run(&place, command, words(command), &["--identity".to_owned(), "nowhere".to_owned()]);
        let said = "error: --identity names nowhere, and there is no such file\n";
        assert!(ended.code == 1 && ended.err.starts_with(said), "{command}: {} {}", ended.code, ended.err);
    }
}

#[test]
fn errors_of_usage_are_json_too_where_that_is_asked_for() {
    let place = Place::new(GOOD);
    for arguments in [&["plan", "--bogus"][..], &["nonsense"], &[], &["-v", "-q", "validate"]] {
        let by_flag = ended(place.command(arguments).arg("--json").output().unwrap());
        let by_variable = ended(place.command(arguments).env("HACLUSTER_JSON", "1").output().unwrap());
        for ended in [by_flag, by_variable] {
            let last: serde_json::Value = serde_json::from_str(ended.out.lines().last().unwrap()).unwrap();
            assert_eq!((ended.code, ended.err.as_str(), &last["reason"]), (1, "", &"usage".into()));
        }
    }
}

/// `drift-check` believes guards of built-in playbooks; a folder's name makes none.
#[test]
fn a_playbook_is_built_in_by_where_it_comes_from() {
    let place = Place::new(GOOD);
    let folder = place.path().join("built-in playbooks");
    fs::create_dir(&folder).unwrap();
    let own = "[playbook]\nname = \"own\"\ntitle = \"own\"\non = \"base\"\n\n\
               [[step]]\nname = \"x\"\ndirectory = { path = \"/srv/x\" }\n";
    fs::write(folder.join("own.toml"), own).unwrap();
    let said = place.command(&["validate", "--playbooks", "built-in playbooks"]).output().unwrap();
    let said = String::from_utf8(said.stdout).unwrap();
    assert!(said.contains("playbook own comes from built-in playbooks/own.toml"), "{said}");
}
