//! Converts the settings discovered on an existing cluster or server into inventory tables.

use std::collections::BTreeMap;
use std::net::IpAddr;

use serde::Deserialize;

use crate::inventory::value::address::Cidr;
use crate::inventory::value::major::Major;

/// Parameters that must not be set in `[postgres.parameters]`.
const MANAGED_PARAMETERS: [&str; 15] = [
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
    "stats_temp_directory",
    "synchronous_standby_names",
    "unix_socket_directories",
    "restore_command",
    "wal_log_hints",
];
const MANAGED_PREFIXES: [&str; 4] = ["archive_", "lc_", "recovery_", "ssl"];
const PASSWORD_METHODS: [&str; 3] = ["scram-sha-256", "md5", "password"];
const UNSUPPORTED: &str = "its authentication is not supported, so these connections are rejected";
const ANY_ADDRESS: &str = "0.0.0.0/0";

/// The configuration of an existing cluster, as reported by its primary.
#[derive(Debug, Clone, Deserialize)]
pub struct ExistingSettings {
    /// The Patroni scope (cluster name), or `None` for a standalone server.
    pub scope: Option<String>,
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
    netmask: Option<IpAddr>,
    method: String,
    options: Option<Vec<String>>,
}

/// The result of a rule for one database and user. It has no table if hacluster's own rules replace it.
#[derive(Default)]
struct Conversion {
    table: String,
    /// The rule and the reason why it loses its meaning.
    warning: Option<String>,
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
        text.push_str("\n# These keys keep the present behavior. After `adopt`, remove them to get hacluster's defaults.\n");
        text.push_str(&format!(
            "tuning = \"off\"\nwatchdog = \"automatic\"\n{}",
            self.replication_settings()
        ));
        let parameters = self.parameters.iter().filter(|(name, _)| is_configurable(name));
        let parameters: String = parameters
            .map(|(name, value)| {
                format!("{} = {}\n", toml_edit::Key::new(name.to_lowercase()), quoted(value))
            })
            .collect();
        let users = self.users.iter().map(User::text);
        let databases = self.databases.iter().map(|database| {
            let owner = if database.owner == "postgres" {
                String::new()
            } else {
                format!("owner = {}\n", quoted(&database.owner))
            };
            format!("\n[[postgres.database]]\nname = {}\n{owner}", quoted(&database.name))
        });
        let rules = self.rules.iter().flat_map(|rule| rule.texts(self));
        let contents: String = users.chain(databases).chain(rules).collect();
        format!("{text}\n[postgres.parameters]\n{parameters}{contents}")
    }

    /// Returns each `pg_hba.conf` rule that the inventory does not carry over, with the reason.
    pub(crate) fn omitted_rules(&self) -> Vec<String> {
        let pairs = self.rules.iter().flat_map(|rule| rule.pairs().map(move |pair| (rule, pair)));
        pairs.filter_map(|(rule, (database, user))| rule.convert(self, database, user).warning).collect()
    }

    /// Returns whether a `[[postgres.hba]]` rule can refer to this database and user.
    fn declares(&self, database: &str, user: &str) -> bool {
        let is_keyword = ["all", "postgres", "sameuser", "samerole"].contains(&database);
        (is_keyword || self.databases.iter().any(|known| known.name == database))
            && (user == "all" || self.users.iter().any(|known| known.name == user.trim_start_matches('+')))
    }

    fn replication_settings(&self) -> String {
        if !self.synchronous {
            return "synchronous = false\n".to_owned();
        }
        let SynchronousOptions { quorum, strict, standbys } = self.synchronous_options;
        format!(
            "synchronous = true\nsynchronous_mode = \"{}\"\nsynchronous_mode_strict = {strict}\n\
             synchronous_node_count = {}\nfast_failover = false\n",
            if quorum { "quorum" } else { "priority" },
            standbys.max(1)
        )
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
    /// Returns one `[[postgres.hba]]` table per database and user of the rule, and a comment for each pair
    /// that does not keep its meaning.
    fn texts(&self, found: &ExistingSettings) -> Vec<String> {
        let text = |(database, user): (&str, &str)| {
            let Conversion { table, warning } = self.convert(found, database, user);
            let comment =
                warning.map(|warning| format!("\n# Not carried over from pg_hba.conf: {warning}\n"));
            comment.unwrap_or_default() + &table
        };
        self.pairs().map(text).collect()
    }

    fn pairs(&self) -> impl Iterator<Item = (&str, &str)> {
        self.databases.iter().flat_map(|database| self.users.iter().map(move |user| (&**database, &**user)))
    }

    fn convert(&self, found: &ExistingSettings, database: &str, user: &str) -> Conversion {
        let (kind, network, method) = (self.r#type.as_str(), self.network(), self.method.as_str());
        // The value of an option can be a password.
        let options =
            self.options.iter().flatten().map(|option| option.split('=').next().unwrap_or_default());
        let options: Vec<&str> = options.collect();
        let warning = |reason: &str| {
            let words = [kind, database, user, &network, method].into_iter().chain(options.iter().copied());
            let words = words.filter(|word| !word.is_empty()).map(|word| word.escape_debug().to_string());
            Some(format!("`{}` ({reason})", words.collect::<Vec<_>>().join(" ")))
        };
        let omit = |reason: &str| Conversion { table: String::new(), warning: warning(reason) };
        let (is_local, is_password) =
            (kind == "local", options.is_empty() && PASSWORD_METHODS.contains(&method));
        let is_kept = options.is_empty() && ["reject", "peer"].contains(&method);
        let is_from_node = is_local || network.starts_with("127.") || network == "::1/128";
        let is_system = database == "replication" || user == "postgres";
        if is_system || (is_from_node && user == "all") {
            let is_replaced = is_password || (is_system && is_kept && method == "peer");
            let reason = "the cluster's own connections need the default rules";
            return if is_replaced { Conversion::default() } else { omit(reason) };
        }
        if let Some(reason) = self.unsupported_part(found, database, user) {
            return omit(reason);
        }
        // Without a table, the default rules would admit the user with only a password.
        let (method, warning) = match method {
            _ if is_password => (None, None),
            _ if is_kept => (Some(method), None),
            "trust" if options.is_empty() => (None, warning("these connections will need a password")),
            _ => (Some("reject"), warning(UNSUPPORTED)),
        };
        let address = if is_local { String::new() } else { format!("address = \"{network}\"\n") };
        let method = method.map_or_default(|method| format!("method = \"{method}\"\n"));
        let (database, user) = (quoted(database), quoted(user));
        let table = format!(
            "\n[[postgres.hba]]\ntype = \"{kind}\"\ndatabase = {database}\nuser = {user}\n{address}{method}"
        );
        Conversion { table, warning }
    }

    fn unsupported_part(&self, found: &ExistingSettings, database: &str, user: &str) -> Option<&'static str> {
        let is_prefix = |mask: IpAddr| matches!(mask, IpAddr::V4(mask) if mask.to_bits().leading_ones() == mask.to_bits().count_ones());
        if self.r#type != "local" && self.network() != ANY_ADDRESS && !self.netmask.is_some_and(is_prefix) {
            return Some("only IPv4 networks are supported");
        }
        if !["local", "host", "hostssl", "hostnossl"].contains(&self.r#type.as_str()) {
            return Some("the connection type is not supported");
        }
        (!found.declares(database, user)).then_some("its user or database is not in the inventory")
    }

    /// Returns the rule's network in CIDR notation, its host name, or an empty string for a local rule.
    fn network(&self) -> String {
        let address = self.address.as_deref().unwrap_or_default();
        match (address.parse(), self.netmask) {
            _ if address == "all" => ANY_ADDRESS.to_owned(),
            (_, Some(IpAddr::V4(mask))) if mask.to_bits().leading_ones() != mask.to_bits().count_ones() => {
                format!("{address} {mask}")
            }
            (Ok(address), Some(IpAddr::V4(mask))) => {
                Cidr::new(address, u8::try_from(mask.to_bits().leading_ones()).unwrap_or(32)).to_string()
            }
            (_, Some(IpAddr::V6(mask))) => format!("{address}/{}", mask.to_bits().leading_ones()),
            _ => address.to_owned(),
        }
    }
}

