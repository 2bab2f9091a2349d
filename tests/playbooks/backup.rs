//! Tests of the backup playbook: which host takes backups for each kind of repository, and how its
//! scripts behave.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::process::Command;

use hacluster::playbook::resource::Kind;
use serde_json::{Value, json};

use super::{Cluster, lab_with};

const CONF: &str = "file:/etc/pgbackrest/pgbackrest.conf";

fn lab_with_backup(table: &str) -> Cluster {
    lab_with("[backup]\nenabled = false\n\n[s3]\nenabled  = false\n", table)
}

fn settings_of(cluster: &Cluster, host: &str) -> Value {
    serde_json::from_str(&cluster.file_text(&format!("{host}/file:/etc/pgbackrest/hacluster.json"))).unwrap()
}

fn has_resource(cluster: &Cluster, id: &str) -> bool {
    cluster.resources.iter().any(|resource| resource.id == id)
}

#[test]
fn a_repository_host_takes_the_backups_of_all_members() {
    let cluster = lab_with_backup("[backup]\nhost = \"nas\"\n\n[s3]\nenabled  = false\n");
    let repository_conf = cluster.file_text(&format!("nas/{CONF}"));
    for line in [
        "repo1-path=/srv/backups/postgres",
        "pg2-host=192.168.15.101",
        "pg4-host=192.168.15.103",
        "tls-server-auth=node3=cold,cold-timescaledb",
    ] {
        assert!(repository_conf.lines().any(|own| own == line), "{repository_conf}");
    }
    assert!(repository_conf.contains("\nexpire-auto=n\n"), "{repository_conf}");
    for server in settings_of(&cluster, "nas")["servers"].as_array().unwrap() {
        let line = format!("\npg{}-host={}\n", server["number"], server["host"].as_str().unwrap());
        assert!(repository_conf.contains(&line), "{line}");
    }
    let member = cluster.file_text(&format!("node1/{CONF}"));
    assert!(member.contains("repo1-host=192.168.15.50\n") && !member.contains("cipher"), "{member}");
    let timer = |host| has_resource(&cluster, &format!("{host}/unit:pgbackrest-full.timer"));
    assert!(timer("nas") && !timer("node1"));
}

/// pgBackRest refuses `archive-push`, `archive-get` and `restore` unless `pg1` is local.
#[test]
fn the_first_instance_of_every_member_is_its_own() {
    for keeper in ["node1", "node2", "nas"] {
        let cluster = lab_with_backup(&format!("[backup]\nhost = \"{keeper}\"\n\n[s3]\nenabled  = false\n"));
        for host in ["node1", "node2", "node3", "nas"] {
            let conf = cluster.file_text(&format!("{host}/{CONF}"));
            let stanza = conf.split("\n[").find(|section| section.starts_with("cold]")).unwrap();
            assert!(stanza.contains("\npg1-path=") && !stanza.contains("pg1-host"), "{host}: {conf}");
            assert_eq!(
                stanza.matches("-host=").count(),
                if host == keeper { 3 } else { 0 },
                "{host}: {conf}"
            );
            assert!(conf.contains("\narchive-async=y\n"), "{host}: {conf}");
        }
    }
}

#[test]
fn with_a_bucket_the_primary_takes_the_backups() {
    let cluster = lab_with_backup("[backup]\nrepository = \"s3\"\n\n[s3]\n");
    for host in ["node1", "nas"] {
        let conf = cluster.file_text(&format!("{host}/{CONF}"));
        assert!(conf.contains("repo1-s3-key-secret=(s3-secret-key)\n") && !conf.contains("-host"), "{conf}");
        let settings = settings_of(&cluster, host);
        assert_eq!((&settings["is_repository_host"], &settings["servers"]), (&json!(false), &json!([])));
        assert_eq!(settings["timescaledb_marker"].is_string(), host == "node1", "{settings}");
        // The pgBackRest service is not needed with a bucket, so no step may manage or notify it.
        let service = "pgbackrest.service";
        assert!(!has_resource(&cluster, &format!("{host}/unit:{service}")));
    }
    let mut notified = cluster.resources.iter().flat_map(|resource| &resource.notifies);
    assert!(!notified.any(|(unit, _)| unit == "pgbackrest.service"));
}

