//! Rollback of Patroni's dynamic configuration.
//!
//! The previous values are stored in etcd alongside a change until every member is healthy with the
//! new ones.

use serde_json::{Map, Value, json};

use crate::component::patroni::config::{OURS, PatroniConfig};
use crate::component::patroni::dotted::{PARAMETERS, set};
use crate::component::patroni::facts::leads;
use crate::facts::View;
use crate::resource::Script;
use crate::resource::change::{Change, Field};
use crate::resource::way_back::{Cure, Standing, Unproved};

/// Returns the PATCH body that reverts `change`. It is serialized to a string for storage, because
/// Patroni would treat its nulls as deletions.
fn before(change: &Change) -> String {
    let mut body = json!({});
    for Field { name, from, .. } in change.fields() {
        let text = || Value::String(from.clone());
        let value = match name.strip_prefix(PARAMETERS) {
            _ if from.is_empty() => Value::Null,
            Some(_) => text(),
            None => serde_json::from_str(from).unwrap_or_else(|_| text()),
        };
        set(&mut body, name, value);
    }
    body.to_string()
}

/// Returns the stored previous values, if there is an unverified change.
fn kept(view: &View) -> Option<Map<String, Value>> {
    let text = view.services.patroni.config.as_ref()?[OURS]["before"].as_str()?;
    serde_json::from_str(text).ok()
}

/// Returns whether Patroni failed to start PostgreSQL or found it crashed. After a manual restart
/// the state is `restart failed (restarting)`.
fn broken(member: &Value) -> bool {
    member["state"].as_str().is_some_and(|state| state.contains("failed") || state == "crashed")
}

fn standing(view: &View) -> Standing {
    let own = &view.services.patroni.own;
    if own.values().any(broken) {
        return Standing::Broken;
    }
    // While the leader still has the old settings, a running replica that does not stream has an
    // unrelated problem.
    let before = own.values().any(|member| leads(member) && member["pending_restart"] == true);
    let apart = |member: &Value| before && member["state"] == "running";
    if own.iter().any(|(host, member)| !view.services.patroni.well(host) && !apart(member)) {
        return Standing::Starting;
    }
    let all = own.len() >= view.services.patroni.members.len().max(1);
    let owing = own.values().any(|member| member["pending_restart"] == true);
    if all && !owing { Standing::Proved } else { Standing::Open }
}

/// Appends a description such as `max_connections = 100` for each setting in `body`.
fn settings(prefix: &str, body: &Map<String, Value>, into: &mut Vec<String>) {
    for (key, value) in body {
        match value {
            Value::Object(map) if key == "postgresql" || key == "parameters" => settings("", map, into),
            Value::Object(map) => settings(&format!("{prefix}{key}."), map, into),
            Value::Null => into.push(format!("{prefix}{key} (its default)")),
            Value::String(text) => into.push(format!("{prefix}{key} = {text}")),
            other => into.push(format!("{prefix}{key} = {other}")),
        }
    }
}

/// Lists the names and values that a rollback restores.
fn words(body: &Map<String, Value>) -> String {
    let mut all = Vec::new();
    settings("", body, &mut all);
    all.join(", ")
}

impl PatroniConfig {
    /// Adds the previous values to `body`, unless those of an earlier unverified change are still
    /// stored.
    pub(crate) fn marked(body: &mut Value, change: &Change) {
        if change.fields().iter().all(|field| field.name != Self::UNPROVED) {
            body[OURS] = json!({ "before": before(change) });
        }
    }

    /// Returns the PATCH body that marks a change as verified by deleting the previous values.
    pub(crate) fn proved() -> Value {
        json!({ OURS: null })
    }

    /// Describes an unverified change that an earlier run left behind. Returns `None` while members
    /// still have to restart for it.
    pub(crate) fn unproved_words(view: &View) -> Option<String> {
        kept(view).filter(|_| standing(view) != Standing::Open).map(|body| words(&body))
    }

    pub(crate) fn unproved(&self, view: &View) -> Option<Unproved> {
        let mut body = kept(view)?;
        let what = words(&body);
        body.insert(OURS.to_owned(), Value::Null);
        Some(Unproved {
            what,
            standing: standing(view),
            keep: Script::new(self.sends(&Self::proved())),
            take_back: Script::new(self.taken(&Value::Object(body), self.loops())),
        })
    }

