//! Drops packets in the lab's network with temporary nftables rules.

use crate::command::Result;
use crate::lab::{Lab, seconds};

/// A set of nftables rules in the lab's network, which is removed when this value is dropped.
#[derive(Debug)]
pub(super) struct Barrier {
    lab: Lab,
    family: &'static str,
}

impl Barrier {
    /// Filters the traffic between this machine and the hosts, in both directions. In the nftables
    /// `rule`, `ADDRESS` stands for the address field of the remote side.
    pub(super) fn ours(lab: &Lab, rule: &str) -> Result<Self> {
        let (there, here) = (rule.replace("ADDRESS", "daddr"), rule.replace("ADDRESS", "saddr"));
        let chains = format!(
            "chain out {{ type filter hook output priority 0; {there}; }}\n\
             chain in {{ type filter hook input priority 0; {here}; }}"
        );
        Self::raise(lab, "inet", &chains)
    }

    /// Filters the traffic between hosts with the nftables `rule`.
    pub(super) fn theirs(lab: &Lab, rule: &str) -> Result<Self> {
        Self::raise(lab, "bridge", &format!("chain over {{ type filter hook forward priority 0; {rule}; }}"))
    }

    fn raise(lab: &Lab, family: &'static str, chains: &str) -> Result<Self> {
        let table = format!("table {family} drill_barrier");
        let rules = format!("{table}\ndelete {table}\n{table} {{\n{chains}\n}}\n");
        let barrier = Self { lab: lab.clone(), family };
        barrier.lab.inside(seconds(10), &["nft", "-f", "-"]).stdin(rules).run()?.ok()?;
        Ok(barrier)
    }
}

impl Drop for Barrier {
    fn drop(&mut self) {
        let words = ["nft", "delete", "table", self.family, "drill_barrier"];
        let _ = self.lab.inside(seconds(10), &words).run();
    }
}
