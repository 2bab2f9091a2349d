//! Lints rendered files during planning, so that a file that violates the rules of its format is
//! never sent to a host.

use std::net::IpAddr;

use crate::base::problem::{Problem, Problems};
use crate::base::span::SourceLocation;
use crate::facts::Facts;
use crate::playbook::expand::Resource;
use crate::playbook::lint::{Finding, SshTarget};
use crate::playbook::render::Renderer;
use crate::playbook::resource::Kind;
use crate::secrets::Secrets;

/// Fails if the content of a file or manifest violates a rule of its format.
pub(super) fn lint_content(
    resource: &Resource,
    kind: &Kind,
    facts: &Facts,
    renderer: &Renderer,
    secrets: Option<&Secrets>,
) -> Result<(), Problems> {
    let Some((lint, text, template)) = kind.manage().linted_content() else { return Ok(()) };
    let text = text.expose();
    let host = |key: &str| resource.setting("host", key);
    // Behind a host name or NAT, the address on which sshd receives the connection is unknown.
    let is_local = |ssh_host: &String| {
        let mut addresses = facts.identity.interfaces.iter().flat_map(|interface| &interface.addresses);
        Some(ssh_host) == host("address").as_ref()
            || ssh_host.parse::<IpAddr>().is_ok_and(|ip| addresses.any(|address| address.parse() == Ok(ip)))
    };
    let ssh_target = SshTarget {
        address: host("ssh_host").filter(is_local).unwrap_or_default(),
        user: host("ssh_user").unwrap_or_else(|| "root".to_owned()),
        port: resource.number("host", "ssh_port").unwrap_or(22),
    };
    let mut found = lint.check(text, &ssh_target);
    if let Kind::File(file) = kind {
        found.extend(lint.compare(text, &file.expect));
    }
    let source = (text, template);
    let problem = |finding: &Finding| finding_to_problem(resource, source, finding, renderer, secrets);
    Problems::check(found.iter().map(problem).collect()).map(drop)
}

/// Converts a finding to a problem that points at the template line that produced the offending
/// line, or at the step if no template line matches.
fn finding_to_problem(
    resource: &Resource,
    (text, template): (&str, Option<&str>),
    finding: &Finding,
    renderer: &Renderer,
    secrets: Option<&Secrets>,
) -> Problem {
    let line = finding.line.checked_sub(1).and_then(|at| text.lines().nth(at));
    let template_location = template.and_then(|name| renderer.location(name, line?));
    let location = template_location.unwrap_or_else(|| SourceLocation::clone(&resource.location));
    let at = if finding.line > 0 { format!(" at line {}", finding.line) } else { String::new() };
    let message = format!("{} would be invalid{at}: {}", resource.id, finding.message);
    let masked_message = secrets.map_or_else(|| message.clone(), |secrets| secrets.mask().redact(&message));
    Problem::error(&location.source, "HAC-E096", location.span, masked_message).help(finding.hint.clone())
}
