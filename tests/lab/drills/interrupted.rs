//! Drills for runs that are interrupted by a signal, a closed terminal, or a full disk on the
//! control machine.
//!
//! The next run must continue the work. No step may run twice, and nothing may be left on the
//! hosts.

use std::fs;
use std::thread::sleep;
use std::time::Duration;

use crate::command::{Output, Result, RunningCommand, TimedCommand, ensure, signal, wait_for};
use crate::fixture::StartState;
use crate::lab::{HOSTS, seconds};
use crate::operator_dir::read;
use crate::runner::Drill;
use crate::stage::{APPLY_TIMEOUT, Stage};
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[
    Drill {
        name: "apply-handles-signals",
        cases: &["F02", "F04", "F53"],
        tier: Tier::Full,
        start_state: StartState::Synchronous,
        modifies_hosts: true,
        expected: "exit 5 (130), lock free, each step once",
        run: |stage| stage.as_second_operator(interrupt_with_signals),
    },
    Drill {
        name: "journal-disk-full",
        cases: &["F05"],
        tier: Tier::Full,
        start_state: StartState::Synchronous,
        modifies_hosts: true,
        expected: "exit 1, no change without a journal record",
        run: |stage| stage.as_second_operator(fill_journal_disk),
    },
];

const APPLY: [&str; 2] = ["apply", "--auto-approve"];
/// The number of sequential steps that the playbook runs on each host.
const STEPS: usize = 20;

/// Writes a playbook whose steps each take `seconds` and log a line, so that a repeated step is
/// visible.
fn write_playbook(stage: &Stage, seconds: &str) -> Result {
    let mut text = "[playbook]\nname = \"many\"\ntitle = \"the drill's\"\non = \"base\"\n".to_owned();
    for step in 1..=STEPS {
        let after = if step > 1 { format!("after = [\"step {}\"]\n", step - 1) } else { String::new() };
        text.push_str(&format!(
            "\n[[step]]\nname = \"step {step}\"\n{after}command = {{ name = \"step {step}\", run = \"echo {step} \
             >>/var/tmp/drill-many; sleep {seconds}; touch /var/tmp/drill-many-{step}\", \
             creates = \"/var/tmp/drill-many-{step}\" }}\n"
        ));
    }
    fs::create_dir_all(stage.workdir.path("playbooks")).map_err(|e| e.to_string())?;
    stage.workdir.write("playbooks/many.toml", &text).map(drop)
}

/// Returns the number of steps that each host has started.
fn count_started_steps(stage: &Stage) -> Result<Vec<usize>> {
    let outputs = stage.lab.on_all(&HOSTS, "cat /var/tmp/drill-many 2>/dev/null || :")?;
    Ok(outputs.iter().map(|lines| lines.lines().count()).collect())
}

/// Waits until every host has started at least `count` steps.
fn wait_for_started_steps(stage: &Stage, count: usize) -> Result {
    wait_for(&format!("step {count}"), seconds(40), Duration::from_millis(100), || {
        let started = count_started_steps(stage)?;
        if started.iter().all(|steps| *steps >= count) { Ok(()) } else { Err(format!("begun: {started:?}")) }
    })
}

fn interrupt_with_signals(stage: &mut Stage) -> Result<String> {
    write_playbook(stage, "0.7")?;
    let mut summaries = Vec::new();
    for (name, step) in [("INT", 3), ("TERM", 6), ("HUP", 9)] {
        let run = stage.workdir.hacluster(&stage.lab, APPLY_TIMEOUT, &APPLY).start()?;
        let output = signal_at_step(stage, run, name, step, 1)?;
        ensure!(
            output.status == 5 && output.combined().contains("Apply interrupted"),
            "{}",
            output.describe()
        );
        let after = count_started_steps(stage)?;
        ensure!(after.iter().all(|steps| *steps <= step + 2), "{name} at step {step}, begun then: {after:?}");
        summaries.push(format!("{name} at {step}: {after:?}"));
        ensure_lock_status(stage, "free")?;
    }
    check_closed_pipe(stage)?;
    let twice = stage.workdir.hacluster(&stage.lab, APPLY_TIMEOUT, &APPLY).start()?;
    let twice = signal_at_step(stage, twice, "INT", 15, 2)?;
    ensure!(twice.status == 130, "{}", twice.describe());
    let last = stage.expect(0, &APPLY)?;
    ensure!(
        last.combined().contains("; resuming from there"),
        "the next run does not name the interrupted step: {}",
        last.describe()
    );
    stage.expect_converged()?;
    let once: String = (1..=STEPS).map(|step| format!("{step}\n")).collect();
    let step_logs = stage.lab.on_all(&HOSTS, "cat /var/tmp/drill-many")?;
    ensure!(step_logs.iter().all(|lines| *lines == once), "not each step once: {step_logs:?}");
    ensure_nothing_left(stage)?;
    Ok(format!("{}; twice: 130; then all once, 0 processes left", summaries.join(", ")))
}

