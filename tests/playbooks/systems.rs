//! Tests of how each operating system affects an inventory: version-dependent settings, package
//! names, errors and warnings.

use std::collections::BTreeMap;

use hacluster::base::problem::Problem;
use hacluster::base::span::Source;
use hacluster::component::postgres::systems::SystemCompatibility;
use hacluster::facts::services::postgres::{PostgresFacts, ServerRole};
use hacluster::facts::{Fact, Facts, PackageFact};
use hacluster::playbook;
use hacluster::playbook::expand::{Resource, expand};

use super::{Cluster, DEBIAN_12, DEBIAN_13, UBUNTU_2404, lab_with, set_os};

type System = (&'static str, &'static str, &'static str);

/// Returns facts for each host of the cluster, with the operating system that `system` selects.
fn host_facts(cluster: &Cluster, system: impl Fn(&str) -> System) -> BTreeMap<String, Facts> {
    let facts = cluster.inventory.hosts().into_iter().map(|host| {
        let mut facts = Facts::default();
        set_os(&mut facts.identity, system(&host.name));
        (host.name, facts)
    });
    facts.collect()
}

/// Returns the errors and warnings about the hosts' operating systems as text.
fn diagnostics(cluster: &Cluster, facts: &BTreeMap<String, Facts>) -> String {
    let hosts = cluster.inventory.hosts();
    let systems = SystemCompatibility { inventory: &cluster.inventory, hosts: &hosts, facts };
    let help = |problem: &Problem| {
        let text = problem.to_string();
        let (_, shown) = text.split_once("lab.toml").unwrap();
        format!("lab.toml{shown}\n  {}", problem.help.as_deref().unwrap())
    };
    let problems: Vec<String> = systems.errors().iter().map(help).collect();
    problems.into_iter().chain(systems.warnings()).collect::<Vec<_>>().join("\n")
}

/// Returns the lab's cluster, adjusted so that Debian 12's own packages are sufficient.
fn postgres_15_cluster() -> Cluster {
    lab_with("version = 17\npreset  = \"fast\"\n\n[timescaledb]\nhosts = [\"node1\"]\n", "version = 15\n")
}

#[test]
fn debian_13_supports_the_whole_lab_inventory() {
    let cluster = Cluster::lab();
    assert_eq!(diagnostics(&cluster, &host_facts(&cluster, |_| DEBIAN_13)), "");
}

#[test]
fn unavailable_packages_are_rejected_with_a_hint() {
    let cluster = Cluster::lab();
    let mixed = host_facts(&cluster, |host| match host {
        "node1" | "node2" => DEBIAN_12,
        "node3" => UBUNTU_2404,
        _ => DEBIAN_13,
    });
    insta::assert_snapshot!(diagnostics(&cluster, &mixed), @r#"
    lab.toml:48:11: error[HAC-E056]: `postgres.version` is 17, but Debian 12 (node1, node2) provides PostgreSQL 15
      set version = 15, or packages = "pgdg" to use the PostgreSQL project's repository
    lab.toml:48:11: error[HAC-E056]: `postgres.version` is 17, but Ubuntu 24.04 (node3) provides PostgreSQL 16
      set version = 16, or packages = "pgdg" to use the PostgreSQL project's repository
    lab.toml:51:1: error[HAC-E056]: TimescaleDB is enabled on node1, but Debian 12 has no package for it
      remove [timescaledb] and the timescaledb extension, or set packages = "pgdg" in [postgres]
    Patroni 3.0 (node1, node2) does not support failover_priority, which was added in 3.2: any of the most up-to-date replicas can be promoted, including the NAS
    Patroni 3.0, 3.2 (node1, node2, node3) does not support member_slots_ttl, which was added in 4.0: a replica that is offline during a failover may have to be reinitialized, unless [backup] archives the WAL
    "#);
}

#[test]
fn timescaledb_is_refused_on_ubuntu_unless_it_is_installed() {
    let is_refused = |cluster: &Cluster, package: Option<Fact<PackageFact>>| {
        let mut facts = host_facts(cluster, |_| UBUNTU_2404);
        let node1 = facts.get_mut("node1").unwrap();
        node1.packages.extend(package.map(|fact| ("postgresql-16-timescaledb".to_owned(), fact)));
        diagnostics(cluster, &facts).contains("TimescaleDB is enabled on node1, but Ubuntu 24.04")
    };
    let installed = PackageFact { version: "2.19.3".into(), status: "ii".into(), unpacked_at: None };
    assert!(is_refused(&Cluster::lab(), None));
    assert!(!is_refused(&Cluster::lab(), Some(Fact::Present(installed))));
    assert!(!is_refused(&postgres_15_cluster(), None));
    assert!(is_refused(&postgres_15_cluster(), Some(Fact::Absent)), "as an extension of the cluster");
}

#[test]
fn an_installed_major_version_need_not_be_in_the_archive() {
    let cluster = postgres_15_cluster();
    let mut facts = host_facts(&cluster, |_| UBUNTU_2404);
    assert!(diagnostics(&cluster, &facts).contains("HAC-E056"));
    for host in facts.values_mut() {
        let row =
            PackageFact { version: "15.8-1.pgdg24.04+1".into(), status: "ii".into(), unpacked_at: None };
        host.packages.insert("postgresql-15".to_owned(), Fact::Present(row));
    }
    assert!(!diagnostics(&cluster, &facts).contains("HAC-E056"));
}

#[test]
fn features_missing_from_an_old_patroni_are_reported() {
    let cluster = postgres_15_cluster();
    insta::assert_snapshot!(diagnostics(&cluster, &host_facts(&cluster, |_| DEBIAN_12)), @"
    Patroni 3.0 (node1, node2, node3, nas) does not support failover_priority, which was added in 3.2: any of the most up-to-date replicas can be promoted, including the NAS
    Patroni 3.0 (node1, node2, node3, nas) does not support member_slots_ttl, which was added in 4.0: a replica that is offline during a failover may have to be reinitialized, unless [backup] archives the WAL
    ");
}

#[test]
fn mixed_systems_cause_a_warning_before_postgresql_17() {
    let text = |version: &str| {
        let cluster = lab_with("version = 17", &format!("version = {version}\npackages = \"pgdg\""));
        diagnostics(&cluster, &host_facts(&cluster, |host| if host == "nas" { DEBIAN_13 } else { DEBIAN_12 }))
    };
    insta::assert_snapshot!(text("16"), @"the nodes run different operating systems (Debian 12, Debian 13), and PostgreSQL 16 uses the system's collation: indexes may be corrupt after a failover; use one operating system, or PostgreSQL 17 or later");
    assert_eq!(text("17"), "");
}

#[test]
fn mixed_systems_cause_a_warning_for_a_database_with_a_system_locale() {
    let text = |key: &str, actual: Option<serde_json::Value>| {
        let database = format!("[[postgres.database]]\nname = \"library\"\n{key}\n\n[timescaledb]");
        let cluster = lab_with("\n\n[timescaledb]", &format!("\npackages = \"pgdg\"\n\n{database}"));
        let mut facts = host_facts(&cluster, |host| if host == "nas" { DEBIAN_13 } else { DEBIAN_12 });
        let databases =
            actual.map(|row| ("library".to_owned(), Fact::Present(serde_json::from_value(row).unwrap())));
        let primary = PostgresFacts {
            server_role: Fact::Present(ServerRole::Primary),
            databases: databases.into_iter().collect(),
            roles: BTreeMap::new(),
            extensions: BTreeMap::new(),
            schemas: BTreeMap::new(),
            session_defaults: BTreeMap::new(),
            grants: BTreeMap::new(),
            ownership: BTreeMap::new(),
            runtime_config: None,
            elevated_privileges: None,
        };
        facts.get_mut("node2").unwrap().services.postgres.insert("5432".to_owned(), primary);
        diagnostics(&cluster, &facts)
    };
    let warning = text("icu_locale = \"de-DE\"", None);
    insta::assert_snapshot!(warning, @"the nodes run different operating systems (Debian 12, Debian 13), and the locale of library uses the system's collation: indexes may be corrupt after a failover; use one operating system");
    assert_eq!(text("locale = \"en_US.UTF-8\"", None), warning);
    assert_eq!(text("locale = \"C\"", None), "");
    assert_eq!(text("", None), "");

    let mut actual =
        serde_json::json!({ "owner": "app", "connection_limit": -1, "lc_collate": "en_US.UTF-8" });
    assert_eq!(text("", Some(actual.clone())), warning, "an imported database keeps its locale");
    actual["builtin_locale"] = "C.UTF-8".into();
    assert_eq!(text("", Some(actual)), "");
}

#[test]
fn an_unknown_system_is_reported_but_not_rejected() {
    let cluster = Cluster::lab();
    let unknown_os = host_facts(&cluster, |host| if host == "nas" { ("devuan", "6", "") } else { DEBIAN_13 });
    insta::assert_snapshot!(diagnostics(&cluster, &unknown_os), @"the package versions of these operating systems are unknown until installation: nas (Devuan 6)");
    let cluster = lab_with("version = 17", "version = 17\npackages = \"pgdg\"");
    insta::assert_snapshot!(diagnostics(&cluster, &unknown_os), @r#"
    lab.toml:49:12: error[HAC-E056]: `postgres.packages` is "pgdg", but nas does not report which release of devuan it runs
      PGDG packages exist for Debian and Ubuntu, and are selected by VERSION_CODENAME in /etc/os-release
    "#);
}

#[test]
fn an_old_patroni_gets_no_tag_it_does_not_know() {
    let tags = |cluster: &Cluster, host: &str, system| {
        let id = format!("{host}/file:/etc/patroni/config.yml");
        let text = cluster.file_text_with_facts(&id, |facts| set_os(&mut facts.identity, system));
        text.split_once("tags:\n").unwrap().1.to_owned()
    };
    let never = lab_with("etcd_members = 2", "etcd_members = 2\nfailover_priority = 0");
    insta::assert_snapshot!(tags(&Cluster::lab(), "nas", DEBIAN_12), @"
    clonefrom: true
    noloadbalance: true
    ");
    insta::assert_snapshot!(tags(&never, "nas", DEBIAN_12), @"
    nofailover: true
    clonefrom: true
    noloadbalance: true
    ");
    insta::assert_snapshot!(tags(&never, "nas", UBUNTU_2404), @"
    # Among replicas at the same WAL position, the one with the highest priority is promoted.
    failover_priority: 0
    clonefrom: true
    noloadbalance: true
    ");
    let before_17 = postgres_15_cluster()
        .file_text_with_facts("node1/file:/etc/patroni/config.yml", |f| set_os(&mut f.identity, DEBIAN_12));
    assert!(
        !before_17.contains("locale-provider") && before_17.contains("bin_dir: /usr/lib/postgresql/15/bin\n")
    );
}

const BY_SYSTEM: &str = r#"
[playbook]
name  = "time"
title = "another name on every system"
on    = "base"

[[step]]
name    = "packages"
package = { debian12 = ["ntp", "tool-{{ cluster.name }}"], ubuntu2404 = ["ntpsec"], default = ["ntpsec", "tool-{{ cluster.name }}"] }

[[step]]
name    = "more"
package = { debian13 = ["ntp"] }
"#;

#[test]
fn packages_by_system_are_one_list_until_the_system_is_known() {
    let cluster = Cluster::lab();
    let playbooks = [playbook::parse(&Source::new("time.toml", BY_SYSTEM)).unwrap()];
    let resources = expand(&playbooks, &cluster.inventory.context(), &cluster.renderer).unwrap();
    let of_node1 = |concerns: &dyn Fn(&Resource) -> bool| -> Vec<String> {
        let found = resources.iter().filter(|r| r.id.starts_with("node1/")).filter(|r| concerns(r));
        found.map(|r| r.id.trim_start_matches("node1/package:").to_owned()).collect()
    };
    assert_eq!(of_node1(&|_| true), ["ntp", "tool-cold", "ntpsec"]);
    let on = |system| {
        let mut facts = Facts::default();
        set_os(&mut facts.identity, system);
        of_node1(&|r| r.kind.manage().applies_to_host(&facts))
    };
    assert_eq!(on(DEBIAN_12), ["ntp", "tool-cold"]);
    assert_eq!(on(DEBIAN_13), ["ntp", "tool-cold", "ntpsec"]);
    assert_eq!(on(UBUNTU_2404), ["ntpsec"]);
    assert_eq!(on(("devuan", "6", "")), ["tool-cold", "ntpsec"]);
}

#[test]
fn a_misspelled_system_is_reported() {
    let text = BY_SYSTEM.replace("ubuntu2404", "ubuntu24");
    let problems = playbook::parse(&Source::new("time.toml", &text)).unwrap_err();
    insta::assert_snapshot!(problems.to_string(), @r#"time.toml:7:1: error[HAC-E091]: step "packages" lists packages for the unknown operating system "ubuntu24""#);
    assert_eq!(
        problems.0[0].help.as_deref(),
        Some("use one of debian12, debian13, ubuntu2404, or `default` for all others")
    );
}

#[test]
fn quorum_mode_is_refused_before_patroni_4() {
    let text = postgres_15_cluster()
        .inventory
        .source()
        .text
        .replace("[truenas]", "[truenas]\nfailover_priority = 0");
    let text = text.replace("synchronous = false", "synchronous_mode = \"quorum\"");
    let cluster = Cluster::from_inventory(hacluster::inventory::parse("lab.toml", text.as_bytes()).unwrap());
    let refusal = "quorum mode requires Patroni 4.0";
    assert!(diagnostics(&cluster, &host_facts(&cluster, |_| DEBIAN_12)).contains(refusal));
    assert!(!diagnostics(&cluster, &host_facts(&cluster, |_| DEBIAN_13)).contains(refusal));
}

/// Returns the diagnostics about pgBackRest for a repository on the NAS. Each of the other nodes has
/// the `installed` version, and the NAS has none yet.
fn pgbackrest_diagnostics(repository: &str, system: System, installed: Option<&str>) -> String {
    let cluster = lab_with(
        "[backup]\nenabled = false",
        &format!("[backup]\nhost = \"nas\"\nrepository = \"{repository}\""),
    );
    let mut facts = host_facts(&cluster, |_| system);
    for (name, host) in &mut facts {
        let package = installed.filter(|_| name != "nas").map_or(Fact::Absent, |version| {
            Fact::Present(PackageFact { version: version.into(), status: "ii".into(), unpacked_at: None })
        });
        host.packages.insert("pgbackrest".to_owned(), package);
    }
    diagnostics(&cluster, &facts).lines().filter(|line| line.contains("pgBackRest")).collect()
}

#[test]
fn different_versions_of_pgbackrest_are_reported_for_a_tls_repository() {
    let newer = Some("2.59.1-1.pgdg13+1");
    let warning = pgbackrest_diagnostics("tls", DEBIAN_13, newer);
    assert!(warning.contains("2.55.1 on nas and 2.59.1 on node1, node2, node3"), "{warning}");
    assert_eq!(pgbackrest_diagnostics("tls", DEBIAN_13, Some("2.55.1-1+b1")), "");
    assert_eq!(pgbackrest_diagnostics("sftp", DEBIAN_13, newer), "");
}

#[test]
fn an_sftp_repository_is_rejected_on_debian_12() {
    let error = pgbackrest_diagnostics("sftp", DEBIAN_12, None);
    assert!(error.contains("HAC-E056") && error.contains("2.45 on node1"), "{error}");
    assert_eq!(pgbackrest_diagnostics("sftp", UBUNTU_2404, None), "");
    assert_eq!(pgbackrest_diagnostics("tls", DEBIAN_12, None), "");
}
