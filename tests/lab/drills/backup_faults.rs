//! Drill that damages the backup repository in several ways. Each fault must be reported while an
//! application keeps writing.

use super::restored::{query_primary, wait_for_first_backup};
use crate::command::{Result, ensure, wait_for};
use crate::fixture::StartState;
use crate::lab::seconds;
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[Drill {
    name: "backup-faults",
    cases: &["F79", "F80"],
    tier: Tier::Full,
    start_state: StartState::Synchronous,
    modifies_hosts: true,
    expected: "each fault named, no good backup removed, writes go on",
    run: check_backup_faults,
}];

struct BackupFault {
    name: &'static str,
    /// The script that injects the fault on the backup host.
    inject: &'static str,
    undo: &'static str,
    /// The commands to run, each with its expected exit status and message.
    expected: &'static [(&'static [&'static str], i32, &'static str)],
}

const VERIFY: &[&str] = &["backup", "verify"];
const EXPIRE: &[&str] = &["backup", "expire"];
const STATUS: &[&str] = &["status"];
const NOTHING_REMOVED: &str = "nothing was removed";

const FAULTS: [BackupFault; 5] = [
    BackupFault {
        name: "a corrupted file of a backup",
        inject: "f=$(find $backups/backup/cold/2*/pg_data/base -type f -size +10k | head -n 1); cp -p $f /root/spoiled; echo $f >/root/name
            printf spoiled | dd of=$f bs=1 seek=5000 conv=notrunc 2>/dev/null",
        undo: "cat /root/spoiled >$(cat /root/name)
            runuser -u postgres -- pgbackrest --stanza=cold --set=$(basename $backups/backup/cold/2*F) --annotation=spoiled= annotate",
        expected: &[
            (VERIFY, 2, "F is corrupt"),
            (&["backup", "list"], 2, "There is no usable backup."),
            (EXPIRE, 1, NOTHING_REMOVED),
        ],
    },
    BackupFault {
        name: "a missing WAL segment",
        inject: "f=$(runuser -u postgres -- pgbackrest --stanza=cold --output=json info | sed 's/.*\"stop\":\"\\([0-9A-F]*\\)\".*/\\1/')
            f=$(ls $backups/archive/cold/17-1/*/$f-*); echo $f >/root/name; mv $f /root/spoiled",
        undo: "mv /root/spoiled $(cat /root/name)",
        expected: &[(VERIFY, 2, "cold: the archive lacks 0000000"), (EXPIRE, 1, NOTHING_REMOVED)],
    },
    BackupFault {
        name: "a wrong passphrase",
        inject: "cp -p /etc/pgbackrest/pgbackrest.conf /root/spoiled; sed -i 's/^repo1-cipher-pass=.*/&x/' /etc/pgbackrest/pgbackrest.conf",
        undo: "mv /root/spoiled /etc/pgbackrest/pgbackrest.conf",
        expected: &[
            (VERIFY, 2, "cold: no backup can be read"),
            (STATUS, 2, "the backups of cold cannot be read"),
            (EXPIRE, 1, NOTHING_REMOVED),
        ],
    },
    BackupFault {
        name: "a full disk",
        inject: "dd if=/dev/zero of=$backups/ballast bs=64k 2>/dev/null || :",
        undo: "rm $backups/ballast",
        expected: &[(STATUS, 2, "No space left on device")],
    },
    BackupFault {
        name: "a clock two days ahead",
        inject: "echo 'import time; time.time = lambda real=time.time: real() + 2 * 86400' >/usr/lib/python3/dist-packages/clock.pth",
        undo: "rm /usr/lib/python3/dist-packages/clock.pth",
        expected: &[(EXPIRE, 1, "the clocks of this node and node1 are 1728")],
    },
];

/// A script that mounts the repository on a tmpfs that is small enough to fill.
const MOUNT_SMALL_DISK: &str =
    "mkdir -p /srv/backups/postgres; mount -t tmpfs -o size=150m none /srv/backups/postgres";

fn check_backup_faults(stage: &mut Stage) -> Result<String> {
    stage.lab.sh("nas", MOUNT_SMALL_DISK)?;
    stage.workdir.edit("[backup]\nenabled = false", "[backup]\nhost = \"nas\"")?;
    stage.expect(0, &["apply", "--auto-approve"])?;
    wait_for_first_backup(stage)?;
    for fault in &FAULTS {
        let on_host =
            |text: &str| stage.lab.sh("nas", &format!("cd /; backups=/srv/backups/postgres\n{text}"));
        on_host(fault.inject)?;
        query_primary(stage, "select pg_switch_wal()")?;
        let result = fault
            .expected
            .iter()
            .try_for_each(|(args, exit, expected)| wait_for_output(stage, args, *exit, expected));
        on_host(fault.undo)?;
        result.map_err(|why| format!("{}: {why}", fault.name))?;
        wait_for_output(stage, VERIFY, 0, "cold: all backups passed verification")?;
    }
    wait_for_output(stage, STATUS, 0, "newest backup")?;
    wait_for_output(stage, &["restore", "latest"], 1, "nothing was changed")?;
    Ok(format!("{} faults named, nothing removed; an unconfirmed restore refused", FAULTS.len()))
}

/// Repeats a command until it exits with `exit` and prints `expected`. Failed WAL archiving is
/// reported only after a delay.
pub(super) fn wait_for_output(stage: &Stage, args: &[&str], exit: i32, expected: &str) -> Result {
    wait_for("its words", seconds(200), seconds(3), || {
        let output = stage.workdir.hacluster(&stage.lab, seconds(120), args).run()?;
        ensure!(
            output.status == exit && output.combined().contains(expected),
            "{expected:?}: {}",
            output.describe()
        );
        Ok(())
    })
}
