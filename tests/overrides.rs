//! Tests of patches, copies of built-in files, and the template checks of `validate`. No test
//! contacts a host.

use std::fs;

use hacluster::base::builtin;
use hacluster::playbook::expand::{Resource, expand};
use hacluster::playbook::render::Renderer;
use hacluster::{inventory, playbook};

use crate::cli::{TestProject, VALID_INVENTORY};

pub(crate) fn write(project: &TestProject, path: &str, text: &str) {
    let path = project.path().join(path);
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::write(path, text).unwrap();
}

/// Runs a command and returns `CODE file:line message | hint` for each problem.
pub(crate) fn problems(project: &TestProject, command: &[&str]) -> Vec<String> {
    let ended = project.run(&[command, &["--json"]].concat());
    let records =
        ended.out.lines().chain(ended.err.lines()).filter_map(|line| serde_json::from_str(line).ok());
    let describe = |record: serde_json::Value| {
        let (at, text) = (&record["locations"][0], |key: &str| record[key].as_str().unwrap_or_default());
        let file = at["file"].as_str().unwrap_or_default();
        let line = format!("{} {file}:{} {} | {}", text("code"), at["line"], text("message"), text("help"));
        (record["type"] == "problem").then_some(line)
    };
    records.filter_map(describe).collect()
}

pub(crate) fn codes(problems: &[String]) -> Vec<&str> {
    problems.iter().map(|line| &line[..8]).collect()
}

/// Marks `text` as a copy of the current built-in file at `path`, without moving its lines.
pub(crate) fn marked_copy(path: &str, text: &str) -> String {
    let marker = inventory::origin::current_marker(path).unwrap();
    format!("{{# {marker} #}}{text}")
}

fn with_files(files: &[(&str, &str)]) -> TestProject {
    let project = TestProject::new(VALID_INVENTORY);
    for (path, text) in files {
        write(&project, path, text);
    }
    project
}

fn validate(files: &[(&str, &str)]) -> Vec<String> {
    problems(&with_files(files), &["validate"])
}

fn resources(project: &TestProject) -> Vec<Resource> {
    let (files, unreadable) = playbook::files(Some(&project.path().join("playbooks")), None);
    assert_eq!(unreadable, []);
    let context = inventory::parse("cluster.toml", VALID_INVENTORY.as_bytes()).unwrap().context();
    expand(&playbook::read(&files).unwrap(), &context, &Renderer::new(None, None)).unwrap()
}

#[test]
fn the_documented_patch_adds_replaces_and_disables_steps() {
    let page = include_str!("../docs/guides/writing-playbooks.md");
    let patch = page.split("```toml\n").find(|block| block.starts_with("[patch]")).unwrap();
    // The patch has the file name of the built-in playbook, and must not replace it.
    let project = with_files(&[("playbooks/base.toml", patch.split("```").next().unwrap())]);
    let ended = project.run(&["validate"]);
    assert_eq!((ended.code, ended.err.as_str()), (0, ""));
    assert!(ended.out.contains("playbook base is patched by playbooks/base.toml"), "{}", ended.out);
    let resources = resources(&project);
    let find = |id: &str| resources.iter().find(|resource| resource.id == format!("node1/{id}"));
    assert_eq!(find("file:/etc/chrony/conf.d/office.conf").unwrap().notifies[0].0, "chrony.service");
    assert!(format!("{:?}", find("sysctl:vm.swappiness").unwrap().kind).contains("\"10\""));
    assert!(find("sysctl:vm.dirty_bytes").is_none());
    assert!(find("file:/etc/security/limits.d/60-hacluster.conf").is_none());
    assert!(find("block:/etc/hosts").is_some());
}

#[test]
fn a_copy_of_a_former_python_template_is_refused() {
    for name in ["python/hacluster_node.py", "app/hacluster_app.py", "etcd/keeper.py.j2", "backup/tell.sh.j2"]
    {
        let ended = with_files(&[(&format!("templates/{name}"), "print()\n")]).run(&["validate"]);
        assert!(
            ended.code != 0 && ended.err.contains("HAC-E152") && ended.err.contains("delete this file"),
            "{}",
            ended.err
        );
    }
    let playbook = "[playbook]\nname = \"mine\"\ntitle = \"mine\"\non = \"base\"\n[[step]]\nname = \"a\"\n\
                    file = { path = \"/opt/a\", template = \"monitoring/collectors/mine.py\" }\n";
    let own = with_files(&[
        ("playbooks/mine.toml", playbook),
        ("templates/monitoring/collectors/mine.py", "print()\n"),
    ]);
    assert_eq!(own.run(&["validate"]).code, 0);
}

