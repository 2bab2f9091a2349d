//! Tests of the Python module `hacluster_node`, and of the programs that embed it.

use std::fs;
use std::process::Command;

use hacluster::playbook::render::Renderer;

const ROOT: &str = env!("CARGO_MANIFEST_DIR");

fn render(template: &str) -> String {
    Renderer::new(None, None).template(template, &minijinja::context! {}).unwrap()
}

/// Runs the first file in a directory that has only these files, and returns its stderr.
fn stderr_of(files: &[(&str, &str)]) -> String {
    let dir = tempfile::tempdir().unwrap();
    for (name, text) in files {
        fs::write(dir.path().join(name), text).unwrap();
    }
    let output = Command::new("python3").arg("-EB").arg(dir.path().join(files[0].0)).output().unwrap();
    String::from_utf8(output.stderr).unwrap()
}

#[test]
fn the_module_passes_its_tests() {
    let output = Command::new("unshare")
        .args(["-rn", "sh", "-c", r#"ip link set lo up && python3 -B "$0""#])
        .arg(format!("{ROOT}/tests/playbooks/node_module.py"))
        .env("PYTHONPATH", format!("{ROOT}/templates/python"))
        .output()
        .unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}

#[test]
fn every_template_embeds_the_unchanged_module_before_it_imports_it() {
    let renderer = Renderer::new(None, None);
    let module = renderer.text("python/hacluster_node.py").unwrap();
    for (name, _) in renderer.sources().filter(|(_, source)| source.text.contains("\nfrom hacluster_node ")) {
        // These modules are only installed inside a program.
        let program = match name {
            "python/hacluster_clients.py" => "checker/hacluster_checker.py",
            "data_backup/data_loss.py" | "data_backup/data_manifest.py" => "data_backup/hacluster_data.py",
            "patroni/acknowledged_commits.py" => "patroni/promotion.py",
            _ if name.starts_with("commit_check/") => "commit_check/commit_check.py",
            _ if name.starts_with("app/hacluster_") => "app/hacluster_app.py",
            _ => name,
        };
        assert!(render(program).split_once("\nfrom hacluster_node ").unwrap().0.contains(module), "{name}");
    }
}

#[test]
fn a_program_starts_without_other_files() {
    for name in ["app", "compose", "edge"] {
        let stderr = stderr_of(&[("program", &render(&format!("{name}/hacluster_{name}.py")))]);
        assert!(stderr.starts_with(&format!("usage: hacluster-{name} ")), "{stderr}");
    }
}

#[test]
fn the_files_of_a_program_share_one_copy() {
    let library = render("data_backup/data_repository.py");
    let main = "import a, b; assert a.Failure is b.Failure";
    assert_eq!(stderr_of(&[("main", main), ("a.py", &library), ("b.py", &library)]), "");
}

#[test]
fn a_traceback_shows_the_line_of_the_module() {
    let program = render("data_backup/data_repository.py") + "execute('/missing')\n";
    let stderr = stderr_of(&[("program", &program)]);
    assert!(stderr.contains("in execute\n    return subprocess.run("), "{stderr}");
}

#[test]
fn collectors_and_their_helpers_may_come_from_different_releases() {
    let (node, metrics) =
        (render("monitoring/collectors/node.py"), render("monitoring/collectors/metrics.py"));
    let released = "emit = output_of = print";
    assert_eq!(stderr_of(&[("main", "import node"), ("node.py", &node), ("metrics.py", released)]), "");
    let own = "from metrics import CheckTimeoutError, check, emit, output_of";
    assert_eq!(stderr_of(&[("own.py", own), ("metrics.py", &metrics)]), "");
}
