//! Tests of the apt configuration for the PostgreSQL project's repository (PGDG) on each operating
//! system.

use hacluster::playbook::Phase;

use super::{Cluster, DEBIAN_12, DEBIAN_13, UBUNTU_2404, lab_with, set_os};

const FILES: [&str; 3] = [
    "/etc/apt/keyrings/pgdg.asc",
    "/etc/apt/preferences.d/pgdg.pref",
    "/etc/apt/sources.list.d/pgdg.sources",
];

fn pgdg_cluster() -> Cluster {
    lab_with("version = 17", "version = 17\npackages = \"pgdg\"")
}

#[test]
fn the_repository_is_added_before_packages_and_only_on_request() {
    let apt_files = |cluster: &Cluster| -> Vec<(String, Phase)> {
        let apt = cluster
            .resources
            .iter()
            .filter(|r| r.id.starts_with("nas/file:/etc/apt/") && r.step != "package-cache");
        apt.map(|r| (r.id.trim_start_matches("nas/file:").to_owned(), r.phase)).collect()
    };
    assert_eq!(apt_files(&Cluster::lab()), []);
    let mut found = apt_files(&pgdg_cluster());
    found.sort_by(|a, b| a.0.cmp(&b.0));
    assert_eq!(found, FILES.map(|path| (path.to_owned(), Phase::Prepare)));
}

#[test]
fn the_suite_follows_the_release() {
    let cluster = pgdg_cluster();
    let text = |system| {
        cluster.file_text_with_facts(&format!("node1/file:{}", FILES[2]), |facts| {
            set_os(&mut facts.identity, system);
        })
    };
    insta::assert_snapshot!(text(DEBIAN_12), @"
    # Managed by hacluster. Uses plain HTTP, as Debian does: the signing key authenticates the packages,
    # and HTTPS would require ca-certificates to be installed first.
    Types: deb
    URIs: http://apt.postgresql.org/pub/repos/apt
    Suites: bookworm-pgdg
    Components: main
    Signed-By: /etc/apt/keyrings/pgdg.asc
    ");
    for (system, suite) in [(DEBIAN_13, "trixie-pgdg"), (UBUNTU_2404, "noble-pgdg")] {
        assert_eq!(text(system), text(DEBIAN_12).replace("bookworm-pgdg", suite));
    }
}

#[test]
fn the_database_packages_are_pinned_to_the_repository() {
    insta::assert_snapshot!(pgdg_cluster().file_text(&format!("node1/file:{}", FILES[1])), @"
    # Managed by hacluster: install these packages from the PostgreSQL project's repository, even if
    # the distribution has a newer version. Other packages keep apt's default priorities.
    Package: postgresql postgresql-* libpq* patroni python3-etcd
    Pin: release o=apt.postgresql.org
    Pin-Priority: 600
    ");
}

/// The key must be identical to the one (ACCC4CF8) that Debian's `postgresql-common` installs in
/// `/usr/share/postgresql-common/pgdg`.
#[test]
fn the_signing_key_is_the_official_one() {
    let key = pgdg_cluster().file_text(&format!("node1/file:{}", FILES[0]));
    let hash = data_encoding::HEXLOWER.encode(&<sha2::Sha256 as sha2::Digest>::digest(key.as_bytes()));
    assert_eq!(hash, "0144068502a1eddd2a0280ede10ef607d1ec592ce819940991203941564e8e76");
}

#[test]
fn a_backup_host_without_a_database_gets_the_repository() {
    let store = "[[node]]\nname = \"store\"\naddress = \"192.168.15.106\"\nroles = [\"-etcd\", \"-postgres\", \"-patroni\", \"-keepalived\"]";
    let backup = format!("[backup]\nhost = \"store\"\n{store}");
    let text = pgdg_cluster().inventory.source().text.replace("[backup]\nenabled = false", &backup);
    let cluster = Cluster::from_inventory(hacluster::inventory::parse("lab.toml", text.as_bytes()).unwrap());
    for path in [FILES[0], FILES[2]] {
        let id = format!("store/file:{path}");
        let phase = cluster.resources.iter().find(|resource| resource.id == id.as_str()).map(|r| r.phase);
        assert_eq!(phase, Some(Phase::Prepare), "{id}");
    }
}
