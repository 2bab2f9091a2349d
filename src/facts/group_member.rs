//! The probe of one member of a group that a playbook declares in `[group]`.

use serde::{Deserialize, Serialize};

use crate::base::shared::Shared;
use crate::base::shell::quote;
use crate::facts::reading::is_timeout;

/// The timeout of each command. The four commands of a probe run in sequence.
const COMMAND_SECONDS: u32 = 5;

/// The commands of a `[group]` table.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct GroupCommands {
    /// A label that splits the members into independent groups, such as one per site.
    pub partition: Option<String>,
    pub has_data: Option<String>,
    pub members: String,
    pub healthy: String,
    pub leader: Option<String>,
    pub transfer: Option<String>,
}

/// A member of a declared group, with the commands rendered for its host.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct GroupMember {
    pub group: &'static str,
    pub commands: GroupCommands,
    /// The hosts of all members of the group, according to the inventory.
    pub hosts: Vec<String>,
    /// The name and address of every node in the inventory.
    pub nodes: Shared<Vec<(String, String)>>,
}

/// The state of a group as one member reports it. Members have the names of their hosts.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct MemberFact {
    pub member: Shared<GroupMember>,
    /// Whether the member has been started before.
    pub has_data: bool,
    /// The result of the health check, or `None` if the member could not be probed.
    pub is_healthy: Option<bool>,
    /// Whether the health is unknown because a command timed out.
    pub has_timed_out: bool,
    /// The voting members, or `None` if the service did not respond.
    pub voters: Option<Vec<String>>,
    pub leader: Option<String>,
}

impl GroupMember {
    /// Returns a script that prints one line per command: its key, its exit status and its output.
    pub(crate) fn probe_script(&self) -> String {
        let GroupCommands { has_data, members, healthy, leader, .. } = &self.commands;
        let commands = [
            ("has_data", has_data.as_ref()),
            ("members", Some(members)),
            ("leader", leader.as_ref()),
            ("healthy", Some(healthy)),
        ];
        let line = |(key, command): (&str, Option<&String>)| {
            let run = format!("timeout -k 1 {COMMAND_SECONDS} sh -c {}", quote(command?));
            Some(format!("output=$({run}); printf '%s ' {key} $? $output; echo\n"))
        };
        format!("(\nset -f\n{})", commands.into_iter().filter_map(line).collect::<String>())
    }

    /// Returns the node that a name or an address refers to. An unknown member keeps its own name.
    fn node_name(&self, word: &str) -> String {
        let host = word.split_once(':').map_or(word, |(host, _port)| host);
        let node = self.nodes.iter().find(|(name, address)| name == host || address == host);
        node.map_or(word, |(name, _)| name).to_owned()
    }
}

impl MemberFact {
    /// Parses the output of the probe. If the output is missing, the member is assumed to have data, so
    /// that a running group is never bootstrapped again.
    pub(crate) fn parse(member: &Shared<GroupMember>, output: &str) -> Self {
        let result =
            |key: &str| output.lines().find_map(|line| line.strip_prefix(key)?.trim_start().split_once(' '));
        let names = |key: &str| -> Option<Vec<String>> {
            let (_, words) = result(key).filter(|(status, _)| *status == "0")?;
            Some(words.split_whitespace().map(|word| member.node_name(word)).collect())
        };
        let [members, healthy] = ["members", "healthy"].map(|key| result(key)?.0.parse::<i32>().ok());
        let has_timed_out = members.into_iter().chain(healthy).any(is_timeout);
        // A slow member may still hold a vote, so a timeout leaves its health unknown.
        let is_healthy = members.and(healthy).filter(|_| !has_timed_out).map(|status| status == 0);
        let voters = names("members");
        let has_data =
            result("has_data").map_or(voters.is_some() || is_healthy.is_none(), |(status, _)| status != "1");
        Self {
            member: member.clone(),
            has_data,
            is_healthy,
            has_timed_out,
            voters,
            leader: names("leader").and_then(|names| names.into_iter().next()),
        }
    }

    /// Returns the part of the fact that stays valid after the host has stopped responding.
    pub(crate) fn without_state(&self) -> Self {
        Self { member: self.member.clone(), has_data: self.has_data, ..Self::default() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_timeout_or_missing_output_is_unknown_and_never_a_new_member() {
        for (output, is_healthy, has_data) in [
            ("has_data 1 \nmembers 7 \nhealthy 1 \n", Some(false), false),
            ("has_data 124 \nmembers 0 a \nhealthy 124 \n", None, true),
            ("members 124 \nhealthy 0 \n", None, true),
            ("members 0 a \nhealthy 28 \n", None, true),
            ("", None, true),
        ] {
            let fact = MemberFact::parse(&Shared::default(), output);
            assert_eq!((fact.is_healthy, fact.has_data), (is_healthy, has_data), "{output}");
        }
    }
}
