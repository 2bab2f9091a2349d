//! The commands that reach an application's containers on each runtime.

use serde_json::{Value as Json, json};

use crate::base::shell::{quote, words};
use crate::inventory::Host;
use crate::inventory::declaration::constraints::Runtime;
use crate::inventory::product::app::{DockerApp, built_in_apps};
use crate::inventory::tables::DeclaredTable;
use crate::project::cluster::Cluster;
use crate::report::error::{Failure, Reason};

const PROGRAM: &str = "/usr/local/sbin/hacluster-app";
const NOMAD: &str = "/usr/local/sbin/nomad";

/// The streams that a command in a container receives from the user.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Streams {
    None,
    Input,
    Terminal,
}

impl Streams {
    /// Returns the option of Docker and kubectl.
    fn option(self) -> &'static str {
        if self == Self::Terminal { "-it" } else { "-i" }
    }
}

#[derive(Debug)]
pub(crate) struct Application<'w> {
    pub(crate) table: DeclaredTable<'w>,
    pub(crate) runtime: Runtime,
    /// The nodes that can run the commands.
    pub(crate) nodes: Vec<&'w str>,
}

impl<'w> Application<'w> {
    pub(crate) fn all(cluster: &'w Cluster) -> Vec<Self> {
        let containers = DockerApp::all(&cluster.inventory);
        let application = |table: DeclaredTable<'w>| {
            let container = containers.iter().find(|app| app.name() == table.text("name"));
            let runtime = container.map_or(Runtime::Kubernetes, |app| {
                if app.is_on_nomad { Runtime::Nomad } else { Runtime::Docker }
            });
            let can_run = |host: &&Host| match runtime {
                Runtime::Docker => container.is_some_and(|app| app.runs_on(host)),
                Runtime::Nomad => host.has("nomad"),
                _ => host.has("k3s"),
            };
            Self {
                table,
                runtime,
                nodes: cluster.hosts.iter().filter(can_run).map(|host| &*host.name).collect(),
            }
        };
        built_in_apps(&cluster.inventory).into_iter().map(application).collect()
    }

    pub(crate) fn find(cluster: &'w Cluster, name: &str) -> Result<Self, Failure> {
        let all = Self::all(cluster);
        let known = all.iter().map(Self::name).collect::<Vec<_>>().join(", ");
        all.into_iter().find(|app| app.name() == name).ok_or_else(|| {
            let failure = Failure::new(Reason::Usage, format!("the inventory has no application {name:?}"));
            if known.is_empty() { failure } else { failure.hint(format!("choose from {known}")) }
        })
    }

    pub(crate) fn name(&self) -> &'w str {
        self.table.text("name")
    }

    /// Returns the application `name`, followed by its processes.
    pub(crate) fn with_processes(cluster: &'w Cluster, name: &str) -> Result<Vec<Self>, Failure> {
        let processes = Self::all(cluster).into_iter().filter(|app| app.table.text("part_of") == name);
        Ok([Self::find(cluster, name)?].into_iter().chain(processes).collect())
    }

    /// Returns the command that runs `command`, which is shell text, in a running container.
    pub(crate) fn exec_command(&self, streams: Streams, command: &str) -> String {
        let (name, has_input, has_terminal) =
            (self.name(), streams != Streams::None, streams == Streams::Terminal);
        match self.runtime {
            Runtime::Docker if has_input => format!("{PROGRAM} attach {name} {} {command}", streams.option()),
            Runtime::Docker => format!("{PROGRAM} exec {name} {command}"),
            Runtime::Nomad => {
                format!("{NOMAD} alloc exec -i={has_input} -t={has_terminal} -job app-{name} {command}")
            }
            _ => format!(
                "kubectl -n {name} exec --stdin={has_input} --tty={has_terminal} deployment/{name} -- {command}"
            ),
        }
    }

    /// Returns the command that runs `command` in a new container on a Docker node.
    pub(crate) fn run_command(&self, streams: Streams, command: &[String]) -> String {
        format!(
            "{PROGRAM} run {} {} {}",
            self.name(),
            streams.option(),
            words(command.iter().map(String::as_str))
        )
    }

    /// Returns the query for the specification of the application's pods.
    pub(crate) fn pod_query(&self) -> String {
        format!("kubectl -n {0} get deployment {0} -o 'jsonpath={{.spec.template.spec}}'", self.name())
    }

    /// Returns the command that runs `command` in a new pod like `pod`, which gets no requests.
    pub(crate) fn pod_command(&self, mut pod: Json, streams: Streams, command: &[String]) -> Option<String> {
        let (name, pod_name) = (self.name(), format!("run-{:08x}", rand::random::<u32>()));
        let container = pod.pointer_mut("/containers/0")?.as_object_mut()?;
        container.retain(|key, _| !key.ends_with("Probe") && key != "lifecycle");
        let arguments: Vec<String> = command.iter().map(|word| word.replace('$', "$$")).collect();
        let changes = json!({ "name": pod_name, "args": arguments, "stdin": true, "stdinOnce": true, "tty": streams == Streams::Terminal });
        container.extend(changes.as_object()?.clone());
        let image = quote(container.get("image")?.as_str()?);
        pod["restartPolicy"] = json!("Never");
        let overrides = quote(&json!({ "spec": pod }).to_string());
        Some(format!(
            "kubectl -n {name} run {pod_name} --rm --quiet --restart=Never {} --image={image} --overrides={overrides}",
            streams.option()
        ))
    }

    /// Returns the script that replaces the containers: those of one Docker node, or all of them elsewhere.
    pub(crate) fn restart_script(&self) -> String {
        let name = self.name();
        match self.runtime {
            Runtime::Docker => format!("{PROGRAM} restart {name}"),
            Runtime::Nomad => format!("{NOMAD} job restart -yes -on-error=fail -batch-wait=10s app-{name}"),
            _ => format!(
                "kubectl -n {name} rollout restart deployment/{name} && kubectl -n {name} rollout status --timeout=5m deployment/{name}"
            ),
        }
    }

    /// Returns the script that stops or starts the containers of one Docker node.
    pub(crate) fn pause_script(&self, is_stopped: bool, operator: &str) -> String {
        format!(
            "{PROGRAM} {} {} {}",
            if is_stopped { "stop" } else { "resume" },
            self.name(),
            quote(operator)
        )
    }
}
