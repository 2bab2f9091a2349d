//! The final drill, which checks that no secret leaked at any time during the earlier drills.

use std::sync::atomic::Ordering;

use crate::command::{Result, ensure};
use crate::runner::{Drill, Tier};
use crate::secret_scanner::SecretScanner;
use crate::stage::{Stage, StartState};

pub const DRILLS: &[Drill] = &[Drill {
    name: "secrets-stay-secret",
    cases: &[],
    tier: Tier::Quick,
    start_state: StartState::Applied,
    modifies_hosts: false,
    expected: "none in outputs, processes, journals, files",
    run: check_for_leaks,
}];

fn check_for_leaks(stage: &mut Stage) -> Result<String> {
    let secret_count = stage.secrets()?.sensitive_values().len();
    ensure!(secret_count > 7, "only {secret_count} values in secrets.toml");
    // These commands print cluster details, so they are the most likely to leak a secret.
    for args in [
        &["render", "patroni/config.yml.j2", "--host", "node1"][..],
        &["graph", "--steps"],
        &["status"],
        &["plan", "--json", "--html", "plan.html"],
    ] {
        stage.hacluster(args)?;
    }
    SecretScanner::self_test(&stage.lab)?;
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
