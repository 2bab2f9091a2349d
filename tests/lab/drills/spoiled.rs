//! Drill that damages the backup repository in several ways. Each fault must be reported while an
//! application keeps writing.

use super::restored::{first_backup, sql};
use crate::command::{Result, ensure, wait_for};
use crate::lab::seconds;
use crate::runner::{Drill, Tier};
use crate::stage::{Ground, Stage};

pub const DRILLS: &[Drill] = &[Drill {
    name: "spoiled",
    cases: &["F79", "F80"],
    tier: Tier::Full,
    ground: Ground::Synchronous,
    disturbs: true,
    expected: "each fault named, no good backup removed, writes go on",
    run: spoiled,
}];

struct Fault {
    name: &'static str,
    /// The script that injects the fault on the backup host.
    does: &'static str,
    undo: &'static str,
    /// The commands to run, each with its expected exit status and message.
    told: &'static [(&'static [&'static str], i32, &'static str)],
}

const VERIFY: &[&str] = &["backup", "verify"];
const EXPIRE: &[&str] = &["backup", "expire"];
const STATUS: &[&str] = &["status"];
const STAYS: &str = "nothing was removed";

const FAULTS: [Fault; 5] = [
    Fault {
        name: "a corrupted file of a backup",
        does: "f=$(find $backups/backup/cold/2*/pg_data/base -type f -size +10k | head -n 1); cp -p $f /root/spoiled; echo $f >/root/name
            printf spoiled | dd of=$f bs=1 seek=5000 conv=notrunc 2>/dev/null",
        undo: "cat /root/spoiled >$(cat /root/name)
            runuser -u postgres -- pgbackrest --stanza=cold --set=$(basename $backups/backup/cold/2*F) --annotation=spoiled= annotate",
        told: &[
            (VERIFY, 2, "F is not as it was written"),
            (&["backup", "list"], 2, "There is no backup yet."),
            (EXPIRE, 1, STAYS),
        ],
    },
    Fault {
        name: "a file of changes that is missing",
        does: "f=$(runuser -u postgres -- pgbackrest --stanza=cold --output=json info | sed 's/.*\"stop\":\"\\([0-9A-F]*\\)\".*/\\1/')
            f=$(ls $backups/archive/cold/17-1/*/$f-*); echo $f >/root/name; mv $f /root/spoiled",
        undo: "mv /root/spoiled $(cat /root/name)",
        told: &[(VERIFY, 2, "cold: the archive lacks 0000000"), (EXPIRE, 1, STAYS)],
    },
    Fault {
        name: "a wrong passphrase",
        does: "cp -p /etc/pgbackrest/pgbackrest.conf /root/spoiled; sed -i 's/^repo1-cipher-pass=.*/&x/' /etc/pgbackrest/pgbackrest.conf",
        undo: "mv /root/spoiled /etc/pgbackrest/pgbackrest.conf",
        told: &[
            (VERIFY, 2, "cold: no backup can be read"),
            (STATUS, 2, "the backups of cold cannot be read"),
            (EXPIRE, 1, STAYS),
        ],
    },
    Fault {
        name: "a full disk",
        does: "dd if=/dev/zero of=$backups/ballast bs=64k 2>/dev/null || :",
        undo: "rm $backups/ballast",
        told: &[(STATUS, 2, "No space left on device")],
    },
    Fault {
        name: "a clock two days ahead",
        does: "mv /usr/bin/date /usr/bin/date.real
            printf '#!/bin/sh\\nexec /usr/bin/date.real -d \"+2 days\" \"$@\"\\n' >/usr/bin/date; chmod 755 /usr/bin/date",
        undo: "mv /usr/bin/date.real /usr/bin/date",
        told: &[(EXPIRE, 1, "the clocks of this host and node1 are 1728")],
    },
];

/// A script that mounts the repository on a tmpfs that is small enough to fill.
const DISK: &str = "mkdir -p /srv/backups/postgres; mount -t tmpfs -o size=150m none /srv/backups/postgres";

fn spoiled(stage: &mut Stage) -> Result<String> {
    stage.lab.sh("nas", DISK)?;
    stage.folder.edit("[backup]\nenabled = false", "[backup]\nhost = \"nas\"")?;
    stage.expect(0, &["apply", "--auto-approve"])?;
    first_backup(stage)?;
    for fault in &FAULTS {
        let on_host =
            |text: &str| stage.lab.sh("nas", &format!("cd /; backups=/srv/backups/postgres\n{text}"));
        on_host(fault.does)?;
        sql(stage, "select pg_switch_wal()")?;
        let found = fault.told.iter().try_for_each(|(words, exit, told)| says(stage, words, *exit, told));
        on_host(fault.undo)?;
        found.map_err(|why| format!("{}: {why}", fault.name))?;
        says(stage, VERIFY, 0, "cold: all backups were read back, and are good")?;
    }
    says(stage, STATUS, 0, "newest backup")?;
    says(stage, &["restore", "latest"], 1, "nothing was changed")?;
    Ok(format!("{} faults named, nothing removed; an unconfirmed restore refused", FAULTS.len()))
}

/// Repeats a command until it exits with `exit` and prints `expected`. Failed WAL archiving is
/// reported only after a delay.
pub(super) fn says(stage: &Stage, words: &[&str], exit: i32, told: &str) -> Result {
    wait_for("its words", seconds(200), seconds(3), || {
        let said = stage.folder.hacluster(&stage.lab, seconds(120), words).run()?;
        ensure!(said.status == exit && said.both().contains(told), "{told:?}: {}", said.describe());
        Ok(())
    })
}
