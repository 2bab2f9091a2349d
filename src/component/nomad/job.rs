//! The `nomad_job` resource kind, which registers a job and waits for its deployment.
//!
//! Nomad stores the digest of each deployed specification in a variable. A job that was changed in any
//! other way no longer matches that record, and is reported as drift.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::base::node_package;
use crate::base::shell::quote;
use crate::facts::{Facts, Needs, View};
use crate::playbook::resource::change::{ActualState, Change, FieldChange, Fields, fields};
use crate::playbook::resource::{
    DiffPart, Removable, RemovalPolicy, RemovalStage, ResolveError, Resolver, ResourceKind, Script, sha256,
};
use crate::secrets::secret::Secret;

pub(super) const PROGRAM: &str = "/usr/local/sbin/hacluster-nomad";
const GROUP: &str = "nomad";
const AS_APPLIED: &str = "as applied";

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NomadJob {
    /// The job's ID, which the specification must also have.
    pub name: String,
    /// The template of the job specification, in HCL or in the JSON format of Nomad's API.
    pub template: String,
    /// The start of the command line that deploys the job.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    wrapper: String,
    #[serde(skip)]
    pub text: Option<Secret>,
    #[serde(skip)]
    digest: String,
}

/// One job in the output of `hacluster-nomad report`.
#[derive(Debug, Deserialize, Serialize)]
pub(super) struct JobReport {
    #[serde(skip_serializing)]
    digest: String,
    /// How the job differs from the deployed specification, such as `stopped`.
    drift: Option<String>,
    /// The nodes with a running allocation.
    pub(super) nodes: Vec<String>,
    pub(super) problem: Option<String>,
    pub(super) is_batch: bool,
}

pub(super) fn report_query() -> String {
    node_package::query("nomad.main", ["report"])
}

impl JobReport {
    /// Returns the managed jobs by name, or `None` if Nomad did not respond.
    pub(super) fn read_all(host: &Facts) -> Option<BTreeMap<String, Self>> {
        serde_json::from_str(host.query_outputs.get(&report_query())?.present()?).ok()
    }
}

impl ResourceKind for NomadJob {
    fn name(&self) -> String {
        self.name.clone()
    }

    fn add_needs(&self, needs: &mut Needs) {
        needs.queries.insert(report_query());
    }

    fn desired_state(&self) -> Option<Fields> {
        Some(fields([("content", &self.digest), ("job", AS_APPLIED)]))
    }

    fn actual_state(&self, host: &Facts, _cluster: &View) -> ActualState {
        let is_new_server = host.services.declared.get(GROUP).is_some_and(|server| !server.has_data);
        match JobReport::read_all(host) {
            Some(jobs) => jobs.get(&self.name).map_or(ActualState::Absent, |job| {
                let state = job.drift.as_deref().unwrap_or(AS_APPLIED);
                ActualState::Fields(fields([("content", &job.digest), ("job", state)]))
            }),
            None if is_new_server => ActualState::Absent,
            None => ActualState::Unreadable("the Nomad API did not respond".to_owned()),
        }
    }

    fn diff_query(&self) -> Option<(String, Secret)> {
        Some((node_package::query("nomad.main", ["plan", &self.name]), self.text.clone()?))
    }

    fn parse_diff_parts(&self, output: &str) -> Vec<DiffPart> {
        let parts: Vec<(String, Vec<FieldChange>)> = serde_json::from_str(output).unwrap_or_default();
        parts.into_iter().map(|(title, fields)| DiffPart { title, fields }).collect()
    }

    fn apply_script(&self, change: &Change) -> Script {
        let name = quote(&self.name);
        if matches!(change, Change::Remove) {
            return Script::new(format!("{PROGRAM} remove {name}"));
        }
        // `printf` is built into the shell, so the specification appears in no process's arguments.
        let text = quote(self.text.as_ref().map_or("", Secret::expose));
        let command = format!("{} {PROGRAM} deploy {name}", self.wrapper);
        Script::new(format!("printf %s {text} | {}", command.trim_start()))
    }

    fn resolve(&mut self, resolver: &dyn Resolver) -> Result<(), ResolveError> {
        let text = resolver.template(&self.template)?;
        self.digest = sha256(&text);
        self.text = Some(Secret::new(text));
        Ok(())
    }

    fn templates(&self) -> Vec<&str> {
        vec![&self.template]
    }
}

impl Removable for NomadJob {
    fn removal_policy(&self) -> RemovalPolicy {
        RemovalPolicy::InStage(RemovalStage::Objects)
    }

    fn shared_store(&self) -> Option<&'static str> {
        Some(GROUP)
    }
}
