//! Tests of `drift-check` against fake hosts.

use std::collections::BTreeMap;

use super::{TestProject, converged_sections, fake_host_with, fake_probers};
use crate::cmd::drift::guards::observe;
use crate::cmd::drift::{assess_drift, exit_status};
use crate::exec::HostResults;
use crate::health;
use crate::plan::Selection;
use crate::report::drift::DriftReport;
use crate::report::error::Exit;
use crate::transport::Prober;
use health::run_in_progress;

async fn check(project: &TestProject, reached: &HostResults<Prober>, trusted: bool) -> DriftReport {
    let workspace = project.workspace();
    let observed = observe(&workspace, reached, trusted, &()).await.unwrap();
    let plan = workspace.planner().plan(&observed).unwrap();
    assess_drift(&workspace, &plan, &observed, &BTreeMap::new(), &Selection::default())
}

fn lines(report: &DriftReport) -> Vec<String> {
    let list = |word: &'static str, list: &[crate::report::drift::DriftFinding]| -> Vec<String> {
        list.iter().map(|f| format!("{word} {} {} ({})", f.id, f.what.join("; "), f.why)).collect()
    };
    let lists = [
        ("drift", &report.drift),
        ("known", &report.known),
        ("pending", &report.pending),
        ("unreadable", &report.unreadable),
    ];
    lists.into_iter().flat_map(|(word, findings)| list(word, findings)).collect()
}