#[test]
fn a_patch_can_use_the_former_name_of_a_step() {
    let playbook = "[playbook]\nname = \"mine\"\ntitle = \"mine\"\non = \"base\"\n[aliases]\nsteps = { old = \"new\" }\n\
                    [[step]]\nname = \"new\"\npackage = [\"htop\"]\n";
    let patch = "[patch]\nplaybook = \"mine\"\n[[replace]]\nname = \"old\"\npackage = [\"jq\"]\n";
    let resources = resources(&with_files(&[("playbooks/mine.toml", playbook), ("playbooks/a.toml", patch)]));
    let own = resources.iter().find(|resource| resource.playbook == "mine").unwrap();
    assert_eq!((own.id.as_str(), own.step.as_str()), ("node1/package:jq", "new"));
}

#[test]
fn a_wrong_patch_is_refused_at_its_line() {
    let step = "package = [\"jq\"]\n";
    let cases = [
        "playbook = \"bsae\"\n".to_owned(),
        "playbook = \"base\"\ndisable = [\"pakages\"]\n".to_owned(),
        format!("playbook = \"base\"\n[[replace]]\nname = \"pakages\"\n{step}"),
        format!("playbook = \"base\"\n[[step]]\nname = \"packages\"\n{step}"),
        format!("playbook = \"base\"\ndisable = [\"packages\"]\n[[replace]]\nname = \"packages\"\n{step}"),
        format!("playbook = \"base\"\n[[step]]\nname = \"a\"\nafter = [\"pakages\"]\n{step}"),
        format!("playbook = \"base\"\n[[step]]\nname = \"a\"\nwhen = \"a.b\"\n{step}"),
    ];
    let first = |text: String| validate(&[("playbooks/mine.toml", &format!("[patch]\n{text}"))]).remove(0);
    insta::assert_snapshot!("wrong_patches", cases.map(first).join("\n"));
}

#[test]
fn a_step_can_be_disabled_only_if_no_file_needs_it() {
    let disable = |step: &str, more: &str| {
        let patch = format!("[patch]\nplaybook = \"patroni\"\ndisable = [\"{step}\"]\n{more}");
        validate(&[("playbooks/mine.toml", &patch)])
    };
    assert_eq!(disable("drop-in", ""), [""; 0]);
    let refused = disable("pre-promote-hook", "");
    assert!(refused.len() == 1 && refused[0].starts_with("HAC-E152 playbooks/mine.toml:3 "), "{refused:?}");
    let hinted = &refused[0][refused[0].find("assert = ").unwrap()..];
    assert_eq!(disable("pre-promote-hook", &format!("[[step]]\nname = \"own\"\n{hinted}\n")), [""; 0]);
}

#[test]
fn an_edited_copy_needs_the_current_marker() {
    let copy = builtin::text("playbooks/patroni.toml")
        .unwrap()
        .replace("\"python3-etcd\"]", "\"python3-etcd\", \"jq\"]");
    assert_eq!(codes(&validate(&[("playbooks/patroni.toml", &copy)])), ["HAC-E151"]);
    let template = format!("{}Nice=1\n", builtin::text("templates/patroni/unit.j2").unwrap());
    let marked = |playbook_digest: &str, template_digest: &str| {
        let copy =
            copy.replacen("[playbook]\n", &format!("[playbook]\nbased_on = \"{playbook_digest}\"\n"), 1);
        let template = format!("{{# based_on = \"{template_digest}\" #}}\n{template}");
        validate(&[("playbooks/patroni.toml", &copy), ("templates/patroni/unit.j2", &template)])
    };
    let found = marked("00000000", "00000000");
    assert_eq!(codes(&found), ["HAC-E151", "HAC-E151"]);
    let hinted = |index: usize| &found[index].split("based_on = \"").nth(1).unwrap()[..8];
    assert_eq!(marked(hinted(0), hinted(1)), [""; 0]);
}

fn validate_template(text: &str) -> Vec<String> {
    let path = "templates/base/limits.conf.j2";
    validate(&[(path, &marked_copy(path, text)), ("templates/part.j2", "\n\n{{ nope }}")])
}

