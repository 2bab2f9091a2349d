//! Drill for invalid inventories: each must be rejected with the error's location, before any host
//! is contacted.

use std::fs;

use crate::command::{Result, ensure};
use crate::fixture::StartState;
use crate::lab::{repository_root, seconds};
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[Drill {
    name: "wrong-inventories",
    cases: &[],
    tier: Tier::Full,
    start_state: StartState::Applied,
    modifies_hosts: false,
    expected: ">= 25 refused, no host contacted",
    run: check_invalid_inventories,
}];

const CASES: &str = "tests/cases/inventory";
/// A script that makes nftables count the control machine's outgoing TCP connection attempts and
/// UDP packets.
const INSTALL_PACKET_COUNTERS: &str = "nft -f - <<'END'
table inet drill
delete table inet drill
table inet drill {
  chain out {
    type filter hook output priority 0
    oifname != lo tcp flags & (syn | ack) == syn counter
    oifname != lo meta l4proto udp counter
  }
}
END";

fn count_connection_attempts(stage: &Stage) -> Result<u64> {
    let output = stage.lab.in_network(seconds(10), &["nft", "list", "table", "inet", "drill"]).run()?.ok()?;
    let fields: Vec<&str> = output.stdout.split_whitespace().collect();
    Ok(fields.windows(2).filter(|w| w[0] == "packets").filter_map(|w| w[1].parse::<u64>().ok()).sum())
}

fn check_invalid_inventories(stage: &mut Stage) -> Result<String> {
    stage.lab.in_network(seconds(10), &["sh", "-c", INSTALL_PACKET_COUNTERS]).run()?.ok()?;
    let result = ensure_all_rejected(stage);
    let removed = stage.lab.in_network(seconds(10), &["nft", "delete", "table", "inet", "drill"]).run()?;
    let summary = result?;
    removed.ok()?;
    Ok(summary)
}

fn ensure_all_rejected(stage: &mut Stage) -> Result<String> {
    let mut files: Vec<_> = fs::read_dir(repository_root().join(CASES))
        .map_err(|e| format!("{CASES}: {e}"))?
        .filter_map(|entry| Some(entry.ok()?.path()))
        .filter(|path| path.extension().is_some_and(|e| e == "toml"))
        .collect();
    files.sort();
    let (mut refused, mut problems) = (0, 0);
    for path in files {
        let text = String::from_utf8_lossy(&fs::read(&path).map_err(|e| e.to_string())?).into_owned();
        let expected: Vec<&str> = text.lines().filter_map(|l| l.strip_prefix("#! ")).collect();
        // An inventory that has only warnings is accepted.
        if !expected.iter().any(|e| e.starts_with("HAC-E")) {
            continue;
        }
        refused += 1;
        problems += expected.len();
        ensure_rejected(stage, &path, &expected)?;
    }
    ensure!(refused >= 25, "only {refused} wrong inventories in {CASES}");
    let contacted = count_connection_attempts(stage)?;
    ensure!(contacted == 0, "{contacted} packets left for some host");
    stage.expect(0, &["plan"])?;
    let contacted = count_connection_attempts(stage)?;
    ensure!(contacted >= 4, "the counter does not count: a right plan makes {contacted} connections");
    Ok(format!("{refused} files, {problems} places named, 0 connections"))
}

/// Checks that `plan` and `apply` reject one inventory, with the rule and location of every
/// problem.
fn ensure_rejected(stage: &mut Stage, path: &std::path::Path, expected: &[&str]) -> Result {
    let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
    let file = path.to_string_lossy().into_owned();
    for args in [&["plan"][..], &["apply", "--auto-approve"]] {
        let output = stage.expect(1, &[args, &["-f", &file]].concat())?.combined();
        for problem in expected {
            let mut fields = problem.split(' ');
            let (rule, location) = (fields.next().unwrap_or_default(), fields.next().unwrap_or_default());
            let location = format!("{name}:{location}");
            ensure!(
                output.contains(rule) && output.contains(&location),
                "{name}: no {rule} at {location} in\n{output}"
            );
        }
    }
    let secrets_path = path.with_file_name(format!("{}.secrets.toml", name.trim_end_matches(".toml")));
    ensure!(!secrets_path.exists(), "{} was made", secrets_path.display());
    Ok(())
}
