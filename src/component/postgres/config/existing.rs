//! Converts the settings discovered on an existing Patroni cluster into inventory tables.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;

use serde::Deserialize;

use crate::inventory::value::address::Cidr;
use crate::inventory::value::major::Major;

/// Parameters that must not be set in `[postgres.parameters]`.
const MANAGED_PARAMETERS: [&str; 14] = [
    "cluster_name",
    "external_pid_file",
    "hba_file",
    "hot_standby",
    "ident_file",
    "listen_addresses",
    "max_connections",
    "port",
    "primary_conninfo",
    "primary_slot_name",
    "synchronous_standby_names",
    "unix_socket_directories",
    "restore_command",
    "wal_log_hints",
];
const MANAGED_PREFIXES: [&str; 4] = ["archive_", "lc_", "recovery_", "ssl"];

/// The configuration of an existing cluster, as reported by its primary.
#[derive(Debug, Clone, Deserialize)]
pub struct ExistingSettings {
    /// The Patroni scope (cluster name).
    pub scope: String,
    pub leads: bool,
    version: u32,
    data: String,
    port: u16,
    max_connections: u32,
    #[serde(default)]
    synchronous: bool,
    #[serde(flatten)]
    synchronous_options: SynchronousOptions,
    parameters: BTreeMap<String, String>,
    users: Vec<User>,
    databases: Vec<Database>,
    rules: Vec<Rule>,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
struct SynchronousOptions {
    quorum: bool,
    strict: bool,
    standbys: u32,
}

#[derive(Debug, Clone, Deserialize)]
struct User {
    name: String,
    login: bool,
    /// The role attributes that are enabled, such as `createdb`.
    may: Vec<String>,
    connection_limit: i64,
    member_of: Vec<String>,
    /// True if the password is stored as an MD5 hash.
    md5: bool,
}

#[derive(Debug, Clone, Deserialize)]
struct Database {
    name: String,
    owner: String,
}

/// A line of `pg_hba.conf`.
#[derive(Debug, Clone, Deserialize)]
struct Rule {
    r#type: String,
    databases: Vec<String>,
    users: Vec<String>,
    address: Option<String>,
    netmask: Option<Ipv4Addr>,
    method: String,
}

impl ExistingSettings {
    /// Returns the TOML for the keys of `[postgres]` and its subtables.
    pub(crate) fn text(&self) -> String {
        let mut text = format!("data = {}\nmax_connections = {}\n", quoted(&self.data), self.max_connections);
        if self.version != *Major::default() {
            text.push_str(&format!("version = {}\n", self.version));
        }
        if self.port != 5432 {
            text.push_str(&format!("port = {}\n", self.port));
        }
        if self.synchronous {
            text.push_str(&self.synchronous_settings());
        }
        let is_configurable = |name: &str| {
            !MANAGED_PARAMETERS.contains(&name)
                && !MANAGED_PREFIXES.iter().any(|prefix| name.starts_with(prefix))
        };
        let parameters = self.parameters.iter().filter(|(name, _)| is_configurable(name));
        let parameters: String =
            parameters.map(|(name, value)| format!("{name} = {}\n", quoted(value))).collect();
        let users = self.users.iter().map(User::text);
        let databases = self.databases.iter().map(|database| {
            let owner = if database.owner == "postgres" {
                String::new()
            } else {
                format!("owner = {}\n", quoted(&database.owner))
            };
            format!("\n[[postgres.database]]\nname = {}\n{owner}", quoted(&database.name))
        });
        let rules = self.rules.iter().flat_map(Rule::texts);
        let contents: String = users.chain(databases).chain(rules).collect();
        format!("{text}\n[postgres.parameters]\n{parameters}{contents}")
    }

