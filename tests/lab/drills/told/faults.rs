//! The table of faults for the diagnostics drill, with the messages that each command must and must
//! not print.

use crate::command::{Output, Result};
use crate::lab::address;
use crate::stage::Stage;

/// An action that injects or undoes a fault on a host.
type Done = fn(&Stage, &str) -> Result;

/// A fault on one host and its expected diagnostics. `HOST` in a message stands for the host's
/// name.
pub(super) struct Fault {
    pub(super) name: &'static str,
    pub(super) host: Which,
    pub(super) does: Done,
    pub(super) undo: Done,
    /// Messages that no command may print at any time during the fault.
    never: &'static [&'static str],
    /// The expected output of `status` once etcd and Patroni have noticed the fault.
    pub(super) status: Words,
    pub(super) plan: Words,
    pub(super) drift: Words,
}

/// The output that one command must eventually produce.
pub(super) struct Words {
    /// The acceptable exit statuses. There can be several, because some facts cannot be read while
    /// a service is down.
    pub(super) exit: &'static [i32],
    must: &'static [&'static str],
    never: &'static [&'static str],
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Which {
    Leader,
    Standby,
}

/// Messages that are wrong for every fault in the table, because the other hosts stay reachable.
const ALWAYS: [&str; 4] =
    ["no host answers", "no host can be used", "this machine has no route", "no private key"];

impl Fault {
    /// Returns a description of the forbidden messages in `output`, if there are any.
    pub(super) fn slips(&self, host: &str, said: &Output) -> Option<String> {
        let never: Vec<&str> = self.never.iter().copied().chain(ALWAYS).collect();
        let found = there(&never, host, &said.both());
        (!found.is_empty()).then(|| format!("never true, and said {found:?}: {}", said.describe()))
    }
}

impl Words {
    /// Returns a description of how `output` differs from the expectation, if it does.
    pub(super) fn misses(&self, host: &str, said: &Output) -> Option<String> {
        let text = said.both();
        let must = there(self.must, host, &text);
        let missing: Vec<&&str> =
            self.must.iter().filter(|word| !must.contains(&word.replace("HOST", host))).collect();
        let never = there(self.never, host, &text);
        let right = missing.is_empty() && never.is_empty() && self.exit.contains(&said.status);
        (!right).then(|| {
            let (status, exit) = (said.status, self.exit);
            format!("exit {status} for {exit:?}; not said {missing:?}; said {never:?}: {}", said.describe())
        })
    }
}

/// Returns those of `messages` that occur in `text`, with `HOST` replaced by `host`.
fn there(words: &[&str], host: &str, text: &str) -> Vec<String> {
    words.iter().map(|word| word.replace("HOST", host)).filter(|word| text.contains(word)).collect()
}

/// Returns the expectation for `plan` or `drift-check` when a host is skipped.
const fn left_out(must: &'static [&'static str], never: &'static [&'static str]) -> Words {
    Words { exit: &[4], must, never }
}

const SILENT: &[&str] = &["! HOST does not answer"];
/// The other reasons for skipping a host, which must not be printed for an unreachable host.
const OTHER_WAYS: &[&str] = &["host key that is not trusted", "accepts none of our keys", "become root"];

