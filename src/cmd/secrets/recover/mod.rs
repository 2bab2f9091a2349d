//! `secrets recover`: rebuilds a lost secrets file from the hosts.
//!
//! `Survey` finds the files that hold secrets and reads them through a read-only probe. Each secret
//! then gets an `Outcome`, and `Salvage` builds the new file. Hosts change only in the next `apply`.
//!
//! A secret is reissued only if `apply` can set the new value without losing data. Any other secret
//! that cannot be read back, such as the backup passphrase, is left out of the file.

mod extract;
mod outcome;
mod report;
mod survey;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use outcome::{Outcome, Recovery};
use report::Report;
use survey::{Sighting, Survey};

use crate::base::printed_command::HACLUSTER;
use crate::cmd::runtime::block_on;
use crate::connection::connect;
use crate::exec::now;
use crate::inventory::Inventory;
use crate::pipeline::snapshot;
use crate::plan::ObservedState;
use crate::project::cluster::Cluster;
use crate::project::options::Globals;
use crate::project::secrets_access::SecretsAccess;
use crate::project::{external_secrets, operator_key};
use crate::report::error::{Exit, Failure, Reason};
use crate::report::ui::Ui;
use crate::secrets::age::AgeError;
use crate::secrets::{BUILTIN_SECRETS, Salvage, Secrets, SecretsError, generation_number};
use crate::workspace::Workspace;
use std::path::Path;

pub(super) fn run(ui: &Ui, globals: &Globals, allow_missing: bool) -> Result<Exit, Failure> {
    let workspace = Workspace::load(globals, SecretsAccess::Skip)?;
    let _lock = workspace.store.lock()?;
    let existing = load_existing(ui, &workspace)?;
    workspace.store.check_recipients().map_err(|error| recipients_failure(&workspace.file, error))?;
    let survey = Survey::new(&workspace);
    let (names, needs) = (snapshot::managed_host_names(&workspace), survey.needs(&workspace.hosts));
    let (_, observed) = block_on(connect::connect_and_observe(ui, &workspace, &names, &needs))??;
    observed.check_ledger_formats()?;
    // The values of a provisional file that no host received must not pass for the lost ones.
    let existing =
        existing.filter(|file| !file.is_provisional() || observed.find_outdated_secrets(file).is_none());
    let recovery = recover(&workspace, &survey, &observed, existing.as_ref(), allow_missing)?;
    let is_changed = existing.as_ref() != Some(&recovery.secrets);
    let copy =
        if is_changed { workspace.store.replace_keeping_copy(&recovery.secrets, now())? } else { None };
    let report = Report {
        workspace: &workspace,
        observed: &observed,
        recovery: &recovery,
        existing: existing.as_ref(),
        copy,
    };
    report.print(ui)?;
    Ok(report.exit())
}

/// Returns the existing secrets if they can be read. Errors that the user can fix in place, such
/// as a wrong file mode, end the command.
fn load_existing(ui: &Ui, workspace: &Workspace) -> Result<Option<Secrets>, Failure> {
    match workspace.store.load() {
        Err(error) if error.is_lost() => {
            ui.note(&format!("The existing secrets file cannot be used: {error}"));
            Ok(None)
        }
        loaded => Ok(loaded?),
    }
}

fn recipients_failure(file: &Path, error: SecretsError) -> Failure {
    let SecretsError::Age { source: AgeError::NoMatchingKey { .. } | AgeError::NoIdentity { .. }, .. } =
        error
    else {
        return error.into();
    };
    let message = format!(
        "cannot recover secrets: no key on this machine belongs to `recipients` in [secrets] of {}",
        file.display()
    );
    Failure::new(Reason::Secrets, message).hint(match operator_key::default_public_key() {
        Some(key) => format!("replace the lost key in `recipients` with your new one: \"{key}\""),
        None => "create a key with `ssh-keygen -t ed25519`, and replace the lost key in `recipients` with the new public key"
            .to_owned(),
    })
}

