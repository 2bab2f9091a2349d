//! Tests with malicious probe output: terminal escapes, shell syntax and values of the wrong type.
//! Such output must be shown as plain text and must not cause a panic.

use std::collections::BTreeMap;
use std::time::Duration;

use super::{TestProject, converged_sections, fake_host_with, fake_probers, quiet_ui};
use crate::cmd::drift::assess_drift;
use crate::cmd::drift::guards::observe;
use crate::facts::services::etcd::EtcdEndpoint;
use crate::facts::services::patroni::PatroniEndpoint;
use crate::facts::services::probes::ServiceNeeds;
use crate::facts::{Fact, Needs, parse_facts};
use crate::health::build_status;
use crate::pipeline::describe::PlanReportBuilder;
use crate::pipeline::snapshot::{SnapshotOptions, take_snapshot};
use crate::plan::{ObservedState, Selection};
use crate::report::lock;
use crate::report::ui::OutputStyle;

const HOSTILE: &str = "\u{1b}]0;owned\u{7}\u{1b}[2J$(reboot)\u{9b}31m\u{202e}'; rm -rf /;'</script><img src=x onerror=alert(1)>";

/// Malicious probe sections. `X` stands for `HOSTILE`, and `Y` for its JSON-escaped form.
const SECTIONS: [(&str, &str); 17] = [
    (
        "identity",
        "os=X\nos_version=X\ncodename=X\narch=X\nhostname=X\nmachine_id=X\ncpus=99999999999999\nmemory_kib=-1\ntime=18446744073709551615\nheld_since=X\nholder=X\nrunning={\"unit\":\"Y\",\"run\":\"Y\",\"nonce\":\"Y\",\"steps\":[[\"Y\"],[]]}\nfence=X\ncaps=X\naddress=X X/X\ndisk=/ 18446744073709551615 18446744073709551615 1 1\nmount=X X",
    ),
    ("identity", "hostname=h\nrunning={\"unit\":1}\nrunning=[]\ndisk=\ndisk=a b\nmount=/\naddress=\n=\n"),
    ("paths", "regular file|X|X|X|/etc/route"),
    ("paths", "symbolic link|0777|root|root|/etc/route -> X"),
    ("paths", "stat: cannot statx '/etc/route': X"),
    (
        "hashes",
        "\u{1b}[2J\u{1b}[2J\u{1b}[2J\u{1b}[2J\u{1b}[2J\u{1b}[2J\u{1b}[2J\u{1b}[2J\u{1b}[2J\u{1b}[2J\u{1b}[2J\u{1b}[2J\u{1b}[2J\u{1b}[2J\u{1b}[2J\u{1b}[2J  /etc/route",
    ),
    ("packages", "curl|X|X|X"),
    (
        "units",
        "Id=router.service\nNames=X\nLoadState=X\nActiveState=X\nSubState=X\nUnitFileState=X\nNeedDaemonReload=X\nExecMainStartTimestamp=X",
    ),
    ("checks", "NONCE item 0\nX\nNONCE done 99999999999999999999"),
    ("asks", "NONCE item 0\nport X\n/X:1:port X\nNONCE done 0"),
    ("changed", "18446744073709551615.X /etc/router/X"),
    (
        "units",
        "Id=router.service\nNames=router.service\nLoadState=loaded\nActiveState=active\nUnitFileState=enabled\nFragmentPath=X\nDropInPaths=/etc/systemd/system/router.service.d/X\nStateChangeTimestamp=X",
    ),
    ("contents", "NONCE item 0\nX\nX\nNONCE done 0"),
    ("debts", "X=X\nrouter.service=X\n=\n"),
    (
        "ledger",
        "{\"version\":2,\"cluster\":\"Y\",\"salt\":\"Y\",\"resources\":{\"Y\":{\"Y\":\"Y\"},\"n1/file:Y\":{}},\"owned\":{\"Y\":{\"kind\":\"Y\",\"playbook\":\"Y\"},\"n1/file:/Y\":{\"kind\":{\"file\":{\"path\":\"Y\"}},\"playbook\":\"Y\",\"item\":\"Y\"},\"n1/unit:Y\":{\"kind\":7,\"playbook\":\"Y\"}},\"inventory\":{\"network.gateway\":\"Y\",\"Y\":\"Y\"}}",
    ),
    ("ledger", "{\"version\":\"2\",\"resources\":[]}"),
    ("ledger", "X"),
];

fn expand_placeholders(body: &str) -> String {
    // JSON requires control characters to be escaped.
    let json = serde_json::to_string(HOSTILE).unwrap();
    body.replace('X', HOSTILE).replace('Y', json.trim_matches('"'))
}

