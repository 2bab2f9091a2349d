//! Checks and messages about resource ownership: adopting existing files, keeping or removing
//! orphaned resources, and deleting data.

use std::collections::BTreeMap;

use crate::base::printed_command::HACLUSTER;
use crate::base::problem::Problems;
use crate::component::postgres::role_audit::PostgresRoleAudit;
use crate::component::postgres::user::PostgresUser;
use crate::facts::Needs;
use crate::plan::graph::Graph;
use crate::plan::ledger::LedgerHeader;
use crate::plan::prune::{DesiredState, orphaned_resources};
use crate::plan::{Assessment, ForeignStatus, ObservedState, Plan, PlanPermissions};
use crate::playbook::expand::{Resource, needs};
use crate::playbook::resource::{Change, Kind, RemovalPolicy};
use crate::project::options::AllowArgs;
use crate::report::error::{Failure, Reason};
use crate::report::text::pluralize;
use crate::workspace::Workspace;

/// The maximum number of resources listed in one sentence. The rest are counted.
const MAX_LISTED: usize = 4;

impl Workspace {
    /// Adds the orphaned resources from the hosts' ledgers to the graph, and returns the facts that
    /// must be probed for them. If `destroy` is set, resources that hold data may be removed too.
    pub(crate) fn add_orphans(
        &mut self,
        observed: &ObservedState,
        destroy: bool,
    ) -> Result<BTreeMap<String, Needs>, Problems> {
        let inventory = self.flat_inventory();
        let wanted = DesiredState {
            cluster: self.name(),
            resources: &self.resources,
            playbooks: &self.playbooks,
            inventory: &inventory,
            is_destroying_cluster: self.is_destroying,
        };
        let orphans = orphaned_resources(&wanted, observed.ledgers(), destroy);
        let needs = needs(&orphans);
        if !orphans.is_empty() {
            exempt_from_role_audits(&mut self.resources, &orphans);
            self.resources.extend(orphans);
            self.graph = Graph::build(&self.resources, &self.playbooks)?;
        }
        Ok(needs)
    }
}

fn exempt_from_role_audits(resources: &mut [Resource], orphans: &[Resource]) {
    for resource in resources {
        let Some(audit) = resource.kind.downcast_mut::<PostgresRoleAudit>() else { continue };
        for orphan in orphans {
            if let Kind::Gone(orphan) = &orphan.kind
                && let Some(user) = orphan.kind.downcast::<PostgresUser>()
            {
                audit.accept_orphan(user);
            }
        }
    }
}

/// Converts the `--allow-destroy` and `--adopt` flags to the planner's permissions.
pub(crate) fn plan_permissions(args: &AllowArgs) -> PlanPermissions {
    PlanPermissions { destroy: args.allow_destroy, adopt: args.adopt.clone() }
}

/// Applies `--adopt`: lets the matching steps take over existing files, as `overwrite = true` would.
/// Fails if an argument matches nothing.
pub(crate) fn mark_adopted(workspace: &mut Workspace, paths: &[String]) -> Result<(), Failure> {
    for path in paths {
        let mut found = path == "all";
        for resource in &mut workspace.resources {
            if let Kind::Unit(unit) = &mut resource.kind
                && (path == "all" || unit.can_be_configured_by(path))
            {
                unit.adopt.push(path.clone());
                found = true;
            }
            // `--adopt all` never revokes a PostgreSQL role's privileges, because a client may be using that
            // role.
            if let Some(audit) = resource.kind.downcast_mut::<PostgresRoleAudit>()
                && !path.contains('/')
                && path != "all"
            {
                audit.adopt.push(path.clone());
                found = true;
            }
            let is_selected = |own: &String| path == "all" || own == path;
            match &mut resource.kind {
                Kind::File(file) if is_selected(&file.path) => file.overwrite = true,
                Kind::Download(download) if is_selected(&download.path) => download.overwrite = true,
                Kind::Link(link) if is_selected(&link.path) => link.overwrite = true,
                Kind::Directory(dir) if dir.data && is_selected(&dir.path) => dir.adopted = true,
                _ => continue,
            }
            found = true;
        }
        if !found {
            return Err(Failure::new(
                Reason::Usage,
                format!("cannot adopt {path}: no step creates this file, link or data directory, and no managed unit reads it"),
            )
            .hint(format!("`{HACLUSTER} plan` lists the conflicting files; --adopt all adopts all of them")));
        }
    }
    Ok(())
}

/// Fails if any selected change would overwrite a file that hacluster does not manage.
pub(crate) fn check_no_conflicts<'a>(chosen: impl Iterator<Item = &'a Assessment>) -> Result<(), Failure> {
    let conflicts: Vec<&Assessment> = chosen.filter(|a| a.foreign == ForeignStatus::Conflict).collect();
    if conflicts.is_empty() {
        return Ok(());
    }
    let message = format!(
        "refusing to overwrite {} that hacluster does not manage",
        pluralize(conflicts.len(), "file")
    );
    let failure = Failure::new(Reason::Foreign, message);
    let failure = conflicts.iter().fold(failure, |failure, a| failure.hint(a.id.to_string()));
    Err(failure
        .hint("nothing was changed; use --adopt PATH to adopt one file, or --adopt all to adopt all of them"))
}

