//! Tests of the ways in which the node package reaches a node: installed behind launchers, and sent with commands and probes.

use std::collections::BTreeSet;
use std::fs;
use std::io::Write as _;
use std::path::Path;
use std::process::{Command, Output, Stdio};

use hacluster::base::node_package::{self, FILES, HASH, imported_files, launcher, link_name, module_name};
use hacluster::facts::{Fact, Facts, Needs, View, parse_facts, probe_program};
use hacluster::playbook::expand::needs;
use hacluster::playbook::resource::{Change, Kind, Programs, ResourceKind as _};
use hacluster::secrets::secret::Secret;

use super::{Cluster, example_inventory};

const ROOT: &str = env!("CARGO_MANIFEST_DIR");

/// Returns a launcher that runs the package of the checkout.
pub(super) fn checkout_launcher(program: &str) -> String {
    launcher(&format!("{ROOT}/node"), program)
}

fn feed(command: &mut Command, input: &str) -> Output {
    let mut child =
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    child.stdin.take().unwrap().write_all(input.as_bytes()).unwrap();
    child.wait_with_output().unwrap()
}

fn probe(needs: &Needs, path: &str) -> Facts {
    let output = feed(Command::new("/usr/bin/perl").env("PATH", path), &probe_program(needs, "n0nce", 10));
    parse_facts(&String::from_utf8_lossy(&output.stdout), needs, "n0nce").unwrap()
}

fn diff(programs: &Programs) -> Change {
    let mut needs = Needs::default();
    programs.add_needs(&mut needs);
    programs.diff(&probe(&needs, "/usr/bin"), &View::default())
}

fn apply(programs: &Programs, change: &Change, state: &Path) {
    let output =
        feed(Command::new("sh").env("HAC_STATE", state), &programs.apply_script(change).standalone(None));
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}

#[test]
fn the_package_is_installed_repaired_and_removed() {
    let dir = tempfile::tempdir().unwrap();
    let (library, link) = (dir.path().join("lib"), link_name("edge.main"));
    let programs = Programs { path: library.display().to_string(), links: [link.clone()].into() };
    let converge = |cause: &str| {
        let change = diff(&programs);
        assert!(matches!(change, Change::Create(_) | Change::Update(_)), "{cause}: {change:?}");
        apply(&programs, &change, dir.path());
        assert_eq!(diff(&programs), Change::None, "{cause}");
    };
    converge("a new node");
    let module = "*/hacluster_node/edge/main.py";
    let damages = [format!("echo >>$(echo {module})"), format!("rm {module}"), format!("chmod 600 {module}")];
    for damage in damages.iter().map(String::as_str).chain([
        "rm programs/*",
        "chmod 700 .",
        "touch $(echo */hacluster_node)/more.py",
    ]) {
        assert!(Command::new("sh").args(["-c", damage]).current_dir(&library).status().unwrap().success());
        converge(damage);
    }
    let text = launcher(&format!("{}/programs/{link}", library.display()), "edge.main");
    assert!(feed(&mut Command::new("python3"), &text).stderr.starts_with(b"usage: hacluster-edge "));

    // A rollback could restore the launcher of the first package.
    for (package, link) in [("1111111111111111", "app.main-11"), ("2222222222222222", "app.main-22")] {
        fs::create_dir(library.join(package)).unwrap();
        std::os::unix::fs::symlink(format!("../{package}"), library.join("programs").join(link)).unwrap();
    }
    fs::create_dir(dir.path().join("undo")).unwrap();
    fs::write(dir.path().join("undo/launcher"), launcher("/lib/programs/app.main-11", "app.main")).unwrap();
    fs::remove_file(library.join("programs").join(&link)).unwrap();
    converge("an upgrade");
    let names: BTreeSet<_> = library.read_dir().unwrap().map(|entry| entry.unwrap().file_name()).collect();
    assert_eq!(names, ["1111111111111111", &HASH, "programs"].map(Into::into).into());

    apply(&programs, &Change::Remove, dir.path());
    assert!(!library.exists());
}

#[test]
fn a_program_is_sent_with_every_module_that_it_imports() {
    let list = "import ast, importlib.util, sys
package = sys.argv[1].rpartition('/')[0].replace('/', '.')
for node in ast.walk(ast.parse(open(sys.argv[1]).read())):
    source = isinstance(node, ast.ImportFrom) and importlib.util.resolve_name('.' * node.level + (node.module or ''), package)
    for alias in node.names if isinstance(node, ast.Import | ast.ImportFrom) else []:
        print(sys.argv[1], source or alias.name, f'{source}.{alias.name}')";
    let all = format!("import sys\nfor sys.argv[1] in sys.argv[1:]: exec({list:?})");
    let output = Command::new("python3")
        .args(["-c", &all])
        .args(FILES.keys())
        .current_dir(format!("{ROOT}/node"))
        .output()
        .unwrap();
    let lines = String::from_utf8(output.stdout).unwrap();
    assert!(output.status.success() && lines.lines().count() > 1000);
    for (path, _) in FILES.iter().filter(|(path, _)| !path.ends_with("__init__.py")) {
        let sent = imported_files([path.trim_end_matches(".py").replace('/', ".")]);
        for module in lines.lines().filter_map(|line| line.strip_prefix(path)).flat_map(str::split_whitespace)
        {
            let file = format!("{}.py", module.replace('.', "/"));
            assert!(
                !FILES.contains_key(&*file) || sent.contains_key(&*file),
                "{path} is sent without {file}"
            );
        }
    }
}

