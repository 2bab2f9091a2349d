//! Owns reading what a playbook declares beside its steps, each mistake with its place.
//! Must not know what an inventory makes of it.

use std::ops::Range;
use std::sync::Arc;

use serde::Deserialize;
use serde::de::IntoDeserializer;
use toml::de::DeTable;
use toml::{Spanned, Value};

use super::aliases::rename_settings;
use super::raw::{Body, Head, Header, RawRefusal};
use super::refusal::Refusal;
use super::setting::{HOSTS, Setting};
use super::{Declaration, Placement};
use crate::alias::{Aliases, upgrade_playbook};
use crate::inventory::key::Key;
use crate::inventory::misfit::misfit;
use crate::inventory::question::Question;
use crate::inventory::suggest::nearest;
use crate::problem::Problem;
use crate::span::Source;

/// What the program itself has, so that no component takes its name.
#[derive(Debug)]
pub(in crate::inventory) struct Names {
    pub(in crate::inventory) tables: &'static [(&'static str, &'static [Key])],
    pub(in crate::inventory) roles: Vec<&'static str>,
}

pub(super) struct Reading<'a> {
    pub(super) source: &'a Arc<Source>,
    pub(super) names: &'a Names,
    /// The component.
    pub(super) name: &'static str,
    pub(super) problems: Vec<Problem>,
}

/// A run reads its playbooks once and needs what they say to its end.
pub(super) fn forever(text: &str) -> &'static str {
    Box::leak(text.into())
}

/// Steps are most of a playbook, and are read elsewhere.
pub(super) fn before_steps(text: &str) -> &str {
    let Some((before, steps)) = text.split_once("\n[[step]]") else { return text };
    let more = ["playbook", "settings", "port", "refuse", "aliases"];
    let other = |line: &str| more.iter().any(|name| line.trim_start_matches(['[', ' ']).starts_with(name));
    if steps.lines().any(|line| line.starts_with('[') && other(line)) { text } else { before }
}

/// Nothing where the playbook has no table of its own, or cannot be read at all: who reads
/// its steps says why.
pub(in crate::inventory) fn declaration(
    source: &Arc<Source>,
    names: &Names,
) -> (Option<Declaration>, Vec<Problem>) {
    // A user's playbook may have a deprecated table header after its steps, so it is read whole.
    let head = if source.is_built_in { before_steps(&source.text) } else { &source.text };
    let document = DeTable::parse(head).or_else(|_| DeTable::parse(before_steps(&source.text)));
    let Ok(mut document) = document else { return (None, Vec::new()) };
    if !source.is_built_in {
        upgrade_playbook(document.get_mut(), source, Aliases::built_in());
    }
    let Ok(Head { playbook: header }) = Head::deserialize(document.clone().into_deserializer()) else {
        return (None, Vec::new());
    };
    let body = match Body::deserialize(document.into_deserializer()) {
        Ok(body) => body,
        Err(error) => return (None, vec![misfit(source, &error)]),
    };
    let name = forever(header.name.get_ref());
    let mut reading = Reading { source, names, name, problems: Vec::new() };
    let declared = if header.on.is_some() {
        reading.without_table(&header, &body);
        None
    } else {
        reading.named(&header.name).then(|| reading.whole(header, body))
    };
    (declared, reading.problems)
}

