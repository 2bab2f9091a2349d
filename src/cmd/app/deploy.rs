//! `app deploy` and `app rollback`, which change `image` in the inventory and then apply it.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

use super::args::{AppRollbackArgs, DeployArgs};
use super::history::History;
use crate::base::plain_file::{self, MAX_FILE_BYTES};
use crate::base::printed_command::HACLUSTER;
use crate::base::replace::replace_file;
use crate::base::span::line_of;
use crate::cmd::apply::args::ApplyArgs;
use crate::cmd::runtime::block_on;
use crate::cmd::{apply, node};
use crate::component::app::image::tags::{self, TagState, tagged};
use crate::component::app::operations::Application;
use crate::component::app::releases::previous_image;
use crate::connection::connect;
use crate::inventory::Inventory;
use crate::inventory::product::app::{DockerApp, built_in_apps};
use crate::inventory::tables::DeclaredTable;
use crate::playbook::expand::Resource;
use crate::project::options::Globals;
use crate::project::secrets_access::SecretsAccess;
use crate::report::error::{Exit, Failure, Reason};
use crate::report::ui::Ui;
use crate::workspace::Workspace;

/// The version to release.
#[derive(Clone, Copy)]
struct Version<'a> {
    /// The image, or `None` for the current source.
    image: Option<&'a str>,
    /// Whether the database has seen this image's migrations, and possibly later ones.
    is_migrated: bool,
}

type Edit = (Range<usize>, String);

pub(super) fn deploy(ui: &Ui, globals: &Globals, args: &DeployArgs) -> Result<Exit, Failure> {
    let secrets_access =
        if args.version.is_some() && !args.check { SecretsAccess::Skip } else { SecretsAccess::IfReadable };
    let workspace = Workspace::load(globals, secrets_access)?;
    let app = Application::find(&workspace, &args.app.name)?;
    let (name, current) = (app.name(), app.table.text("image"));
    let image = match &args.version {
        Some(version) => Some(with_version(current, version)),
        None if app.table.values["build"].is_string() => None,
        None => {
            Some(block_on(current_build_of_tag(ui, &workspace, name))??.unwrap_or_else(|| current.to_owned()))
        }
    };
    if args.check {
        return super::check::run(ui, globals, &workspace, &app, image.as_deref());
    }
    let is_migrated = image.as_deref() == Some(app.table.text("migrated_image"));
    let options =
        ApplyArgs { auto_approve: args.auto_approve, ..ApplyArgs::for_command(format!("app deploy {name}")) };
    let exit =
        release(ui, globals, &workspace, &app, Version { image: image.as_deref(), is_migrated }, options)?;
    if exit == Exit::Error {
        ui.note(&format!(
            "If the release itself failed, `{HACLUSTER} app rollback {name}` returns to the previous image."
        ));
    }
    Ok(exit)
}

pub(super) fn rollback(ui: &Ui, globals: &Globals, args: &AppRollbackArgs) -> Result<Exit, Failure> {
    let workspace = Workspace::load(globals, SecretsAccess::Skip)?;
    let app = Application::find(&workspace, &args.app.name)?;
    let (name, desired) = (app.name(), app.table.text("image"));
    let releases =
        History::read(ui, &workspace, std::slice::from_ref(&app))?.pop().unwrap_or_default().releases();
    let image = previous_image(&releases, desired).ok_or_else(|| {
        Failure::new(Reason::Usage, format!("{name} has no earlier release"))
            .hint(format!("name a version with `{HACLUSTER} app deploy {name} VERSION`"))
    })?;
    if releases.iter().rfind(|release| release.ok).is_some_and(|running| running.image == image) {
        ui.note(&format!("{desired} was not released, so this returns to the running image. Repeat the command for the one before."));
    }
    let options = ApplyArgs {
        auto_approve: args.auto_approve,
        ..ApplyArgs::for_command(format!("app rollback {name}"))
    };
    release(ui, globals, &workspace, &app, Version { image: Some(image), is_migrated: true }, options)
}

/// Returns `version` if it is an image, and otherwise `image` with that tag.
fn with_version(image: &str, version: &str) -> String {
    if tagged(version).contains([':', '/']) {
        return version.to_owned();
    }
    let image = tagged(image);
    let repository =
        image.rsplit_once(':').filter(|(_, tag)| !tag.contains('/')).map_or(image, |(name, _)| name);
    format!("{repository}:{version}")
}

