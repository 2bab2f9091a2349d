//! Warnings about failure domains whose loss the cluster does not survive.

use crate::base::problem::Problem;
use crate::inventory::{FailureDomain, Host, Inventory, Votes};

/// Warns about each domain whose loss breaks a quorum.
pub(crate) fn lost_quorums(inventory: &Inventory) -> Vec<Problem> {
    let hosts = inventory.hosts();
    let of_role = |role: &str| Votes::counted(&hosts, |host| host.has(role).into());
    let quorums = [
        ("etcd", Votes::of(&hosts)),
        ("Kubernetes", of_role("k3s")),
        ("Sentinel", of_role("sentinel")),
        ("Nomad", of_role("nomad_server")),
    ];
    let warning = |domain: FailureDomain| {
        let lost = domain.host_names();
        // A quorum that depends on a single node is a matter of the layout, which other rules report.
        let is_broken = |votes: &Votes| {
            let voters = votes.hosts.iter().filter(|voter| lost.contains(&voter.host.as_str()));
            voters.count() > 1 && !votes.survives(&lost)
        };
        let share = |(name, votes): &(&str, Votes)| {
            format!("{} of {} {name} votes", votes.total() - votes.without(&lost), votes.total())
        };
        let shares: Vec<String> = quorums.iter().filter(|(_, votes)| is_broken(votes)).map(share).collect();
        if shares.is_empty() {
            return None;
        }
        let message = format!("{domain} holds {}, so no quorum remains if it fails", shares.join(" and "));
        let help = format!(
            "spread the voting nodes so that each {} holds fewer than half of the votes; this takes at least three",
            domain.kind.replace('_', " ")
        );
        Some(inventory.problem("HAC-W240", &key_path(&hosts, &domain), message).warning().help(help))
    };
    inventory.failure_domains().into_iter().filter_map(warning).collect()
}

/// Warns if the only backup repository shares a domain with a database node. Only the domain with the
/// most database nodes is reported, because one fix covers them all.
pub(crate) fn only_backup(inventory: &Inventory) -> Vec<Problem> {
    let hosts = inventory.hosts();
    let setting = |path: &str| inventory.setting(path).and_then(serde_json::Value::as_str);
    let has_other_copy = setting("backup.repository") == Some("s3")
        || setting("backup.offsite").is_some()
        || hosts.iter().any(|host| host.has("backup_copy"));
    let is_only_copy = hosts.iter().any(|host| host.has("backup")) && !has_other_copy;
    let Some(repository) = setting("backup.host").filter(|_| is_only_copy) else { return Vec::new() };
    let members = || hosts.iter().filter(|host| host.has("patroni"));
    let count = |domain: &FailureDomain| members().filter(|host| domain.hosts.contains(&host.name)).count();
    let domains = inventory.failure_domains();
    let shared =
        domains.iter().filter(|domain| domain.host_names().contains(&repository) && count(domain) > 0);
    let Some(domain) = shared.rev().max_by_key(|domain| count(domain)) else { return Vec::new() };
    let message = format!(
        "{domain} holds the only backup, on {repository}, together with {} of {} PostgreSQL nodes",
        count(domain),
        members().count()
    );
    let problem = inventory.problem("HAC-W241", "backup.host", message).warning();
    let problem = problem.also(inventory.span(&key_path(&hosts, domain)), "the failure domain");
    vec![
        problem.help(
            "schedule an off-site copy with `backup.offsite`, or move the repository to another domain",
        ),
    ]
}

/// Warns about nodes without a site if other nodes have one, because their loss would not be analyzed.
/// The other kinds are optional: a physical server has no hypervisor, and may have redundant power.
pub(crate) fn missing_sites(inventory: &Inventory) -> Vec<Problem> {
    let hosts = inventory.hosts();
    let Some(example) = hosts.iter().find_map(|host| host.failure_domains.get("site")) else {
        return Vec::new();
    };
    let warning = |host: &Host| {
        let message = format!("{} has no `site`, although other nodes have one", host.name);
        let help = format!("add a line such as site = \"{example}\"");
        inventory.problem("HAC-W242", &host.path, message).warning().help(help)
    };
    let has_no_site = |host: &&Host| !host.is_hypervisor() && !host.failure_domains.contains_key("site");
    hosts.iter().filter(has_no_site).map(warning).collect()
}

/// Returns the path of the key that puts the first node into `domain`.
fn key_path(hosts: &[Host], domain: &FailureDomain) -> String {
    let first = hosts.iter().find(|host| domain.hosts.contains(&host.name));
    format!("{}.{}", first.map_or("node", |host| &host.path), domain.kind)
}
