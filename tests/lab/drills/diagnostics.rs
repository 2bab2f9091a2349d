//! Drill for the accuracy of diagnostics.
//!
//! It injects each fault in the `faults` table and checks which messages `status`, `plan` and
//! `drift-check` must and must not print. It also checks the errors for failed logins, and applies
//! the example from `docs/guides/writing-playbooks.md`.

mod faults;

use faults::{DiagnosedFault, FAULTS, FaultTarget};

use crate::command::{Result, ensure, wait_for};
use crate::fixture::StartState;
use crate::lab::{HOSTS, repository_root, seconds};
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[Drill {
    name: "diagnostics",
    cases: &[],
    tier: Tier::Full,
    start_state: StartState::Applied,
    modifies_hosts: true,
    expected: "each fault is reported accurately, with no false findings",
    run: check_diagnostics,
}];

fn check_diagnostics(stage: &mut Stage) -> Result<String> {
    let mut problems = Vec::new();
    for fault in FAULTS {
        let cluster = stage.cluster()?;
        let leader = cluster.wait_healthy(&HOSTS, seconds(120))?;
        let host = match fault.host {
            FaultTarget::Leader => leader,
            FaultTarget::Standby => (if leader == "node3" { "node2" } else { "node3" }).to_owned(),
        };
        (fault.inject)(stage, &host)?;
        let result = find_output_problems(stage, fault, &host);
        (fault.undo)(stage, &host)?;
        problems.extend(result?.into_iter().map(|why| format!("{}: {why}", fault.name)));
    }
    stage.cluster()?.wait_healthy(&HOSTS, seconds(120))?;
    ensure!(problems.is_empty(), "{}", problems.join("\n\n"));
    check_login_errors(stage)?;
    apply_motd_example(stage)?;
    Ok(format!("{} faults reported correctly; 3 login failures; the motd of docs applied", FAULTS.len()))
}

/// Runs each command during a fault and returns the ways in which its output is wrong.
fn find_output_problems(stage: &Stage, fault: &DiagnosedFault, host: &str) -> Result<Vec<String>> {
    let mut problems = Vec::new();
    // Poll until etcd and Patroni notice the fault. Forbidden messages must not appear while
    // polling either.
    let poll_result = wait_for("its words", seconds(12), seconds(1), || {
        let output = stage.workdir.hacluster(&stage.lab, seconds(60), &["status"]).run()?;
        problems.extend(fault.find_forbidden_messages(host, &output));
        fault.status.find_mismatch(host, &output).map_or(Ok(()), Err)
    });
    problems.extend(poll_result.err());
    for (command, expected) in [("plan", &fault.plan), ("drift-check", &fault.drift)] {
        let output = stage.workdir.hacluster(&stage.lab, seconds(60), &[command]).run()?;
        output.ensure_no_panic_or_escapes()?;
        problems.extend(fault.find_forbidden_messages(host, &output));
        problems.extend(expected.find_mismatch(host, &output));
        let is_location_missing = expected.exit == [4] && !output.combined().contains("cluster.toml:");
        problems.extend(
            is_location_missing.then(|| format!("no line of the inventory is named: {}", output.describe())),
        );
    }
    Ok(problems)
}

/// Checks three inventory mistakes that prevent logins on reachable hosts. Each must produce an
/// error that gives the cause and the inventory line.
fn check_login_errors(stage: &mut Stage) -> Result {
    let key = stage.lab.cache.join("id_ed25519").to_string_lossy().into_owned();
    let known = stage.lab.cache.join("known_hosts").to_string_lossy().into_owned();
    let faults = [
        (
            "user        = \"root\"",
            "user        = \"nobody\"",
            4,
            ["4 of 4 reject every SSH key offered", "user        = \"nobody\""],
        ),
        (
            &*key,
            "/nowhere/key",
            1,
            ["SSH key file /nowhere/key does not exist", "key         = \"/nowhere/key\""],
        ),
        (&*known, "/dev/null", 4, ["4 of 4 present an untrusted host key", "address"]),
    ];
    for (from, to, exit, expected) in faults {
        stage.workdir.edit(from, to)?;
        let output = stage.expect(exit, &["status"]);
        stage.workdir.edit(to, from)?;
        let output = output?;
        let text = output.combined();
        let has_expected_text =
            expected.iter().all(|message| text.contains(message)) && text.contains("cluster.toml:");
        ensure!(
            has_expected_text && !text.contains("no node is reachable"),
            "{expected:?}: {}",
            output.describe()
        );
    }
    Ok(())
}

/// Applies the first example in `docs/guides/writing-playbooks.md`, unmodified, to hosts with Debian's default
/// `/etc/motd`.
fn apply_motd_example(stage: &mut Stage) -> Result {
    let page = crate::operator_dir::read(&repository_root().join("docs/guides/writing-playbooks.md"))?;
    let (_, rest) = page.split_once("```toml\n").ok_or("the page has no example")?;
    let (text, _) = rest.split_once("```").ok_or("the example has no end")?;
    std::fs::create_dir_all(stage.workdir.path("playbooks")).map_err(|error| error.to_string())?;
    stage.workdir.write("playbooks/motd.toml", text)?;
    let applied = stage.expect(0, &["apply", "--auto-approve"])?;
    ensure!(
        applied.stdout.contains("Apply complete! 0 added, 4 changed, 0 removed."),
        "{}",
        applied.describe()
    );
    let motd = stage.lab.on_all(&HOSTS, "cat /etc/motd")?;
    ensure!(HOSTS.iter().zip(&motd).all(|(host, text)| *text == format!("{host} of cold\n")), "{motd:?}");
    stage.expect_converged().map(drop)
}
