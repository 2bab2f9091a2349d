//! Finds the inventory values that cause a planned change.
//!
//! Each value that differs from the last apply is reverted in turn, and the playbooks are expanded
//! again. A value is a cause if reverting it changes the resource's desired state.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

use super::moved::{Flat, Moved, flat, moved};
use super::reads::reads;
use super::unlock;
use super::world::World;
use crate::expand::{Resource, expand};
use crate::facts::Facts;
use crate::ledger::Ledger;
use crate::plan::{Assessment, Observed, reason};
use crate::report::problems::line_of;
use crate::resource::{Fields, ResolveError};

/// The total number of steps that may be expanded for reverted inventories, about one or two
/// seconds of work. Beyond it, causes are inferred from the variables that a step reads.
const STEPS: usize = 40_000;

/// The number of causes that are listed by name. The rest are only counted.
const NAMED: usize = 4;

/// Explains planned changes by comparing the current inventory with copies that have values
/// reverted.
#[derive(Debug)]
pub(super) struct Blame<'a> {
    world: &'a World,
    observed: &'a Observed,
    flat: Flat,
    tried: RefCell<BTreeMap<String, Option<Rc<Former>>>>,
}

/// A copy of the inventory with some values reverted, and the steps that it expands to.
#[derive(Debug)]
struct Former {
    flat: Flat,
    steps: BTreeMap<String, Resource>,
}

impl<'a> Blame<'a> {
    pub(super) fn new(world: &'a World, observed: &'a Observed) -> Self {
        Self { world, observed, flat: world.flat_inventory(), tried: RefCell::default() }
    }

    /// Returns a clause that explains why the resource will change.
    pub(super) fn reason(&self, assessment: &Assessment, ledger: Option<&Ledger>) -> String {
        let place = |path: &str| self.world.inventory.place_of(path).map(|place| line_of(&place));
        let say = |path: &String| match place(path) {
            Some(place) => format!("{path} changed ({place})"),
            None => format!("{path} changed"),
        };
        let causes = |ledger: &Ledger| -> Vec<String> {
            let causes = self.causes(assessment, ledger);
            let more = causes.len().saturating_sub(NAMED);
            let more = (more > 0).then(|| format!("{more} more"));
            causes.iter().take(NAMED).map(say).chain(more).collect()
        };
        reason(assessment, ledger, &causes)
    }

    /// Returns the paths of the inventory values that make the resource differ from the state in
    /// `ledger`.
    fn causes(&self, assessment: &Assessment, ledger: &Ledger) -> Vec<String> {
        let mut moved = moved(&ledger.inventory, &self.flat);
        // Skip defaults that an older release did not record: the user has not changed them.
        moved.retain(|one| one.before.is_some() || self.world.inventory.written(&one.path).is_some());
        let read = reads(self.world, assessment.index);
        let named = |one: &Moved| read.iter().any(|name| within(&one.path, name) || within(name, &one.path));
        // Reverting can miss a removed key whose name contains a dot, so check that it took effect.
        let taken =
            |one: &Moved, former: &Former| !self::moved(&ledger.inventory, &former.flat).contains(one);
        let differs = |one: &&Moved| match self.former(std::slice::from_ref(*one)) {
            Some(former) if taken(one, &former) => {
                self.differs(assessment, &former).unwrap_or_else(|| named(one))
            }
            _ => named(one),
        };
        let mut causes: Vec<&Moved> = moved.iter().filter(differs).collect();
        // Several values together may cause a change that none of them causes alone.
        if causes.is_empty()
            && self.former(&moved).and_then(|all| self.differs(assessment, &all)) == Some(true)
        {
            causes = moved.iter().filter(|one| named(one)).collect();
        }
        let derived = |one: &Moved| causes.iter().any(|other| self.follows(one, other, ledger));
        causes.iter().filter(|one| !derived(one)).map(|one| one.path.clone()).collect()
    }

    /// Returns whether `change` is a derived default that only changed because `other` did.
    fn follows(&self, one: &Moved, other: &Moved, ledger: &Ledger) -> bool {
        let back = |value: &Moved, with: &Moved| {
            let former = self.former(std::slice::from_ref(with));
            former.is_some_and(|former| !moved(&ledger.inventory, &former.flat).contains(value))
        };
        one != other && back(one, other) && !back(other, one)
    }

    /// Returns whether the step's desired state differs under the reverted inventory, or `None` if
    /// that cannot be determined.
    fn differs(&self, assessment: &Assessment, former: &Former) -> Option<bool> {
        let Some(step) = former.steps.get(&*assessment.id) else { return Some(true) };
        let facts = self.observed.facts.get(&*assessment.host)?;
        let now = self.wanted(&self.world.resources[assessment.index], facts).ok()?;
        match self.wanted(step, facts) {
            Ok(wanted) => Some(wanted != now),
            // The template rejects the old value for this host, so the value matters.
            Err(ResolveError::Render(_)) => Some(true),
            Err(_) => None,
        }
    }