/// Returns whether an existing server's setting belongs in `[postgres.parameters]`.
pub(crate) fn is_configurable(name: &str) -> bool {
    !MANAGED_PARAMETERS.contains(&name) && !MANAGED_PREFIXES.iter().any(|prefix| name.starts_with(prefix))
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

    fn with_rule(kind: &str, user: &str, address: &str, method: &str) -> ExistingSettings {
        let (address, netmask) =
            address.split_once('/').map_or((address, None), |(ip, mask)| (ip, Some(mask)));
        let mut found: serde_json::Value = serde_json::from_str(DISCOVERY_OUTPUT).unwrap();
        found["rules"] = serde_json::json!([{
            "type": kind, "databases": ["app"], "users": [user], "method": method,
            "address": Some(address).filter(|address| !address.is_empty()), "netmask": netmask,
        }]);
        serde_json::from_value(found).unwrap()
    }

    #[test]
    fn rules_that_cannot_be_carried_over_are_reported() {
        for (found, rule) in [
            (with_rule("host", "app", "fd00::/ffff:ffff::", "md5"), "`host app app fd00::/32 md5`"),
            (with_rule("host", "app", "kiosk.lan", "reject"), "`host app app kiosk.lan reject`"),
            (
                with_rule("host", "app", "10.0.0.5/255.0.0.255", "md5"),
                "`host app app 10.0.0.5 255.0.0.255 md5`",
            ),
            (with_rule("host", "postgres", "all", "cert"), "`host app postgres 0.0.0.0/0 cert`"),
            (with_rule("host", "all", "127.0.0.0/255.0.0.0", "trust"), "`host app all 127.0.0.0/8 trust`"),
            (with_rule("local", "all", "", "reject"), "`local app all reject`"),
            (with_rule("local", "nobody", "", "peer"), "`local app nobody peer`"),
            (with_rule("local", "all", "", "peer"), "`local app all peer`"),
            (with_rule("host", "postgres", "all", "reject"), "`host app postgres 0.0.0.0/0 reject`"),
        ] {
            let (omitted, text) = (found.omitted_rules(), found.text());
            assert!(omitted.len() == 1 && omitted[0].starts_with(rule), "{rule}: {omitted:?}");
            assert!(text.contains(rule) && !text.contains("[[postgres.hba]]"), "{text}");
        }
    }

    #[test]
    fn a_rule_that_requires_more_than_a_password_rejects() {
        for (method, option, ending) in [
            ("scram-sha-256", Some("clientcert=verify-full"), "method = \"reject\"\n"),
            ("ldap", Some("ldapbindpasswd=hidden"), "method = \"reject\"\n"),
            ("pam", None, "method = \"reject\"\n"),
            ("trust", None, "address = \"10.0.0.0/8\"\n"),
        ] {
            let mut found = with_rule("hostssl", "app", "10.0.0.0/255.0.0.0", method);
            found.rules[0].options = option.map(|option| vec![option.to_owned()]);
            let (warnings, text) = (found.omitted_rules(), found.text());
            assert!(warnings.len() == 1 && text.contains(&warnings[0]), "{method}: {warnings:?}");
            assert!(text.ends_with(ending) && !text.contains("hidden"), "{text}");
        }
    }

    #[test]
    fn local_and_loopback_rules_of_a_user_are_kept() {
        for (found, ending) in [
            (with_rule("local", "app", "", "reject"), "user = \"app\"\nmethod = \"reject\"\n"),
            (with_rule("local", "app", "", "peer"), "user = \"app\"\nmethod = \"peer\"\n"),
            (
                with_rule("host", "app", "127.0.0.1/255.255.255.255", "reject"),
                "1/32\"\nmethod = \"reject\"\n",
            ),
        ] {
            assert!(found.text().ends_with(ending) && found.omitted_rules().is_empty(), "{}", found.text());
        }
    }

    #[test]
    fn existing_cluster_keeps_its_behavior() {
        let found: ExistingSettings = serde_json::from_str(DISCOVERY_OUTPUT).unwrap();
        insta::assert_snapshot!(found.text().split_once("\n[postgres.parameters]").unwrap().0, @r#"
        data = "/var/lib/postgresql/17/main"
        max_connections = 150

        # These keys keep the present behavior. After `adopt`, remove them to get hacluster's defaults.
        tuning = "off"
        watchdog = "automatic"
        synchronous = false
        "#);
    }

    #[test]
    fn existing_cluster_converts_to_tables() {
        let found: ExistingSettings = serde_json::from_str(DISCOVERY_OUTPUT).unwrap();
        insta::assert_snapshot!(found.text().split_once("[postgres.parameters]\n").unwrap().1, @r#"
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
