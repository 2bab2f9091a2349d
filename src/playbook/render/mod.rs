//! Rendering of templates and of the strings and expressions in playbooks.
//!
//! [`Renderer`] wraps a strict `minijinja` environment: an undefined variable is an error, only strings and
//! numbers can be printed, and both run time and output size are limited. Errors are returned as problems
//! that point at the source line.
//!
//! `templates` loads the built-in and user templates, `filters` registers the filters, `output` enforces
//! the size limit, and `foreign_syntax` protects the
//! braces of shell scripts and Go templates.
//!
//! Only template files can call `secret()`, because playbook strings appear in plans.

mod filters;
mod foreign_syntax;
pub(crate) mod memory;
mod output;
mod templates;

use std::collections::BTreeMap;
use std::error::Error as _;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use minijinja::syntax::SyntaxConfig;
use minijinja::value::{Value, ValueKind};
use minijinja::{AutoEscape, Environment, Error, ErrorKind, State, UndefinedBehavior};

use filters::Unwritable;
use templates::Templates;

use crate::base::printed_command::HACLUSTER;
use crate::base::problem::{Problem, Problems};
use crate::base::registry::Registry;
use crate::base::span::{Source, SourceLocation};
use crate::inventory::namesake::built_in_view;
use crate::inventory::value::parsers;
use crate::playbook::local_inputs::LocalInputs;
use crate::secrets::{CA_SECRET_NAME, NEXT_SUFFIX, Secrets};

