//! The probe of a region's members, and the role and WAL positions that follow from it.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

use crate::base::shell::quote;
use crate::facts::services::patroni::PatroniView;
use crate::facts::services::postgres::PostgresServer;
use crate::facts::{Fact, Facts};
use crate::inventory::Tables;
use crate::inventory::product::dr::SLOT_PREFIX;

/// The port in the `standby_cluster` of a fenced region, on which no server listens.
const FENCED_PORT: u16 = 1;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Role {
    Primary,
    Standby,
    /// Read-only, and not following another region.
    Fenced,
    /// No member has a database.
    Empty,
    /// The region cannot be shown to be read-only, and has no reachable primary.
    #[default]
    Unknown,
}

impl Role {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Primary => "primary",
            Self::Standby => "standby",
            Self::Fenced => "fenced",
            Self::Empty => "empty",
            Self::Unknown => "unknown",
        }
    }
}

/// The result of `member.sql`.
#[derive(Debug, Clone, Default, Deserialize)]
pub(crate) struct MemberState {
    pub(crate) system_id: String,
    pub(crate) is_writable: bool,
    pub(crate) is_streaming: bool,
    pub(crate) timeline: u64,
    /// The end of the WAL on the member's disk.
    pub(crate) lsn: u64,
    /// Each earlier timeline, with the position at which it ended.
    pub(crate) history: Vec<(u64, u64)>,
    pub(crate) unreplayed_bytes: u64,
    pub(crate) last_commit: Option<String>,
    pub(crate) slots: BTreeMap<String, SlotState>,
}

#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
pub(crate) struct SlotState {
    pub(crate) is_streaming: bool,
    pub(crate) lag_bytes: Option<u64>,
    pub(crate) lag_seconds: Option<f64>,
}

impl MemberState {
    /// Returns the number of bytes of this member's WAL that `other` does not have.
    pub(crate) fn bytes_missing_from(&self, other: &Self) -> u64 {
        let mut common = 0;
        for ((timeline, end), (other_timeline, other_end)) in self.timelines().zip(other.timelines()) {
            if timeline != other_timeline {
                break;
            }
            common = end.min(other_end);
            if end != other_end {
                break;
            }
        }
        self.lsn.saturating_sub(common)
    }

    fn timelines(&self) -> impl Iterator<Item = (u64, u64)> {
        self.history.iter().copied().chain([(self.timeline, self.lsn)])
    }

    pub(crate) fn position(&self) -> String {
        format!("{:X}/{:X}", self.lsn >> 32, self.lsn & 0xFFFF_FFFF)
    }
}

/// The observed state of one region.
#[derive(Debug, Clone, Default)]
pub(crate) struct RegionState {
    pub(crate) role: Role,
    /// The host of the primary or of the standby leader.
    pub(crate) leader: Option<String>,
    /// The members whose PostgreSQL responded, by host.
    pub(crate) members: BTreeMap<String, MemberState>,
    /// The hosts that may have data, but whose PostgreSQL did not respond.
    pub(crate) unread: Vec<String>,
    pub(crate) has_empty_member: bool,
    /// Patroni's dynamic configuration, or null if it is unknown.
    pub(crate) config: Json,
    /// The Unix time by the leader's clock, or 0 without a leader.
    pub(crate) time: u64,
}

