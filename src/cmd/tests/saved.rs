//! Tests of saved plans against fake hosts: when a plan becomes stale, and that its file reveals no
//! content.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::PathBuf;

use super::{TestProject, converged_sections, fake_host_with, fake_probers, quiet_ui};
use crate::base::span::line_indices;
use crate::pipeline::snapshot::{PlanSnapshot, SnapshotOptions, take_snapshot};
use crate::pipeline::{ownership, saved};
use crate::plan::{PlanPermissions, Selection};
use crate::project::options::SelectArgs;
use crate::report::error::{Failure, Reason};
use crate::secrets::Secrets;
use crate::transport::tests::fake::FakeConnection;
use crate::workspace::Workspace;

/// Two host names, each with the probe output that differs from that of an up-to-date host.
pub(super) type HostOverrides<'a> = [(&'a str, &'a [(&'a str, &'a str)]); 2];

pub(super) const PACKAGE_GONE: &[(&str, &str)] = &[("packages", "")];
pub(super) const FILE_EDITED: &[(&str, &str)] = &[
    ("hashes", "0000000000000000000000000000000000000000000000000000000000000000  /etc/route"),
    ("contents", "NONCE item 0\nby hand\nNONCE done 0"),
];
const FILE_EDITED_AGAIN: &[(&str, &str)] = &[
    ("hashes", "1111111111111111111111111111111111111111111111111111111111111111  /etc/route"),
    ("contents", "NONCE item 0\nby another hand\nNONCE done 0"),
];

pub(super) struct SavedPlanFixture {
    project: TestProject,
    /// The workspace before any edit. The fake hosts start in the state that this workspace describes.
    pub(super) original: Workspace,
}

impl SavedPlanFixture {
    pub(super) fn new() -> Self {
        let project = TestProject::new().with_secrets();
        let original = project.workspace();
        Self { project, original }
    }

    pub(super) fn path(&self) -> PathBuf {
        self.project.file().with_file_name("plan.json")
    }

    async fn read(
        &self,
        workspace: &mut Workspace,
        hosts: &HostOverrides<'_>,
        options: &SnapshotOptions,
    ) -> Result<PlanSnapshot, Failure> {
        ownership::mark_adopted(workspace, &options.allowed.adopt).unwrap();
        let fakes: Vec<(&str, FakeConnection)> = hosts
            .iter()
            .map(|(name, overrides)| {
                (*name, fake_host_with(&converged_sections(&self.original, name), overrides))
            })
            .collect();
        take_snapshot(workspace, &quiet_ui(), &fake_probers(&fakes), options, &()).await
    }

    /// Saves a plan, like `plan --out`.
    pub(super) async fn save(&self, target: &str, hosts: &HostOverrides<'_>) {
        self.save_allowed(target, PlanPermissions::default(), hosts).await.unwrap();
    }

    pub(super) async fn save_allowed(
        &self,
        target: &str,
        allowed: PlanPermissions,
        hosts: &HostOverrides<'_>,
    ) -> Result<(), Failure> {
        let mut workspace = self.project.workspace();
        let args = SelectArgs { target: vec![target.to_owned()], ..SelectArgs::default() };
        let selection = workspace.select(&args).unwrap();
        let options = SnapshotOptions { selection, allowed, diff: false };
        let snapshot = self.read(&mut workspace, hosts, &options).await?;
        saved::write_plan(&workspace, &snapshot, options.allowed, &self.path()).unwrap();
        Ok(())
    }

    /// Runs the checks of `apply FILE`, and returns the ids of the steps that it would apply.
    pub(super) async fn apply(&self, hosts: &HostOverrides<'_>) -> Result<Vec<String>, String> {
        let stale_message = |failure: Failure| {
            assert_eq!((failure.reason, failure.hints.len()), (Reason::StalePlan, 1));
            self.project.strip_dir(&failure.message)
        };
        let mut workspace = self.project.workspace();
        let saved = saved::read_plan(&self.path()).unwrap();
        saved::check_inputs_unchanged(&workspace, &saved).map_err(stale_message)?;
        let selection = Selection::saved(saved.ids());
        let options = SnapshotOptions { selection, allowed: saved.allowed.clone(), diff: false };
        let snapshot = self.read(&mut workspace, hosts, &options).await.unwrap();
        saved::check_hosts_unchanged(&workspace, &saved, &snapshot).map_err(stale_message)?;
        ownership::check_no_conflicts(snapshot.selected_changes()).map_err(|failure| failure.message)?;
        Ok(snapshot.selected_changes().map(|a| a.id.to_string()).collect())
    }
}

