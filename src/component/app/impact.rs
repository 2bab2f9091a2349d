//! The lines of a plan that name interrupted applications, and those that a rollback holds at an image.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::LocalBoxFuture;

use super::image::tags;
use crate::base::printed_command::HACLUSTER;
use crate::component::plan_checks::{Findings, PlanChecks, ProposedChanges};
use crate::facts::Needs;
use crate::inventory::Inventory;
use crate::inventory::product::app::{built_in_apps, database_user};
use crate::inventory::tables::DeclaredTable;
use crate::plan::{Assessment, ObservedState};
use crate::playbook::resource::{Change, Kind};
use crate::workspace::Workspace;

pub(crate) struct AppChecks;

impl PlanChecks for AppChecks {
    fn add_needs(&self, workspace: &Workspace, needs: &mut BTreeMap<String, Needs>) {
        tags::add_needs(workspace, needs);
    }

    fn review<'a>(&self, proposed: ProposedChanges<'a>) -> LocalBoxFuture<'a, Findings> {
        let ProposedChanges { workspace, observed, probers, changes } = proposed;
        Box::pin(async move {
            let mut warnings = describe(workspace, observed, changes);
            warnings.extend(tags::warnings(workspace, observed, probers).await);
            Findings { warnings, ..Findings::default() }
        })
    }
}

/// Describes how the application departs from its source or its migrations, if it does.
pub(crate) fn hold(inventory: &Inventory, app: &DeclaredTable<'_>) -> Option<String> {
    let (name, image) = (app.text("name"), app.text("image"));
    if app.values["build"].is_string() && inventory.is_written(&app.path_of("image")) {
        return Some(format!(
            "{name} is held at {image}, whatever its source is. `{HACLUSTER} app deploy {name}` releases the current source"
        ));
    }
    (app.text("migrated_image") == image).then(|| {
        format!("{name} is held at {image}, without its migration. `{HACLUSTER} app deploy {name} VERSION` releases another version")
    })
}

fn describe(workspace: &Workspace, observed: &ObservedState, changes: &[&Assessment]) -> Vec<String> {
    if workspace.is_destroying {
        return Vec::new();
    }
    let mut nodes = BTreeMap::<String, BTreeSet<&str>>::new();
    for change in changes {
        if let Some(text) = interruption(workspace, observed, change) {
            nodes.entry(text).or_default().insert(&change.host);
        }
    }
    let mut lines: Vec<String> = nodes
        .into_iter()
        .map(|(text, nodes)| format!("{text} ({})", Vec::from_iter(nodes).join(", ")))
        .collect();
    for app in built_in_apps(&workspace.inventory) {
        lines.extend(password_change(workspace, &app, changes));
        lines.extend(hold(&workspace.inventory, &app));
    }
    lines
}

fn interruption(workspace: &Workspace, observed: &ObservedState, change: &Assessment) -> Option<String> {
    let resource = &workspace.resources[change.index];
    let name = resource.item.as_deref()?;
    let was_started =
        |unit: &str| observed.is_applied(&change.host, &format!("{}/unit:{unit}.service", change.host));
    let stops_first = |app: &DeclaredTable<'_>| app.text("name") == name && app.values["stop_first"] == true;
    match &change.kind {
        _ if resource.is_step("app-docker", "release")
            && built_in_apps(&workspace.inventory).iter().any(stops_first) =>
        {
            was_started(&format!("app-{name}"))
                .then(|| format!("{name} stops on each node until its new container is healthy"))
        }
        _ if resource.is_step("compose", "standby") && change.change.new_value("state").is_some() => {
            was_started(&format!("compose-{name}")).then(|| {
                format!("the project {name} is down until its new node has restored the data of the old one")
            })
        }
        Kind::Gone(orphan)
            if matches!(orphan.kind, Kind::Unit(_))
                && (resource.playbook == "app-docker" || resource.playbook == "compose") =>
        {
            change.id.ends_with(&format!("-{name}.service")).then(|| format!("{name} stops, and is removed"))
        }
        _ => None,
    }
}

fn password_change(
    workspace: &Workspace,
    app: &DeclaredTable<'_>,
    changes: &[&Assessment],
) -> Option<String> {
    let (name, user) = (app.text("name"), database_user(&workspace.inventory, app)?);
    if workspace.secrets.as_ref()?.held_names().contains(&user.password.as_ref()?.name()) {
        return Some(format!(
            "{name} gets its new password as {}. After a complete run, a second one revokes the old password and returns it to {}",
            user.rotation_login()?,
            user.name
        ));
    }
    let change_of = |role: &str| {
        changes
            .iter()
            .find(|one| one.id.strip_prefix("cluster/postgres_user:") == Some(role))
            .map(|one| &one.change)
    };
    let sets_password = |change: &Change| change.new_value("password").is_some();
    // In the second stage of a gradual rotation, the other login already has the password.
    let is_second_stage =
        user.rotation_login().is_some_and(|login| !change_of(&login).is_some_and(sets_password));
    let is_changed = change_of(&user.name)
        .is_some_and(|change| matches!(change, Change::Update(_)) && sets_password(change));
    (is_changed && !is_second_stage).then(|| {
        format!("Warning: {name} cannot open database connections between the new password of {} and its own release", user.name)
    })
}
