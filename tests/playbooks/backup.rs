//! Tests of the backup playbook: which host takes backups for each kind of repository, and how its
//! scripts behave.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::process::Command;

use hacluster::resource::Kind;

use super::{Cluster, lab_with};

const CONF: &str = "file:/etc/pgbackrest/pgbackrest.conf";

fn with(table: &str) -> Cluster {
    lab_with("[backup]\nenabled = false\n\n[s3]\nenabled  = false\n", table)
}

fn has(cluster: &Cluster, id: &str) -> bool {
    cluster.resources.iter().any(|resource| resource.id == id)
}

#[test]
fn a_host_keeps_them_and_asks_the_others() {
    let cluster = with("[backup]\nhost = \"nas\"\n\n[s3]\nenabled  = false\n");
    let keeper = cluster.text(&format!("nas/{CONF}"));
    for line in [
        "repo1-path=/srv/backups/postgres",
        "pg1-host=192.168.15.101",
        "tls-server-auth=node3=cold,cold-timescaledb",
    ] {
        assert!(keeper.lines().any(|own| own == line), "{keeper}");
    }
    let member = cluster.text(&format!("node1/{CONF}"));
    assert!(member.contains("repo1-host=192.168.15.50\n") && !member.contains("cipher"), "{member}");
    let timer = |host| has(&cluster, &format!("{host}/unit:pgbackrest-full.timer"));
    assert!(timer("nas") && !timer("node1"));
}

#[test]
fn with_a_bucket_whoever_leads_makes_them() {
    let cluster = with("[backup]\nrepository = \"s3\"\n\n[s3]\n");
    for host in ["node1", "nas"] {
        let conf = cluster.text(&format!("{host}/{CONF}"));
        assert!(conf.contains("repo1-s3-key-secret=(s3-secret-key)\n") && !conf.contains("-host"), "{conf}");
        let script = cluster.text(&format!("{host}/file:/etc/pgbackrest/backup"));
        assert!(script.contains("! leads || echo cold\n"), "{script}");
        let alone = script.contains(" || echo cold-timescaledb\n");
        assert_eq!(alone, host == "node1", "{script}");
        // The pgBackRest service is not needed with a bucket, so no step may manage or notify it.
        let service = "pgbackrest.service";
        assert!(!has(&cluster, &format!("{host}/unit:{service}")));
    }
    let mut notified = cluster.resources.iter().flat_map(|resource| &resource.notifies);
    assert!(!notified.any(|(unit, _)| unit == "pgbackrest.service"));
}

#[test]
fn a_machine_without_a_database_may_keep_them() {
    let store = "[[node]]\nname = \"store\"\naddress = \"192.168.15.106\"\nroles = [\"-etcd\", \"-postgres\", \"-patroni\", \"-keepalived\"]\n";
    let cluster = with(&format!("[backup]\nhost = \"store\"\n\n{store}\n[s3]\nenabled  = false\n"));
    let conf = cluster.text(&format!("store/{CONF}"));
    assert!(conf.contains("pg4-host=192.168.15.50\n"), "{conf}");
    assert!(has(&cluster, "store/command:repository") && !has(&cluster, "nas/command:repository"));
    assert!(!has(&cluster, "store/file:/etc/pgbackrest/beside"));
    let rules = cluster.text("node1/file:/etc/hacluster-firewall.nft");
    let rule = rules.lines().find(|line| line.contains("8432")).unwrap_or(&rules);
    assert!(rule.contains("192.168.15.106"), "{rule}");
}

/// The repository host connects to every member, so their pgBackRest services must be running
/// first.
#[test]
fn the_first_backup_comes_after_what_all_members_need_for_it() {
    let cluster = with("[backup]\nhost = \"nas\"\n\n[s3]\nenabled  = false\n");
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
    let folder = tempfile::tempdir().unwrap();
    let at = |name: &str| folder.path().join(name);
    let script = with("[backup]\nhost = \"nas\"\noffsite = \"daily\"\n\n[s3]\n")
        .text("nas/file:/etc/pgbackrest/offsite");
    assert!(script.starts_with("#!/bin/sh\n"), "{script}");
    let script = script.replace("/srv/backups/postgres", &at("own").to_string_lossy());
    fs::write(at("offsite"), script).unwrap();
    for (name, text) in [("rclone", RCLONE), ("pgbackrest", PGBACKREST)] {
        fs::write(at(name), text).unwrap();
        fs::set_permissions(at(name), fs::Permissions::from_mode(0o755)).unwrap();
    }
    let run = || {
        let path = format!("{}:{}", folder.path().display(), std::env::var("PATH").unwrap());
        let mut command = Command::new("sh");
        let output =
            command.arg(at("offsite")).env("PATH", path).env("HERE", folder.path()).output().unwrap();
        (output.status.success(), String::from_utf8(output.stderr).unwrap())
    };
    assert_eq!(run(), (true, String::new()), "the first copy");
    let newest = "backup/cold/20261220-1F/backup.manifest";
    fs::write(at("there"), format!("backup/cold/20261213-1F/backup.manifest\n{newest}\n")).unwrap();
    let (copied, said) = run();
    assert!(
        !copied && said.contains("the bucket has backup/cold/20261220-1F, and this host has lost it"),
        "{said}"
    );
    assert_eq!(fs::read_to_string(at("log")).unwrap(), "copy\ncopy\n", "nothing was copied the second time");
    fs::create_dir_all(at("own").join(newest).parent().unwrap()).unwrap();
    fs::write(at("own").join(newest), "").unwrap();
    assert_eq!(run(), (true, String::new()), "an older one may have gone");
    let log = fs::read_to_string(at("log")).unwrap();
    assert!(log.ends_with("offsite.conf --stanza=cold expire\n"), "{log}");
}

