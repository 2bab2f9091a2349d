//! Owns what a person asks of PostgreSQL's leader: to hand over, to feed a standby anew, to
//! stay where it is. Must not know how Patroni does it.

use std::time::{Duration, Instant};

use super::unlock::Vault;
use super::world::World;
use super::{apply, block_on, maintenance, reach, status};
use crate::cli::{Globals, MaintenanceCommand};
use crate::component::patroni::group::unfit;
use crate::error::{Exit, Failure, Reason};
use crate::exec::LockedHosts;
use crate::group::GroupId;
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

pub(super) fn run(ui: &Ui, globals: &Globals, wish: Wish<'_>) -> Result<Exit, Failure> {
    let world = World::load(globals, Vault::IfReadable)?;
    block_on(ask(ui, &world, wish))??;
    Ok(Exit::Clean)
}

async fn ask(ui: &Ui, world: &World, wish: Wish<'_>) -> Result<(), Failure> {
    let (reached, observed) = reach::everyone(ui, world, &status::group_needs(world)).await?;
    let leader = GroupId::PATRONI.leader_host(&observed.view);
    // Whoever stopped the leader by hand must be able to end that.
    let member =
        || world.hosts.iter().find(|host| host.has("patroni") && reached.ok.contains_key(&host.name));
    let any = matches!(wish, Wish::Maintenance(..)).then(member).flatten().map(|host| host.name.clone());
    let leader = leader.or(any).ok_or_else(|| unsafe_now("nobody leads PostgreSQL now"))?;
    let asked = wish.asked(world, &observed, &leader)?;
    let hosts = LockedHosts::lock(&reached.ok, asked.word).await.map_err(apply::failure)?;
    let started = Instant::now();
    if let Wish::Switchover(_) = wish {
        for remark in hosts.announce(GroupId::PATRONI, &leader).await {
            ui.say(&format!("{remark}\n"))?;
        }
    }
    let script = format!("patronictl -c /etc/patroni/config.yml {} 2>&1", asked.call);
    let failed = |why: &str| Failure::new(Reason::Host, format!("{leader}: {}", why.trim()));
    let output = hosts.run(&leader, &script, LIMIT).await.map_err(|why| failed(&why))?;
    // It may end well without having done it.
    let said = output.stdout_text();
    if !output.success() || !said.contains(asked.proof) {
        return Err(failed(said.lines().rfind(|line| !line.trim().is_empty()).unwrap_or("no answer")));
    }
    if let Wish::Maintenance(command) = wish {
        let members = world.hosts.iter().filter(|host| host.has("patroni"));
        let members = members.map(|host| host.name.as_str()).filter(|name| reached.ok.contains_key(*name));
        maintenance::ends_by_itself(&hosts, members, command).await.map_err(|why| failed(&why))?;
    }
    Ok(ui.done(&format!("{} ({:.0} s)\n", asked.done, started.elapsed().as_secs_f64()))?)
}

fn unsafe_now(why: &str) -> Failure {
    Failure::new(Reason::Unsafe, why.to_owned()).hint("`hacluster status` shows the members")
}

/// One call of patronictl.
struct Asked {
    word: &'static str,
    call: String,
    /// Its answer has these words where it was done.
    proof: &'static str,
    done: String,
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
                switchover(observed, leader, to)?
            }
            Self::Restart(name) => {
                world.check_hosts([&name.to_owned()])?;
                let call = format!("restart {} {} --force", quote(world.name()), quote(name));
                Asked {
                    word: "restart",
                    call,
                    proof: "Success",
                    done: format!("{name} runs PostgreSQL anew"),
                }
            }
            Self::Reinit(name) => {
                standby(name)?;
                let call = format!("reinit {} {} --force --wait", quote(world.name()), quote(name));
                Asked { word: "reinit", call, proof: "Success", done: format!("{name} has its data anew") }
            }
            Self::Maintenance(MaintenanceCommand::On { minutes }) => {
                let first = minutes.map_or_else(String::new, |minutes| format!("for {minutes} minutes, or "));
                let done = format!("no failover {first}until `hacluster maintenance off`");
                Asked { word: "maintenance", call: "pause --wait".to_owned(), proof: "Success", done }
            }
            Self::Maintenance(MaintenanceCommand::Off) => {
                let done = "failovers are allowed again".to_owned();
                Asked { word: "maintenance", call: "resume --wait".to_owned(), proof: "Success", done }
            }
        })
    }
}

/// To `to`, or to whoever is fit best.
fn switchover(observed: &Observed, leader: &str, to: Option<&str>) -> Result<Asked, Failure> {
    let best = GroupId::PATRONI.hands_over(leader, None, &observed.view);
    let best = best.map_err(|refusal| unsafe_now(&refusal.says))?.map(|handover| handover.to);
    if let Some((to, why)) = to.and_then(|to| Some((to, unfit(to, &observed.view)?))) {
        return Err(unsafe_now(&format!("{to} cannot take over now: it {why}")));
    }
    let Some(to) = to.map(str::to_owned).or(best) else {
        return Err(unsafe_now(&format!("{leader} is the only member")));
    };
    let call = format!("switchover --leader {} --candidate {} --force", quote(leader), quote(&to));
    let done = format!("{to} leads PostgreSQL");
    Ok(Asked { word: "switchover", call, proof: "Successfully switched over", done })
}
