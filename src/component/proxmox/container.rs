//! The `proxmox_container` resource: an unprivileged LXC container, managed through `pct`.
//!
//! Only changes that a running node tolerates are made. A container belongs to the cluster if it has both
//! the cluster's tag and the node's host name.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::base::shell::{quote, words};
use crate::facts::{Fact, Facts, Needs, View};
use crate::playbook::resource::change::{self, ActualState, Change, FieldChange, Fields, fields};
use crate::playbook::resource::{Removable, RemovalPolicy, RemovalStage, ResourceKind, Script};

const FUNCTIONS: &str = include_str!("container.sh");
const RESIZE_FUNCTION: &str = include_str!("resize.sh");
const LIST_QUERY: &str = "pct list";
const RUNNING: &str = "running";

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ProxmoxContainer {
    pub id: String,
    pub hostname: String,
    pub tag: String,
    pub template: String,
    pub storage: String,
    pub cores: String,
    pub memory_mib: String,
    pub disk_gib: String,
    pub bridge: String,
    /// The address with its prefix length.
    pub address: String,
    pub gateway: String,
    /// The user on the hypervisor whose authorized keys a new container receives.
    pub keys_from: String,
}

/// Wraps a `pct` query for a probe. The disks stay read-only, but `pct` needs shared memory and lock files.
fn in_probe(query: &str) -> String {
    let script = format!("mount -o remount,bind,rw /dev/shm; mount -o remount,bind,rw /run; {query}");
    format!("unshare --mount sh -c {}", quote(&script))
}

/// The output of `pct config`, and the container's `status` from `pct list`.
struct Config<'a>(BTreeMap<&'a str, &'a str>);

impl<'a> Config<'a> {
    fn get(&self, key: &str) -> &'a str {
        self.0.get(key).copied().unwrap_or_default()
    }

    /// Returns one part of a value such as `name=eth0,bridge=vmbr0`.
    fn property(&self, key: &str, name: &str) -> &'a str {
        self.get(key)
            .split(',')
            .find_map(|part| part.strip_prefix(name)?.strip_prefix('='))
            .unwrap_or_default()
    }

    /// Returns the size of the root disk, which `pct` prints in the largest unit that divides it.
    fn disk_gib(&self) -> Option<f64> {
        let size = self.property("rootfs", "size");
        let units = [("T", 1), ("G", 0), ("M", -1), ("K", -2), ("", -3)];
        units.iter().find_map(|(unit, power)| {
            Some(size.strip_suffix(unit)?.parse::<f64>().ok()? * 1024_f64.powi(*power))
        })
    }
}

impl ProxmoxContainer {
    fn config_query(&self) -> String {
        format!("pct config {} --current 1", quote(&self.id))
    }

    /// Returns `None` if the container does not exist, and an error if that is unknown.
    fn config<'a>(&self, host: &'a Facts) -> Result<Option<Config<'a>>, String> {
        let output = |query: &str| match host.query_outputs.get(&in_probe(query)) {
            Some(Fact::Present(output)) => Ok(output),
            Some(Fact::Unreadable(why)) => Err(format!("`{query}` failed: {why}")),
            _ => Err(format!("`{query}` did not run")),
        };
        let mut rows = output(LIST_QUERY)?.lines().map(str::split_whitespace);
        let status = rows.find_map(|mut row| row.next().filter(|id| *id == self.id).and(row.next()));
        let Some(status) = status else { return Ok(None) };
        let settings = output(&self.config_query())?.lines().filter_map(|line| line.split_once(": "));
        Ok(Some(Config(settings.chain([("status", status)]).collect())))
    }

    fn owns(&self, config: &Config<'_>) -> bool {
        config.get("hostname") == self.hostname
            && config.get("tags").split([';', ',', ' ']).any(|tag| tag == self.tag)
    }

    /// Returns the reason why a field of an existing container cannot be changed.
    fn refusal(&self, config: &Config<'_>, FieldChange { name, from, to }: &FieldChange) -> Option<String> {
        let (id, lock) = (&self.id, config.get("lock"));
        let shrinks = to.parse::<f64>().ok() < from.parse().ok();
        Some(match name.as_str() {
            _ if !lock.is_empty() => {
                format!("container {id} is locked ({lock}); wait for that task of Proxmox to end")
            }
            "disk_gib" if shrinks => {
                format!("the disk of container {id} has {from} GiB and cannot shrink; raise `disk_gib`")
            }
            "memory_mib" if shrinks && config.get("status") == RUNNING => format!(
                "less memory could kill the services in container {id}; run `pct shutdown {id}`, then apply again"
            ),
            "storage" | "bridge" | "address" | "gateway" => format!(
                "the {name} of container {id} is {from}, not {to}; change it in Proxmox, or correct the inventory"
            ),
            _ => return None,
        })
    }

    fn create_command(&self) -> String {
        let rootfs = format!("{}:{}", self.storage, self.disk_gib);
        let network = format!("name=eth0,bridge={},ip={},gw={}", self.bridge, self.address, self.gateway);
        let options = [
            ["--hostname", &self.hostname],
            ["--tags", &self.tag],
            ["--cores", &self.cores],
            ["--memory", &self.memory_mib],
            ["--swap", "0"],
            ["--rootfs", &rootfs],
            ["--net0", &network],
            ["--unprivileged", "1"],
            // systemd's sandboxes need nesting, Docker needs keyctl, and an overlay needs the TUN device.
            ["--features", "nesting=1,keyctl=1"],
            ["--dev0", "/dev/net/tun"],
            ["--onboot", "1"],
        ];
        let command = ["hac_pct_create", &self.keys_from, &self.id, &self.template];
        words(command.into_iter().chain(options.into_iter().flatten()))
    }
}

