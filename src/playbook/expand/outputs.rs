//! Expansion of the `[[output]]` tables of the playbooks that an inventory enables.

use std::collections::HashMap;
use std::sync::Arc;

use minijinja::context;
use minijinja::value::Value;
use serde_json::Value as Json;

use super::expansion::{Expansion, location};
use crate::base::problem::{Problem, Problems};
use crate::base::span::Source;
use crate::playbook::render::Renderer;
use crate::playbook::{OutputDeclaration, Playbook};

const CODE: &str = "HAC-E168";

/// A named output. Its value is rendered separately, because the value may need secrets.
#[derive(Debug)]
pub struct Output<'p> {
    pub name: String,
    pub declaration: &'p OutputDeclaration,
    source: &'p Arc<Source>,
    context: Value,
}

impl Output<'_> {
    /// Renders the value. Its template can read `show_secrets` to leave a password out of a URL.
    pub fn render(&self, renderer: &Renderer, show_secrets: bool) -> Result<String, Problems> {
        let text = &self.declaration.value;
        let context = context! { show_secrets => show_secrets, ..self.context.clone() };
        let value = renderer.line(text.get_ref(), &location(self.source, text), &context)?;
        Ok(value.trim_end_matches('\n').to_owned())
    }

    fn name_problem(&self, message: String) -> Problem {
        Problem::error(self.source, CODE, self.declaration.name.span(), message)
    }
}

/// Returns the outputs of each playbook that runs on some node. `host` is the first such node.
pub fn expand_outputs<'p>(
    playbooks: &'p [Playbook],
    context: &Json,
    renderer: &Renderer,
) -> Result<Vec<Output<'p>>, Problems> {
    let expansion = Expansion::new(context, renderer);
    let mut outputs = Vec::new();
    for playbook in playbooks {
        let mut hosts = context["hosts"].as_array().into_iter().flatten();
        let first = hosts.find_map(|host| expansion.host_context(playbook, host).transpose());
        let Some(context) = first.transpose()? else { continue };
        for (declaration, source) in playbook.outputs() {
            let OutputDeclaration { name, when, each, .. } = declaration;
            for context in expansion.item_contexts(each.as_ref(), source, &context)? {
                if expansion.is_enabled(when.as_ref(), source, &context)? {
                    let name = renderer.line(name.get_ref(), &location(source, name), &context)?;
                    outputs.push(Output { name, declaration, source, context });
                }
            }
        }
    }
    Problems::check(check_names(&outputs))?;
    Ok(outputs)
}

fn check_names(outputs: &[Output<'_>]) -> Vec<Problem> {
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || "-_.$".contains(c);
    let (mut seen, mut problems) = (HashMap::new(), Vec::new());
    for output in outputs {
        let name = &output.name;
        if !name.starts_with(|c: char| c.is_ascii_alphabetic()) || !name.chars().all(is_allowed) {
            let problem = output.name_problem(format!("{name:?} is not a valid output name"));
            problems.push(problem.help("start with a letter, and use only letters, digits and - _ . $"));
        } else if let Some(other) = seen.insert(name, output) {
            // Point the duplicate-name error at the user's output, because the built-in output cannot be
            // edited.
            let (own, other) = if output.source.is_built_in { (other, output) } else { (output, other) };
            let at = location(other.source, &other.declaration.name);
            let problem = own.name_problem(format!("two outputs are named {name:?}"));
            problems.push(problem.help(format!("give each output a unique name; the other is at {at}")));
        }
    }
    problems
}
