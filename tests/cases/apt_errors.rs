//! Tests of the apt shell functions on hosts whose packages or sources are already broken. The
//! messages come from apt and dpkg on Debian 13.

use std::fs;

use super::apt::{run, stdout_text, write_stub};

/// Returns the `cause` line that `hac_apt` prints when apt fails with the given output.
fn cause_line(apt_output: &str) -> String {
    let dir = tempfile::tempdir().unwrap();
    write_stub(dir.path(), "apt-get", &format!("cat <<'END'\n{apt_output}\nEND\nexit 100"));
    let stdout =
        stdout_text(&run("dash", dir.path(), "hac_nonce=N HAC_APT_LOCKS=/nowhere; hac_apt install a || :"));
    stdout.lines().last().unwrap().to_owned()
}

#[test]
fn the_first_error_is_reported_as_the_cause() {
    let script = "Setting up oddfails (1) ...\noddfails: no port is free\n\
        dpkg: error processing package oddfails (--configure):\n installed oddfails package post-installation script subprocess returned error exit status 3\n\
        Setting up etcd-client (3.5.16-4) ...\nErrors were encountered while processing:\n oddfails\n\
        E: Sub-process /usr/bin/dpkg returned an error code (1)";
    assert_eq!(cause_line(script), "N cause oddfails (--configure): oddfails: no port is free");
    let silent = "Setting up odd (1) ...\ndpkg: error processing package odd (--configure):\n installed odd package \
        post-installation script subprocess returned error exit status 3\nE: Sub-process /usr/bin/dpkg returned an error code (1)";
    assert_eq!(
        cause_line(silent),
        "N cause odd (--configure): installed odd package post-installation script subprocess returned error exit status 3"
    );
    let missing_dependency = "dpkg: dependency problems prevent configuration of oddneeds:\n oddneeds depends on nosuchthing; however:\n  \
        Package nosuchthing is not installed.\n\ndpkg: error processing package oddneeds (--configure):";
    assert!(
        cause_line(missing_dependency).contains("of oddneeds: oddneeds depends on nosuchthing; however:"),
        "{}",
        cause_line(missing_dependency)
    );
}

/// An earlier dpkg run was abandoned at a prompt about a configuration file.
#[test]
fn an_interrupted_dpkg_run_is_finished_without_prompts() {
    let dir = tempfile::tempdir().unwrap();
    write_stub(dir.path(), "dpkg", "[ \"$1\" = --audit ] && echo half || echo \"dpkg $*\"");
    let stdout = stdout_text(&run("dash", dir.path(), "HAC_APT_LOCKS=/nowhere; hac_apt_ready"));
    assert_eq!(stdout, "dpkg --force-confdef --force-confold --configure -a\n");
}

/// An unrelated package that cannot be configured does not fail the requested packages.
#[test]
fn a_broken_unrelated_package_is_not_a_failure() {
    let dir = tempfile::tempdir().unwrap();
    let states = "case $3 in etcd) echo installed=3.5 ;; odd) echo half-configured=1 ;; *) exit 1 ;; esac";
    write_stub(dir.path(), "dpkg-query", states);
    let is_installed =
        |names: &str| run("dash", dir.path(), &format!("hac_apt_there {names}")).status.success();
    assert!(is_installed("etcd") && is_installed("etcd=3.5"));
    assert!(!is_installed("etcd=3.6") && !is_installed("etcd odd") && !is_installed("etcd patroni"));
}

/// A failing source blocks only the packages that come from it.
#[test]
fn a_failing_source_is_reported_with_its_line() {
    let dir = tempfile::tempdir().unwrap();
    let dir_path = dir.path().display();
    fs::create_dir_all(dir.path().join("apt/sources.list.d")).unwrap();
    fs::write(
        dir.path().join("apt/sources.list.d/old.list"),
        "# old\ndeb http://old.example/debian trixie main\n",
    )
    .unwrap();
    let message = "Failed to fetch http://old.example/debian/dists/trixie/InRelease  Could not connect";
    let update = format!(
        "case \"$*\" in *update) echo 'E: {message}'; exit 100 ;; *' here') exit 0 ;; *) exit 100 ;; esac"
    );
    write_stub(dir.path(), "apt-get", &update);
    let lists = |package: &str| {
        let script = format!(
            "hac_nonce=N HAC_APT_LOCKS=/nowhere HAC_TMP={dir_path} HAC_APT_SOURCES={dir_path}/apt; hac_apt_lists {package} && echo done"
        );
        stdout_text(&run("dash", dir.path(), &script))
    };
    let location = format!("{dir_path}/apt/sources.list.d/old.list:2: {message}");
    let (here, elsewhere) = (lists("here"), lists("elsewhere"));
    assert!(here.ends_with(&format!("do not depend on it: {location}\ndone\n")), "{here}");
    assert!(elsewhere.ends_with(&format!("N cause {location}\n")), "{elsewhere}");
}

/// The proxy from the inventory is passed to apt for both HTTP and HTTPS.
#[test]
fn apt_uses_the_configured_proxy() {
    let dir = tempfile::tempdir().unwrap();
    write_stub(dir.path(), "apt-get", "echo \"$*\"");
    let stdout =
        stdout_text(&run("dash", dir.path(), "HAC_APT_LOCKS=/nowhere hac_proxy=http://p:1; hac_apt update"));
    assert!(
        stdout.ends_with("-o Acquire::http::Proxy=http://p:1 -o Acquire::https::Proxy=http://p:1 update\n"),
        "{stdout}"
    );
}

/// An untrusted apt source blocks all packages, because its older package lists would otherwise
/// still offer packages.
#[test]
fn an_untrusted_source_blocks_all_packages() {
    for message in [
        "Release file for http://a.example/debian/dists/trixie/InRelease is expired (invalid since 3d).",
        "The repository 'http://a.example/debian trixie InRelease' is not signed.",
    ] {
        let dir = tempfile::tempdir().unwrap();
        let dir_path = dir.path().display();
        // In this case, a different apt source fails before the untrusted one.
        let first = "Failed to fetch http://b.example/debian/dists/trixie/InRelease";
        let update =
            format!("case \"$*\" in *update) echo 'E: {first}'; echo \"E: {message}\"; exit 100 ;; esac");
        write_stub(dir.path(), "apt-get", &update);
        let script = format!(
            "hac_nonce=N HAC_APT_LOCKS=/nowhere HAC_TMP={dir_path} HAC_APT_SOURCES={dir_path}; hac_apt_lists here || echo refused"
        );
        let stdout = stdout_text(&run("dash", dir.path(), &script));
        assert!(stdout.ends_with(&format!("N cause {first}\nrefused\n")), "{stdout}");
    }
}