fn recover(
    cluster: &Cluster,
    survey: &Survey<'_>,
    observed: &ObservedState,
    existing: Option<&Secrets>,
    allow_missing: bool,
) -> Result<Recovery, Failure> {
    check_cluster(cluster, observed)?;
    let generation = observed
        .ledger_heads()
        .map(|(_, head)| generation_number(head.secrets.as_deref()))
        .max()
        .unwrap_or(0);
    let mut salvage =
        Salvage { trusted: survey.common_authorities(observed)?, generation, ..Salvage::default() };
    let current =
        existing.filter(|file| observed.find_outdated_secrets(file).is_none() && salvage.is_related_to(file));
    let given: Vec<String> = cluster.inventory.secrets_given().into_iter().map(|one| one.name).collect();
    let used = survey.used_names();
    let mut outcomes = BTreeMap::new();
    for name in required_names(&cluster.inventory, &used, &given) {
        let is_in = |file: Option<&Secrets>| file.is_some_and(|file| file.get(&name).is_some());
        let sightings = if is_in(current) { Vec::new() } else { survey.sightings(&name, observed) };
        let unread = survey.unread_files(&name, observed);
        let is_replaceable = BUILTIN_SECRETS.contains(&name.as_str()) || survey.is_hashed(&name);
        let outcome = match &sightings[..] {
            [common, others @ ..] => read_back(common, others),
            [] if is_in(existing) => Outcome::Kept,
            [] if !unread.is_empty() && !allow_missing => return Err(unread_failure(&name, &unread)),
            [] if is_replaceable => Outcome::Reissued { is_used: true },
            [] if used.contains(&name) || given.contains(&name) => Outcome::Missing,
            [] => Outcome::Reissued { is_used: false },
        };
        salvage.values.insert(name.clone(), sightings.into_iter().map(|sighting| sighting.value).collect());
        outcomes.insert(name, outcome);
    }
    let reissued = outcomes.iter().filter(|(_, outcome)| matches!(outcome, Outcome::Reissued { .. }));
    let reissue: Vec<&str> = reissued.map(|(name, _)| name.as_str()).collect();
    let secrets = match current {
        Some(current) => salvage.complete(current, &reissue),
        None => salvage.rebuild(cluster.name(), now(), existing, &reissue)?,
    };
    Ok(Recovery { secrets, outcomes })
}

fn required_names(inventory: &Inventory, used: &BTreeSet<String>, given: &[String]) -> BTreeSet<String> {
    let of_components = inventory.secrets_of_components().into_iter().map(|(_, name)| name);
    let names =
        used.iter().chain(given).cloned().chain(BUILTIN_SECRETS.map(str::to_owned)).chain(of_components);
    names.filter(|name| external_secrets::source_of(inventory, name).is_none()).collect()
}

fn read_back(common: &Sighting, others: &[Sighting]) -> Outcome {
    let conflicting = others.iter().flat_map(|other| other.files.clone()).collect();
    Outcome::ReadBack { files: common.files.clone(), conflicting }
}

fn unread_failure(name: &str, files: &[String]) -> Failure {
    let message =
        format!("cannot recover {name}: it is stored only in {}, which cannot be read", files.join(", "));
    Failure::new(Reason::Unreachable, message)
        .hint(format!("nothing was written; find out why the node cannot be read with `{HACLUSTER} status`, and run this command again"))
        .hint(format!("if the node is lost for good, `{HACLUSTER} secrets recover --allow-missing` recovers the rest"))
}

/// Refuses hosts that were never set up, or that belong to a different cluster.
fn check_cluster(cluster: &Cluster, observed: &ObservedState) -> Result<(), Failure> {
    if let Some((host, head)) = observed.ledger_heads().find(|(_, head)| head.cluster != cluster.name()) {
        let message = format!(
            "cannot recover secrets: {host} belongs to cluster {}, not {}",
            head.cluster,
            cluster.name()
        );
        return Err(Failure::new(Reason::Foreign, message)
            .hint(format!("check the cluster name and the addresses in {}", cluster.file.display())));
    }
    if observed.ledger_heads().next().is_none() {
        let message = "cannot recover secrets: hacluster has not set up any reachable node";
        return Err(Failure::new(Reason::Secrets, message)
            .hint(format!("for a new cluster, `{HACLUSTER} plan` creates the secrets")));
    }
    Ok(())
}