/// Returns the unmanaged files that override a managed unit's configuration, each as the unit's
/// resource index, the host and the path.
pub(crate) fn unmanaged_overrides(
    resources: &[Resource],
    observed: &ObservedState,
) -> Vec<(usize, String, String)> {
    let is_orphaned = |host: &str, path: &str| {
        let mut orphans = resources.iter().filter(|other| matches!(other.kind, Kind::Gone(_)));
        orphans.any(|orphan| orphan.host() == Some(host) && orphan.kind.manage().paths().contains(&path))
    };
    let mut found = Vec::new();
    for (index, resource) in resources.iter().enumerate() {
        let (Kind::Unit(unit), Some(host)) = (&resource.kind, resource.host()) else { continue };
        let units = observed.facts.get(host).map(|facts| &facts.units);
        let fact = units.and_then(|units| units.get(&unit.full_name())?.present());
        let paths = fact
            .into_iter()
            .flat_map(|fact| unit.unmanaged_overrides(fact))
            .filter(|path| !unit.is_removal_allowed(path) && !is_orphaned(host, path));
        found.extend(paths.map(|path| (index, host.to_owned(), path.to_owned())));
    }
    found
}

/// Returns advice on removing or keeping an unmanaged file that overrides a unit.
pub(crate) fn override_advice(path: &str) -> String {
    format!("remove the file with `apply --adopt {path}`, or keep it by declaring it in a `file` step")
}

/// Describes an existing unmanaged file or directory, which is either adopted or blocks the change.
pub(crate) fn describe_adoption(assessment: &Assessment, diff: Option<String>) -> String {
    let backup_note = "saving a copy in /var/lib/hacluster/previous";
    let is_changed_line =
        |line: &&str| line.starts_with(['+', '-']) || (!line.starts_with(' ') && line.contains(" -> "));
    let lines = diff.map(|diff| diff.lines().filter(is_changed_line).count()).filter(|count| *count > 0);
    let differs = match lines {
        None => "the content differs".to_owned(),
        Some(1) => "1 line differs".to_owned(),
        Some(count) => format!("{count} lines differ"),
    };
    let path = assessment.id.split_once(':').map_or("PATH", |(_, path)| path);
    if matches!(assessment.kind, Kind::Directory(_)) {
        return match assessment.foreign {
            ForeignStatus::Adopted => "adopts the existing directory and keeps its contents".to_owned(),
            _ => format!(
                "contains data that hacluster does not manage; choose another directory, or run `apply --adopt {path}`"
            ),
        };
    }
    match assessment.foreign {
        ForeignStatus::Adopted => format!("adopts the existing file ({differs}), {backup_note}"),
        _ => format!(
            "exists but is not managed by hacluster ({differs}); `apply --adopt {path}` overwrites it, {backup_note}"
        ),
    }
}

/// Describes the orphaned resources that are not removed, in one sentence per host and reason.
pub(crate) fn describe_kept_orphans(plan: &Plan) -> Vec<String> {
    let mut by_reason: BTreeMap<(&str, &str), Vec<String>> = BTreeMap::new();
    for (host, label, why) in plan.retained_orphans() {
        by_reason.entry((host, why)).or_default().push(label);
    }
    let describe = |((host, why), labels): ((&str, &str), Vec<String>)| {
        let more = labels.len().saturating_sub(MAX_LISTED);
        let listed = labels[..labels.len() - more].join(", ");
        let more = if more > 0 { format!(" and {more} more") } else { String::new() };
        format!("{host} keeps {listed}{more} (no longer declared): {why}")
    };
    by_reason.into_iter().map(describe).collect()
}

/// Describes the hosts whose ledger belongs to another cluster. Nothing is removed from them.
pub(crate) fn describe_foreign_hosts(cluster: &str, observed: &ObservedState) -> Vec<String> {
    let others = observed.ledger_heads().filter(|(_, ledger)| ledger.cluster != cluster);
    let describe = |(host, ledger): (&str, &LedgerHeader)| {
        format!("{host} was set up as part of cluster {}, so nothing is removed from it", ledger.cluster)
    };
    others.map(describe).collect()
}

/// Describes the data that the selected changes delete.
pub(crate) fn describe_destroyed_data<'a>(chosen: impl Iterator<Item = &'a Assessment>) -> Vec<String> {
    let data = |a: &Assessment| {
        let RemovalPolicy::WithData { lost, .. } = a.kind.manage().removal_policy() else { return None };
        let shared = a.kind.manage().shared_store().is_some();
        Some(if shared { lost } else { format!("{lost} on {}", a.host) })
    };
    chosen.filter(|a| a.change == Change::Remove).filter_map(data).collect()
}
