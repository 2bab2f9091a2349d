//! Checks of the user's copies and patches of built-in playbooks and templates.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::base::builtin;
use crate::base::problem::{Problem, Problems};
use crate::base::span::Source;
use crate::inventory::origin::outdated_copy;
use crate::playbook::expand::{Resource, expand};
use crate::playbook::resource::Kind;
use crate::playbook::{self, Playbook};
use crate::project::secrets_access;
use crate::report::error::Failure;
use crate::workspace::Workspace;
use crate::workspace::preview::{Preview, uniform_templates};

/// Returns an error for each outdated copy of a built-in file.
fn outdated_copies(workspace: &Workspace) -> Vec<Problem> {
    let playbooks = workspace
        .playbooks
        .iter()
        .filter(|playbook| !playbook.source.is_built_in && !workspace.is_namesake(&playbook.name));
    let playbooks = playbooks.map(|playbook| (format!("playbooks/{}.toml", playbook.name), &playbook.source));
    let templates =
        workspace.renderer.overrides().map(|(name, source)| (format!("templates/{name}"), source));
    let error = |(path, copy): (String, _)| outdated_copy(&path, copy, builtin::text(&path)?);
    playbooks.chain(templates).filter_map(error).collect()
}

/// Returns an error for each template that would have replaced a part of the node package, and is now ignored.
fn copies_of_programs(workspace: &Workspace) -> Vec<Problem> {
    let is_program = |name: &str| {
        let (directory, file) = name.split_once('/').unwrap_or_default();
        let is_built_in = directory == "python"
            || builtin::templates().keys().any(|own| own.split('/').next() == Some(directory));
        let scripts =
            ["backup.sh", "beside.sh", "info.pl", "parse_info.sh", "retention.sh", "tell.sh", "test.sh"];
        let file = file.trim_end_matches(".j2");
        is_built_in
            && (file.rsplit('.').next() == Some("py")
                || file.starts_with("embed_")
                || (directory == "backup" && scripts.contains(&file)))
    };
    let is_used = |name: &str| {
        workspace
            .playbooks
            .iter()
            .flat_map(|one| one.patches.iter().chain([&one.source]))
            .any(|file| file.text.contains(name))
    };
    let error = |(name, source)| {
        let message = format!("{name} is now part of the node package, which templates cannot replace");
        Problem::error(source, "HAC-E152", 0..0, message)
            .help("delete this file; to run your own script, install it with a step of your own")
    };
    workspace.renderer.overrides().filter(|(name, _)| is_program(name) && !is_used(name)).map(error).collect()
}

/// Fails if the user's overrides are outdated, or drop a file that another file needs.
///
/// Only commands that roll out configuration call this, so that `status`, `switchover` and `restore` work
/// during an outage.
pub(crate) fn check(workspace: &Workspace) -> Result<(), Failure> {
    let mut problems = errors(workspace);
    if !problems.is_empty() {
        problems.extend(workspace.warnings());
    }
    Problems::check(problems)?;
    Ok(())
}

/// Returns the errors that the user's overrides cause.
pub(crate) fn errors(workspace: &Workspace) -> Vec<Problem> {
    [outdated_copies(workspace), copies_of_programs(workspace), missing_files(workspace)].concat()
}

/// Returns an error for each file that is missing because of an override. A file is missing if a rendered
/// file refers to it and the built-in playbook would install it, but no step installs it on that host.
fn missing_files(workspace: &Workspace) -> Vec<Problem> {
    let originals = original_resources(workspace);
    let dropped = dropped_files(&workspace.resources, &originals);
    if dropped.is_empty() {
        return Vec::new();
    }
    let preview = Preview::new(workspace);
    let uniform = uniform_templates(&workspace.renderer);
    let (mut problems, mut checked) = (BTreeMap::new(), BTreeMap::<&str, &BTreeMap<_, _>>::new());
    for resource in &workspace.resources {
        let Some(dropped) = resource.host().and_then(|host| dropped.get(host)) else { continue };
        // Rendering errors are reported by `validate` and by the planner.
        let templates = resource.kind.manage().templates().into_iter().filter(|name| {
            !uniform.contains(name)
                || checked.insert(name, dropped).is_none_or(|earlier| !earlier.keys().eq(dropped.keys()))
        });
        let mut texts: Vec<String> =
            templates.filter_map(|name| preview.render(resource, name).ok()).collect();
        if let Kind::File(file) = &resource.kind {
            texts.extend(file.content.clone());
        }
        if texts.is_empty() {
            continue;
        }
        for (path, original) in dropped.iter().filter(|(path, _)| texts.iter().any(|text| needs(text, path)))
        {
            problems
                .entry(*path)
                .or_insert_with(|| missing_file_error(&workspace.playbooks, resource, path, original));
        }
    }
    problems.into_values().collect()
}