impl Reading<'_> {
    pub(super) fn wrong(&mut self, span: Range<usize>, message: impl Into<String>, help: impl Into<String>) {
        self.problems.push(Problem::error(self.source, "HAC-E097", span, message).help(help));
    }

    /// A word that is none of `known`.
    pub(super) fn unknown<'w>(
        &mut self,
        word: &Spanned<String>,
        what: &str,
        known: impl Iterator<Item = &'w str> + Clone,
    ) {
        let help = match nearest(word.get_ref(), known.clone()) {
            Some(near) => format!("did you mean \"{near}\"?"),
            None if known.clone().next().is_none() => "there is none in this file".to_owned(),
            None => format!("known here: {}", known.collect::<Vec<_>>().join(", ")),
        };
        self.wrong(word.span(), format!("{:?} is no {what}", word.get_ref()), help);
    }

    fn without_table(&mut self, header: &Header, body: &Body) {
        let settings = body.settings.values().map(Spanned::span);
        let others = body.port.iter().map(Spanned::span).chain(body.refuse.iter().map(Spanned::span));
        let hosts = header.hosts.iter().map(Spanned::span);
        let Some(first) = settings.chain(others).chain(hosts).min_by_key(|span| span.start) else { return };
        self.wrong(
            first,
            "a playbook with `on` runs where another role is, and has no table of its own",
            format!("remove `on`: then there is a table [{0}] and a role {0}", self.name),
        );
    }

    /// Its name is free, and one that a table, a role and a template can have.
    fn named(&mut self, name: &Spanned<String>) -> bool {
        let tables = self.names.tables.iter().map(|(table, _)| *table);
        let taken = tables.chain(self.names.roles.iter().copied()).chain(["host", "hosts", "computed", "it"]);
        let taken = taken.into_iter().any(|taken| taken == self.name);
        if taken {
            let message = format!("{:?} is a name that hacluster has itself", self.name);
            self.wrong(name.span(), message, "give the playbook another name, or add `on`");
        } else if !is_name(self.name) {
            let message = format!("{:?} cannot be the name of a table", self.name);
            self.wrong(name.span(), message, "write a-z, 0-9 and _, with a letter first");
        }
        !taken && is_name(self.name)
    }

    /// What every table has.
    fn common(&mut self, several: bool, hosts: &'static str, body: &Body) -> Vec<Setting> {
        if !several {
            return vec![Setting::enabled(), Setting::hosts(hosts)];
        }
        if let Some(port) = body.port.first() {
            let message = "each table of this component would want the same port";
            self.wrong(port.span(), message, "remove the port, or `several = true`");
        }
        vec![Setting::enabled()]
    }

    fn whole(&mut self, header: Header, body: Body) -> Declaration {
        let (placement, doc) = self.placement(header.hosts.as_ref());
        let mut settings = self.common(header.several, doc, &body);
        let mut written: Vec<_> = body.settings.into_iter().collect();
        written.sort_by_key(|(_, setting)| setting.span().start);
        settings.extend(written.into_iter().filter_map(|(name, setting)| self.setting(&name, setting)));
        // What names a setting that could not be read is no second mistake.
        let (ports, refusals) =
            if self.problems.is_empty() { (body.port, body.refuse) } else { (Vec::new(), Vec::new()) };
        let mut ports = ports.into_iter().filter_map(|port| self.port(port, &settings)).collect::<Vec<_>>();
        let mut refusals: Vec<Refusal> =
            refusals.into_iter().filter_map(|one| self.refusal(one, &settings)).collect();
        if !self.source.is_built_in {
            rename_settings(self.name, &mut settings, &mut ports, &mut refusals);
        }
        Declaration {
            name: self.name,
            title: forever(&header.title),
            needs: header.needs.iter().map(|name| forever(name)).collect(),
            placement,
            several: header.several,
            when: header.when.and_then(|when| Question::new(&when).ok()),
            keys: settings.iter().map(|setting| setting.key).collect::<Vec<_>>().leak(),
            settings,
            ports: ports.leak(),
            refusals,
            source: Arc::clone(self.source),
        }
    }

    /// And the sentence that the key `hosts` has.
    fn placement(&mut self, written: Option<&Spanned<Value>>) -> (Placement, &'static str) {
        const ALL: (Placement, &str) = (Placement::All, "where it runs; everywhere by default");
        let Some(written) = written else { return ALL };
        match written.get_ref() {
            Value::String(word) if word == "all" => return ALL,
            Value::String(word) if word == "nodes" => {
                return (Placement::Nodes, "where it runs; on all nodes by default");
            }
            Value::String(word) if word == "first" => {
                return (Placement::First(1), "where it runs; on the first node by default");
            }
            Value::String(word) if word.len() > 1 && word.starts_with('@') => {
                let doc = format!("where it runs; by default where {} does", &word[1..]);
                return (Placement::With(forever(&word[1..])), forever(&doc));
            }
            Value::Integer(count @ 1..=1000) => {
                let count = usize::try_from(*count).unwrap_or(1);
                let doc = format!("where it runs; on the first {count} nodes by default");
                return (Placement::First(count), forever(&doc));
            }
            _ => {}
        }
        let message = "`hosts` says where it runs if the inventory does not";
        self.wrong(
            written.span(),
            message,
            "write \"all\", \"nodes\", \"first\", a number of nodes, or \"@role\"",
        );
        ALL
    }

    fn check_code(&mut self, code: Option<&Spanned<String>>, is_warning: bool) {
        let Some(code) = code else { return };
        let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_".contains(c);
        if !is_warning {
            self.wrong(
                code.span(),
                "only a warning can have a `code`",
                "add warning = true, or remove the line",
            );
        } else if !code.get_ref().starts_with(|c: char| c.is_ascii_alphabetic())
            || !code.get_ref().chars().all(is_plain)
        {
            let help = format!("write letters, digits and -, for example \"{}-1\"", self.name);
            self.wrong(code.span(), format!("{:?} cannot be a warning code", code.get_ref()), help);
        }
    }

    fn refusal(&mut self, raw: Spanned<RawRefusal>, settings: &[Setting]) -> Option<Refusal> {
        let raw = raw.into_inner();
        let names = || settings.iter().map(|setting| setting.key.name);
        if let Some(at) = raw.at.as_ref().filter(|at| !names().any(|name| name == at.get_ref())) {
            self.unknown(at, "setting", names());
        }
        let when = match Question::new(raw.when.get_ref()) {
            Ok(when) => when,
            Err(why) => {
                self.wrong(
                    raw.when.span(),
                    format!("`when` is no question: {why}"),
                    "write for example when = \"hosts|length > 3\"",
                );
                return None;
            }
        };
        self.check_code(raw.code.as_ref(), raw.warning);
        let at = raw.at.map_or_else(|| HOSTS.to_owned(), Spanned::into_inner);
        Some(Refusal {
            when,
            place: raw.when.span(),
            says: raw.says,
            help: raw.help,
            at,
            warning: raw.warning.then(|| raw.code.map_or("HAC-W098", |code| forever(code.get_ref()))),
        })
    }
}

/// Templates can read it, and TOML needs no quotes.
pub(super) fn is_name(name: &str) -> bool {
    name.starts_with(|c: char| c.is_ascii_lowercase())
        && name.chars().all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '_')
}
