//! Rendering of templates without contacting a host or reading secrets.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::path::Path;

use super::Workspace;
use crate::base::printed_command::HACLUSTER;
use crate::base::problem::{MAX_PROBLEMS, Problem, Problems};
use crate::base::span::SourceLocation;
use crate::facts::{Facts, Hardware, HostIdentity, Interface};
use crate::inventory::Host;
use crate::playbook::expand::Resource;
use crate::playbook::render::{RenderError, Renderer};

const PLACEHOLDER_SECRET: &str = "placeholder0placeholder0placehol";
const PLACEHOLDER_INTERFACE: &str = "eth0";

/// Renders templates with placeholders for host facts and secrets.
pub(crate) struct Preview<'w> {
    renderer: Renderer,
    hosts: HashMap<&'w str, &'w Host>,
}

impl<'w> Preview<'w> {
    pub(crate) fn new(workspace: &'w Workspace) -> Self {
        Self {
            renderer: workspace.renderer_with(None).with_secret_lookup(|_| PLACEHOLDER_SECRET.to_owned()),
            hosts: workspace.hosts.iter().map(|host| (host.name.as_str(), host)).collect(),
        }
    }

    pub(crate) fn render(&self, resource: &Resource, template: &str) -> Result<String, RenderError> {
        resource.render(&self.renderer, template, &self.facts(resource))
    }

    fn host(&self, resource: &Resource) -> Option<&'w Host> {
        self.hosts.get(resource.hosts.first()?.as_str()).copied()
    }

    fn facts(&self, resource: &Resource) -> Facts {
        self.host(resource).map_or_default(placeholder_facts)
    }

    /// Downgrades a rendering error to a warning if the template might render with the host's real facts.
    fn assess(&self, resource: &Resource, template: &str, problem: Problem) -> Problem {
        let SourceLocation { source, span } = problem.location();
        let failing = self.renderer.sources().find(|(_, one)| one.name == source.name);
        let failing = failing.map_or(template, |(name, _)| name);
        if !source.text.contains("facts") || self.renderer.compile(failing).is_err() {
            return problem;
        }
        let line = source.text.lines().nth(source.line_column(span.start).0 - 1).unwrap_or_default();
        let context = resource.template_context(&self.facts(resource));
        let is_undefined = |name: &String| {
            let value = self.renderer.expression(name, &resource.location, &context);
            value.ok().is_none_or(|value| value.is_undefined())
        };
        if self.renderer.reads(failing).iter().filter(|name| line.contains(*name)).any(is_undefined) {
            return problem;
        }
        let message = format!("cannot render {template} with placeholder facts: {}", problem.message);
        let hint = format!(
            "check the template with real facts: `{HACLUSTER} render {template} --on {}`",
            resource.hosts[0]
        );
        Problem::error(&source, "HAC-W153", span, message).warning().help(hint)
    }
}

/// Renders the templates that steps use, and compiles the user's other templates.
pub(crate) fn template_problems(workspace: &Workspace) -> Vec<Problem> {
    let preview = Preview::new(workspace);
    let own: BTreeSet<&str> = workspace.renderer.overrides().map(|(name, _)| name).collect();
    let uniform = uniform_templates(&workspace.renderer);
    let (mut seen, mut problems) = (HashSet::new(), Vec::<Problem>::new());
    let mut failed = HashSet::new();
    for resource in &workspace.resources {
        for template in resource.kind.manage().templates() {
            // Many built-in templates loop over all hosts, so rendering them for every host would
            // take quadratic time. One host per combination of roles covers their branches.
            let roles = preview.host(resource).map(|host| &host.roles);
            let is_new = (own.contains(template) && !uniform.contains(template))
                || seen.insert((template, roles, &resource.item));
            if !is_new
                || !workspace.renderer.has(template)
                || failed.contains(template)
                || problems.len() > MAX_PROBLEMS
            {
                continue;
            }
            if let Err(RenderError::Problems(Problems(found))) = preview.render(resource, template) {
                failed.insert(template);
                problems.extend(found.into_iter().map(|problem| preview.assess(resource, template, problem)));
            }
        }
    }
    for name in own.into_iter().filter(|name| Path::new(name).extension().is_some_and(|end| end == "j2")) {
        let Err(problem) = workspace.renderer.compile(name) else { continue };
        if !problems.iter().any(|other| other.source.name == problem.source.name) {
            let hint = "no step uses this template at present; correct it or remove it";
            problems.push(Problem { code: "HAC-W154", ..problem }.warning().help(hint));
        }
    }
    let mut places = HashSet::new();
    problems.retain(|problem| places.insert(problem.to_string()));
    problems
}

/// Returns the user's templates whose output differs between nodes only in the node's name and address. Such a
/// template has no tags and prints only plain variables, so it needs to be checked on only one node.
pub(super) fn uniform_templates(renderer: &Renderer) -> HashSet<&str> {
    renderer.overrides().filter(|(_, source)| is_uniform(&source.text)).map(|(name, _)| name).collect()
}

fn is_uniform(template: &str) -> bool {
    let is_constant = |variable: &str| {
        variable.chars().all(|c| c.is_ascii_alphanumeric() || "._".contains(c))
            && !matches!(variable.split('.').next(), Some("host" | "it"))
    };
    let mut printed =
        template.split("{{").skip(1).map(|rest| rest.split("}}").next().unwrap_or_default().trim());
    !template.contains("{%")
        && printed.all(|variable| ["host.name", "host.address"].contains(&variable) || is_constant(variable))
}

/// Describes the result of [`placeholder_facts`] for the user.
pub(crate) fn describe_placeholder_facts(host: &Host) -> String {
    let HostIdentity { os, os_version, arch, cpus, memory_mib, .. } = placeholder_facts(host).identity;
    let interface = host.interface.as_deref().unwrap_or(PLACEHOLDER_INTERFACE);
    format!(
        "{os} {os_version}, {arch}, {cpus} CPUs, {memory_mib} MiB of memory, interface {interface}, no watchdog"
    )
}

/// Returns the facts that are assumed for a node that has not been probed.
pub(crate) fn placeholder_facts(host: &Host) -> Facts {
    let interface =
        |name: &str, address: String| Interface { name: name.to_owned(), addresses: vec![address] };
    let identity = HostIdentity {
        hostname: host.name.clone(),
        os: "debian".to_owned(),
        os_version: "13".to_owned(),
        codename: "trixie".to_owned(),
        arch: "x86_64".to_owned(),
        cpus: 4,
        memory_mib: 8192,
        hardware: Hardware { memory_mib: 8192, cpus: 4, volumes: Vec::new() },
        machine_id: "0".repeat(32),
        systemd: true,
        can_set_clock: true,
        interfaces: vec![
            interface("lo", "127.0.0.1".to_owned()),
            interface(host.interface.as_deref().unwrap_or(PLACEHOLDER_INTERFACE), host.address.to_string()),
        ],
        ..HostIdentity::default()
    };
    Facts { identity, ..Facts::default() }
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_template_that_can_fail_on_one_node_is_not_uniform() {
        assert!(super::is_uniform("{{ host.name }} {{host.address}}:{{ redis.port }}"));
        for text in
            ["{{ host.interface }}", "{{ it.port }}", "{{ shop.ports[host.name] }}", "{% include 'a' %}"]
        {
            assert!(!super::is_uniform(text), "{text}");
        }
    }
}
