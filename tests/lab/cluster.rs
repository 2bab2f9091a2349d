//! Inspects the database cluster independently of hacluster, with `patronictl`, Patroni's REST API
//! and `etcdctl`.

use std::path::PathBuf;
use std::time::Duration;

use serde_json::Value;

use crate::command::{Result, ensure, wait_for};
use crate::lab::{HOSTS, HostOs, Lab, VIP, address, seconds};

/// The names of the five voting etcd members. Two of them run on the NAS.
pub const VOTERS: [&str; 5] = ["nas-a", "nas-b", "node1", "node2", "node3"];

#[derive(Debug, Clone)]
pub struct ClusterClient {
    lab: Lab,
    ca: PathBuf,
    etcd_root_password: String,
}

/// An entry of Patroni's member list.
#[derive(Debug, Clone)]
pub struct PatroniMember {
    pub name: String,
    pub is_leader: bool,
    /// The member's state: `running` for a leader and `streaming` for a healthy replica. Before
    /// Patroni 3.0.4, a healthy replica is also `running`.
    pub state: String,
    pub timeline: Option<u64>,
}

/// An entry of etcd's member list.
#[derive(Debug, Clone)]
pub struct EtcdMember {
    pub name: String,
    pub id: u64,
    pub is_learner: bool,
    pub client_url: String,
}

impl EtcdMember {
    /// Returns the host that runs this member, such as `nas` for `nas-a`.
    pub fn host(&self) -> &str {
        self.name.split('-').next().unwrap_or(&self.name)
    }
}

impl ClusterClient {
    pub fn new(lab: Lab, ca: PathBuf, etcd_root_password: String) -> Self {
        Self { lab, ca, etcd_root_password }
    }

    /// Sends a GET request to Patroni's REST API and returns the body. Fails on an HTTP error
    /// status.
    fn patroni_get(&self, address: &str, path: &str) -> Result<String> {
        let (url, ca) = (format!("https://{address}:8008{path}"), self.ca.to_string_lossy());
        let args = ["curl", "-sf", "-m", "2", "--cacert", &ca, &url];
        let output = self.lab.in_network(seconds(5), &args).run()?;
        ensure!(output.status == 0, "{url}: curl ended with {}", output.status);
        Ok(output.stdout)
    }

    /// Returns the members that Patroni reports on `host`.
    pub fn members(&self, host: &str) -> Result<Vec<PatroniMember>> {
        let response: Value = parse_json(&self.patroni_get(address(host), "/cluster")?)?;
        let member = |row: &Value| PatroniMember {
            name: string_field(row, "name"),
            is_leader: string_field(row, "role") == "leader",
            state: string_field(row, "state"),
            timeline: row["timeline"].as_u64(),
        };
        Ok(response["members"].as_array().into_iter().flatten().map(member).collect())
    }

    /// Returns etcd's cluster ID and PostgreSQL's system identifier, which never change during the
    /// life of a cluster.
    pub fn identifiers(&self, host: &str) -> Result<(u64, String)> {
        let status: Value = parse_json(&self.etcdctl(host, "endpoint status -w json")?)?;
        let etcd =
            status[0]["Status"]["header"]["cluster_id"].as_u64().ok_or("etcd reports no cluster id")?;
        let response: Value = parse_json(&self.patroni_get(address(host), "/patroni")?)?;
        Ok((etcd, string_field(&response, "database_system_identifier")))
    }

    /// Returns the name of the running leader that Patroni reports on `host`.
    pub fn leader(&self, host: &str) -> Result<String> {
        let leader = self.members(host)?.into_iter().find(|m| m.is_leader && m.state == "running");
        leader.map(|m| m.name).ok_or_else(|| format!("{host} knows no running leader"))
    }

    /// Runs `patronictl list` on `host` and returns its JSON output.
    pub fn patronictl(&self, host: &str) -> Result<Value> {
        parse_json(&self.lab.sh(host, "patronictl -c /etc/patroni/config.yml list -f json")?)
    }

