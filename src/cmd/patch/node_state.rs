//! The pending updates and the patch progress of one node, and the scripts that read and change them.

use std::collections::BTreeSet;

use serde::Serialize;

use crate::base::shell::words;
use crate::exec::held_units;
use crate::plan::ObservedState;
use crate::playbook::resource::{Kind, Package, Script};
use crate::workspace::Workspace;

/// The TimescaleDB packages, which only `apply` updates. After such an update, a database rejects all
/// queries until its extension is updated too.
const TIMESCALEDB_PACKAGES: &str = "postgresql-*-timescaledb";

/// The point that an unfinished run has reached on a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum PatchProgress {
    Queued,
    /// The node may be cordoned and partly updated.
    Started,
    /// Only the health check and the uncordon remain.
    Rebooted,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub(super) struct PackageUpdate {
    pub name: String,
    /// The installed version, or `None` for a new dependency such as a kernel image.
    pub from: Option<String>,
    pub to: String,
}

impl PackageUpdate {
    /// Parses the rest of an `Inst` line of apt's simulation: `NAME [OLD] (NEW SOURCE...)`.
    fn parse(text: &str) -> Option<Self> {
        let mut fields = text.split(' ').peekable();
        let name = fields.next()?.to_owned();
        let from =
            fields.next_if(|field| field.starts_with('[')).map(|old| old.trim_matches(['[', ']']).to_owned());
        Some(Self { name, from, to: fields.next()?.strip_prefix('(')?.to_owned() })
    }

    /// Returns whether this update belongs to a new release of the operating system, which changes the
    /// major version of `base-files`.
    pub(super) fn is_release_upgrade(&self) -> bool {
        let major = |version: &str| version.chars().take_while(char::is_ascii_digit).collect::<String>();
        self.name == "base-files" && self.from.as_ref().is_some_and(|from| major(from) != major(&self.to))
    }
}

#[derive(Debug, Default, Serialize)]
pub(super) struct NodeState {
    pub updates: Vec<PackageUpdate>,
    /// The packages with a newer version that are pinned or held, or whose update would remove a package.
    pub kept_back: Vec<String>,
    /// The reason why the node is rebooted even without updates.
    pub reboot_reason: Option<String>,
    pub progress: Option<PatchProgress>,
}

impl NodeState {
    /// Parses the output of `inspect_script`.
    pub(super) fn parse(output: &str) -> Self {
        let mut state = Self::default();
        for line in output.lines().filter_map(|line| line.split_once(' ')) {
            match line {
                ("Inst", update) => state.updates.extend(PackageUpdate::parse(update)),
                ("upgradable", name) => state.kept_back.push(name.to_owned()),
                ("reboot", reason) => state.reboot_reason = Some(reason.to_owned()),
                ("progress", "queued") => state.progress = Some(PatchProgress::Queued),
                ("progress", "started") => state.progress = Some(PatchProgress::Started),
                ("progress", "rebooted") => state.progress = Some(PatchProgress::Rebooted),
                _ => {}
            }
        }
        state.kept_back.retain(|name| state.updates.iter().all(|update| update.name != *name));
        state
    }

    pub(super) fn needs_reboot(&self) -> bool {
        let is_awaiting_reboot =
            matches!(self.progress, Some(PatchProgress::Queued | PatchProgress::Started));
        is_awaiting_reboot || !self.updates.is_empty() || self.reboot_reason.is_some()
    }

    pub(super) fn needs_work(&self) -> bool {
        self.needs_reboot() || self.progress.is_some()
    }

    /// Returns whether an earlier run stopped while it was working on this node.
    pub(super) fn is_interrupted(&self) -> bool {
        self.progress > Some(PatchProgress::Queued)
    }
}

/// Returns a script that runs `commands` with the functions of `node.sh`.
pub(super) fn node_script(commands: &str) -> Script {
    Script::new(format!("{}{commands}", include_str!("node.sh")))
}

pub(super) fn inspect_script(workspace: &Workspace, observed: &ObservedState, host: &str) -> Script {
    node_script(&format!("inspect {}", pinned_packages(workspace, observed, host)))
}

pub(super) fn install_script(workspace: &Workspace, observed: &ObservedState, host: &str) -> Script {
    let units = words(held_units(&workspace.resources, host).iter().map(String::as_str));
    node_script(&format!("hac_hold {units}\ninstall_updates {}", pinned_packages(workspace, observed, host)))
}

/// Returns the packages on `host` that must not be updated, as shell words. The host's ledger adds the pins
/// that were applied from another checkout.
fn pinned_packages(workspace: &Workspace, observed: &ObservedState, host: &str) -> String {
    let resources = workspace.resources.iter().filter(|resource| resource.host() == Some(host));
    let pinned = resources.filter_map(|resource| match &resource.kind {
        Kind::Package(package) if package.version.is_some() => Some(package.name.as_str()),
        _ => None,
    });
    let recorded = observed.ledger(host).into_iter().flat_map(|ledger| &ledger.resources);
    let recorded = recorded.filter(|(_, fields)| fields.contains_key(Package::VERSION));
    let recorded = recorded.filter_map(|(id, _)| id.split_once('/')?.1.strip_prefix("package:"));
    words(pinned.chain(recorded).chain([TIMESCALEDB_PACKAGES]).collect::<BTreeSet<_>>())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_simulation_lists_updates_new_dependencies_and_kept_packages() {
        let state = NodeState::parse(
            "Inst libc6 [2.41-12] (2.41-13 Debian:13.2/stable [amd64]) []\n\
             Inst linux-image-6.12.57 (6.12.57-1 Debian:13.2/stable [amd64])\n\
             Conf libc6 (2.41-13 Debian:13.2/stable [amd64])\nupgradable libc6\nupgradable patroni\n",
        );
        let versions: Vec<_> =
            state.updates.iter().map(|update| (update.from.as_deref(), &*update.to)).collect();
        assert_eq!(versions, [(Some("2.41-12"), "2.41-13"), (None, "6.12.57-1")]);
        assert_eq!(state.kept_back, ["patroni"]);
    }

    #[test]
    fn a_resumed_node_is_rebooted_only_once() {
        for (output, needs_work, needs_reboot) in [
            ("upgradable patroni", false, false),
            ("progress queued", true, true),
            ("progress started", true, true),
            ("progress rebooted", true, false),
            ("progress rebooted\nInst a [1] (2 x)", true, true),
        ] {
            let state = NodeState::parse(output);
            assert_eq!((state.needs_work(), state.needs_reboot()), (needs_work, needs_reboot), "{output}");
        }
    }

    #[test]
    fn a_point_release_is_not_a_release_upgrade() {
        let is_release_upgrade = |text| PackageUpdate::parse(text).unwrap().is_release_upgrade();
        assert!(is_release_upgrade("base-files [12.4+deb12u11] (13.8 x)"));
        assert!(!is_release_upgrade("base-files [13.8] (13.8+deb13u1 x)"));
        assert!(!is_release_upgrade("tzdata [2025b] (2026a x)"));
    }
}
