//! Support for nodes that hacluster creates: the NAS machine on TrueNAS, and containers on Proxmox VE.
//!
//! This module detects that such guests do not exist yet, and trusts their host keys after a playbook has
//! created them.

use std::collections::BTreeSet;
use std::time::Duration;

use crate::base::printed_command::{HACLUSTER, static_message};
use crate::base::shell::quote;
use crate::cmd::hosts;
use crate::cmd::hosts::args::TrustArgs;
use crate::cmd::runtime::block_on;
use crate::connection::connect;
use crate::inventory::Host;
use crate::inventory::product::proxmox::Guest;
use crate::plan::{Selection, Selector, UnmatchedPattern, UnreachableKind};
use crate::project::cluster::Cluster;
use crate::report::error::{Failure, Reason};
use crate::report::ui::Ui;
use crate::workspace::Workspace;

const FINGERPRINT_TIMEOUT: Duration = Duration::from_secs(20);

struct GuestNode {
    name: String,
    hypervisor: String,
    /// The command that prints the fingerprint of the guest's host key on the hypervisor.
    fingerprint_command: String,
}

/// The guests that may not exist yet: they are unreachable, but their hypervisors are reachable.
pub(crate) struct MissingGuests(Vec<GuestNode>);

impl MissingGuests {
    /// Returns the guests that may have to be created, if there are any.
    pub(crate) async fn detect(workspace: &Workspace) -> Result<Option<Self>, Failure> {
        let mut guests = GuestNode::all(workspace);
        if guests.is_empty() {
            return Ok(None);
        }
        let names: Vec<&str> = guests.iter().flat_map(|guest| [&*guest.hypervisor, &*guest.name]).collect();
        let reached = connect::connect_hosts(workspace, &names, &()).await?;
        // A new cluster is created in all of its sites or in none.
        let has_nodes = guests.len() < workspace.hosts.iter().filter(|host| !host.is_hypervisor()).count()
            || guests.iter().any(|guest| reached.ok.contains_key(&guest.name));
        let lost = guests.iter().find_map(|guest| reached.failed.get_key_value(&guest.hypervisor));
        if let Some((name, cause)) = lost.filter(|_| !has_nodes) {
            let message = format!("nothing was changed: the hypervisor {name} and all nodes are unreachable");
            let hint = static_message!(
                "to start the nodes of another hypervisor, run `{HACLUSTER} apply --on HYPERVISOR`"
            );
            return Err(Failure::new(Reason::Host, message).hint(cause.why.clone()).hint(hint));
        }
        guests.retain(|guest| {
            reached.ok.contains_key(&guest.hypervisor)
                && reached.failed.get(&guest.name).is_some_and(|cause| might_be_missing(cause.kind))
        });
        Ok((!guests.is_empty()).then_some(Self(guests)))
    }

    /// Selects the steps that create the guests, which are all steps on their hypervisors.
    pub(crate) fn creation_steps(&self, hosts: &[Host]) -> Result<Selection, UnmatchedPattern> {
        let hypervisors: BTreeSet<_> = self.0.iter().map(|guest| guest.hypervisor.clone()).collect();
        Selection::new(Selector { on: hypervisors.into_iter().collect(), ..Selector::default() }, hosts)
    }

    /// Trusts each guest's SSH host key, after comparing it with the public key that the hypervisor reads.
    pub(crate) fn trust(self, ui: &Ui, workspace: &Workspace) -> Result<(), Failure> {
        for guest in self.0 {
            ui.print(&format!("Verifying the host key of {} through {}.\n", guest.name, guest.hypervisor))?;
            let fingerprint = vec![block_on(guest.fingerprint(workspace))??];
            hosts::trust(
                ui,
                workspace,
                &TrustArgs { nodes: vec![guest.name], fingerprint, accept_new: false },
            )?;
        }
        Ok(())
    }
}

impl GuestNode {
    fn all(cluster: &Cluster) -> Vec<Self> {
        let inventory = &cluster.inventory;
        let key = format!("{}/machine/etc/ssh/ssh_host_ed25519_key.pub", inventory.truenas.dataset);
        let nas = cluster.hosts.iter().find(|host| host.is_truenas()).map(|truenas| Self {
            name: inventory.truenas.name.to_string(),
            hypervisor: truenas.name.clone(),
            fingerprint_command: format!("ssh-keygen -lf {}", quote(&key)),
        });
        let containers = Guest::all(inventory).into_iter().map(|guest| Self {
            name: guest.node.name.to_string(),
            hypervisor: guest.hypervisor.text("name").to_owned(),
            fingerprint_command: guest.fingerprint_command(),
        });
        containers.chain(nas).collect()
    }

    async fn fingerprint(&self, workspace: &Workspace) -> Result<String, Failure> {
        let failed = |why: &str| Failure::on_host(&self.hypervisor, why);
        let reached = connect::connect_hosts(workspace, &[&self.hypervisor], &()).await?;
        let link =
            reached.ok.get(&self.hypervisor).ok_or_else(|| failed("the node is no longer reachable"))?;
        let output = link.run_checked(&self.fingerprint_command, FINGERPRINT_TIMEOUT).await;
        // The output has the form `256 SHA256:... comment (ED25519)`.
        let text = output.map_err(|why| failed(&why))?;
        text.split(' ').nth(1).map(str::to_owned).ok_or_else(|| failed("the container has no SSH host key"))
    }
}

fn might_be_missing(kind: UnreachableKind) -> bool {
    matches!(kind, UnreachableKind::Silent | UnreachableKind::NoRoute | UnreachableKind::Untrusted)
}
