//! Syntax checks and `shellcheck` for the shared shell functions, the probe and the script of every
//! resource case.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use hacluster::facts::probe_body;
use hacluster::playbook::resource::PRELUDE;

use super::everything::everything;
use super::resources;

/// Writes all shell code to files and returns their paths. Resource scripts are wrapped in a
/// subshell, as the executor runs them.
fn write_scripts(dir: &Path) -> Vec<PathBuf> {
    let mut texts = vec![
        ("prelude".to_owned(), PRELUDE.to_owned()),
        ("etcd_api".to_owned(), include_str!("../../src/component/etcd/api.sh").to_owned()),
        ("patroni_api".to_owned(), include_str!("../../src/component/patroni/api.sh").to_owned()),
        ("patroni_trial".to_owned(), include_str!("../../src/component/patroni/dry_run.sh").to_owned()),
        ("probe".to_owned(), probe_body(&everything(), "b7c1e0")),
    ];
    for (name, script) in resources::scripts() {
        texts.push((name, format!("(\nset -eu\n{script}\n)\n")));
    }
    let write = |(name, text): (String, String)| {
        let path = dir.join(name).with_extension("sh");
        fs::write(&path, text).unwrap();
        path
    };
    texts.into_iter().map(write).collect()
}

fn assert_passes(program: &str, arguments: &[&str], files: &[PathBuf]) {
    let output = Command::new(program).args(arguments).args(files).output().unwrap_or_else(|error| {
        panic!("{program} cannot be run ({error}): `apt-get install {program}` on this machine")
    });
    let log = String::from_utf8_lossy(&output.stdout) + String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{program} {arguments:?}:\n{log}");
}

#[test]
fn every_script_parses_in_dash_and_bash() {
    let dir = tempfile::tempdir().unwrap();
    for path in write_scripts(dir.path()) {
        assert_passes("dash", &["-n"], std::slice::from_ref(&path));
        assert_passes("bash", &["-n"], &[path]);
    }
}

/// Checks the syntax of the Perl script that probes the LAN.
#[test]
fn the_perl_script_compiles() {
    assert_passes("perl", &["-c"], &[Path::new(env!("CARGO_MANIFEST_DIR")).join("src/facts/lan.pl")]);
}

/// The `shellcheck` rules that do not apply. Shared functions that a script does not call look
/// unreachable (2317), single-quoted values may contain `$` (2016) or end in `\` (1003), and
/// `/etc/os-release` is read on the host (1091).
const EXCLUDED_RULES: &str = "SC1003,SC1091,SC2016,SC2317";

#[test]
fn shellcheck_finds_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let texts = write_scripts(dir.path());
    assert_passes("shellcheck", &["-s", "sh", "-f", "gcc", "-e", EXCLUDED_RULES], &texts);
}
