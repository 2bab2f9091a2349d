//! Drills for `init`: it turns a list of addresses into an inventory that yields a healthy cluster.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;

use crate::command::{Result, ensure};
use crate::lab::{HOSTS, address};
use crate::product::read;
use crate::runner::{Drill, Tier};
use crate::stage::{Ground, Stage};

pub const DRILLS: &[Drill] = &[Drill {
    name: "first-file",
    cases: &[],
    tier: Tier::Quick,
    ground: Ground::Applied,
    disturbs: false,
    expected: "a sound file, with an address that nobody has",
    run: first_file,
}];

pub const FRESH: &[Drill] = &[Drill {
    name: "first-minutes",
    cases: &[],
    tier: Tier::Full,
    ground: Ground::Fresh,
    disturbs: true,
    expected: "init, apply, healthy: three commands, also where logins greet and a proxy is set",
    run: first_minutes,
}];

/// Copies the lab's private SSH key to the default location in the operator's home directory.
pub(super) fn key(stage: &Stage) -> Result {
    let ssh = stage.folder.path("home/.ssh");
    let own = ssh.join("id_ed25519");
    let copied = fs::create_dir_all(&ssh).and_then(|()| fs::copy(stage.lab.cache.join("id_ed25519"), &own));
    let kept = copied.and_then(|_| fs::set_permissions(&own, fs::Permissions::from_mode(0o600)));
    kept.map_err(|error| format!("{}: {error}", own.display()))
}

fn init<'w>(before: &[&'w str]) -> Vec<&'w str> {
    let [node1, node2, node3, nas] = HOSTS.map(address);
    [before, &["init", node1, node2, node3, "--nas", nas, "--accept-new"]].concat()
}

fn first_file(stage: &mut Stage) -> Result<String> {
    key(stage)?;
    let public = "id_ed25519.pub";
    let copied = fs::copy(stage.lab.cache.join(public), stage.folder.path("home/.ssh").join(public));
    copied.map_err(|error| format!("{public}: {error}"))?;
    fs::create_dir_all(stage.folder.path("new")).map_err(|error| error.to_string())?;
    let file = ["--file", "new/cluster.toml"];
    let made = stage.expect(0, &init(&file))?;
    let text = read(&stage.folder.path("new/cluster.toml"))?;
    ensure!(!text.contains("\"192.168.15.200\""), "the address of another cluster is proposed:\n{text}");
    ensure!(text.contains("database = \"192.168.15.20"), "no address is proposed:\n{text}");
    ensure!(text.contains("\"ssh-ed25519 "), "the secrets are kept in plain:\n{text}");
    ensure!(text.contains("\"age1"), "the secrets have no recovery key:\n{text}");
    stage.expect(0, &[&file[..], &["validate"]].concat())?;
    let again = stage.expect(1, &init(&file))?;
    ensure!(again.stderr.contains("is there already"), "{}", again.describe());
    ensure!(read(&stage.folder.path("new/cluster.toml"))? == text, "a second init wrote the file again");
    Ok(format!("written in {:.1} s", made.took.as_secs_f64()))
}

/// A script that makes a host look used: it sets a system-wide proxy and a login greeting.
const LIVED_ON: &str =
    "printf '%s\\n' https_proxy=http://192.168.15.1:9 HTTP_PROXY=http://192.168.15.1:9 >>/etc/environment
printf '%s\\n' 'echo welcome back' 'echo -n and good luck' >>/root/.bashrc";

fn first_minutes(stage: &mut Stage) -> Result<String> {
    key(stage)?;
    stage.lab.on_all(&HOSTS, LIVED_ON)?;
    let greeted = stage.lab.sh("node1", "env")?;
    ensure!(greeted.contains("welcome back") && greeted.contains("https_proxy="), "no oddity: {greeted}");
    fs::remove_file(stage.folder.path("cluster.toml")).map_err(|error| error.to_string())?;
    let made = stage.expect(0, &init(&[]))?;
    let applied = stage.expect(0, &["apply", "--auto-approve"])?;
    let status = stage.expect(0, &["status"])?;
    ensure!(status.stdout.contains(": healthy."), "{}", status.stdout);
    stage.expect_converged()?;
    let (made, applied) = (made.took.as_secs_f64(), applied.took.as_secs_f64());
    Ok(format!("init {made:.1} s, apply {applied:.0} s, healthy"))
}
