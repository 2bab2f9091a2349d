//! Tests of the removal of orphaned resources.

use std::collections::BTreeSet;

use serde_json::Map;

use super::*;
use crate::facts::{Fact, Facts, PathFact, PathType, UnitFact, View};
use crate::secrets::Secrets;

fn orphan(spec: Value, orphan_action: OrphanAction) -> Orphan {
    Orphan { kind: kind(spec), reason: "nothing asks for it".into(), action: orphan_action }
}

fn remove_action() -> OrphanAction {
    OrphanAction::Remove { also_removed: BTreeSet::from(["b".to_owned()]) }
}

/// A resolver that has no templates or secrets, so that any resource that needs them fails to
/// resolve.
struct EmptyResolver(Facts);

impl Resolver for EmptyResolver {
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
fn orphan_keeps_the_paths_and_store_of_its_resource() {
    let file = orphan(json!({ "file": { "path": "/a", "template": "a.j2" } }), remove_action());
    assert_eq!((file.paths(), file.desired_state(), file.shared_store()), (vec!["/a"], None, None));
    let manifest = orphan(json!({ "manifest": { "name": "a", "content": "x" } }), remove_action());
    assert_eq!(manifest.shared_store(), Some("Kubernetes"));
}

#[test]
fn orphan_is_not_resolved_unless_it_must_deregister() {
    let resolver = EmptyResolver(Facts::default());
    let mut file = orphan(json!({ "file": { "path": "/a", "template": "a.j2" } }), remove_action());
    file.resolve(&resolver).unwrap();
    let keys =
        ["name", "peer", "client", "metrics", "data", "unit", "cluster", "endpoints", "ca", "identity"];
    let member: Value = keys.iter().map(|key| ((*key).to_owned(), json!("a"))).collect::<Map<_, _>>().into();
    let mut kept = orphan(json!({ "etcd_member": member }), OrphanAction::Keep("data".into()));
    kept.resolve(&resolver).unwrap();
}

#[test]
fn download_is_absent_if_its_path_is_a_directory() {
    let download = kind(json!({ "download": { "path": "/a", "version": "1", "files": [] } }));
    let host_with = |kind: PathType| {
        let path =
            PathFact { kind, mode: "0755".into(), owner: "root".into(), group: "root".into(), target: None };
        Facts {
            paths: std::collections::BTreeMap::from([("/a".to_owned(), Fact::Present(path))]).into(),
            ..Facts::default()
        }
    };
    assert_eq!(
        download.manage().state_to_remove(&host_with(PathType::Directory), &View::default()),
        Some(ActualState::Absent)
    );
    assert_eq!(download.manage().state_to_remove(&host_with(PathType::File), &View::default()), None);
}

/// Removing a unit undoes only the state that the resource requested, such as running or enabled.
#[test]
fn unit_is_absent_once_no_requested_state_remains() {
    let remains = |requested: Value, unit: UnitFact| {
        let mut spec = json!({ "name": "a" });
        spec.as_object_mut().unwrap().extend(requested.as_object().unwrap().clone());
        let units = [("a.service".to_owned(), Fact::Present(unit))].into();
        let host = Facts { units, ..Facts::default() };
        kind(json!({ "unit": spec })).manage().state_to_remove(&host, &View::default())
            != Some(ActualState::Absent)
    };
    let unit = |active: &str, file_state: &str, load: &str| UnitFact {
        active: active.into(),
        file_state: file_state.into(),
        load: load.into(),
        ..UnitFact::default()
    };
    let started = json!({ "state": "started" });
    assert!(remains(started.clone(), unit("active", "disabled", "loaded")));
    assert!(!remains(started.clone(), unit("inactive", "enabled", "loaded")));
    assert!(!remains(started, unit("failed", "disabled", "masked")));
    let enabled = json!({ "enabled": true });
    assert!(remains(enabled.clone(), unit("inactive", "enabled-runtime", "loaded")));
    assert!(!remains(enabled, unit("active", "disabled", "loaded")));
    let masked = json!({ "masked": true });
    assert!(remains(masked.clone(), unit("inactive", "", "masked")));
    assert!(!remains(masked, unit("active", "enabled", "loaded")));
}

#[test]
fn package_is_kept_if_its_removal_would_remove_others() {
    let resource = kind(json!({ "package": { "name": "a" } }));
    let kept = |removed: &[&str]| {
        let removed = Fact::Present(removed.iter().map(|name| (*name).to_owned()).collect());
        let host = Facts { removals: [("a".to_owned(), removed)].into(), ..Facts::default() };
        resource.manage().removal_blocker(&BTreeSet::from(["b".to_owned()]), &host).unwrap()
    };
    assert_eq!(kept(&["a", "b"]), None);
    assert_eq!(kept(&["a", "b", "c"]).as_deref(), Some("its removal would also remove c"));
}
