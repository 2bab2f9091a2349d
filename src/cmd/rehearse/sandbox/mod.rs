//! Temporary hosts on this machine: systemd-nspawn containers in a network namespace without a route out.
//!
//! The shell scripts in `scripts` do the work, and the test lab uses them too. A [`Sandbox`] writes them and
//! its settings to a directory, and runs `scripts/rehearse` as root.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::fs::{self, Permissions};
use std::io;
use std::net::Ipv4Addr;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::Path;
use std::process::ExitStatus;

use include_dir::{Dir, include_dir};
use tokio::process::Command;
use tokio::signal::unix::{SignalKind, signal};

use crate::base::shell::quote;

static SCRIPTS: Dir<'_> = include_dir!("$CARGO_MANIFEST_DIR/src/cmd/rehearse/sandbox/scripts");
const NAMESPACE: &str = "hacluster-rehearsal";
/// The directory with the image, the SSH key and the hosts' disks.
pub(crate) const CACHE: &str = "/var/cache/hacluster-rehearsal";
/// The path at which one host receives the input directory `payload`.
pub(crate) const PAYLOAD_PATH: &str = "/var/lib/rehearsal-payload";

#[derive(Debug, PartialEq, Eq)]
pub(crate) struct SandboxHost {
    pub(crate) name: String,
    pub(crate) address: Ipv4Addr,
    pub(crate) prefix: u8,
    /// The address that this machine has in the host's subnet.
    pub(crate) gateway: Ipv4Addr,
}

#[derive(Debug, Default)]
pub(crate) struct Sandbox {
    /// The code name of the hosts' Debian release.
    pub(crate) suite: String,
    pub(crate) hosts: Vec<SandboxHost>,
    /// The packages that the hosts can install.
    pub(crate) packages: BTreeSet<String>,
    /// Package sources besides Debian, as lines of `sources.list`.
    pub(crate) apt_sources: Vec<String>,
    pub(crate) payload_host: Option<String>,
}

/// Returns whether this process is confined to the sandbox's network.
pub(crate) fn is_inside() -> bool {
    let identity = |path: &str| fs::metadata(path).ok().map(|file| (file.dev(), file.ino()));
    let own = identity("/proc/self/ns/net");
    own.is_some() && own == identity(&format!("/run/netns/{NAMESPACE}"))
}

pub(crate) fn has_network() -> bool {
    Path::new("/run/netns").join(NAMESPACE).exists()
}

impl Sandbox {
    /// Removes the hosts and disks of an earlier sandbox, and keeps the image.
    pub(crate) async fn remove(input: &Path) -> io::Result<ExitStatus> {
        if !Path::new(CACHE).exists() {
            return Ok(ExitStatus::default());
        }
        Self::default().run(input, &["--remove".into()]).await
    }

    /// Starts the hosts, runs `command` in `input/project`, and removes the hosts. If `command` is empty, only
    /// rebuilds the image.
    pub(crate) async fn run(&self, input: &Path, command: &[OsString]) -> io::Result<ExitStatus> {
        let scripts = input.join("scripts");
        fs::create_dir(&scripts)?;
        SCRIPTS.extract(&scripts)?;
        fs::set_permissions(scripts.join("keep-running"), Permissions::from_mode(0o755))?;
        fs::write(input.join("settings"), self.settings())?;
        // The script also receives Ctrl-C, and this process must wait for its cleanup.
        let _interrupts = signal(SignalKind::interrupt())?;
        let launcher = if rustix::process::geteuid().is_root() { "env" } else { "sudo" };
        Command::new(launcher).arg("bash").arg(scripts.join("rehearse")).args(command).status().await
    }

    fn settings(&self) -> String {
        let suite = quote(&self.suite);
        let mut text = format!("CACHE={CACHE} NS={NAMESPACE} PAYLOAD_PATH={PAYLOAD_PATH} SUITE={suite}\n");
        let gateways: BTreeSet<_> =
            self.hosts.iter().map(|host| format!("{}/{}", host.gateway, host.prefix)).collect();
        text += &array("GATEWAYS", &gateways);
        text += &array("PACKAGES", &self.packages);
        text += &array("APT_SOURCES", &self.apt_sources);
        for (index, SandboxHost { name, address, prefix, gateway }) in self.hosts.iter().enumerate() {
            // A node's name can be too long for the name of a network interface.
            let id = format!("rehearsal{index}");
            text += &format!("ADDRESS[{id}]={address} HOST_NAME[{id}]={}\n", quote(name));
            text += &format!("HOST_NETWORK[{id}]='Address={address}/{prefix}\nGateway={gateway}'\n");
            if self.payload_host.as_ref() == Some(name) {
                text += &format!("PAYLOAD_HOST={id}\n");
            }
        }
        text
    }
}

fn array<'a>(name: &str, values: impl IntoIterator<Item = &'a String>) -> String {
    format!("{name}=({})\n", values.into_iter().map(|value| quote(value)).collect::<Vec<_>>().join(" "))
}
