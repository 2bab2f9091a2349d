//! The environment in which a drill runs: the lab, the operator's directory, and the state of the
//! hosts. Brings the hosts into each drill's start state, from a snapshot if possible.

use std::sync::Arc;
use std::time::Duration;

use crate::artifacts;
use crate::cluster::Cluster;
use crate::command::{Output, Result};
use crate::lab::{HOSTS, Lab, Os, seconds};
use crate::observed::Terms;
use crate::product::{Folder, Secrets};
use crate::sweep::Sweep;

/// The state of the hosts at the start of a drill.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Ground {
    /// Freshly installed hosts.
    Fresh,
    /// Freshly installed hosts that can run containers if the real artifacts are available.
    Carriers,
    /// Freshly installed Debian 12 hosts.
    Bookworm,
    /// The whole inventory has been applied and the cluster is healthy.
    Applied,
    /// Like `Applied`, with synchronous replication: a write is acknowledged only after a standby
    /// has it.
    Synchronous,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Now {
    Unknown,
    Fresh,
    Applied,
    /// The hosts must be restored or reset before the next drill.
    Disturbed,
}

/// The edits that enable synchronous replication. Each pair is a line of the lab's inventory and
/// the line to insert after it. The NAS may become the primary only with asynchronous replication.
const SYNCHRONOUS: [(&str, &str); 2] =
    [("preset  = \"fast\"", "synchronous = true"), ("etcd_members = 2", "failover_priority = 0")];
/// The timeout of a hacluster command. It allows for a first `apply` on two cores, half of which is
/// spent installing packages on four hosts.
pub const APPLY_LIMIT: Duration = Duration::from_mins(7);

/// The lab, operator directory and secret scanner that the drills of one lane share.
#[derive(Debug)]
pub struct Stage {
    pub lab: Lab,
    pub folder: Folder,
    pub sweep: Arc<Sweep>,
    /// The outages that the current drill allows.
    pub terms: Terms,
    /// The named measurements of the current drill, in seconds.
    pub figures: Vec<(&'static str, f64)>,
    now: Now,
    /// The configuration that was applied last: `Applied` or `Synchronous`.
    applied: Ground,
    /// The start states for which a snapshot exists.
    kept: Vec<Ground>,
    /// The error from a failed attempt to create the cluster. Once it is set, no drill tries again.
    broken: Option<String>,
    /// The output of the most recent hacluster command.
    pub last: Option<Output>,
}

impl Stage {
    /// Prepares this machine for the lab and creates the stage of a lane.
    pub fn new(lane: usize) -> Result<Self> {
        let lab = Lab::new(lane);
        lab.call(seconds(900), &["prepare"])?;
        let folder = Folder::new(&lab)?;
        let kept = lane == 0 && folder.take_secrets_of_a_kept_lab()?;
        Ok(Self {
            lab,
            folder,
            sweep: Sweep::start(),
            terms: Terms::default(),
            figures: Vec::new(),
            now: if kept { Now::Disturbed } else { Now::Unknown },
            applied: Ground::Applied,
            kept: if kept { vec![Ground::Applied] } else { Vec::new() },
            broken: None,
            last: None,
        })
    }

    /// Returns the error that prevented the creation of the cluster, if any.
    pub fn broken(&self) -> Option<&str> {
        self.broken.as_deref()
    }

    /// Records that the hosts are no longer in the state that the last `prepare` produced.
    pub fn disturbed(&mut self) {
        self.now = Now::Disturbed;
    }

    /// Brings the hosts into a drill's start state, and takes a snapshot if the drill may modify
    /// them.
    pub fn prepare(&mut self, ground: Ground, disturbs: bool) -> Result {
        self.use_os(match ground {
            Ground::Bookworm => Os::Bookworm,
            Ground::Carriers if artifacts::folder().is_some() => Os::Carrier,
            _ => Os::Trixie,
        });
        if matches!(ground, Ground::Fresh | Ground::Carriers | Ground::Bookworm) {
            return self.fresh();
        }
        if let Some(why) = &self.broken {
            return Err(why.clone());
        }
        match self.now {
            Now::Applied => {}
            Now::Disturbed if !self.kept.is_empty() => self.restore(ground)?,
            _ => {
                if self.now != Now::Fresh {
                    self.fresh()?;
                }
                self.apply().inspect_err(|why| self.broken = Some(first_line(why)))?;
            }
        }
        // A drill that covers cases normally undoes its changes, but needs a snapshot in case it
        // fails.
        let may_disturb = disturbs || ground == Ground::Synchronous;
        if may_disturb && self.kept.is_empty() {
            self.replicate(Ground::Applied)?;
            self.keep()?;
        }
        self.replicate(ground)?;
        if may_disturb && !self.kept.contains(&ground) {
            self.keep()?;
        }
        if ground == Ground::Synchronous { self.cluster()?.synchronous("node1").map(drop) } else { Ok(()) }
    }

