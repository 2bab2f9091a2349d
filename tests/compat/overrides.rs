//! Tests of users' copies of the playbooks and templates of earlier releases.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use hacluster::inventory::origin::released_line;

use super::examples::{example_names, project_with_examples};
use super::namesakes::assert_edited_copy_replaces;
use crate::cli::{TestProject, VALID_INVENTORY};
use crate::overrides::{codes, problems, write};
use crate::tier::sample;

const PATRONI: &str = "playbooks/patroni.toml";

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).to_owned()
}

const RELEASES: [&str; 4] = ["112e3be", "d008000", "9009f3a2", "c5a994d0"];

/// Returns the text of each playbook and template of a release by its path, from the git history.
fn files(release: &str) -> BTreeMap<String, String> {
    super::history::released_files(release, &["playbooks", "templates"])
}

fn with_copies(inventory: &str, release: &str, is_copied: impl Fn(&str) -> bool) -> TestProject {
    let project = TestProject::new(inventory);
    for (path, text) in files(release).iter().filter(|(path, _)| is_copied(path)) {
        write(&project, path, text);
    }
    project
}

#[test]
fn copies_keep_working() {
    let inventory = crate::playbooks::inventory_with_every_component();
    for release in RELEASES {
        for prefix in ["playbooks/", "templates/", ""] {
            // The old Patroni playbook is rejected with the current config.yml.j2. A separate test
            // covers that.
            let is_refused = |path: &str| (release, prefix, path) == ("d008000", "playbooks/", PATRONI);
            let project =
                with_copies(&inventory, release, |path| path.starts_with(prefix) && !is_refused(path));
            let ended = project.run(&["validate"]);
            assert_eq!(ended.code, 0, "{release} {prefix}: {}", ended.err);
        }
    }
}

/// Returns the shell commands of a playbook that `drift-check` runs outside the sandbox.
fn service_checks(playbook: &str) -> Vec<String> {
    let (playbook, mut checks): (serde_json::Value, _) = (toml::from_str(playbook).unwrap(), Vec::new());
    for step in playbook["step"].as_array().into_iter().flatten() {
        let guards = [("command", "unless"), ("assert", "check"), ("wait", "run")].into_iter();
        checks.extend(
            guards.filter(|(kind, _)| step[kind]["sandboxed"] == false).map(|(kind, key)| &step[kind][key]),
        );
        checks.push(&step["unit"]["healthy"]);
        let queries = step["unit"]["live"].as_array().into_iter().flatten();
        checks.extend(queries.filter(|live| live["unless"].is_null()).map(|live| &live["command"]));
    }
    checks.into_iter().filter_map(|check| Some(check.as_str()?.to_owned())).collect()
}

#[test]
fn drift_check_still_trusts_the_checks_in_copies_of_released_playbooks() {
    use sha2::Digest as _;
    let mut lines = std::collections::BTreeSet::new();
    for (path, text) in
        RELEASES.into_iter().flat_map(files).filter(|(path, _)| path.starts_with("playbooks/"))
    {
        let current = service_checks(&fs::read_to_string(root().join(&path)).unwrap_or_default());
        for check in service_checks(&text).into_iter().filter(|check| !current.contains(check)) {
            lines
                .insert(format!("{path} {}\n", data_encoding::HEXLOWER.encode(&sha2::Sha256::digest(check))));
        }
    }
    let (list, expected) = (root().join("src/cmd/drift/former_checks.txt"), String::from_iter(lines));
    if std::env::var("HACLUSTER_CASES").as_deref() == Ok("update") {
        fs::write(&list, &expected).unwrap();
    }
    assert!(fs::read_to_string(list).unwrap() == expected, "run this test with HACLUSTER_CASES=update");
}

#[test]
fn the_examples_of_0_2_0_work_with_copies_of_all_its_files() {
    let project = project_with_examples();
    for (path, text) in files("9009f3a2") {
        write(&project, &path, &text);
    }
    for name in sample(example_names(), 9) {
        let ended = project.run(&["--file", &name, "validate"]);
        assert!(ended.code == 0 && !ended.err.contains("HAC-W430"), "{name}: {}", ended.err);
    }
}