/// Adds the template functions and filters of the components.
pub(crate) static COMPONENT_FUNCTIONS: Registry<dyn Fn(&mut Environment<'static>) + Sync> = Registry::new();

/// The instruction limit for one template or expression. The largest built-in templates use a few thousand
/// instructions per node.
const FUEL: u64 = 5_000_000;

/// The template name under which playbook strings are rendered.
const PLAYBOOK_STRING: &str = "playbook string";
/// The template name that `minijinja` gives to expressions.
const EXPRESSION: &str = "<expression>";

/// The reason why a template could not be rendered.
#[derive(Debug, thiserror::Error)]
pub enum RenderError {
    #[error(transparent)]
    Problems(#[from] Problems),
    /// The template reads a secret, but the secrets are not loaded.
    #[error("requires the secrets, which are not available")]
    NoSecrets,
}

/// The built-in and user templates, and the environment that renders them.
#[derive(Debug, Clone)]
pub struct Renderer {
    env: Environment<'static>,
    sources: BTreeMap<String, Arc<Source>>,
    first_replacement: Option<Arc<Source>>,
    secrets_missing: Arc<AtomicBool>,
    /// One problem for each file in the template directory that could not be read.
    pub read_errors: Vec<Problem>,
    /// The other local files that the inventory names. Expansion adds their variables to the context.
    pub local: Arc<LocalInputs>,
}

impl Renderer {
    /// Loads the built-in templates and all files under `overrides`. A file replaces the built-in template
    /// of the same name.
    pub fn new(overrides: Option<&Path>, secrets: Option<Arc<Secrets>>) -> Self {
        let Templates { sources, read_errors } = Templates::load(overrides);
        let secrets_missing = Arc::new(AtomicBool::new(false));
        let mut env = environment();
        filters::register(&mut env, secrets.as_ref());
        parsers::register(&mut env);
        COMPONENT_FUNCTIONS(&mut env);
        let flag = Arc::clone(&secrets_missing);
        let by_name = secrets.clone();
        env.add_function("secret", move |state: &State<'_, '_>, name: String| {
            require_template_file(state)?;
            secret(by_name.as_deref(), &flag, &name)
        });
        let flag = Arc::clone(&secrets_missing);
        env.add_function("authority", move || ca_bundle(secrets.as_deref(), &flag));
        let by_name = sources.clone();
        env.set_loader(move |name| Ok(by_name.get(name).map(|source| template_text(source))));
        let is_included =
            |name: &str| sources.values().any(|other| other.is_built_in && other.text.contains(name));
        let first_replacement = sources.iter().find(|(name, one)| !one.is_built_in && is_included(name));
        let first_replacement = first_replacement.map(|(_, source)| Arc::clone(source));
        Self { env, sources, first_replacement, secrets_missing, read_errors, local: Arc::default() }
    }

    /// Makes `secret(name)` and `authority()` return the result of `lookup` instead of real secrets.
    #[must_use]
    pub fn with_secret_lookup(mut self, lookup: impl Fn(&str) -> String + Send + Sync + 'static) -> Self {
        let lookup = Arc::new(lookup);
        let by_name = Arc::clone(&lookup);
        self.env.add_function("secret", move |name: String| {
            by_name(name.strip_prefix("secret://").unwrap_or(&name).trim_end_matches(NEXT_SUFFIX))
        });
        self.env.add_function("authority", move || lookup(CA_SECRET_NAME));
        self
    }

    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.sources.keys().map(String::as_str)
    }

    /// Returns all templates with their names.
    pub fn sources(&self) -> impl Iterator<Item = (&str, &Source)> {
        self.sources.iter().map(|(name, source)| (name.as_str(), &**source))
    }

    /// Returns the user's templates with their names.
    pub fn overrides(&self) -> impl Iterator<Item = (&str, &Arc<Source>)> {
        let own = self.sources.iter().filter(|(_, source)| !source.is_built_in);
        own.map(|(name, source)| (name.as_str(), source))
    }

    pub fn has(&self, name: &str) -> bool {
        self.sources.contains_key(name)
    }

    /// Returns whether any template has `line`, apart from its indentation.
    pub fn has_line(&self, line: &str) -> bool {
        let mut texts = self.sources.values().map(|source| &source.text);
        texts.any(|text| text.contains(line) && text.lines().any(|own| own.trim() == line))
    }

    /// Returns the source text of the template `name`.
    pub fn text(&self, name: &str) -> Option<&str> {
        self.sources.get(name).map(|source| source.text.as_str())
    }

    /// Returns the location of `line` in the template `name`, if it occurs there verbatim exactly once.
    pub fn location(&self, name: &str, line: &str) -> Option<SourceLocation> {
        let source = self.sources.get(name)?;
        let mut found = source.text.match_indices(line).filter(|_| !line.trim().is_empty());
        let (at, _) = found.next()?;
        let location = SourceLocation { source: Arc::clone(source), span: at..at + line.len() };
        found.next().is_none().then_some(location)
    }

    /// Renders the template `name`.
    pub fn template(&self, name: &str, context: &Value) -> Result<String, RenderError> {
        let context =
            self.sources.get(name).map_or_else(|| context.clone(), |source| view_of(source, context));
        let render = || self.env.get_template(name).and_then(|template| output::render(&template, &context));
        // A built-in template can include one that the user has replaced.
        let source =
            self.sources.get(name).filter(|source| !source.is_built_in).or(self.first_replacement.as_ref());
        let start = source.map(|source| SourceLocation { source: Arc::clone(source), span: 0..0 });
        let rendered = start.map_or_else(render, |start| memory::limited(&start, render));
        rendered.map_err(|error| {
            if self.secrets_missing.swap(false, Ordering::Relaxed) {
                return RenderError::NoSecrets;
            }
            RenderError::Problems(self.locate(name, &error).into())
        })
    }

    /// Checks the syntax of the template `name`.
    pub fn compile(&self, name: &str) -> Result<(), Problem> {
        self.env.get_template(name).map(drop).map_err(|error| self.locate(name, &error))
    }

    /// Reports an error at its line, which may be in a template that `name` includes.
    fn locate(&self, name: &str, error: &Error) -> Problem {
        let chain = std::iter::successors(Some(error), |&error| error.source()?.downcast_ref::<Error>());
        let error = chain.filter(|error| error.name().is_some()).last().unwrap_or(error);
        let fallback = Source::new(name, "");
        let source = error.name().and_then(|n| self.sources.get(n)).or(self.sources.get(name));
        let problem = template_problem(error, source.unwrap_or(&fallback), 0);
        match error.source().and_then(|source| source.downcast_ref::<Unwritable>()) {
            Some(Unwritable { message, hint }) => {
                Problem { code: "HAC-E155", message: message.clone(), ..problem }.help(hint)
            }
            None => problem,
        }
    }

    /// Renders one string of a playbook.
    pub fn line(&self, text: &str, at: &SourceLocation, context: &Value) -> Result<String, Problems> {
        if !text.contains("{{") && !text.contains("{%") {
            return Ok(text.to_owned());
        }
        let template = self.env.template_from_named_str(PLAYBOOK_STRING, text);
        template
            .and_then(|template| {
                memory::limited(at, || output::render(&template, &view_of(&at.source, context)))
            })
            .map_err(|error| playbook_problem(&error, at).into())
    }

    /// Evaluates an expression such as `postgres.enabled`.
    pub fn expression(&self, text: &str, at: &SourceLocation, context: &Value) -> Result<Value, Problems> {
        let evaluate = || self.env.compile_expression(text)?.eval(view_of(&at.source, context));
        memory::limited(at, evaluate).map_err(|error| playbook_problem(&error, at).into())
    }

    /// Returns the dotted names of the variables that a template reads, such as `vip.database`.
    pub fn reads(&self, name: &str) -> Vec<String> {
        let Ok(template) = self.env.get_template(name) else { return Vec::new() };
        let mut names: Vec<String> = template.undeclared_variables(true).into_iter().collect();
        names.sort();
        names
    }
}

/// Returns the variables that the file `source` reads.
fn view_of(source: &Source, context: &Value) -> Value {
    if source.is_built_in { built_in_view(context) } else { context.clone() }
}

fn template_text(source: &Source) -> String {
    if source.is_built_in { source.text.clone() } else { foreign_syntax::escape(&source.text) }
}

fn environment() -> Environment<'static> {
    let mut env = Environment::new();
    env.set_undefined_behavior(UndefinedBehavior::Strict);
    env.set_auto_escape_callback(|_| AutoEscape::None);
    env.set_debug(true);
    env.set_fuel(Some(FUEL));
    env.set_formatter(|out, _state, value| match value.kind() {
        ValueKind::String | ValueKind::Number => {
            let text = value.to_string();
            output::count_printed(&text)?;
            Ok(std::fmt::Write::write_str(out, &text)?)
        }
        ValueKind::Undefined => Err(Error::from(ErrorKind::UndefinedError)),
        kind => Err(Error::new(
            ErrorKind::InvalidOperation,
            format!("a {kind} cannot be printed directly; use a filter such as tojson or join(',')"),
        )),
    });
    let syntax =
        SyntaxConfig::builder().trim_blocks(true).lstrip_blocks(true).keep_trailing_newline(true).build();
    if let Ok(syntax) = syntax {
        env.set_syntax(syntax);
    }
    env
}

