//! Tests of the apt shell functions on hosts whose packages or sources are already broken. The
//! messages come from apt and dpkg on Debian 13.

use std::fs;

use super::apt::{run, said, tool};

/// Returns the `cause` line that `hac_apt` prints when apt fails with the given output.
fn cause(says: &str) -> String {
    let folder = tempfile::tempdir().unwrap();
    tool(folder.path(), "apt-get", &format!("cat <<'END'\n{says}\nEND\nexit 100"));
    let told =
        said(&run("dash", folder.path(), "hac_nonce=N HAC_APT_LOCKS=/nowhere; hac_apt install a || :"));
    told.lines().last().unwrap().to_owned()
}

#[test]
fn what_went_wrong_first_is_told() {
    let script = "Setting up oddfails (1) ...\noddfails: no port is free\n\
        dpkg: error processing package oddfails (--configure):\n installed oddfails package post-installation script subprocess returned error exit status 3\n\
        Setting up etcd-client (3.5.16-4) ...\nErrors were encountered while processing:\n oddfails\n\
        E: Sub-process /usr/bin/dpkg returned an error code (1)";
    assert_eq!(cause(script), "N cause oddfails (--configure): oddfails: no port is free");
    let silent = "Setting up odd (1) ...\ndpkg: error processing package odd (--configure):\n installed odd package \
        post-installation script subprocess returned error exit status 3\nE: Sub-process /usr/bin/dpkg returned an error code (1)";
    assert_eq!(
        cause(silent),
        "N cause odd (--configure): installed odd package post-installation script subprocess returned error exit status 3"
    );
    let lacks = "dpkg: dependency problems prevent configuration of oddneeds:\n oddneeds depends on nosuchthing; however:\n  \
        Package nosuchthing is not installed.\n\ndpkg: error processing package oddneeds (--configure):";
    assert!(
        cause(lacks).contains("of oddneeds: oddneeds depends on nosuchthing; however:"),
        "{}",
        cause(lacks)
    );
}

/// An earlier dpkg run was abandoned at a prompt about a configuration file.
#[test]
fn what_dpkg_was_left_in_is_ended_without_a_question() {
    let folder = tempfile::tempdir().unwrap();
    tool(folder.path(), "dpkg", "[ \"$1\" = --audit ] && echo half || echo \"dpkg $*\"");
    let told = said(&run("dash", folder.path(), "HAC_APT_LOCKS=/nowhere; hac_apt_ready"));
    assert_eq!(told, "dpkg --force-confdef --force-confold --configure -a\n");
}

/// An unrelated package that cannot be configured does not fail the requested packages.
#[test]
fn what_fails_beside_ours_is_no_failure() {
    let folder = tempfile::tempdir().unwrap();
    let states = "case $3 in etcd) echo installed=3.5 ;; odd) echo half-configured=1 ;; *) exit 1 ;; esac";
    tool(folder.path(), "dpkg-query", states);
    let there = |names: &str| run("dash", folder.path(), &format!("hac_apt_there {names}")).status.success();
    assert!(there("etcd") && there("etcd=3.5"));
    assert!(!there("etcd=3.6") && !there("etcd odd") && !there("etcd patroni"));
}

/// A failing source blocks only the packages that come from it.
#[test]
fn a_source_that_fails_is_named_with_its_line() {
    let folder = tempfile::tempdir().unwrap();
    let at = folder.path().display();
    fs::create_dir_all(folder.path().join("apt/sources.list.d")).unwrap();
    fs::write(
        folder.path().join("apt/sources.list.d/old.list"),
        "# old\ndeb http://old.example/debian trixie main\n",
    )
    .unwrap();
    let why = "Failed to fetch http://old.example/debian/dists/trixie/InRelease  Could not connect";
    let update = format!(
        "case \"$*\" in *update) echo 'E: {why}'; exit 100 ;; *' here') exit 0 ;; *) exit 100 ;; esac"
    );
    tool(folder.path(), "apt-get", &update);
    let lists = |package: &str| {
        let script = format!(
            "hac_nonce=N HAC_APT_LOCKS=/nowhere HAC_TMP={at} HAC_APT_SOURCES={at}/apt; hac_apt_lists {package} && echo done"
        );
        said(&run("dash", folder.path(), &script))
    };
    let place = format!("{at}/apt/sources.list.d/old.list:2: {why}");
    let (here, elsewhere) = (lists("here"), lists("elsewhere"));
    assert!(here.ends_with(&format!("comes from it alone: {place}\ndone\n")), "{here}");
    assert!(elsewhere.ends_with(&format!("N cause {place}\n")), "{elsewhere}");
}

/// The proxy from the inventory is passed to apt for both HTTP and HTTPS.
#[test]
fn packages_come_through_the_proxy() {
    let folder = tempfile::tempdir().unwrap();
    tool(folder.path(), "apt-get", "echo \"$*\"");
    let told =
        said(&run("dash", folder.path(), "HAC_APT_LOCKS=/nowhere hac_proxy=http://p:1; hac_apt update"));
    assert!(
        told.ends_with("-o Acquire::http::Proxy=http://p:1 -o Acquire::https::Proxy=http://p:1 update\n"),
        "{told}"
    );
}

/// The source's older package lists would otherwise still offer packages.
#[test]
fn a_source_that_is_not_trusted_stops_all() {
    for why in [
        "Release file for http://a.example/debian/dists/trixie/InRelease is expired (invalid since 3d).",
        "The repository 'http://a.example/debian trixie InRelease' is not signed.",
    ] {
        let folder = tempfile::tempdir().unwrap();
        let at = folder.path().display();
        // A different source fails first.
        let first = "Failed to fetch http://b.example/debian/dists/trixie/InRelease";
        let update =
            format!("case \"$*\" in *update) echo 'E: {first}'; echo \"E: {why}\"; exit 100 ;; esac");
        tool(folder.path(), "apt-get", &update);
        let script = format!(
            "hac_nonce=N HAC_APT_LOCKS=/nowhere HAC_TMP={at} HAC_APT_SOURCES={at}; hac_apt_lists here || echo refused"
        );
        let told = said(&run("dash", folder.path(), &script));
        assert!(told.ends_with(&format!("N cause {first}\nrefused\n")), "{told}");
    }
}