    fn wanted(&self, step: &Resource, facts: &Facts) -> Result<Option<Fields>, ResolveError> {
        let (renderer, secrets) = (&self.world.renderer, self.world.secrets.as_deref());
        let kind = step.resolve(renderer, secrets, facts, self.observed.view.now)?;
        Ok(kind.manage().want())
    }

    /// Returns the cached inventory with `values` reverted, or `None` if it is invalid or the
    /// expansion budget is spent.
    fn former(&self, values: &[Moved]) -> Option<Rc<Former>> {
        let key = format!("{values:?}");
        if let Some(known) = self.tried.borrow().get(&key) {
            return known.clone();
        }
        let spent = self.tried.borrow().len() * self.world.resources.len();
        let former = if spent < STEPS { self.make(values).map(Rc::new) } else { None };
        self.tried.borrow_mut().insert(key, former.clone());
        former
    }

    fn make(&self, values: &[Moved]) -> Option<Former> {
        let values = values.iter().rev().map(|one| (one.path.as_str(), one.before.as_ref()));
        let inventory = self.world.inventory.with(values)?;
        let context = unlock::context(&inventory, self.world.secrets.as_deref());
        let steps = expand(&self.world.playbooks, &context, &self.world.renderer).ok()?;
        let steps = steps.into_iter().map(|step| (step.id.to_string(), step)).collect();
        Some(Former { flat: flat(&inventory), steps })
    }
}

/// Returns whether `path` is `table` or a key or element inside it.
fn within(path: &str, table: &str) -> bool {
    path.strip_prefix(table).is_some_and(|rest| rest.is_empty() || rest.starts_with(['.', '[']))
}

#[cfg(test)]
mod tests {
    use serde_json::Value as Json;

    use super::*;
    use crate::cmd::tests::load;
    use crate::facts::{Identity, Interface};

    fn lab() -> World {
        load(concat!(env!("CARGO_MANIFEST_DIR"), "/inventories/lab.toml").into())
    }

    /// Ledgers store values including defaults, so setting any of them explicitly must change
    /// nothing.
    #[test]
    fn every_value_can_be_written_back() {
        let world = lab();
        let now = world.flat_inventory();
        for (path, text) in &now {
            let value: Json = serde_json::from_str(text).unwrap();
            let same = world.inventory.with([(path.as_str(), Some(&value))]).unwrap();
            assert_eq!(moved(&now, &flat(&same)), [], "{path} = {value}");
        }
    }

    /// Returns the causes reported for step `id` on an empty host that was last applied with
    /// `edits`.
    fn causes(id: &str, edits: &[(&str, Json)]) -> Vec<String> {
        let world = lab();
        let mut ledger = Ledger::new("lab", "salt".into());
        let before = world.inventory.with(edits.iter().map(|(path, value)| (*path, Some(value)))).unwrap();
        ledger.inventory = flat(&before);
        let index = world.resources.iter().position(|resource| resource.id == id).unwrap();
        let host = &*world.resources[index].hosts[0];
        let address = world.hosts.iter().find(|one| one.name == host).unwrap().address.to_string();
        let interfaces = vec![Interface { name: "eth0".into(), addresses: vec![address] }];
        let identity = Identity { interfaces, ..Identity::default() };
        let facts = [(host.to_owned(), Facts { identity, ..Facts::default() })].into();
        let observed = Observed::new(facts, BTreeMap::new(), 1_790_000_000);
        let assessment = world.planner().assess(index, host, &observed).unwrap();
        Blame::new(&world, &observed).causes(&assessment, &ledger)
    }

    #[test]
    fn only_what_makes_the_difference_is_named() {
        let edits = [
            ("postgres.parameters.max_connections", Json::from(77)),
            ("node[1].address", "192.168.15.99".into()),
            ("vip.database", "192.168.15.201".into()),
        ];
        assert_eq!(causes("node1/block:/etc/hosts", &edits), ["node[1].address", "vip.database"]);
        assert_eq!(
            causes("node1/file:/etc/keepalived/keepalived.conf", &edits),
            ["node[1].address", "vip.database"]
        );
        assert_eq!(causes("node1/file:/etc/security/limits.d/60-hacluster.conf", &edits), [""; 0]);
    }

    /// Such a key cannot be reverted, so it is found through the table that the template reads.
    #[test]
    fn a_name_with_a_dot_that_went_is_named_too() {
        let edits = [("postgres.parameters", serde_json::json!({ "pg_stat_statements.max": 7000 }))];
        let world = lab();
        let reads = |one: &&Resource| one.kind.manage().templates().contains(&"patroni/dcs.json.j2");
        let id = &world.resources.iter().find(reads).unwrap().id;
        assert_eq!(causes(id, &edits), ["postgres.parameters.pg_stat_statements.max"]);
    }
}
