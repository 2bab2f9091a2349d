//! Detects whether the NAS machine that TrueNAS hosts has yet to be created, and trusts its host
//! key afterwards. A playbook creates the machine.

use std::time::Duration;

use super::world::World;
use super::{block_on, hosts, reach};
use crate::cli::TrustArgs;
use crate::error::{Failure, Reason};
use crate::inventory::Host;
use crate::plan::{Selection, Unknown, UnreachableKind, Wish};
use crate::report::ui::Ui;
use crate::shell::quote;

const LOOK: Duration = Duration::from_secs(20);

/// A NAS machine that is unreachable while its TrueNAS host is reachable, and so may not exist yet.
pub(super) struct Missing {
    truenas: String,
    machine: String,
}

impl Missing {
    /// Returns the NAS machine if it may have to be created.
    pub(super) async fn look(world: &World) -> Result<Option<Self>, Failure> {
        let named =
            |is: fn(&Host) -> bool| world.hosts.iter().find(|host| is(host)).map(|host| host.name.clone());
        let (Some(truenas), Some(machine)) = (named(Host::carries), named(|host| host.is_nas)) else {
            return Ok(None);
        };
        let reached = reach::connections(world, &[&truenas, &machine], &()).await?;
        let missing = reached.failed.get(&machine).is_some_and(|away| might_be_missing(away.kind));
        Ok((missing && reached.ok.contains_key(&truenas)).then_some(Self { truenas, machine }))
    }

    /// Returns the selection of the steps that create the machine: those on the TrueNAS host.
    pub(super) fn steps(&self, world: &World) -> Result<Selection, Unknown> {
        Selection::new(Wish { on: vec![self.truenas.clone()], ..Wish::default() }, &world.hosts)
    }

    /// Trusts the machine's host key, verified against the public key that is stored on TrueNAS.
    pub(super) fn trust(self, ui: &Ui, world: &World) -> Result<(), Failure> {
        let fingerprint = vec![block_on(self.fingerprint(world))??];
        let args = TrustArgs { nodes: vec![self.machine], fingerprint, accept_new: false };
        hosts::trust(ui, world, &args).map(drop)
    }

    async fn fingerprint(&self, world: &World) -> Result<String, Failure> {
        let key = format!("{}/machine/etc/ssh/ssh_host_ed25519_key.pub", world.inventory.truenas.dataset);
        let failed = |why: String| Failure::new(Reason::Host, format!("{}: {why}", self.truenas));
        let reached = reach::connections(world, &[&self.truenas], &()).await?;
        let link =
            reached.ok.get(&self.truenas).ok_or_else(|| failed("the host is no longer reachable".to_owned()))?;
        let said = link.run(&format!("ssh-keygen -lf {}", quote(&key)), LOOK, None).await;
        let said = said.map_err(|why| failed(why.to_string()))?;
        // The output has the form `256 SHA256:... comment (ED25519)`.
        let text = said.stdout_text();
        text.split(' ').nth(1).map(str::to_owned).ok_or_else(|| failed(said.complaint()))
    }
}

fn might_be_missing(kind: UnreachableKind) -> bool {
    matches!(kind, UnreachableKind::Silent | UnreachableKind::NoRoute | UnreachableKind::Untrusted)
}
