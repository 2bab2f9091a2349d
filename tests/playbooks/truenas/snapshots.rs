//! Tests of the ZFS snapshot tasks, and of the start script's move of directories to their datasets.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::PathBuf;
use std::process::{Command, Output};

use serde_json::{Value, json};

use super::{Cluster, with_truenas};

const ROOT: &str = env!("CARGO_MANIFEST_DIR");
const WEEK: &str = "snapshot_retention_days = 7";
const BACKUPS_ON_NODE: &str = "host = 'nas'";

/// A TrueNAS system on which the NAS node's dataset exists.
struct Nas(tempfile::TempDir);

impl Nas {
    fn new(truenas: &str, backup: &str) -> Self {
        let nas = Self(tempfile::tempdir().unwrap());
        symlink(format!("{ROOT}/tests/lab/truenas/midclt"), nas.0.path().join("midclt")).unwrap();
        nas.call("pool.dataset.create", &[json!({ "name": "tank/hacluster" })]);
        nas.configure(truenas, backup);
        nas
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join("tank/hacluster").join(name)
    }

    /// Installs the files for an inventory with the given settings in `[truenas]` and `[backup]`.
    fn configure(&self, truenas: &str, backup: &str) {
        let text =
            with_truenas().inventory.source().text.replace("[truenas]", &format!("[truenas]\n{truenas}"));
        let text = text.replace("[backup]\nenabled = false", &format!("[backup]\n{backup}"));
        let cluster =
            Cluster::from_inventory(hacluster::inventory::parse("lab.toml", text.as_bytes()).unwrap());
        fs::write(
            self.path("snapshots.json"),
            cluster.file_text("truenas/file:/mnt/tank/hacluster/snapshots.json"),
        )
        .unwrap();
        fs::write(self.path("snapshots"), crate::playbooks::programs::checkout_launcher("truenas.snapshots"))
            .unwrap();
    }

    fn command(&self, program: &str) -> Command {
        let mut command = Command::new(program);
        let path = format!("{}:{}", self.0.path().display(), std::env::var("PATH").unwrap());
        command.env("PATH", path).env("MIDCLT", self.0.path()).env("POOLS", self.0.path());
        command
    }

    fn call(&self, method: &str, arguments: &[Value]) -> Value {
        let arguments = arguments.iter().map(Value::to_string);
        let output = self.command("midclt").args(["call", method]).args(arguments).output().unwrap();
        serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{output:?}"))
    }

    fn run(&self, subject: &str, action: &str) -> Output {
        self.command("python3")
            .arg("-B")
            .arg(self.path("snapshots"))
            .args([subject, action])
            .output()
            .unwrap()
    }

    fn assert_converges(&self, subject: &str) {
        for (action, succeeds) in [("check", false), ("apply", true), ("check", true)] {
            let output = self.run(subject, action);
            assert!(output.status.success() == succeeds && output.stderr.is_empty(), "{action}: {output:?}");
        }
    }

    /// Runs the start script's functions for datasets in a mount namespace, followed by `script`.
    fn start(&self, script: &str) -> Output {
        let script = format!("set -e; . \"$0\"; move_to_datasets; mount_datasets; {script}");
        let mut command = self.command("unshare");
        command.args(["-rm", "sh", "-c", &script]).arg(format!("{ROOT}/templates/truenas/datasets.sh"));
        command.current_dir(self.path("")).output().unwrap()
    }

    /// Returns the dataset and the retention of each task.
    fn tasks(&self) -> Vec<String> {
        let describe = |task: &Value| {
            assert!(task["recursive"] == false && task["enabled"] == true && task["schedule"]["hour"] == "*");
            let text = |key: &str| task[key].as_str().unwrap().to_owned();
            format!("{} {} {}", text("dataset"), task["lifetime_value"], text("lifetime_unit"))
        };
        self.call("pool.snapshottask.query", &[]).as_array().unwrap().iter().map(describe).collect()
    }
}

fn assert_fails_with(output: &Output, reason: &str) {
    assert!(
        !output.status.success() && String::from_utf8_lossy(&output.stderr).contains(reason),
        "{output:?}"
    );
}

