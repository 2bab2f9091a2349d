//! Owns what every kind of resource can say and do. Must not know any kind, nor how a
//! script reaches a host.

use super::change::{self, Change, Fields, Have, Part};
use super::{Joint, ResolveError, Resolver, Retire, Script};
use crate::facts::{Facts, Needs, View};
use crate::secret::Secret;

/// Another resource that must be there first, where it is managed at all: its label, and why.
pub type Prerequisite = (String, &'static str);

/// A file that hosts get from the bundle here.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Packed {
    /// Its name in the bundle, and where the host receives it.
    pub file: String,
    /// Where the bundle has it from.
    pub from: String,
}

/// Pure functions of every kind, shared by plan and apply: a plan cannot lie.
pub trait Manage: Retire {
    /// What tells it from others of its kind: the second half of its label.
    fn name(&self) -> String;

    /// A kind without a name of its own has that of its step.
    fn belongs_to(&mut self, _step: &str) {}

    /// Every path that it makes, reads or removes.
    fn paths(&self) -> Vec<&str>;

    /// Which facts decide whether this is converged.
    fn needs(&self, needs: &mut Needs);

    /// What must be true, by name; `None` where the thing must be absent.
    fn want(&self) -> Option<Fields>;

    /// What is true, by the same names.
    fn have(&self, host: &Facts, cluster: &View) -> Have;

    /// Whether it is this host's business at all: names may differ by system.
    fn concerns(&self, _host: &Facts) -> bool {
        true
    }

    fn diff(&self, host: &Facts, cluster: &View) -> Change {
        if !self.concerns(host) {
            return Change::None;
        }
        change::compare(self.want(), self.have(host, cluster))
    }

    /// What its host is asked for a diff, only where it changes; and what the question reads.
    fn dry_run(&self) -> Option<(String, Secret)> {
        None
    }

    /// What would change, by the answer.
    fn parts(&self, _said: &str) -> Vec<Part> {
        Vec::new()
    }

    /// The script that makes `change` true.
    fn apply(&self, change: &Change) -> Script;

    /// The same, where one process can make it together with others.
    fn joint(&self, _change: &Change) -> Option<Joint<'_>> {
        None
    }

    /// What `change` needs on its host, and the bundle may have.
    fn packed(&self, _change: &Change) -> Vec<Packed> {
        Vec::new()
    }

    /// Hands leadership from one member to another, before this host is disturbed.
    fn hand_over(&self, _from: &str, _to: &str) -> Option<Script> {
        None
    }

    /// Fills in what needs facts, templates or secrets.
    fn resolve(&mut self, _with: &dyn Resolver) -> Result<(), ResolveError> {
        Ok(())
    }

    /// Name of a secret that is made for it where there is none yet.
    fn secret(&self) -> Option<&str> {
        None
    }

    /// Free text that says whether it is done, and whether it reads files only.
    fn guard(&self) -> Option<(&str, Option<bool>)> {
        None
    }

    /// Its facts come from what other steps make: with one of them pending, a diff would
    /// be a guess.
    fn is_late(&self) -> bool {
        false
    }

    /// Where its group's steps do it, a member is there; else it only disturbs one.
    fn makes_member(&self) -> bool {
        true
    }

    /// It finds what no configuration asks for.
    fn is_unasked(&self) -> bool {
        false
    }

    /// It reads a server that does not run yet: it is judged when that does.
    fn is_early(&self, _host: &Facts) -> bool {
        false
    }

    /// What it has to match comes with packages: it is judged once they are there.
    fn follows_packages(&self) -> bool {
        false
    }

    /// It is a member whose vote counts where others lean on its group.
    fn has_vote(&self) -> bool {
        false
    }

    /// Packages that it runs, or makes a server run.
    fn packages(&self) -> &[String] {
        &[]
    }

    /// What serves stops for a moment when `change` is made.
    fn disturbs(&self, _change: &Change) -> bool {
        false
    }

    /// Templates from which comes what it wants.
    fn templates(&self) -> Vec<&str> {
        Vec::new()
    }

    /// What is obvious: a file after its directory, a unit after its file.
    fn after(&self) -> Vec<Prerequisite> {
        Vec::new()
    }
}
