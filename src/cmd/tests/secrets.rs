//! Tests of the conditions under which secrets are generated.

use std::collections::BTreeMap;
use std::os::unix::fs::PermissionsExt as _;

use super::{TestProject, quiet_ui};
use crate::facts::Facts;
use crate::plan::ObservedState;
use crate::plan::ledger::Ledger;
use crate::report::error::Reason;
use crate::report::ui::OutputStyle;
use crate::secrets::Secrets;
use crate::secrets::pki::CertificateAuthority;
use crate::secrets::secret::Secret;

fn observed(ledgers: &[(&str, Option<&str>)], unreachable: &[&str]) -> ObservedState {
    let facts = |ledger: Option<&str>| Facts { ledger: ledger.map(str::to_owned), ..Facts::default() };
    let reachable = ledgers.iter().map(|(name, ledger)| ((*name).to_owned(), facts(*ledger))).collect();
    let failed = unreachable
        .iter()
        .map(|name| ((*name).to_owned(), "no route".to_owned().into()))
        .collect::<BTreeMap<_, _>>();
    ObservedState::new(reachable, failed, 1)
}

#[test]
fn secrets_are_generated_once_for_a_new_cluster() {
    let project = TestProject::new();
    let mut workspace = project.workspace();
    workspace.ensure_secrets(&observed(&[("n1", None), ("n2", None)], &[]), &quiet_ui()).unwrap();
    let path = project.store().path().to_owned();
    assert_eq!(std::fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o600);
    assert_eq!(project.store().load().unwrap().as_ref(), workspace.secrets.as_deref());
    // Loading the workspace again finds the same secrets.
    assert_eq!(project.workspace().secrets, workspace.secrets);
}

/// `secrets set` needs an existing secrets file in which to store the missing value.
#[test]
fn init_generates_secrets_even_if_a_provided_one_is_missing() {
    let project = TestProject::new();
    project.edit("[etcd]", "[s3]\nendpoint = \"s3.example.org\"\nbucket = \"cold\"\n\n[etcd]");
    let observed = observed(&[("n1", None), ("n2", None)], &[]);
    let failure = project.workspace().ensure_secrets(&observed, &quiet_ui()).unwrap_err();
    assert!(failure.text(OutputStyle::default()).contains("secrets set s3-access-key"));
    std::fs::remove_file(project.store().path()).unwrap();
    project.workspace().init_secrets(&observed, &quiet_ui()).unwrap();
    assert!(project.store().load().unwrap().is_some());
}

#[test]
fn secrets_are_not_generated_if_others_may_exist() {
    let project = TestProject::new();
    let cases = [
        (observed(&[("n1", Some("{}")), ("n2", None)], &[]), "n1 was set up with it"),
        (observed(&[("n1", None)], &["n2"]), "on unreachable nodes (1 of 2)"),
    ];
    for (observed, why) in cases {
        let failure = project.workspace().ensure_secrets(&observed, &quiet_ui()).unwrap_err();
        assert_eq!(failure.reason, Reason::Secrets);
        assert!(
            failure.message.contains("secrets.toml") && failure.message.contains(why),
            "{}",
            failure.message
        );
    }
    assert!(!project.store().path().to_owned().exists());
}

/// A playbook that needs a password of its own.
const USER: &str = r#"[playbook]
name  = "users"
title = "a user"
on    = "base"

[[step]]
name          = "app"
once          = "first"
postgres_user = { name = "app", password = "postgres-app", attributes = "login", server = { psql = "/bin/psql", port = "5432" } }
"#;

fn with_user(project: &TestProject) {
    std::fs::write(project.file().with_file_name("playbooks/users.toml"), USER).unwrap();
}

#[test]
fn newly_declared_password_is_added_and_others_are_kept() {
    let project = TestProject::new().with_secrets();
    let before = project.workspace().secrets.unwrap();
    with_user(&project);
    let mut workspace = project.workspace();
    workspace.ensure_secrets(&observed(&[("n1", Some("{}")), ("n2", None)], &[]), &quiet_ui()).unwrap();
    let after = project.store().load().unwrap().unwrap();
    assert_eq!(after.get("postgres-app").map(|secret| secret.expose().len()), Some(32));
    assert!(before.iter().all(|(name, value)| after.get(name) == Some(value)));
    assert_eq!(Some(&after), workspace.secrets.as_deref());
    let again = observed(&[("n1", None)], &[]);
    workspace.ensure_secrets(&again, &quiet_ui()).unwrap();
    assert_eq!(Some(after), project.store().load().unwrap());
}

/// Another operator has already created the database user and has its password, so no new password may be
/// generated.
#[test]
fn password_in_use_is_not_regenerated() {
    let project = TestProject::new().with_secrets();
    with_user(&project);
    let mut ledger = Ledger::new("tiny", "salt".into());
    ledger.resources.insert("cluster/postgres_user:app".to_owned(), [("login".into(), "yes".into())].into());
    let text = serde_json::to_string(&ledger).unwrap();
    let seen = observed(&[("n1", None), ("n2", Some(&text))], &[]);
    let failure = project.workspace().ensure_secrets(&seen, &quiet_ui()).unwrap_err();
    assert_eq!(failure.reason, Reason::Secrets);
    let expected =
        "secrets.toml does not contain postgres-app, but n2 was set up with it (cluster/postgres_user:app)";
    assert!(failure.message.ends_with(expected), "{}", failure.message);
    assert_eq!(project.workspace().secrets.unwrap().get("postgres-app"), None);
}

