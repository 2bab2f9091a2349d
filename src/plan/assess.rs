//! Owns the judgement of one resource on one host: filled in, then compared.
//! Must not know the order of resources.

use arcstr::ArcStr;
use data_encoding::HEXLOWER;

use super::lint::lint;
use super::observed::Observed;
use crate::expand::Resource;
use crate::facts::Facts;
use crate::graph::Graph;
use crate::problem::Problems;
use crate::render::Renderer;
use crate::resource::{Change, Field, Fields, Have, Kind, ResolveError, Unit, owed, owed_for};
use crate::secrets::Secrets;

/// What a debt becomes once what it comes from is done.
pub const AFTER: &str = "current, after ";

/// Everything the judgement of a resource depends on.
#[derive(Debug, Clone, Copy)]
pub struct Planner<'a> {
    pub resources: &'a [Resource],
    pub graph: &'a Graph,
    pub renderer: &'a Renderer,
    pub secrets: Option<&'a Secrets>,
}

/// Whose the thing is that would be overwritten.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Foreign {
    /// Nothing is overwritten, or what is ours, or what a package brought.
    #[default]
    No,
    /// Somebody else's, and its step or the user says that it may go.
    TakenOver,
    /// Somebody else's.
    InTheWay,
}

/// One resource on one host, judged.
#[derive(Debug, Clone)]
pub struct Assessment {
    /// Index into the resources.
    pub index: usize,
    pub id: ArcStr,
    pub host: ArcStr,
    /// The kind with content filled in.
    pub kind: Kind,
    pub change: Change,
    /// What was there, for drift.
    pub have: Option<Fields>,
    /// It could not be filled in because the secrets are not at hand.
    pub lacks_secrets: bool,
    /// Whose the thing is that it would overwrite.
    pub foreign: Foreign,
    /// Why it stays although nothing asks for it any more.
    pub stays: Option<ArcStr>,
    /// Hash of a file's content where that stays: the text is nobody's business any more.
    pub(super) settled: Option<[u8; 32]>,
}

impl Planner<'_> {
    /// Where a resource is judged and applied; `None` while no such host answers. What is for
    /// the leader waits for it: another host could do nothing but wait too.
    pub fn host_of(&self, resource: &Resource, observed: &Observed) -> Option<String> {
        let answers = |host: &str| observed.facts.contains_key(host);
        let leader = resource.leader(&observed.view);
        if leader.is_some_and(|host| observed.unreachable.contains_key(host)) {
            return None;
        }
        let leader = leader.filter(|host| answers(host));
        let first = || resource.hosts.iter().map(String::as_str).find(|host| answers(host));
        leader.or_else(first).map(str::to_owned)
    }

    /// Judges resource `index` on `host`.
    pub fn assess(&self, index: usize, host: &str, observed: &Observed) -> Result<Assessment, Problems> {
        let resource = &self.resources[index];
        let nothing = Facts::default();
        let facts = observed.facts.get(host).unwrap_or(&nothing);
        let (id, kind) = (resource.id.clone(), resource.kind.clone());
        let mut assessment = Assessment::new(index, id, host, kind, Change::None);
        match resource.resolve(self.renderer, self.secrets, facts, observed.view.now) {
            Ok(kind) => assessment.kind = kind,
            Err(ResolveError::NoSecrets) => assessment.lacks_secrets = true,
            Err(ResolveError::Render(problems)) => return Err(problems),
            Err(error @ (ResolveError::Pki(_) | ResolveError::Io(_) | ResolveError::Password(..))) => {
                assessment.change = Change::Unreadable(error.to_string());
                return Ok(assessment);
            }
        }
        let manage = assessment.kind.manage();
        let have = manage.have(facts, &observed.view);
        let change = manage.diff(facts, &observed.view);
        if matches!(change, Change::Create(_) | Change::Update(_)) {
            lint(resource, &assessment.kind, self.renderer, self.secrets)?;
        }
        if let Have::Fields(fields) = have {
            assessment.stays = stays(&assessment.kind, facts).map(ArcStr::from);
            assessment.have = Some(fields);
        }
        assessment.change = change;
        assessment.settle(&resource.kind);
        Ok(assessment)
    }
}

fn stays(kind: &Kind, facts: &Facts) -> Option<String> {
    let Kind::Gone(gone) = kind else { return None };
    gone.stays(facts)
}

impl Assessment {
    pub fn new(index: usize, id: ArcStr, host: &str, kind: Kind, change: Change) -> Self {
        Self {
            index,
            id,
            host: host.into(),
            kind,
            change,
            have: None,
            lacks_secrets: false,
            foreign: Foreign::No,
            stays: None,
            settled: None,
        }
    }

    /// Of a plain thing that is as it should be no more than a hash is kept: hundreds of hosts
    /// with hundreds of files each must not all lie in memory.
    pub(super) fn settle(&mut self, unfilled: &Kind) {
        use Kind::{Directory, File, Group, Package, User};
        let plain = matches!(self.kind, File(_) | Directory(_) | Package(_) | User(_) | Group(_));
        if plain && self.change.is_none() && !self.lacks_secrets {
            let hash = self.have.take().and_then(|mut have| have.remove("content"));
            self.settled = hash.and_then(|hash| HEXLOWER.decode(hash.as_bytes()).ok()?.try_into().ok());
            self.kind = unfilled.clone();
        }
    }

    /// What its host is to hold.
    pub fn want(&self) -> Fields {
        let mut want = self.kind.manage().want().unwrap_or_default();
        want.extend(self.settled.as_ref().map(|hash| ("content".to_owned(), HEXLOWER.encode(hash))));
        want
    }

    /// What it owes, or will owe once what comes before is done.
    pub fn debt(&self) -> Option<&Field> {
        self.change.fields().iter().find(|field| field.name == Unit::CONFIGURATION)
    }

    /// A restart is what it owes.
    pub(crate) fn restarts(&self) -> bool {
        self.debt().is_some_and(|field| owed(&field.from) == Some("restart"))
    }

    /// Adds the restart or reload that a change elsewhere will make it owe. A
    /// unit that is about to start anyway owes nothing, and a restart pays for all.
    pub(crate) fn owe(&mut self, word: &str, from: &str) {
        let starts = self.change.to("state").is_some() || self.change.to("masked").is_some();
        let more = |field: &Field| word == "reload" || owed_for(&field.from).is_some();
        let paid = self.restarts() && self.debt().is_some_and(more);
        if starts || paid || self.change == Change::Remove || self.change.held().is_some() {
            return;
        }
        let row = Field {
            name: Unit::CONFIGURATION.to_owned(),
            from: format!("owes a {word}"),
            to: format!("{AFTER}{from}"),
        };
        let mut rows: Vec<Field> =
            self.change.fields().iter().filter(|f| f.name != Unit::CONFIGURATION).cloned().collect();
        rows.push(row);
        self.change = Change::Update(rows);
    }
}
