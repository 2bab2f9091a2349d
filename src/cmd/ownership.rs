//! Checks and messages about resource ownership: adopting existing files, keeping or removing
//! orphaned resources, and deleting data.

use std::collections::BTreeMap;

use super::world::World;
use crate::cli::AllowArgs;
use crate::error::{Failure, Reason};
use crate::expand::needs;
use crate::facts::Needs;
use crate::graph::Graph;
use crate::ledger::Head;
use crate::plan::{Allowed, Assessment, Foreign, Observed, Plan};
use crate::problem::Problems;
use crate::prune::{Wanted, removals};
use crate::report::page::count;
use crate::resource::{Change, Kind, Removal};

/// The maximum number of resources listed in one sentence. The rest are counted.
const NAMED: usize = 4;

impl World {
    /// Adds the orphaned resources from the hosts' ledgers to the graph, and returns the facts that
    /// must be probed for them. If `destroy` is set, resources that hold data may be removed too.
    pub(super) fn prune(
        &mut self,
        observed: &Observed,
        destroy: bool,
    ) -> Result<BTreeMap<String, Needs>, Problems> {
        let inventory = self.flat_inventory();
        let wanted = Wanted {
            cluster: self.name(),
            resources: &self.resources,
            playbooks: &self.playbooks,
            inventory: &inventory,
            whole: self.goes,
        };
        let gone = removals(&wanted, observed.ledgers(), destroy);
        let needs = needs(&gone);
        if !gone.is_empty() {
            self.resources.extend(gone);
            self.graph = Graph::build(&self.resources, &self.playbooks)?;
        }
        Ok(needs)
    }
}

/// Converts the `--allow-destroy` and `--adopt` flags to the planner's permissions.
pub(super) fn allowed(args: &AllowArgs) -> Allowed {
    Allowed { destroy: args.allow_destroy, adopt: args.adopt.clone() }
}

/// Applies `--adopt`: lets the matching steps take over existing files, as `replaces = true` would.
/// Fails if an argument matches nothing.
pub(super) fn adopt(world: &mut World, paths: &[String]) -> Result<(), Failure> {
    for path in paths {
        let mut found = path == "all";
        for resource in &mut world.resources {
            if let Kind::Unit(unit) = &mut resource.kind
                && (path == "all" || unit.may_be_set_by(path))
            {
                unit.adopt.push(path.clone());
                found = true;
            }
            // `all` never revokes a role's privileges, because a client may be using that role.
            if let Kind::PostgresPowers(powers) = &mut resource.kind
                && !path.contains('/')
                && path != "all"
            {
                powers.adopt.push(path.clone());
                found = true;
            }
            let asked = |own: &String| path == "all" || own == path;
            match &mut resource.kind {
                Kind::File(file) if asked(&file.path) => file.replaces = true,
                Kind::Download(download) if asked(&download.path) => download.replaces = true,
                Kind::Link(link) if asked(&link.path) => link.replaces = true,
                Kind::Directory(folder) if folder.data && asked(&folder.path) => folder.adopted = true,
                _ => continue,
            }
            found = true;
        }
        if !found {
            return Err(Failure::new(
                Reason::Usage,
                format!("cannot adopt {path}: no step creates this file, link or data directory, and no managed unit reads it"),
            )
            .hint("`hacluster plan` lists the conflicting files; --adopt all adopts all of them"));
        }
    }
    Ok(())
}

/// Fails if any selected change would overwrite a file that hacluster does not manage.
pub(super) fn refuse<'a>(chosen: impl Iterator<Item = &'a Assessment>) -> Result<(), Failure> {
    let ways: Vec<&Assessment> = chosen.filter(|a| a.foreign == Foreign::InTheWay).collect();
    if ways.is_empty() {
        return Ok(());
    }
    let message = format!("refusing to overwrite {} that hacluster does not manage", count(ways.len(), "file"));
    let failure = Failure::new(Reason::Foreign, message);
    let failure = ways.iter().fold(failure, |failure, a| failure.hint(a.id.to_string()));
    Err(failure.hint("nothing was changed; use --adopt PATH to adopt one file, or --adopt all to adopt all of them"))
}