    /// Waits until there is a synchronous standby, which can take over without data loss, and
    /// returns its name.
    pub fn wait_for_sync_standby(&self, host: &str) -> Result<String> {
        wait_for("a synchronous standby", seconds(30), seconds(1), || {
            let rows = self.patronictl(host)?;
            let mut rows = rows.as_array().into_iter().flatten();
            let row = rows.find(|row| row["Role"] == "Sync Standby").ok_or("there is none")?;
            Ok(string_field(row, "Member"))
        })
    }

    /// Runs `etcdctl` on `host` as etcd's root user and returns its stdout for any exit status.
    pub fn etcdctl(&self, host: &str, args: &str) -> Result<String> {
        self.etcdctl_at(host, "https://127.0.0.1:2479", args)
    }

    fn etcdctl_at(&self, host: &str, endpoint: &str, args: &str) -> Result<String> {
        let script = format!(
            "{ETCDCTL_ENV}\nexport ETCDCTL_ENDPOINTS={endpoint} ETCDCTL_USER='root:{}'\netcdctl --command-timeout=4s {args}",
            self.etcd_root_password
        );
        Ok(self.lab.query(host, &script)?.stdout)
    }

    /// Runs `etcdctl` on `host` with only the client certificate, and returns its exit status and
    /// combined output.
    pub fn etcdctl_without_user(&self, host: &str, args: &str) -> Result<(i32, String)> {
        let output = self.lab.try_sh(
            host,
            seconds(20),
            &format!("{ETCDCTL_ENV}\netcdctl --command-timeout=4s {args}"),
        )?;
        Ok((output.status, output.combined()))
    }

    pub fn etcd_members(&self, host: &str) -> Result<Vec<EtcdMember>> {
        let list: Value = parse_json(&self.etcdctl(host, "member list -w json")?)?;
        let voter = |row: &Value| EtcdMember {
            name: string_field(row, "name"),
            id: row["ID"].as_u64().unwrap_or_default(),
            is_learner: row["isLearner"].as_bool().unwrap_or(false),
            client_url: row["clientURLs"][0].as_str().unwrap_or_default().to_owned(),
        };
        Ok(list["members"].as_array().into_iter().flatten().map(voter).collect())
    }

    /// Returns the sorted names of the etcd members that respond, and the name of the etcd leader.
    pub fn etcd_health(&self, host: &str) -> Result<(Vec<String>, String)> {
        self.health_of_members(host, &self.etcd_members(host)?)
    }

    fn health_of_members(&self, host: &str, voters: &[EtcdMember]) -> Result<(Vec<String>, String)> {
        let status: Value = parse_json(&self.etcdctl(host, "endpoint status --cluster -w json")?)?;
        let rows = || status.as_array().into_iter().flatten();
        let name = |id: Option<u64>| voters.iter().find(|v| Some(v.id) == id).map(|v| v.name.clone());
        let mut healthy: Vec<String> =
            rows().filter_map(|r| name(r["Status"]["header"]["member_id"].as_u64())).collect();
        healthy.sort();
        let leader = rows().find_map(|r| name(r["Status"]["leader"].as_u64())).ok_or("etcd has no leader")?;
        Ok((healthy, leader))
    }

    /// Returns the hosts among `hosts` that currently hold the database VIP.
    pub fn vip_holders(&self, hosts: &[&str]) -> Result<Vec<String>> {
        let script = format!("ip -o addr show | grep -cF ' {VIP}/' || :");
        let counts = hosts
            .iter()
            .map(|host| Ok(self.lab.query(host, &script)?.ok()?.stdout))
            .collect::<Result<Vec<_>>>()?;
        Ok(hosts.iter().zip(counts).filter(|(_, n)| n.trim() != "0").map(|(h, _)| (*h).to_owned()).collect())
    }

