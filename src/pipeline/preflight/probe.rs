//! Preflight probes for hosts on which the plan installs packages, sets kernel settings or starts
//! services.
//!
//! The package, sysctl, port and data directory checks share one read-only probe per host.

use std::collections::{BTreeMap, BTreeSet};

use super::{apt_dry_run, data_dirs, port_conflicts, sysctl_overrides};
use crate::exec::{HostResults, probe_all};
use crate::facts::Needs;
use crate::inventory::Host;
use crate::plan::{Assessment, ObservedState};
use crate::playbook::expand::Resource;
use crate::playbook::resource::{Change, Kind, Sysctl};
use crate::transport::Prober;
use crate::workspace::Workspace;

/// The services and packages that the plan starts or installs on one host.
#[derive(Debug, Default)]
struct HostAdditions<'a> {
    /// The playbooks whose units will be started.
    started_playbooks: BTreeSet<&'a str>,
    /// The packages that will be installed or upgraded.
    packages: Vec<&'a str>,
    /// The kernel settings that will be set.
    sysctls: Vec<&'a Sysctl>,
}

/// The results of the preflight probes.
#[derive(Debug, Default)]
pub(crate) struct ProbeFindings {
    /// The problems that block the apply.
    pub(crate) blockers: Vec<String>,
    /// The side effects that the plan lists.
    pub(crate) remarks: Vec<String>,
}

/// Runs the probes and evaluates their output.
pub(crate) async fn probe_hosts<'a>(
    workspace: &'a Workspace,
    observed: &ObservedState,
    chosen: impl Iterator<Item = &'a Assessment>,
    reached: &HostResults<Prober>,
) -> ProbeFindings {
    let additions = additions_by_host(&workspace.resources, chosen);
    let data_dirs = |host: &str| data_dirs::new_data_dirs(workspace, observed, host);
    let host_needs = |host: &Host| {
        let (additions, mut needs) = (additions.get(&*host.name)?, Needs::default());
        if !additions.packages.is_empty() {
            needs.queries.insert(apt_dry_run::dry_run_query(&additions.packages));
        }
        if !additions.sysctls.is_empty() {
            needs.queries.insert(sysctl_overrides::FILES_QUERY.to_owned());
        }
        if !port_conflicts::required_ports(&workspace.inventory, host, &additions.started_playbooks)
            .is_empty()
        {
            needs.queries.insert(port_conflicts::LISTENERS_QUERY.to_owned());
        }
        if !additions.started_playbooks.is_empty() {
            needs.queries.extend(data_dirs::probe_script(&data_dirs(&host.name)));
        }
        (!needs.queries.is_empty()).then(|| (host.name.clone(), needs))
    };
    let probed =
        probe_all(&reached.ok, &workspace.hosts.iter().filter_map(host_needs).collect(), &()).await.ok;
    let changed = observed.facts.iter().filter(|(name, _)| additions.contains_key(name.as_str()));
    let mounts = changed.flat_map(|(name, facts)| data_dirs::missing_mounts(workspace, name, facts));
    let (mut blockers, mut remarks) = (mounts.collect::<Vec<_>>(), Vec::new());
    let mut removals = apt_dry_run::ImpliedRemovals::default();
    for host in &workspace.hosts {
        let name = host.name.as_str();
        let Some(additions) = additions.get(name) else { continue };
        removals.add(name, &additions.packages, probed.get(name));
        let Some(facts) = probed.get(name) else { continue };
        remarks.extend(sysctl_overrides::override_remarks(name, &additions.sysctls, facts));
        blockers.extend(apt_dry_run::install_blockers(name, &additions.packages, facts));
        blockers.extend(data_dirs::find_problems(name, &data_dirs(name), facts));
        blockers.extend(port_conflicts::port_conflicts(workspace, host, &additions.started_playbooks, facts));
    }
    ProbeFindings { blockers, remarks: [removals.remarks(), remarks].concat() }
}

fn additions_by_host<'a>(
    resources: &'a [Resource],
    chosen: impl Iterator<Item = &'a Assessment>,
) -> BTreeMap<&'a str, HostAdditions<'a>> {
    let mut additions: BTreeMap<&str, HostAdditions<'_>> = BTreeMap::new();
    for assessment in chosen {
        match &assessment.kind {
            Kind::Unit(_) if assessment.change.new_value("state") == Some("active") => {
                let on_host = additions.entry(&assessment.host).or_default();
                on_host.started_playbooks.insert(&resources[assessment.index].playbook);
            }
            Kind::Package(package) if matches!(assessment.change, Change::Create(_) | Change::Update(_)) => {
                additions.entry(&assessment.host).or_default().packages.push(&package.name);
            }
            Kind::Sysctl(sysctl) if matches!(assessment.change, Change::Update(_)) => {
                additions.entry(&assessment.host).or_default().sysctls.push(sysctl);
            }
            _ if matches!(assessment.change, Change::Create(_) | Change::Update(_)) => {
                additions.entry(&assessment.host).or_default();
            }
            _ => {}
        }
    }
    additions
}
