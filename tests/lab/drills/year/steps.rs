//! Performs the steps of the year drill under write load, and updates the model.

use std::thread::sleep;
use std::time::Duration;

use super::installation::{SITE, add_packages};
use super::invariants::{count_rows, increment_counter, wait_for_members, writer};
use super::model::{Model, Step, StepEffects};
use super::notifications;
use crate::command::{Result, ensure, signal, wait_for};
use crate::drills::apps::releases::change_tag;
use crate::drills::patch::fixture::publish_updates;
use crate::drills::rolling::{newest_journal, started_steps};
use crate::inserter::{Inserter, unix_time};
use crate::lab::seconds;
use crate::operator_dir::read;
use crate::private_registry;
use crate::stage::{APPLY_TIMEOUT, Stage};

const APPLY: [&str; 3] = ["apply", "--auto-approve", "--no-diff"];

pub fn perform(stage: &mut Stage, model: &mut Model, step: &Step, primary: &str) -> Result {
    model.counter = increment_counter(stage, model)?;
    let has_failed_over = matches!(step, Step::Kill(host) | Step::Replace(host) if *host == primary);
    if has_failed_over {
        model.add_failover();
    }
    model.last_step = StepEffects {
        earlier_notifications: notifications::read(stage)?.len(),
        earlier_faults: model.faults(),
        // Until a minute after `patch`, every promotion counts as planned.
        failed_primary: (has_failed_over && !model.last_step.is_patch).then(|| primary.to_owned()),
        is_patch: matches!(step, Step::Patch(_)),
    };
    if matches!(step, Step::Restore) {
        return restore(stage, model);
    }
    let inserter = Inserter::start_pooled(stage, writer(stage)?)?;
    let started_at = unix_time();
    change_cluster(stage, model, step)?;
    wait_for_members(stage, model)?;
    inserter.wait_acks(unix_time(), 5, seconds(60))?;
    let log = inserter.finish()?;
    let (lost, oldest) = log.lost(started_at);
    ensure!(lost == 0, "{lost} acknowledged rows are lost, one from {oldest:.1} s before the step");
    let (before, now) = (model.rows, count_rows(stage)?);
    ensure!(now >= before + log.acked() as u64, "{now} rows, after {before} and {} more", log.acked());
    model.rows = now;
    Ok(())
}

fn change_cluster(stage: &mut Stage, model: &mut Model, step: &Step) -> Result {
    match step {
        Step::AddFeature(name) | Step::RemoveFeature(name) => toggle_feature(stage, model, name)?,
        Step::Switchover(host) => drop(stage.expect(0, &["switchover", host, "--auto-approve"])?),
        Step::Release(tag) => {
            change_tag(stage, "web", model.tag, tag)?;
            model.tag = tag;
            SITE.without_failures(stage, |stage| apply(stage, model, &[]))?;
        }
        Step::Rotate(secret) => {
            stage.expect(0, &["secrets", "rotate", secret])?;
            apply(stage, model, &[])?;
        }
        Step::Kill(host) => {
            stage.lab.control(&["kill", host])?;
            model.down = Some(host);
        }
        Step::Boot(host) => {
            stage.lab.control(&["boot", host])?;
            model.down = None;
            model.is_repository_stopped &= *host != "nas";
        }
        Step::Interrupt(count) => interrupt(stage, model, *count)?,
        Step::Patch(host) => patch(stage, host)?,
        Step::Replace(host) => replace(stage, model, host)?,
        Step::StopRepository => {
            stage.lab.sh("nas", "systemctl stop pgbackrest")?;
            model.is_repository_stopped = true;
        }
        Step::RepairRepository => apply(stage, model, &[])?,
        Step::Restore => restore(stage, model)?,
    }
    let faults = model.faults();
    model.justified.extend(faults);
    Ok(())
}

/// Applies, which also starts a stopped repository.
fn apply(stage: &mut Stage, model: &mut Model, options: &[&str]) -> Result {
    model.is_repository_stopped = false;
    stage.expect(0, &[&APPLY[..], options].concat()).map(drop)
}

fn toggle_feature(stage: &mut Stage, model: &mut Model, name: &str) -> Result {
    let text = format!("\n{}\n", model.features[name]);
    if model.enabled.remove(name) {
        stage.workdir.edit(&text, "")?;
        return apply(stage, model, &["--allow-destroy"]);
    }
    stage.workdir.write("cluster.toml", &(read(&stage.workdir.path("cluster.toml"))? + &text))?;
    model.enabled.insert(name.to_owned());
    apply(stage, model, &[])
}

fn interrupt(stage: &mut Stage, model: &mut Model, count: usize) -> Result {
    let line = |value: u32| format!("max_connections = {value}");
    stage.workdir.edit(&line(model.max_connections), &line(model.max_connections + 1))?;
    model.max_connections += 1;
    let earlier = newest_journal(stage)?;
    let run = stage.workdir.hacluster(&stage.lab, APPLY_TIMEOUT, &APPLY).start()?;
    wait_for("the steps before the interruption", seconds(180), Duration::from_millis(50), || {
        ensure!(newest_journal(stage)? != earlier && started_steps(stage)?.len() >= count, "too few");
        Ok(())
    })?;
    signal("KILL", stage.workdir.find_pid("apply")?)?;
    run.wait()?;
    apply(stage, model, &[])?;
    let effective = writer(stage)?.run("show max_connections")?;
    ensure!(effective == model.max_connections.to_string(), "max_connections is {effective}");
    Ok(())
}

/// Installs an update of keepalived, if the host has not had it yet, and reboots the host.
fn patch(stage: &mut Stage, host: &str) -> Result {
    let is_updated = |stage: &Stage| -> Result<bool> {
        Ok(stage.lab.sh(host, "dpkg-query -W keepalived")?.contains("+hac1"))
    };
    if !is_updated(stage)? {
        publish_updates(stage, &[host], "keepalived")?;
    }
    stage.expect(0, &["patch", "--on", host, "--reboot", "--auto-approve"])?;
    ensure!(is_updated(stage)?, "keepalived on {host} is not updated");
    Ok(())
}

fn replace(stage: &mut Stage, model: &mut Model, host: &'static str) -> Result {
    stage.lab.control(&["reset", host])?;
    model.down = Some(host);
    model.justified.extend(model.faults());
    add_packages(stage)?;
    if host == "nas" {
        private_registry::install(stage)?;
        SITE.push_images(stage)?;
    }
    wait_for_members(stage, model)?;
    model.down = None;
    apply(stage, model, &[])
}

/// Restores the database to a time before a row was added.
fn restore(stage: &mut Stage, model: &Model) -> Result {
    let sql = writer(stage)?;
    sql.run("create table if not exists drill (id bigint primary key)")?;
    sleep(seconds(1));
    let time = jiff::Timestamp::now().to_string();
    sql.run("insert into drill values (-1)")?;
    stage.expect(0, &["restore", &time, "--confirm", "year"])?;
    wait_for_members(stage, model).map(drop)
}
