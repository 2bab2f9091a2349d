//! Drill for the accuracy of diagnostics.
//!
//! It injects each fault in the `faults` table and checks which messages `status`, `plan` and
//! `drift-check` must and must not print. It also checks the errors for failed logins, and applies
//! the example from `docs/components.md`.

mod faults;

use faults::{FAULTS, Fault, Which};

use crate::command::{Result, ensure, wait_for};
use crate::lab::{HOSTS, root, seconds};
use crate::runner::{Drill, Tier};
use crate::stage::{Ground, Stage};

pub const DRILLS: &[Drill] = &[Drill {
    name: "told",
    cases: &[],
    tier: Tier::Full,
    ground: Ground::Applied,
    disturbs: true,
    expected: "each fault is told as it is, and nothing that is not so",
    run: told,
}];

fn told(stage: &mut Stage) -> Result<String> {
    let mut wrong = Vec::new();
    for fault in FAULTS {
        let cluster = stage.cluster()?;
        let leader = cluster.wait_healthy(&HOSTS, seconds(120))?;
        let host = match fault.host {
            Which::Leader => leader,
            Which::Standby => (if leader == "node3" { "node2" } else { "node3" }).to_owned(),
        };
        (fault.does)(stage, &host)?;
        let said = looks(stage, fault, &host);
        (fault.undo)(stage, &host)?;
        wrong.extend(said?.into_iter().map(|why| format!("{}: {why}", fault.name)));
    }
    stage.cluster()?.wait_healthy(&HOSTS, seconds(120))?;
    ensure!(wrong.is_empty(), "{}", wrong.join("\n\n"));
    ways_of_login(stage)?;
    greeting(stage)?;
    Ok(format!("{} faults told as they are; 3 ways of no login; the motd of docs applied", FAULTS.len()))
}

/// Runs each command during a fault and returns the ways in which its output is wrong.
fn looks(stage: &Stage, fault: &Fault, host: &str) -> Result<Vec<String>> {
    let mut wrong = Vec::new();
    // Poll until etcd and Patroni notice the fault. Some messages are wrong even before that.
    let looked = wait_for("its words", seconds(12), seconds(1), || {
        let said = stage.folder.hacluster(&stage.lab, seconds(60), &["status"]).run()?;
        wrong.extend(fault.slips(host, &said));
        fault.status.misses(host, &said).map_or(Ok(()), Err)
    });
    wrong.extend(looked.err());
    for (command, words) in [("plan", &fault.plan), ("drift-check", &fault.drift)] {
        let said = stage.folder.hacluster(&stage.lab, seconds(60), &[command]).run()?;
        said.calm()?;
        wrong.extend(fault.slips(host, &said));
        wrong.extend(words.misses(host, &said));
        let silent = words.exit == [4] && !said.both().contains("cluster.toml:");
        wrong.extend(silent.then(|| format!("no line of the inventory is named: {}", said.describe())));
    }
    Ok(wrong)
}

/// Checks three inventory mistakes that prevent logins on reachable hosts. Each must produce an
/// error that gives the cause and the inventory line.
fn ways_of_login(stage: &mut Stage) -> Result {
    let key = stage.lab.cache.join("id_ed25519").to_string_lossy().into_owned();
    let known = stage.lab.cache.join("known_hosts").to_string_lossy().into_owned();
    let faults = [
        (
            "user        = \"root\"",
            "user        = \"nobody\"",
            4,
            ["4 of 4 accept none of our keys", "user        = \"nobody\""],
        ),
        (&*key, "/nowhere/key", 1, ["there is no key file /nowhere/key", "key         = \"/nowhere/key\""]),
        (&*known, "/dev/null", 4, ["4 of 4 show a host key that is not trusted", "address"]),
    ];
    for (from, to, exit, words) in faults {
        stage.folder.edit(from, to)?;
        let said = stage.expect(exit, &["status"]);
        stage.folder.edit(to, from)?;
        let said = said?;
        let text = said.both();
        let lines = words.iter().all(|word| text.contains(word)) && text.contains("cluster.toml:");
        ensure!(lines && !text.contains("no host answers"), "{words:?}: {}", said.describe());
    }
    Ok(())
}

/// Applies the first example in `docs/components.md`, unmodified, to hosts with Debian's default
/// `/etc/motd`.
fn greeting(stage: &mut Stage) -> Result {
    let page = crate::product::read(&root().join("docs/components.md"))?;
    let (_, rest) = page.split_once("```toml\n").ok_or("the page has no example")?;
    let (text, _) = rest.split_once("```").ok_or("the example has no end")?;
    std::fs::create_dir_all(stage.folder.path("playbooks")).map_err(|error| error.to_string())?;
    stage.folder.write("playbooks/motd.toml", text)?;
    let applied = stage.expect(0, &["apply", "--auto-approve"])?;
    ensure!(
        applied.stdout.contains("Apply complete! 0 added, 4 changed, 0 removed."),
        "{}",
        applied.describe()
    );
    let said = stage.lab.on_all(&HOSTS, "cat /etc/motd")?;
    ensure!(HOSTS.iter().zip(&said).all(|(host, said)| *said == format!("{host} of cold\n")), "{said:?}");
    stage.expect_converged().map(drop)
}