#[tokio::test]
async fn saved_plan_applies_the_saved_steps() {
    let case = SavedPlanFixture::new();
    let hosts = [("n1", FILE_EDITED), ("n2", PACKAGE_GONE)];
    case.save("", &hosts).await;
    let expected = ["n1/file:/etc/route", "n1/unit:router", "n2/package:curl", "n2/command:guarded"];
    let mut done = case.apply(&hosts).await.unwrap();
    done.sort_by_key(|id| expected.iter().position(|other| other == id));
    assert_eq!(done, expected);
    // After a partial apply, only the remaining steps run.
    assert_eq!(case.apply(&[("n1", FILE_EDITED), ("n2", &[])]).await.unwrap(), expected[..2]);
    assert_eq!(case.apply(&[("n1", &[]), ("n2", &[])]).await.unwrap(), Vec::<String>::new());
}

#[tokio::test]
async fn change_to_a_planned_resource_makes_the_plan_stale() {
    let case = SavedPlanFixture::new();
    case.save("", &[("n1", FILE_EDITED), ("n2", &[])]).await;
    let error = case.apply(&[("n1", FILE_EDITED_AGAIN), ("n2", &[])]).await.unwrap_err();
    insta::assert_snapshot!(error, @"the saved plan is stale, so nothing was changed: these resources have changed since the plan was saved: n1/file:/etc/route");
}

#[tokio::test]
async fn unrelated_change_does_not_make_the_plan_stale() {
    let case = SavedPlanFixture::new();
    case.save("n1/file:/etc/route", &[("n1", FILE_EDITED), ("n2", PACKAGE_GONE)]).await;
    let done = case.apply(&[("n1", FILE_EDITED), ("n2", FILE_EDITED_AGAIN)]).await.unwrap();
    assert_eq!(done, ["n1/file:/etc/route"]);
}

#[tokio::test]
async fn new_change_in_a_dependency_makes_the_plan_stale() {
    let case = SavedPlanFixture::new();
    case.save("", &[("n1", FILE_EDITED), ("n2", &[])]).await;
    let both = [FILE_EDITED, PACKAGE_GONE].concat();
    let error = case.apply(&[("n1", &both), ("n2", &[])]).await.unwrap_err();
    assert!(error.contains("n1/file:/etc/route (depends on n1/package:curl, which is excluded)"), "{error}");
}

#[tokio::test]
async fn configuration_change_makes_the_plan_stale_but_a_comment_does_not() {
    let case = SavedPlanFixture::new();
    let hosts = [("n1", FILE_EDITED), ("n2", PACKAGE_GONE)];
    case.save("", &hosts).await;
    case.project.edit("[network]\n", "# the LAN\n[network]   # of the house\n\n");
    assert_eq!(case.apply(&hosts).await.unwrap().len(), 4);
    case.project.edit("gateway = \"10.0.0.1\"", "gateway = \"10.0.0.2\"");
    let template = case.project.file().with_file_name("templates/own/route.j2");
    fs::write(&template, "via {{ network.gateway }}\n").unwrap();
    insta::assert_snapshot!(case.apply(&hosts).await.unwrap_err(), @"the saved plan is stale, so nothing was changed: the configuration has changed since the plan was created: network.gateway (cluster.toml:8), template own/route.j2");
}