/// Copies of all files together hide a changed interface between two templates.
#[test]
fn each_changed_template_works_alone_in_the_examples_that_have_applications() {
    let project = project_with_examples();
    let is_changed = |(path, text): &(String, String)| {
        let has_interface = ["{% macro", "{% from", "{% include"].iter().any(|tag| text.contains(tag));
        path.starts_with("templates/")
            && has_interface
            && fs::read_to_string(root().join(path)).ok().as_ref() != Some(text)
    };
    let changed = ["9009f3a2", "c5a994d0"].into_iter().flat_map(files).filter(is_changed);
    let (always, others): (Vec<_>, Vec<_>) =
        changed.partition(|(path, _)| path.ends_with("app/environment.j2"));
    for (path, text) in always.into_iter().chain(sample(others, 30)) {
        write(&project, &path, &text);
        for name in ["two-servers.toml", "three-nodes.toml", "three-sites.toml"] {
            let ended = project.run(&["--file", name, "validate"]);
            assert_eq!(ended.code, 0, "{path} in {name}: {}", ended.err);
        }
        fs::remove_file(project.path().join(path)).unwrap();
    }
}

#[test]
fn a_copy_that_would_ignore_a_protection_is_refused() {
    let inventory = format!(
        "{VALID_INVENTORY}[docker]\n[edge]\nproxy = 'haproxy'\ntrusted_proxies = ['10.0.0.0/8']\ntrusted_proxies_only = true\n\
         [[app]]\nname = 'web'\nimage = 'a/b:1'\nnames = ['a.example.org']\nenv.KEY = 'secret://key'\n"
    );
    for (release, template, is_refused) in [
        ("9009f3a2", "edge/haproxy.cfg.j2", true),
        ("9009f3a2", "app/environment.j2", true),
        ("9009f3a2", "edge/routes.json.j2", false),
        ("c5a994d0", "", false),
    ] {
        let project =
            with_copies(&inventory, release, |path| path.starts_with(&format!("templates/{template}")));
        assert_eq!(codes(&problems(&project, &["validate"])).contains(&"HAC-E151"), is_refused, "{template}");
    }
}

#[test]
fn an_edited_copy_of_every_playbook_of_0_2_0_replaces_it() {
    for (path, text) in files("9009f3a2") {
        if let Some(file) = path.strip_prefix("playbooks/") {
            assert_edited_copy_replaces(file.trim_end_matches(".toml"), &text);
        }
    }
}

#[test]
fn a_copy_accepts_the_former_names_of_its_settings() {
    let inventory =
        format!("{VALID_INVENTORY}figures = 9190\n[redis]\nloss = \"1s\"\npolicy = \"noeviction\"\n");
    let ended = with_copies(&inventory, "112e3be", |path| path.starts_with("playbooks/")).run(&["validate"]);
    assert_eq!(ended.code, 0, "{}", ended.err);
}

#[test]
fn a_copy_under_a_former_name_replaces_the_built_in_playbook() {
    let inventory = VALID_INVENTORY.replace("[etcd]", "[etcd]\nlast_man_standing = true");
    for (old, new) in [("keeper", "etcd-auto-evict"), ("leaders", "leader-placement")] {
        let (project, path) = (TestProject::new(&inventory), format!("playbooks/{old}.toml"));
        write(&project, &path, &files("112e3be")[&path].replace("/usr/local/sbin/etcd-", "/opt/own-"));
        let graph = |target| project.run(&["graph", "--steps", "--target", target]);
        let (by_old, by_new) = (graph(old), graph(new));
        assert!(by_new.out.contains("/opt/own-"), "{old}: {}", by_new.err);
        // The start guard belongs to the etcd playbook, which both of these need.
        let steps = by_new.out.replace("/usr/local/sbin/etcd-start-guard", "");
        assert!(!steps.contains("/usr/local/sbin/etcd-"), "{steps}");
        assert_eq!((by_old.code, by_old.out), (0, by_new.out));
        assert!(problems(&project, &["validate"]).iter().any(|line| line.starts_with("HAC-W151")), "{old}");
    }
}

/// Returns a project with an old copy of the Patroni playbook. Its SSH key is missing, which stops
/// each command after it has loaded the playbooks and before it connects.
fn with_old_patroni_playbook() -> TestProject {
    let inventory = format!("{VALID_INVENTORY}[ssh]\nkey = \"missing-key\"\nagent = false\n");
    with_copies(&inventory, "d008000", |path| path == PATRONI)
}