/// A pgBackRest stub that prints prepared files and records its arguments in `log`.
const PGBACKREST: &str = r#"#!/bin/sh
echo "$*" >>"$HERE/log"
case "$*" in
*" info") cat "$HERE/info" ;;
*repo-ls*archive/*) cat "$HERE/archive" ;;
*repo-ls*) echo backup.manifest ;;
*verify) cat "$HERE/verify" ;;
esac
"#;
const INFO: &str = r#"[{"backup":[{"archive":{"start":"0000000100000000000000FE","stop":"0000000100000000000000FE"},"backrest":{"format":5,"version":"2.55.1"},"database":{"id":1,"repo-key":1},"label":"20200913-122640F","timestamp":{"start":1600000000,"stop":1600000004},"type":"full"}]}]"#;
const GOOD: &str = "  archiveId: 17-1, total WAL checked: 4, total valid WAL: 4\n  backup: 20200913-122640F, status: valid, total files checked: 9, total valid files: 9\n";

/// Runs the repository host's backup script with the given WAL segments and `pgbackrest verify`
/// output. Returns whether it succeeded, its output and the pgBackRest calls.
fn cares(word: &str, archive: &[&str], verify: &str) -> (bool, String, String) {
    let folder = tempfile::tempdir().unwrap();
    let at = |name: &str| folder.path().join(name);
    let row = |name: &&str| format!("17-1/{}/{name}-c348.gz\n", &name[..16]);
    let script =
        with("[backup]\nhost = \"nas\"\n\n[s3]\nenabled  = false\n").text("nas/file:/etc/pgbackrest/backup");
    let files = [
        ("backup", script.as_str()),
        ("info", INFO),
        ("archive", &archive.iter().map(row).collect::<String>()),
        ("verify", verify),
        ("pgbackrest", PGBACKREST),
        ("sleep", "#!/bin/sh\n"),
        ("curl", "#!/bin/sh\n"),
    ];
    for (name, text) in files {
        fs::write(at(name), text).unwrap();
        fs::set_permissions(at(name), fs::Permissions::from_mode(0o755)).unwrap();
    }
    let path = format!("{}:{}", folder.path().display(), std::env::var("PATH").unwrap());
    let mut command = Command::new("sh");
    let output =
        command.arg(at("backup")).arg(word).env("PATH", path).env("HERE", folder.path()).output().unwrap();
    let said = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    (output.status.success(), said, fs::read_to_string(at("log")).unwrap())
}

/// pgBackRest itself does not check for missing WAL segments.
#[test]
fn changes_that_the_archive_lacks_are_named() {
    // The segments start before the first backup, cross a log file boundary and continue on another
    // timeline.
    let (old, first, last) =
        ("000000010000000000000003", "0000000100000000000000FE", "0000000100000000000000FF");
    let (next, after, behind) =
        ("000000010000000100000000", "000000020000000100000000", "000000020000000100000001");
    let cases: [(&[&str], &str); 6] = [
        (&[old, first, last, next, after, behind], ""),
        (&[first, last, after, behind], ""),
        (&[first, next, after], "cold: the archive lacks 0000000100000000000000FF\n"),
        (
            &[old, first, behind],
            "cold: the archive lacks 0000000200000000000000FF to 000000020000000100000000\n",
        ),
        (&[old, last], "cold: the archive lacks 0000000100000000000000FE\n"),
        (&[old], "cold: the archive lacks 0000000100000000000000FE\n"),
    ];
    for (archive, told) in cases {
        let (good, said, _) = cares("verify", archive, GOOD);
        assert_eq!((good, said), (told.is_empty(), format!("cold:\n{told}")), "{archive:?}");
    }
}

#[test]
fn old_backups_go_only_where_a_good_one_stays() {
    let whole = ["0000000100000000000000FE", "0000000100000000000000FF"];
    let spoiled = GOOD.replace("status: valid", "status: invalid");
    let newer = format!("{spoiled}{}", GOOD.replace("20200913", "20200914"));
    let cases: [(&str, &[&str], &str, &str, bool); 7] = [
        ("full", &whole, GOOD, "", true),
        ("full", &whole, &spoiled, "the backup 20200913-122640F is not as it was written", false),
        ("full", &whole[1..], GOOD, "the archive lacks 0000000100000000000000FE", false),
        ("full", &whole, "No usable backup.info file", "no backup can be read", false),
        ("expire", &whole, &spoiled, "nothing was removed", false),
        ("expire", &whole[1..], GOOD, "nothing was removed", false),
        ("expire", &whole, &newer, "", true),
    ];
    for (word, archive, verify, told, removes) in cases {
        let (good, said, log) = cares(word, archive, verify);
        assert!(good == removes && said.contains(told), "{word} {verify}: {said}");
        assert_eq!(log.lines().any(|line| line.ends_with(" expire")), removes, "{word} {verify}: {log}");
        let spoiled_goes = log.contains("expire --set=20200913-122640F");
        assert_eq!(spoiled_goes, word == "expire" && removes, "{log}");
    }
}

/// The plan distinguishes backups of this cluster's data from backups of another cluster.
#[test]
fn backups_of_other_data_are_seen() {
    let folder = tempfile::tempdir().unwrap();
    let at = |name: &str| folder.path().join(name);
    let cluster = with("[backup]\nhost = \"nas\"\n\n[s3]\nenabled  = false\n");
    let step = cluster.resources.iter().find(|one| one.id == "nas/assert:backups of this data").unwrap();
    let Kind::Assert(assert) = &step.kind else { panic!() };
    let here = |path: &str| at(path).to_string_lossy().into_owned();
    let check = assert.check.replace("/srv/backups", &here("srv")).replace("/var/lib/pgbackrest", &here(""));
    for (name, says) in [("curl", "patroni"), ("runuser", "info")] {
        let text = format!("#!/bin/sh\ncat {} 2>/dev/null", at(says).display());
        fs::write(at(name), text).unwrap();
        fs::set_permissions(at(name), fs::Permissions::from_mode(0o755)).unwrap();
    }
    let holds = || {
        let path = format!("{}:{}", folder.path().display(), std::env::var("PATH").unwrap());
        Command::new("sh").args(["-c", &check]).env("PATH", path).status().unwrap().success()
    };
    assert!(holds(), "there are no backups yet");
    fs::create_dir_all(at("srv/postgres/backup/cold")).unwrap();
    fs::write(at("srv/postgres/backup/cold/backup.info"), "").unwrap();
    assert!(!holds(), "nobody answers, and this host never made a backup");
    fs::write(at("patroni"), r#"{"state": "running", "database_system_identifier": "7123"}"#).unwrap();
    assert!(holds(), "nobody can read them here yet");
    for (id, same) in [("7123", true), ("71234", false)] {
        fs::write(
            at("info"),
            format!(r#"[{{"db":[{{"id":1,"repo-key":1,"system-id":{id},"version":"17"}}]}}]"#),
        )
        .unwrap();
        assert_eq!(holds(), same, "{id}");
    }
}

/// Runs the archive command in a data directory, with a stub for pgBackRest.
fn archive(data: &std::path::Path, pgbackrest: &str, file: &str) -> Option<i32> {
    fs::write(data.join("pgbackrest"), format!("#!/bin/sh\n{pgbackrest}")).unwrap();
    fs::set_permissions(data.join("pgbackrest"), fs::Permissions::from_mode(0o755)).unwrap();
    let path = format!("{}:{}", data.display(), std::env::var("PATH").unwrap());
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/templates/backup/archive-push.sh");
    let mut command = Command::new("timeout");
    command
        .args(["60", "sh", script, "cold", file])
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
    assert_eq!(archive(data.path(), "exit 82", "pg_wal/A"), Some(82));
    assert_eq!(archive(data.path(), &format!("{} 2", hangs("ready   ")), "pg_wal/A"), Some(0));
    assert_eq!(archive(data.path(), &format!("{} 600", hangs("stopping")), "pg_wal/A"), Some(1));
    assert_eq!(archive(data.path(), "exit 0", "pg_wal/A"), Some(1));
}

#[test]
fn a_promotion_queues_the_segments_that_the_archive_lacks() {
    let data = tempfile::tempdir().unwrap();
    let status = data.path().join("pg_wal/archive_status");
    fs::create_dir_all(&status).unwrap();
    let [archived, missing, incomplete] = [3, 4, 5].map(|number| format!("00000001{number:016X}"));
    fs::write(data.path().join("pg_wal/000000020000000000000005"), "").unwrap();
    for segment in [&archived, &missing, &incomplete] {
        fs::write(data.path().join("pg_wal").join(segment), "").unwrap();
        fs::write(status.join(format!("{segment}.done")), "").unwrap();
    }
    let pgbackrest = format!("echo 17-1/0000000100000000/{archived}-c348.gz");
    let queued =
        || [&archived, &missing, &incomplete].map(|segment| status.join(format!("{segment}.ready")).exists());
    assert_eq!(archive(data.path(), &pgbackrest, "pg_wal/000000020000000000000005"), Some(0));
    assert_eq!(queued(), [false, false, false]);
    assert_eq!(archive(data.path(), &pgbackrest, "pg_wal/00000002.history"), Some(0));
    assert_eq!(queued(), [false, true, false]);
}
