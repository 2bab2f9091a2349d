//! `render`: prints a template, or the probe script, as one host would receive it.
//!
//! Secrets are always masked in the output, so random values are used and the secrets file is not
//! read.

use std::collections::BTreeSet;
use std::sync::Arc;

use clap::Args;
use serde_json::json;

use crate::cmd::runtime::block_on;
use crate::component::registry::functions::SIZED_SETTINGS;
use crate::connection::connect;
use crate::exec::now;
use crate::facts::{Facts, Needs, probe_body};
use crate::inventory::product::postgres::sizing::NodeSizing;
use crate::pipeline::snapshot::plan_needs;
use crate::playbook::expand::Resource;
use crate::playbook::render::{RenderError, Renderer};
use crate::project::options::Globals;
use crate::project::secrets_access::SecretsAccess;
use crate::report::error::{Exit, Failure, Reason};
use crate::report::sanitize::sanitize_text;
use crate::report::ui::Ui;
use crate::secrets::Secrets;
use crate::workspace::Workspace;
use crate::workspace::preview::{describe_placeholder_facts, placeholder_facts};

/// Render a template for one node, with secrets redacted.
///
/// Connects to the node only if the template uses its facts. If the node cannot be reached, renders with
/// default facts and names them in a warning.
#[derive(Debug, Args)]
pub(crate) struct RenderArgs {
    /// Name of the template, such as `etcd/member.env.j2`.
    #[arg(required_unless_present = "probe")]
    pub(crate) template: Option<String>,
    /// Print the script that `plan` uses to probe this node instead.
    #[arg(long, value_name = "NODE", conflicts_with_all = ["template", "host"])]
    pub(crate) probe: Option<String>,
    /// Render the template for this node.
    #[arg(long = "on", value_name = "NODE", required_unless_present = "probe")]
    pub(crate) host: Option<String>,
}

/// The template to render and the host to render it for.
struct RenderRequest<'a> {
    template: &'a str,
    host: &'a str,
}

pub(super) fn run(ui: &Ui, globals: &Globals, args: &RenderArgs) -> Result<Exit, Failure> {
    let workspace = Workspace::load(globals, SecretsAccess::Skip)?;
    match (&args.probe, &args.template, &args.host) {
        (Some(host), _, _) => print_probe_script(ui, &workspace, host),
        (None, Some(template), Some(host)) => {
            print_template(ui, &workspace, &RenderRequest { template, host })
        }
        _ => Err(Failure::new(Reason::Usage, "specify a template and a node".to_owned())),
    }
}

/// Prints the probe script that `plan` sends to `host`.
fn print_probe_script(ui: &Ui, workspace: &Workspace, host: &str) -> Result<Exit, Failure> {
    workspace.check_hosts([&host.to_owned()])?;
    let all = plan_needs(workspace);
    let text = probe_body(all.get(host).unwrap_or(&Needs::default()), "hacluster");
    ui.json(&json!({ "type": "probe", "host": host, "text": text }))?;
    ui.print(&text)?;
    Ok(Exit::Clean)
}

fn print_template(ui: &Ui, workspace: &Workspace, args: &RenderRequest<'_>) -> Result<Exit, Failure> {
    workspace.check_hosts([&args.host.to_owned()])?;
    if !workspace.renderer.has(args.template) {
        return Err(unknown_template_error(workspace, args.template));
    }
    let (facts, has_default_facts) = facts_for(ui, workspace, args)?;
    let referred = workspace.inventory.secrets_referred();
    let of_components = workspace.inventory.secrets_of_components();
    let referred = referred.iter().map(|one| one.name.as_str());
    let secret_names: Vec<&str> =
        referred.chain(of_components.iter().map(|(_, name)| name.as_str())).collect();
    let secrets = Arc::new(Secrets::generate(workspace.name(), now())?.with_generated(&secret_names));
    let renderer = workspace.renderer_with(Some(Arc::clone(&secrets)));
    let found = resources_using_template(&workspace.resources, args);
    if found.is_empty() {
        return Err(Failure::new(
            Reason::Usage,
            format!("cannot render a template for {}: the node has no resources", args.host),
        ));
    }
    let needs_headings = found.len() > 1;
    for resource in found {
        let text = resource.render(&renderer, args.template, &facts).map_err(render_failure)?;
        let text = sanitize_text(&secrets.mask().redact(&text));
        ui.json(&json!({
            "type": "rendered",
            "id": resource.id,
            "template": args.template,
            "text": text,
            "default_facts": has_default_facts,
        }))?;
        if needs_headings {
            ui.note(&format!("# {}", resource.id));
        }
        ui.print(&text)?;
    }
    Ok(Exit::Clean)
}