#[test]
fn a_host_without_a_database_can_hold_the_repository() {
    let store = "[[node]]\nname = \"store\"\naddress = \"192.168.15.106\"\nroles = [\"-etcd\", \"-postgres\", \"-patroni\", \"-keepalived\"]\n";
    let cluster =
        lab_with_backup(&format!("[backup]\nhost = \"store\"\n\n{store}\n[s3]\nenabled  = false\n"));
    let conf = cluster.file_text(&format!("store/{CONF}"));
    assert!(conf.contains("pg4-host=192.168.15.50\n"), "{conf}");
    assert!(
        has_resource(&cluster, "store/command:repository")
            && !has_resource(&cluster, "nas/command:repository")
    );
    assert!(!has_resource(&cluster, "store/file:/etc/pgbackrest/beside"));
    let rules = cluster.file_text("node1/file:/etc/hacluster-firewall.nft");
    let rule = rules.lines().find(|line| line.contains("8432")).unwrap_or(&rules);
    assert!(rule.contains("192.168.15.106"), "{rule}");
}

/// The repository host connects to every member, so their pgBackRest services must be running
/// first.
#[test]
fn the_first_backup_waits_for_the_backup_setup_of_all_members() {
    let cluster = lab_with_backup("[backup]\nhost = \"nas\"\n\n[s3]\nenabled  = false\n");
    let hosts = cluster.waits_for("nas/command:repository", "backup");
    let expected = [("nas", false), ("node1", true), ("node2", true), ("node3", true)];
    assert_eq!(hosts, expected.map(|(host, soft)| (host.to_owned(), soft)));
}

const RCLONE: &str = r#"#!/bin/sh
shift 2
case $1 in
lsf) cat "$HERE/there" 2>/dev/null || exit 3 ;;
*) echo "$1" >>"$HERE/log" ;;
esac
"#;

/// An empty disk or a new cluster must leave the off-site copy in the bucket unchanged.
#[test]
fn a_host_that_lost_its_backups_does_not_delete_their_copy() {
    let dir = tempfile::tempdir().unwrap();
    let path_of = |name: &str| dir.path().join(name);
    let script = lab_with_backup("[backup]\nhost = \"nas\"\noffsite = \"daily\"\n\n[s3]\n")
        .file_text("nas/file:/etc/pgbackrest/offsite");
    assert!(script.starts_with("#!/bin/sh\n"), "{script}");
    let script = script.replace("/srv/backups/postgres", &path_of("own").to_string_lossy());
    fs::write(path_of("offsite"), script.replace("/etc/pgbackrest/backup ", "backup ")).unwrap();
    for (name, text) in [("rclone", RCLONE), ("backup", "#!/bin/sh\necho \"$*\" >>\"$HERE/log\"")] {
        fs::write(path_of(name), text).unwrap();
        fs::set_permissions(path_of(name), fs::Permissions::from_mode(0o755)).unwrap();
    }
    let run = || {
        let path = format!("{}:{}", dir.path().display(), std::env::var("PATH").unwrap());
        let mut command = Command::new("sh");
        let output =
            command.arg(path_of("offsite")).env("PATH", path).env("HERE", dir.path()).output().unwrap();
        (output.status.success(), String::from_utf8(output.stderr).unwrap())
    };
    assert_eq!(run(), (true, String::new()), "the first copy");
    let newest = "backup/cold/20261220-1F/backup.manifest";
    fs::write(path_of("there"), format!("backup/cold/20261213-1F/backup.manifest\n{newest}\n")).unwrap();
    let (copied, message) = run();
    assert!(
        !copied && message.contains("the bucket has backup/cold/20261220-1F, which is missing on this node"),
        "{message}"
    );
    assert_eq!(
        fs::read_to_string(path_of("log")).unwrap(),
        "copy\ncopy\n",
        "nothing was copied the second time"
    );
    fs::create_dir_all(path_of("own").join(newest).parent().unwrap()).unwrap();
    fs::write(path_of("own").join(newest), "").unwrap();
    assert_eq!(run(), (true, String::new()), "an older one may have gone");
    let log = fs::read_to_string(path_of("log")).unwrap();
    assert!(log.ends_with("expire-copy 30 --config=/etc/pgbackrest/offsite.conf --stanza=cold\n"), "{log}");
}

