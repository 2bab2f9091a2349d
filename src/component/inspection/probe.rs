//! Runs one of the inspector's probes on several nodes.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::{join_all, select_ok};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::base::node_package;
use crate::base::printed_command::HACLUSTER;
use crate::component::pgbackrest::Instance;
use crate::connection::connect::open_prober;
use crate::connection::targets::ssh_targets;
use crate::project::cluster::Cluster;
use crate::report::error::{Failure, Reason};
use crate::report::time::unix_now;
use crate::secrets::redact::redact_text;
use crate::transport::{ProbeScript, SshTarget};
use crate::workspace::Workspace;

const TIMEOUT: Duration = Duration::from_mins(4);

pub(crate) struct Probe<'a> {
    /// The module of the subpackage `inspector`.
    pub program: &'static str,
    /// The start of the history to read.
    pub since: f64,
    /// The PostgreSQL instance whose nodes are probed, or `None` for all nodes.
    pub instance: Option<&'a Instance>,
}

/// A node, or a source on a node, that could not be read.
#[derive(Debug, Serialize)]
pub(crate) struct Gap {
    pub node: String,
    pub message: String,
}

pub(crate) struct Responses<T> {
    pub by_node: BTreeMap<String, T>,
    /// The seconds by which a node's clock is ahead, if it measurably differs.
    pub clock_offsets: BTreeMap<String, f64>,
    pub gaps: Vec<Gap>,
}

#[derive(Deserialize)]
struct Response<T> {
    result: T,
    errors: Vec<String>,
    started: f64,
    ended: f64,
}

impl Probe<'_> {
    pub(crate) async fn run<T: DeserializeOwned>(
        &self,
        workspace: &Workspace,
    ) -> Result<Responses<T>, Failure> {
        let names = workspace.names_with_role(self.instance.map_or("base", |instance| instance.unit));
        let targets = ssh_targets(workspace, &names).await?;
        let results = join_all(targets.iter().map(|target| self.run_on(workspace, target))).await;
        let mut all =
            Responses { by_node: BTreeMap::new(), clock_offsets: BTreeMap::new(), gaps: Vec::new() };
        for (node, result) in targets.iter().map(|target| &target.name).zip(results) {
            let errors = result.map_or_else(
                |error| vec![error],
                |(response, offset)| {
                    all.by_node.insert(node.clone(), response.result);
                    all.clock_offsets.extend(offset.map(|offset| (node.clone(), offset)));
                    response.errors
                },
            );
            all.gaps.extend(errors.into_iter().map(|message| Gap { node: node.clone(), message }));
        }
        if all.by_node.is_empty() {
            let causes: String =
                all.gaps.iter().map(|gap| format!("\n{}: {}", gap.node, gap.message)).collect();
            let failure = Failure::new(Reason::Unreachable, format!("cannot read any node{causes}"));
            return Err(failure.hint(format!("check the connections with `{HACLUSTER} status`")));
        }
        Ok(all)
    }

    /// Returns the first response of the nodes with `role`, so that a node that is down causes no delay.
    pub(crate) async fn run_on_any(
        &self,
        workspace: &Workspace,
        role: &str,
    ) -> Result<(String, Value), Failure> {
        let targets = ssh_targets(workspace, &workspace.names_with_role(role)).await?;
        if targets.is_empty() {
            return Err(Failure::new(Reason::Usage, format!("the inventory has no [{role}]")));
        }
        let probes = targets.iter().map(|target| {
            Box::pin(async move {
                let result = self.run_on(workspace, target).await;
                result
                    .map(|(response, _)| (target.name.clone(), response.result))
                    .map_err(|why| Failure::on_host(&target.name, why))
            })
        });
        Ok(select_ok(probes).await?.0)
    }

    async fn run_on<T: DeserializeOwned>(
        &self,
        workspace: &Workspace,
        target: &SshTarget,
    ) -> Result<(Response<T>, Option<f64>), String> {
        let prober = open_prober(target)
            .await
            .map_err(|error| error.trim_start_matches(&format!("{}: ", target.name)).replace('\n', "; "))?;
        let (script, sent) = (self.script(workspace, &target.name), unix_now());
        let output = prober.probe(&script, TIMEOUT).await.map_err(|error| error.to_string())?.output;
        let received = unix_now();
        match output.status {
            0 => {}
            127 => return Err("python3 is not installed; [recorder] installs it".to_owned()),
            _ => return Err(workspace.masked(&output.redacted_error_text())),
        }
        let invalid = |error| format!("unexpected response: {error}");
        let mut value = serde_json::from_str(&output.stdout_text()).map_err(invalid)?;
        redact(workspace, "", &mut value);
        let response: Response<T> = serde_json::from_value(value).map_err(invalid)?;
        // The node ran between `sent` and `received`. The response has the shorter delay of the two.
        let offset = response.ended - received;
        let is_skewed = offset > 0.5 || response.started < sent - 0.5;
        Ok((response, is_skewed.then_some(offset)))
    }

    fn script(&self, cluster: &Cluster, node: &str) -> ProbeScript {
        let has_role = |role| cluster.names_with_role(role).contains(&node);
        let name = |instance: &Instance| instance.component().unwrap_or("postgres");
        let local = Instance::all(&cluster.inventory).into_iter().filter(|one| has_role(one.unit));
        let fields = json!({
            "seconds": unix_now() - self.since,
            "ports": local.map(|one| (name(&one), one.port)).collect::<BTreeMap<_, _>>(),
            "component": self.instance.map(name),
            "has_prometheus": cluster.inventory.is_monitored() && has_role("monitoring"),
        });
        ProbeScript::read_only(node_package::command(
            &format!("inspector.{}", self.program),
            [&*fields.to_string()],
        ))
    }
}

/// Redacts the free text in the value of the field `key`.
fn redact(workspace: &Workspace, key: &str, value: &mut Value) {
    match value {
        Value::String(text) if matches!(key, "text" | "errors") => {
            *text = redact_text(&workspace.mask.redact(text));
        }
        Value::String(text) if key.ends_with("query") || key == "subject" => *text = workspace.masked(text),
        Value::Array(items) => items.iter_mut().for_each(|item| redact(workspace, key, item)),
        Value::Object(fields) => fields.iter_mut().for_each(|(key, item)| redact(workspace, key, item)),
        _ => {}
    }
}