/// Returns the host's resources that use the template. If there are none, returns an arbitrary resource of
/// the host, because rendering needs a resource as its context.
fn resources_using_template<'w>(resources: &'w [Resource], args: &RenderRequest<'_>) -> Vec<&'w Resource> {
    let here = || resources.iter().filter(|resource| resource.hosts.iter().any(|host| host == args.host));
    let users: Vec<&Resource> =
        here().filter(|resource| resource.kind.manage().templates().contains(&args.template)).collect();
    if users.is_empty() { here().take(1).collect() } else { users }
}

/// Returns whether the template may read host facts, directly or through another template.
/// `is_sized` is true if the host's settings depend on its hardware.
fn may_use_facts(renderer: &Renderer, name: &str, is_sized: bool) -> bool {
    let (mut pending, mut seen) = (vec![name], BTreeSet::new());
    while let Some(name) = pending.pop() {
        if !seen.insert(name) {
            continue;
        }
        let text = renderer.text(name).unwrap_or_default();
        let reads_facts = text.contains("host.facts") || (is_sized && text.contains(SIZED_SETTINGS));
        match referenced_templates(text) {
            Some(names) if !reads_facts => pending.extend(names),
            _ => return true,
        }
    }
    false
}

/// Returns the templates that `text` includes, imports or extends, or `None` if a name is computed.
fn referenced_templates(text: &str) -> Option<Vec<&str>> {
    let mut names = Vec::new();
    for tag in text.split("{%").skip(1) {
        let tag = tag.trim_start_matches(['-', '+']).trim_start();
        let keywords = ["include", "import", "from", "extends"];
        let Some(rest) = keywords.iter().find_map(|keyword| tag.strip_prefix(keyword)) else { continue };
        let (name, rest) = rest.trim_start().strip_prefix(['"', '\''])?.split_once(['"', '\''])?;
        let next = rest.split_whitespace().next()?;
        let is_literal = ["import", "as", "ignore", "with", "without"].contains(&next)
            || next.trim_start_matches(['-', '+']).starts_with("%}");
        names.push(is_literal.then_some(name)?);
    }
    Some(names)
}

/// Returns the facts to render with, and whether they are defaults because the host could not be probed.
fn facts_for(ui: &Ui, workspace: &Workspace, args: &RenderRequest<'_>) -> Result<(Facts, bool), Failure> {
    let Some(host) = workspace.hosts.iter().find(|host| host.name == args.host) else {
        return Ok((Facts::default(), false));
    };
    let is_sized = NodeSizing::of(&workspace.inventory, host, &[]).is_some();
    if !may_use_facts(&workspace.renderer, args.template, is_sized) {
        return Ok((placeholder_facts(host), false));
    }
    let failure = match block_on(connect::observe_hosts(ui, workspace, &Needs::default().on(&[args.host])))? {
        Ok(mut observed) => return Ok((observed.facts.remove(args.host).unwrap_or_default(), false)),
        Err(failure) => failure,
    };
    let cause = failure.problems.first().map_or(&failure.message, |problem| &problem.message);
    // The output may differ from the real file, so `--quiet` does not hide this warning.
    ui.print_error(&sanitize_text(&format!(
        "warning: cannot read the facts of {}: {cause}\nRendering with default facts: {}.",
        host.name,
        describe_placeholder_facts(host)
    )));
    Ok((placeholder_facts(host), true))
}

pub(super) fn render_failure(error: RenderError) -> Failure {
    match error {
        RenderError::Problems(problems) => problems.into(),
        RenderError::NoSecrets => Failure::new(Reason::Secrets, error.to_string()),
    }
}

fn unknown_template_error(workspace: &Workspace, name: &str) -> Failure {
    let failure = Failure::new(Reason::Usage, format!("unknown template {name}"));
    let near = |known: &&str| strsim::jaro_winkler(known, name) > 0.8;
    let mut near: Vec<&str> = workspace.renderer.names().filter(near).collect();
    if near.is_empty() {
        near = workspace.renderer.names().collect();
    }
    failure.hint(format!("available templates include {}", near.join(", ")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn facts_are_needed_only_if_an_included_template_reads_them() {
        let renderer = Renderer::new(None, None);
        assert!(!may_use_facts(&renderer, "ingress/objects.yaml.j2", true));
        for is_sized in [false, true] {
            assert_eq!(may_use_facts(&renderer, "timescaledb/postgresql.conf.j2", is_sized), is_sized);
        }
        assert!(may_use_facts(&renderer, "k3s/config.yaml.j2", false));
    }

    #[test]
    fn only_literal_template_names_are_followed() {
        let text = "include /etc/x\n{%- include 'a.j2' -%}{% from \"b.j2\" import c %}{% if d %}";
        assert_eq!(referenced_templates(text), Some(vec!["a.j2", "b.j2"]));
        assert_eq!(referenced_templates("{% include name %}"), None);
        assert_eq!(referenced_templates("{% include \"own/\" ~ name %}"), None);
    }
}
