//! Installs hacluster on a spare host, where a user who is not root builds a cluster with three commands.

use std::fs;
use std::path::PathBuf;
use std::time::Instant;

use crate::command::{Result, TimedCommand};
use crate::fixture::StartState;
use crate::lab::{NODES, address, repository_root, seconds};
use crate::page::DocPage;
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

const DEB: Drill = Drill {
    name: "install-deb",
    cases: &[],
    tier: Tier::Full,
    start_state: StartState::Bare,
    modifies_hosts: true,
    expected: "init, plan and apply give a healthy cluster with encrypted secrets, without root or the age program",
    run: |stage| with_control_machine(stage, install_deb),
};

pub const DRILLS: &[Drill] = &[
    DEB,
    Drill { name: "install-cargo", run: |stage| with_control_machine(stage, install_from_git), ..DEB },
];

const LAPTOP: &str = "node5";

fn with_control_machine(stage: &mut Stage, install: fn(&mut Stage) -> Result) -> Result<String> {
    stage.lab.run(seconds(300), &["up", LAPTOP])?;
    stage.lab.control(&["reset", LAPTOP])?;
    let result = install(stage).and_then(|()| build_cluster(stage));
    stage.lab.control(&["kill", LAPTOP])?;
    result
}

/// Returns this machine's path to a file of the control machine.
fn laptop_path(stage: &Stage, path: &str) -> Result<PathBuf> {
    Ok(PathBuf::from(stage.lab.run(seconds(5), &["root", LAPTOP])?.stdout.trim()).join(path))
}

fn install_deb(stage: &mut Stage) -> Result {
    let paths = [
        repository_root().join(".ci/package"),
        stage.workdir.binary().to_owned(),
        laptop_path(stage, "root/cold")?,
    ];
    let [script, binary, directory] = paths.each_ref().map(|path| path.to_string_lossy());
    TimedCommand::new(seconds(300), [&*script, &binary, &directory]).run()?.ok()?;
    let mut page = DocPage::read_section("docs/getting-started/install.md", "Install a release")?;
    page.use_host(Some(LAPTOP));
    stage.lab.sh(LAPTOP, "echo 'APT::Get::Assume-Yes true;' >/etc/apt/apt.conf.d/99-yes")?;
    page.run(stage, "sha256sum")?;
    page.run(stage, "sudo apt install")?;
    page.finish()?;
    let check = "dpkg -L hacluster | grep man1/hacluster-backup-now.1.gz && bash /usr/share/bash-completion/completions/hacluster";
    stage.lab.sh(LAPTOP, check).map(drop)
}

/// Builds the last commit. The build is not optimised, because that would take three times as long.
fn install_from_git(stage: &mut Stage) -> Result {
    let (url, root) = (format!("file://{}", repository_root().display()), laptop_path(stage, "usr/local")?);
    let cargo = [
        "cargo",
        "install",
        "--debug",
        "--locked",
        "--git",
        &url,
        "--root",
        &root.to_string_lossy(),
        "hacluster",
    ];
    TimedCommand::new(seconds(1800), cargo).run()?.ok().map(drop)
}

fn build_cluster(stage: &Stage) -> Result<String> {
    for file in ["id_ed25519", "id_ed25519.pub"] {
        let copy = laptop_path(stage, "home/ops/.ssh")?.join(file);
        fs::copy(stage.lab.cache.join(file), copy).map_err(|error| format!("{file}: {error}"))?;
    }
    stage.lab.sh(LAPTOP, "! command -v age && chown -R ops /home/ops")?;
    let as_user = |script: &str| {
        stage.lab.try_sh(LAPTOP, seconds(600), &format!("runuser -l ops -c '{script}' </dev/null"))?.ok()
    };
    let start = Instant::now();
    as_user(&format!("hacluster init {} --accept-new", NODES.map(address).join(" ")))?;
    as_user("hacluster plan")?;
    as_user("hacluster apply --auto-approve")?;
    let took = start.elapsed().as_secs();
    as_user(
        "hacluster status && hacluster plan --detailed-exitcode && test -s secrets.age && test ! -e secrets.toml",
    )?;
    Ok(format!("healthy after {took} s"))
}
