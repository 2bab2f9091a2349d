//! Tests of the commands that must work before the first contact with a node. Each runs in an empty network
//! namespace.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::process::Command;

use hacluster::playbook::expand::expand;
use hacluster::playbook::render::Renderer;
use hacluster::{inventory, playbook};

use crate::cli::{CliOutput, TestProject, VALID_INVENTORY, decode_output};
use crate::overrides::{codes, problems, write};
use crate::tier::sample;

fn run_offline(project: &TestProject, arguments: &[&str]) -> CliOutput {
    write(project, "input", "a value of some length\n");
    let mut command = Command::new("unshare");
    command.args(["--net", env!("CARGO_BIN_EXE_hacluster")]).args(arguments).current_dir(project.path());
    command.env_clear().env("HOME", project.path()).env("PATH", "/usr/bin:/bin");
    decode_output(command.stdin(fs::File::open(project.path().join("input")).unwrap()).output().unwrap())
}

#[test]
fn render_names_the_default_facts() {
    let project =
        TestProject::new(&format!("{VALID_INVENTORY}[[postgres.user]]\nname = \"app\"\n[pgbouncer]\n"));
    let ended = run_offline(&project, &["--json", "render", "pgbouncer/pgbouncer.ini.j2", "--on", "node1"]);
    assert_eq!(ended.code, 0, "{}", ended.err);
    assert!(
        ended.out.contains("[pgbouncer]") && ended.out.contains(r#""default_facts":true"#),
        "{}",
        ended.out
    );
    assert!(ended.err.starts_with("warning: cannot read the facts of node1: "), "{}", ended.err);
    insta::assert_snapshot!(ended.err.lines().last().unwrap(), @"Rendering with default facts: debian 13, x86_64, 4 CPUs, 8192 MiB of memory, interface eth0, no watchdog.");
    let without_facts = run_offline(&project, &["--json", "render", "base/hosts.j2", "--on", "node1"]);
    assert!(without_facts.err.is_empty() && without_facts.out.contains(r#""default_facts":false"#));
}

#[test]
fn every_template_renders_without_a_node() {
    let text = crate::playbooks::inventory_with_every_component();
    let (project, renderer) = (TestProject::new(&text), Renderer::new(None, None));
    let context = inventory::parse("cluster.toml", text.as_bytes()).unwrap().context();
    let resources = expand(&playbook::built_in().unwrap(), &context, &renderer).unwrap();
    let mut hosts = BTreeMap::new();
    for resource in &resources {
        hosts.extend(resource.kind.manage().templates().into_iter().map(|name| (name, &resource.hosts[0])));
    }
    let (with_facts, others): (Vec<_>, Vec<_>) =
        hosts.into_iter().partition(|(name, _)| renderer.text(name).unwrap().contains("host.facts"));
    assert!(with_facts.len() > 3 && others.len() > 100);
    for (name, host) in sample(with_facts, usize::MAX).into_iter().chain(sample(others, usize::MAX)) {
        let ended = run_offline(&project, &["render", name, "--on", host]);
        assert_eq!(ended.code, 0, "{name}: {}", ended.err);
    }
}

#[test]
fn a_fresh_copy_of_every_example_is_valid() {
    let (project, mut names) = (TestProject::new(""), Vec::new());
    for entry in fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("inventories")).unwrap() {
        let name = entry.as_ref().unwrap().file_name().into_string().unwrap();
        if Path::new(&name).extension().is_some_and(|end| end == "toml") && !name.contains("secrets.") {
            fs::copy(entry.unwrap().path(), project.path().join(&name)).unwrap();
            names.push(name);
        }
    }
    assert!(names.len() >= 9);
    names.sort();
    for name in sample(names, 5) {
        let ended = project.run(&["--file", &name, "validate"]);
        assert_eq!(ended.code, 0, "{name}: {}", ended.err);
    }
}

#[test]
fn a_default_version_without_a_checksum_stops_only_the_commands_that_download() {
    let project = TestProject::new(&format!("{VALID_INVENTORY}[logs]\n"));
    assert_eq!(codes(&problems(&project, &["validate"])), ["HAC-W433"]);
    let plan = run_offline(&project, &["plan"]);
    assert!(plan.code == 1 && plan.err.contains("HAC-E099"), "{}", plan.err);
    write(&project, "cluster.lock", "version = 1\n");
    assert_eq!(codes(&problems(&project, &["validate"])), ["HAC-E099"]);
}

#[test]
fn the_hint_for_a_missing_secret_works_without_a_node() {
    let inventory =
        format!("{VALID_INVENTORY}[[postgres.user]]\nname = \"app\"\npassword = \"secret://shop\"\n");
    for commands in
        [&[&["secrets", "set", "shop"][..]][..], &[&["secrets", "init"], &["secrets", "set", "shop"]]]
    {
        let project = TestProject::new(&inventory);
        insta::allow_duplicates! {
            insta::assert_snapshot!(problems(&project, &["validate"]).concat(), @"HAC-W432 cluster.toml:31 the secret shop has no value yet, because secrets.toml does not exist | for a new cluster, enter the value with `hacluster secrets set shop` before `plan`");
        }
        for command in commands {
            let ended = run_offline(&project, command);
            assert_eq!(ended.code, 0, "{command:?}: {}", ended.err);
        }
        assert_eq!(problems(&project, &["validate"]), [""; 0]);
        assert_eq!(project.run(&["secrets", "get", "shop"]).out.trim_end(), "a value of some length");
    }
}

#[test]
fn a_refused_command_creates_no_secrets() {
    let project = TestProject::new(VALID_INVENTORY);
    for command in
        [&["secrets", "set", "authority"][..], &["secrets", "rotate", "etcd.root"], &["secrets", "list"]]
    {
        assert_eq!(run_offline(&project, command).code, 1, "{command:?}");
        assert!(!project.path().join("secrets.toml").exists(), "{command:?}");
    }
}
