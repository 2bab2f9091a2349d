//! Checks of good and bad releases, migrations and jobs.

use super::site::{Site, apply, set_secret};
use crate::command::{Result, ensure};
use crate::operator_dir::read;
use crate::private_registry::PASSWORD;
use crate::stage::Stage;

/// Changes the tag of every image of `repository`.
pub fn change_tag(stage: &Stage, repository: &str, from: &str, to: &str) -> Result {
    let text = read(&stage.workdir.path("cluster.toml"))?;
    let [from, to] = [from, to].map(|tag| format!("/{repository}:{tag}\""));
    ensure!(text.contains(&from), "the inventory has no image {from}");
    stage.workdir.write("cluster.toml", &text.replace(&from, &to)).map(drop)
}

pub(super) fn expect_failed_apply(stage: &mut Stage, causes: &[&str]) -> Result {
    let output = stage.expect(1, &["apply", "--auto-approve"])?;
    let words = output.combined().split_whitespace().collect::<Vec<_>>().join(" ");
    ensure!(causes.iter().all(|cause| words.contains(cause)), "expected {causes:?}: {}", output.describe());
    Ok(())
}

/// Checks that a new image is a pending change, not drift. Run this without load, which slows probes too much on
/// two cores.
pub(super) fn check_pending_image(stage: &mut Stage, repository: &str) -> Result {
    change_tag(stage, repository, "1.0", "1.1")?;
    stage.expect(3, &["drift-check"])?;
    change_tag(stage, repository, "1.1", "1.0")
}

/// Releases version 1.1, whose migration must run exactly once.
pub(super) fn check_release(stage: &mut Stage, site: &Site, repository: &str) -> Result {
    change_tag(stage, repository, "1.0", "1.1")?;
    apply(stage)?;
    let migrations = site.count_events(stage, "kind = 'migration' and version = '1.1'")?;
    ensure!(migrations == 1, "the migration ran {migrations} times");
    Ok(())
}

/// Checks that each bad release fails with its cause, and that version 1.1 stays released.
pub(super) fn check_bad_releases(stage: &mut Stage, site: &Site, repository: &str) -> Result {
    let cases: [(&str, &[&str]); 4] = [
        ("crashing", &["cannot parse the configuration", ":1.1 keeps running"]),
        ("unhealthy", &["404", ":1.1 keeps running"]),
        ("bad-migration", &["already exists", "nothing was released"]),
        ("9.9", &["the registry has no image with this name and tag"]),
    ];
    stage.workdir.edit("[[app]]\n", "[[app]]\nstart_timeout = 20\n")?;
    for (tag, causes) in cases {
        change_tag(stage, repository, "1.1", tag)?;
        expect_failed_apply(stage, causes)?;
        site.wait_for_page(stage, "/", "1.1")?;
        change_tag(stage, repository, tag, "1.1")?;
    }
    change_tag(stage, repository, "1.1", "1.2")?;
    set_secret(stage, "registry", "lab-wrong-password")?;
    expect_failed_apply(stage, &["the registry rejects the login"])?;
    set_secret(stage, "registry", PASSWORD)?;
    change_tag(stage, repository, "1.2", "1.1")?;
    // A change of the environment alone is a release too, but repeats no migration.
    stage.workdir.edit("start_timeout = 20\n", "env = { GREETING = \"it's $HOME \\\"two\\\"\" }\n")?;
    apply(stage)?;
    let greeting = stage.expect(0, &["exec", "--app", repository, "echo \"$GREETING\""])?.stdout;
    ensure!(greeting == "it's $HOME \"two\"\n", "the variable is {greeting:?}");
    let migrations = site.count_events(stage, "kind = 'migration' and version = '1.1'")?;
    ensure!(migrations == 1, "the migration ran {migrations} times");
    Ok(())
}

/// Starts a job on both nodes, as their timers do, with and without the application on the first node.
pub(super) fn check_job_runs_once(stage: &mut Stage, site: &Site) -> Result {
    let before = site.count_events(stage, "kind = 'job'")?;
    for (runs, action) in [(1, "stop"), (2, "start")] {
        stage.lab.on_all(&["node1", "node2"], "systemctl is-active app-web.job-cleanup.timer")?;
        let hosts = if runs == 1 { &["node1", "node2"][..] } else { &["node2"] };
        stage.lab.on_all(hosts, "systemctl start app-web.job-cleanup.service")?;
        let count = site.count_events(stage, "kind = 'job'")? - before;
        ensure!(count == runs, "the job ran {count} times instead of {runs}");
        stage.lab.sh("node1", &format!("systemctl {action} app-web.service"))?;
    }
    super::faults::wait_until_healthy(stage)
}
