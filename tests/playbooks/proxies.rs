//! Tests of the files and inventory rules of `PgBouncer`, `HAProxy`, Redis and Sentinel.

use hacluster::component::postgres::user::PostgresUser;
use hacluster::inventory;
use hacluster::playbook::resource::OnChange;

use super::{Cluster, DEBIAN_12, example_inventory, set_os};

const INI: &str = "node1/file:/etc/pgbouncer/pgbouncer.ini";
const DROP_IN: &str = "node1/file:/etc/systemd/system/pgbouncer.service.d/hacluster.conf";
const HAPROXY: &str = "node1/file:/etc/haproxy/haproxy.cfg";

const OBJECTS: &str = r#"
[[postgres.user]]
name = "app"
[[postgres.user]]
name = "readers"
login = false
[[postgres.user]]
name = "analysts"
login = false
member_of = ["readers"]
[[postgres.user]]
name = "reports"
member_of = ["analysts"]
connection_limit = 5
[[postgres.database]]
name = "shop"
owner = "app"
"#;

/// Returns the lab's inventory with all four services, followed by `more`.
fn inventory_text(more: &str) -> String {
    let text = example_inventory("lab.toml").source().text.clone();
    let enable =
        |text: String, name| text.replace(&format!("[{name}]\nenabled = false"), &format!("[{name}]"));
    let text = ["pgbouncer", "haproxy", "sentinel"].into_iter().fold(text, enable);
    let redis = "[redis]\nhosts = [\"node1\", \"node2\", \"node3\"]\npersistence = \"cache\"";
    text.replace("[redis]\nhosts       = [\"node1\"]\npersistence = \"cache\"", redis) + OBJECTS + more
}

fn cluster_from(text: &str) -> Cluster {
    let parsed = inventory::parse("lab.toml", text.as_bytes());
    Cluster::from_inventory(parsed.unwrap_or_else(|problems| panic!("{problems}")))
}

fn cluster(more: &str) -> Cluster {
    cluster_from(&inventory_text(more))
}

fn has_warning(text: &str, code: &str) -> bool {
    cluster_from(text).inventory.warnings().iter().any(|warning| warning.code == code)
}

fn rule(database: &str, user: &str, address: &str, method: &str) -> String {
    format!(
        "[[postgres.hba]]\ndatabase = '{database}'\nuser = '{user}'\naddress = '{address}'\nmethod = '{method}'\n"
    )
}

fn assert_lines(text: &str, lines: &[&str]) {
    for line in lines {
        assert!(text.lines().any(|own| own.trim() == *line), "no line {line:?} in:\n{text}");
    }
}

#[test]
fn pgbouncer_has_the_verifier_of_the_role_and_no_password() {
    let cluster = cluster("");
    let users = cluster.file_text("node1/file:/etc/pgbouncer/userlist.txt");
    let role = cluster
        .resolved_kind("cluster/postgres_user:app", |_| ())
        .downcast::<PostgresUser>()
        .unwrap()
        .clone();
    assert_lines(&users, &[&format!("\"app\" \"{}\"", role.verifier.as_ref().unwrap().expose())]);
    assert!(!users.contains("(postgres-"), "{users}");
}

#[test]
fn pgbouncer_has_the_access_rules_with_roles_expanded() {
    let rules = rule("all", "+readers", "192.168.15.1/32", "reject")
        + &rule("samerole", "reports", "10.1.0.0/16", "scram-sha-256")
        + &rule("shop", "all", "10.2.0.0/16", "cert");
    let cluster = cluster(&rules);
    let text = cluster.file_text("node1/file:/etc/pgbouncer/pg_hba.conf");
    let expected = [
        r#"local hacluster_password_change "app","reports" scram-sha-256"#,
        r#"hostssl all "reports" 192.168.15.1/32 reject"#,
        r#"hostssl "reports","analysts","readers" "reports" 10.1.0.0/16 scram-sha-256"#,
        r#"hostssl "shop" "app","reports" 10.2.0.0/16 reject"#,
        r#"local all "app","reports" scram-sha-256"#,
        r#"hostssl all "app","reports" 192.168.15.0/24 scram-sha-256"#,
        r#"hostssl all "app","reports" 127.0.0.1/32 scram-sha-256"#,
    ];
    assert_eq!(text.lines().skip(1).collect::<Vec<_>>(), expected);
    assert_lines(&cluster.file_text(INI), &["auth_type = hba"]);
}

fn with_read_pools(more: &str) -> String {
    inventory_text(more).replace("[pgbouncer]", "[pgbouncer]\nread_pools = true")
}

