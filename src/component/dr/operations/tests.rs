//! Tests of the decisions about regions.

use serde_json::{Value, json};

use super::decision::{
    Promotion, PromotionConsent, check_bootstrap, check_demotion, next_epoch, plan_promotion, rejoin_loss,
};
use crate::component::dr::facts::{MemberState, RegionState, Role, SlotState};
use crate::report::error::Reason;

/// Returns a region with one member, whose timelines end at the positions `ends`.
fn region(role: Role, ends: &[u64]) -> RegionState {
    let mut history: Vec<(u64, u64)> = (1..).zip(ends.iter().copied()).collect();
    let (timeline, lsn) = history.pop().unwrap();
    let member = MemberState { timeline, lsn, history, ..MemberState::default() };
    let members = [("node".to_owned(), member)].into();
    RegionState {
        role,
        leader: Some("node".to_owned()),
        members,
        config: json!({}),
        ..RegionState::default()
    }
}

fn streaming(ends: &[u64]) -> RegionState {
    let mut state = region(Role::Standby, ends);
    state.members.get_mut("node").unwrap().is_streaming = true;
    state
}

fn configured(state: RegionState, config: Value) -> RegionState {
    RegionState { config, ..state }
}

fn promoted(role: Role, ends: &[u64]) -> RegionState {
    configured(region(role, ends), json!({ "promotion": { "epoch": 7, "timeline": 1 } }))
}

fn promote(us: &RegionState, eu: &RegionState, consent: &PromotionConsent) -> Result<Promotion, Reason> {
    plan_promotion(("us", us), &[("eu", eu)], consent).map_err(|failure| failure.reason)
}

#[test]
fn a_switch_needs_a_current_standby() {
    let (eu, consent) = (region(Role::Primary, &[1 << 30]), PromotionConsent::default());
    assert_eq!(promote(&streaming(&[1 << 30]), &eu, &consent), Ok(Promotion::Switch(0)));
    assert_eq!(promote(&eu, &eu, &consent), Err(Reason::SplitBrain));
    for us in [
        streaming(&[100]),
        region(Role::Standby, &[1 << 30]),
        configured(streaming(&[1 << 30]), json!({ "pause": true })),
        configured(
            streaming(&[1 << 30]),
            json!({ "standby_cluster": { "recovery_min_apply_delay": "60s" } }),
        ),
        RegionState::default(),
    ] {
        assert_eq!(promote(&us, &eu, &consent), Err(Reason::Unsafe), "{us:?}");
    }
}

#[test]
fn a_takeover_needs_fencing_that_nothing_contradicts() {
    let (us, lost) = (region(Role::Standby, &[100]), RegionState::default());
    let fenced = PromotionConsent { fenced: vec!["eu".to_owned()], ..PromotionConsent::default() };
    assert_eq!(promote(&us, &lost, &fenced), Ok(Promotion::Takeover));
    assert_eq!(promote(&us, &lost, &PromotionConsent::default()), Err(Reason::Unsafe));
    assert_eq!(promote(&streaming(&[100]), &lost, &fenced), Err(Reason::Unsafe));
    assert_eq!(promote(&streaming(&[100]), &region(Role::Primary, &[100]), &fenced), Err(Reason::Unsafe));
}

#[test]
fn a_takeover_loses_reachable_data_only_on_request() {
    let (us, careful) = (region(Role::Fenced, &[100]), PromotionConsent::default());
    let lossy = PromotionConsent { accept_data_loss: true, ..PromotionConsent::default() };
    assert_eq!(promote(&us, &region(Role::Fenced, &[100]), &careful), Ok(Promotion::Takeover));
    for eu in [
        region(Role::Fenced, &[101]),
        region(Role::Standby, &[50, 60]),
        promoted(Role::Fenced, &[100]),
        RegionState { unread: vec!["down".to_owned()], ..region(Role::Fenced, &[100]) },
    ] {
        assert_eq!(promote(&us, &eu, &careful), Err(Reason::Unsafe), "{eu:?}");
        assert_eq!(promote(&us, &eu, &lossy), Ok(Promotion::Takeover));
    }
}

