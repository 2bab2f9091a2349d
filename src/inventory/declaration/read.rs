//! Parsing and validation of the component that a playbook declares.

use std::ops::Range;
use std::sync::Arc;

use serde::Deserialize;
use serde::de::IntoDeserializer;
use toml::de::DeTable;
use toml::{Spanned, Value};

use super::help_edit::read_edit;
use super::raw::{Body, Head, Header, RawValidation};
use super::setting::{HOSTS, Setting};
use super::validation::Validation;
use super::{Declaration, Placement};
use crate::base::hint::Hint;
use crate::base::problem::Problem;
use crate::base::span::Source;
use crate::inventory::condition::Condition;
use crate::inventory::key::Key;
use crate::inventory::suggest::nearest;
use crate::inventory::syntax::deserialize::deserialization_problem;

/// The built-in tables and roles, whose names a component cannot use.
#[derive(Debug)]
pub(in crate::inventory) struct Names {
    pub(in crate::inventory) tables: &'static [(&'static str, &'static [Key])],
    pub(in crate::inventory) roles: Vec<&'static str>,
}

/// Builds the declaration of one playbook and collects its errors.
pub(super) struct DeclarationParser<'a> {
    pub(super) source: &'a Arc<Source>,
    pub(super) names: &'a Names,
    /// The name of the component.
    pub(super) name: &'static str,
    pub(super) problems: Vec<Problem>,
}

/// Leaks a copy of `text`. Playbooks are read once and are needed until the program exits.
pub(super) fn leak(text: &str) -> &'static str {
    Box::leak(text.into())
}

/// Returns the text before the first step, to avoid parsing the steps. Returns the whole text if a
/// declaration follows a step.
pub(super) fn before_steps(text: &str) -> &str {
    let Some((before, steps)) = text.split_once("\n[[step]]") else { return text };
    let tables = ["playbook", "settings", "port", "validation", "aliases"];
    let is_declaration =
        |line: &str| tables.iter().any(|name| line.trim_start_matches(['[', ' ']).starts_with(name));
    if steps.lines().any(|line| line.starts_with('[') && is_declaration(line)) { text } else { before }
}

/// Returns the declaration of a playbook, and its errors.
///
/// The declaration is `None` if the playbook has no inventory table or cannot be parsed. The
/// `playbook` module reports errors in the syntax and in the header.
pub(in crate::inventory) fn declaration(
    source: &Arc<Source>,
    names: &Names,
) -> (Option<Declaration>, Vec<Problem>) {
    let head = if source.is_built_in { before_steps(&source.text) } else { &source.text };
    let document = DeTable::parse(head).or_else(|_| DeTable::parse(before_steps(&source.text)));
    let Ok(document) = document else { return (None, Vec::new()) };
    let Ok(Head { playbook: header }) = Head::deserialize(document.clone().into_deserializer()) else {
        return (None, Vec::new());
    };
    let body = match Body::deserialize(document.into_deserializer()) {
        Ok(body) => body,
        Err(error) => return (None, vec![deserialization_problem(source, &error)]),
    };
    let name = leak(header.name.get_ref());
    let mut parser = DeclarationParser { source, names, name, problems: Vec::new() };
    let declared = if header.on.is_some() {
        parser.check_no_declarations(&header, &body);
        None
    } else {
        parser.check_name(&header.name).then(|| parser.build(header, body))
    };
    (declared, parser.problems)
}

