//! Owns `ssh`: the program of that name, told how the inventory reaches a host. Must not know
//! what is done there.

use std::os::unix::process::CommandExt as _;
use std::process::Command;
use std::sync::Arc;

use super::tolerant_load;
use super::unlock::Vault;
use super::world::World;
use super::{block_on, reach, status};
use crate::cli::{Globals, SshArgs};
use crate::error::{Exit, Failure, Reason};
use crate::group::GroupId;
use crate::report::ui::Ui;
use crate::shell::words;
use crate::transport::Target;

const LEADER: &str = "leader";

pub(super) fn run(ui: &Ui, globals: &Globals, args: &SshArgs) -> Result<Exit, Failure> {
    let world = tolerant_load::world(ui, globals, Vault::Shut)?;
    let called = world.hosts.iter().any(|host| host.name == LEADER);
    let name = if args.node == LEADER && !called { leader(ui, &world)? } else { args.node.clone() };
    world.check_hosts([&name])?;
    let target = reach::targets(&world, &[&name], &Arc::default()).remove(0);
    let key = world.inventory.ssh.key.as_ref();
    let key = key.map(|key| reach::local(&world, key).to_string_lossy().into_owned());
    // It takes our place, so that a terminal is all its own.
    let error = Command::new("ssh").args(way(&target, key.as_deref())).args(&args.command).exec();
    Err(Failure::new(Reason::Usage, format!("ssh did not start: {error}")).hint("install openssh-client"))
}

fn leader(ui: &Ui, world: &World) -> Result<String, Failure> {
    let (_, observed) = block_on(reach::everyone(ui, world, &status::group_needs(world)))??;
    let none = || {
        Failure::new(Reason::Unsafe, "nobody leads PostgreSQL now")
            .hint("`hacluster status` shows the members")
    };
    GroupId::PATRONI.leader_host(&observed.view).ok_or_else(none)
}

/// What ssh is told of a host; jump hosts are judged by the same known hosts.
fn way(target: &Target, key: Option<&str>) -> Vec<String> {
    let files = target.known_hosts.iter().map(|file| file.to_string_lossy());
    let files = files.collect::<Vec<_>>().join(" ");
    let mut way = vec![
        "-p".to_owned(),
        target.port.to_string(),
        "-o".to_owned(),
        format!("UserKnownHostsFile={files}"),
    ];
    if let Some(key) = key {
        way.extend(["-i".to_owned(), key.to_owned()]);
    }
    if let Some(via) = &target.via {
        let mut jump = vec!["ssh".to_owned(), "-W".to_owned(), "%h:%p".to_owned()];
        jump.extend(self::way(via, key));
        way.extend(["-o".to_owned(), format!("ProxyCommand={}", words(jump.iter().map(String::as_str)))]);
    }
    way.push(format!("{}@{}", target.user, target.address));
    way
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn a_host_behind_another_is_reached_through_it() {
        let target = |address: &str, via: Option<Target>| Target {
            name: String::new(),
            address: address.to_owned(),
            port: 22,
            user: "root".to_owned(),
            keyring: Arc::default(),
            known_hosts: vec!["/k".into()],
            accept_new: false,
            connect_timeout: Duration::ZERO,
            via: via.map(Arc::new),
        };
        let way = way(&target("10.0.0.1", Some(target("gate", None))), Some("/key"));
        assert_eq!(
            way.join(" "),
            "-p 22 -o UserKnownHostsFile=/k -i /key -o ProxyCommand=ssh -W %h:%p -p 22 -o UserKnownHostsFile=/k -i /key root@gate root@10.0.0.1"
        );
    }
}
