//! Generates missing secrets during `plan` and `apply`, and completes rotations afterwards.
//!
//! A secret is generated only if no host can have been set up with a different value. Otherwise it
//! is reported as lost, because a new value would lock out the existing clients.
//!
//! A file that is created without contact to the hosts is provisional. The same check then runs in the first
//! plan, before any host receives a value from that file.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::Workspace;
use crate::base::printed_command::HACLUSTER;
use crate::base::problem::{Problem, Problems};
use crate::exec::now;
use crate::inventory::product::proxmox::Guest;
use crate::inventory::{SecretReference, nearest};
use crate::plan::ObservedState;
use crate::plan::ledger::Ledger;
use crate::playbook::expand::Resource;
use crate::playbook::resource::Kind;
use crate::project::{external_secrets, recovery_key, secrets_access};
use crate::report::debug_log;
use crate::report::error::{Failure, Reason};
use crate::report::ui::Ui;
use crate::secrets::{BUILTIN_SECRETS, Secrets, SecretsFileForm, recover_hint};

/// Returns whether the inventory referred to `secret` when the host was last configured.
fn was_referenced(ledger: &Ledger, secret: &str) -> bool {
    let value = format!("\"secret://{secret}\"");
    ledger.inventory.values().any(|applied| applied.contains(&value))
}

impl Workspace {
    /// Creates the secrets file if it is missing, then generates the values that the inventory
    /// requires and the file lacks. Fails if the hosts have already received newer secrets.
    pub(crate) fn ensure_secrets(&mut self, observed: &ObservedState, ui: &Ui) -> Result<(), Failure> {
        if self.secrets.is_none() {
            self.create_secrets_file(observed, ui)?;
        }
        self.check_secrets_current(observed)?;
        self.confirm_provisional_secrets(observed)?;
        self.generate_missing_secrets(observed, ui)?;
        if let Some(stage) = self.secrets.as_ref().and_then(|secrets| secrets.ca_rotation_stage()) {
            ui.note(&format!("CA rotation is in progress, {}.", stage.description()));
        }
        for weak in self.secrets.iter().flat_map(|secrets| secrets.weakness_warnings()) {
            ui.note(&format!("warning: {weak}"));
        }
        recovery_key::warn_if_local(ui, &self.inventory);
        Ok(())
    }

    /// Creates the secrets file even if externally supplied values are still missing, because
    /// `secrets set` needs a file to store them in.
    pub(crate) fn init_secrets(&mut self, observed: &ObservedState, ui: &Ui) -> Result<(), Failure> {
        self.create_secrets_file(observed, ui)?;
        if self.list_secrets_to_enter(ui) { Ok(()) } else { self.ensure_secrets(observed, ui) }
    }

    /// Creates a provisional secrets file. `cause` is the failure to check the hosts, which is returned if this
    /// machine has applied the cluster before.
    pub(crate) fn init_provisional_secrets(&mut self, cause: Failure, ui: &Ui) -> Result<(), Failure> {
        let Some(secrets) = secrets_access::provisional_secrets(&self.file, self.name())? else {
            let hint = "this machine has applied the cluster before, so restore its secrets file";
            return Err(cause.hint(hint).hint(recover_hint()));
        };
        let cause = cause.problems.first().map_or(&cause.message, |problem| &problem.message);
        ui.note(&format!("warning: {cause}"));
        self.store_new_secrets(secrets, ui)?;
        ui.note(secrets_access::PROVISIONAL_NOTE);
        self.list_secrets_to_enter(ui);
        Ok(())
    }

    /// Prints the missing secrets that cannot be generated, and returns whether there are any.
    fn list_secrets_to_enter(&self, ui: &Ui) -> bool {
        let stored = self.secrets.iter().flat_map(|secrets| secrets.iter()).map(|(name, _)| name);
        let stored: Vec<&str> = stored.collect();
        let mut given = self.inventory.secrets_given();
        given.retain(|one| !stored.contains(&one.name.as_str()));
        for SecretReference { name, path, .. } in &given {
            ui.note(&format!(
                "`{path}` cannot be generated. Enter its value with `{HACLUSTER} secrets set {name}`."
            ));
        }
        !given.is_empty()
    }

