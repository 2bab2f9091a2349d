//! Drills of overlay networks and Proxmox containers. Each scenario is a shell script in this directory.

use crate::command::Result;
use crate::fixture::StartState;
use crate::lab::{repository_root, seconds};
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

const WIREGUARD: Drill = Drill {
    name: "wireguard",
    cases: &[],
    tier: Tier::Full,
    // An apply that stops at the overlay must not have installed any service.
    start_state: StartState::Bare,
    modifies_hosts: true,
    expected: "no lock-out; the database survives a key rotation, an isolated site and a late overlay",
    run: |stage| run_scenario(stage, "wireguard"),
};

pub const DRILLS: &[Drill] = &[
    WIREGUARD,
    Drill {
        name: "management-overlay",
        start_state: StartState::Fresh,
        expected: "the VIP and replication use the LAN; an operator reaches SSH only through the overlay",
        run: |stage| run_scenario(stage, "management"),
        ..WIREGUARD
    },
    Drill {
        name: "tailscale",
        expected: "a wrong auth key installs no service; a node that boots without the coordination server rejoins",
        run: |stage| run_scenario(stage, "tailscale"),
        ..WIREGUARD
    },
    Drill {
        name: "proxmox",
        start_state: StartState::Fresh,
        expected: "one apply creates and provisions the containers; they grow, and only --allow-destroy deletes one",
        run: |stage| run_scenario(stage, "proxmox"),
        ..WIREGUARD
    },
];

fn run_scenario(stage: &mut Stage, name: &str) -> Result<String> {
    // The scenario runs in the lab's network, where nothing can be downloaded.
    let packages: &[&str] = match name {
        "tailscale" => &["gpg", "iputils-ping"],
        "proxmox" => &["lxc", "uidmap", "iputils-ping", "wireguard-tools", "wireguard-go"],
        _ => &["wireguard-tools", "wireguard-go", "iputils-ping"],
    };
    stage.lab.run(seconds(600), &[&["packages"], packages].concat())?;
    if name == "tailscale" {
        stage.lab.run(seconds(1800), &["program", name])?;
    }
    let dir = repository_root().join("tests/lab");
    let script = format!("PATH='{0}':$PATH bash '{0}/drills/sites/{name}.sh'", dir.display());
    let output = stage.workdir.shell(&stage.lab, seconds(1800), &script)?.run()?.ok()?;
    Ok(output.stdout.lines().last().unwrap_or_default().to_owned())
}
