//! Parsing of a playbook's header, steps, diagnoses and outputs. Every error has a source location.

use std::collections::BTreeMap;
use std::sync::{Arc, LazyLock};

use arcstr::ArcStr;
use serde::Deserialize;
use serde::de::IgnoredAny;
use toml::Spanned;

use super::check::check_steps;
use super::dashboard::Dashboard;
use super::data::{self, DataDeclaration};
use super::model::{
    Body, Diagnosis, Experimental, Once, PackageList, Phase, Playbook, ReadBody, Step, StepKind,
};
use super::monitoring::{Alert, Monitoring, Target};
use super::output::OutputDeclaration;
use super::step_aliases;
use super::step_tables::{ComponentResources, deserialize_with_steps};
use super::unit_files::add_file_steps;
use crate::base::problem::{Problem, Problems};
use crate::base::shared::Shared;
use crate::base::span::{Source, SourceLocation};
use crate::facts::group_member::GroupCommands;
use crate::facts::release::RELEASES;
use crate::inventory::document;
use crate::playbook::group::GroupId;
use crate::playbook::resource::{Kind, each_kind};

type Text = Spanned<String>;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Document {
    playbook: Spanned<Header>,
    group: Option<Spanned<GroupCommands>>,
    #[serde(default)]
    step: Vec<Spanned<RawStep>>,
    #[serde(default)]
    diagnosis: Vec<Spanned<Diagnosis>>,
    #[serde(default)]
    output: Vec<OutputDeclaration>,
    #[serde(default)]
    data: Vec<Spanned<DataDeclaration>>,
    #[serde(default)]
    metrics: Vec<Target>,
    #[serde(default)]
    probe: Vec<Target>,
    #[serde(default)]
    alert: Vec<Alert>,
    #[serde(default)]
    dashboard: Vec<Dashboard>,
    // The following tables are ignored here, because `inventory::declaration` reads them.
    #[serde(default, rename = "settings")]
    _settings: IgnoredAny,
    #[serde(default, rename = "port")]
    _ports: IgnoredAny,
    #[serde(default, rename = "validation")]
    _validations: IgnoredAny,
    #[serde(default, rename = "aliases")]
    _aliases: IgnoredAny,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Header {
    name: ArcStr,
    title: String,
    /// The role to run on. If it is unset, the playbook defines a role with its own name.
    on: Option<Text>,
    #[serde(default, rename = "hosts")]
    _hosts: IgnoredAny,
    #[serde(default, rename = "memory_mib")]
    _memory_mib: IgnoredAny,
    #[serde(default, rename = "repeatable")]
    _repeatable: IgnoredAny,
    #[serde(default)]
    needs: Vec<Text>,
    /// Playbooks that run first, as with `needs`, but that the inventory does not have to enable.
    #[serde(default)]
    after: Vec<Text>,
    #[serde(default)]
    barrier: bool,
    when: Option<Text>,
    group: Option<Spanned<GroupId>>,
    each: Option<Text>,
    scope: Option<Text>,
    manual_steps: Option<Text>,
    experimental: Option<Experimental>,
    /// The digest of the built-in playbook from which this file was copied. Only the `origin` module reads
    /// it.
    #[serde(default, rename = "based_on")]
    _based_on: Option<String>,
}

/// Defines `RawStep` with one optional field per generic kind. An enum with serde's
/// `flatten` or `tag` would lose the spans.
macro_rules! raw_step {
    ($($word:ident $kind:ident: $type:ty,)*) => {
        #[derive(Deserialize)]
        #[serde(deny_unknown_fields)]
        pub(super) struct RawStep {
            name: ArcStr,
            #[serde(default)]
            phase: Phase,
            #[serde(default)]
            after: Vec<Text>,
            #[serde(default)]
            needs: Vec<Text>,
            #[serde(default)]
            notify: Vec<Text>,
            when: Option<Text>,
            #[serde(default)]
            rolling: bool,
            once: Option<Once>,
            #[serde(default)]
            confirm: bool,
            #[serde(default)]
            serial: bool,
            disrupts: Option<Shared<Vec<GroupId>>>,
            #[serde(default)]
            after_all: Vec<Text>,
            limit: Option<ArcStr>,
            each: Option<Text>,
            scope: Option<Text>,
            // `add_file_steps` has turned these two keys into steps.
            #[serde(rename = "unit_file")]
            _unit_file: Option<String>,
            #[serde(rename = "schedule")]
            _schedule: Option<String>,
            package: Option<PackageList>,
            sysctl: Option<BTreeMap<String, String>>,
            $($word: Option<Shared<$type>>,)*
        }

        impl RawStep {
            fn kinds(&mut self) -> Vec<StepKind> {
                let mut kinds = Vec::new();
                kinds.extend(self.package.take().map(StepKind::Packages));
                kinds.extend(self.sysctl.take().map(StepKind::Sysctls));
                $(kinds.extend(self.$word.take().map(|one| StepKind::One(Kind::$kind(one))));)*
                kinds
            }
        }
    };
}
each_kind!(raw_step);

pub(super) fn read_playbook(source: &Arc<Source>) -> Result<Playbook, Problems> {
    let (header, body) = parse_document(source)?;
    Ok(assemble(header, Box::new(|| body), source))
}

/// Parses the header now and the rest on first use, which panics if the playbook is invalid. Use it
/// only for built-in playbooks.
pub(super) fn read_playbook_lazily(source: &Arc<Source>) -> Option<Playbook> {
    let start = source.text.find("[playbook]\n")?;
    let end = start + source.text[start..].find("\n[")?;
    let header = toml::from_str::<Document>(&source.text[..end]).ok()?.playbook;
    let owned = Arc::clone(source);
    let body = move || parse_document(&owned).map_or_else(|problems| panic!("{problems}"), |(_, body)| body);
    Some(assemble(header, Box::new(body), source))
}

fn parse_document(source: &Arc<Source>) -> Result<(Spanned<Header>, Body), Problems> {
    let mut document = document(source)?;
    add_file_steps(document.get_mut(), "step", source)?;
    let aliases = step_aliases::translate(document.get_mut(), source)?;
    let (document, resources) = deserialize_with_steps::<Document>(document, &["step"], source)?;
    let (mut steps, mut problems) = (Vec::new(), Vec::new());
    let playbook_has_each = document.playbook.get_ref().each.is_some();
    for raw in document.step {
        match read_step(raw, &resources, playbook_has_each, source) {
            Ok(step) => steps.push(step),
            Err(problem) => problems.push(problem),
        }
    }
    problems.extend(check_steps(&steps));
    let empty = document.diagnosis.iter().filter(|entry| entry.get_ref().pattern.trim().is_empty());
    problems.extend(empty.map(|entry| {
        Problem::error(source, "HAC-E082", entry.span(), "`match` of this diagnosis is empty")
            .help("set `match` to a part of the error output")
    }));
    let Document { metrics, probe: probes, alert: alerts, dashboard: dashboards, .. } = document;
    let monitoring = Monitoring { metrics, probes, alerts, dashboards };
    problems.extend(monitoring.check(source));
    problems.extend(data::check(&document.data, source));
    Problems::check(problems)?;
    let diagnoses = document.diagnosis.into_iter().map(Spanned::into_inner).collect();
    let outputs = document.output.into_iter().map(|output| (output, Arc::clone(source))).collect();
    let Document { group, data, .. } = document;
    Ok((document.playbook, Body { steps, group, diagnoses, outputs, data, monitoring, aliases }))
}

fn assemble(header: Spanned<Header>, body: ReadBody, source: &Arc<Source>) -> Playbook {
    let (span, header) = (header.span(), header.into_inner());
    let needs = || header.needs.iter().chain(&header.after);
    Playbook {
        need_spans: needs().map(Text::span).collect(),
        needs: needs().map(|name| name.get_ref().clone()).collect(),
        after: header.after.iter().map(|name| name.get_ref().clone()).collect(),
        on_span: header.on.as_ref().map_or_else(|| span.clone(), Text::span),
        on: header.on.map_or_else(|| header.name.to_string(), Text::into_inner),
        name: header.name,
        title: header.title,
        barrier: header.barrier,
        when: header.when,
        group_span: header.group.as_ref().map_or_else(|| span.clone(), Spanned::span),
        group: header.group.map(Spanned::into_inner),
        each: header.each,
        scope: header.scope,
        manual_steps: header.manual_steps,
        experimental: header.experimental,
        source: Arc::clone(source),
        span,
        patches: Vec::new(),
        body: Arc::new(LazyLock::new(body)),
    }
}

/// Validates a step and applies its defaults.
pub(super) fn read_step(
    raw: Spanned<RawStep>,
    resources: &ComponentResources,
    playbook_has_each: bool,
    source: &Arc<Source>,
) -> Result<Step, Problem> {
    let span = raw.span();
    let mut raw = raw.into_inner();
    let mut kinds = raw.kinds();
    kinds.extend(
        resources.iter().filter(|(step, _)| *step == span).map(|(_, kind)| StepKind::One(kind.clone())),
    );
    let kind =
        only_kind(kinds, &raw.name, &|code, message| Problem::error(source, code, span.clone(), message))?;
    let is_package = matches!(kind, StepKind::Packages(_));
    let phase = match (&kind, raw.phase) {
        (StepKind::Packages(_), Phase::Configure) => Phase::Packages,
        (StepKind::One(Kind::AptRepository(_)), _) => Phase::Prepare,
        (_, phase) => phase,
    };
    Ok(Step {
        phase,
        name: raw.name,
        after: raw.after,
        needs: raw.needs,
        notify: raw.notify,
        when: raw.when,
        rolling: raw.rolling,
        once: raw.once,
        confirm: raw.confirm,
        serial: raw.serial,
        disrupts: raw.disrupts,
        after_all: raw.after_all,
        limit: raw.limit.or(is_package.then(|| "packages".into())),
        uses_item: (playbook_has_each || raw.each.is_some()) && kind.uses_item(),
        each: raw.each,
        scope: raw.scope,
        kind,
        location: SourceLocation { source: Arc::clone(source), span }.into(),
    })
}

/// Returns the only kind of the step `name`. `problem` builds an error from a code and a message.
fn only_kind(
    mut kinds: Vec<StepKind>,
    name: &str,
    problem: &dyn Fn(&'static str, String) -> Problem,
) -> Result<StepKind, Problem> {
    if kinds.len() != 1 {
        let message = format!("step {name:?} must have exactly one resource, but has {}", kinds.len());
        return Err(
            problem("HAC-E083", message).help(format!("set exactly one of: {}", Kind::words().join(", ")))
        );
    }
    let kind = kinds.remove(0);
    match kind_error(&kind, name) {
        Some((code, message, help)) => Err(problem(code, message).help(help)),
        None => Ok(kind),
    }
}

/// Returns the code, message and hint of an error that can be found without contacting a node.
fn kind_error(kind: &StepKind, name: &str) -> Option<(&'static str, String, String)> {
    match kind {
        StepKind::One(Kind::Command(command)) => {
            let help = "set either `creates = \"/path\"` or `unless = \"a read-only check\"`";
            (command.creates.is_none() == command.unless.is_none()).then(|| {
                let message = format!("command {name:?} must have exactly one of `creates` and `unless`");
                ("HAC-E084", message, help.to_owned())
            })
        }
        StepKind::One(Kind::Download(download)) => {
            let help = "give the URL of a file that you have verified, and the checksum from `sha256sum`";
            download.validation_error().map(|message| ("HAC-E099", message, help.to_owned()))
        }
        StepKind::One(other) => other.manage().playbook_error(),
        StepKind::Packages(list) => list.unknown_systems().next().map(|system| {
            let known = RELEASES.iter().map(|release| release.system).collect::<Vec<_>>().join(", ");
            let message = format!("step {name:?} lists packages for the unknown operating system {system:?}");
            ("HAC-E091", message, format!("use one of {known}, or `default` for all others"))
        }),
        StepKind::Sysctls(_) => None,
    }
}