    fn replicate(&mut self, ground: Ground) -> Result {
        if self.applied == ground {
            return Ok(());
        }
        self.ask_for(ground)?;
        self.apply()?;
        self.applied = ground;
        Ok(())
    }

    /// Edits `cluster.toml` to switch from the other replication mode to the one that `state`
    /// requires.
    fn ask_for(&self, ground: Ground) -> Result {
        SYNCHRONOUS.into_iter().try_for_each(|(without, more)| {
            let with = format!("{without}\n{more}");
            let (from, to) =
                if ground == Ground::Synchronous { (without, &*with) } else { (&*with, without) };
            self.folder.edit(from, to)
        })
    }

    /// Selects the operating system of the hosts. A change requires new hosts, so existing
    /// snapshots are no longer usable.
    fn use_os(&mut self, os: Os) {
        if self.lab.os != os {
            self.sweep.journals(&self.lab);
            self.lab.os = os;
            self.now = Now::Unknown;
        }
    }

    fn fresh(&mut self) -> Result {
        if ![Now::Unknown, Now::Fresh].contains(&self.now) {
            self.sweep.journals(&self.lab);
        }
        if self.now == Now::Unknown || !self.kept.is_empty() {
            // Remove the leftovers of a demo or a crashed run, and the snapshots, which are layered
            // on one another.
            self.lab.down()?;
            self.lab.up()?;
        } else if self.now != Now::Fresh {
            self.lab.power(&[&["reset"][..], &HOSTS].concat())?;
        }
        // A new cluster gets new secrets. An old CA would also work with new hosts, but a ledger
        // without its secrets is an error by design.
        self.folder = Folder::new(&self.lab)?;
        self.applied = Ground::Applied;
        self.kept.clear();
        self.now = Now::Fresh;
        Ok(())
    }

    /// Runs `apply` and waits until the cluster is healthy.
    pub fn apply(&mut self) -> Result<Output> {
        let output = self.expect(0, &["apply", "--auto-approve"])?;
        self.cluster()?.wait_healthy(&HOSTS, seconds(60))?;
        self.now = Now::Applied;
        Ok(output)
    }

    fn keep(&mut self) -> Result {
        self.sweep.journals(&self.lab);
        self.now = Now::Disturbed;
        self.lab.power(&["off"])?;
        self.lab.power(&["snapshot", snapshot(self.applied)])?;
        self.kept.push(self.applied);
        self.boot()
    }

    /// Restores the snapshot of `state`, or the `Applied` snapshot if `state` has none.
    fn restore(&mut self, ground: Ground) -> Result {
        self.sweep.journals(&self.lab);
        let ground = if self.kept.contains(&ground) { ground } else { Ground::Applied };
        self.lab.power(&["restore", snapshot(ground)])?;
        // The inventory must match the configuration on the restored disks.
        self.folder.write_inventory(&self.lab)?;
        if ground == Ground::Synchronous {
            self.ask_for(ground)?;
        }
        self.applied = ground;
        self.boot()
    }

    fn boot(&mut self) -> Result {
        self.lab.power(&["boot"])?;
        self.cluster()?.wait_healthy(&HOSTS, seconds(90))?;
        self.now = Now::Applied;
        Ok(())
    }

    pub fn secrets(&self) -> Result<Secrets> {
        self.folder.secrets()
    }

    pub fn cluster(&self) -> Result<Cluster> {
        let secrets = self.secrets()?;
        let ca = self.folder.write("ca.crt", &secrets.authority)?;
        Ok(Cluster::new(self.lab.clone(), ca, secrets.value("etcd.root")?.to_owned()))
    }
}

/// Returns the name of the snapshot for a start state.
fn snapshot(ground: Ground) -> &'static str {
    if ground == Ground::Synchronous { "synchronous" } else { "applied" }
}

fn first_line(why: &str) -> String {
    format!("no cluster: {}", why.lines().next().unwrap_or_default())
}
