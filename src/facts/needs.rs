//! The list of facts that a probe must collect from a host.

use std::collections::{BTreeMap, BTreeSet};

use super::Facts;
use super::check::Check;
use super::lan::LanNeeds;
use super::task::Task;
use crate::base::shared::Shared;
use crate::facts::services::probes::ServiceNeeds;
use crate::secrets::secret::Secret;

/// The facts to collect from one host. The fields are sets, so a fact that several resources need
/// is collected once.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Needs {
    /// The paths whose metadata is needed. Hosts with the same role usually share this set and
    /// `hashes`.
    pub paths: Shared<BTreeSet<String>>,
    pub hashes: Shared<BTreeSet<String>>,
    pub contents: BTreeSet<String>,
    pub packages: BTreeSet<String>,
    pub units: BTreeSet<String>,
    pub users: BTreeSet<String>,
    pub groups: BTreeSet<String>,
    pub sysctls: BTreeSet<String>,
    /// The read-only checks to run, as shell commands.
    pub checks: BTreeSet<String>,
    /// The checks that the probe evaluates without their shell command, keyed by that command.
    pub declared_checks: BTreeMap<String, Check>,
    /// The checks that are skipped on a host whose probe could write.
    pub protected_checks: BTreeSet<String>,
    /// The guards (read-only checks from playbooks) to run in the sandbox. The value is true if a
    /// failure is conclusive, and false if the guard may have failed because of the sandbox.
    pub confined: BTreeMap<String, bool>,
    /// The commands that query services, for example for their effective settings.
    pub queries: BTreeSet<String>,
    /// The standard input of each query that has one, keyed by its command.
    pub query_inputs: BTreeMap<String, Secret>,
    /// The tasks that replace the shell commands of some queries.
    pub query_tasks: BTreeMap<String, Task>,
    /// The module of each launcher, by its path. The probe runs that module in place of the launcher.
    pub launchers: BTreeMap<String, String>,
    /// The files and directories whose time of last change is needed.
    pub change_times: BTreeSet<String>,
    /// The private key files whose public key is needed.
    pub public_keys: BTreeSet<String>,
    /// The directories whose entries are needed.
    pub entries: BTreeSet<String>,
    /// The packages for which a removal is to be simulated.
    pub removals: BTreeSet<String>,
    /// The files to compare with the content that their package installed.
    pub package_defaults: BTreeSet<String>,
    /// The facts to collect from the host's services.
    pub services: ServiceNeeds,
    /// The network scan to perform, if any. A scan takes a few seconds.
    pub lan: Option<LanNeeds>,
}

impl Needs {
    pub fn query(command: impl Into<String>) -> Self {
        Self { queries: [command.into()].into(), ..Self::default() }
    }

    /// Returns these needs for each of the named hosts.
    pub fn on(&self, hosts: &[&str]) -> BTreeMap<String, Self> {
        hosts.iter().map(|host| ((*host).to_owned(), self.clone())).collect()
    }

    pub fn add_path(&mut self, path: &str) {
        self.paths.insert(path.to_owned());
    }

    pub fn add_file(&mut self, path: &str) {
        self.add_path(path);
        self.hashes.insert(path.to_owned());
    }

    pub fn add_check(&mut self, check: &Check) {
        match check.sql() {
            Some(query) => self.services.add_sql(query),
            None => drop(self.checks.insert(check.to_string())),
        }
        if check.is_declared() {
            self.declared_checks.insert(check.to_string(), check.clone());
        }
    }

    pub fn clear_checks(&mut self) {
        self.checks.clear();
        for query in std::mem::take(&mut self.declared_checks).values().filter_map(Check::sql) {
            self.services.sql.remove(query);
        }
    }

    /// Adds a query whose output is empty if `check` succeeds. Its key is [`Check::or_command`].
    pub(crate) fn add_query_unless(&mut self, check: &Check, command: &str) {
        self.add_task(check.or_command(command), check.task().or(&Task::shell(command)));
    }

    pub(crate) fn add_task(&mut self, key: String, task: Task) {
        self.queries.insert(key.clone());
        self.query_tasks.insert(key, task);
    }

    /// Adds a query that runs a Perl program in the probe's own interpreter. Its key is the program.
    pub(crate) fn add_perl_query(&mut self, program: &'static str, arguments: &[String]) {
        let words = std::iter::once(program).chain(arguments.iter().map(String::as_str));
        self.add_task(program.to_owned(), Task::call("evaluate", words));
    }

    pub(super) fn check_task(&self, command: &str) -> Task {
        let task = self
            .declared_checks
            .get(command)
            .map_or_else(|| Task::shell(command).without_output(), Check::task);
        if self.protected_checks.contains(command) { task.only_if_read_only() } else { task }
    }

    pub(super) fn query_task(&self, command: &str) -> Task {
        let task = self.query_tasks.get(command).cloned().unwrap_or_else(|| Task::shell(command));
        self.query_inputs.get(command).map(|text| task.with_input(text.expose())).unwrap_or(task)
    }

    /// Adds a query that reads `text` on standard input, so that the text appears in no process's
    /// arguments.
    pub fn add_query_with_input(&mut self, command: String, text: Secret) {
        self.queries.insert(command.clone());
        self.query_inputs.insert(command, text);
    }

    /// Returns whether the facts are independent of other hosts: no service is queried, no playbook
    /// command runs and the network is not scanned.
    pub fn is_local(&self) -> bool {
        let command_count = self.checks.len() + self.confined.len() + self.queries.len();
        command_count == 0 && self.services == ServiceNeeds::default() && self.lan.is_none()
    }

    /// Returns the needs of a second probe, after the first one has returned `facts`. If only checks have timed out,
    /// it omits everything else, so that it does not delay them again.
    #[must_use]
    pub(crate) fn to_repeat(&self, facts: &Facts) -> Self {
        if facts.has_timed_out {
            return self.clone();
        }
        let mut needs = self.clone().only_group_health();
        needs.launchers.clone_from(&self.launchers);
        needs.protected_checks.clone_from(&self.protected_checks);
        for command in facts.checks_without_result() {
            match self.declared_checks.get(command) {
                Some(check) => needs.add_check(check),
                None => needs.checks.extend(self.checks.get(command).cloned()),
            }
            needs
                .confined
                .extend(self.confined.get_key_value(command).map(|(key, value)| (key.clone(), *value)));
        }
        needs
    }

    /// Keeps only the service facts that describe the health of groups and their members.
    #[must_use]
    pub fn only_group_health(self) -> Self {
        Self { services: self.services.group_probes_only(), ..Self::default() }
    }
}
