//! Owns rendering: templates and the strings of playbooks, strictly. Must not
//! know what is rendered or where it goes.

mod filters;
mod output;
mod former_defaults;
mod templates;

use std::collections::BTreeMap;
use std::error::Error as _;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use minijinja::syntax::SyntaxConfig;
use minijinja::value::{Value, ValueKind};
use minijinja::{AutoEscape, Environment, Error, ErrorKind, State, Template, UndefinedBehavior};

use filters::Unwritable;
use former_defaults::with_former_defaults;
use templates::Templates;

use crate::problem::{Problem, Problems};
use crate::secrets::{CA_SECRET_NAME, Secrets};
use crate::span::{Source, SourceLocation};

/// Most steps of one template or expression: the longest that come with the program take
/// some thousand a host.
const FUEL: u64 = 5_000_000;

/// What errors call a string of a playbook.
const LINE: &str = "a playbook's string";
/// What minijinja calls an expression.
const EXPRESSION: &str = "<expression>";

/// A template could not be rendered, and why.
#[derive(Debug, thiserror::Error)]
pub enum RenderError {
    #[error(transparent)]
    Problems(#[from] Problems),
    /// It reads a secret and none are at hand.
    #[error("requires the secrets, which are not available")]
    NoSecrets,
}

/// All templates, and the language they are written in.
#[derive(Debug)]
pub struct Renderer {
    env: Environment<'static>,
    sources: BTreeMap<String, Arc<Source>>,
    lacked_secrets: Arc<AtomicBool>,
    /// Files among the templates that could not be read.
    pub unread: Vec<Problem>,
}

impl Renderer {
    /// Built-in templates, each replaced whole by a file of the same name below
    /// `overrides` where there is one; other files there are templates too.
    pub fn new(overrides: Option<&Path>, secrets: Option<Arc<Secrets>>) -> Self {
        let Templates { sources, unread } = Templates::all(overrides);
        let lacked_secrets = Arc::new(AtomicBool::new(false));
        let mut env = environment();
        filters::register(&mut env, secrets.as_ref());
        let flag = Arc::clone(&lacked_secrets);
        let by_name = secrets.clone();
        env.add_function("secret", move |state: &State<'_, '_>, name: String| {
            in_a_file(state)?;
            secret(by_name.as_deref(), &flag, &name)
        });
        let flag = Arc::clone(&lacked_secrets);
        env.add_function("authority", move || authority(secrets.as_deref(), &flag));
        let by_name = sources.clone();
        env.set_loader(move |name| Ok(by_name.get(name).map(|source| source.text.clone())));
        Self { env, sources, lacked_secrets, unread }
    }

    /// Makes `secret(name)` and `authority()` return the result of `lookup` instead of real secrets.
    #[must_use]
    pub fn with_secret_lookup(mut self, lookup: impl Fn(&str) -> String + Send + Sync + 'static) -> Self {
        let lookup = Arc::new(lookup);
        let by_name = Arc::clone(&lookup);
        self.env.add_function("secret", move |name: String| {
            by_name(name.strip_prefix("secret://").unwrap_or(&name))
        });
        self.env.add_function("authority", move || lookup(CA_SECRET_NAME));
        self
    }

    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.sources.keys().map(String::as_str)
    }

    /// All templates with their names.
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

    /// A template as it is written.
    pub fn text(&self, name: &str) -> Option<&str> {
        self.sources.get(name).map(|source| source.text.as_str())
    }

    /// The one place in the template `name` where this line stands as it is.
    pub fn place(&self, name: &str, line: &str) -> Option<SourceLocation> {
        let source = self.sources.get(name)?;
        let mut found = source.text.match_indices(line).filter(|_| !line.trim().is_empty());
        let (at, _) = found.next()?;
        let place = SourceLocation { source: Arc::clone(source), span: at..at + line.len() };
        found.next().is_none().then_some(place)
    }