#[test]
fn a_read_pool_has_the_settings_and_access_rules_of_its_database() {
    let more = rule("shop", "reports", "10.1.0.0/16", "reject")
        + &rule("sameuser", "all", "10.2.0.0/16", "scram-sha-256")
        + "[[postgres.user]]\nname = 'shop'\n[[postgres.user]]\nname = 'shop_read'\n"
        + "[pgbouncer.databases.shop]\npool_size = 7\n";
    let cluster = cluster_from(&with_read_pools(&more));
    let ini = |os| cluster.file_text_with_facts(INI, |facts| set_os(&mut facts.identity, os));
    assert_lines(&ini(DEBIAN_12), &["shop_read = host=127.0.0.1 port=5001 dbname=shop pool_size=7"]);
    assert!(ini(super::DEBIAN_13).contains(" server_lifetime=60"));
    let rules = cluster.file_text("node1/file:/etc/pgbouncer/pg_hba.conf");
    let expected = [
        r#"hostssl "shop","shop_read" "reports" 10.1.0.0/16 reject"#,
        r#"hostssl "shop","shop_read" "shop" 10.2.0.0/16 scram-sha-256"#,
    ];
    assert_lines(&rules, &expected);
    assert!(!rules.contains(r#""shop_read" 10.2.0.0/16"#) && !rules.contains("sameuser"), "{rules}");
    assert!(has_warning(&with_read_pools(""), "HAC-W105"));
}

#[test]
fn read_pools_require_haproxy_and_usable_names() {
    let database = |name: &str| with_read_pools(&format!("[[postgres.database]]\nname = '{name}'\n"));
    let without_haproxy = with_read_pools("").replace("[haproxy]", "[haproxy]\nhosts = ['node1']");
    for text in [without_haproxy, database("shop_read"), database("my shop"), database(&"a".repeat(59))] {
        let problems = inventory::parse("lab.toml", text.as_bytes()).unwrap_err();
        assert!(problems.0.iter().any(|problem| problem.code == "HAC-E098"), "{problems}");
    }
}

#[test]
fn haproxy_filters_addresses_and_other_rules_cause_a_warning() {
    let everyone = rule("all", "all", "192.168.15.1/32", "reject");
    let text = cluster(&everyone).file_text(HAPROXY);
    assert_eq!(text.matches("connection reject if { src 192.168.15.1/32 }").count(), 2, "{text}");
    let one_user = rule("all", "app", "192.168.15.1/32", "reject");
    for (rule, is_bypassed) in [
        (everyone, false),
        (one_user.clone(), true),
        (rule("all", "app", "0.0.0.0/0", "reject"), false),
        (rule("shop", "app", "10.1.0.0/16", "scram-sha-256"), true),
        (rule("shop", "app", "192.168.15.7/32", "scram-sha-256"), false),
    ] {
        let text = inventory_text(&rule).replace("[haproxy]", "[haproxy]\nallow = ['0.0.0.0/0']");
        assert_eq!(has_warning(&text, "HAC-W138"), is_bypassed, "{rule}");
    }
    let narrowed = inventory_text(&one_user).replace("[haproxy]", "[haproxy]\nallow = ['192.168.15.64/26']");
    assert!(!has_warning(&narrowed, "HAC-W138"));
}

#[test]
fn read_port_requires_a_streaming_replica_with_little_lag() {
    let text =
        cluster("").file_text_with_facts(HAPROXY, |facts| set_os(&mut facts.identity, super::DEBIAN_13));
    let expected = [
        "http-check send meth GET uri /replica?lag=16777216",
        "http-check expect rstring replication_state.:..streaming",
    ];
    assert_lines(&text, &expected);
}

#[test]
fn only_startup_settings_restart_a_service() {
    let before = cluster("");
    let action = |id: &str| before.resources.iter().find(|resource| resource.id == id).unwrap().notifies[0].1;
    for path in
        ["pgbouncer/userlist.txt", "pgbouncer/pgbouncer.ini", "redis/users.acl", "redis/sentinel-users.acl"]
    {
        assert_eq!(action(&format!("node1/file:/etc/{path}")), OnChange::Reload, "{path}");
    }
    assert_eq!(action(DROP_IN), OnChange::Restart);
    for (line, restarts) in [
        ("default_pool_size = 5", false),
        ("max_client_conn = 5000", false),
        ("port = 6433", true),
        ("parameters = { pkt_buf = 8192 }", true),
    ] {
        let after = cluster_from(&inventory_text("").replace("[pgbouncer]", &format!("[pgbouncer]\n{line}")));
        assert_eq!(after.file_text(DROP_IN) != before.file_text(DROP_IN), restarts, "{line}");
    }
}

#[test]
fn startup_options_are_not_ignored() {
    let cluster = cluster("");
    let tracked = "track_extra_parameters = IntervalStyle,default_transaction_read_only,extra_float_digits";
    assert_lines(&cluster.file_text(INI), &[tracked]);
    assert!(!cluster.file_text(INI).contains("ignore_startup_parameters"));
    let old = cluster.file_text_with_facts(INI, |facts| set_os(&mut facts.identity, DEBIAN_12));
    assert_lines(&old, &["ignore_startup_parameters = extra_float_digits"]);
    assert!(!old.contains("track_extra_parameters") && !old.contains("max_prepared_statements"), "{old}");
}

#[test]
fn capacity_counts_every_instance_and_pool() {
    let second = "[[postgres.database]]\nname = 'blog'\nowner = 'app'\n";
    for (more, is_exceeded) in [
        (String::new(), false),
        (second.to_owned(), true),
        (format!("{second}[pgbouncer.users.app]\nmax_user_connections = 20"), false),
        ("[pgbouncer.databases.shop]\npool_size = 30".to_owned(), true),
    ] {
        assert_eq!(has_warning(&inventory_text(&more), "HAC-W105"), is_exceeded, "{more}");
    }
}

#[test]
fn parameters_reach_the_configuration_files() {
    let cluster = cluster(
        "[pgbouncer.parameters]\nquery_wait_timeout = 5\nlog_stats = false
        [pgbouncer.databases.shop]\npool_size = 7\n[pgbouncer.users.app]\npool_mode = 'session'
        [haproxy.parameters]\n'timeout client' = '8h'
        [redis.parameters]\nactivedefrag = true\nnotify-keyspace-events = ''
        [sentinel.parameters]\nparallel-syncs = 2\n",
    );
    let shop = "shop = host=192.168.15.200 port=5432 pool_size=7";
    let ini = ["query_wait_timeout = 5", "log_stats = 0", shop, "app = pool_mode=session", "reports ="];
    assert_lines(&cluster.file_text(INI), &ini);
    assert_lines(&cluster.file_text(HAPROXY), &["timeout client 8h", "timeout server 24d"]);
    let redis = cluster.file_text("node1/file:/etc/redis/redis.conf");
    assert_lines(&redis, &["activedefrag yes", "notify-keyspace-events \"\""]);
    assert_lines(
        &cluster.file_text("node1/file:/etc/redis/sentinel.conf"),
        &["sentinel parallel-syncs cold 2"],
    );
}

#[test]
fn invalid_parameters_are_rejected() {
    for (table, line, code) in [
        ("pgbouncer.parameters", "query_timout = 1", "HAC-E078"),
        ("pgbouncer.parameters", "query_timeout = '1m'", "HAC-E078"),
        ("pgbouncer.parameters", "auth_type = 'trust'", "HAC-E078"),
        ("pgbouncer.parameters", "track_extra_parameters = 'search_path'", "HAC-E078"),
        ("pgbouncer.databases.shop", "pool_mode = 'session host=x'", "HAC-E078"),
        ("pgbouncer.databases.shpo", "pool_size = 1", "HAC-E043"),
        ("pgbouncer.users.readers", "pool_size = 1", "HAC-E078"),
        ("haproxy.parameters", "'timeout client' = 30", "HAC-E078"),
        ("redis.parameters", "maxmemory = '1gb'", "HAC-E078"),
        ("sentinel.parameters", "parallel-syncs = -1", "HAC-E078"),
    ] {
        let text = inventory_text(&format!("[{table}]\n{line}\n"));
        let problems =
            inventory::parse("lab.toml", text.as_bytes()).err().unwrap_or_else(|| panic!("{line}"));
        assert!(problems.0.iter().any(|problem| problem.code == code), "{line}: {problems}");
    }
}

#[test]
fn a_redis_standby_requires_two_nodes_and_persistence() {
    let lab = example_inventory("lab.toml").source().text.clone();
    let with = |keys: &str| {
        lab.replace(
            "[redis]\nhosts       = [\"node1\"]\npersistence = \"cache\"",
            &format!("[redis]\nstandby = true\n{keys}"),
        )
    };
    assert!(!has_warning(&with("hosts = ['node1', 'node2']\npersistence = '1s'"), "HAC-W106"));
    for keys in
        ["persistence = '1s'", "hosts = ['node1', 'node2']", "hosts = ['@patroni']\npersistence = '1s'"]
    {
        let problems = inventory::parse("lab.toml", with(keys).as_bytes()).unwrap_err();
        assert_eq!(problems.0[0].code, "HAC-E098", "{keys}");
    }
}

#[test]
fn a_witness_runs_only_sentinel_and_a_pair_writes_without_a_replica() {
    const REDIS: &str = "node1/file:/etc/redis/redis.conf";
    let text = inventory_text("")
        .replace("\"node2\", \"node3\"]\npersistence", "\"node2\"]\npersistence")
        .replace("[sentinel]", "[sentinel]\nhosts = ['@redis', 'node3']");
    let pair = cluster_from(&text);
    let has = |id: &str| pair.resources.iter().any(|resource| resource.id == id);
    assert!(has("node3/unit:redis-sentinel.service") && has("node3/certificate:/etc/redis/redis.crt"));
    assert!(has("node2/unit:redis-server.service") && !has("node3/unit:redis-server.service"));
    assert_lines(&pair.file_text(REDIS), &["min-replicas-to-write 0"]);
    assert_lines(&cluster("").file_text(REDIS), &["min-replicas-to-write 1"]);
}
