//! Owns when secrets are made: by `plan` and `apply`, where nobody can have used
//! others. Must not know what they are for.

use std::sync::Arc;

use super::recovery_key;
use super::world::World;
use crate::error::{Failure, Reason};
use crate::exec::now;
use crate::expand::Resource;
use crate::inventory::{Referred, nearest};
use crate::ledger::Ledger;
use crate::plan::Observed;
use crate::problem::{Problem, Problems};
use crate::report::ui::Ui;
use crate::secrets::{Form, GENERATED, RECOVER_HINT, Secrets};

/// The inventory named this secret when the host was last set up.
fn knew(ledger: &Ledger, secret: &str) -> bool {
    let value = format!("\"secret://{secret}\"");
    ledger.inventory.values().any(|said| said.contains(&value))
}

impl World {
    /// Makes the secrets where there are none and none can have been used: no
    /// host has a ledger, and most of them were asked. Then the values that the
    /// inventory asks for and nobody made yet.
    pub(super) fn ensure_secrets(&mut self, observed: &Observed, ui: &Ui) -> Result<(), Failure> {
        if self.secrets.is_none() {
            self.first_secrets(observed, ui)?;
        }
        self.newest_secrets(observed)?;
        self.missing_secrets(observed, ui)?;
        if let Some(stage) = self.secrets.as_ref().and_then(|secrets| secrets.stage()) {
            ui.note(&format!("The certificate authority is being replaced, {}.", stage.now()));
        }
        for weak in self.secrets.iter().flat_map(|secrets| secrets.weak()) {
            ui.note(&format!("warning: {weak}"));
        }
        recovery_key::warn_if_local(ui, &self.inventory);
        Ok(())
    }

    /// The first secrets also where others are still to be given: `secrets set` needs a file
    /// to keep them in.
    pub(super) fn init_secrets(&mut self, observed: &Observed, ui: &Ui) -> Result<(), Failure> {
        self.first_secrets(observed, ui)?;
        let held = self.secrets.iter().flat_map(|secrets| secrets.iter()).map(|(name, _)| name);
        let held: Vec<&str> = held.collect();
        let mut given = self.inventory.secrets_given();
        given.retain(|one| !held.contains(&one.name.as_str()));
        for Referred { name, path, .. } in &given {
            ui.note(&format!("`{path}` is given by somebody else: `hacluster secrets set {name}` keeps it."));
        }
        if given.is_empty() { self.ensure_secrets(observed, ui) } else { Ok(()) }
    }

    fn first_secrets(&mut self, observed: &Observed, ui: &Ui) -> Result<(), Failure> {
        let path = self.secrets_path();
        let shown = path.display();
        if let Some((host, _)) = observed.facts.iter().find(|(_, facts)| facts.ledger.is_some()) {
            return Err(self.lost(format!("{shown} is missing, and {host} was set up with it")));
        }
        if observed.facts.len() <= observed.unreachable.len() {
            let (lack, all) = (observed.unreachable.len(), self.hosts.len());
            return Err(self.lost(format!(
                "{shown} is missing, and {lack} of {all} hosts do not answer: nobody can tell whether they use it"
            )));
        }
        let _held = self.store.lock()?;
        let secrets = Secrets::generate(self.name(), now())?;
        self.store.create(&secrets)?;
        let keep = match self.store.form()? {
            Some(Form::Sealed) => "Keep it with the inventory; it is encrypted",
            _ => "Keep it safe and out of git",
        };
        ui.note(&format!("Made {shown}: the cluster's secrets. {keep}."));
        recovery_key::warn_if_single_recipient(ui, &self.inventory);
        self.hold(secrets);
        Ok(())
    }