/// Returns the image with the digest that its tag now has, unless all Docker nodes have that build.
async fn current_build_of_tag(ui: &Ui, workspace: &Workspace, name: &str) -> Result<Option<String>, Failure> {
    let apps = DockerApp::standalone(&workspace.inventory);
    let Some(app) = apps.iter().find(|app| app.name() == name) else { return Ok(None) };
    let mut needs = BTreeMap::new();
    tags::add_needs(workspace, &mut needs);
    let names: Vec<&str> = needs.keys().map(String::as_str).collect();
    let (reached, observed) = connect::connect_and_observe(ui, workspace, &names, &needs).await?;
    let (state, image) = (TagState::read(app, &workspace.hosts, &observed.facts), app.table.text("image"));
    let any_node = || observed.facts.keys().next().filter(|_| image.contains('@'));
    let Some(node) = state.digests.first().map(|(_, node)| node).or_else(any_node) else { return Ok(None) };
    let digest =
        tags::resolve(workspace, app, &observed.facts, node, &connect::probers_for(&reached).ok).await;
    let digest =
        digest.map_err(|why| Failure::on_host(node, format!("cannot look up {}: {why}", tagged(image))))?;
    let is_current = !image.contains('@') && state.has(&digest) && !state.has_different_builds();
    Ok((!is_current).then(|| format!("{}@{digest}", tagged(image))))
}

/// Sets or removes `image` for `app` and the applications that share its image, and applies them.
fn release(
    ui: &Ui,
    globals: &Globals,
    workspace: &Workspace,
    app: &Application<'_>,
    version: Version<'_>,
    options: ApplyArgs,
) -> Result<Exit, Failure> {
    let inventory = &workspace.inventory;
    let mut apps = built_in_apps(inventory);
    apps.retain(|other| other.text("image") == app.table.text("image"));
    let edits = |other: &DeclaredTable<'_>, text: &str| {
        let migrated = version.image.filter(|_| version.is_migrated && !other.texts("migrate").is_empty());
        let migration = key_edit(inventory, other, text, "migrated_image", migrated.map(Into::into));
        Ok(image_edit(inventory, other, text, version.image)?.into_iter().chain(migration).collect())
    };
    let change = format!("names {}", version.image.unwrap_or("the current source"));
    edit_and_apply(ui, globals, workspace, &apps, (&change, &edits), options)
}

/// Sets or removes `stopped` for an application on Kubernetes and its processes, and applies them.
pub(super) fn set_stopped(
    ui: &Ui,
    globals: &Globals,
    workspace: &Workspace,
    apps: &[Application<'_>],
    is_stopped: bool,
    options: ApplyArgs,
) -> Result<Exit, Failure> {
    let (inventory, first) = (&workspace.inventory, &apps[0].table);
    let main = Application::find(workspace, first.text("part_of")).ok();
    if let Some(main) = main.filter(|main| main.table.values["stopped"] == true) {
        return Err(Failure::new(
            Reason::Usage,
            format!("{} is stopped with all its processes", main.name()),
        )
        .hint(format!("run `{HACLUSTER} app start {}`", main.name())));
    }
    let edits = |app: &DeclaredTable<'_>, text: &str| {
        let is_inheriting = is_stopped && app.text("name") != first.text("name");
        let edit = key_edit(inventory, app, text, "stopped", is_stopped.then(|| true.into()));
        if !is_inheriting && edit.is_none() && app.values["stopped"] != is_stopped {
            let message =
                format!("cannot edit the table of {} in {}", app.text("name"), inventory.source().name);
            return Err(Failure::new(Reason::Usage, message)
                .hint(format!("set stopped = {is_stopped} in that table, and run `{HACLUSTER} apply`")));
        }
        Ok(edit.into_iter().filter(|_| !is_inheriting).collect())
    };
    let apps: Vec<_> = apps.iter().map(|app| app.table.clone()).collect();
    let change = if is_stopped { "has stopped = true" } else { "has no `stopped`" };
    edit_and_apply(ui, globals, workspace, &apps, (change, &edits), options)
}

