//! Tests of `plan` against fake hosts.

use std::collections::BTreeMap;
use std::time::Duration;

use super::{TestProject, converged_sections, disconnecting_host, fake_host_with, fake_probers, quiet_ui};
use crate::connection::connect::check_single_cluster;
use crate::exec::HostResults;
use crate::facts::services::etcd::EtcdFact;
use crate::facts::services::probes::ServiceFacts;
use crate::facts::{Fact, Facts};
use crate::pipeline::describe::PlanReportBuilder;
use crate::pipeline::snapshot::{PlanSnapshot, SnapshotOptions, reachability_exit, take_snapshot};
use crate::plan::{ObservedState, Unreachable, UnreachableKind};
use crate::project::options::SelectArgs;
use crate::report::error::{Exit, Reason};
use crate::report::plan::PlanReport;
use crate::report::ui::OutputStyle;
use crate::transport::Prober;

/// The probe section of a simulated package installation that removes nothing.
const APT_SIMULATION: (&str, &str) = ("asks", "NONCE item 0\nInst curl\nNONCE done 0");

fn with_diff() -> SnapshotOptions {
    SnapshotOptions { diff: true, ..SnapshotOptions::default() }
}

pub(super) async fn plan(project: &TestProject, reached: &HostResults<Prober>) -> (PlanSnapshot, PlanReport) {
    let mut workspace = project.workspace();
    let snapshot = take_snapshot(&mut workspace, &quiet_ui(), reached, &with_diff(), &()).await.unwrap();
    let report = PlanReportBuilder::new(&workspace, &snapshot, false).report(Duration::from_millis(400));
    (snapshot, report)
}

fn text(project: &TestProject, report: &PlanReport) -> String {
    project.strip_dir(&report.text(OutputStyle::default(), false))
}

