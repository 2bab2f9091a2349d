//! The `command` resource: an arbitrary command, for tasks that no other kind covers.
//!
//! A command must have a guard, `creates` or `unless`, that shows whether it has already run.

use serde::{Deserialize, Serialize};

use super::change::{ActualState, Change, Fields, compare, fields};
use super::{Removable, RemovalPolicy, ResolveError, Resolver, ResourceKind, Script};
use crate::base::shell::quote;
use crate::facts::reading::TIMED_OUT;
use crate::facts::{Check, Fact, Facts, Needs, View};
use crate::secrets::secret::Secret;

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Command {
    #[serde(default)]
    pub name: String,
    pub run: String,
    /// A path whose existence means that the command does not need to run.
    #[serde(default)]
    pub creates: Option<String>,
    /// A read-only check whose success means that the command does not need to run.
    #[serde(default)]
    pub unless: Option<Check>,
    /// Whether `unless` only reads files, so that `drift-check` can trust its result from the
    /// sandbox. Set it to false if the guard must query the host's services.
    #[serde(default)]
    pub sandboxed: Option<bool>,
    /// The managed files that `unless` reads. If this is set, no other earlier step makes the plan uncertain.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reads: Option<Vec<String>>,
    /// A description of the work, which the plan shows. A new version is a pending change instead of drift.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
    /// If false, only an unfinished run can make the guard fail, so the command is pending instead of drift.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub can_drift: Option<bool>,
    /// The template that renders the command's standard input, which may contain secrets.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stdin_template: Option<String>,
    /// The name of a list from other nodes, which that template reads as `observed`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed: Option<String>,
    #[serde(skip)]
    pub stdin: Option<Secret>,
    /// The data that is lost if the command runs. Such a command requires `--allow-destroy`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub destroys: Option<String>,
    #[serde(skip)]
    pub is_destroy_allowed: bool,
}

impl Command {
    fn done_fields(&self) -> Fields {
        let mut fields = fields([("done", "yes")]);
        fields.extend(self.version.clone().map(|version| ("version".to_owned(), version)));
        fields
    }

    /// Returns the data that is lost, if the command is destructive and has to run on `host`.
    pub fn destroyed_data(&self, host: &Facts) -> Option<&str> {
        self.destroys.as_deref().filter(|_| self.actual_state(host, &View::default()) == ActualState::Absent)
    }
}

/// Returns whether a read-only check succeeded on the host, or the reason why its result is
/// unknown.
pub(super) fn check_result(check: &str, host: &Facts) -> Result<bool, String> {
    match host.checks.get(check) {
        Some(Fact::Present(status)) if TIMED_OUT.contains(status) => Err("the guard timed out".to_owned()),
        Some(Fact::Present(status)) => Ok(*status == 0),
        Some(Fact::Unreadable(why)) => Err(why.clone()),
        _ => Err("the guard was not run: pass --trust-guards to run it".to_owned()),
    }
}

impl ResourceKind for Command {
    fn name(&self) -> String {
        self.name.clone()
    }

    fn observes_only_desired_version(&self) -> bool {
        self.version.is_some()
    }

    fn set_step_name(&mut self, step: &str) {
        if self.name.is_empty() {
            step.clone_into(&mut self.name);
        }
    }

    fn paths(&self) -> Vec<&str> {
        self.creates.iter().map(String::as_str).collect()
    }

    fn add_needs(&self, needs: &mut Needs) {
        if let Some(path) = &self.creates {
            needs.add_path(path);
        }
        self.unless.iter().for_each(|check| needs.add_check(check));
    }

    fn desired_state(&self) -> Option<Fields> {
        Some(self.done_fields())
    }

    fn actual_state(&self, host: &Facts, _cluster: &View) -> ActualState {
        let done = if let Some(path) = &self.creates {
            match host.paths.get(path) {
                Some(Fact::Present(_)) => true,
                Some(Fact::Absent) => false,
                _ => return ActualState::Unreadable(format!("{path} could not be read")),
            }
        } else {
            match check_result(self.unless.as_deref().unwrap_or_default(), host) {
                Ok(done) => done,
                Err(why) => return ActualState::Unreadable(why),
            }
        };
        if done { ActualState::Fields(self.done_fields()) } else { ActualState::Absent }
    }

    fn diff(&self, host: &Facts, cluster: &View) -> Change {
        match self.destroyed_data(host).filter(|_| !self.is_destroy_allowed) {
            Some(data) => Change::Refused(format!("requires --allow-destroy, because data is lost: {data}")),
            None => compare(self.desired_state(), self.actual_state(host, cluster)),
        }
    }

    fn apply_script(&self, _change: &Change) -> Script {
        Script::new(match &self.stdin {
            // `printf` is built into the shell, so the input appears in no process's arguments.
            Some(input) => format!("printf %s {} | (\n{}\n)", quote(input.expose()), self.run),
            None => self.run.clone(),
        })
    }

    fn resolve(&mut self, resolver: &dyn Resolver) -> Result<(), ResolveError> {
        if let Some(name) = &self.stdin_template {
            self.stdin = Some(Secret::new(resolver.template(name)?));
        }
        Ok(())
    }

    fn templates(&self) -> Vec<&str> {
        self.stdin_template.as_deref().into_iter().collect()
    }

    fn guard(&self) -> Option<(&Check, Option<bool>)> {
        Some((self.unless.as_ref()?, self.sandboxed))
    }

    fn routine_reason(&self, change: &Change) -> Option<&'static str> {
        (self.can_drift == Some(false) && matches!(change, Change::Create(_)))
            .then_some("an earlier run did not complete it")
    }

    fn is_diff_deferred(&self) -> bool {
        true
    }
}

impl Removable for Command {
    fn removal_policy(&self) -> RemovalPolicy {
        RemovalPolicy::Never
    }
}