/// Sends the signal `name` to the run `times` times once every host has started `step`, and returns
/// the run's output.
fn signal_at_step(
    stage: &Stage,
    run: RunningCommand,
    name: &str,
    step: usize,
    times: usize,
) -> Result<Output> {
    wait_for_started_steps(stage, step)?;
    let pid = stage.workdir.find_pid("apply")?;
    for _ in 0..times {
        signal(name, pid)?;
        sleep(Duration::from_millis(150));
    }
    let output = run.wait()?;
    ensure!(!output.combined().contains("panicked"), "{}", output.describe());
    Ok(output)
}

/// Checks a run whose output pipes are closed and which then receives SIGHUP.
fn check_closed_pipe(stage: &Stage) -> Result {
    let binary = stage.workdir.binary().to_string_lossy().into_owned();
    let script = "\"$0\" apply --auto-approve 2> >(head -c 1 >/dev/null) | head -c 1 >/dev/null; exit ${PIPESTATUS[0]}";
    let call: TimedCommand = stage.lab.in_network(seconds(90), &["bash", "-c", script, &binary]);
    let call = call
        .dir(&stage.workdir.path(""))
        .env("HOME", stage.workdir.path("home"))
        .env("XDG_STATE_HOME", stage.workdir.path("state"));
    let output = signal_at_step(stage, call.start()?, "HUP", 12, 1)?;
    // A broken pipe alone gives exit status 0. An interruption takes precedence and gives 5.
    ensure!([0, 5].contains(&output.status), "{}", output.describe());
    ensure_lock_status(stage, "free")
}

fn ensure_lock_status(stage: &Stage, expected: &str) -> Result {
    let status = stage.workdir.hacluster(&stage.lab, seconds(20), &["lock", "status"]).run()?.ok()?.stdout;
    ensure!(status.matches(expected).count() >= HOSTS.len(), "lock status:\n{status}");
    Ok(())
}