impl ResourceKind for ProxmoxContainer {
    fn name(&self) -> String {
        self.id.clone()
    }

    fn add_needs(&self, needs: &mut Needs) {
        needs.queries.extend([in_probe(LIST_QUERY), in_probe(&self.config_query())]);
    }

    fn desired_state(&self) -> Option<Fields> {
        Some(fields([
            ("hostname", &self.hostname),
            ("cores", &self.cores),
            ("memory_mib", &self.memory_mib),
            ("disk_gib", &self.disk_gib),
            ("storage", &self.storage),
            ("bridge", &self.bridge),
            ("address", &self.address),
            ("gateway", &self.gateway),
            ("onboot", "1"),
            ("status", RUNNING),
        ]))
    }

    fn actual_state(&self, host: &Facts, _cluster: &View) -> ActualState {
        match self.config(host) {
            Err(why) => ActualState::Unreadable(why),
            Ok(Some(config)) if self.owns(&config) => ActualState::Fields(fields([
                ("hostname", config.get("hostname")),
                ("cores", config.get("cores")),
                ("memory_mib", config.get("memory")),
                ("disk_gib", &config.disk_gib().unwrap_or_default().to_string()),
                ("storage", config.get("rootfs").split(':').next().unwrap_or_default()),
                ("bridge", config.property("net0", "bridge")),
                ("address", config.property("net0", "ip")),
                ("gateway", config.property("net0", "gw")),
                ("onboot", config.get("onboot")),
                ("status", config.get("status")),
            ])),
            Ok(_) => ActualState::Absent,
        }
    }

    fn diff(&self, host: &Facts, cluster: &View) -> Change {
        let change = change::compare(self.desired_state(), self.actual_state(host, cluster));
        let Ok(Some(config)) = self.config(host) else { return change };
        if !self.owns(&config) {
            let Self { id, hostname, tag, .. } = self;
            return Change::Refused(format!(
                "container {id} exists, but is not {hostname} with the tag {tag}; choose another `id`"
            ));
        }
        let refusal = change.fields().iter().find_map(|field| self.refusal(&config, field));
        refusal.map_or(change, Change::Refused)
    }

    fn apply_script(&self, change: &Change) -> Script {
        let id = quote(&self.id);
        let update = |field: &FieldChange| match (field.name.as_str(), quote(&field.to)) {
            ("disk_gib", size) => Some(format!("{RESIZE_FUNCTION}hac_pct_resize {id} {size}G")),
            ("memory_mib", size) => Some(format!("pct set {id} --memory {size}")),
            (option @ ("cores" | "onboot"), value) => Some(format!("pct set {id} --{option} {value}")),
            _ => None,
        };
        let commands = match change {
            Change::Remove => format!("pct destroy {id}"),
            Change::Create(_) => self.create_command(),
            _ => change.fields().iter().filter_map(update).collect::<Vec<_>>().join("\n"),
        };
        if change.new_value("status").is_none() {
            return Script::new(commands);
        }
        let address = quote(self.address.split('/').next().unwrap_or_default());
        Script::new(format!("{FUNCTIONS}\nhac_pct_unused {address}\n{commands}\nhac_pct_start {id}"))
    }
}

impl Removable for ProxmoxContainer {
    fn removal_policy(&self) -> RemovalPolicy {
        RemovalPolicy::WithData {
            stage: RemovalStage::Objects,
            why: "the container holds the data of a node",
            lost: format!("container {} ({}) and its disks", self.id, self.hostname),
        }
    }

    /// Keeps a running container, because it may still be a member of a quorum.
    fn removal_blocker(
        &self,
        _also_removed: &BTreeSet<String>,
        host: &Facts,
    ) -> Result<Option<String>, String> {
        let is_running = self.config(host)?.is_some_and(|config| config.get("status") == RUNNING);
        Ok(is_running
            .then(|| format!("the container is running; stop it first with `pct shutdown {}`", self.id)))
    }
}
