//! Tests of the removal of orphaned resources.

use std::collections::BTreeSet;

use serde_json::Map;

use super::*;
use crate::facts::{Fact, Facts, PathFact, PathType, UnitFact, View};
use crate::secrets::Secrets;

fn gone(of: Value, fate: Fate) -> Gone {
    Gone { kind: kind(of), reason: "nothing asks for it".into(), fate }
}

fn removed() -> Fate {
    Fate::Removed { with: BTreeSet::from(["b".to_owned()]) }
}

/// A resolver that has no templates or secrets, so that any resource that needs them fails to
/// resolve.
struct Nothing(Facts);

impl Resolver for Nothing {
    fn template(&self, _: &str) -> Result<String, ResolveError> {
        Err(ResolveError::NoSecrets)
    }

    fn secrets(&self) -> Option<&Secrets> {
        None
    }

    fn facts(&self) -> &Facts {
        &self.0
    }

    fn now(&self) -> u64 {
        0
    }
}

#[test]
fn it_is_where_it_was() {
    let file = gone(json!({ "file": { "path": "/a", "template": "a.j2" } }), removed());
    assert_eq!((file.paths(), file.want(), file.shared_in()), (vec!["/a"], None, None));
    let manifest = gone(json!({ "manifest": { "name": "a", "content": "x" } }), removed());
    assert_eq!(manifest.shared_in(), Some("Kubernetes"));
}

#[test]
fn only_what_says_goodbye_is_filled_in_before_its_end() {
    let nothing = Nothing(Facts::default());
    let mut file = gone(json!({ "file": { "path": "/a", "template": "a.j2" } }), removed());
    file.resolve(&nothing).unwrap();
    let words =
        ["name", "peer", "client", "metrics", "data", "unit", "cluster", "endpoints", "ca", "identity"];
    let member: Value =
        words.iter().map(|word| ((*word).to_owned(), json!("a"))).collect::<Map<_, _>>().into();
    let mut stays = gone(json!({ "etcd_member": member }), Fate::Kept("data".into()));
    stays.resolve(&nothing).unwrap();
}

#[test]
fn a_program_is_gone_where_a_folder_lies() {
    let of = kind(json!({ "download": { "path": "/a", "version": "1", "files": [] } }));
    let is = |kind: PathType| {
        let path =
            PathFact { kind, mode: "0755".into(), owner: "root".into(), group: "root".into(), target: None };
        Facts {
            paths: std::collections::BTreeMap::from([("/a".to_owned(), Fact::Present(path))]).into(),
            ..Facts::default()
        }
    };
    assert_eq!(of.manage().left(&is(PathType::Directory), &View::default()), Some(Have::Absent));
    assert_eq!(of.manage().left(&is(PathType::File), &View::default()), None);
}

/// State that the resource never requested does not need to be undone.
#[test]
fn a_unit_is_gone_where_nothing_is_left_that_was_asked_for() {
    let left = |asked: Value, unit: UnitFact| {
        let mut of = json!({ "name": "a" });
        of.as_object_mut().unwrap().extend(asked.as_object().unwrap().clone());
        let units = [("a.service".to_owned(), Fact::Present(unit))].into();
        let host = Facts { units, ..Facts::default() };
        kind(json!({ "unit": of })).manage().left(&host, &View::default()) != Some(Have::Absent)
    };
    let unit = |active: &str, file_state: &str, load: &str| UnitFact {
        active: active.into(),
        file_state: file_state.into(),
        load: load.into(),
        ..UnitFact::default()
    };
    let started = json!({ "state": "started" });
    assert!(left(started.clone(), unit("active", "disabled", "loaded")));
    assert!(!left(started.clone(), unit("inactive", "enabled", "loaded")));
    assert!(!left(started, unit("failed", "disabled", "masked")));
    let enabled = json!({ "enabled": true });
    assert!(left(enabled.clone(), unit("inactive", "enabled-runtime", "loaded")));
    assert!(!left(enabled, unit("active", "disabled", "loaded")));
    let masked = json!({ "masked": true });
    assert!(left(masked.clone(), unit("inactive", "", "masked")));
    assert!(!left(masked, unit("active", "enabled", "loaded")));
}

#[test]
fn a_package_stays_where_others_would_go_with_it() {
    let of = kind(json!({ "package": { "name": "a" } }));
    let kept = |takes: &[&str]| {
        let takes = Fact::Present(takes.iter().map(|name| (*name).to_owned()).collect());
        let host = Facts { removals: [("a".to_owned(), takes)].into(), ..Facts::default() };
        of.manage().kept_by(&BTreeSet::from(["b".to_owned()]), &host).unwrap()
    };
    assert_eq!(kept(&["a", "b"]), None);
    assert_eq!(kept(&["a", "b", "c"]).as_deref(), Some("its removal would also remove c"));
}