    /// Returns the leader's name if Patroni and etcd are healthy on all `hosts`, and the primary
    /// alone holds the VIP and responds on it. Otherwise the error names the failed check.
    fn check_health(&self, hosts: &[&str]) -> Result<String> {
        let first = hosts.first().ok_or("no hosts")?;
        let members = self.members(first)?;
        let is_expected = |m: &&PatroniMember| hosts.contains(&m.name.as_str()) && m.timeline.is_some();
        let leaders: Vec<&PatroniMember> =
            members.iter().filter(|m| m.is_leader && m.state == "running").filter(is_expected).collect();
        let state = if self.lab.os == HostOs::Bookworm { "running" } else { "streaming" };
        let replicas =
            members.iter().filter(|m| !m.is_leader && m.state == state).filter(is_expected).count();
        ensure!(leaders.len() == 1 && replicas + 1 == hosts.len(), "Patroni: {}", format_members(&members));
        self.patroni_get(VIP, "/primary")?;
        let voters = self.etcd_members(first)?;
        let expected = VOTERS.iter().filter(|v| hosts.iter().any(|h| v.starts_with(h))).count();
        let (healthy, _) = self.health_of_members(first, &voters)?;
        let learners = voters.iter().filter(|v| v.is_learner).count();
        ensure!(healthy.len() >= expected && learners == 0, "etcd: {healthy:?} healthy, {learners} learners");
        let holders = self.vip_holders(hosts)?;
        ensure!(
            holders == [leaders[0].name.clone()],
            "{VIP} is on {holders:?}, {} is the leader",
            leaders[0].name
        );
        Ok(leaders[0].name.clone())
    }

    /// Waits until all `hosts` are healthy and returns the leader's name.
    pub fn wait_healthy(&self, hosts: &[&str], limit: Duration) -> Result<String> {
        wait_for("a healthy cluster", limit, Duration::from_millis(300), || self.check_health(hosts))
    }

    /// Moves etcd's leadership to a member that satisfies the predicate, and returns that member's
    /// name.
    pub fn move_etcd_leader(&self, is_wanted: impl Fn(&EtcdMember) -> bool) -> Result<String> {
        let host = HOSTS[0];
        let voters = self.etcd_members(host)?;
        let target = voters.iter().find(|v| is_wanted(v)).ok_or("no etcd member is where it is wanted")?;
        // Only the current leader accepts `move-leader`, and an election can replace it at any time.
        wait_for("etcd's leader", seconds(20), Duration::from_millis(200), || {
            let (_, leader) = self.etcd_health(host)?;
            let current = voters.iter().find(|v| v.name == leader).ok_or("etcd's leader is not a member")?;
            if is_wanted(current) {
                return Ok(leader);
            }
            let output =
                self.etcdctl_at(host, &current.client_url, &format!("move-leader {:x} 2>&1", target.id))?;
            Err(format!("{leader} is the leader; {output}"))
        })
    }
}

/// Shell commands that configure `etcdctl` to connect to the host's local etcd member.
const ETCDCTL_ENV: &str = "export ETCDCTL_API=3 ETCDCTL_CACERT=/etc/hacluster/pki/ca.crt
export ETCDCTL_CERT=/etc/hacluster/pki/client.crt ETCDCTL_KEY=/etc/hacluster/pki/client.key
export ETCDCTL_ENDPOINTS=https://127.0.0.1:2479";

/// Formats the name, role and state of each member on one line.
pub fn format_members(members: &[PatroniMember]) -> String {
    let role = |m: &PatroniMember| if m.is_leader { "leader" } else { "replica" };
    members.iter().map(|m| format!("{} {} {}", m.name, role(m), m.state)).collect::<Vec<_>>().join(", ")
}

pub fn parse_json(output: &str) -> Result<Value> {
    serde_json::from_str(output)
        .map_err(|e| format!("no JSON ({e}): {}", output.chars().take(300).collect::<String>()))
}

pub fn string_field(row: &Value, name: &str) -> String {
    row[name].as_str().unwrap_or_default().to_owned()
}
