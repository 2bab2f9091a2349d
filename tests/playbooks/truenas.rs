//! Tests of the member that runs as a TrueNAS app. `tests/lab/truenas/midclt` is the mock for
//! TrueNAS.

use std::fs;
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::Path;
use std::process::Command;

use hacluster::resource::Kind;

use super::{Cluster, lab_with};

/// Stubs for the programs of the NAS. They model one container, which is either running or stopped.
const PROGRAMS: [(&str, &str); 3] = [
    (
        "docker",
        "#!/bin/sh
case \"$*\" in
*' up '*) touch \"$HERE/runs\" ;;
*' down'*) rm -f \"$HERE/runs\" ;;
ps*) test ! -e \"$HERE/runs\" || echo 7731dd1f16ac ;;
exec*) test -e \"$HERE/runs\" ;;
esac",
    ),
    ("ip", "#!/bin/sh\necho '[{\"ifname\": \"eno1\", \"addr_info\": [{\"local\": \"192.168.15.50\"}]}]'"),
    ("getent", "#!/bin/sh\necho \"root:x:0:0:root:$HERE:/bin/sh\""),
];

fn nas(here: &Path, cluster: &Cluster) {
    for (name, text) in PROGRAMS {
        fs::write(here.join(name), text).unwrap();
    }
    symlink(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/lab/truenas/midclt"), here.join("midclt")).unwrap();
    fs::create_dir(here.join(".ssh")).unwrap();
    fs::write(here.join(".ssh/authorized_keys"), "ssh-ed25519 AAAA").unwrap();
    for name in ["app", "compose.json"] {
        let text = cluster.text(&format!("truenas/file:/mnt/tank/hacluster/{name}"));
        fs::write(here.join(name), text).unwrap();
    }
    for name in PROGRAMS.map(|(name, _)| name).into_iter().chain(["app"]) {
        fs::set_permissions(here.join(name), fs::Permissions::from_mode(0o755)).unwrap();
    }
}

/// Runs the app script, and returns whether it succeeded and its standard error.
fn app(here: &Path, version: &str, word: &str) -> (bool, String) {
    let path = format!("{}:{}", here.display(), std::env::var("PATH").unwrap());
    let mut app = Command::new(here.join("app"));
    let done = app
        .arg(word)
        .env("PATH", path)
        .env("HERE", here)
        .env("MIDCLT", here)
        .env("TRUENAS", version)
        .output()
        .unwrap();
    (done.status.success(), String::from_utf8(done.stderr).unwrap())
}

/// TrueNAS versions as `midclt call system.version` prints them.
const VERSIONS: [&str; 4] =
    ["TrueNAS-SCALE-24.10.2.4", "TrueNAS-25.04.2.6", "TrueNAS-25.10.6", "TrueNAS-26.0.0-BETA.3"];

fn with_truenas() -> Cluster {
    let address = "address      = \"192.168.15.50\"";
    lab_with(address, "address = \"192.168.15.51\"\nruns_on = \"192.168.15.50\"")
}

#[test]
fn truenas_runs_the_app_that_is_asked_for() {
    let cluster = with_truenas();
    for version in VERSIONS {
        let folder = tempfile::tempdir().unwrap();
        let here = folder.path();
        nas(here, &cluster);
        let app = |word: &str| app(here, version, word);
        let (well, different) = ((true, String::new()), (false, String::new()));
        assert_eq!(app("same"), different, "{version}");
        assert_eq!((app("make"), app("same")), (well.clone(), well.clone()), "{version}");
        let kept = fs::read_to_string(here.join("apps/hacluster/compose.json")).unwrap();
        assert!(kept.contains("\"parent\": \"eno1\"") && kept.contains("192.168.15.51"), "{kept}");

        let compose = fs::read_to_string(here.join("compose.json")).unwrap();
        fs::write(here.join("compose.json"), compose.replace("debian:13", "debian:14")).unwrap();
        let seen = (app("same"), app("make"), app("same"));
        assert_eq!(seen, (different.clone(), well.clone(), well.clone()), "{version}");
        // The container was stopped manually.
        fs::remove_file(here.join("runs")).unwrap();
        assert_eq!((app("same"), app("make"), app("same")), (different, well.clone(), well), "{version}");

        // After a boot, the middleware takes a minute to start, and Docker takes longer.
        fs::write(here.join("starts"), "").unwrap();
        let (done, said) = app("make");
        assert!(!done && said.contains("Daemon not running?") && !said.contains("Traceback"), "{said}");
        fs::remove_file(here.join("starts")).unwrap();
        fs::write(here.join("docker.status"), "PENDING").unwrap();
        assert!(!holds(&cluster, here, version, "truenas/assert:apps of TrueNAS"), "{version}");
        fs::remove_file(here.join("docker.status")).unwrap();
        assert!(holds(&cluster, here, version, "truenas/assert:apps of TrueNAS"), "{version}");
    }
}

/// Returns whether the assertion `step` passes on a NAS with the given TrueNAS version.
fn holds(cluster: &Cluster, here: &Path, version: &str, step: &str) -> bool {
    let Kind::Assert(assert) = cluster.kind(step, |_| {}) else { panic!("no assert") };
    let midclt = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/lab/truenas/midclt");
    let mut check = Command::new("sh");
    check.args(["-c", &assert.check.replace("midclt", midclt)]);
    check.env("TRUENAS", version).env("MIDCLT", here).status().unwrap().success()
}

#[test]
fn an_older_truenas_has_no_apps_of_docker() {
    let (cluster, folder) = (with_truenas(), tempfile::tempdir().unwrap());
    let fits = |version: &str| holds(&cluster, folder.path(), version, "truenas/assert:version of TrueNAS");
    assert_eq!(VERSIONS.map(fits), [true; 4]);
    assert_eq!(["TrueNAS-SCALE-24.04.2.5", "TrueNAS-13.0-U6", "TrueNAS-25"].map(fits), [false; 3]);
}