#[test]
fn validate_renders_templates() {
    for (text, expected) in [
        ("a\n{% if %}", "HAC-E080 templates/base/limits.conf.j2:2 "),
        ("{{ host.facts.cpus }}\n{{ nope }}", "HAC-E080 templates/base/limits.conf.j2:2 "),
        ("{{ host.facts.nope }}", "HAC-E080 templates/base/limits.conf.j2:1 "),
        ("{% if host.name == 'node3' %}{{ nope }}{% endif %}", "HAC-E080 templates/base/limits.conf.j2:1 "),
        ("{% include 'part.j2' %}", "HAC-E080 templates/part.j2:3 "),
        ("{{ host.facts.interfaces[2].name }}", "HAC-W153 templates/base/limits.conf.j2:1 "),
    ] {
        let found = validate_template(text);
        assert!(found.len() == 1 && found[0].starts_with(expected), "{text}: {found:?}");
    }
    assert_eq!(validate_template("{{ secret('etcd.root') }} {{ 64 // host.facts.cpus }}"), [""; 0]);
    assert_eq!(
        codes(&validate(&[("templates/unused.j2", "{% if %}"), ("templates/notes", "{%")])),
        ["HAC-W154"]
    );
}

#[test]
fn template_output_is_limited() {
    let text = format!("{{% for n in range(99999) %}}{}{{% endfor %}}", "x".repeat(10_000));
    let captured = "{% set all %}{% for n in range(99999) %}{{ 'x' * 100000 }}{% endfor %}{% endset %}";
    for text in [text.as_str(), captured] {
        let found = validate_template(text);
        assert!(found[0].starts_with("HAC-E080") && found[0].contains("16 MiB"), "{found:?}");
    }
}

#[test]
fn a_byte_order_mark_and_crlf_change_nothing() {
    let playbook = "[playbook]\nname = \"mine\"\ntitle = \"mine\"\non = \"base\"\n[[step]]\nname = \"a\"\n\
                    file = { path = \"/etc/a\", content = \"\"\"\none\ntwo\n\"\"\" }\n";
    let template = "#!/bin/sh\n{% if true %}\necho {{ host.name }}\n{% endif %}\n";
    let result = |save: fn(&str) -> String| {
        let project =
            with_files(&[("playbooks/mine.toml", &save(playbook)), ("templates/a.j2", &save(template))]);
        let own = resources(&project).into_iter().find(|resource| resource.playbook == "mine").unwrap();
        let renderer = Renderer::new(Some(&project.path().join("templates")), None);
        let facts = hacluster::facts::Facts::default();
        (format!("{:?}", own.kind), own.render(&renderer, "a.j2", &facts).unwrap())
    };
    assert_eq!(result(|text| format!("\u{feff}{}", text.replace('\n', "\r\n"))), result(str::to_owned));
}

/// The SSH key is missing, which stops each command after it has loaded the playbooks and before it connects.
#[test]
fn an_outdated_copy_stops_only_the_commands_that_roll_out() {
    let project =
        TestProject::new(&format!("{VALID_INVENTORY}[ssh]\nkey = \"missing-key\"\nagent = false\n"));
    write(&project, "templates/patroni/may-lead.j2", "#!/bin/sh\ntrue\n");
    for command in [&["validate"][..], &["plan"], &["apply", "--auto-approve"]] {
        assert!(codes(&problems(&project, command)).contains(&"HAC-E151"), "{command:?}");
    }
    for command in [&["status"][..], &["switchover", "--auto-approve"], &["lock", "status"]] {
        let error = project.run(command).err;
        assert!(error.contains("missing-key") && !error.contains("HAC-E151"), "{command:?}: {error}");
    }
}

#[test]
fn a_patch_can_give_a_unit_its_file_and_sees_items_as_json() {
    let project = TestProject::new(VALID_INVENTORY);
    let patch = r#"patch = { playbook = "base" }
[[replace]]
name      = "chrony"
each      = "[{80: host.missing, 443: 'chrony'}]"
unit_file = "own.j2"
unit      = { name = "{{ it['443'] }}.service" }
"#;
    for (directory, name, text) in [
        ("playbooks", "own.toml", patch),
        ("templates", "own.j2", "{{ it|list|join(' ') }} {{ (it['80'] is none)|tojson }}\n"),
    ] {
        std::fs::create_dir(project.path().join(directory)).unwrap();
        std::fs::write(project.path().join(directory).join(name), text).unwrap();
    }
    let output = project.run(&["render", "own.j2", "--on", "node1"]);
    assert_eq!(output.out, "443 80 true\n", "{}", output.err);
}