/// Returns the secrets. If they are not loaded, sets `missing` so that the caller can distinguish this
/// error from others.
fn require_secrets<'a>(secrets: Option<&'a Secrets>, missing: &AtomicBool) -> Result<&'a Secrets, Error> {
    secrets.ok_or_else(|| {
        missing.store(true, Ordering::Relaxed);
        Error::new(ErrorKind::InvalidOperation, "the secrets are not available")
    })
}

/// Returns the trusted CA certificates, without the final newline.
fn ca_bundle(secrets: Option<&Secrets>, missing: &AtomicBool) -> Result<String, Error> {
    Ok(require_secrets(secrets, missing)?.trust_bundle().trim_end().to_owned())
}

/// Rejects `secret()` in playbook strings and expressions, because plans display them.
fn require_template_file(state: &State<'_, '_>) -> Result<(), Error> {
    if [PLAYBOOK_STRING, EXPRESSION].contains(&state.name()) {
        let reason = "secret() is not allowed here because plans display this text; use a template: \
                   file = { path = \"...\", template = \"mine/secret.j2\" }";
        return Err(Error::new(ErrorKind::InvalidOperation, reason));
    }
    Ok(())
}

/// Returns a secret, given its name or its `secret://` reference.
fn secret(secrets: Option<&Secrets>, missing: &AtomicBool, name: &str) -> Result<String, Error> {
    let name = name.strip_prefix("secret://").unwrap_or(name);
    let secrets = require_secrets(secrets, missing)?;
    let value = secrets.get(name).map(|secret| secret.expose().to_owned());
    value.ok_or_else(|| {
        Error::new(ErrorKind::InvalidOperation, format!("secret {name} is not in the secrets file"))
    })
}

fn error_message(error: &Error) -> String {
    if error.kind() == ErrorKind::OutOfFuel {
        return format!("rendering exceeded the limit of {FUEL} instructions; check for a long loop");
    }
    error.detail().map_or_else(|| error.kind().to_string(), |detail| format!("{}: {detail}", error.kind()))
}

fn template_problem(error: &Error, source: &Arc<Source>, offset: usize) -> Problem {
    let line_start =
        |line: usize| source.text.match_indices('\n').nth(line.saturating_sub(2)).map_or(0, |m| m.0 + 1);
    // Escaping shifts the offsets, but not the lines.
    let range = error.range().filter(|_| template_text(source).len() == source.text.len());
    let span = range.unwrap_or_else(|| {
        let start = error.line().filter(|l| *l > 1).map_or(0, line_start);
        start..start
    });
    let span = span.start + offset..span.end + offset;
    Problem::error(source, "HAC-E080", span, error_message(error))
        .help(format!("check the syntax and variable names, and put text that is not Jinja between {{% raw %}} and {{% endraw %}}; \
               test a single template with `{HACLUSTER} render`"))
}

fn playbook_problem(error: &Error, at: &SourceLocation) -> Problem {
    Problem::error(&at.source, "HAC-E081", at.span.clone(), error_message(error))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn location() -> SourceLocation {
        SourceLocation { source: Source::new("p.toml", "x"), span: 0..1 }
    }

    #[test]
    fn prints_strings_and_numbers_and_refuses_the_rest() {
        let renderer = Renderer::new(None, None);
        let context = minijinja::context! { name => "a", n => 3, flag => true, list => vec!["x", "y"] };
        let line = |text: &str| renderer.line(text, &location(), &context);
        assert_eq!(line("{{ name }}-{{ n }}").unwrap(), "a-3");
        assert_eq!(line("{{ list|join(',') }} {{ flag|tojson }}").unwrap(), "x,y true");
        assert!(line("{{ flag }}").unwrap_err().to_string().contains("use a filter"));
        assert!(line("{{ nmae }}").unwrap_err().to_string().starts_with("p.toml:1:1: error[HAC-E081]"));
        let endless = "{% for a in range(99999) %}{% for b in range(99999) %}{% endfor %}{% endfor %}";
        assert!(line(endless).unwrap_err().to_string().contains("exceeded the limit"));
        assert_eq!(line("{{ name|sh }} {{ \"it's\"|sh }}").unwrap(), r"a 'it'\''s'");
    }
}