impl DeclarationParser<'_> {
    pub(super) fn report(&mut self, span: Range<usize>, message: impl Into<String>, help: impl Into<String>) {
        self.problems.push(Problem::error(self.source, "HAC-E097", span, message).help(help));
    }

    /// Reports that `word` is not one of the `known` values. `what` names the kind of value.
    pub(super) fn report_unknown<'w>(
        &mut self,
        word: &Spanned<String>,
        what: &str,
        known: impl Iterator<Item = &'w str> + Clone,
    ) {
        let help = match nearest(word.get_ref(), known.clone()) {
            Some(near) => format!("did you mean \"{near}\"?"),
            None if known.clone().next().is_none() => "this playbook does not define any".to_owned(),
            None => format!("expected one of: {}", known.collect::<Vec<_>>().join(", ")),
        };
        self.report(word.span(), format!("{:?} is not a known {what}", word.get_ref()), help);
    }

    /// Reports the first declaration in a playbook that has `on`, and therefore no inventory table.
    fn check_no_declarations(&mut self, header: &Header, body: &Body) {
        let settings = body.settings.values().map(Spanned::span);
        let others = body.port.iter().map(Spanned::span).chain(body.validation.iter().map(Spanned::span));
        let hosts = header.hosts.iter().chain(&header.memory_mib).map(Spanned::span);
        let Some(first) = settings.chain(others).chain(hosts).min_by_key(|span| span.start) else { return };
        self.report(
            first,
            "a playbook with `on` cannot declare `hosts`, `memory_mib`, settings, ports or validation rules",
            format!("remove `on` to give the playbook its own table [{0}] and role {0}", self.name),
        );
    }

    /// Returns whether the playbook's name is not reserved, and is valid for a table, a role and a
    /// template variable. Reports an error otherwise.
    fn check_name(&mut self, name: &Spanned<String>) -> bool {
        let tables = self.names.tables.iter().map(|(table, _)| *table);
        let reserved =
            tables.chain(self.names.roles.iter().copied()).chain(["host", "hosts", "computed", "it"]);
        let reserved = reserved.into_iter().any(|reserved| reserved == self.name);
        if reserved {
            let message = format!("the name {:?} is reserved by hacluster", self.name);
            self.report(
                name.span(),
                message,
                "rename the playbook, or add `on` so that the playbook needs no table of its own",
            );
        } else if !is_valid_name(self.name) {
            let message = format!("{:?} is not a valid table name", self.name);
            self.report(name.span(), message, "use only a-z, 0-9 and _, and start with a letter");
        }
        !reserved && is_valid_name(self.name)
    }

    /// Returns the implicit settings: `enabled`, and `hosts` unless the table is repeatable.
    fn implicit_settings(&mut self, repeatable: bool, hosts_doc: &'static str, body: &Body) -> Vec<Setting> {
        if !repeatable {
            return vec![Setting::enabled(), Setting::hosts(hosts_doc)];
        }
        if let Some(port) = body.port.first() {
            let message =
                "a repeatable component cannot declare a port, because its instances would share it";
            self.report(port.span(), message, "remove either the port or `repeatable = true`");
        }
        vec![Setting::enabled()]
    }

    fn build(&mut self, header: Header, body: Body) -> Declaration {
        let (placement, doc) = self.placement(header.hosts.as_ref());
        let mut settings = self.implicit_settings(header.repeatable, doc, &body);
        settings.extend(self.settings(body.settings, header.repeatable));
        // After an error in the settings, skip the ports and validation rules. Their references to an invalid
        // setting would cause follow-on errors.
        let (ports, validations) =
            if self.problems.is_empty() { (body.port, body.validation) } else { (Vec::new(), Vec::new()) };
        let ports = ports.into_iter().filter_map(|port| self.port(port, &settings)).collect::<Vec<_>>();
        let validations =
            validations.into_iter().filter_map(|rule| self.validation(rule, &settings)).collect();
        Declaration {
            name: self.name,
            title: leak(&header.title),
            needs: header.needs.iter().map(|name| leak(name)).collect(),
            placement,
            repeatable: header.repeatable,
            when: header.when.and_then(|when| Condition::new(&when).ok()),
            memory_mib: header.memory_mib.and_then(|written| self.memory(&written)),
            keys: settings.iter().map(|setting| setting.key).collect::<Vec<_>>().leak(),
            settings,
            ports: ports.leak(),
            validations,
            source: Arc::clone(self.source),
        }
    }

    /// Parses `hosts` in the header. Returns the placement and the description of the `hosts` setting.
    fn placement(&mut self, written: Option<&Spanned<Value>>) -> (Placement, &'static str) {
        const ALL: (Placement, &str) = (Placement::All, "nodes to run on; default: all, including the NAS");
        let Some(written) = written else { return ALL };
        match written.get_ref() {
            Value::String(word) if word == "all" => return ALL,
            Value::String(word) if word == "nodes" => {
                return (Placement::Nodes, "nodes to run on; default: all except the NAS");
            }
            Value::String(word) if word == "first" => {
                return (Placement::First(1), "nodes to run on; default: the first node");
            }
            Value::String(word) if word.len() > 1 && word.starts_with('@') => {
                let doc = format!("nodes to run on; default: those that run {}", &word[1..]);
                return (Placement::With(leak(&word[1..])), leak(&doc));
            }
            Value::Integer(count @ 1..=1000) => {
                let count = usize::try_from(*count).unwrap_or(1);
                let doc = format!("nodes to run on; default: the first {count} nodes");
                return (Placement::First(count), leak(&doc));
            }
            _ => {}
        }
        let message = "`hosts` is not a valid default placement";
        self.report(
            written.span(),
            message,
            "write \"all\", \"nodes\", \"first\", a number of nodes, or \"@role\"",
        );
        ALL
    }

    /// Parses `memory_mib` in the header, which is a number or an expression.
    fn memory(&mut self, written: &Spanned<Value>) -> Option<(Condition, Range<usize>)> {
        let value = written.get_ref();
        let parsed = Condition::new(&value.as_str().map_or_else(|| value.to_string(), str::to_owned));
        if let Err(why) = &parsed {
            let message = format!("`memory_mib` is not a valid expression: {why}");
            self.report(written.span(), message, "write a number without a unit, such as memory_mib = 512");
        }
        Some((parsed.ok()?, written.span()))
    }

    fn check_code(&mut self, code: Option<&Spanned<String>>, is_warning: bool) {
        let Some(code) = code else { return };
        let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_".contains(c);
        if !is_warning {
            self.report(
                code.span(),
                "only a warning can have a `code`",
                "add warning = true, or remove the line",
            );
        } else if !code.get_ref().starts_with(|c: char| c.is_ascii_alphabetic())
            || !code.get_ref().chars().all(is_plain)
        {
            let help = format!("write letters, digits and -, for example \"{}-1\"", self.name);
            self.report(code.span(), format!("{:?} cannot be a warning code", code.get_ref()), help);
        }
    }

    /// Parses the expression in `key`.
    fn expression(&mut self, text: &Spanned<String>, key: &str, example: &str) -> Option<Condition> {
        let parsed = Condition::new(text.get_ref());
        if let Err(why) = &parsed {
            let message = format!("`{key}` is not a valid expression: {why}");
            self.report(text.span(), message, format!("for example, write {key} = \"{example}\""));
        }
        parsed.ok()
    }

    fn validation(&mut self, raw: Spanned<RawValidation>, settings: &[Setting]) -> Option<Validation> {
        let raw = raw.into_inner();
        let names = || settings.iter().map(|setting| setting.key.name);
        if let Some(at) = raw.at.as_ref().filter(|at| !names().any(|name| name == at.get_ref())) {
            self.report_unknown(at, "setting", names());
        }
        let when = self.expression(&raw.when, "when", "hosts|length > 3")?;
        let example = "hosts|map(attribute='name')";
        let suggest = raw.suggest.as_ref().and_then(|text| self.expression(text, "suggest", example));
        self.check_code(raw.code.as_ref(), raw.warning);
        let at = raw.at.map_or_else(|| HOSTS.to_owned(), Spanned::into_inner);
        let edit = raw.fix.or_else(|| read_edit(&raw.help).filter(|_| !self.source.is_built_in));
        Some(Validation {
            when,
            location: raw.when.span(),
            message: raw.message,
            help: Hint { text: raw.help, edit },
            suggest,
            at,
            warning: raw.warning.then(|| raw.code.map_or("HAC-W098", |code| leak(code.get_ref()))),
        })
    }
}

/// Returns whether `name` is valid both as a template variable and as a bare TOML key.
pub(super) fn is_valid_name(name: &str) -> bool {
    name.starts_with(|c: char| c.is_ascii_lowercase())
        && name.chars().all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '_')
}
