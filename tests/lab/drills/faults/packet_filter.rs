//! Drops packets in the lab's network with temporary nftables rules.

use crate::command::Result;
use crate::lab::{Lab, seconds};

/// A set of nftables rules in the lab's network, which is removed when this value is dropped.
#[derive(Debug)]
pub(super) struct PacketFilter {
    lab: Lab,
    family: &'static str,
}

impl PacketFilter {
    /// Filters the traffic between this machine and the hosts, in both directions. In the nftables
    /// `rule`, `ADDRESS` stands for the address field of the remote side.
    pub(super) fn from_controller(lab: &Lab, rule: &str) -> Result<Self> {
        let (outbound, inbound) = (rule.replace("ADDRESS", "daddr"), rule.replace("ADDRESS", "saddr"));
        let chains = format!(
            "chain out {{ type filter hook output priority 0; {outbound}; }}\n\
             chain in {{ type filter hook input priority 0; {inbound}; }}"
        );
        Self::install(lab, "inet", &chains)
    }

    /// Filters the traffic between hosts with the nftables `rule`.
    pub(super) fn between_hosts(lab: &Lab, rule: &str) -> Result<Self> {
        Self::install(
            lab,
            "bridge",
            &format!("chain over {{ type filter hook forward priority 0; {rule}; }}"),
        )
    }

    fn install(lab: &Lab, family: &'static str, chains: &str) -> Result<Self> {
        let table = format!("table {family} drill_barrier");
        let rules = format!("{table}\ndelete {table}\n{table} {{\n{chains}\n}}\n");
        let filter = Self { lab: lab.clone(), family };
        filter.lab.in_network(seconds(10), &["nft", "-f", "-"]).stdin(rules).run()?.ok()?;
        Ok(filter)
    }
}

impl Drop for PacketFilter {
    fn drop(&mut self) {
        let args = ["nft", "delete", "table", self.family, "drill_barrier"];
        let _ = self.lab.in_network(seconds(10), &args).run();
    }
}