#[tokio::test]
async fn different_secrets_make_the_plan_stale() {
    let case = SavedPlanFixture::new();
    let hosts = [("n1", PACKAGE_GONE), ("n2", PACKAGE_GONE)];
    case.save("", &hosts).await;
    let path = case.project.store().path().to_owned();
    fs::remove_file(&path).unwrap();
    let made = Secrets::generate("tiny", 1_790_000_000).unwrap();
    case.project.store().create(&made).unwrap();
    let error = case.apply(&hosts).await.unwrap_err();
    assert_eq!(
        error,
        "the saved plan is stale, so nothing was changed: the plan was created with different secrets"
    );
}

/// The integrity check of a plan file also covers its `--adopt` and `--allow-destroy` permissions.
#[tokio::test]
async fn modified_plan_file_is_rejected() {
    let case = SavedPlanFixture::new();
    case.save("", &[("n1", FILE_EDITED), ("n2", PACKAGE_GONE)]).await;
    let (right, workspace) = (fs::read(case.path()).unwrap(), case.project.workspace());
    let check = |text: &[u8]| {
        fs::write(case.path(), text).unwrap();
        saved::read_plan(&case.path()).and_then(|saved| saved::check_inputs_unchanged(&workspace, &saved))
    };
    // Each line holds one value. The flipped byte moves from line to line.
    for (number, (start, line)) in line_indices(str::from_utf8(&right).unwrap()).enumerate() {
        let at = start + number * 17 % line.len().max(1);
        let mut wrong = right.clone();
        wrong[at] ^= 1;
        assert!(check(&wrong).is_err(), "byte {at} of {}", String::from_utf8_lossy(&right));
    }
    check(&right).unwrap();
    let more = String::from_utf8(right).unwrap().replace("\"destroy\": false", "\"destroy\": true");
    insta::assert_snapshot!(check(more.as_bytes()).unwrap_err().message, @"the saved plan is stale, so nothing was changed: the file was modified or corrupted after it was saved");
}

#[tokio::test]
async fn plan_file_is_private_and_reveals_no_content() {
    let case = SavedPlanFixture::new();
    case.save("", &[("n1", FILE_EDITED), ("n2", PACKAGE_GONE)]).await;
    let text = fs::read_to_string(case.path()).unwrap();
    assert_eq!(fs::metadata(case.path()).unwrap().permissions().mode() & 0o777, 0o600);
    let secrets = case.original.secrets.as_ref().unwrap();
    assert_eq!(secrets.mask().redact(&text), text);
    for content in ["10.0.0.1", "0000000000", "by hand", "password older"] {
        assert!(!text.contains(content), "{content}: {text}");
    }
    // The plan file must not contain a plain hash of a file, because a reader could use the hash to confirm a
    // guess at the content.
    let sections = converged_sections(&case.original, "n1");
    let (_, hash) = sections.iter().find(|(name, _)| *name == "hashes").unwrap();
    assert!(!text.contains(hash.split(' ').next().unwrap()), "{text}");
}

#[tokio::test]
async fn other_files_are_neither_overwritten_nor_read_as_plans() {
    let case = SavedPlanFixture::new();
    let hosts = [("n1", FILE_EDITED), ("n2", PACKAGE_GONE)];
    case.save("", &hosts).await;
    case.save("", &hosts).await;
    let mut workspace = case.project.workspace();
    let snapshot = case.read(&mut workspace, &hosts, &SnapshotOptions::default()).await.unwrap();
    let failure = saved::write_plan(&workspace, &snapshot, PlanPermissions::default(), &case.project.file())
        .unwrap_err();
    assert!(failure.message.starts_with("refusing to overwrite "));
    assert!(failure.message.ends_with(": it is not a saved plan"));
    let refused = |text: &str| {
        fs::write(case.path(), text).unwrap();
        case.project.strip_dir(&saved::read_plan(&case.path()).unwrap_err().message)
    };
    let errors =
        [refused("x"), refused("{}"), refused(r#"{"hacluster_plan":1}"#), refused(r#"{"hacluster_plan":3}"#)];
    insta::assert_snapshot!(errors.join("\n"), @"
    plan.json: not a saved plan
    plan.json: not a saved plan
    plan.json: unsupported saved plan format version 1 (expected 3)
    plan.json: corrupt saved plan: missing field `program`
    ");
}