#[test]
fn a_copy_that_omits_the_promotion_hook_is_refused() {
    let project = with_old_patroni_playbook();
    for command in [&["validate"][..], &["plan"], &["apply", "--auto-approve"]] {
        let found = problems(&project, command);
        let is_hook = |line: &String| line.starts_with("HAC-E152") && line.contains("/etc/patroni/may-lead");
        assert!(found.iter().any(is_hook), "{command:?}: {found:#?}");
    }
    let found = problems(&project, &["validate"]);
    insta::assert_snapshot!(
        "missing_promotion_hook",
        found.iter().find(|line| line.contains("may-lead")).unwrap()
    );
}

#[test]
fn a_copy_that_omits_the_authentication_of_an_ingress_is_refused() {
    let tables = r#"
[k3s]
[metallb]
[ingress]
hostnames = ["wiki.example.org"]
certificate = "self-signed"
[[app]]
name = "wiki"
image = "example.org/wiki:1"
forward_auth = "http://192.168.15.60:9091/verify"
"#;
    let ports = "[etcd]\nclient_port = 2479\npeer_port = 2480\nmetrics_port = 2481";
    let inventory =
        VALID_INVENTORY.replace("[vip]", "[vip]\ningress = \"192.168.15.100\"").replace("[etcd]", ports)
            + tables;
    for (template, is_refused) in
        [("app/objects.yaml.j2", false), ("edge/middlewares.j2", true), ("base/hosts.j2", false)]
    {
        let project =
            with_copies(&inventory, "9009f3a2", |path| path.strip_prefix("templates/") == Some(template));
        let found = problems(&project, &["validate"]);
        assert_eq!(codes(&found).contains(&"HAC-E266"), is_refused, "{template}: {found:#?}");
    }
}

#[test]
fn emergency_commands_ignore_the_refusal() {
    let project = with_old_patroni_playbook();
    for command in [&["status"][..], &["switchover", "--auto-approve"], &["lock", "status"]] {
        let ended = project.run(command);
        assert!(
            ended.err.contains("missing-key") && !ended.err.contains("HAC-E152"),
            "{command:?}: {}",
            ended.err
        );
    }
}

#[test]
fn an_edited_copy_without_a_marker_is_attributed_to_its_release() {
    for release in ["d008000", "112e3be"] {
        let project = with_copies(VALID_INVENTORY, release, |path| path == "templates/patroni/config.yml.j2");
        write(
            &project,
            PATRONI,
            &files(release)[PATRONI].replace("\"python3-etcd\"]", "\"python3-etcd\", \"jq\"]"),
        );
        let found = problems(&project, &["validate"]);
        assert_eq!(codes(&found), ["HAC-W151", "HAC-W151"], "{found:#?}");
        assert!(found.iter().all(|line| line.contains(release)), "{found:#?}");
    }
}

#[test]
fn the_hosts_file_keeps_localhost_where_a_copy_replaces_the_whole_file() {
    let render = |project: &TestProject| project.run(&["render", "base/hosts.j2", "--host", "node1"]).out;
    let whole = render(&with_copies(VALID_INVENTORY, "d008000", |path| path == "playbooks/base.toml"));
    assert!(whole.contains("\n127.0.0.1 localhost\n"), "{whole}");
    assert_eq!(whole, render(&with_copies(VALID_INVENTORY, "d008000", |path| path.contains("/base"))));
    let block = render(&with_copies(VALID_INVENTORY, "112e3be", |path| path == "playbooks/base.toml"));
    assert_eq!(block, render(&with_copies(VALID_INVENTORY, "112e3be", |path| path.contains("/base"))));
}

/// `HACLUSTER_CASES=update` rewrites the list of fingerprints that this test checks.
#[test]
fn the_program_has_the_fingerprints_of_every_release() {
    let lines = |release: &'static str| {
        files(release).into_iter().map(move |(path, text)| released_line(release, &path, &text))
    };
    let expected: String = RELEASES.into_iter().flat_map(lines).collect();
    let path = root().join("src/inventory/origin/released.txt");
    if std::env::var("HACLUSTER_CASES").is_ok_and(|value| value == "update") {
        fs::write(&path, &expected).unwrap();
    }
    assert!(fs::read_to_string(path).unwrap() == expected, "run the test with HACLUSTER_CASES=update");
}