#[test]
fn a_command_runs_on_a_node_without_the_package() {
    let output = feed(&mut Command::new("sh"), &node_package::command("app.main", []));
    assert!(output.stderr.starts_with(b"usage: hacluster-app "), "{output:?}");
}

#[test]
fn resident_programs_do_not_depend_on_other_products() {
    for program in ["vip.checker", "patroni.fence", "commit_check.main", "recorder.watcher", "etcd.pair"] {
        for path in imported_files([module_name(program)]).into_keys() {
            let is_foreign = ["app", "edge", "compose", "data_backup", "pgbackrest"]
                .contains(&path.split('/').nth(1).unwrap());
            assert!(!is_foreign, "a change to {path} would restart {program}");
        }
    }
}

#[test]
fn one_python_process_runs_all_programs_of_a_probe() {
    let dir = tempfile::tempdir().unwrap();
    let wrapper =
        format!("#!/bin/sh\necho >>{}/starts\nexec /usr/bin/python3 \"$@\"\n", dir.path().display());
    assert!(
        feed(Command::new("install").arg("/dev/stdin").arg(dir.path().join("python3")), &wrapper)
            .status
            .success()
    );
    let mut needs = Needs {
        launchers: [("/missing/app".to_owned(), module_name("app.main"))].into(),
        ..Needs::default()
    };
    let checks = ["/missing/app is-migrated none null", "/missing/app is-migrated none '[\"é\"]'"];
    for check in checks {
        needs.add_check(&check.to_owned().into());
    }
    needs.queries.insert("/missing/app report none".to_owned());
    needs.add_query_with_input(module_name("app.resolve_tag nginx:1"), Secret::new("not JSON"));

    let facts = probe(&needs, &format!("{}:/usr/bin", dir.path().display()));
    assert_eq!(checks.map(|check| &facts.checks[check]), [&Fact::Present(0), &Fact::Present(1)]);
    let outputs: Vec<_> =
        facts.query_outputs.values().map(|output| output.present().unwrap().trim()).collect();
    assert!(outputs[0].starts_with(r#"{"image": null, "is_healthy": false"#), "{outputs:?}");
    assert_eq!(outputs[1..], ["Expecting value: line 1 column 1 (char 0)"]);
    assert_eq!(fs::read_to_string(dir.path().join("starts")).unwrap(), "\n");

    let without_python = probe(&needs, "/missing");
    assert_eq!(checks.map(|check| &without_python.checks[check]), [&Fact::Present(127); 2]);
}

/// A shell would start the node's launcher, which is slow and may belong to another release.
#[test]
fn no_guard_of_an_example_starts_a_launcher_through_a_shell() {
    let mut launchers = 0;
    for file in fs::read_dir(format!("{ROOT}/inventories")).unwrap().flatten() {
        let name = file.file_name().into_string().unwrap();
        if Path::new(&name).extension().is_none_or(|extension| extension != "toml") {
            continue;
        }
        let cluster = Cluster::from_inventory(example_inventory(&name));
        for (host, needs) in needs(&cluster.resources) {
            let program = probe_program(&needs, "n0nce", 10);
            let scripts: Vec<_> = program
                .split("execute('sh', ")
                .skip(1)
                .map(|rest| rest.split(" }},\n").next().unwrap())
                .collect();
            for path in needs.launchers.keys().map(|path| format!("{path} ")) {
                assert!(!scripts.iter().any(|script| script.contains(&path)), "{name}: {host}: {path}");
            }
            let is_package = |one: &&hacluster::playbook::expand::Resource| {
                matches!(one.kind, Kind::Programs(_)) && one.host() == Some(&host)
            };
            assert_eq!(
                cluster.resources.iter().filter(is_package).count(),
                needs.launchers.len().min(1),
                "{name}: {host}"
            );
            launchers += needs.launchers.len();
        }
    }
    assert!(launchers > 100);
}

#[test]
fn all_python_for_the_nodes_is_in_the_package() {
    let grep = |arguments: &[&str]| {
        let output = Command::new("grep").args(arguments).current_dir(ROOT).output().unwrap();
        String::from_utf8(output.stdout).unwrap()
    };
    assert_eq!(grep(&["-rl", "--include=*.py", "--include=*.py.j2", "", "src", "templates"]), "");
    assert_eq!(grep(&["-rlE", "python3 - ", "src", "templates", "playbooks"]), "");
    assert_eq!(grep(&["-rlE", "--include=*.py", r"\{%|\{\{ [a-z_]+[.| ]", "node"]), "");
    let calls = r#"node_package::(command|query)\(\s*"\K[^"]+|shell_function\("\w+", "\K[^"]+|"hacluster_node\.\K[\w.]+"#;
    let named = grep(&["-rhoP", calls, "src"]) + &grep(&["-rhoP", r#"\bprogram = "\K[^"]+"#, "playbooks"]);
    assert!(named.lines().count() > 50);
    for program in named.lines() {
        assert!(node_package::has_module(&module_name(program)), "{program}");
    }
}
