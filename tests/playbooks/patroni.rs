//! Tests of Patroni's configuration, both on each host and in etcd.

mod dcs;
mod fast_failover;
mod may_lead;
mod switchover;

use hacluster::playbook::expand::Resource;

use super::{Cluster, lab_with};

#[test]
#[expect(clippy::too_many_lines, reason = "one file, shown whole")]
fn patroni_settings_of_a_node_match_the_snapshot() {
    let text = Cluster::lab().file_text("node1/file:/etc/patroni/config.yml");
    // Mask the digest in `keyfile_password`, because it depends on the CA, which differs in every test run.
    let digest = text.lines().find_map(|line| line.strip_prefix("  keyfile_password: ")).unwrap();
    insta::assert_snapshot!(text.replace(digest, "(digest)"), @r#"
    # Managed by hacluster. Patroni rereads this file on reload and never modifies it.
    scope: "cold"
    namespace: /hac/
    name: "node1"

    etcd3:
      hosts: ["192.168.15.101:2479", "192.168.15.102:2479", "192.168.15.103:2479", "192.168.15.50:2479", "192.168.15.50:2489"]
      protocol: https
      cacert: /etc/patroni/tls/ca.crt
      cert: /etc/patroni/tls/patroni.crt
      key: /etc/patroni/tls/patroni.key
      username: patroni
      password: "(etcd.patroni)"

    restapi:
      listen: 0.0.0.0:8008
      connect_address: 192.168.15.101:8008
      certfile: /etc/patroni/tls/patroni.crt
      keyfile: /etc/patroni/tls/patroni.key
      cafile: /etc/patroni/tls/ca.crt
      # The key has no password. This is a hash of the CA: a reload rereads cafile only if a TLS setting changed.
      keyfile_password: (digest)
      # Requests that change state need a client certificate and the password. Read-only requests need neither.
      verify_client: optional
      authentication:
        username: patroni
        password: "(patroni.rest)"

    ctl:
      cacert: /etc/patroni/tls/ca.crt
      certfile: /etc/patroni/tls/patroni.crt
      keyfile: /etc/patroni/tls/patroni.key

    bootstrap:
      # Used only to initialize the cluster. Afterwards, Patroni reads these settings from etcd.
      dcs:
        {
          "ttl": 20,
          "loop_wait": 5,
          "retry_timeout": 5,
          "maximum_lag_on_failover": 33554432,
          "check_timeline": true,
          "failsafe_mode": true,
          "primary_start_timeout": 30,
          "synchronous_mode": false,
          "slots": {
            "node1": {"type": "physical", "managed_by": "hacluster"},
            "node2": {"type": "physical", "managed_by": "hacluster"},
            "node3": {"type": "physical", "managed_by": "hacluster"},
            "nas": {"type": "physical", "managed_by": "hacluster"}
          },
          "ignore_slots": [{"type": "logical"}],
          "postgresql": {
            "use_pg_rewind": true,
            "use_slots": true,
            "remove_data_directory_on_rewind_failure": false,
            "remove_data_directory_on_diverged_timelines": false,
            "pg_hba": [
              "local all postgres peer",
              "local replication replicator scram-sha-256",
              "hostssl replication replicator 127.0.0.1/32 scram-sha-256",
              "hostssl replication replicator 192.168.15.0/24 scram-sha-256",
              "hostssl postgres postgres,rewind_user 192.168.15.0/24 scram-sha-256",
              "local all all scram-sha-256",
              "hostssl all all 192.168.15.0/24 scram-sha-256",
              "hostssl all all 127.0.0.1/32 scram-sha-256"
            ],
            "parameters": {
              "max_connections": 100,
              "max_replication_slots": 12,
              "max_slot_wal_keep_size": "4GB",
              "max_wal_senders": 12,
              "password_encryption": "scram-sha-256",
              "shared_preload_libraries": "",
              "wal_keep_size": "256MB",
              "wal_level": "replica",
              "wal_log_hints": "on",
              "wal_receiver_timeout": "10s",
              "wal_retrieve_retry_interval": "1s",
              "wal_sender_timeout": "10s"
            }
          }
        }
      initdb:
        - encoding: UTF8
        - data-checksums
        - locale-provider: builtin
        - builtin-locale: C.UTF-8
        - locale: C.UTF-8
        - auth-local: peer
        - auth-host: scram-sha-256

    postgresql:
      callbacks: {on_role_change: /etc/patroni/role-changed, on_start: /etc/patroni/role-changed, on_stop: /etc/patroni/role-changed}
      before_stop: /etc/patroni/switchover before-stop
      pre_promote: /etc/patroni/may-lead
      listen: 0.0.0.0:5432
      connect_address: 192.168.15.101:5432
      use_unix_socket: true
      use_unix_socket_repl: false
      data_dir: "/var/lib/postgresql/17/cold"
      bin_dir: /usr/lib/postgresql/17/bin
      pgpass: /var/lib/postgresql/.pgpass-patroni
      create_replica_methods:
        - basebackup
      basebackup:
        checkpoint: fast
      authentication:
        superuser:
          username: postgres
          password: "(postgres.superuser)"
          sslmode: verify-full
          sslrootcert: /etc/patroni/tls/ca.crt
        replication:
          username: replicator
          password: "(postgres.replication)"
          sslmode: verify-full
          sslrootcert: /etc/patroni/tls/ca.crt
        rewind:
          username: rewind_user
          password: "(postgres.rewind)"
          sslmode: verify-full
          sslrootcert: /etc/patroni/tls/ca.crt
      parameters:
        unix_socket_directories: /var/run/postgresql
        ssl: "on"
        ssl_ca_file: /etc/patroni/tls/ca.crt
        ssl_cert_file: /etc/patroni/tls/pg.crt
        ssl_key_file: /etc/patroni/tls/pg.key
        ssl_min_protocol_version: TLSv1.2

    watchdog:
      mode: "off"

    tags:
      # Among replicas at the same WAL position, the one with the highest priority is promoted.
      failover_priority: 100
      clonefrom: true
    "#);
}

#[test]
fn patroni_settings_of_the_nas_differ_by_name_address_and_tags() {
    let cluster = Cluster::lab();
    let [node, nas] =
        ["node1", "nas"].map(|host| cluster.file_text(&format!("{host}/file:/etc/patroni/config.yml")));
    let only: Vec<&str> = nas.lines().filter(|line| !node.lines().any(|other| other == *line)).collect();
    insta::assert_snapshot!(only.join("\n"), @r#"
    name: "nas"
      connect_address: 192.168.15.50:8008
      connect_address: 192.168.15.50:5432
      failover_priority: 1
      noloadbalance: true
    "#);
}

#[test]
fn a_database_with_timescaledb_has_it_on_every_member() {
    let installed = |cluster: &Cluster| {
        let config = cluster.file_text("nas/file:/etc/patroni/config.yml");
        let line = config.lines().find(|line| line.contains("shared_preload_libraries")).unwrap();
        let package = |r: &&Resource| r.id.ends_with("/package:postgresql-17-timescaledb");
        let on: Vec<&str> = cluster.resources.iter().filter(package).filter_map(Resource::host).collect();
        (line.trim().to_owned(), on.join(" "))
    };
    let without = ("\"shared_preload_libraries\": \"\",".to_owned(), "node1".to_owned());
    assert_eq!(installed(&Cluster::lab()), without);
    let database = "[[postgres.database]]\nname = \"heat\"\nextensions = [\"timescaledb\"]\n\n[redis]";
    let with =
        ("\"shared_preload_libraries\": \"timescaledb\",".to_owned(), "node1 node2 node3 nas".to_owned());
    assert_eq!(installed(&lab_with("[redis]", database)), with);
}

#[test]
fn the_time_zone_applies_to_hosts_and_postgresql() {
    let config = |cluster: &Cluster| cluster.file_text("node1/file:/etc/patroni/config.yml");
    let zoned = lab_with("name = \"cold\"", "name = \"cold\"\ntimezone = \"Asia/Kolkata\"");
    assert_eq!(zoned.file_text("node1/file:/etc/timezone"), "Asia/Kolkata\n");
    assert!(zoned.resources.iter().any(|r| r.id == "nas/link:/etc/localtime"));
    assert!(
        config(&zoned).contains("\"log_timezone\": \"Asia/Kolkata\"")
            && config(&zoned).contains("\"timezone\": \"Asia/Kolkata\"")
    );
    let plain = Cluster::lab();
    assert!(plain.resources.iter().all(|r| !r.id.contains("localtime") && !r.id.ends_with("tzdata")));
    assert!(!config(&plain).contains("timezone"));
}

#[test]
fn patroni_settings_trigger_only_reloads() {
    let cluster = Cluster::lab();
    for resource in cluster.resources.iter().filter(|r| r.playbook == "patroni") {
        for (unit, action) in &resource.notifies {
            let notification =
                (unit.as_str(), action.action().map(hacluster::playbook::resource::ServiceAction::name));
            assert_eq!(notification, ("patroni.service", Some("reload")), "{}", resource.id);
        }
    }
}
