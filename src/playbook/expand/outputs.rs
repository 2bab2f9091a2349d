//! Expansion of the `[[output]]` tables of the playbooks that an inventory enables.

use std::collections::HashMap;

use minijinja::context;
use minijinja::value::Value;
use serde_json::Value as Json;

use super::expansion::{Expansion, with_item};
use crate::base::problem::{Problem, Problems};
use crate::playbook::render::Renderer;
use crate::playbook::{OutputDeclaration, Playbook};

const CODE: &str = "HAC-E168";

/// A named output. Its value is rendered separately, because the value may need secrets.
#[derive(Debug)]
pub struct Output<'p> {
    pub name: String,
    pub declaration: &'p OutputDeclaration,
    context: Value,
}

impl Output<'_> {
    /// Renders the value. Its template can read `show_secrets` to leave a password out of a URL.
    pub fn render(&self, renderer: &Renderer, show_secrets: bool) -> Result<String, Problems> {
        let (text, span) = &self.declaration.value;
        let context = context! { show_secrets => show_secrets, ..self.context.clone() };
        let value = renderer.line(text, &self.declaration.location(span), &context)?;
        Ok(value.trim_end_matches('\n').to_owned())
    }

    fn name_problem(&self, message: String) -> Problem {
        Problem::error(&self.declaration.source, CODE, self.declaration.name.1.clone(), message)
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
        for declaration in playbook.outputs() {
            outputs.extend(expand_declaration(&expansion, declaration, &context)?);
        }
    }
    Problems::check(check_names(&outputs))?;
    Ok(outputs)
}

fn expand_declaration<'p>(
    expansion: &Expansion<'_>,
    declaration: &'p OutputDeclaration,
    context: &Value,
) -> Result<Vec<Output<'p>>, Problems> {
    let OutputDeclaration { name: (name, span), when, each, source, .. } = declaration;
    let contexts = if each.is_some() {
        let items = expansion.each_items(each.as_ref(), source, context)?;
        items.iter().map(|item| with_item(item, context)).collect()
    } else {
        vec![context.clone()]
    };
    let mut outputs = Vec::new();
    for context in contexts {
        if expansion.is_enabled(when.as_ref(), source, &context)? {
            let name = expansion.renderer.line(name, &declaration.location(span), &context)?;
            outputs.push(Output { name, declaration, context });
        }
    }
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
            let (own, other) =
                if output.declaration.source.is_built_in { (other, output) } else { (output, other) };
            let at = other.declaration.location(&other.declaration.name.1);
            let problem = own.name_problem(format!("two outputs are named {name:?}"));
            problems.push(problem.help(format!("give each output a unique name; the other is at {at}")));
        }
    }
    problems
}