#[test]
fn the_tasks_follow_the_inventory_and_leave_other_tasks_alone() {
    let nas = Nas::new(WEEK, BACKUPS_ON_NODE);
    nas.call("pool.dataset.create", &[json!({ "name": "tank/photos" })]);
    nas.call("pool.snapshottask.create", &[json!({ "dataset": "tank/photos" })]);
    let expected = |days: u8| {
        let own = |child: &str| format!("tank/hacluster/{child} {days} DAY");
        ["tank/photos 2 WEEK".to_owned(), own("postgres"), own("backups")]
    };
    nas.assert_converges("datasets");
    assert!(nas.start(":").status.success());
    nas.assert_converges("tasks");
    assert_eq!(nas.tasks(), expected(7));

    nas.call("pool.snapshottask.update", &[json!(2), json!({ "enabled": false })]);
    nas.assert_converges("tasks");
    nas.configure("snapshot_retention_days = 3", BACKUPS_ON_NODE);
    nas.assert_converges("tasks");
    assert_eq!(nas.tasks(), expected(3));
    nas.configure("", BACKUPS_ON_NODE);
    nas.assert_converges("tasks");
    assert_eq!(nas.tasks(), ["tank/photos 2 WEEK"]);
}

#[test]
fn an_existing_node_moves_its_database_but_not_etcd_at_its_next_start() {
    let nas = Nas::new(WEEK, "enabled = false");
    for service in ["postgresql", "etcd"] {
        fs::create_dir_all(nas.path(&format!("machine/var/lib/{service}"))).unwrap();
        fs::write(nas.path(&format!("machine/var/lib/{service}/data")), service).unwrap();
    }
    nas.assert_converges("datasets");
    assert_fails_with(&nas.run("tasks", "apply"), "stop and start the app");
    assert!(!nas.run("tasks", "check").status.success());

    // Run the start script twice. The first run must replace the remains of an interrupted copy, and the
    // second must not copy the data again.
    fs::create_dir_all(nas.path("postgres/var-lib-postgresql.partial/remains")).unwrap();
    for _ in 0..2 {
        let output = nas.start("cat machine/var/lib/postgresql/data; echo; find postgres/*/ -mindepth 1");
        assert_eq!(output.stdout, b"postgresql\npostgres/var-lib-postgresql/data\n", "{output:?}");
    }
    assert!(nas.run("tasks", "check").status.success());
    assert!(!nas.path("machine/var/lib/postgresql/data").exists());
    assert!(nas.path("machine/var/lib/etcd/data").exists());

    fs::rename(nas.path("postgres"), nas.path("unmounted")).unwrap();
    assert_fails_with(&nas.start(":"), "mount or unlock the dataset postgres");
}

#[test]
fn a_failed_copy_leaves_the_data_in_place_and_the_node_starts() {
    let nas = Nas::new(WEEK, "enabled = false");
    fs::create_dir_all(nas.path("machine/var/lib/postgresql")).unwrap();
    fs::write(nas.path("machine/var/lib/postgresql/data"), "rows").unwrap();
    nas.assert_converges("datasets");
    symlink("/bin/false", nas.0.path().join("cp")).unwrap();
    let output = nas.start("cat machine/var/lib/postgresql/data");
    assert_eq!(output.stdout, b"rows", "{output:?}");
    assert_fails_with(&nas.run("tasks", "apply"), "do not contain /var/lib/postgresql");
}

#[test]
fn an_sftp_repository_needs_a_dataset_without_etcd() {
    let sftp = |path: &str| format!("repository = 'sftp'\nhost = 'truenas'\npath = '{path}'");
    let nas = Nas::new(WEEK, &sftp("/mnt/tank/hacluster/repository"));
    nas.assert_converges("datasets");
    assert!(nas.start(":").status.success());
    assert_fails_with(&nas.run("tasks", "apply"), "no dataset of its own");
    nas.configure(WEEK, &sftp("/mnt/tank/backups/postgres"));
    assert_fails_with(&nas.run("tasks", "apply"), "no dataset of its own");
    nas.call("pool.dataset.create", &[json!({ "name": "tank/backups" })]);
    nas.assert_converges("tasks");
    assert_eq!(nas.tasks(), ["tank/hacluster/postgres 7 DAY", "tank/backups 7 DAY"]);
}
