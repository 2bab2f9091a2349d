//! Owns reading a playbook's TOML, each mistake with its place.
//! Must not know what steps do.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::{Arc, LazyLock};

use arcstr::ArcStr;
use serde::Deserialize;
use serde::de::{IgnoredAny, IntoDeserializer};
use toml::Spanned;

use super::check::check_steps;
use super::model::{Body, Cause, Once, PackageList, Phase, Playbook, ReadBody, Step, StepKind};
use super::step_aliases;
use crate::group::GroupId;
use crate::inventory::{PLAYBOOK_START, Wanted, document, language, misfit};
use crate::problem::{Problem, Problems};
use crate::release::RELEASES;
use crate::resource::each_kind;
#[allow(clippy::wildcard_imports, reason = "the list of kinds has a type each")]
use crate::resource::*;
use crate::shared::Shared;
use crate::span::{Source, SourceLocation};

type Text = Spanned<String>;

const WANTED: Wanted = Wanted { what: "a playbook", start: PLAYBOOK_START };

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Document {
    playbook: Spanned<Header>,
    #[serde(default)]
    step: Vec<Spanned<RawStep>>,
    #[serde(default)]
    cause: Vec<Spanned<Cause>>,
    // The inventory reads these.
    #[serde(default, rename = "settings")]
    _settings: IgnoredAny,
    #[serde(default, rename = "port")]
    _ports: IgnoredAny,
    #[serde(default, rename = "refuse")]
    _refusals: IgnoredAny,
    #[serde(default, rename = "aliases")]
    _aliases: IgnoredAny,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Header {
    name: ArcStr,
    title: String,
    /// Without it the component has a role of its own.
    on: Option<Text>,
    #[serde(default, rename = "hosts")]
    _hosts: IgnoredAny,
    #[serde(default, rename = "several")]
    _several: IgnoredAny,
    #[serde(default)]
    needs: Vec<Text>,
    /// As `needs`, and the cluster may do without them.
    #[serde(default)]
    after: Vec<Text>,
    #[serde(default)]
    everywhere: bool,
    when: Option<Text>,
    group: Option<GroupId>,
    each: Option<Text>,
    by_hand: Option<Text>,
    /// The digest of the built-in playbook that a copy follows. `origin` reads it.
    #[serde(default, rename = "based_on")]
    _based_on: Option<String>,
}

/// One optional table a kind, exactly one set: serde's `flatten` and `tag`
/// would lose the places.
macro_rules! raw_step {
    ($($word:ident $kind:ident,)*) => {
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
            limit: Option<ArcStr>,
            each: Option<Text>,
            package: Option<PackageList>,
            sysctl: Option<BTreeMap<String, String>>,
            $($word: Option<Shared<$kind>>,)*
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

fn spanned(text: Text) -> (String, Range<usize>) {
    let span = text.span();
    (text.into_inner(), span)
}

pub(super) fn playbook(source: &Arc<Source>) -> Result<Playbook, Problems> {
    let (header, body) = whole(source)?;
    Ok(assemble(header, Box::new(|| body), source))
}

/// The same for a text that is known to be right: only its header is read now.
pub(super) fn lazily(source: &Arc<Source>) -> Option<Playbook> {
    let start = source.text.find("[playbook]\n")?;
    let end = start + source.text[start..].find("\n[")?;
    let header = toml::from_str::<Document>(&source.text[..end]).ok()?.playbook;
    let own = Arc::clone(source);
    let body = move || whole(&own).map_or_else(|problems| panic!("{problems}"), |(_, body)| body);
    Some(assemble(header, Box::new(body), source))
}

fn whole(source: &Arc<Source>) -> Result<(Spanned<Header>, Body), Problems> {
    if let Some(problem) = language(source, WANTED) {
        return Err(problem.into());
    }
    let mut document = document(source, &["step", "cause", "port", "refuse"])?;
    let aliases = step_aliases::translate(document.get_mut(), source)?;
    let document =
        Document::deserialize(document.into_deserializer()).map_err(|error| misfit(source, &error))?;
    let (mut steps, mut problems) = (Vec::new(), Vec::new());
    let listed = document.playbook.get_ref().each.is_some();
    for raw in document.step {
        match step(raw, listed, source) {
            Ok(step) => steps.push(step),
            Err(problem) => problems.push(problem),
        }
    }
    problems.extend(check_steps(&steps));
    let silent = document.cause.iter().filter(|cause| cause.get_ref().said.trim().is_empty());
    problems.extend(silent.map(|cause| {
        let message = "a cause is known by words of a program, and this one has none";
        Problem::error(source, "HAC-E082", cause.span(), message).help("write some in `said`")
    }));
    Problems::check(problems)?;
    let causes = document.cause.into_iter().map(Spanned::into_inner).collect();
    Ok((document.playbook, Body { steps, causes, aliases }))
}

fn assemble(header: Spanned<Header>, body: ReadBody, source: &Arc<Source>) -> Playbook {
    let (span, header) = (header.span(), header.into_inner());
    let needs = || header.needs.iter().chain(&header.after);
    Playbook {
        need_places: needs().map(Text::span).collect(),
        needs: needs().map(|name| name.get_ref().clone()).collect(),
        on_place: header.on.as_ref().map_or_else(|| span.clone(), Text::span),
        on: header.on.map_or_else(|| header.name.to_string(), Text::into_inner),
        name: header.name,
        title: header.title,
        everywhere: header.everywhere,
        when: header.when.map(spanned),
        group: header.group,
        each: header.each.map(spanned),
        by_hand: header.by_hand.map(spanned),
        source: Arc::clone(source),
        span,
        patches: Vec::new(),
        body: Arc::new(LazyLock::new(body)),
    }
}

/// `listed`: its playbook has `each`.
pub(super) fn step(raw: Spanned<RawStep>, listed: bool, source: &Arc<Source>) -> Result<Step, Problem> {
    let span = raw.span();
    let mut raw = raw.into_inner();
    let kind = kind(&mut raw, &|code, message| Problem::error(source, code, span.clone(), message))?;
    let packages = matches!(kind, StepKind::Packages(_));
    Ok(Step {
        phase: if packages && raw.phase == Phase::Configure { Phase::Packages } else { raw.phase },
        name: raw.name,
        after: raw.after.into_iter().map(spanned).collect(),
        needs: raw.needs.into_iter().map(spanned).collect(),
        notify: raw.notify.into_iter().map(spanned).collect(),
        when: raw.when.map(spanned),
        rolling: raw.rolling,
        once: raw.once,
        confirm: raw.confirm,
        serial: raw.serial,
        limit: raw.limit.or(packages.then(|| "packages".into())),
        uses_item: (listed || raw.each.is_some()) && kind.uses_item(),
        each: raw.each.map(spanned),
        kind,
        place: SourceLocation { source: Arc::clone(source), span }.into(),
    })
}

/// The one resource of a step; `problem` makes one of a code and a message.
fn kind(raw: &mut RawStep, problem: &dyn Fn(&'static str, String) -> Problem) -> Result<StepKind, Problem> {
    let mut kinds = raw.kinds();
    let name = &raw.name;
    if kinds.len() != 1 {
        let message = format!("step {name:?} has {} resources, not one", kinds.len());
        return Err(
            problem("HAC-E083", message).help(format!("give it exactly one of: {}", Kind::WORDS.join(", ")))
        );
    }
    let kind = kinds.remove(0);
    match fault(&kind, name) {
        Some((code, message, help)) => Err(problem(code, message).help(help)),
        None => Ok(kind),
    }
}

/// What is wrong with a resource before any host is asked: code, message, help.
fn fault(kind: &StepKind, name: &str) -> Option<(&'static str, String, String)> {
    match kind {
        StepKind::One(Kind::Command(command)) => {
            let help = "add `creates = \"/path\"` or `unless = \"a read-only check\"`, one of them";
            (command.creates.is_none() == command.unless.is_none()).then(|| {
                ("HAC-E084", format!("command {name:?} does not say when it is done"), help.to_owned())
            })
        }
        StepKind::One(Kind::Download(download)) => {
            let help = "write what `sha256sum` prints of the file you looked at, and where it lies";
            download.validation_error().map(|fault| ("HAC-E099", fault, help.to_owned()))
        }
        StepKind::One(Kind::Manifest(manifest)) => {
            manifest.validation_error().map(|(fault, help)| ("HAC-E100", fault, help.to_owned()))
        }
        StepKind::Packages(list) => list.unknown().next().map(|system| {
            let known = RELEASES.iter().map(|release| release.system).collect::<Vec<_>>().join(", ");
            let message =
                format!("packages of {name:?} are listed for {system:?}, which is no system known here");
            ("HAC-E091", message, format!("write one of {known}, or default for all others"))
        }),
        StepKind::One(_) | StepKind::Sysctls(_) => None,
    }
}