pub(super) const FAULTS: &[Fault] = &[
    Fault {
        name: "another host key is pinned",
        host: Which::Leader,
        does: pin,
        undo: |stage, _| stage.folder.write_inventory(&stage.lab),
        never: &["unhealthy", "DOWN", "4 of 5", "HOST does not answer"],
        status: Words {
            exit: &[4],
            must: &[
                "HOST (by ",
                "5 of 5 alive",
                "shows a host key that is not trusted",
                "cluster.toml:",
                ": healthy, as far as hosts answered",
            ],
            never: &["nobody", "not known"],
        },
        plan: left_out(&["! HOST shows a host key that is not trusted"], &[]),
        drift: left_out(&["! HOST shows a host key that is not trusted"], &[]),
    },
    Fault {
        name: "a user is written whom the host does not let in",
        host: Which::Standby,
        does: |stage, host| written(stage, host, "user = \"nobody\""),
        undo: |stage, _| stage.folder.write_inventory(&stage.lab),
        never: &["unhealthy", "DOWN", "4 of 5", "HOST does not answer", "host key that is not trusted"],
        status: Words {
            exit: &[4],
            must: &["HOST (by ", "5 of 5 alive", "HOST accepts none of our keys", "user = \"nobody\""],
            never: &[],
        },
        plan: left_out(&["! HOST accepts none of our keys", "user = \"nobody\""], &[]),
        drift: left_out(&["! HOST accepts none of our keys", "user = \"nobody\""], &[]),
    },
    Fault {
        name: "a port is written where no sshd listens",
        host: Which::Standby,
        does: |stage, host| written(stage, host, "port = 2222"),
        undo: |stage, _| stage.folder.write_inventory(&stage.lab),
        never: &["unhealthy", "DOWN", "4 of 5", "host key that is not trusted", "accepts none of our keys"],
        status: Words {
            exit: &[4],
            must: &["HOST (by ", "5 of 5 alive", "HOST does not answer"],
            never: &[],
        },
        plan: left_out(SILENT, OTHER_WAYS),
        drift: left_out(SILENT, OTHER_WAYS),
    },
    Fault {
        name: "the network cable is out",
        host: Which::Standby,
        does: |stage, host| stage.lab.power(&["link", host, "down"]).map(drop),
        undo: |stage, host| stage.lab.power(&["link", host, "up"]).map(drop),
        never: &["nobody carries", "host key that is not trusted", "accepts none of our keys"],
        status: Words {
            exit: &[4],
            must: &[
                "HOST does not answer",
                "4 of 5 alive",
                "etcd member HOST does not answer ",
                "cluster.toml:",
                "unhealthy",
            ],
            never: &["5 of 5"],
        },
        plan: left_out(SILENT, OTHER_WAYS),
        drift: left_out(SILENT, OTHER_WAYS),
    },
    Fault {
        name: "every process is frozen",
        host: Which::Standby,
        does: |stage, host| stage.lab.power(&["pause", host]).map(drop),
        undo: |stage, host| stage.lab.power(&["resume", host]).map(drop),
        never: &["nobody carries", "host key that is not trusted", "accepts none of our keys"],
        status: Words {
            exit: &[4],
            must: &["HOST does not answer", "4 of 5 alive", "no answer", "unhealthy"],
            never: &["5 of 5"],
        },
        plan: left_out(SILENT, OTHER_WAYS),
        drift: left_out(SILENT, OTHER_WAYS),
    },
    Fault {
        name: "etcd is stopped",
        host: Which::Standby,
        does: |stage, host| stage.lab.sh(host, &format!("systemctl stop etcd-patroni@{host}")).map(drop),
        undo: |stage, host| stage.lab.sh(host, &format!("systemctl start etcd-patroni@{host}")).map(drop),
        never: &["nobody carries", "! HOST does not answer"],
        status: Words {
            exit: &[2],
            must: &["4 of 5 alive", "etcd member HOST is not healthy"],
            never: &["does not answer", "5 of 5"],
        },
        plan: Words { exit: &[0, 4], must: &["etcd-patroni@HOST"], never: &["No changes."] },
        drift: Words { exit: &[2, 4], must: &["etcd-patroni@HOST"], never: &[] },
    },
    Fault {
        name: "Patroni is killed",
        host: Which::Standby,
        does: |stage, host| {
            stage.lab.sh(host, "systemctl kill -s KILL patroni; systemctl stop patroni").map(drop)
        },
        undo: |stage, host| stage.lab.sh(host, "systemctl start patroni").map(drop),
        never: &["nobody carries", "! HOST does not answer", "it was the leader"],
        status: Words {
            exit: &[2],
            must: &["5 of 5 alive", "no answer", "Patroni on HOST does not answer"],
            never: &["HOST does not answer:"],
        },
        plan: Words { exit: &[0, 4], must: &["patroni.service"], never: &["No changes."] },
        drift: Words { exit: &[2, 4], must: &["patroni.service"], never: &[] },
    },
    Fault {
        name: "the leader loses its power",
        host: Which::Leader,
        does: |stage, host| stage.lab.power(&["kill", host]).map(drop),
        undo: |stage, host| stage.lab.power(&["boot", host]).map(drop),
        never: &["host key that is not trusted", "accepts none of our keys"],
        status: Words {
            exit: &[4],
            must: &[
                "HOST does not answer",
                "4 of 5 alive",
                " s ago",
                "its lock has not expired yet",
                "it was the leader ",
            ],
            never: &["5 of 5", "Patroni leader  HOST\n", "VIP             192.168.15.200 on HOST"],
        },
        plan: left_out(SILENT, OTHER_WAYS),
        drift: left_out(SILENT, OTHER_WAYS),
    },
];

/// Adds `line` to the inventory table of `host`.
fn written(stage: &Stage, host: &str, line: &str) -> Result {
    let address = format!("\"{}\"\n", address(host));
    stage.folder.edit(&address, &format!("{address}{line}\n"))
}

/// A host key that belongs to no host.
const KEY: &str = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIE9X5rTrt0V2GK3bL9HVj2aaUZ/3JWfUpgB0JlqYMRLR";

/// Points the inventory to a copy of the lab's `known_hosts` that has the wrong key for `host`.
fn pin(stage: &Stage, host: &str) -> Result {
    let known = crate::product::read(&stage.lab.cache.join("known_hosts"))?;
    let address = address(host);
    let line = |line: &str| {
        if line.starts_with(&format!("{address} ")) {
            format!("{address} {KEY}\n")
        } else {
            format!("{line}\n")
        }
    };
    let file = stage.folder.write("known_hosts", &known.lines().map(line).collect::<String>())?;
    let before = stage.lab.cache.join("known_hosts");
    stage.folder.edit(&before.to_string_lossy(), &file.to_string_lossy())
}