    fn synchronous_settings(&self) -> String {
        let options = &self.synchronous_options;
        let mut text = "synchronous = true\n".to_owned();
        if options.quorum {
            text.push_str("synchronous_mode = \"quorum\"\n");
        }
        if options.strict {
            text.push_str("synchronous_mode_strict = true\n");
        }
        if options.standbys > 1 {
            text.push_str(&format!("synchronous_node_count = {}\n", options.standbys));
        }
        text
    }
}

impl User {
    fn text(&self) -> String {
        let md5 = if self.md5 {
            "# This role has an MD5 password and cannot log in until you reset the password.\n"
        } else {
            ""
        };
        let may: String = self.may.iter().map(|name| format!("{name} = true\n")).collect();
        let password = if self.login { "set_password = false\n" } else { "login = false\n" };
        let limit = match self.connection_limit {
            -1 => String::new(),
            limit => format!("connection_limit = {limit}\n"),
        };
        let groups: Vec<String> = self.member_of.iter().map(|group| quoted(group)).collect();
        let groups =
            if groups.is_empty() { String::new() } else { format!("member_of = [{}]\n", groups.join(", ")) };
        format!("\n{md5}[[postgres.user]]\nname = {}\n{password}{may}{limit}{groups}", quoted(&self.name))
    }
}

impl Rule {
    /// Returns one `[[postgres.hba]]` table per database and user of the rule. Loopback, replication and
    /// superuser rules are skipped, because hacluster generates its own.
    fn texts(&self) -> Vec<String> {
        let address = match (self.address.as_deref(), self.netmask) {
            (Some("all"), _) => Some("0.0.0.0/0".to_owned()),
            (Some(address), Some(mask)) => address.parse().ok().map(|address| {
                Cidr::new(address, u8::try_from(u32::from(mask).leading_ones()).unwrap_or(32)).to_string()
            }),
            _ => None,
        };
        let Some(address) = address.filter(|address| !address.starts_with("127.")) else { return Vec::new() };
        let method = if self.method == "reject" { "method = \"reject\"\n" } else { "" };
        let databases = self.databases.iter().filter(|database| *database != "replication");
        let pairs = databases.flat_map(|database| self.users.iter().map(move |user| (database, user)));
        let known = pairs.filter(|(_, user)| *user != "postgres");
        let text = |(database, user): (&String, &String)| {
            format!(
                "\n[[postgres.hba]]\ntype = \"{}\"\ndatabase = {}\nuser = {}\naddress = \"{address}\"\n{method}",
                self.r#type,
                quoted(database),
                quoted(user)
            )
        };
        known.map(text).collect()
    }
}

fn quoted(text: &str) -> String {
    toml::Value::from(text).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    const DISCOVERY_OUTPUT: &str = r#"{"leads": true, "version": 17, "data": "/var/lib/postgresql/17/main", "port": 5432,
            "max_connections": 150, "scope": "shop", "synchronous": false,
            "parameters": {"work_mem": "8MB", "max_wal_senders": "10", "listen_addresses": "0.0.0.0", "ssl_ca_file": "x"},
            "users": [
                {"name": "app", "login": true, "may": ["createdb"], "connection_limit": -1, "md5": true, "member_of": ["readers"]},
                {"name": "readers", "login": false, "may": [], "connection_limit": 5, "md5": false, "member_of": []}],
            "databases": [{"name": "app", "owner": "app"}, {"name": "old", "owner": "postgres"}],
            "rules": [
                {"type": "host", "databases": ["all"], "users": ["all"], "address": "127.0.0.1", "netmask": "255.255.255.255", "method": "md5"},
                {"type": "host", "databases": ["replication"], "users": ["repl"], "address": "10.0.0.0", "netmask": "255.0.0.0", "method": "md5"},
                {"type": "host", "databases": ["app", "old"], "users": ["app"], "address": "192.168.15.0", "netmask": "255.255.255.0", "method": "md5"},
                {"type": "hostssl", "databases": ["all"], "users": ["all"], "address": "all", "netmask": null, "method": "reject"}]}"#;

    #[test]
    fn synchronous_settings_are_kept() {
        let settings = r#""synchronous": true, "quorum": true, "strict": true, "standbys": 2"#;
        let found: ExistingSettings =
            serde_json::from_str(&DISCOVERY_OUTPUT.replace(r#""synchronous": false"#, settings)).unwrap();
        let expected = "synchronous = true\nsynchronous_mode = \"quorum\"\n\
                        synchronous_mode_strict = true\nsynchronous_node_count = 2\n";
        assert!(found.text().contains(expected), "{}", found.text());
    }

    #[test]
    fn existing_cluster_converts_to_tables() {
        let found: ExistingSettings = serde_json::from_str(DISCOVERY_OUTPUT).unwrap();
        insta::assert_snapshot!(found.text(), @r#"
        data = "/var/lib/postgresql/17/main"
        max_connections = 150

        [postgres.parameters]
        max_wal_senders = "10"
        work_mem = "8MB"

        # This role has an MD5 password and cannot log in until you reset the password.
        [[postgres.user]]
        name = "app"
        set_password = false
        createdb = true
        member_of = ["readers"]

        [[postgres.user]]
        name = "readers"
        login = false
        connection_limit = 5

        [[postgres.database]]
        name = "app"
        owner = "app"

        [[postgres.database]]
        name = "old"

        [[postgres.hba]]
        type = "host"
        database = "app"
        user = "app"
        address = "192.168.15.0/24"

        [[postgres.hba]]
        type = "host"
        database = "old"
        user = "app"
        address = "192.168.15.0/24"

        [[postgres.hba]]
        type = "hostssl"
        database = "all"
        user = "all"
        address = "0.0.0.0/0"
        method = "reject"
        "#);
    }
}
