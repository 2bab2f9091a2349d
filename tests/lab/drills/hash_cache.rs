//! Drill for the file hashes that `apply` caches on a host.
//!
//! Only a plain `plan` may trust these hashes, and only while a file's metadata is unchanged.

use crate::command::{Result, ensure};
use crate::runner::{Drill, Tier};
use crate::stage::{Stage, StartState};

pub const DRILLS: &[Drill] = &[Drill {
    name: "noted-hashes",
    cases: &[],
    tier: Tier::Quick,
    start_state: StartState::Applied,
    modifies_hosts: false,
    expected: "only plan believes them; a hidden edit is found",
    run: check_hash_cache,
}];

const FILE: &str = "/etc/chrony/conf.d/hacluster.conf";
const PLAN: [&str; 2] = ["plan", "--detailed-exitcode"];

fn check_hash_cache(stage: &mut Stage) -> Result<String> {
    // A freshly booted host has no cache. A run writes one if it changes both the host and its
    // ledger.
    let outdate_ledger = r#"sed -i 's/"inventory":{/&"drill":"1",/' /var/lib/hacluster/ledger.json"#;
    let drift = "sysctl -qw net.ipv4.tcp_keepalive_time=7100";
    stage.lab.sh("node2", &format!("rm -f /run/hacluster/sums; {outdate_ledger}; {drift}"))?;
    stage.expect(0, &["apply", "--auto-approve"])?;
    let permissions = stage.lab.sh("node2", "stat -c '%a %U' /run/hacluster/sums")?;
    ensure!(permissions.trim() == "600 root", "the list of hashes is {permissions}");
    stage.expect(0, &PLAN)?;
    check_forged_hash(stage)?;
    check_forged_download_hash(stage)?;
    check_hidden_edit(stage)?;
    stage.expect(0, &["apply", "--auto-approve"])?;
    stage.expect_converged()?;
    Ok("a forged hash misleads plan alone; an edit of the same size and mtime is found".to_owned())
}

/// Forges a hash in the cache to show which commands trust the cache.
fn check_forged_hash(stage: &mut Stage) -> Result {
    let forge = format!(r"s|\w* {FILE}$|{} {FILE}|", "0".repeat(64));
    stage.lab.sh("node2", &format!("sed -i.true '{forge}' /run/hacluster/sums"))?;
    stage.expect(2, &PLAN)?;
    stage.expect(0, &[&PLAN[..], &["--full"]].concat())?;
    stage.expect(0, &[&PLAN[..], &["--out", "noted.plan"]].concat())?;
    stage.expect(0, &["drift-check"])?;
    let applied = stage.expect(0, &["apply", "--auto-approve"])?;
    ensure!(applied.stdout.contains("No changes"), "apply believes the list: {}", applied.describe());
    stage.lab.sh("node2", "mv /run/hacluster/sums.true /run/hacluster/sums").map(drop)
}

/// Checks that a forged hash in the persistent download cache also misleads `drift-check`, but not
/// `plan --full`.
fn check_forged_download_hash(stage: &mut Stage) -> Result {
    let (list, forged_hash) = ("/var/lib/hacluster/sums", "0".repeat(64));
    let line = format!(r"sed -n 's|\w* {FILE}$|{forged_hash} {FILE}|p' /run/hacluster/sums");
    stage.lab.sh("node2", &format!("{line} >>{list}"))?;
    stage.expect(2, &["drift-check"])?;
    stage.expect(0, &[&PLAN[..], &["--full"]].concat())?;
    stage.lab.sh("node2", &format!("sed -i /{forged_hash}/d {list}")).map(drop)
}

/// Checks that `plan` detects an edit that preserves the file's inode, size and mtime.
fn check_hidden_edit(stage: &mut Stage) -> Result {
    let edit = format!("printf '!' | dd of={FILE} conv=notrunc status=none");
    stage.lab.sh("node2", &format!("was=$(stat -c %y {FILE}) && {edit} && touch -d \"$was\" {FILE}"))?;
    let planned = stage.expect(2, &PLAN)?;
    ensure!(planned.stdout.contains(FILE), "plan does not name {FILE}: {}", planned.describe());
    Ok(())
}
