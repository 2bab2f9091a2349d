//! The files that a project's node receives, written by the scripts of the real steps.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;

use hacluster::facts::Facts;
use hacluster::inventory;
use hacluster::playbook::expand::{Resource, expand};
use hacluster::playbook::render::Renderer;
use hacluster::playbook::resource::{Change, Kind, Script};
use hacluster::playbook::{self, LocalInputs};
use hacluster::project::local_inputs;

use super::{MAIN, cluster, service, table, write};

const ON_NODE: &str = "/etc/hacluster/compose/wiki";
const BINARY: &[u8] = b"\x00\xff\r\n'%s";

/// Returns the resolved files and directories of the project `wiki` on node1.
fn resolve(directory: &Path) -> (Vec<(Resource, Kind)>, Arc<LocalInputs>) {
    let file = directory.join("cluster.toml");
    let inventory = inventory::parse("cluster.toml", &fs::read(&file).unwrap()).unwrap();
    let playbooks = playbook::built_in().unwrap();
    let templates = Some(directory.join("templates")).filter(|path| path.exists());
    let renderer = Renderer::new(templates.as_deref(), None).with_secret_lookup(|_| "s3cret".to_owned());
    let renderer = local_inputs::read(renderer, &file, &inventory, &playbooks);
    let mut resources = expand(&playbooks, &inventory.context(), &renderer).unwrap();
    resources.retain(|resource| resource.host() == Some("node1") && resource.id.contains(ON_NODE));
    let with_kind = |resource: Resource| {
        let kind = resource.resolve(&renderer, None, &Facts::default(), 0).unwrap();
        (resource, kind)
    };
    (resources.into_iter().map(with_kind).collect(), Arc::clone(&renderer.local))
}

/// Runs the steps, without their validation commands, with the project's directory below `root`.
fn install(steps: &[(Resource, Kind)], root: &Path) -> PathBuf {
    let (target, mut script) = (root.join("node"), format!("HAC_STATE={}/state\n", root.display()));
    for (_, kind) in steps {
        let mut kind = kind.clone();
        let moved = |path: &str| path.replace(ON_NODE, target.to_str().unwrap());
        match &mut kind {
            Kind::File(file) => (file.path, file.validate) = (moved(&file.path), None),
            Kind::Directory(directory) => directory.path = moved(&directory.path),
            other => panic!("{other:?}"),
        }
        script += &format!("{}\n", kind.manage().apply_script(&Change::Create(Vec::new())).expose());
    }
    fs::write(root.join("script"), Script::new(script).standalone(None)).unwrap();
    let output = Command::new("unshare").args(["-rn", "sh"]).arg(root.join("script")).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    target
}

fn set_mode(path: &Path, mode: u32) {
    fs::set_permissions(path, fs::Permissions::from_mode(mode)).unwrap();
}

#[test]
fn the_node_receives_the_files_that_the_project_uses() {
    let more = format!("secrets = {{ PASSWORD = \"secret://p\" }}\n{}", table("blog", "blog.yaml", "node1"));
    let cluster = cluster(MAIN, &more);
    let main = service(
        "    env_file: env/db.env\n    user: '{{VAR}} {% $${#A} #}'\n    secrets: [key]\n    \
         volumes: [./run.sh:/a:ro, ./static:/b:ro, ./conf:/c, ./data:/d]\nsecrets:\n  key: {file: key.pem}",
    );
    write(&cluster, MAIN, main.replace('\n', "\r\n"));
    write(&cluster, "blog.yaml", service(""));
    write(&cluster, "wiki/.env", "PASSWORD='a\nb'\r\nURL=db://${PASSWORD}");
    for name in ["env/db.env", "run.sh", "key.pem", "conf/it's.ini", "data/.gitkeep", "README.md"] {
        write(&cluster, &format!("wiki/{name}"), "A={{ b }}\n\n");
        set_mode(&cluster.path().join("wiki").join(name), 0o664);
    }
    write(&cluster, "wiki/static/a logo.png", BINARY);
    for (name, mode) in [("run.sh", 0o775), ("key.pem", 0o600), ("static/a logo.png", 0o644)] {
        set_mode(&cluster.path().join("wiki").join(name), mode);
    }
    let (steps, inputs) = resolve(cluster.path());
    assert_eq!(inputs.problems, []);
    let node = install(&steps, cluster.path());
    assert_eq!(fs::read_to_string(node.join("compose.yaml")).unwrap(), main);
    assert_eq!(
        fs::read_to_string(node.join(".env")).unwrap(),
        "# Managed by hacluster.\nPASSWORD=\"s3cret\"\nURL=db://${PASSWORD}"
    );
    assert_eq!(fs::read_to_string(node.join("env/db.env")).unwrap(), "A={{ b }}\n\n");
    assert_eq!(fs::read(node.join("static/a logo.png")).unwrap(), BINARY);
    insta::assert_snapshot!(describe(&steps, &node));
    assert_eq!(inputs.files.len(), 8, "the copy of the cluster's files and a saved plan include them");
}

/// Lists the files with their modes and notified units, and checks that a second plan finds their content unchanged.
fn describe(steps: &[(Resource, Kind)], node: &Path) -> String {
    let mut text = String::new();
    for (resource, kind) in steps {
        let Kind::File(file) = kind else { continue };
        let name = &file.path[ON_NODE.len() + 1..];
        if let Some(hash) = kind.manage().desired_state().unwrap().get("content") {
            let output = Command::new("sha256sum").arg(node.join(name)).output().unwrap();
            assert!(output.stdout.starts_with(hash.as_bytes()), "{name}");
        }
        let mode = node.join(name).metadata().unwrap().permissions().mode() & 0o777;
        let units: Vec<&str> = resource.notifies.iter().map(|(unit, _)| unit.as_str()).collect();
        let validate = file.validate.as_deref().unwrap_or_default();
        text += format!("{mode:o} {name} {units:?} {validate}").trim_end();
        text.push('\n');
    }
    text
}

#[test]
fn a_template_gets_no_further_files() {
    let cluster = cluster("wiki.yaml", "env = { A = 1 }");
    write(&cluster, "templates/wiki.yaml", service("    env_file: db.env\n    volumes: [./data:/a]"));
    write(&cluster, "templates/db.env", "B=2\n");
    write(&cluster, "wiki.yaml", "not used");
    let (steps, _) = resolve(cluster.path());
    let names: Vec<&str> =
        steps.iter().map(|(resource, _)| resource.id.rsplit('/').next().unwrap()).collect();
    assert_eq!(names, ["wiki", "placed", "project.json", ".env", "compose.yaml"]);
    let node = install(&steps, cluster.path());
    assert_eq!(fs::read_to_string(node.join(".env")).unwrap(), "# Managed by hacluster.\nA=\"1\"\n");
    assert_eq!(
        fs::read(node.join("compose.yaml")).unwrap(),
        fs::read(cluster.path().join("templates/wiki.yaml")).unwrap()
    );
}