    /// Accepts a provisional file under the conditions for creating a file, or if the hosts have received it.
    fn confirm_provisional_secrets(&mut self, observed: &ObservedState) -> Result<(), Failure> {
        if !self.secrets.as_deref().is_some_and(Secrets::is_provisional) {
            return Ok(());
        }
        // `check_secrets_current` has established that every readable ledger records these secrets.
        if observed.ledger_heads().next().is_none() {
            self.check_hosts_are_new(observed)?;
        }
        if self.can_write_files {
            let _lock = self.store.lock()?;
            if let Some(confirmed) = self.store.load()?.as_ref().map(Secrets::confirmed) {
                self.store.replace(&confirmed)?;
                self.use_secrets(confirmed);
            }
        }
        Ok(())
    }

    /// Describes a secrets file that is missing or provisional.
    pub(crate) fn describe_unconfirmed_secrets(&self) -> String {
        let state =
            if self.secrets.is_some() { "was created without contact to the nodes" } else { "is missing" };
        format!("{} {state}", self.secrets_path().display())
    }

    /// Fails unless most hosts are reachable and none of them has a ledger.
    pub(crate) fn check_hosts_are_new(&self, observed: &ObservedState) -> Result<(), Failure> {
        let file = self.describe_unconfirmed_secrets();
        let (theirs, subject) =
            if self.secrets.is_some() { ("other secrets", "other secrets ") } else { ("it", "") };
        if let Some((host, _)) = observed.facts.iter().find(|(_, facts)| facts.ledger.is_some()) {
            return Err(self.lost_secrets_error(format!("{file}, but {host} was set up with {theirs}")));
        }
        // A hypervisor without a ledger has not created its guests yet.
        let is_uncreated = |guest: &Guest<'_>| {
            observed.unreachable.contains_key(&*guest.node.name)
                && observed.facts.contains_key(guest.hypervisor.text("name"))
        };
        let uncreated = Guest::all(&self.inventory).into_iter().filter(is_uncreated).count();
        let (down, total) = (observed.unreachable.len() - uncreated, self.hosts.len());
        if observed.facts.len() <= down {
            return Err(self.lost_secrets_error(format!(
                "{file} and {subject}may be in use on unreachable nodes ({down} of {total})"
            )));
        }
        Ok(())
    }

    fn create_secrets_file(&mut self, observed: &ObservedState, ui: &Ui) -> Result<(), Failure> {
        self.check_hosts_are_new(observed)?;
        let secrets = Secrets::generate(self.name(), now())?;
        if !self.can_write_files {
            self.use_unsaved_secrets(secrets, &BUILTIN_SECRETS);
            return Ok(());
        }
        self.store_new_secrets(secrets, ui)
    }

    fn store_new_secrets(&mut self, secrets: Secrets, ui: &Ui) -> Result<(), Failure> {
        let _lock = self.store.lock()?;
        self.store.create(&secrets)?;
        let advice = match self.store.form()? {
            Some(SecretsFileForm::Encrypted) => "The file is encrypted, so keep it with the inventory",
            _ => "Keep the file safe and out of git",
        };
        ui.note(&format!("Created {} with the cluster's secrets. {advice}.", self.secrets_path().display()));
        recovery_key::warn_if_single_recipient(ui, &self.inventory);
        self.use_secrets(secrets);
        Ok(())
    }

    /// Generates the secrets that the secrets file lacks. Fails if a host was already set up with a missing
    /// secret, because another operator's copy of the file must then contain that secret.
    fn generate_missing_secrets(&mut self, observed: &ObservedState, ui: &Ui) -> Result<(), Failure> {
        let Some(secrets) = &self.secrets else { return Ok(()) };
        let given = self.inventory.secrets_given();
        let not_given = given.iter().filter(|one| secrets.get(&one.name).is_none());
        Problems::check(not_given.filter_map(|one| self.missing_external_secret(one)).collect())?;
        let component_secrets = self.inventory.secrets_of_components();
        let readers = self.secrets_by_playbook(&component_secrets);
        let needs = |resource: &'_ Resource| -> Vec<(String, String)> {
            let own = resource.kind.manage().generated_secret_name().map(str::to_owned);
            let read = readers.iter().filter(|(playbook, _)| *playbook == resource.playbook);
            let names = own.into_iter().chain(read.map(|(_, name)| name.clone()));
            names.map(|name| (name, resource.id.to_string())).collect()
        };
        // Another playbook may have installed a package or created a directory first.
        let is_exclusive =
            |resource: &&Resource| !matches!(resource.kind, Kind::Package(_) | Kind::Directory(_));
        let mut missing: Vec<(String, String)> = self.resources.iter().flat_map(needs).collect();
        let exclusive: BTreeSet<&str> = self.resources.iter().filter(is_exclusive).map(|r| &*r.id).collect();
        missing.retain(|(name, _)| secrets.get(name).is_none());
        let mut names: Vec<&str> = missing.iter().map(|(name, _)| name.as_str()).collect();
        names.sort_unstable();
        names.dedup();
        for (host, facts) in observed.facts.iter().filter(|_| !names.is_empty()) {
            let ledger = observed.read_ledger(facts).unwrap_or_default();
            let was_applied = |(name, id): &&(String, String)| {
                // A component may have started to use a secret that was not needed before.
                let is_new =
                    component_secrets.iter().any(|(_, read)| read == name) && !was_referenced(&ledger, name);
                ledger.resources.contains_key(id) && exclusive.contains(&**id) && !is_new
            };
            if let Some((name, id)) = missing.iter().find(was_applied) {
                return Err(self.lost_value_error(name, host, id));
            }
        }
        let stored: Vec<&str> = secrets.iter().map(|(name, _)| name).collect();
        let referred = self.inventory.secrets_referred();
        let absent: Vec<&str> =
            referred.iter().map(|one| &*one.name).filter(|name| secrets.get(name).is_none()).collect();
        Problems::check(self.unknown_secret_problems(&absent, &stored))?;
        if names.is_empty() {
            return Ok(());
        }
        self.add_generated_secrets(secrets.as_ref().clone(), &names, ui)
    }

    /// Returns each secret of a component with the playbook that reads it. If the component's own playbook is
    /// skipped, those are the other playbooks of its role.
    fn secrets_by_playbook(&self, secrets: &[(&'static str, String)]) -> Vec<(String, String)> {
        let with_resources: BTreeSet<&str> =
            self.resources.iter().map(|resource| &*resource.playbook).collect();
        let mut readers = Vec::new();
        for (component, secret) in secrets {
            readers.push(((*component).to_owned(), secret.clone()));
            let others = self
                .playbooks
                .iter()
                .filter(|one| one.on == *component && !with_resources.contains(component));
            readers.extend(others.map(|playbook| (playbook.name.to_string(), secret.clone())));
        }
        readers
    }

    fn add_generated_secrets(&mut self, secrets: Secrets, names: &[&str], ui: &Ui) -> Result<(), Failure> {
        if !self.can_write_files {
            self.use_unsaved_secrets(secrets.with_generated(names), names);
            return Ok(());
        }
        let _lock = self.store.lock()?;
        let updated = self.store.load()?.unwrap_or(secrets).with_generated(names);
        self.store.replace(&updated)?;
        ui.note(&format!("Generated {} in {}.", names.join(", "), self.secrets_path().display()));
        self.use_secrets(updated);
        Ok(())
    }

    fn use_unsaved_secrets(&mut self, secrets: Secrets, names: &[&str]) {
        self.unsaved_secrets.extend(names.iter().map(|name| (*name).to_owned()));
        self.use_secrets(secrets);
    }

    /// Returns a note for the plan if it uses secrets that are not stored.
    pub(crate) fn unsaved_secrets_note(&self) -> Option<String> {
        (!self.unsaved_secrets.is_empty()).then(|| {
            format!(
                "This plan uses temporary values for secrets that {} lacks: {}. Run `{HACLUSTER} plan` without \
                 --no-write to generate them",
                self.secrets_path().display(),
                self.unsaved_secrets.join(", ")
            )
        })
    }

    /// Returns a secret that a component needs and that the open secrets file does not hold yet.
    pub(crate) fn missing_component_secret(&self) -> Option<String> {
        let secrets = self.secrets.as_ref()?;
        let given = self.inventory.secrets_given().into_iter().map(|secret| secret.name);
        let generated = self.inventory.secrets_of_components().into_iter().map(|(_, name)| name);
        given.chain(generated).find(|name| secrets.get(name).is_none())
    }

    fn missing_external_secret(&self, reference: &SecretReference) -> Option<Problem> {
        let (location, path, name) =
            (self.inventory.location_of(&reference.path)?, self.secrets_path(), &reference.name);
        let message =
            format!("`{}` cannot be generated and is missing from {}", reference.path, path.display());
        let help = format!("enter the secret's value with `{HACLUSTER} secrets set {name}`");
        Some(Problem::error(&location.source, "HAC-E063", location.span, message).help(help))
    }

    /// Returns a problem for each secret that the inventory refers to and that does not exist.
    ///
    /// An encrypted file is not decrypted, so in that case only likely misspellings of built-in secret names
    /// are reported. Without any file, the other references are warnings, because the user cannot have entered
    /// the values yet.
    pub(crate) fn undefined_secret_problems(&self) -> Vec<Problem> {
        let referred = self.inventory.secrets_referred();
        let names = referred.iter().map(|one| one.name.as_str());
        let names = names.filter(|name| external_secrets::source_of(&self.inventory, name).is_none());
        let missing =
            |stored: &[&str]| names.clone().filter(|name| !stored.contains(name)).collect::<Vec<_>>();
        match self.store.form() {
            Ok(Some(SecretsFileForm::Plain)) => {
                let Ok(Some(secrets)) = self.store.load() else { return Vec::new() };
                let stored: Vec<&str> = secrets.iter().map(|(name, _)| name).collect();
                self.unknown_secret_problems(&missing(&stored), &stored)
            }
            Ok(form) => {
                let is_typo = |name: &&str| nearest(name, BUILTIN_SECRETS.into_iter()).is_some();
                let (typos, others): (Vec<_>, Vec<_>) =
                    missing(&BUILTIN_SECRETS).into_iter().partition(is_typo);
                let pending = referred
                    .iter()
                    .filter(|one| form.is_none() && one.written && others.contains(&&*one.name));
                let mut problems = self.unknown_secret_problems(&typos, &BUILTIN_SECRETS);
                problems.extend(pending.map(|one| self.pending_secret_warning(one)));
                problems
            }
            Err(_) => Vec::new(),
        }
    }

    fn pending_secret_warning(&self, SecretReference { name, path, .. }: &SecretReference) -> Problem {
        let message = format!(
            "the secret {name} has no value yet, because {} does not exist",
            self.secrets_path().display()
        );
        let help =
            format!("for a new cluster, enter the value with `{HACLUSTER} secrets set {name}` before `plan`");
        self.inventory.problem("HAC-W432", path, message).warning().help(help)
    }

    /// Fails if the hosts have received newer secrets than the local file holds, because `apply` would revert
    /// them.
    pub(crate) fn check_secrets_current(&self, observed: &ObservedState) -> Result<(), Failure> {
        let outdated = self.secrets.as_ref().and_then(|secrets| observed.find_outdated_secrets(secrets));
        let Some(outdated) = outdated else { return Ok(()) };
        let mut failure = Failure::from(outdated);
        failure.message = format!("{}: {}", self.secrets_path().display(), failure.message);
        Err(failure)
    }

    /// Returns a problem for each missing secret that the inventory names explicitly. These are
    /// never generated, so that a misspelled name does not become a new password.
    fn unknown_secret_problems(&self, missing: &[&str], known: &[&str]) -> Vec<Problem> {
        let referred = self.inventory.secrets_referred();
        let given = self.inventory.secrets_given();
        // A secret that one key has by default is generated, even if another key names it.
        let is_generated =
            |name: &str| referred.iter().any(|one| one.name == name && !one.written && !given.contains(one));
        let written = referred
            .iter()
            .filter(|one| one.written && missing.contains(&one.name.as_str()) && !is_generated(&one.name));
        let problem = |one: &SecretReference| {
            let location = self.inventory.location_of(&one.path)?;
            let path = self.secrets_path();
            let message = format!("`{}` refers to a secret that is not in {}", one.path, path.display());
            let help = match nearest(&one.name, known.iter().copied()) {
                Some(near) => format!("did you mean \"secret://{near}\"?"),
                None => format!(
                    "enter a value with `{HACLUSTER} secrets set {0}`, or generate one with `{HACLUSTER} secrets rotate {0}`",
                    one.name
                ),
            };
            Some(Problem::error(&location.source, "HAC-E063", location.span, message).help(help))
        };
        written.filter_map(problem).collect()
    }

    /// Discards the previous values of rotated secrets, and advances a CA rotation to its next phase. Call
    /// this once every host has the new secrets. Returns whether the file has changed.
    pub(crate) fn advance_secrets_rotation(&self, ui: &Ui) -> Result<bool, Failure> {
        if self.secrets.as_ref().is_none_or(|secrets| secrets.after_rollout().is_none()) {
            return Ok(false);
        }
        let _lock = self.store.lock()?;
        // If the secrets file changed during the run, its new values have not reached any host yet.
        let now = self
            .store
            .load()?
            .map(|now| secrets_access::effective_secrets(now, &self.external_secrets, &self.inventory));
        if let Some(now) = now.filter(|now| Some(now) == self.secrets.as_deref())
            && let Some(settled) = now.after_rollout()
        {
            self.store.replace(&settled)?;
            let file_name = self.secrets_path().display().to_string();
            match now.ca_rotation_stage() {
                Some(stage) => ui.note(&format!("{} Updated {file_name}.", stage.completion_message())),
                None => ui.note(&format!(
                    "Every node has the new secrets. Removed the previous values from {file_name}."
                )),
            }
            return Ok(true);
        }
        Ok(false)
    }

    fn use_secrets(&mut self, secrets: Secrets) {
        let secrets =
            Arc::new(secrets_access::effective_secrets(secrets, &self.external_secrets, &self.inventory));
        self.renderer = self.renderer_with(Some(Arc::clone(&secrets)));
        self.mask = secrets.mask();
        debug_log::register_secrets(&secrets);
        self.secrets = Some(secrets);
    }

    fn lost_value_error(&self, name: &str, host: &str, id: &str) -> Failure {
        let path = self.secrets_path();
        self.lost_secrets_error(format!(
            "{} does not contain {name}, but {host} was set up with it ({id})",
            path.display()
        ))
        .hint(format!("if you know the value, enter it with `{HACLUSTER} secrets set {name}`"))
    }

    fn lost_secrets_error(&self, message: String) -> Failure {
        Failure::new(Reason::Secrets, message)
            .hint(format!(
                "copy {} from the machine that set up this cluster; new secrets would lock out all clients",
                self.secrets_path().display()
            ))
            .hint(recover_hint())
    }
}
