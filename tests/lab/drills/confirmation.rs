//! Tests that `switchover` and `reinit` prompt for confirmation only on a terminal.

use crate::command::{Output, Result, ensure};
use crate::fixture::StartState;
use crate::lab::{HOSTS, seconds};
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[Drill {
    name: "confirmation-prompts",
    cases: &[],
    tier: Tier::Full,
    start_state: StartState::Applied,
    modifies_hosts: false,
    expected: "a terminal requires confirmation or a flag; a script gets no prompt",
    run: prompts_only_on_a_terminal,
}];

const PROMPT: &str = "Only 'yes' will be accepted";

/// Runs hacluster on a pseudo-terminal and types `answer`.
fn on_terminal(stage: &Stage, arguments: &str, answer: &str) -> Result<Output> {
    let command = format!("{} {arguments}", stage.workdir.binary().display());
    let call = stage.lab.in_network(seconds(240), &["script", "-qec", &command, "/dev/null"]);
    let call =
        call.env("HOME", stage.workdir.path("home")).env("XDG_STATE_HOME", stage.workdir.path("state"));
    call.dir(&stage.workdir.path(".")).stdin(format!("{answer}\n")).run()
}

fn prompts_only_on_a_terminal(stage: &mut Stage) -> Result<String> {
    let cluster = stage.cluster()?;
    // Each case holds the command suffix, the answer, the exit status and whether the prompt
    // appears.
    let cases =
        [("", "no", 1, true), ("", "yes", 0, true), ("--force", "no", 0, false), ("| cat", "no", 0, false)];
    for (suffix, answer, status, has_prompt) in cases {
        cluster.wait_healthy(&HOSTS, seconds(120))?;
        let primary = cluster.leader("node1")?;
        let ended = on_terminal(stage, &format!("switchover {suffix}"), answer)?;
        ensure!(
            ended.status == status && ended.stdout.contains(PROMPT) == has_prompt,
            "{}",
            ended.describe()
        );
        cluster.wait_healthy(&HOSTS, seconds(120))?;
        ensure!((cluster.leader("node1")? != primary) == (status == 0), "{}", ended.describe());
    }
    // This file exists only on the replica, so it survives only if the data is not replaced.
    let marker = "\"$(runuser -u postgres -- psql -AtXc 'show data_directory')/marker\"";
    for (suffix, answer, status, has_prompt) in &cases[..3] {
        stage.lab.sh("nas", &format!("runuser -u postgres -- touch {marker}"))?;
        let ended = on_terminal(stage, &format!("reinit nas {suffix}"), answer)?;
        ensure!(
            ended.status == *status && ended.stdout.contains(PROMPT) == *has_prompt,
            "{}",
            ended.describe()
        );
        cluster.wait_healthy(&HOSTS, seconds(120))?;
        let is_kept = stage.lab.try_sh("nas", seconds(30), &format!("test -e {marker}"))?.status == 0;
        ensure!(is_kept == (*status == 1), "{}", ended.describe());
    }
    Ok("declined, confirmed and forced; no prompt on a pipe".to_owned())
}