/// A manual edit on a host and an edit of the inventory must be reported differently.
#[tokio::test]
async fn drift_and_pending_changes_are_distinguished() {
    let project = TestProject::new().with_secrets();
    let workspace = project.workspace();
    let same = converged_sections(&workspace, "n2");
    let mode = [("paths", "regular file|0600|root|root|/etc/route"), ("debts", "router.service=restart")];
    let hosts = [
        ("n1", fake_host_with(&converged_sections(&workspace, "n1"), &mode)),
        ("n2", fake_host_with(&same, &[])),
    ];
    let report = check(&project, &fake_probers(&hosts), false).await;
    assert_eq!(exit_status(&report), Exit::Differs);
    insta::assert_snapshot!(lines(&report).join("\n"), @"
    drift n1/file:/etc/route mode is 0600, but was applied as 0640 ()
    pending n1/unit:router.service pending restart (the configuration changed after the service started)
    ");

    let hosts = [
        ("n1", fake_host_with(&converged_sections(&workspace, "n1"), &[])),
        ("n2", fake_host_with(&same, &[])),
    ];
    assert_eq!(exit_status(&check(&project, &fake_probers(&hosts), false).await), Exit::Clean);
    project.edit("gateway = \"10.0.0.1\"", "gateway = \"10.0.0.2\"");
    let report = check(&project, &fake_probers(&hosts), false).await;
    assert_eq!(exit_status(&report), Exit::Pending);
    insta::assert_snapshot!(project.strip_dir(&lines(&report).join("\n")), @"
    pending n2/file:/etc/route content would change (because network.gateway changed (cluster.toml:6))
    pending n1/file:/etc/route content would change (because network.gateway changed (cluster.toml:6))
    ");
}

#[tokio::test]
async fn known_drift_is_accepted_until_it_expires() {
    let project = TestProject::new().with_secrets();
    let workspace = project.workspace();
    let mode = [("paths", "regular file|0600|root|root|/etc/route")];
    let hosts = [
        ("n1", fake_host_with(&converged_sections(&workspace, "n1"), &mode)),
        ("n2", fake_host_with(&converged_sections(&workspace, "n2"), &[])),
    ];
    let entry = |what: &str, until: &str| {
        format!("[[drift.known]]\nresource = \"{what}\"\nreason = \"a trial\"\nuntil = {until}\n\n[etcd]")
    };
    let mut before = "[etcd]".to_owned();
    let mut check_with_entry = async |what: &str, until: &str| {
        let entry = entry(what, until);
        project.edit(&before, &entry);
        before = entry;
        let report = check(&project, &fake_probers(&hosts), false).await;
        let remarks = report.remarks.iter().filter(|remark| remark.contains("known"));
        let remarks = remarks.map(|remark| project.strip_dir(remark)).collect::<Vec<_>>();
        (exit_status(&report), lines(&report).into_iter().chain(remarks).collect::<Vec<_>>().join("\n"))
    };
    let (clean, known) = check_with_entry("/etc/rou*", "2999-12-31").await;
    assert_eq!(clean, Exit::Clean);
    insta::assert_snapshot!(known, @"known n1/file:/etc/route mode is 0600, but was applied as 0640 (until 2999-12-31: a trial)");
    let (counts, over) = check_with_entry("n1/file:/etc/route", "2026-09-20").await;
    assert_eq!(counts, Exit::Differs);
    insta::assert_snapshot!(over, @"drift n1/file:/etc/route mode is 0600, but was applied as 0640 (its drift.known entry expired after 2026-09-20: a trial)");
    let (counts, other) = check_with_entry("n2/file:/etc/route", "2999-12-31").await;
    assert_eq!(counts, Exit::Differs);
    insta::assert_snapshot!(other, @"
    drift n1/file:/etc/route mode is 0600, but was applied as 0640 ()
    No drift matches the drift.known entry n2/file:/etc/route: remove it from cluster.toml:19
    ");
}

#[tokio::test]
async fn check_neither_needs_nor_generates_secrets() {
    let project = TestProject::new().with_secrets();
    let workspace = project.workspace();
    let path = project.store().path().to_owned();
    std::fs::remove_file(&path).unwrap();
    let edited = [("hashes", &*format!("{}  /etc/route", "0".repeat(64)))];
    let hosts = [
        ("n1", fake_host_with(&converged_sections(&workspace, "n1"), &edited)),
        ("n2", fake_host_with(&converged_sections(&workspace, "n2"), &[])),
    ];
    let report = check(&project, &fake_probers(&hosts), false).await;
    insta::assert_snapshot!(lines(&report).join("\n"), @"drift n1/file:/etc/route content was modified ()");
    assert!(report.remarks[0].contains("2 resources could only be compared"), "{:?}", report.remarks);
    assert!(!path.exists());
}

/// Guards are arbitrary shell commands, so they only run on hosts that can block the commands' writes.
#[tokio::test]
async fn guards_run_only_where_a_probe_cannot_write() {
    let project = TestProject::new().with_secrets();
    let workspace = project.workspace();
    let open = || fake_host_with(&converged_sections(&workspace, "n1"), &[]).unprotected();
    let two = fake_host_with(&converged_sections(&workspace, "n2"), &[]);
    let one = open();
    let report = check(&project, &fake_probers(&[("n1", one.clone()), ("n2", two.clone())]), false).await;
    assert_eq!(exit_status(&report), Exit::Unreachable);
    let scripts = one.calls().concat();
    assert_eq!(scripts.matches("test -e /x").count(), 1);
    assert!(scripts.contains("is_read_only() ? confine('test -e /x')"));
    assert_eq!(lines(&report).len(), 1, "{:?}", lines(&report));
    let trusted = check(&project, &fake_probers(&[("n1", open()), ("n2", two)]), true).await;
    assert_eq!(exit_status(&trusted), Exit::Clean);
}

/// A sandboxed guard cannot reach any service, so a failure proves nothing. A success is still reliable.
#[tokio::test]
async fn failure_of_a_confined_guard_is_inconclusive() {
    let project = TestProject::new().with_secrets();
    let findings_for = async |confined: &str, declared: &str| {
        let text = "unless = \"test -e /x\"";
        project.edit_playbook(text, &format!("{text}{declared}"));
        let workspace = project.workspace();
        let hosts = [
            (
                "n1",
                fake_host_with(
                    &converged_sections(&workspace, "n1"),
                    &[("confined", confined), ("checks", "")],
                ),
            ),
            ("n2", fake_host_with(&converged_sections(&workspace, "n2"), &[])),
        ];
        let report = check(&project, &fake_probers(&hosts), false).await;
        project.edit_playbook(&format!("{text}{declared}"), text);
        lines(&report).join("\n")
    };
    let no = "NONCE item 0\nready\nNONCE done 1";
    insta::assert_snapshot!(findings_for(no, "").await, @"unreadable n1/command:guarded  (the step's guard (its read-only check) failed in the sandbox, where it cannot reach any service; pass --trust-guards if the guard needs a service, or set `sandboxed = true` in the step if it does not)");
    insta::assert_snapshot!(findings_for(no, ", sandboxed = true").await, @"drift n1/command:guarded is missing ()");
    insta::assert_snapshot!(findings_for("NONCE item 0\n\nNONCE done 1", ", sandboxed = true").await, @"unreadable n1/command:guarded  (this node cannot run the step's guard (its read-only check) in a sandbox (requires namespaces and setpriv); pass --trust-guards to run it without the sandbox)");
    // `sandboxed = false` is not trusted in a user's playbook, so the guard does not run.
    insta::assert_snapshot!(findings_for("", ", sandboxed = false").await, @"
    unreadable n2/command:guarded  (the guard was not run: pass --trust-guards to run it)
    unreadable n1/command:guarded  (the guard was not run: pass --trust-guards to run it)
    ");
    assert_eq!(findings_for("NONCE item 0\nready\nNONCE done 0", "").await, "");
}

/// Changed runtime settings count as drift even if the ledger is from an older release that did not record
/// them.
#[tokio::test]
async fn unit_running_with_other_settings_is_drift() {
    let project = TestProject::new().with_secrets();
    let asks = "live = [{ command = \"router show\", expect = { port = \"1\" } }]";
    project.edit_playbook("on_change = ", &format!("config_files = [\"/etc/router\"], {asks}, on_change = "));
    let workspace = project.workspace();
    let unit = "Id=router.service\nNames=router.service\nLoadState=loaded\nActiveState=active\nSubState=running\n\
                UnitFileState=enabled\nNeedDaemonReload=no\nStateChangeTimestamp=Mon 2026-09-21 15:00:00 UTC\n\
                DropInPaths=/etc/systemd/system/router.service.d/x.conf\n";
    let drifted = [
        ("asks", "NONCE item 0\n\nNONCE done 0\nNONCE item 1\nport 2\nNONCE done 0"),
        ("units", unit),
        ("changed", "1790003000.1 /etc/router"),
        ("identity", "os=debian\ntime=1790100000"),
    ];
    let unknown = [("asks", "NONCE item 0\n\nNONCE done 0\nNONCE item 1\n\nNONCE done 1")];
    let hosts = [
        ("n1", fake_host_with(&converged_sections(&workspace, "n1"), &drifted)),
        ("n2", fake_host_with(&converged_sections(&workspace, "n2"), &unknown)),
    ];
    let report = check(&project, &fake_probers(&hosts), true).await;
    insta::assert_snapshot!(lines(&report).join("\n"), @"
    drift n1/unit:router has read nothing since /etc/router changed; port is 2, not 1 ()
    drift n1/unit:router overridden by /etc/systemd/system/router.service.d/x.conf, which hacluster does not manage (remove the file with `apply --adopt /etc/systemd/system/router.service.d/x.conf`, or keep it by declaring it in a `file` step)
    unreadable n2/unit:router  (the effective settings are unknown: the query failed with status 1)
    ");
    // Queries from a user's playbook do not run without --trust-guards.
    let quiet = fake_host_with(&converged_sections(&workspace, "n1"), &[]);
    let report = check(&project, &fake_probers(&[("n1", quiet.clone()), hosts[1].clone()]), false).await;
    assert!(!quiet.calls().iter().any(|script| script.contains("router show")));
    assert!(
        lines(&report)[0].contains("from custom playbooks only with --trust-guards"),
        "{:?}",
        lines(&report)
    );
}

#[tokio::test]
async fn run_in_progress_is_reported() {
    let project = TestProject::new().with_secrets();
    let workspace = project.workspace();
    let busy = [("identity", "os=debian\nholder=me on laptop, run r1, process 7")];
    let hosts = [
        ("n1", fake_host_with(&converged_sections(&workspace, "n1"), &[])),
        ("n2", fake_host_with(&converged_sections(&workspace, "n2"), &busy)),
    ];
    let observed = observe(&workspace, &fake_probers(&hosts), false, &()).await.unwrap();
    assert_eq!(run_in_progress(&observed), Some("n2 (me on laptop, run r1, process 7, for 0 s)".to_owned()));
    let status = crate::health::complete_status(&workspace, &observed, Vec::new());
    assert_eq!(status.json()["run_in_progress"], "n2 (me on laptop, run r1, process 7, for 0 s)");
    let text = status.text(crate::report::ui::OutputStyle::default());
    assert!(text.contains("A run is in progress on n2 (me on laptop"), "{text}");
}

#[tokio::test]
async fn a_copied_playbook_is_trusted_only_for_its_unchanged_commands() {
    // Parts of an unsandboxed guard, a health check and a query of the effective settings.
    let commands = ["redis-standby check", "in *PONG", "settings were changed by CONFIG SET"];
    let dir = tempfile::tempdir().unwrap();
    let redis = "[redis]\nhosts = [\"n1\", \"n2\"]\nstandby = true\npersistence = \"1s\"\n";
    std::fs::write(dir.path().join("cluster.toml"), format!("{}{redis}", super::status::INVENTORY)).unwrap();
    std::fs::create_dir(dir.path().join("playbooks")).unwrap();
    for edited in commands {
        let copy = crate::base::builtin::text("playbooks/redis.toml")
            .unwrap()
            .replace(edited, &format!("{edited} x"));
        // The query is in an included template.
        let copy = if edited == commands[2] {
            copy.replace("changed-settings.sh.j2\" %}", "changed-settings.sh.j2\" %} x")
        } else {
            copy
        };
        std::fs::write(dir.path().join("playbooks/redis.toml"), copy).unwrap();
        let (workspace, host) =
            (super::load_workspace(dir.path().join("cluster.toml")), super::fake_host(&[]));
        let probers = fake_probers(&[("n1", host.clone())]);
        crate::cmd::drift::guards::observe(&workspace, &probers, false, &()).await.unwrap();
        for command in commands {
            let has_run = host.calls().iter().any(|script| script.replace("', '", " ").contains(command));
            assert_eq!(has_run, command != edited, "{command:?} after editing {edited:?}");
        }
    }
}
