//! Owns which changed values of the inventory make a resource another than was applied: each
//! is tried as it was. Must not know how they are shown.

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

/// Most steps that are made for trials: a second's work or two. Past them a template's names
/// tell.
const STEPS: usize = 40_000;

/// Values that are named; more are counted.
const NAMED: usize = 4;

/// What the file says now, and what its steps would be with older values.
#[derive(Debug)]
pub(super) struct Blame<'a> {
    world: &'a World,
    observed: &'a Observed,
    flat: Flat,
    tried: RefCell<BTreeMap<String, Option<Rc<Former>>>>,
}

/// The file with a value as it was.
#[derive(Debug)]
struct Former {
    flat: Flat,
    steps: BTreeMap<String, Resource>,
}

impl<'a> Blame<'a> {
    pub(super) fn new(world: &'a World, observed: &'a Observed) -> Self {
        Self { world, observed, flat: world.flat_inventory(), tried: RefCell::default() }
    }

    /// One clause that says why something is to be changed.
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

    /// Paths of the values because of which it is to be another than `ledger` says.
    fn causes(&self, assessment: &Assessment, ledger: &Ledger) -> Vec<String> {
        let mut moved = moved(&ledger.inventory, &self.flat);
        // An older program did not know it, and nobody wrote it: it was never another.
        moved.retain(|one| one.before.is_some() || self.world.inventory.written(&one.path).is_some());
        let read = reads(self.world, assessment.index);
        let named = |one: &Moved| read.iter().any(|name| within(&one.path, name) || within(name, &one.path));
        // A name with a dot that is not written any more may not be found again.
        let taken =
            |one: &Moved, former: &Former| !self::moved(&ledger.inventory, &former.flat).contains(one);
        let differs = |one: &&Moved| match self.former(std::slice::from_ref(*one)) {
            Some(former) if taken(one, &former) => {
                self.differs(assessment, &former).unwrap_or_else(|| named(one))
            }
            _ => named(one),
        };
        let mut causes: Vec<&Moved> = moved.iter().filter(differs).collect();
        // Two values may do together what neither does alone.
        if causes.is_empty()
            && self.former(&moved).and_then(|all| self.differs(assessment, &all)) == Some(true)
        {
            causes = moved.iter().filter(|one| named(one)).collect();
        }
        let derived = |one: &Moved| causes.iter().any(|other| self.follows(one, other, ledger));
        causes.iter().filter(|one| !derived(one)).map(|one| one.path.clone()).collect()
    }

    /// A value that nobody wrote: it moved because the other one did.
    fn follows(&self, one: &Moved, other: &Moved, ledger: &Ledger) -> bool {
        let back = |value: &Moved, with: &Moved| {
            let former = self.former(std::slice::from_ref(with));
            former.is_some_and(|former| !moved(&ledger.inventory, &former.flat).contains(value))
        };
        one != other && back(one, other) && !back(other, one)
    }

    /// Whether its step would be another; `None` where that cannot be told.
    fn differs(&self, assessment: &Assessment, former: &Former) -> Option<bool> {
        let Some(step) = former.steps.get(&*assessment.id) else { return Some(true) };
        let facts = self.observed.facts.get(&*assessment.host)?;
        let now = self.wanted(&self.world.resources[assessment.index], facts).ok()?;
        match self.wanted(step, facts) {
            Ok(wanted) => Some(wanted != now),
            // It says itself that the value does not fit this host.
            Err(ResolveError::Render(_)) => Some(true),
            Err(_) => None,
        }
    }

    fn wanted(&self, step: &Resource, facts: &Facts) -> Result<Option<Fields>, ResolveError> {
        let (renderer, secrets) = (&self.world.renderer, self.world.secrets.as_deref());
        let kind = step.resolve(renderer, secrets, facts, self.observed.view.now)?;
        Ok(kind.manage().want())
    }

    /// The file with these values as they were; `None` where it does not take them.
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

/// `path` is `table`, or stands in it.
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

    /// Ledgers hold values with their defaults: each must read as what it is.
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

    /// What is said of a step on an empty host, whose last apply was with `edits`.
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

    /// It cannot be tried, and its template names the table it was in.
    #[test]
    fn a_name_with_a_dot_that_went_is_named_too() {
        let edits = [("postgres.parameters", serde_json::json!({ "pg_stat_statements.max": 7000 }))];
        let world = lab();
        let reads = |one: &&Resource| one.kind.manage().templates().contains(&"patroni/dcs.json.j2");
        let id = &world.resources.iter().find(reads).unwrap().id;
        assert_eq!(causes(id, &edits), ["postgres.parameters.pg_stat_statements.max"]);
    }
}