    /// One that a host was set up with is lost, not missing: another operator
    /// has it in his file.
    fn missing_secrets(&mut self, observed: &Observed, ui: &Ui) -> Result<(), Failure> {
        let Some(secrets) = &self.secrets else { return Ok(()) };
        let given = self.inventory.secrets_given();
        let not_given = given.iter().filter(|one| secrets.get(&one.name).is_none());
        Problems::check(not_given.filter_map(|one| self.not_given(one)).collect())?;
        let read = self.inventory.secrets_of_components();
        let needs = |resource: &'_ Resource| -> Vec<(String, String)> {
            let own = resource.kind.manage().secret().map(str::to_owned);
            let read = read.iter().filter(|(component, _)| *component == resource.playbook);
            let names = own.into_iter().chain(read.map(|(_, name)| name.clone()));
            names.map(|name| (name, resource.id.to_string())).collect()
        };
        let mut lacking: Vec<(String, String)> = self.resources.iter().flat_map(needs).collect();
        lacking.retain(|(name, _)| secrets.get(name).is_none());
        let mut names: Vec<&str> = lacking.iter().map(|(name, _)| name.as_str()).collect();
        names.sort_unstable();
        names.dedup();
        if names.is_empty() {
            return Ok(());
        }
        let path = self.secrets_path();
        for (host, facts) in &observed.facts {
            let ledger = observed.read_ledger(facts).unwrap_or_default();
            let had = |(name, id): &&(String, String)| {
                // A component may read one that nobody needed before.
                let new = read.iter().any(|(_, read)| read == name) && !knew(&ledger, name);
                ledger.resources.contains_key(id) && !new
            };
            if let Some((name, id)) = lacking.iter().find(had) {
                return Err(self.lost_value(name, host, id));
            }
        }
        let held: Vec<&str> = secrets.iter().map(|(name, _)| name).collect();
        Problems::check(self.unknown(&names, &held))?;
        let _held = self.store.lock()?;
        let more = self.store.load()?.unwrap_or_else(|| secrets.as_ref().clone()).with(&names);
        self.store.replace(&more)?;
        ui.note(&format!("Made {} in {}.", names.join(", "), path.display()));
        self.hold(more);
        Ok(())
    }

    /// Returns a secret that a component needs and that the open secrets file does not hold yet.
    pub(super) fn missing_component_secret(&self) -> Option<String> {
        let secrets = self.secrets.as_ref()?;
        let given = self.inventory.secrets_given().into_iter().map(|secret| secret.name);
        let generated = self.inventory.secrets_of_components().into_iter().map(|(_, name)| name);
        given.chain(generated).find(|name| secrets.get(name).is_none())
    }

    fn not_given(&self, one: &Referred) -> Option<Problem> {
        let (place, path, name) = (self.inventory.place_of(&one.path)?, self.secrets_path(), &one.name);
        let message =
            format!("`{}` is given by somebody else, and {} does not hold it", one.path, path.display());
        let help = format!("`hacluster secrets set {name}` keeps it");
        Some(Problem::error(&place.source, "HAC-E063", place.span, message).help(help))
    }

    /// Secrets that the file names and nobody made. An encrypted file stays shut: only a
    /// name that is nearly one of the cluster's own is surely none in there.
    pub(super) fn unmade_secrets(&self) -> Vec<Problem> {
        let referred = self.inventory.secrets_referred();
        let names = referred.iter().map(|one| one.name.as_str());
        let lacking = |held: &[&str]| names.clone().filter(|name| !held.contains(name)).collect::<Vec<_>>();
        match self.store.form() {
            Ok(Some(Form::Plain)) => {
                let Ok(Some(secrets)) = self.store.load() else { return Vec::new() };
                let held: Vec<&str> = secrets.iter().map(|(name, _)| name).collect();
                self.unknown(&lacking(&held), &held)
            }
            Ok(None) => self.unknown(&lacking(&GENERATED), &GENERATED),
            Ok(Some(Form::Sealed)) => {
                let slips = lacking(&GENERATED)
                    .into_iter()
                    .filter(|name| nearest(name, GENERATED.into_iter()).is_some());
                self.unknown(&slips.collect::<Vec<_>>(), &GENERATED)
            }
            Err(_) => Vec::new(),
        }
    }

    /// With older ones hosts would be given back what somebody replaced.
    pub(super) fn newest_secrets(&self, observed: &Observed) -> Result<(), Failure> {
        let outdated = self.secrets.as_ref().and_then(|secrets| observed.outdated(secrets));
        let Some(outdated) = outdated else { return Ok(()) };
        let mut failure = Failure::from(outdated);
        failure.message = format!("{}: {}", self.secrets_path().display(), failure.message);
        Err(failure)
    }

    /// Those that the file names itself are somebody's own: a misspelt one must not
    /// become a new password.
    fn unknown(&self, lacking: &[&str], known: &[&str]) -> Vec<Problem> {
        let referred = self.inventory.secrets_referred();
        let written = referred.iter().filter(|one| one.written && lacking.contains(&one.name.as_str()));
        let problem = |one: &Referred| {
            let place = self.inventory.place_of(&one.path)?;
            let path = self.secrets_path();
            let message = format!("`{}` names a secret that {} does not hold", one.path, path.display());
            let help = match nearest(&one.name, known.iter().copied()) {
                Some(near) => format!("did you mean \"secret://{near}\"?"),
                None => format!(
                    "`hacluster secrets set {0}` keeps a value, `secrets rotate {0}` makes one",
                    one.name
                ),
            };
            Some(Problem::error(&place.source, "HAC-E063", place.span, message).help(help))
        };
        written.filter_map(problem).collect()
    }

    /// Every host has the new values: those of before are of no more use. An authority
    /// that is being replaced goes on to its next stage.
    pub(super) fn settle_secrets(&self, ui: &Ui) -> Result<(), Failure> {
        if self.secrets.as_ref().is_none_or(|secrets| secrets.settled().is_none()) {
            return Ok(());
        }
        let _held = self.store.lock()?;
        // One that was rotated meanwhile is not on any host yet.
        if let Some(now) = self.store.load()?.filter(|now| Some(now) == self.secrets.as_deref())
            && let Some(settled) = now.settled()
        {
            self.store.replace(&settled)?;
            let shown = self.secrets_path().display().to_string();
            match now.stage() {
                Some(stage) => ui.note(&format!("{} {shown} was brought up to that.", stage.done())),
                None => ui.note(&format!("{shown} keeps the new values only: every host has them.")),
            }
        }
        Ok(())
    }

    fn hold(&mut self, secrets: Secrets) {
        let secrets = Arc::new(secrets);
        self.renderer = self.renderer_with(Some(Arc::clone(&secrets)));
        self.mask = secrets.mask();
        self.secrets = Some(secrets);
    }

    fn lost_value(&self, name: &str, host: &str, id: &str) -> Failure {
        let path = self.secrets_path();
        self.lost(format!("{} has no {name}, and {host} was set up with it ({id})", path.display()))
            .hint(format!("if you know the value, enter it with `hacluster secrets set {name}`"))
    }

    fn lost(&self, message: String) -> Failure {
        Failure::new(Reason::Secrets, message)
            .hint(format!(
                "copy {} from where this cluster was made; new secrets would lock everybody out",
                self.secrets_path().display()
            ))
            .hint(RECOVER_HINT)
    }
}