/// Asserts that `text` contains no character that a terminal would interpret.
fn assert_harmless(text: &str, section: &str) {
    let is_interpreted = |c: char| (c.is_control() && c != '\n' && c != '\t') || c == '\u{202e}';
    assert!(!text.contains(is_interpreted), "{section}: {text:?}");
}

#[tokio::test]
async fn malicious_probe_output_is_shown_as_plain_text() {
    let project = TestProject::new().with_secrets();
    let workspace = project.workspace();
    let other = converged_sections(&workspace, "n2");
    for (section, body) in SECTIONS {
        let body = expand_placeholders(body);
        let hosts = [
            ("n1", fake_host_with(&converged_sections(&workspace, "n1"), &[(section, &body)])),
            ("n2", fake_host_with(&other, &[])),
        ];
        let reached = fake_probers(&hosts);
        let options = SnapshotOptions { diff: true, ..SnapshotOptions::default() };
        let snapshot = take_snapshot(&mut project.workspace(), &quiet_ui(), &reached, &options, &()).await;
        let output = match &snapshot {
            Ok(snapshot) => {
                let report =
                    PlanReportBuilder::new(&workspace, snapshot, true).report(Duration::from_millis(1));
                let page = report.html("now", true).unwrap();
                assert!(!page.contains("<img"), "{section}: {page}");
                assert_harmless(&page, section);
                report.text(OutputStyle::default(), true)
            }
            Err(failure) => failure.text(OutputStyle::default()),
        };
        assert_harmless(&output, section);
        let observed = observe(&workspace, &reached, true, &()).await.unwrap();
        if let Ok(plan) = workspace.planner().plan(&observed) {
            let report = assess_drift(&workspace, &plan, &observed, &BTreeMap::new(), &Selection::default());
            assert_harmless(&report.text(OutputStyle::default()), section);
        }
        for (name, facts) in &observed.facts {
            assert_harmless(
                &lock::text(name, Some(&facts.identity), crate::plan::UnreachableKind::Silent),
                section,
            );
        }
    }
}

/// The responses of Patroni and etcd have values of the wrong type and malicious names.
#[test]
fn malicious_service_responses_are_shown_as_plain_text() {
    let project = TestProject::new();
    let workspace = project.workspace();
    let json = serde_json::to_string(HOSTILE).unwrap();
    let none = || String::new();
    let patroni = PatroniEndpoint { url: none(), ca: none(), data: none() };
    let etcd = EtcdEndpoint::default();
    let needs = Needs {
        services: ServiceNeeds {
            patroni: Some(patroni),
            etcd: [("n1".to_owned(), etcd)].into(),
            ..ServiceNeeds::default()
        },
        ..Needs::default()
    };
    let answers = [
        r#"{"members":[{"name":X,"role":X,"state":X,"timeline":X,"lag":X,"host":X}]}"#,
        r#"{"members":[{"name":1,"role":[],"state":{},"timeline":-1,"lag":1e308},null,7,"x",[],{}]}"#,
        r#"{"members":[{"name":"n1","role":"leader","state":"running","lag":18446744073709551615},{"name":"n1","role":"leader"}],"scope":7,"pause":"X"}"#,
        r#"{"patroni":X,"state":7,"role":null,"pending_restart":X,"timeline":"x"}"#,
        r#"{"ttl":X,"postgresql":{"parameters":[X]}}"#,
        r#"{"health":X}"#,
        r#"{"members":[{"ID":X,"name":X,"peerURLs":[1,X],"isLearner":"x"}],"header":{"member_id":X,"cluster_id":7}}"#,
        r#"{"raftIndex":X,"leader":X,"header":{"member_id":X}}"#,
        r#"{"error":X}"#,
    ];
    for answer in answers {
        let line = answer.replace('X', &json);
        let section = |name: &str| format!("N begin {name}\ndata\n{line}\nN end {name} 0\n");
        let text = ["identity", "debts", "ledger", "etcd:n1", "patroni"].map(section).concat();
        let facts = parse_facts(&text, &needs, "N").unwrap();
        assert!(matches!(facts.services.patroni, Some(Fact::Present(_))), "{line}");
        if let Fact::Present(etcd) = &facts.services.etcd["n1"] {
            let ids = etcd.members.iter().map(|row| &row.id).chain(&etcd.member_id).chain(&etcd.leader_id);
            assert!(ids.into_iter().all(|id| id.parse::<u64>().is_ok()), "{etcd:?}");
        }
        let observed = ObservedState::new([("n1".to_owned(), facts)].into(), BTreeMap::new(), 1);
        let status = build_status(&workspace, &observed);
        assert_harmless(&status.text(OutputStyle::default()), answer);
    }
}