    /// Returns a repair if the parameters differ from the desired ones and PostgreSQL has not come
    /// up on some member.
    ///
    /// The previous values are not stored for a rollback, because they are the cause of the
    /// failure.
    pub(crate) fn cure(&self, change: &Change, view: &View) -> Option<Cure> {
        Self::parameters(change).next()?;
        let mut members = view.services.patroni.own.values();
        let may_wait = !members.clone().any(broken);
        let starts = members.any(|member| member["state"] == "starting");
        let script = || Script::new(self.sends(&self.wanted(change)));
        (starts || !may_wait).then(|| Cure { script: script(), may_wait })
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use crate::resource::Manage as _;

    pub(crate) fn config(parameters: &Value) -> PatroniConfig {
        PatroniConfig {
            name: String::new(),
            template: String::new(),
            url: "https://127.0.0.1:8008".to_owned(),
            ca: "ca.crt".to_owned(),
            identity: "client".to_owned(),
            data: "/data".to_owned(),
            bin: "/bin17".to_owned(),
            config: json!({ "loop_wait": 5, "postgresql": { "parameters": parameters } }),
            passwords: vec![crate::secret::Secret::new("word")],
        }
    }

    pub(crate) fn change(rows: &[(&str, &str, &str)]) -> Change {
        let row = |(name, from, to): &(&str, &str, &str)| Field {
            name: (*name).to_owned(),
            from: (*from).to_owned(),
            to: (*to).to_owned(),
        };
        Change::Update(rows.iter().map(row).collect())
    }

    fn view(mark: bool, members: &[Value]) -> View {
        let mut view = View::default();
        let before =
            json!({ "before": r#"{"postgresql":{"parameters":{"huge_pages":null,"work_mem":"4MB"}}}"# });
        view.services.patroni.config = Some(if mark { json!({ OURS: before }) } else { json!({}) });
        for (index, own) in members.iter().enumerate() {
            view.services.patroni.own.insert(format!("node{index}"), own.clone());
        }
        view
    }

    fn member(state: &str, pending: bool) -> Value {
        json!({
            "state": state, "role": "replica", "timeline": 1, "replication_state": "streaming",
            "pending_restart": pending,
        })
    }

    #[test]
    fn what_a_change_takes_away_is_a_request_that_brings_it_back() {
        let change = change(&[
            ("postgresql.parameters.huge_pages", "", "on"),
            ("postgresql.parameters.pg_stat_statements.max", "100", "200"),
            ("postgresql.pg_hba", r#"["local all all peer"]"#, "[]"),
            ("ttl", "20", "30"),
        ]);
        let body = r#"{"postgresql":{"parameters":{"huge_pages":null,"pg_stat_statements.max":"100"},"pg_hba":["local all all peer"]},"ttl":20}"#;
        assert_eq!(before(&change), body);
        let words = words(serde_json::from_str::<Value>(body).unwrap().as_object().unwrap());
        let said = r#"huge_pages (its default), pg_stat_statements.max = 100, pg_hba = ["local all all peer"], ttl = 20"#;
        assert_eq!(words, said);
    }

    #[test]
    fn only_what_members_restart_for_is_marked() {
        let marked = |name: &str| {
            let change = change(&[(name, "", "on")]);
            let script = config(&json!({})).apply(&change);
            script.expose().contains(r#""hacluster":{"before""#)
        };
        assert!(marked("postgresql.parameters.huge_pages"));
        assert!(marked("postgresql.parameters.an_extension.knows"));
        assert!(!marked("postgresql.parameters.work_mem"));
    }

    #[test]
    fn it_is_proved_when_every_member_is_well_and_waits_for_nothing() {
        let unproved = |view: &View| config(&json!({})).unproved(view);
        let (well, waits) = (member("running", false), member("running", true));
        let (starts, dead) = (member("starting", false), member("start failed", false));
        assert_eq!(unproved(&view(false, std::slice::from_ref(&dead))), None);
        let ends = [
            (well.clone(), Standing::Proved),
            (waits.clone(), Standing::Open),
            (starts, Standing::Starting),
            (dead.clone(), Standing::Broken),
        ];
        for (other, standing) in ends {
            let found = unproved(&view(true, &[well.clone(), other])).unwrap();
            assert_eq!(found.standing, standing);
            assert_eq!(found.what, "huge_pages (its default), work_mem = 4MB");
            assert!(found.keep.expose().contains(r#"{"hacluster":null}"#));
            let back = found.take_back.expose();
            assert!(back.contains(r#""huge_pages":null,"work_mem":"4MB""#), "{back}");
        }
        // A plan shows the unverified change, except while a run is about to verify it.
        let shown = |members: &[Value]| PatroniConfig::unproved_words(&view(true, members)).is_some();
        assert!(!shown(&[well.clone(), waits.clone()]) && shown(&[well.clone(), dead]) && shown(&[well]));
    }

    #[test]
    fn who_gets_no_rows_from_a_leader_as_it_was_says_nothing_about_the_change() {
        let mut cut = member("running", false);
        cut["replication_state"] = "".into();
        for (waits, standing) in [(true, Standing::Open), (false, Standing::Starting)] {
            let mut leader = member("running", waits);
            leader["role"] = "primary".into();
            let view = view(true, &[leader, cut.clone()]);
            assert_eq!(config(&json!({})).unproved(&view).unwrap().standing, standing);
        }
    }

    #[test]
    fn members_that_do_not_start_are_cured_before_anything_waits_for_them() {
        let differs = change(&[("postgresql.parameters.huge_pages", "on", "")]);
        let cure = |change: &Change, state: &str| {
            let cure = config(&json!({})).cure(change, &view(false, &[member(state, false)]));
            cure.map(|cure| cure.may_wait)
        };
        for (state, may_wait) in [
            ("start failed", Some(false)),
            ("restart failed (restarting)", Some(false)),
            ("crashed", Some(false)),
            ("starting", Some(true)),
        ] {
            assert_eq!(cure(&differs, state), may_wait, "{state}");
            assert_eq!(cure(&Change::None, state), None);
            assert_eq!(cure(&change(&[("ttl", "20", "30")]), state), None);
        }
        assert_eq!([cure(&differs, "running"), cure(&differs, "creating replica")], [None, None]);
    }
}
