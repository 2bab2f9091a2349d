//! Owns the writing of ledgers: what a run is about to make, before it does, and
//! what it reached, at its end. Must not change anything else.

use std::collections::{BTreeMap, BTreeSet};

use data_encoding::HEXLOWER;
use futures_util::future::join_all;

use super::event::Event;
use super::mutex::lock;
use super::remember::remember;
use super::work::Worker;
use crate::facts::{LEDGER, LEDGER_KEY, STATE};
use crate::ledger::{Ledger, Owned, VERSION};
use crate::plan::{Assessment, Plan};
use crate::resource::{Change, Kind, PRELUDE};
use crate::shell::quote;

/// A ledger is a few kilobytes.
const WRITE_LIMIT: std::time::Duration = std::time::Duration::from_secs(30);

impl Worker<'_> {
    /// Before the first change: what was not there and is now to be made is
    /// hacluster's, and of which secrets it is, also where the run is cut.
    pub(super) async fn claim(&self, deferred: &BTreeMap<usize, String>) {
        let assessed: Vec<Assessment> =
            lock(&self.assessed).values().filter(|a| !deferred.contains_key(&a.index)).cloned().collect();
        let texts = self.texts(|host, ledger| {
            for assessment in assessed.iter().filter(|a| self.concerns(host, a) && a.change.is_work()) {
                if !ledger.owned.contains_key(&*assessment.id)
                    && let Some(owned) = self.owned(assessment)
                {
                    ledger.owned.insert(assessment.id.to_string(), owned);
                }
            }
        });
        self.put(texts, |_| String::new()).await;
    }

    /// After the last change: what is as it should be, and what is no more.
    pub(super) async fn write_ledgers(&self, plan: &Plan) {
        let texts = self.texts(|host, ledger| {
            let mut whole = true;
            for assessment in plan.assessments.iter().filter(|a| self.concerns(host, a)) {
                if assessment.change.is_none() && !matches!(assessment.kind, Kind::Gone(_)) {
                    self.reached(ledger, assessment);
                }
                whole &= !assessment.change.is_work();
            }
            if ledger.cluster == self.cluster {
                let held = self.held(host, plan);
                ledger.resources.retain(|id, _| held.contains(id.as_str()));
                ledger.owned.retain(|id, _| held.contains(id.as_str()));
            }
            if whole {
                ledger.inventory.clone_from(&self.inventory);
            }
        });
        self.put(texts, |host| remember(host, self.planner.resources)).await;
    }

    /// What runs once is known wherever it may run: another one may lead next time.
    fn concerns(&self, host: &str, assessment: &Assessment) -> bool {
        let resource = &self.planner.resources[assessment.index];
        let may = || resource.once.is_some() && resource.hosts.iter().any(|other| other == host);
        assessment.host == host || may()
    }

    fn owned(&self, assessment: &Assessment) -> Option<Owned> {
        let resource = &self.planner.resources[assessment.index];
        Owned::new(resource, &assessment.change, assessment.have.as_ref())
    }

    fn reached(&self, ledger: &mut Ledger, assessment: &Assessment) {
        let want = assessment.want();
        ledger.resources.insert(assessment.id.to_string(), ledger.protect(&want));
        if let Some(newer) = self.owned(assessment) {
            let known = ledger.owned.get(&*assessment.id);
            let owned = known.map_or(newer.clone(), |known| known.renewed(newer));
            ledger.owned.insert(assessment.id.to_string(), owned);
        }
    }

    /// Ids of what is asked for, and of what is not any more and still there.
    fn held<'a>(&'a self, host: &str, plan: &'a Plan) -> BTreeSet<&'a str> {
        let asked = self.planner.resources.iter().filter(|r| !matches!(r.kind, Kind::Gone(_)));
        let there = plan
            .assessments
            .iter()
            .filter(|a| self.concerns(host, a) && a.have.is_some() && !matches!(a.change, Change::Forget(_)));
        asked.map(|r| r.id.as_str()).chain(there.map(|a| a.id.as_str())).collect()
    }

    /// The ledgers that `change` makes other than what lies on their hosts.
    fn texts(&self, change: impl Fn(&str, &mut Ledger)) -> BTreeMap<String, Ledger> {
        let observed = lock(&self.observed);
        let mut texts = BTreeMap::new();
        for (host, facts) in &observed.facts {
            if self.touched.as_ref().is_some_and(|touched| !touched.contains(host)) {
                continue;
            }
            let old = Ledger::of(facts);
            let upgraded = old.clone().map(|old| observed.renames.upgrade_ledger(old));
            let mut ledger = upgraded.unwrap_or_else(|| Ledger::new(&self.cluster, String::new()));
            ledger.version = VERSION;
            if ledger.salt.is_empty() {
                ledger.salt = HEXLOWER.encode(&rand::random::<[u8; 16]>());
            }
            change(host, &mut ledger);
            if ledger == Ledger::new(&ledger.cluster, ledger.salt.clone()) {
                continue;
            }
            // They came of those that the host was given before: else nothing would run.
            let given = self.planner.secrets.and_then(|secrets| secrets.generation());
            ledger.secrets = given.map(str::to_owned).or(ledger.secrets);
            if old.as_ref() != Some(&ledger) {
                texts.insert(host.clone(), ledger);
            }
        }
        texts
    }

    /// `then`: what follows in the same script, by host.
    async fn put(&self, ledgers: BTreeMap<String, Ledger>, then: impl Fn(&str) -> String) {
        join_all(ledgers.iter().map(|(host, ledger)| self.put_one(host, ledger, then(host)))).await;
    }

    async fn put_one(&self, host: &str, ledger: &Ledger, then: String) {
        let Some(connection) = self.links.get(host) else { return };
        // Only under the lock that this run took there.
        let Some(fence) = self.lock.fences.get(host) else { return };
        let script = puts(&self.run, *fence, ledger) + &then;
        let why = match connection.run(&script, WRITE_LIMIT, None).await {
            Ok(output) if output.success() => return,
            Ok(output) => output.complaint(),
            Err(error) => error.to_string(),
        };
        let text = format!("{host}: what was applied could not be written down there: {why}");
        self.sink.event(Event::Note { text });
    }
}

/// The key lies in a file of its own; copies of older ledgers hold it still, so none
/// of them is kept.
pub(super) fn puts(run: &str, fence: u64, ledger: &Ledger) -> String {
    let text = serde_json::to_string(ledger).unwrap_or_default();
    format!(
        "HAC_RUN={}\nread -r hac_fence <{STATE}/fence\n\
         [ \"$hac_fence\" = {fence} ] || {{ echo 'another hacluster run took over' >&2; exit 1; }}\n\
         umask 077\n{PRELUDE}\nhac_keep() {{ :; }}\nset -e\nkey={}\n\
         if ! {{ read -r known <{STATE}/{LEDGER_KEY}; }} 2>/dev/null || [ \"$known\" != \"$key\" ]; then\n\
         printf '%s\\n' \"$key\" >{STATE}/.{LEDGER_KEY}\nsync {STATE}/.{LEDGER_KEY}\n\
         mv -fT {STATE}/.{LEDGER_KEY} {STATE}/{LEDGER_KEY}\nfi\n\
         printf '%s\\n' {} | hac_put {STATE}/{LEDGER} 0600 root root\n\
         for old in {STATE}/previous/*{STATE}/{LEDGER}; do [ ! -e \"$old\" ] || rm -f \"$old\"; done\n",
        quote(run),
        quote(&ledger.salt),
        quote(&text)
    )
}
