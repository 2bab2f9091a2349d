//! The finding of `status` for a primary that cannot commit, from the result of its commit check.

use crate::base::printed_command::HACLUSTER;
use crate::facts::Needs;
use crate::inventory::Host;
use crate::report::section::{StatusContext, StatusSection};

const PROGRAM: &str = "open my $file, '<', '/run/hacluster-commit-check/failure' or exit; print <$file>;";

pub(crate) fn add_needs(host: &Host, needs: &mut Needs) {
    if host.has("patroni") {
        needs.add_perl_query(PROGRAM, &[]);
    }
}

/// Returns why the primary on `host` cannot commit.
pub(crate) fn failure<'a>(cluster: &'a StatusContext<'_>, host: &str) -> Option<&'a str> {
    cluster.query_output(host, PROGRAM).map(str::trim).filter(|text| !text.is_empty())
}

pub(super) fn add_status(cluster: &StatusContext<'_>, section: &mut StatusSection) {
    for Host { name, .. } in cluster.hosts_with_role("patroni") {
        if let Some(reason) = failure(cluster, name) {
            section.findings.problems.push(format!(
                "the primary on {name} cannot commit: {reason}; see `{HACLUSTER} logs commit-check --on {name}`"
            ));
            section.outages.extend(["postgres"]);
        }
    }
}
