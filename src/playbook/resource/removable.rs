//! Defines how each kind of resource is removed once it is orphaned: whether, in which order, and
//! under which conditions.

use std::collections::BTreeSet;

use super::{ActualState, Script};
use crate::facts::{Fact, Facts, Needs, PathType, View};

/// The stages in which orphaned resources are removed from a host, in the reverse order of their
/// creation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum RemovalStage {
    Members = 1,
    /// The stage that stops running services. If a service cannot be stopped, the host's data
    /// directories are kept. If that service is a group member, all later stages on the host are
    /// blocked.
    Services,
    Objects,
    Packages,
    Directories,
    Users,
    Groups,
    /// The stage that unmasks units. It comes last because a mask keeps a package from starting its
    /// service.
    Masks,
}

/// The policy for removing an orphaned resource.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RemovalPolicy {
    /// The resource's effect cannot be undone, or does not need to be.
    Never,
    InStage(RemovalStage),
    /// The resource is removed only if data loss is allowed. `why` explains why it is kept
    /// otherwise, and `lost` describes the data that would be lost.
    WithData {
        stage: RemovalStage,
        why: &'static str,
        lost: String,
    },
}

/// The name of the container that holds all packages. For removal, a container such as this or
/// `DATABASES` holds resources in the way that a directory holds files.
pub(super) const PACKAGES: &str = "packages";
pub(crate) const DATABASES: &str = "databases";

/// The removal behaviour of a kind of resource.
pub trait Removable {
    /// Returns the removal policy. There is no default, because a wrong policy would either leave
    /// resources behind or destroy data.
    fn removal_policy(&self) -> RemovalPolicy;

    /// Prepares the resource for removal. `_is_last` is true if its whole group is removed with it.
    fn prepare_removal(&mut self, _is_last: bool) {}

    /// Returns the name of the service that stores the resource for all members of its group, if
    /// the resource does not belong to a single host.
    fn shared_store(&self) -> Option<&'static str> {
        None
    }

    /// Returns the resource's container, such as `PACKAGES`, and its name in that container, if the
    /// resource is not identified by a path.
    fn container_and_name(&self) -> Option<(&str, &str)> {
        None
    }

    /// Returns the container, such as `PACKAGES`, whose other entries may be removed together with
    /// this resource.
    fn cascades_to(&self) -> Option<&str> {
        None
    }

    /// Returns the part of the resource that remains to be removed, or `None` to use its ordinary
    /// actual state.
    fn state_to_remove(&self, _host: &Facts, _cluster: &View) -> Option<ActualState> {
        None
    }

    /// Adds the facts that determine whether the resource can be removed.
    fn add_removal_needs(&self, _needs: &mut Needs) {}

    /// Returns the reason why the resource must be kept even if `_also_removed` is removed too.
    /// Fails if the facts are insufficient to decide.
    fn removal_blocker(
        &self,
        _also_removed: &BTreeSet<String>,
        _host: &Facts,
    ) -> Result<Option<String>, String> {
        Ok(None)
    }

    /// Returns a dedicated removal script that may also remove `_also_removed`, or `None` to use
    /// the ordinary apply script.
    fn custom_removal_script(&self, _also_removed: &BTreeSet<String>) -> Option<Script> {
        None
    }

    /// Returns whether the resource deregisters from its group on removal. If so, its templates and
    /// secrets must be resolved before the removal.
    fn deregisters(&self) -> bool {
        false
    }

    /// Returns whether the resource removes members that are no longer configured from their group.
    fn evicts_members(&self) -> bool {
        false
    }
}

/// Lists the first four names and counts the rest.
pub(super) fn summarize_names(names: &[&str]) -> String {
    const MAX_LISTED: usize = 4;
    let more = names.len().saturating_sub(MAX_LISTED);
    let first = names[..names.len() - more].join(", ");
    if more > 0 { format!("{first} and {more} more") } else { first }
}

/// Returns `Absent` if `path` exists with a type other than `kind`, because the managed object is
/// then already gone.
pub(super) fn absent_if_other_type(host: &Facts, path: &str, kind: PathType) -> Option<ActualState> {
    let found = host.paths.get(path).and_then(Fact::present)?;
    (found.kind != kind).then_some(ActualState::Absent)
}