/// Checks that no run has left a unit, process or file on any host.
pub(super) fn ensure_nothing_left(stage: &Stage) -> Result {
    let script = "systemctl list-units --all --no-legend --plain 'hacluster-[0-9]*' 'hacluster-revert-*' | cut -d' ' -f1
        for p in /proc/[0-9]*; do tr '\\0' ' ' <$p/cmdline 2>/dev/null | grep -F /run/hacluster/hacluster- || :; done
        ls -d /run/hacluster/running /run/hacluster/holder /run/hacluster/*.tmp /etc/systemd/system/hacluster-revert.service* \
            /etc/systemd/system/sysinit.target.wants/hacluster-revert.service /var/lib/hacluster/undo/.guard/armed 2>/dev/null || :";
    let leftovers = wait_for("nothing left of any run", seconds(5), Duration::from_millis(500), || {
        let leftovers = stage.lab.on_all(&HOSTS, script)?;
        if leftovers.iter().all(|output| output.trim().is_empty()) {
            Ok(())
        } else {
            Err(format!("{leftovers:?}"))
        }
    });
    leftovers.map(drop)
}

/// A small tmpfs that is mounted on the operator's state directory until the value is dropped.
struct StateDirMount<'a> {
    stage: &'a Stage,
}

impl<'a> StateDirMount<'a> {
    fn new(stage: &'a Stage, size: &str) -> Result<Self> {
        let mount_point = stage.workdir.path("state");
        fs::create_dir_all(&mount_point).map_err(|e| e.to_string())?;
        let options = format!("size={size},mode=0700");
        let mount_point = mount_point.to_string_lossy().into_owned();
        TimedCommand::new(seconds(10), ["mount", "-t", "tmpfs", "-o", &options, "tmpfs", &mount_point])
            .run()?
            .ok()?;
        Ok(Self { stage })
    }

    /// Fills the file system, leaving `pages` pages of 4 KiB free.
    fn fill_leaving(&self, pages: usize) -> Result {
        let file = self.stage.workdir.path("state/filler");
        let write_result = fs::File::create(&file).and_then(|mut file| {
            std::io::copy(&mut std::io::Read::take(std::io::repeat(0), 1 << 20), &mut file)
        });
        ensure!(write_result.is_err(), "1 MiB fits into a smaller file system");
        let length = fs::metadata(&file).map_err(|e| e.to_string())?.len();
        let free_bytes = u64::try_from(pages).unwrap_or_default() * 4096;
        let file = fs::OpenOptions::new().write(true).open(&file).map_err(|e| e.to_string())?;
        file.set_len(length.saturating_sub(free_bytes)).map_err(|e| e.to_string())
    }
}

impl Drop for StateDirMount<'_> {
    fn drop(&mut self) {
        let mount_point = self.stage.workdir.path("state").to_string_lossy().into_owned();
        let _ = TimedCommand::new(seconds(10), ["umount", "-l", &mount_point]).run();
    }
}

/// Checks runs in which the journal's disk is full from the start, or fills up midway.
fn fill_journal_disk(stage: &mut Stage) -> Result<String> {
    write_playbook(stage, "0")?;
    let steps_when_full = {
        let mount = StateDirMount::new(stage, "64k")?;
        mount.fill_leaving(0)?;
        expect_journal_write_failure(stage)?;
        count_started_steps(stage)?
    };
    ensure!(
        steps_when_full.iter().all(|steps| *steps == 0),
        "steps were done without a journal: {steps_when_full:?}"
    );
    ensure_lock_status(stage, "free")?;
    let (steps_until_full, journal_text) = {
        let mount = StateDirMount::new(stage, "64k")?;
        // Leave one 4 KiB page free, so that the journal runs out of space after a few steps.
        // Creating its directories takes no space on a tmpfs.
        mount.fill_leaving(1)?;
        expect_journal_write_failure(stage)?;
        (count_started_steps(stage)?, read_all_journals(stage)?)
    };
    for (host, steps) in HOSTS.iter().zip(&steps_until_full) {
        let written = (1..=STEPS)
            .filter(|step| journal_text.contains(&format!("\"{host}/command:step {step}\"")))
            .count();
        ensure!(*steps <= written && *steps < STEPS, "{host} did {steps} steps, the journal has {written}");
    }
    stage.expect(0, &APPLY)?;
    stage.expect_converged()?;
    let once: String = (1..=STEPS).map(|step| format!("{step}\n")).collect();
    let step_logs = stage.lab.on_all(&HOSTS, "cat /var/tmp/drill-many")?;
    ensure!(step_logs.iter().all(|lines| *lines == once), "not each step once: {step_logs:?}");
    ensure_nothing_left(stage)?;
    Ok(format!("full before: 0 steps; full in the middle: {steps_until_full:?} of {STEPS}; then each once"))
}

/// Runs `apply` and checks that it fails because the journal cannot be written.
fn expect_journal_write_failure(stage: &Stage) -> Result {
    let output = stage.workdir.hacluster(&stage.lab, APPLY_TIMEOUT, &APPLY).run()?;
    ensure!(
        output.status == 1 && output.combined().contains("cannot write the journal"),
        "{}",
        output.describe()
    );
    Ok(())
}

/// Returns the concatenated text of all journals.
fn read_all_journals(stage: &Stage) -> Result<String> {
    let runs = fs::read_dir(stage.workdir.journal_dir()?).map_err(|e| e.to_string())?;
    runs.flatten().map(|file| read(&file.path())).collect()
}
