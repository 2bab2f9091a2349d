//! Tests of the member that runs as a TrueNAS app. `tests/lab/truenas/midclt` is the mock for
//! TrueNAS.

mod snapshots;
mod start;

use std::fs;
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::Path;
use std::process::Command;

use hacluster::playbook::resource::Kind;

use super::{Cluster, lab_with};

/// Stubs for the programs of the NAS. They model one container, which is either running or stopped.
const STUBS: [(&str, &str); 3] = [
    (
        "docker",
        "#!/bin/sh
case \"$*\" in
*' up '*) touch \"$HERE/runs\" ;;
*' down'*) rm -f \"$HERE/runs\" ;;
ps*) test ! -e \"$HERE/runs\" || echo 7731dd1f16ac ;;
exec*) test -e \"$HERE/runs\" && test ! -e \"$HERE/hangs\" ;;
logs*) echo 'Temporary failure resolving deb.debian.org' ;;
esac",
    ),
    ("ip", "#!/bin/sh\necho '[{\"ifname\": \"eno1\", \"addr_info\": [{\"local\": \"192.168.15.50\"}]}]'"),
    ("getent", "#!/bin/sh\necho \"root:x:0:0:root:$HERE:/bin/sh\""),
];

fn set_up_nas(dir: &Path, cluster: &Cluster) {
    for (name, text) in STUBS {
        fs::write(dir.join(name), text).unwrap();
    }
    symlink(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/lab/truenas/midclt"), dir.join("midclt")).unwrap();
    fs::create_dir(dir.join(".ssh")).unwrap();
    fs::write(dir.join(".ssh/authorized_keys"), "ssh-ed25519 AAAA").unwrap();
    fs::write(dir.join("compose.json"), cluster.file_text("truenas/file:/mnt/tank/hacluster/compose.json"))
        .unwrap();
    fs::write(dir.join("app"), super::programs::checkout_launcher("truenas.app")).unwrap();
    let step = cluster.resources.iter().find(|one| one.id == "truenas/command:truenas-app").unwrap();
    let hacluster::playbook::resource::Kind::Command(command) = &step.kind else { panic!() };
    fs::write(dir.join("arguments"), command.run.split_once("/app make ").unwrap().1).unwrap();
    for name in STUBS.map(|(name, _)| name).into_iter().chain(["app"]) {
        fs::set_permissions(dir.join(name), fs::Permissions::from_mode(0o755)).unwrap();
    }
}

/// Runs the app script, and returns whether it succeeded and its standard error.
fn run_app_script(dir: &Path, version: &str, action: &str) -> (bool, String) {
    let path = format!("{}:{}", dir.display(), std::env::var("PATH").unwrap());
    // Executing the file directly fails while a process that another test forked still has it open for writing.
    let output = Command::new("python3")
        .arg("-B")
        .arg(dir.join("app"))
        .arg(action)
        .args(fs::read_to_string(dir.join("arguments")).unwrap().split(' '))
        .env("PATH", path)
        .env("HERE", dir)
        .env("MIDCLT", dir)
        .env("TRUENAS", version)
        .output()
        .unwrap();
    (output.status.success(), String::from_utf8(output.stderr).unwrap())
}

/// TrueNAS versions as `midclt call system.version` prints them.
const VERSIONS: [&str; 4] =
    ["TrueNAS-SCALE-24.10.2.4", "TrueNAS-25.04.2.6", "TrueNAS-25.10.6", "TrueNAS-26.0.0-BETA.3"];

const CURRENT: &str = VERSIONS[2];

fn with_truenas() -> Cluster {
    let address = "address      = \"192.168.15.50\"";
    lab_with(address, "address = \"192.168.15.51\"\nruns_on = \"192.168.15.50\"")
}

#[test]
fn the_app_script_converges_on_every_supported_version() {
    let cluster = with_truenas();
    for version in VERSIONS {
        let temp_dir = tempfile::tempdir().unwrap();
        let dir = temp_dir.path();
        set_up_nas(dir, &cluster);
        let app = |action: &str| run_app_script(dir, version, action);
        let (success, different) = ((true, String::new()), (false, String::new()));
        assert_eq!(app("same"), different, "{version}");
        assert_eq!((app("make"), app("same")), (success.clone(), success.clone()), "{version}");
        let kept = fs::read_to_string(dir.join("apps/hacluster/compose.json")).unwrap();
        assert!(kept.contains("\"parent\": \"eno1\"") && kept.contains("192.168.15.51"), "{kept}");

        let compose = fs::read_to_string(dir.join("compose.json")).unwrap();
        fs::write(dir.join("compose.json"), compose.replace("debian:13", "debian:14")).unwrap();
        let seen = (app("same"), app("make"), app("same"));
        assert_eq!(seen, (different.clone(), success.clone(), success.clone()), "{version}");
        // The container was stopped manually.
        fs::remove_file(dir.join("runs")).unwrap();
        assert_eq!(
            (app("same"), app("make"), app("same")),
            (different, success.clone(), success),
            "{version}"
        );

        // After a boot, the middleware takes a minute to start, and Docker takes longer.
        fs::write(dir.join("starts"), "").unwrap();
        let (succeeded, stderr) = app("make");
        assert!(
            !succeeded && stderr.contains("Daemon not running?") && !stderr.contains("Traceback"),
            "{stderr}"
        );
        fs::remove_file(dir.join("starts")).unwrap();
        fs::write(dir.join("docker.status"), "PENDING").unwrap();
        assert!(!assertion_passes(&cluster, dir, version, "truenas/assert:truenas-apps"), "{version}");
        fs::remove_file(dir.join("docker.status")).unwrap();
        assert!(assertion_passes(&cluster, dir, version, "truenas/assert:truenas-apps"), "{version}");
    }
}

/// Returns whether the assertion `step` passes on a NAS with the given TrueNAS version.
fn assertion_passes(cluster: &Cluster, dir: &Path, version: &str, step: &str) -> bool {
    let Kind::Assert(assert) = cluster.resolved_kind(step, |_| {}) else { panic!("no assert") };
    let midclt = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/lab/truenas/midclt");
    let mut check = Command::new("sh");
    let script = assert.check.replace("/mnt/", &format!("{}/", dir.display()));
    check.args(["-c", &script.replace("midclt", midclt)]);
    check.env("TRUENAS", version).env("MIDCLT", dir).status().unwrap().success()
}

#[test]
fn truenas_versions_without_docker_apps_are_rejected() {
    let (cluster, temp_dir) = (with_truenas(), tempfile::tempdir().unwrap());
    let is_supported = |version: &str| {
        assertion_passes(&cluster, temp_dir.path(), version, "truenas/assert:truenas-version")
    };
    assert_eq!(VERSIONS.map(is_supported), [true; 4]);
    assert_eq!(["TrueNAS-SCALE-24.04.2.5", "TrueNAS-13.0-U6", "TrueNAS-25"].map(is_supported), [false; 3]);
}

/// Returns the directory of a NAS on which the app runs.
fn nas_with_app(cluster: &Cluster) -> tempfile::TempDir {
    let dir = tempfile::tempdir().unwrap();
    set_up_nas(dir.path(), cluster);
    assert_eq!(run_app_script(dir.path(), CURRENT, "make"), (true, String::new()));
    dir
}

#[test]
fn a_new_app_gets_the_pinned_image_and_an_existing_app_is_not_restarted_for_it() {
    let dir = nas_with_app(&with_truenas());
    let file = dir.path().join("apps/hacluster/compose.json");
    let mut stored: serde_json::Value = serde_json::from_slice(&fs::read(&file).unwrap()).unwrap();
    let image = &mut stored["services"]["machine"]["image"];
    assert!(image.as_str().unwrap().starts_with("debian:13@sha256:"), "{image}");
    *image = "debian:13".into();
    fs::write(&file, stored.to_string()).unwrap();
    for action in ["same", "make"] {
        assert_eq!(run_app_script(dir.path(), CURRENT, action), (true, String::new()));
    }
    assert_eq!(fs::read_to_string(&file).unwrap(), stored.to_string());
}

#[test]
fn a_key_that_is_revoked_on_truenas_is_removed_from_the_node() {
    let dir = nas_with_app(&with_truenas());
    let app = |action| run_app_script(dir.path(), CURRENT, action).0;
    let node_keys = dir.path().join("machine/root/.ssh/authorized_keys");
    fs::create_dir_all(node_keys.parent().unwrap()).unwrap();
    fs::write(&node_keys, "ssh-ed25519 AAAA\nssh-ed25519 LOCAL\n").unwrap();
    assert!(app("same"));
    fs::write(dir.path().join(".ssh/authorized_keys"), "ssh-ed25519 BBBB\n").unwrap();
    assert_eq!([app("same"), app("make"), app("same")], [false, true, true]);
    assert_eq!(fs::read_to_string(&node_keys).unwrap(), "ssh-ed25519 BBBB\nssh-ed25519 LOCAL\n");
    // A missing `authorized_keys` file on TrueNAS must not remove the SSH keys from the NAS node.
    fs::remove_file(dir.path().join(".ssh/authorized_keys")).unwrap();
    assert!(app("same"));
}

#[test]
fn a_node_that_does_not_start_is_reported_with_its_log_within_the_step_timeout() {
    let text = with_truenas().inventory.source().text.replace("[ssh]\n", "[ssh]\nstep_timeout = \"10s\"\n");
    let cluster = Cluster::from_inventory(hacluster::inventory::parse("lab.toml", text.as_bytes()).unwrap());
    let dir = nas_with_app(&cluster);
    fs::write(dir.path().join("hangs"), "").unwrap();
    let started = std::time::Instant::now();
    let (succeeded, stderr) = run_app_script(dir.path(), CURRENT, "make");
    assert!(!succeeded && stderr.contains("Temporary failure") && stderr.contains("timed out"), "{stderr}");
    // The time limit is generous, so that the test also passes on a busy machine.
    assert!(started.elapsed().as_secs() < 60);
}

#[test]
fn an_existing_dataset_must_have_posix_acls_and_no_foreign_files() {
    let (cluster, temp_dir) = (with_truenas(), tempfile::tempdir().unwrap());
    let (dir, dataset) = (temp_dir.path(), temp_dir.path().join("tank/hacluster"));
    let passes = |step: &str| assertion_passes(&cluster, dir, CURRENT, &format!("truenas/assert:{step}"));
    assert!(passes("dataset-type") && passes("dataset-owner"), "a missing dataset is created");
    fs::create_dir_all(&dataset).unwrap();
    assert!(!passes("dataset-type"), "a plain directory");
    for (acl_type, is_accepted) in [("POSIX", true), ("NFSV4", false)] {
        let rows = serde_json::json!([{ "id": "tank/hacluster", "acltype": { "value": acl_type } }]);
        fs::write(dir.join("datasets.json"), rows.to_string()).unwrap();
        assert_eq!(passes("dataset-type"), is_accepted, "{acl_type}");
    }
    fs::write(dataset.join("compose.json"), "{}").unwrap();
    assert!(!passes("dataset-owner"));
    fs::create_dir(dataset.join("machine")).unwrap();
    assert!(passes("dataset-type") && passes("dataset-owner"), "an existing node keeps working");
}

/// The files on TrueNAS must set `overwrite`, because a TrueNAS update replaces `/var/lib` and so deletes
/// the ledger.
#[test]
fn the_files_on_truenas_can_be_changed_without_a_ledger() {
    let cluster = with_truenas();
    let files = cluster.resources.iter().filter(|resource| resource.id.starts_with("truenas/file:"));
    let overwrites = files.map(|resource| matches!(&resource.kind, Kind::File(file) if file.overwrite));
    assert_eq!(overwrites.collect::<Vec<_>>(), [true; 5]);
}