/// Returns the unmanaged files that override a managed unit's configuration, each as the unit's
/// resource index, the host and the path.
pub(super) fn others(world: &World, observed: &Observed) -> Vec<(usize, String, String)> {
    let mut found = Vec::new();
    for (index, resource) in world.resources.iter().enumerate() {
        let (Kind::Unit(unit), Some(host)) = (&resource.kind, resource.host()) else { continue };
        let units = observed.facts.get(host).map(|facts| &facts.units);
        let fact = units.and_then(|units| units.get(&unit.full_name())?.present());
        let paths = fact.into_iter().flat_map(|fact| unit.others(fact)).filter(|path| !unit.may_lose(path));
        found.extend(paths.map(|path| (index, host.to_owned(), path.to_owned())));
    }
    found
}

/// Returns advice on removing or keeping an unmanaged file that overrides a unit.
pub(super) fn way_out(path: &str) -> String {
    format!("remove the file with `apply --adopt {path}`, or keep it by declaring it in a `file` step")
}

/// Explains that an existing unmanaged file or directory is adopted, or that it blocks the change.
pub(super) fn takes_over(assessment: &Assessment, diff: Option<String>) -> String {
    let kept = "saving a copy in /var/lib/hacluster/previous";
    let marked =
        |line: &&str| line.starts_with(['+', '-']) || (!line.starts_with(' ') && line.contains(" -> "));
    let lines = diff.map(|diff| diff.lines().filter(marked).count()).filter(|count| *count > 0);
    let differs = match lines {
        None => "it differs".to_owned(),
        Some(1) => "1 line differs".to_owned(),
        Some(count) => format!("{count} lines differ"),
    };
    let path = assessment.id.split_once(':').map_or("PATH", |(_, path)| path);
    if matches!(assessment.kind, Kind::Directory(_)) {
        return match assessment.foreign {
            Foreign::TakenOver => "adopts the existing directory and keeps its contents".to_owned(),
            _ => format!(
                "contains data that hacluster does not manage; choose another directory, or run `apply --adopt {path}`"
            ),
        };
    }
    match assessment.foreign {
        Foreign::TakenOver => format!("adopts the existing file ({differs}), {kept}"),
        _ => format!(
            "exists but is not managed by hacluster ({differs}); `apply --adopt {path}` overwrites it, {kept}"
        ),
    }
}

/// Describes the orphaned resources that are not removed, in one sentence per host and reason.
pub(super) fn kept(plan: &Plan) -> Vec<String> {
    let mut by_reason: BTreeMap<(&str, &str), Vec<String>> = BTreeMap::new();
    for (host, label, why) in plan.stays() {
        by_reason.entry((host, why)).or_default().push(label);
    }
    let say = |((host, why), labels): ((&str, &str), Vec<String>)| {
        let more = labels.len().saturating_sub(NAMED);
        let named = labels[..labels.len() - more].join(", ");
        let more = if more > 0 { format!(" and {more} more") } else { String::new() };
        format!("{host} keeps {named}{more} (no longer declared): {why}")
    };
    by_reason.into_iter().map(say).collect()
}

/// Describes the hosts whose ledger belongs to another cluster. Nothing is removed from them.
pub(super) fn other_clusters(own: &str, observed: &Observed) -> Vec<String> {
    let others = observed.heads().filter(|(_, ledger)| ledger.cluster != own);
    let say = |(host, ledger): (&str, &Head)| {
        format!("{host} was set up as part of cluster {}, so nothing is removed from it", ledger.cluster)
    };
    others.map(say).collect()
}

/// Describes the data that the selected changes delete.
pub(super) fn destroyed<'a>(chosen: impl Iterator<Item = &'a Assessment>) -> Vec<String> {
    let data = |a: &Assessment| {
        let Removal::WithData { lost, .. } = a.kind.manage().removal() else { return None };
        let shared = a.kind.manage().shared_in().is_some();
        Some(if shared { lost } else { format!("{lost} on {}", a.host) })
    };
    chosen.filter(|a| a.change == Change::Remove).filter_map(data).collect()
}