impl RegionState {
    pub(crate) fn new(tables: &Tables, facts: &BTreeMap<String, Facts>, patroni: &PatroniView) -> Self {
        let script = probe_script(tables);
        let mut state = Self { config: patroni.config.clone().unwrap_or_default(), ..Self::default() };
        for host in crate::inventory::product::dr::members(tables) {
            let output = match facts.get(&host.name).and_then(|facts| facts.query_outputs.get(&script)) {
                Some(Fact::Present(output)) => output.trim(),
                _ => "",
            };
            match serde_json::from_str(output) {
                Ok(member) => drop(state.members.insert(host.name, member)),
                Err(_) if output == "empty" => state.has_empty_member = true,
                Err(_) => state.unread.push(host.name),
            }
        }
        let writer =
            state.members.iter().find(|(_, member)| member.is_writable).map(|(host, _)| host.clone());
        state.role = match (&writer, state.config.get("standby_cluster")) {
            (Some(_), _) => Role::Primary,
            (None, Some(upstream)) if upstream["port"] == FENCED_PORT => Role::Fenced,
            (None, Some(_)) => Role::Standby,
            (None, None) if state.members.is_empty() && state.unread.is_empty() => Role::Empty,
            (None, None) => Role::Unknown,
        };
        let holder = patroni.lock_holder().map(|row| patroni.host_of(&row.name).to_owned());
        state.leader = writer.or(holder).filter(|host| state.members.contains_key(host));
        let leader_facts = state.leader.as_ref().and_then(|host| facts.get(host));
        state.time = leader_facts.map_or(0, |facts| facts.identity.time);
        state
    }

    pub(crate) fn leader_state(&self) -> Option<&MemberState> {
        self.members.get(self.leader.as_ref()?)
    }

    pub(crate) fn is_streaming(&self) -> bool {
        self.role == Role::Standby && self.leader_state().is_some_and(|leader| leader.is_streaming)
    }

    pub(crate) fn is_paused(&self) -> bool {
        self.config["pause"] == true
    }

    /// Returns the replay delay that is in effect, such as `3600s`.
    pub(crate) fn delay(&self) -> Option<&str> {
        self.config["standby_cluster"]["recovery_min_apply_delay"].as_str()
    }

    /// Returns a number that is highest in the region that was promoted last.
    pub(crate) fn epoch(&self) -> u64 {
        self.config["promotion"]["epoch"].as_u64().unwrap_or(0)
    }

    /// Returns the highest epoch of this region, or of any region that its guard has queried.
    pub(crate) fn highest_known_epoch(&self) -> u64 {
        self.config["promotion"]["highest_seen_epoch"].as_u64().unwrap_or(0).max(self.epoch())
    }

    /// Returns the replication slots that Patroni keeps for other regions.
    pub(crate) fn region_slots(&self) -> impl Iterator<Item = &str> {
        let names = self.config["slots"].as_object().into_iter().flatten().map(|(name, _)| name.as_str());
        names.filter(|name| name.starts_with(SLOT_PREFIX))
    }

    /// Returns whether a member of this region sends WAL through `slot`.
    pub(crate) fn is_sending_to(&self, slot: &str) -> bool {
        self.members.values().any(|member| member.slots.get(slot).is_some_and(|slot| slot.is_streaming))
    }

    /// Returns whether the two regions are known to hold unrelated databases.
    pub(crate) fn is_unrelated_to(&self, other: &Self) -> bool {
        self.members
            .values()
            .zip(other.members.values())
            .any(|(own, theirs)| own.system_id != theirs.system_id)
    }

    /// Returns the largest number of bytes of WAL that a member has and `other` lacks.
    pub(crate) fn bytes_missing_from(&self, other: &MemberState) -> u64 {
        self.members.values().map(|member| member.bytes_missing_from(other)).max().unwrap_or(0)
    }
}

/// Returns whether Patroni's dynamic configuration is that of a standby or fenced region.
pub(crate) fn is_standby_region(config: &Json) -> bool {
    config["standby_cluster"]["primary_slot_name"].as_str().is_some_and(|slot| slot.starts_with(SLOT_PREFIX))
}

/// Returns the script that prints a [`MemberState`], `empty` without data, or nothing if PostgreSQL is down.
pub(crate) fn probe_script(tables: &Tables) -> String {
    let postgres = &tables.postgres;
    let psql = format!("/usr/lib/postgresql/{}/bin/psql", postgres.version);
    format!(
        "cd /; printf %s {} | timeout 8 {} 2>/dev/null || test -e {}/PG_VERSION || echo empty",
        quote(include_str!("member.sql")),
        PostgresServer { psql, port: postgres.port.to_string() }.psql_command("postgres", true),
        quote(postgres.data.as_deref().unwrap_or_default()),
    )
}