#[test]
fn the_only_member_tests_its_own_backups() {
    let text = "[cluster]\nname = \"one\"\nha = false\n[network]\nsubnet = \"10.0.0.0/24\"\n[postgres]\n\
                [backup]\nhost = \"n1\"\ntest = \"daily\"\n[[node]]\nname = \"n1\"\naddress = \"10.0.0.1\"\n";
    let cluster = Cluster::from_inventory(hacluster::inventory::parse("one.toml", text.as_bytes()).unwrap());
    assert!(has_resource(&cluster, "n1/unit:pgbackrest-test.timer"));
    assert_eq!(settings_of(&cluster, "n1")["tests"], json!(["cluster"]));
}

/// The plan distinguishes backups of this cluster's data from backups of another cluster.
#[test]
fn backups_of_another_cluster_are_detected() {
    let dir = tempfile::tempdir().unwrap();
    let path_of = |name: &str| dir.path().join(name);
    let cluster = lab_with_backup("[backup]\nhost = \"nas\"\n\n[s3]\nenabled  = false\n");
    let step = cluster.resources.iter().find(|one| one.id == "nas/assert:backups-match-cluster").unwrap();
    let Kind::Assert(assert) = &step.kind else { panic!() };
    let here = |path: &str| path_of(path).to_string_lossy().into_owned();
    let check = assert.check.replace("/srv/backups", &here("srv")).replace("/var/lib/pgbackrest", &here(""));
    for (name, response_file) in [("curl", "patroni"), ("setpriv", "info")] {
        let text = format!("#!/bin/sh\ncat {} 2>/dev/null", path_of(response_file).display());
        fs::write(path_of(name), text).unwrap();
        fs::set_permissions(path_of(name), fs::Permissions::from_mode(0o755)).unwrap();
    }
    let check_passes = || {
        let path = format!("{}:{}", dir.path().display(), std::env::var("PATH").unwrap());
        Command::new("sh").args(["-c", &check]).env("PATH", path).status().unwrap().success()
    };
    assert!(check_passes(), "there are no backups yet");
    fs::create_dir_all(path_of("srv/postgres/backup/cold")).unwrap();
    fs::write(path_of("srv/postgres/backup/cold/backup.info"), "").unwrap();
    assert!(!check_passes(), "PostgreSQL is down, and this node never made a backup");
    fs::write(path_of("patroni"), r#"{"state": "running", "database_system_identifier": "7123"}"#).unwrap();
    assert!(check_passes(), "the backups cannot be read here yet");
    for (id, same) in [("7123", true), ("71234", false)] {
        fs::write(path_of("info"), format!("[db]\ndb-id=1\ndb-system-id={id}\n")).unwrap();
        assert_eq!(check_passes(), same, "{id}");
    }
}

/// Runs the archive command in a data directory, with a stub for pgBackRest.
fn run_archive_command(data: &std::path::Path, pgbackrest: &str, file: &str) -> Option<i32> {
    fs::write(data.join("pgbackrest"), format!("#!/bin/sh\n{pgbackrest}")).unwrap();
    fs::set_permissions(data.join("pgbackrest"), fs::Permissions::from_mode(0o755)).unwrap();
    let path = format!("{}:{}", data.display(), std::env::var("PATH").unwrap());
    let script = include_str!("../../templates/backup/archive-push.sh").replace("/run/postgresql/", "./");
    let script = script.replace("/usr/lib/postgresql/", "./");
    let mut command = Command::new("timeout");
    command
        .args(["60", "sh", "-c", &script, "archive-push", "cold", file])
        .env("PATH", path)
        .current_dir(data)
        .status()
        .unwrap()
        .code()
}

#[test]
fn archiving_gives_up_only_when_a_shutdown_is_overdue() {
    let data = tempfile::tempdir().unwrap();
    let hangs =
        |state: &str| format!("echo '{state}' >postmaster.pid; touch -d '-1 min' postmaster.pid; exec sleep");
    assert_eq!(run_archive_command(data.path(), "exit 82", "pg_wal/A"), Some(82));
    assert_eq!(run_archive_command(data.path(), &format!("{} 2", hangs("ready   ")), "pg_wal/A"), Some(0));
    assert_eq!(run_archive_command(data.path(), &format!("{} 600", hangs("stopping")), "pg_wal/A"), Some(1));
    assert_eq!(run_archive_command(data.path(), "exit 0", "pg_wal/A"), Some(1));
}

#[test]
fn a_shutdown_does_not_wait_for_archiving_that_had_already_stalled() {
    let data = tempfile::tempdir().unwrap();
    let status = data.path().join("pg_wal/archive_status");
    fs::create_dir_all(&status).unwrap();
    fs::write(data.path().join("postmaster.pid"), "stopping\n").unwrap();
    fs::File::create(status.join("B.ready")).unwrap().set_modified(std::time::UNIX_EPOCH).unwrap();
    fs::write(status.join("A.done"), "").unwrap();
    assert_eq!(run_archive_command(data.path(), "exit 0", "pg_wal/B"), Some(0), "it is only behind");
    fs::remove_file(status.join("A.done")).unwrap();
    assert_eq!(run_archive_command(data.path(), "exit 0", "pg_wal/B"), Some(1));
    assert!(data.path().join(".archive-unreachable").exists());
}

/// Patroni passes an absolute path, and PostgreSQL a relative one.
#[test]
fn a_former_primary_waits_for_an_unreachable_repository_only_once() {
    let data = tempfile::tempdir().unwrap();
    let succeeds = "sleep 0.1";
    assert_eq!(run_archive_command(data.path(), "sleep 3; exit 49", "/data/pg_wal/A"), Some(1));
    assert_eq!(run_archive_command(data.path(), succeeds, "/data/pg_wal/B"), Some(1));
    assert_eq!(run_archive_command(data.path(), succeeds, "pg_wal/B"), Some(0));
    let marker = fs::File::open(data.path().join(".archive-unreachable")).unwrap();
    marker.set_modified(std::time::UNIX_EPOCH).unwrap();
    assert_eq!(run_archive_command(data.path(), "exit 45", "/data/pg_wal/B"), Some(1));
    assert_eq!(run_archive_command(data.path(), succeeds, "/data/pg_wal/C"), Some(0));
}

#[test]
fn another_copy_of_a_superseded_segment_does_not_block_archiving() {
    let data = tempfile::tempdir().unwrap();
    fs::create_dir(data.path().join("pg_wal")).unwrap();
    fs::write(data.path().join("pg_wal/00000003.history"), "1\t0/3000000\tx\n\n2\t0/5000028\tx\n").unwrap();
    for (timeline, number, status) in [(1, 2, 45), (1, 3, 0), (2, 4, 45), (2, 5, 0), (3, 5, 45)] {
        let file = format!("pg_wal/{timeline:08X}{number:016X}");
        fs::File::create(data.path().join(&file)).unwrap().set_len(16 << 20).unwrap();
        assert_eq!(run_archive_command(data.path(), "exit 45", &file), Some(status), "{file}");
    }
}

/// The stub for `pg_waldump` prints the lines that start with `record`.
#[test]
fn another_copy_of_a_segment_blocks_archiving_only_if_the_archive_lacks_a_record() {
    let data = tempfile::tempdir().unwrap();
    let (waldump, file) = (data.path().join("17/bin/pg_waldump"), "pg_wal/000000010000000000000002");
    for directory in ["pg_wal", "17/bin"] {
        fs::create_dir_all(data.path().join(directory)).unwrap();
    }
    fs::write(data.path().join("PG_VERSION"), "17\n").unwrap();
    fs::write(data.path().join("pg_wal/00000002.history"), "1\t0/3000000\tx\n").unwrap();
    fs::write(&waldump, "#!/bin/sh\ngrep ^record \"$1\"").unwrap();
    fs::set_permissions(waldump, fs::Permissions::from_mode(0o755)).unwrap();
    for (local, archived, status) in [
        ("record 1\nrecord 2\nold content", "record 1\nrecord 2\nzeros", 0),
        ("record 1\nold content", "record 1\nrecord 2", 0),
        ("record 1\nrecord 2", "record 1\nold content", 45),
        ("record 1\nrecord 2", "record 1\nrecord 3", 45),
        ("part of a long record", "part of another one", 45),
    ] {
        fs::write(data.path().join(file), local).unwrap();
        let pgbackrest = format!("[ \"$3\" = archive-get ] || exit 45; echo '{archived}' >\"$5\"");
        assert_eq!(run_archive_command(data.path(), &pgbackrest, file), Some(status), "{local} / {archived}");
    }
}

#[test]
fn a_promotion_queues_the_segments_that_the_archive_lacks() {
    let data = tempfile::tempdir().unwrap();
    let status = data.path().join("pg_wal/archive_status");
    fs::create_dir_all(&status).unwrap();
    let segments =
        [(1, 2), (1, 3), (1, 4), (1, 5), (2, 5)].map(|(line, number)| format!("{line:08X}{number:016X}"));
    let [archived, missing, _without_status, incomplete, _current] = &segments;
    for name in segments.iter().map(String::as_str).chain(["00000002.history"]) {
        fs::write(data.path().join("pg_wal").join(name), "").unwrap();
    }
    for segment in [archived, missing, incomplete] {
        fs::write(status.join(format!("{segment}.done")), "").unwrap();
    }
    let pgbackrest = format!(
        "[ $2 = repo-ls ] && mkdir failed-once && exit 49
        printf '17-1/0000000100000000/%s\\n' {archived}-c348.gz {missing}-0fea.gz.pgbackrest.tmp"
    );
    let queued = || segments.each_ref().map(|segment| status.join(format!("{segment}.ready")).exists());
    assert_eq!(run_archive_command(data.path(), &pgbackrest, "pg_wal/000000020000000000000005"), Some(0));
    assert_eq!(queued(), [false; 5]);
    assert_eq!(run_archive_command(data.path(), &pgbackrest, "pg_wal/00000002.history"), Some(0));
    assert_eq!(queued(), [false, true, true, false, false]);
}

#[test]
fn an_sftp_repository_uses_the_ssh_port_and_the_keys_of_its_host() {
    let cluster = |port: u16| {
        let store = format!(
            "[[node]]\nname = \"store\"\naddress = \"192.168.15.106\"\nport = {port}\nroles = [\"-etcd\"]"
        );
        let tables =
            format!("[backup]\nrepository = \"sftp\"\nhost = \"store\"\n{store}\n[s3]\nenabled  = false\n");
        lab_with_backup(&tables)
    };
    let conf = |port| cluster(port).file_text(&format!("node1/{CONF}"));
    for (port, host) in [(22, "192.168.15.106"), (2222, "[192.168.15.106]:2222")] {
        let id = "node1/file:/etc/pgbackrest/known_hosts";
        let Ok(Kind::File(file)) = cluster(port).resolved_with(id, "ssh_keys.store", &["ssh-ed25519 AAAA"])
        else {
            panic!("no file")
        };
        assert!(file.text.as_ref().unwrap().expose().ends_with(&format!("\n{host} ssh-ed25519 AAAA\n")));
    }
    assert!(conf(22).contains("\nrepo1-sftp-host-key-check-type=strict\n"));
    assert!(conf(2222).contains("\nrepo1-sftp-host-port=2222\n"));
    assert!(!conf(22).contains("sftp-host-port"));
}

/// Returns the off-site copy's `rclone.conf` for an inventory with `settings` in `[s3]`.
fn rclone_conf(settings: &str) -> String {
    let disabled = "[backup]\nenabled = false\n\n[s3]\nenabled  = false\nendpoint = \"s3.example.org\"";
    lab_with(disabled, &format!("[backup]\nhost = \"nas\"\noffsite = \"daily\"\n[s3]\n{settings}"))
        .file_text("nas/file:/etc/pgbackrest/rclone.conf")
}

#[test]
fn the_region_defaults_to_that_of_an_aws_endpoint() {
    for (settings, region) in [
        ("endpoint = 's3.eu-central-1.amazonaws.com'", "eu-central-1"),
        ("endpoint = 'https://s3-us-gov-west-1.amazonaws.com:443/'", "us-gov-west-1"),
        ("endpoint = 's3.dualstack.cn-north-1.amazonaws.com.cn'", "cn-north-1"),
        ("endpoint = 's3.eu-central-1.amazonaws.com'\nregion = 'eu-west-1'", "eu-west-1"),
        ("endpoint = 's3.amazonaws.com'", "us-east-1"),
        ("endpoint = 's3.eu-central-003.backblazeb2.com'", "us-east-1"),
    ] {
        let conf = rclone_conf(settings);
        assert!(conf.contains(&format!("\nregion = {region}\n")), "{settings}: {conf}");
    }
}

#[test]
fn only_uploads_to_r2_skip_the_head_request() {
    assert!(rclone_conf("endpoint = '0a1b.r2.cloudflarestorage.com'").contains("\nno_head = true\n"));
    assert!(!rclone_conf("endpoint = 's3.example.org'").contains("no_head"));
}

/// pgBackRest's server does not start without a `tls-server-auth` line.
#[test]
fn a_single_node_that_holds_its_own_repository_authorizes_itself() {
    let text = "[cluster]\nname = \"one\"\nha = false\n[network]\nsubnet = \"10.0.0.0/24\"\n[postgres]\n\
                [backup]\nhost = \"n1\"\n[[node]]\nname = \"n1\"\naddress = \"10.0.0.1\"\n";
    let cluster = Cluster::from_inventory(hacluster::inventory::parse("one.toml", text.as_bytes()).unwrap());
    let conf = cluster.file_text(&format!("n1/{CONF}"));
    assert!(conf.contains("\ntls-server-auth=n1=one\n"), "{conf}");
}

#[test]
fn the_s3_clients_trust_a_declared_ca() {
    let ca = rcgen::generate_simple_self_signed(["s3".to_owned()]).unwrap();
    let (pem, path) = (ca.cert.pem(), "/etc/hacluster-s3-ca.crt");
    let indented = pem.replace('\n', "\n  ");
    let cluster = lab_with_backup(&format!(
        "[backup]\nhost = 'nas'\noffsite = 'daily'\n[s3]\nca_certificate = '''{indented}'''\n"
    ));
    assert_eq!(cluster.file_text(&format!("nas/file:{path}")), pem);
    let settings = cluster.file_text("nas/file:/etc/pgbackrest/offsite.conf");
    assert!(settings.contains(&format!("repo1-storage-ca-file={path}\n")), "{settings}");
    for invalid in
        ["ca.crt".to_owned(), pem.replacen("MI", "", 1), format!("{pem}-----BEGIN CERTIFICATE-----")]
    {
        let text = cluster.inventory.source().text.replace(&indented, &invalid);
        let problems = hacluster::inventory::parse("lab.toml", text.as_bytes()).unwrap_err();
        let errors = problems.0.iter().map(|problem| problem.code).filter(|code| code.starts_with("HAC-E"));
        assert_eq!(errors.collect::<Vec<_>>(), ["HAC-E175"]);
    }
}

#[test]
fn the_nodes_that_write_to_a_locked_bucket_check_it() {
    let check = "command:s3-object-lock";
    for (backup, host, config) in
        [("repository = 's3'", "node1", "pgbackrest"), ("host = 'nas'\noffsite = 'daily'", "nas", "offsite")]
    {
        let cluster = lab_with_backup(&format!("[backup]\n{backup}\n\n[s3]\nobject_lock_days = 21\n"));
        let Kind::Command(command) = cluster.resolved_kind(&format!("{host}/{check}"), |_| ()) else {
            panic!()
        };
        let start = format!("/etc/pgbackrest/check-object-lock /etc/pgbackrest/{config}.conf ");
        assert!(command.run.starts_with(&start) && command.run.ends_with(" 21 || exit 1"), "{}", command.run);
        assert_eq!(has_resource(&cluster, &format!("node2/{check}")), host == "node1");
        assert!(cluster.file_text(&format!("{host}/{CONF}")).contains("\nrepo1-bundle=y\n"));
    }
    let unlocked = lab_with_backup("[backup]\nrepository = 's3'\n\n[s3]\n");
    assert!(!has_resource(&unlocked, &format!("node1/{check}")));
    assert!(!unlocked.file_text(&format!("node1/{CONF}")).contains("bundle"));
}
