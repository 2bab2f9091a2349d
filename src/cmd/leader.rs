//! Owns what a person asks of PostgreSQL's leader: to hand over, to feed a standby anew, to
//! stay where it is. Must not know how Patroni does it.

use std::time::{Duration, Instant};

use super::tolerant_load;
use super::unlock::Vault;
use super::world::World;
use super::{apply, block_on, consent, handover, maintenance, reach, status};
use crate::cli::{Globals, MaintenanceCommand, ReinitArgs, SwitchoverArgs};
use crate::component::patroni::group::{switchover_of, unfit};
use crate::component::patroni::mount_guard;
use crate::error::{Exit, Failure, Reason};
use crate::exec::LockedHosts;
use crate::group::{GroupId, Handover};
use crate::plan::Observed;
use crate::report::ui::Ui;
use crate::shell::quote;

/// A switchover takes seconds, a copy of the data as long as it takes.
const LIMIT: Duration = Duration::from_hours(48);

#[derive(Debug, Clone, Copy)]
pub(super) enum Wish<'a> {
    /// To whom; else to whoever is fit best.
    Switchover(Option<&'a str>),
    Restart(&'a str),
    Reinit(&'a str),
    Maintenance(MaintenanceCommand),
}

pub(super) fn switchover_command(ui: &Ui, globals: &Globals, args: &SwitchoverArgs) -> Result<Exit, Failure> {
    execute(ui, globals, Wish::Switchover(args.to.as_deref()), args.auto_approve)
}

pub(super) fn reinit_command(ui: &Ui, globals: &Globals, args: &ReinitArgs) -> Result<Exit, Failure> {
    execute(ui, globals, Wish::Reinit(&args.name), args.auto_approve)
}

pub(super) fn run(ui: &Ui, globals: &Globals, wish: Wish<'_>) -> Result<Exit, Failure> {
    execute(ui, globals, wish, false)
}

fn execute(ui: &Ui, globals: &Globals, wish: Wish<'_>, is_approved: bool) -> Result<Exit, Failure> {
    let world = tolerant_load::world(ui, globals, Vault::IfReadable)?;
    block_on(ask(ui, &world, wish, is_approved))??;
    Ok(Exit::Clean)
}

async fn ask(ui: &Ui, world: &World, wish: Wish<'_>, is_approved: bool) -> Result<(), Failure> {
    let (reached, observed) = reach::everyone(ui, world, &status::group_needs(world)).await?;
    let leader = GroupId::PATRONI.leader_host(&observed.view);
    // Whoever stopped the leader by hand must be able to end that.
    let member =
        || world.hosts.iter().find(|host| host.has("patroni") && reached.ok.contains_key(&host.name));
    let any = matches!(wish, Wish::Maintenance(..)).then(member).flatten().map(|host| host.name.clone());
    let leader = leader.or(any).ok_or_else(|| unsafe_now("nobody leads PostgreSQL now"))?;
    let asked = wish.asked(world, &observed, &leader)?;
    // Patroni rejects the request if the roles change while the question is open.
    if let Some(question) = asked.question.as_deref().filter(|_| !is_approved) {
        consent::yes_if_interactive(ui, question)?;
    }
    let hosts = LockedHosts::lock(&reached.ok, asked.word).await.map_err(apply::failure)?;
    if let Wish::Reinit(member) = wish {
        check_data_directory(&hosts, member).await?;
    }
    let started = Instant::now();
    if let Wish::Switchover(_) = wish {
        for remark in hosts.announce(GroupId::PATRONI, &leader).await {
            ui.say(&format!("{remark}\n"))?;
        }
    }
    let failed = |why: &str| Failure::new(Reason::Host, format!("{leader}: {}", why.trim()));
    let output = hosts.run(&leader, &asked.script, LIMIT).await.map_err(|why| failed(&why))?;
    // It may end well without having done it.
    let said = output.stdout_text();
    if !output.success() || !said.contains(asked.proof) {
        let last = said.lines().rfind(|line| !line.trim().is_empty());
        return Err(failed(&last.map_or_else(|| output.complaint(), str::to_owned)));
    }
    if let Wish::Maintenance(command) = wish {
        let members = world.hosts.iter().filter(|host| host.has("patroni"));
        let members = members.map(|host| host.name.as_str()).filter(|name| reached.ok.contains_key(*name));
        maintenance::ends_by_itself(&hosts, members, command).await.map_err(|why| failed(&why))?;
    }
    Ok(ui.done(&format!("{} ({:.0} s)\n", asked.done, started.elapsed().as_secs_f64()))?)
}

/// Fails if Patroni would delete unrelated files along with the member's data directory.
async fn check_data_directory(hosts: &LockedHosts, member: &str) -> Result<(), Failure> {
    let failure =
        |reason, why: &str| Failure::new(reason, format!("cannot reinitialize {member}: {}", why.trim()));
    let output = hosts.run(member, &mount_guard::command(), Duration::from_mins(1)).await;
    let output = output.map_err(|why| failure(Reason::Host, &why))?;
    if output.success() { Ok(()) } else { Err(failure(Reason::Unsafe, &output.complaint())) }
}

fn unsafe_now(why: &str) -> Failure {
    Failure::new(Reason::Unsafe, why.to_owned()).hint("`hacluster status` shows the members")
}

fn patronictl(call: &str) -> String {
    format!("patronictl -c /etc/patroni/config.yml {call} 2>&1")
}

/// One request to Patroni.
struct Asked {
    word: &'static str,
    script: String,
    /// Its answer has these words where it was done.
    proof: &'static str,
    done: String,
    /// The confirmation to ask for on a terminal.
    question: Option<String>,
}

impl Asked {
    /// A `patronictl` call that needs no confirmation.
    fn patronictl(word: &'static str, call: &str, done: String) -> Self {
        Self { word, script: patronictl(call), proof: "Success", done, question: None }
    }
}

impl Wish<'_> {
    fn asked(self, world: &World, observed: &Observed, leader: &str) -> Result<Asked, Failure> {
        let standby = |name: &str| {
            world.check_hosts([&name.to_owned()])?;
            if name == leader { Err(unsafe_now(&format!("{name} leads PostgreSQL"))) } else { Ok(()) }
        };
        Ok(match self {
            Self::Switchover(to) => {
                to.map_or(Ok(()), standby)?;
                switchover(world, observed, leader, to)?
            }
            Self::Restart(name) => {
                world.check_hosts([&name.to_owned()])?;
                let call = format!("restart {} {} --force", quote(world.name()), quote(name));
                Asked::patronictl("restart", &call, format!("{name} runs PostgreSQL anew"))
            }
            Self::Reinit(name) => {
                standby(name)?;
                let call = format!("reinit {} {} --force --wait", quote(world.name()), quote(name));
                let question = Some(format!(
                    "This deletes the PostgreSQL data on {name} and copies it again from the primary, {leader}.\n\
                     Reinitialize {name} in cluster {}?",
                    world.name()
                ));
                Asked { question, ..Asked::patronictl("reinit", &call, format!("{name} has its data anew")) }
            }
            Self::Maintenance(MaintenanceCommand::On { minutes }) => {
                let first = minutes.map_or_else(String::new, |minutes| format!("for {minutes} minutes, or "));
                let done = format!("no failover {first}until `hacluster maintenance off`");
                Asked::patronictl("maintenance", "pause --wait", done)
            }
            Self::Maintenance(MaintenanceCommand::Off) => {
                let done = "failovers are allowed again".to_owned();
                Asked::patronictl("maintenance", "resume --wait", done)
            }
        })
    }
}

/// To `to`, or to whoever is fit best.
fn switchover(world: &World, observed: &Observed, leader: &str, to: Option<&str>) -> Result<Asked, Failure> {
    let best = GroupId::PATRONI.hands_over(leader, None, &observed.view);
    let best = best.map_err(|refusal| unsafe_now(&refusal.says))?.map(|handover| handover.to);
    if let Some((to, why)) = to.and_then(|to| Some((to, unfit(to, &observed.view)?))) {
        return Err(unsafe_now(&format!("{to} cannot take over now: it {why}")));
    }
    let member = |host| observed.view.services.patroni.name(host).to_owned();
    let Some(to) = to.map(member).or(best) else {
        return Err(unsafe_now(&format!("{leader} is the only member")));
    };
    let done = format!("{to} leads PostgreSQL");
    let question = Some(format!(
        "Writes stop for about 1 s, and connections to {leader} are closed.\n\
         Switch the primary of cluster {} from {leader} to {to}?",
        world.name()
    ));
    let script = request(world, observed, leader, &switchover_of(member(leader), to));
    Ok(Asked { word: "switchover", script, proof: "Successfully switched over", done, question })
}

/// patronictl needs none of our secrets. But it starts for a second, and clients of a pool wait already.
fn request(world: &World, observed: &Observed, leader: &str, wanted: &Handover) -> String {
    let members = handover::members(world, leader, None);
    let (from, to) = (quote(&wanted.from), quote(&wanted.to));
    handover::script(world, &members, observed, GroupId::PATRONI, wanted).map_or_else(
        |_| patronictl(&format!("switchover --leader {from} --candidate {to} --force")),
        |script| script.expose().to_owned(),
    )
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::cmd::tests::load;
    use crate::secrets::Secrets;

    #[test]
    fn a_switchover_waits_for_patronictl_only_where_there_are_no_secrets() {
        let mut world = load(concat!(env!("CARGO_MANIFEST_DIR"), "/inventories/lab.toml").into());
        let wanted = switchover_of("node1".to_owned(), "node2".to_owned());
        let mut asked = |secrets: Option<Secrets>| {
            world.secrets = secrets.map(Arc::new);
            request(&world, &Observed::default(), "node1", &wanted)
        };
        assert_eq!(asked(None), patronictl("switchover --leader node1 --candidate node2 --force"));
        let direct = asked(Some(Secrets::generate("cold", 1_790_000_000).unwrap()));
        assert!(direct.contains("8008/switchover") && direct.contains(r#""candidate":"node2""#), "{direct}");
    }
}