/// A newer release or a new inventory setting may use a secret that was not needed before.
#[test]
fn secret_is_generated_if_an_existing_component_starts_using_it() {
    let project = TestProject::new().with_secrets();
    project.edit("[etcd]", "[redis]\n\n[etcd]");
    let mut ledger = Ledger::new("tiny", "salt".into());
    ledger.resources.insert("n1/file:/etc/redis/redis.conf".to_owned(), [].into());
    let ensured = |ledger: &Ledger| {
        let text = serde_json::to_string(ledger).unwrap();
        project.workspace().ensure_secrets(&observed(&[("n1", Some(&text)), ("n2", None)], &[]), &quiet_ui())
    };
    let mut ledger_with_secret = ledger.clone();
    ledger_with_secret.inventory.insert("redis.password".to_owned(), "\"secret://redis\"".to_owned());
    let refused = ensured(&ledger_with_secret).unwrap_err().message;
    assert!(refused.contains("does not contain redis, but n1 was set up with it"), "{refused}");
    ensured(&ledger).unwrap();
    assert!(project.workspace().secrets.unwrap().get("redis").is_some());
}

/// A host's ledger records the version (generation) of the secrets, which shows that another operator has
/// rotated a secret and applied it.
#[test]
fn stale_secrets_are_rejected_after_any_rotation() {
    let project = TestProject::new().with_secrets();
    let first = project.store().load().unwrap().unwrap();
    let rotated_secrets = first.rotated(&["postgres.replication"]);
    let given = |secrets: &Secrets| {
        let secrets = secrets.generation().map(str::to_owned);
        let ledger = Ledger { secrets, ..Ledger::new("tiny", "salt".into()) };
        let text = serde_json::to_string(&ledger).unwrap();
        observed(&[("n1", None), ("n2", Some(&text))], &[])
    };
    project.workspace().ensure_secrets(&given(&first), &quiet_ui()).unwrap();
    let before = std::fs::read(project.store().path()).unwrap();
    let failure = project.workspace().ensure_secrets(&given(&rotated_secrets), &quiet_ui()).unwrap_err();
    assert_eq!(failure.reason, Reason::Secrets);
    insta::assert_snapshot!(project.strip_dir(&failure.text(OutputStyle::default())), @"
    error: secrets.toml: the local secrets (generation 0) are older than those applied to n2 (generation 1); nothing was changed
    hint: get the latest secrets file with `git pull`, or copy it from the machine that ran the last apply
    hint: if the file or its key is lost, `hacluster secrets recover` rebuilds the secrets from the nodes
    ");
    assert_eq!(std::fs::read(project.store().path()).unwrap(), before);
    // The rotated secrets file and all later versions of it are accepted.
    for newer in [
        rotated_secrets.clone(),
        rotated_secrets.after_rollout().unwrap(),
        rotated_secrets.rotated(&["etcd.root"]),
    ] {
        project.store().replace(&newer).unwrap();
        project.workspace().ensure_secrets(&given(&rotated_secrets), &quiet_ui()).unwrap();
    }
}

/// A secrets file from before the end of a CA rotation is rejected, because it would restore trust in the old
/// CA.
#[test]
fn retired_ca_is_not_trusted_again() {
    let project = TestProject::new().with_secrets();
    let first = project.store().load().unwrap().unwrap();
    let begun = first.with_next_ca(CertificateAuthority::generate("tiny", 1_790_000_000).unwrap());
    let issues = begun.after_rollout().unwrap();
    let drops = issues.after_rollout().unwrap();
    let over = drops.after_rollout().unwrap();
    let stages = [&first, &begun, &issues, &drops, &over];
    for (host_stage, given) in stages.iter().enumerate() {
        let secrets = given.generation().map(str::to_owned);
        let ledger = Ledger { secrets, ..Ledger::new("tiny", "salt".into()) };
        let text = serde_json::to_string(&ledger).unwrap();
        for (file_stage, file) in stages.iter().enumerate() {
            project.store().replace(file).unwrap();
            let seen = observed(&[("n1", Some(&text))], &[]);
            let is_accepted = project.workspace().ensure_secrets(&seen, &quiet_ui()).is_ok();
            assert_eq!(is_accepted, file_stage >= host_stage, "{file_stage} where a host has {host_stage}");
        }
    }
}

/// A misspelt secret name must not cause a new password to be generated.
#[test]
fn unknown_secret_name_is_an_error_with_its_location() {
    let project = TestProject::new().with_secrets();
    with_user(&project);
    let playbook = project.file().with_file_name("playbooks/users.toml");
    std::fs::write(&playbook, USER.replace("postgres-app", "nas-kye")).unwrap();
    project.edit("[etcd]", "[redis]\ntls = false\nport = 6379\npassword = \"secret://nas-kye\"\n\n[etcd]");
    let error_after_storing = |name: &str| {
        let secrets = project.store().load().unwrap().unwrap();
        project.store().replace(&secrets.set(name, Secret::new("a value of some length"))).unwrap();
        let failure =
            project.workspace().ensure_secrets(&observed(&[("n1", None), ("n2", None)], &[]), &quiet_ui());
        project.strip_dir(&failure.unwrap_err().text(OutputStyle::default()))
    };
    let error = error_after_storing("other");
    assert!(error.contains("HAC-E063") && error.contains("secrets set nas-kye"), "{error}");
    let error = error_after_storing("nas-key");
    assert!(
        error.contains("cluster.toml:22") && error.contains("did you mean \"secret://nas-key\"?"),
        "{error}"
    );
    assert!(project.workspace().secrets.unwrap().get("nas-kye").is_none());
}
