//! Writes and reads saved plan files, and rejects a plan that has become stale.

use std::fs;
use std::io::Write as _;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};

use data_encoding::HEXLOWER;

use super::snapshot::PlanSnapshot;
use crate::base::plain_file;
use crate::base::printed_command::HACLUSTER;
use crate::inventory::Inventory;
use crate::plan::{ConfigParts, PlanInputs, PlanPermissions, SavedPlan, SavedPlanError};
use crate::project::lock_file::{LOCK_FILE, LockFile};
use crate::report::error::{Failure, Reason};
use crate::report::problems::format_location;
use crate::workspace::Workspace;

/// The maximum number of resources or inputs listed in an error. The rest are counted.
const MAX_LISTED: usize = 8;
/// The maximum size of a plan file. A plan for 1000 hosts takes about 20 MB.
const MAX_PLAN_BYTES: u64 = 64 * 1024 * 1024;

/// Saves the selected changes to `path` atomically. An existing file is overwritten only if it is a
/// saved plan.
pub(crate) fn write_plan(
    workspace: &Workspace,
    reading: &PlanSnapshot,
    allowed: PlanPermissions,
    path: &Path,
) -> Result<(), Failure> {
    let parts = config_parts(workspace);
    let basis = plan_inputs(workspace, &parts)?;
    let created_at = jiff::Timestamp::now().strftime("%Y-%m-%dT%H:%M:%SZ").to_string();
    let salt = HEXLOWER.encode(&rand::random::<[u8; 16]>());
    let saved = SavedPlan::new(reading.selected_changes(), allowed, basis, salt, created_at);
    if path.symlink_metadata().is_ok() && read_plan(path).is_err() {
        let message = format!("refusing to overwrite {}: it is not a saved plan", path.display());
        return Err(Failure::new(Reason::Usage, message).hint("choose another file with --out"));
    }
    write_private_file(path, &saved.to_json())
        .map_err(|error| Failure::new(Reason::Internal, format!("cannot write {}: {error}", path.display())))
}

/// Replaces `path` atomically with a file that only its owner can read.
pub(crate) fn write_private_file(path: &Path, text: &str) -> std::io::Result<()> {
    let mut name = path.as_os_str().to_owned();
    name.push(format!(".{}", std::process::id()));
    let temp_path = PathBuf::from(name);
    let mut file = fs::OpenOptions::new().write(true).create_new(true).mode(0o600).open(&temp_path)?;
    let done = file.write_all(text.as_bytes()).and_then(|()| file.sync_all());
    done.and_then(|()| fs::rename(&temp_path, path)).inspect_err(|_| drop(fs::remove_file(&temp_path)))
}

/// Reads a plan that `write_plan` saved.
pub(crate) fn read_plan(path: &Path) -> Result<SavedPlan, Failure> {
    let text = plain_file::read_text(path, MAX_PLAN_BYTES).map_err(|error| error.to_string());
    text.and_then(|text| SavedPlan::parse(plain_file::without_bom(&text))).map_err(|why| {
        let failure = Failure::new(Reason::Usage, format!("{}: {why}", path.display()));
        failure.hint(format!("create a plan with `{HACLUSTER} plan --out FILE`"))
    })
}

/// Fails if the configuration or the secrets have changed since the plan was saved.
pub(crate) fn check_inputs_unchanged(workspace: &Workspace, saved: &SavedPlan) -> Result<(), Failure> {
    let parts = config_parts(workspace);
    saved.check(plan_inputs(workspace, &parts)?).map_err(|stale| {
        let stale = match stale {
            SavedPlanError::Configuration(names) => {
                SavedPlanError::Configuration(with_locations(&workspace.inventory, &names))
            }
            other => other,
        };
        stale_plan_error(&stale.to_string())
    })
}

/// Fails if any resource that the plan touches has changed on its host since the plan was saved.
pub(crate) fn check_hosts_unchanged(
    workspace: &Workspace,
    saved: &SavedPlan,
    reading: &PlanSnapshot,
) -> Result<(), Failure> {
    let Some(secrets) = &workspace.secrets else { return Err(missing_secrets_error()) };
    let mut changed = saved.stale_changes(&reading.plan, secrets);
    for (index, why) in &reading.left_out {
        let id = &workspace.resources[*index].id;
        if saved.ids().any(|other| &other == id) && !changed.contains(&id.to_string()) {
            changed.push(format!("{id} ({why})"));
        }
    }
    if changed.is_empty() {
        return Ok(());
    }
    let more = changed.len().saturating_sub(MAX_LISTED);
    let more = if more > 0 { format!(" and {more} more") } else { String::new() };
    changed.truncate(MAX_LISTED);
    Err(stale_plan_error(&format!(
        "these resources have changed since the plan was saved: {}{more}",
        changed.join(", ")
    )))
}

fn stale_plan_error(why: &str) -> Failure {
    let failure =
        Failure::new(Reason::StalePlan, format!("the saved plan is stale, so nothing was changed: {why}"));
    failure.hint(format!("create a new plan with `{HACLUSTER} plan --out FILE` and review it"))
}

fn missing_secrets_error() -> Failure {
    Failure::new(Reason::Secrets, "a saved plan requires the cluster's secrets file, which is missing")
        .hint("copy the secrets file from the machine on which the plan was created")
}

fn plan_inputs<'a>(workspace: &'a Workspace, parts: &'a ConfigParts) -> Result<PlanInputs<'a>, Failure> {
    let secrets = workspace.secrets.as_deref().ok_or_else(missing_secrets_error)?;
    Ok(PlanInputs { cluster: workspace.name(), secrets, parts })
}

/// Returns the inputs of a plan other than secrets and facts: inventory values, playbooks,
/// templates, other local files and the lock file.
fn config_parts(workspace: &Workspace) -> ConfigParts {
    let playbooks =
        workspace.playbooks.iter().map(|p| (format!("playbook {}", p.name), p.source.text.clone()));
    let template = |name: &str| {
        (format!("template {name}"), workspace.renderer.text(name).unwrap_or_default().to_owned())
    };
    workspace
        .flat_inventory()
        .into_iter()
        .chain(playbooks)
        .chain(LockFile::text(&workspace.file).map(|text| (LOCK_FILE.to_owned(), text)))
        .chain(workspace.renderer.names().map(template))
        .chain(
            workspace
                .renderer
                .local
                .files
                .iter()
                .map(|(name, file)| (format!("file {name}"), file.fingerprint())),
        )
        .collect()
}

/// Lists the inputs that changed since the plan was saved. An input that is still in the inventory is shown
/// with its location.
fn with_locations(inventory: &Inventory, names: &[String]) -> Vec<String> {
    let locate = |name: &String| inventory.location_of(name).map(|location| format_location(&location));
    let name = |name: &String| match locate(name).filter(|_| !name.contains(' ')) {
        Some(location) => format!("{name} ({location})"),
        None => name.clone(),
    };
    let more = names.len().saturating_sub(MAX_LISTED);
    let more = (more > 0).then(|| format!("{more} more"));
    names.iter().take(MAX_LISTED).map(name).chain(more).collect()
}