/// Expands the built-in versions of the playbooks that the user has replaced or patched.
pub(crate) fn original_resources(workspace: &Workspace) -> Vec<Resource> {
    let is_overridden = |name: &str| {
        let in_use = workspace.playbooks.iter().find(|playbook| playbook.name == name);
        !workspace.is_namesake(name)
            && in_use.is_none_or(|playbook| !playbook.source.is_built_in || !playbook.patches.is_empty())
    };
    let has_overrides = workspace.playbooks.iter().any(|playbook| is_overridden(&playbook.name));
    if !has_overrides {
        return Vec::new();
    }
    let context = secrets_access::template_context(&workspace.inventory, None);
    let built_in = playbook::built_in().unwrap_or_default();
    let overridden = built_in.iter().filter(|playbook| is_overridden(&playbook.name));
    // Expanding a built-in playbook fails if the user's copy changed the types of its settings. Such a copy
    // counts as a separate component, so the error is ignored.
    let expanded =
        |playbook: &Playbook| expand(std::slice::from_ref(playbook), &context, &workspace.renderer);
    overridden.flat_map(|playbook| expanded(playbook).unwrap_or_default()).collect()
}

/// Returns, by host, the paths that the built-in playbooks would install and the user's versions do not. Each
/// path is given with its built-in resource.
fn dropped_files<'a>(
    resources: &[Resource],
    originals: &'a [Resource],
) -> BTreeMap<&'a str, BTreeMap<&'a str, &'a Resource>> {
    let mut dropped: BTreeMap<&str, BTreeMap<&str, &Resource>> = BTreeMap::new();
    // Skip command steps: their path is usually a marker file, which no other file depends on.
    for original in originals.iter().filter(|original| !matches!(original.kind, Kind::Command(_))) {
        let Some(host) = original.host() else { continue };
        dropped.entry(host).or_default().extend(installed(original).into_iter().map(|path| (path, original)));
    }
    for resource in resources {
        let Some(paths) = resource.host().and_then(|host| dropped.get_mut(host)) else { continue };
        for path in installed(resource) {
            paths.remove(path);
        }
        if let Kind::Assert(assert) = &resource.kind
            && !resource.location.source.is_built_in
        {
            paths.retain(|path, _| !mentions(&assert.check, path));
        }
    }
    dropped.retain(|_, paths| !paths.is_empty());
    dropped
}

fn installed(resource: &Resource) -> Vec<&str> {
    match &resource.kind {
        Kind::File(file) if !file.absent => [file.path.as_str()].into(),
        Kind::Block(block) => [block.path.as_str()].into(),
        Kind::Link(link) => [link.path.as_str()].into(),
        Kind::Download(download) => [download.path.as_str()].into(),
        Kind::Certificate(certificate) => [certificate.cert.as_str(), certificate.key.as_str()].into(),
        Kind::Command(command) => command.creates.as_deref().into_iter().collect(),
        _ => Vec::new(),
    }
}

/// Returns whether `text` uses `path` outside comments, without testing that it exists.
fn needs(text: &str, path: &str) -> bool {
    let is_tested = |line: &str| {
        let mut guards =
            ["test", "["].into_iter().flat_map(|test| ["e", "f", "r", "s", "x"].map(|f| (test, f)));
        guards.any(|(test, flag)| mentions(line, &format!("{test} -{flag} {path}")))
    };
    let lines = || text.lines().filter(|line| !line.trim_start().starts_with('#') && mentions(line, path));
    text.contains(path) && lines().next().is_some() && !lines().any(is_tested)
}

/// Returns whether `text` contains `path`, and not only as a part of a longer path.
fn mentions(text: &str, path: &str) -> bool {
    let is_path_character = |c: char| c.is_alphanumeric() || "._/".contains(c);
    text.match_indices(path).any(|(start, _)| {
        let (before, after) = (&text[..start], &text[start + path.len()..]);
        !before.ends_with(is_path_character) && !after.starts_with(|c| is_path_character(c) || c == '-')
    })
}

fn missing_file_error(playbooks: &[Playbook], user: &Resource, path: &str, original: &Resource) -> Problem {
    let (playbook, step) = (&original.playbook, &original.step);
    let message = format!(
        "{} needs {path}, but no step installs it: this override omits step {step:?} of the built-in \
         playbook {playbook}",
        user.id
    );
    let hint = format!(
        "restore that step, or change the template that refers to the file; if you install the file in \
         another way, add a step with assert = {{ check = \"test -e {path}\", message = \"file is missing\" }}"
    );
    let overriding = playbooks.iter().find(|one| one.name == *playbook);
    let names_step = |file: &&Arc<Source>| file.text.contains(step.as_str());
    let (source, span) = match overriding.map(|one| (one, one.patches.iter().find(names_step))) {
        Some((_, Some(file))) => {
            let start = file.text.find(step.as_str()).unwrap_or_default();
            (file, start..start + step.len())
        }
        Some((copy, None)) => (&copy.source, copy.span.clone()),
        None => (&user.location.source, user.location.span.clone()),
    };
    Problem::error(source, "HAC-E152", span, message).help(hint)
}

#[cfg(test)]
mod tests {
    use super::needs;

    #[test]
    fn only_an_unconditional_use_of_the_whole_path_counts() {
        for text in ["hook: /etc/a/run", "{on_start: /etc/a/run, b: c}", "script \"/etc/a/run soon\""] {
            assert!(needs(text, "/etc/a/run"), "{text}");
        }
        for text in
            ["# /etc/a/run", "/etc/a/run-2", "/usr/etc/a/run", "if test -x /etc/a/run; then\n/etc/a/run"]
        {
            assert!(!needs(text, "/etc/a/run"), "{text}");
        }
    }
}