#[tokio::test]
async fn a_converged_cluster_has_no_changes() {
    let project = TestProject::new().with_secrets();
    let workspace = project.workspace();
    let hosts = ["n1", "n2"].map(|name| (name, fake_host_with(&converged_sections(&workspace, name), &[])));
    let (snapshot, report) = plan(&project, &fake_probers(&hosts)).await;
    assert!(snapshot.plan.is_empty(), "{report:#?}");
    insta::assert_snapshot!(text(&project, &report), @"
    playbook base comes from playbooks/base.toml.

    No changes. The cluster matches the configuration. (0.4 s, 2 nodes)
    ");
    assert_eq!(reachability_exit(&snapshot.observed), Exit::Clean);
}

#[tokio::test]
async fn each_change_has_a_reason_and_shows_no_secret() {
    let project = TestProject::new().with_secrets();
    let workspace = project.workspace();
    let old = converged_sections(&workspace, "n1");
    let edited = [
        ("paths", "regular file|0600|root|root|/etc/route"),
        ("packages", ""),
        APT_SIMULATION,
        ("hashes", &*format!("{}  /etc/route", "0".repeat(64))),
        ("contents", "NONCE item 0\nvia 10.0.0.1\npassword older\u{1b}[2J\nNONCE done 0"),
    ];
    let hosts = [
        ("n1", fake_host_with(&old, &edited)),
        ("n2", fake_host_with(&converged_sections(&workspace, "n2"), &[])),
    ];
    project.edit("gateway = \"10.0.0.1\"", "gateway = \"10.0.0.2\"");
    let (_, report) = plan(&project, &fake_probers(&hosts)).await;
    let text = text(&project, &report);
    let output: String = report.json().iter().map(ToString::to_string).chain([text.clone()]).collect();
    assert_eq!((workspace.masked(&output) == output, output.contains("older")), (true, false), "{output}");
    insta::assert_snapshot!(text, @r"

    base: what every host has
      ~ file:/etc/route, on n2 (because network.gateway changed (cluster.toml:6))
          @@ -1,2 +1,2 @@
          -via 10.0.0.1
          +via 10.0.0.2
           password (patroni.rest)
      ~ unit:router will restart, on n1, n2 (because file:/etc/route changes)
      + package:curl, on n1 (drift: changed outside hacluster)
      ? command:guarded, on n1 (known after n1/phase:packages)
      ~ file:/etc/route, on n1 (because network.gateway changed (cluster.toml:6); also changed outside hacluster)
          mode: 0600 -> 0640
          @@ -1,2 +1,2 @@
          -via 10.0.0.1
          -password (earlier value)
          \ No newline at end of file
          +via 10.0.0.2
          +password (patroni.rest)

    playbook base comes from playbooks/base.toml.

    Plan: 1 to add, 4 to change, 0 to remove. 1 known after apply. (0.4 s, 2 nodes)
    ");
}

#[tokio::test]
async fn only_the_diffs_of_built_in_scripts_need_verbose() {
    let project = TestProject::new().with_secrets();
    let hosts =
        ["n1", "n2"].map(|name| (name, fake_host_with(&converged_sections(&project.workspace(), name), &[])));
    std::fs::write(project.file().with_file_name("templates/own/route.j2"), "#!/bin/sh\nnew line\n").unwrap();
    let (_, mut report) = plan(&project, &fake_probers(&hosts)).await;
    assert!(text(&project, &report).contains("+new line"), "the user's own script is shown");
    report.actions.iter_mut().for_each(|action| action.is_built_in_script = true);
    let brief = text(&project, &report);
    assert!(!brief.contains("+new line") && brief.contains("--verbose shows them"), "{brief}");
    assert!(report.text(OutputStyle::default(), true).contains("+new line"));
    assert!(report.json().iter().any(|line| line["diff"].to_string().contains("+new line")));
}

#[tokio::test]
async fn unreachable_host_defers_only_its_own_steps() {
    let project = TestProject::new().with_secrets();
    let bare = fake_host_with(&converged_sections(&project.workspace(), "n1"), &[("packages", "")]);
    let (snapshot, report) =
        plan(&project, &fake_probers(&[("n1", bare), ("n2", disconnecting_host())])).await;
    assert_eq!(reachability_exit(&snapshot.observed), Exit::Unreachable);
    insta::assert_snapshot!(text(&project, &report), @r#"

    Impact on the cluster:
      it is unknown whether apt removes packages on n1, because apt's simulation did not finish.

    base: what every host has
      + package:curl, on n1 (drift: changed outside hacluster)
      ? command:guarded, on n1 (known after n1/phase:packages)

    ! n2 is unreachable: 4 steps deferred
        n2: the connection was lost while a script was running: its outcome is unknown, so check the state of the host
        cluster.toml:14: address = "10.0.0.12"

    playbook base comes from playbooks/base.toml.

    Plan: 1 to add, 0 to change, 0 to remove. 1 known after apply. (0.4 s, 1 node)
    "#);
}

#[tokio::test]
async fn a_selection_is_counted_and_the_rest_is_deferred() {
    let project = TestProject::new().with_secrets();
    let mut workspace = project.workspace();
    let bare = |name: &str| {
        fake_host_with(&converged_sections(&project.workspace(), name), &[("packages", ""), APT_SIMULATION])
    };
    let hosts = fake_probers(&[("n1", bare("n1")), ("n2", bare("n2"))]);
    let mut plan_selection = async |target: &str, on: &str, verbose: bool| {
        let words = |word: &str| vec![word.to_owned()];
        let args = SelectArgs { target: words(target), exclude: Vec::new(), on: words(on) };
        let selection = workspace.select(&args).unwrap();
        let options = SnapshotOptions { selection, ..with_diff() };
        let snapshot = take_snapshot(&mut workspace, &quiet_ui(), &hosts, &options, &()).await.unwrap();
        let report =
            PlanReportBuilder::new(&workspace, &snapshot, verbose).report(Duration::from_millis(400));
        let text = project.strip_dir(&report.text(OutputStyle::default(), verbose));
        (text, report.json().pop().unwrap())
    };
    let (text, summary) = plan_selection("package:curl", "n1", true).await;
    insta::assert_snapshot!(text, @"

    base: what every host has
      + package:curl, on n1 (drift: changed outside hacluster)
          installed = yes

    Deferred (not selected):
      n1/command:guarded (not selected with --target)
      n2/package:curl (n2 was not selected with --on)
      n2/command:guarded (n2 was not selected with --on)

    playbook base comes from playbooks/base.toml.

    1 of 4 changes selected (--target package:curl --on n1), 3 deferred.
    Plan: 1 to add, 0 to change, 0 to remove. (0.4 s, 2 nodes)
    ");
    assert_eq!((&summary["selected"], &summary["not_selected"]), (&1.into(), &3.into()));
    insta::assert_snapshot!(plan_selection("unit:router", "", false).await.0, @"
    playbook base comes from playbooks/base.toml.

    0 of 4 changes selected (--target unit:router), 4 deferred.
    No changes. Nothing to do for the selected resources. (0.4 s, 2 nodes)
    ");
    assert!(
        plan_selection("", "", true).await.0.contains("\nPlan: 2 to add"),
        "empty variables select nothing"
    );
}

#[tokio::test]
async fn quiet_plan_prints_the_summary_and_ends_with_refusals() {
    let project = TestProject::new().with_secrets();
    let converged = converged_sections(&project.workspace(), "n1");
    let outputs = async |other: &[(&str, &str)]| {
        let hosts = [("n1", fake_host_with(&converged, other))];
        let (_, report) = plan(&project, &fake_probers(&hosts)).await;
        (crate::cmd::plan::text(&quiet_ui(), &report), text(&project, &report))
    };
    assert_eq!(outputs(&[]).await.0, "");
    let (quiet, full) = outputs(&[("packages", ""), ("identity", "os=debian\nhostname=h\ntime=1000")]).await;
    for (output, lines) in [(&quiet, 2..3), (&full, 5..99)] {
        let last = output.lines().last().unwrap();
        assert!(last.starts_with("Apply is blocked: n1: the clock is "), "{output}");
        assert!(lines.contains(&output.lines().count()), "{output}");
    }
    assert!(quiet.starts_with("Plan: 1 to add, 0 to change, 0 to remove."), "{quiet}");
}

#[tokio::test]
async fn plan_fails_if_all_hosts_are_unreachable() {
    let project = TestProject::new().with_secrets();
    let mut workspace = project.workspace();
    let unreachable = fake_probers(&[("n1", disconnecting_host()), ("n2", disconnecting_host())]);
    let failure =
        take_snapshot(&mut workspace, &quiet_ui(), &unreachable, &with_diff(), &()).await.unwrap_err();
    assert_eq!((failure.exit(), failure.hints.len()), (Exit::Unreachable, 1));
    let lines = ["cluster.toml:10: address", "cluster.toml:14: address"];
    assert!(lines.iter().all(|line| failure.hints[0].contains(line)), "{failure:?}");
}

#[tokio::test]
async fn untrusted_host_is_distinguished_from_an_unreachable_one() {
    let project = TestProject::new().with_secrets();
    let changed_key =
        Unreachable { kind: UnreachableKind::Untrusted, why: "n2: its key has changed\ntrust it".to_owned() };
    let with_untrusted = |ok: HostResults<Prober>, names: &[&str]| HostResults {
        failed: names.iter().map(|name| ((*name).to_owned(), changed_key.clone())).collect(),
        ..ok
    };
    let converged = converged_sections(&project.workspace(), "n1");
    let (snapshot, report) =
        plan(&project, &with_untrusted(fake_probers(&[("n1", fake_host_with(&converged, &[]))]), &["n2"]))
            .await;
    assert_eq!(reachability_exit(&snapshot.observed), Exit::Unreachable);
    insta::assert_snapshot!(text(&project, &report), @"

    ! n2 presents an untrusted host key: 4 steps deferred
        n2: its key has changed
        trust it

    playbook base comes from playbooks/base.toml.

    No changes. Nothing to do on the reachable nodes. (0.4 s, 1 node)
    ");
    let mut workspace = project.workspace();
    let none = with_untrusted(fake_probers(&[]), &["n1", "n2"]);
    let failure = take_snapshot(&mut workspace, &quiet_ui(), &none, &with_diff(), &()).await.unwrap_err();
    assert_eq!((failure.exit(), failure.reason), (Exit::Unreachable, Reason::HostKey));
    assert_eq!(failure.message, "no usable host: 2 of 2 present an untrusted host key");
}

#[test]
fn a_ledger_of_a_later_release_is_refused() {
    let observed = |ledger: &str| {
        let facts = Facts { ledger: Some(ledger.to_owned()), ..Facts::default() };
        ObservedState::new([("n1".to_owned(), facts)].into(), BTreeMap::new(), 1)
    };
    check_single_cluster(&observed(r#"{"version":3,"cluster":"cold"}"#)).unwrap();
    let failure = check_single_cluster(&observed(r#"{"version":4,"layout":"unknown"}"#)).unwrap_err();
    assert_eq!(failure.reason, Reason::NewerFormat);
}

/// A plan is refused during a split brain, because any change would lose the data of one side.
#[test]
fn split_brain_is_refused() {
    let member = |id: &str| EtcdFact { cluster_id: Some(id.to_owned()), ..EtcdFact::default() };
    let host = |name: &str, id| {
        let etcd = [(name.to_owned(), Fact::Present(member(id)))].into();
        (
            name.to_owned(),
            Facts { services: ServiceFacts { etcd, ..ServiceFacts::default() }, ..Facts::default() },
        )
    };
    let view = |other| ObservedState::new([host("n1", "171"), host("n2", other)].into(), BTreeMap::new(), 1);
    check_single_cluster(&view("171")).unwrap();
    let failure = check_single_cluster(&view("9")).unwrap_err();
    assert_eq!((failure.exit(), failure.reason), (Exit::Error, Reason::SplitBrain));
    assert_eq!(
        failure.hints[0],
        "2 separate etcd clusters are running (listed by cluster ID): 9 on n2; ab on n1"
    );
}

#[tokio::test]
async fn the_plan_has_a_row_for_each_failure_domain() {
    let project = TestProject::new().with_secrets();
    project.edit("name = \"n1\"", "name = \"n1\"\nhypervisor = \"pve1\"");
    let workspace = project.workspace();
    let hosts = ["n1", "n2"].map(|name| (name, fake_host_with(&converged_sections(&workspace, name), &[])));
    let (snapshot, report) = plan(&project, &fake_probers(&hosts)).await;
    assert!(snapshot.plan.is_empty());
    assert!(text(&project, &report).contains("\nhypervisor pve1  n1  "));
    assert!(report.json().iter().any(|line| line["type"] == "domain_loss" && line["name"] == "pve1"));
}