#[test]
fn rejoining_reports_the_wal_after_the_fork() {
    let us = promoted(Role::Primary, &[100, 900]);
    let loss = |ends: &[u64]| rejoin_loss(("eu", &region(Role::Fenced, ends)), ("us", &us));
    assert_eq!(loss(&[100]).unwrap(), None);
    insta::assert_snapshot!(loss(&[130]).unwrap().unwrap(), @"eu has 30 B of WAL that us lacks");
    assert!(loss(&[120, 130]).is_err());
    assert!(loss(&[100, 130]).is_err(), "both regions began a timeline 2 at the same position");
}

#[test]
fn only_the_older_of_two_primaries_can_be_demoted() {
    let (old, new) = (region(Role::Primary, &[130]), promoted(Role::Primary, &[100, 900]));
    assert!(check_demotion(("eu", &old), Some(("us", &new)), false).is_ok());
    assert!(check_demotion(("us", &new), Some(("eu", &old)), false).is_err());
    assert!(check_demotion(("us", &new), None, true).is_err());
}

#[test]
fn a_database_is_created_only_if_no_other_region_can_have_one() {
    let empty = RegionState { role: Role::Empty, has_empty_member: true, ..RegionState::default() };
    let may_apply = |is_primary, us: &RegionState| {
        check_bootstrap(("eu", &empty), is_primary, &[("us", us)], "eu").is_ok()
    };
    assert!(may_apply(true, &empty) && !may_apply(false, &empty));
    for role in [Role::Primary, Role::Standby, Role::Fenced, Role::Unknown] {
        assert!(!may_apply(true, &region(role, &[100])) && !may_apply(false, &region(role, &[100])));
    }
    assert!(may_apply(false, &configured(region(Role::Primary, &[100]), json!({ "slots": { "eu": {} } }))));
}

#[test]
fn two_existing_databases_cannot_be_joined() {
    let (eu, mut us) = (region(Role::Primary, &[100]), region(Role::Standby, &[100]));
    assert!(check_bootstrap(("eu", &eu), true, &[("us", &us)], "eu").is_ok());
    us.members.get_mut("node").unwrap().system_id = "other".to_owned();
    assert!(check_bootstrap(("eu", &eu), true, &[("us", &us)], "eu").is_err());
}

#[test]
fn a_takeover_is_refused_while_wal_arrives_from_an_unlisted_server() {
    let (us, mut eu) = (streaming(&[100]), region(Role::Fenced, &[100]));
    let lossy = PromotionConsent { accept_data_loss: true, ..PromotionConsent::default() };
    assert_eq!(promote(&us, &eu, &lossy), Err(Reason::Unsafe));
    assert_eq!(promote(&region(Role::Standby, &[100]), &streaming(&[100]), &lossy), Err(Reason::Unsafe));
    // A standby with a single upstream address also streams from a fenced region.
    let slot = SlotState { is_streaming: true, ..SlotState::default() };
    eu.members.get_mut("node").unwrap().slots.insert("hacluster_region_us".to_owned(), slot);
    assert_eq!(promote(&us, &eu, &PromotionConsent::default()), Ok(Promotion::Takeover));
}

#[test]
fn a_region_that_only_has_a_slot_must_be_fenced() {
    let slots = json!({ "slots": { "hacluster_region_eu": {}, "hacluster_region_ap_south": {}, "own": {} } });
    let (us, eu) = (configured(region(Role::Standby, &[100]), slots), region(Role::Standby, &[100]));
    assert_eq!(promote(&us, &eu, &PromotionConsent::default()), Err(Reason::Unsafe));
    let fenced = PromotionConsent { fenced: vec!["ap-south".to_owned()], ..PromotionConsent::default() };
    assert_eq!(promote(&us, &eu, &fenced), Ok(Promotion::Takeover));
}

#[test]
fn a_new_epoch_exceeds_the_epoch_of_a_lost_region() {
    let us = RegionState { time: 1000, ..region(Role::Standby, &[100]) };
    let lost = RegionState::default();
    assert_eq!(next_epoch(&us, &[("eu", &lost)]), 1001);
    let us = configured(us, json!({ "promotion": { "epoch": 7, "highest_seen_epoch": 5000 } }));
    assert_eq!(next_epoch(&us, &[("eu", &lost)]), 5001);
}
