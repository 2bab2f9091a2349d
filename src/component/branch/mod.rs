//! Branches: temporary, writable copies of the cluster on one of its members.
//!
//! Each branch has a record on its node for as long as it runs. `session` drives the agents that create a branch or
//! read from one, and `playbooks/branches.toml` installs the base copy that makes them fast.

pub(crate) mod session;
pub(crate) mod status;

use std::collections::BTreeMap;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::facts::task::Task;
use crate::facts::{Facts, Needs};

const QUERY: &str = "the branches";
const RECORDS: &str = "/run/hacluster-branches";

/// A branch, or the base copy if it has no name.
#[derive(Debug, Clone, Deserialize, Serialize)]
pub(crate) struct Branch {
    pub name: Option<String>,
    #[serde(default)]
    pub host: String,
    pub port: u16,
    /// The time of its deletion, in seconds since the epoch.
    pub expires: i64,
    pub is_ready: bool,
    /// The point in the cluster's history at which the branch began.
    #[serde(default, rename = "description")]
    pub origin: String,
    #[serde(default)]
    pub is_masked: bool,
}

impl Branch {
    pub(crate) fn add_needs(needs: &mut Needs) {
        let records = Task::shell(&format!("cat {RECORDS}/*/record.json 2>/dev/null || :"));
        needs.add_task(QUERY.to_owned(), Task::file_test("!-e", RECORDS).or(&records));
    }

    pub(crate) fn all(facts: &BTreeMap<String, Facts>) -> Vec<Self> {
        let mut all = Vec::new();
        for (host, facts) in facts {
            let text = facts.query_outputs.get(QUERY).and_then(|output| output.present());
            let records =
                text.into_iter().flat_map(|text| text.lines().flat_map(serde_json::from_str::<Self>));
            all.extend(records.map(|branch| Self { host: host.clone(), ..branch }));
        }
        all.sort_by(|one, other| one.name.cmp(&other.name));
        all
    }

    /// Returns the unit that deletes the branch when it stops.
    pub(crate) fn unit(&self) -> String {
        format!("hacluster-branch-{}", self.port)
    }

    pub(crate) fn socket_directory(&self) -> String {
        format!("/var/lib/postgresql/branches/{}/work/scratch", self.port)
    }

    pub(crate) fn expiry(&self) -> Timestamp {
        Timestamp::from_second(self.expires).unwrap_or(Timestamp::MAX)
    }
}