type Editor<'a> = &'a dyn Fn(&DeclaredTable<'_>, &str) -> Result<Vec<Edit>, Failure>;

/// Edits the tables of `apps`, and applies the inventory without the other applications. `change` describes the edit,
/// which is undone if the run does not start.
fn edit_and_apply(
    ui: &Ui,
    globals: &Globals,
    workspace: &Workspace,
    apps: &[DeclaredTable<'_>],
    (change, editor): (&str, Editor<'_>),
    mut options: ApplyArgs,
) -> Result<Exit, Failure> {
    let file = &globals.file;
    let file_error =
        |error| Failure::new(Reason::Internal, format!("cannot edit {}: {error}", file.display()));
    // The inventory's own text has its comments redacted, but the same offsets.
    let original = plain_file::read_text(file, MAX_FILE_BYTES).map_err(file_error)?;
    let (mut text, mut edits) = (original.clone(), Vec::new());
    for app in apps {
        edits.extend(editor(app, &original)?);
    }
    edits.sort_by_key(|(span, replacement)| (span.start, span.end, replacement.clone()));
    // A process has the same lines as its application.
    edits.dedup();
    for (span, replacement) in edits.into_iter().rev() {
        text.replace_range(span, &replacement);
    }
    options.select.exclude = other_scopes(workspace, apps);
    if text == original {
        return apply::run(ui, globals, &options);
    }
    node::write_inventory(&workspace.inventory, file, &text, "with this version")?;
    let names = apps.iter().map(|app| app.text("name")).collect::<Vec<_>>().join(", ");
    ui.print(&format!("{} now {change} for {names}.\n", file.display()))?;
    apply::run(ui, globals, &options).or_else(|failure| {
        replace_file(file, &original).map_err(file_error)?;
        Err(failure.hint(format!("{} has its previous version again", file.display())))
    })
}

/// Returns the patterns of all applications and Compose projects except for `apps`.
fn other_scopes(workspace: &Workspace, apps: &[DeclaredTable<'_>]) -> Vec<String> {
    let is_other = |scope: &&str| match scope.strip_prefix("app-") {
        Some(name) => apps.iter().all(|app| app.text("name") != name),
        None => scope.starts_with("compose-"),
    };
    let scopes: BTreeSet<&str> =
        workspace.resources.iter().filter_map(Resource::scope).filter(is_other).collect();
    scopes.into_iter().map(|scope| format!("scope:{scope}")).collect()
}

/// Returns the replacement in `text` that sets or removes `key` of an application.
fn key_edit(
    inventory: &Inventory,
    app: &DeclaredTable<'_>,
    text: &str,
    key: &str,
    value: Option<toml_edit::Value>,
) -> Option<Edit> {
    let written = |key: &str| {
        let location = inventory.written(&app.path_of(key))?.resolved();
        Arc::ptr_eq(&location.source, inventory.source()).then_some(location.span)
    };
    let has_own_line = |value: &Range<usize>| {
        let line = line_of(text, value.start);
        let rest = text[value.end..line.end.max(value.end)].trim();
        text[line.start..value.start].matches('=').count() == 1 && (rest.is_empty() || rest.starts_with('#'))
    };
    match (written(key), value) {
        (Some(span), Some(value)) => Some((span, value.to_string())),
        (Some(span), None) => has_own_line(&span).then(|| (line_of(text, span.start), String::new())),
        (None, value) => {
            let (value, sibling) = (value?, ["part_of", "image", "build"].into_iter().find_map(written)?);
            let (start, newline) =
                (line_of(text, sibling.start).start, if text.contains("\r\n") { "\r\n" } else { "\n" });
            Some(if has_own_line(&sibling) {
                (start..start, format!("{key} = {value}{newline}"))
            } else {
                (sibling.end..sibling.end, format!(", {key} = {value}"))
            })
        }
    }
}

/// Returns the replacement in `text` that gives `app` this `image`, or removes its `image`.
fn image_edit(
    inventory: &Inventory,
    app: &DeclaredTable<'_>,
    text: &str,
    image: Option<&str>,
) -> Result<Option<Edit>, Failure> {
    let written = |key: &str| inventory.written(&app.path_of(key)).map(|location| location.resolved());
    let is_pinned = written("image").is_some();
    let Some(location) = written("image").or_else(|| written("build")) else { return Ok(None) };
    if (is_pinned && image == Some(app.text("image"))) || (!is_pinned && image.is_none()) {
        return Ok(None);
    }
    if !Arc::ptr_eq(&location.source, inventory.source()) {
        let message =
            format!("cannot change the image of {}: other environments share {location}", app.text("name"));
        return Err(Failure::new(Reason::Usage, message)
            .hint(format!("set `image` of this application in {}", inventory.source().name)));
    }
    let line = line_of(text, location.span.start);
    let newline = if text.contains("\r\n") { "\r\n" } else { "\n" };
    Ok(Some(match image.map(toml_edit::Value::from) {
        Some(image) if is_pinned => (location.span, image.to_string()),
        // The keys have the same length, so the new line is aligned like `build`.
        Some(image) => {
            let key = text[line.start..location.span.start].replacen("build", "image", 1);
            (line.start..line.start, format!("{key}{image}{newline}"))
        }
        None => (line, String::new()),
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_version_is_a_tag_or_an_image() {
        assert_eq!(with_version("r:5000/a:1@sha256:0", "2"), "r:5000/a:2");
        assert_eq!(with_version("r:5000/a@sha256:0", "2@sha256:1"), "r:5000/a:2@sha256:1");
        assert_eq!(with_version("a:1", "b:2"), "b:2");
    }
}
