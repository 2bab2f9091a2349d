//! The fault matrix: the expected behaviour for each fault, and the drill or test that covers it.

use std::path::Path;
use std::{fs, io};

use Coverage::{Drill, Later, Test};

/// How a case of the fault matrix is covered.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Coverage {
    /// Exactly one drill lists the case's ID in its `cases`.
    Drill,
    /// The unit or integration test with this name covers the case.
    Test(&'static str),
    /// Nothing covers the case yet. The text names the missing feature that the case depends on.
    Later(&'static str),
}

#[derive(Debug, Clone, Copy)]
pub struct FaultCase {
    pub id: &'static str,
    /// Whether the case must be covered before the first release. The results table marks such
    /// cases with a star.
    pub is_release_blocker: bool,
    pub expected: &'static str,
    pub coverage: Coverage,
}

const fn blocker(id: &'static str, expected: &'static str, coverage: Coverage) -> FaultCase {
    FaultCase { id, is_release_blocker: true, expected, coverage }
}

const fn case(id: &'static str, expected: &'static str, coverage: Coverage) -> FaultCase {
    FaultCase { id, is_release_blocker: false, expected, coverage }
}

/// All cases of the fault matrix, sorted by ID.
pub const MATRIX: [FaultCase; 58] = [
    blocker("F01", "control killed at every boundary: resumes to the same result", Drill),
    blocker("F02", "Ctrl-C: no new steps, exit 5, lock free, resumable", Drill),
    case("F04", "terminal closed: like Ctrl-C; a closed pipe does not panic", Drill),
    case("F05", "control disk full: no change without a journal record", Drill),
    blocker("F07", "two operators: one runs, the other names the holder (exit 1)", Drill),
    blocker("F08", "stale lock: free in 35 s; the next run adopts and reports it", Drill),
    blocker("F10", "host edited after the plan: refused (exit 1), named, 0 effects", Drill),
    case("F11", "saved plan tampered with: refused, 0 effects", Drill),
    case("F13", "former lock holder returns: its steps have no effect", Drill),
    case("F14", "leader moves after the plan: order recomputed, leader last", Drill),
    blocker("F16", "link drops in a quiet step: reconnected, done once", Drill),
    blocker("F17", "link drops in a printing step: reconnected, done once", Drill),
    case("F19", "sshd restarted by a step: reconnected, confirmed, continued", Drill),
    blocker("F20", "sshd lockout: rolled back, login works in <= 40 s", Drill),
    blocker("F22", "many steps at once: one connection a host, 0 refused", Drill),
    blocker("F23", "changed host key: exit 4, both fingerprints, pin command shown", Drill),
    case("F25", "unknown host: refused (exit 4), pin command shown", Drill),
    case("F26", "revoked host key: refused (exit 4)", Drill),
    case("F28", "10 % of packets lost: done, or a clean second try", Drill),
    case("F29", "sudo fails: host skipped (exit 4), sudoers line shown", Drill),
    case("F31", "hostile output: capped, escaped", Test("a_hundred_megabytes_cost_no_memory")),
    blocker("F32", "host reboots in a step: seen, read again, resumed", Drill),
    blocker("F34", "disk full: refused up front; mid-run, the old file is kept", Drill),
    case("F35", "no inodes: as with a full disk", Drill),
    case("F37", "/tmp full and noexec: no effect", Drill),
    blocker("F38", "apt locked: waits, names the holder, and times out", Drill),
    blocker("F40", "mirror down: reported; no service file before its package", Drill),
    case("F41", "repository's signature wrong or expired: refused, 0 packages", Drill),
    case("F43", "dpkg conffile conflict: no prompt, the managed file is kept", Drill),
    blocker(
        "F44",
        "download cut or flipped: never executed",
        Later("downloads come with K3s and cloudflared"),
    ),
    case("F46", "clock wrong: refused; no time server: no effect", Drill),
    blocker("F47", "DNS dead on hosts: no write missed, apply goes on", Drill),
    case("F49", "cloned machines: refused before anything", Test("each_blocker_is_reported_with_a_fix")),
    case("F50", "immutable file: the attribute is named", Test("what_cannot_be_changed_is_named")),
    case("F52", "umask 000: modes exact", Drill),
    case("F53", "leftovers of a run: removed or adopted", Drill),
    blocker("F55", "invalid keepalived file: stopped before the swap, gap 0", Drill),
    blocker("F56", "keepalived file cut at any line: never swapped", Drill),
    blocker("F58", "service does not start: old file and process in 15 s, exit 1", Drill),
    case("F59", "service crashes within 3 s of its start: rolled back", Drill),
    case("F61", "reload is enough: same process, 0 connections dropped", Drill),
    case("F62", "bad Redis directive: caught before", Later("Redis")),
    blocker("F64", "member dies in a rolling change: the next is not touched", Drill),
    blocker("F65", "restart of all: standbys, switchover, old leader; gap <= 5 s", Drill),
    case("F67", "no switchover candidate: refused, primary untouched", Drill),
    case("F68", "Patroni paused: refused, resume command shown", Drill),
    blocker("F70", "wiped node, same address: key refused, pinned, member again", Drill),
    blocker("F71", "VIP used by another machine: refused with its MAC", Drill),
    blocker("F73", "NAS unreachable: the rest converges (exit 4), gap 0", Drill),
    case("F74", "Cloudflare errors: retried; a bad token reported early", Later("Cloudflare")),
    blocker("F76", "primary frozen: failover, the old one is demoted, 0 lost", Drill),
    case("F77", "etcd alarm: refused with a fix", Drill),
    blocker("F79", "corrupt backup: does not count", Drill),
    case("F80", "restore onto a running cluster: refused", Drill),
    blocker("F82", "power cut on all hosts: the VIP responds in 75 s, nothing lost", Drill),
    case("F83", "certificates expired: renewed without losing quorum", Drill),
    blocker("F85", "malicious inventory and facts: rejected or inert, nothing run", Drill),
    case(
        "F86",
        "age: wrong key, tampered file, open key: refused",
        Test("unreadable_secrets_files_have_distinct_errors"),
    ),
];

/// Returns the inconsistencies in the matrix. `claims` pairs each drill name with the ID of a case
/// that the drill covers.
pub fn find_problems(claims: &[(&'static str, &'static str)]) -> io::Result<Vec<String>> {
    let mut problems = Vec::new();
    for pair in MATRIX.windows(2).filter(|pair| pair[0].id >= pair[1].id) {
        problems.push(format!("{} comes after {}", pair[1].id, pair[0].id));
    }
    for (drill, id) in claims.iter().filter(|(_, id)| MATRIX.iter().all(|case| case.id != *id)) {
        problems.push(format!("{drill} covers {id}, which is not a case"));
    }
    let sources = [read_sources(Path::new("src"))?, read_sources(Path::new("tests"))?].concat();
    for case in MATRIX {
        let drills: Vec<&str> =
            claims.iter().filter(|(_, id)| *id == case.id).map(|(drill, _)| *drill).collect();
        match case.coverage {
            Drill if drills.len() == 1 => {}
            Test(name) if drills.is_empty() && sources.contains(&format!("fn {name}(")) => {}
            Later(feature) if drills.is_empty() && !feature.is_empty() => {}
            coverage => {
                problems.push(format!("{}: {coverage:?}, and these drills claim it: {drills:?}", case.id));
            }
        }
    }
    Ok(problems)
}

/// Returns the concatenated Rust source files under a directory of the repository.
fn read_sources(dir: &Path) -> io::Result<String> {
    let mut text = String::new();
    for entry in fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join(dir))? {
        let path = entry?.path();
        if path.is_dir() {
            text.push_str(&read_sources(&path)?);
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            text.push_str(&fs::read_to_string(&path)?);
        }
    }
    Ok(text)
}