    /// Renders the template `name`.
    pub fn template(&self, name: &str, context: &Value) -> Result<String, RenderError> {
        let rendered = self.env.get_template(name).and_then(|template| render(&template, context));
        rendered.map_err(|error| {
            if self.lacked_secrets.swap(false, Ordering::Relaxed) {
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
        let problem = problem(error, source.unwrap_or(&fallback), 0);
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
        let template = self.env.template_from_named_str(LINE, text);
        template.and_then(|template| render(&template, context)).map_err(|error| at_place(&error, at).into())
    }

    /// Evaluates an expression such as `postgres.enabled`.
    pub fn expression(&self, text: &str, at: &SourceLocation, context: &Value) -> Result<Value, Problems> {
        let value = self.env.compile_expression(text).and_then(|e| e.eval(context.clone()));
        value.map_err(|error| at_place(&error, at).into())
    }

    /// Dotted names of what a template reads: `vip.database`, `host.name`.
    pub fn reads(&self, name: &str) -> Vec<String> {
        let Ok(template) = self.env.get_template(name) else { return Vec::new() };
        let mut names: Vec<String> = template.undeclared_variables(true).into_iter().collect();
        names.sort();
        names
    }
}

fn render(template: &Template<'_, '_>, context: &Value) -> Result<String, Error> {
    with_former_defaults(context, |context| output::render(template, &context))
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
            format!("a {kind} cannot be printed as it is; use a filter such as tojson or join(',')"),
        )),
    });
    let syntax =
        SyntaxConfig::builder().trim_blocks(true).lstrip_blocks(true).keep_trailing_newline(true).build();
    if let Ok(syntax) = syntax {
        env.set_syntax(syntax);
    }
    env
}

/// The secrets, or an error that is told apart from every other.
fn at_hand<'a>(secrets: Option<&'a Secrets>, lacked: &AtomicBool) -> Result<&'a Secrets, Error> {
    secrets.ok_or_else(|| {
        lacked.store(true, Ordering::Relaxed);
        Error::new(ErrorKind::InvalidOperation, "the secrets are not available")
    })
}

/// Certificates of the authorities that hosts trust, without the last line's end.
fn authority(secrets: Option<&Secrets>, lacked: &AtomicBool) -> Result<String, Error> {
    Ok(at_hand(secrets, lacked)?.trust_bundle().trim_end().to_owned())
}

/// What a playbook says itself is shown in plans: it reads no secret.
fn in_a_file(state: &State<'_, '_>) -> Result<(), Error> {
    if [LINE, EXPRESSION].contains(&state.name()) {
        let why = "plans show this text, so it reads no secret; move it into a template: file = { path = \"...\", template = \"mine/secret.j2\" }";
        return Err(Error::new(ErrorKind::InvalidOperation, why));
    }
    Ok(())
}

/// By its name, or as the inventory refers to it.
fn secret(secrets: Option<&Secrets>, lacked: &AtomicBool, name: &str) -> Result<String, Error> {
    let name = name.strip_prefix("secret://").unwrap_or(name);
    let secrets = at_hand(secrets, lacked)?;
    let value = secrets.get(name).map(|secret| secret.expose().to_owned());
    value.ok_or_else(|| Error::new(ErrorKind::InvalidOperation, format!("the secrets file has no {name}")))
}

fn words(error: &Error) -> String {
    if error.kind() == ErrorKind::OutOfFuel {
        return format!("it was stopped after {FUEL} steps: a loop in it is too long");
    }
    error.detail().map_or_else(|| error.kind().to_string(), |detail| format!("{}: {detail}", error.kind()))
}

fn problem(error: &Error, source: &Arc<Source>, offset: usize) -> Problem {
    let line_start =
        |line: usize| source.text.match_indices('\n').nth(line.saturating_sub(2)).map_or(0, |m| m.0 + 1);
    let span = error.range().unwrap_or_else(|| {
        let start = error.line().filter(|l| *l > 1).map_or(0, line_start);
        start..start
    });
    let span = span.start + offset..span.end + offset;
    Problem::error(source, "HAC-E080", span, words(error))
        .help("a template may read only what it is given; `hacluster render` shows one alone")
}

fn at_place(error: &Error, at: &SourceLocation) -> Problem {
    Problem::error(&at.source, "HAC-E081", at.span.clone(), words(error))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn place() -> SourceLocation {
        SourceLocation { source: Source::new("p.toml", "x"), span: 0..1 }
    }

    #[test]
    fn prints_strings_and_numbers_and_refuses_the_rest() {
        let renderer = Renderer::new(None, None);
        let context = minijinja::context! { name => "a", n => 3, flag => true, list => vec!["x", "y"] };
        let line = |text: &str| renderer.line(text, &place(), &context);
        assert_eq!(line("{{ name }}-{{ n }}").unwrap(), "a-3");
        assert_eq!(line("{{ list|join(',') }} {{ flag|tojson }}").unwrap(), "x,y true");
        assert!(line("{{ flag }}").unwrap_err().to_string().contains("use a filter"));
        assert!(line("{{ nmae }}").unwrap_err().to_string().starts_with("p.toml:1:1: error[HAC-E081]"));
        let endless = "{% for a in range(99999) %}{% for b in range(99999) %}{% endfor %}{% endfor %}";
        assert!(line(endless).unwrap_err().to_string().contains("a loop in it is too long"));
        assert_eq!(line("{{ name|sh }} {{ \"it's\"|sh }}").unwrap(), r"a 'it'\''s'");
    }
}
