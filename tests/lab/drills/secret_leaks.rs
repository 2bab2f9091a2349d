//! Searches the whole cluster for secrets, and tests the search that follows every drill.

use std::sync::atomic::Ordering;

use crate::command::{Result, ensure};
use crate::fixture::StartState;
use crate::operator_dir::read;
use crate::runner::Drill;
use crate::secret_scanner::SecretScanner;
use crate::stage::Stage;
use crate::test_certificate::TestCertificate;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[Drill {
    name: "secrets-stay-secret",
    cases: &[],
    tier: Tier::Quick,
    start_state: StartState::Applied,
    modifies_hosts: false,
    expected: "none in outputs, processes, journals, files",
    run: |stage| stage.as_second_operator(check_for_leaks),
}];

/// Stores a certificate and its key, of which the scanner must search only for the key.
fn store_certificate(stage: &mut Stage) -> Result {
    let dir = tempfile::tempdir().map_err(|error| error.to_string())?;
    let tls = TestCertificate::new(dir.path(), "scan", "DNS:scan.example")?;
    for (name, file, is_secret) in [("scan-crt", &tls.certificate, false), ("scan-key", &tls.key, true)] {
        stage.hacluster_with_stdin(&["secrets", "set", name], &read(file)?)?.ok()?;
        let is_searched = stage.secrets()?.sensitive_values().iter().any(|(other, _)| other.ends_with(name));
        ensure!(is_searched == is_secret, "the scanner searches for {name}: {is_searched}");
    }
    Ok(())
}

fn check_for_leaks(stage: &mut Stage) -> Result<String> {
    let secret_count = stage.secrets()?.sensitive_values().len();
    ensure!(secret_count > 7, "only {secret_count} values in secrets.toml");
    store_certificate(stage)?;
    // These commands print cluster details, so they are the most likely to leak a secret.
    for args in [
        &["render", "patroni/config.yml.j2", "--on", "node1"][..],
        &["graph", "--steps"],
        &["status"],
        &["plan", "--json", "--html", "plan.html"],
    ] {
        stage.hacluster(args)?;
    }
    SecretScanner::self_test(&stage.lab, &stage.workdir)?;
    let found = stage.scanner.finish(&stage.lab, &stage.workdir)?;
    ensure!(found.is_empty(), "{} finds:\n{}", found.len(), found.join("\n"));
    let count = |counter: &std::sync::atomic::AtomicUsize| counter.load(Ordering::Relaxed);
    Ok(format!(
        "{secret_count} values, 0 found: {} outputs, {} looks at processes, {} journal lines",
        stage.scanner.output_count(),
        count(&stage.scanner.samples),
        count(&stage.scanner.journal_lines)
    ))
}
