//! Tests that ledgers record the generation (version) of the secrets, and that a run refuses to
//! apply an older generation.

use std::fs;
use std::process::Command;
use std::sync::Arc;

use super::applies::STEPS;
use super::test_cluster::TestCluster;
use crate::exec::ApplyError;
use crate::plan::ledger::Ledger;
use crate::secrets::Secrets;

fn recorded_generation(lab: &TestCluster, host: &str) -> Option<String> {
    Ledger::parse(lab.read(host, "state/ledger.json").as_deref())?.secrets
}

fn rotate_secrets(lab: &mut TestCluster) -> Secrets {
    let older = Arc::clone(&lab.model.secrets);
    lab.model.secrets = Arc::new(older.rotated(&["postgres.replication"]));
    older.as_ref().clone()
}

#[tokio::test]
async fn ledger_records_the_generation_and_is_not_rewritten_without_changes() {
    let mut lab = TestCluster::new(STEPS);
    lab.run().await.unwrap();
    // Ledgers record no secrets generation until the secrets are first rotated.
    assert_eq!(recorded_generation(&lab, "n1"), None);
    assert!(!lab.read("n1", "state/ledger.json").unwrap().contains("secrets"));
    rotate_secrets(&mut lab);
    fs::remove_file(lab.path("n1", "root/one")).unwrap();
    lab.run().await.unwrap();
    let newest = lab.model.secrets.generation().map(str::to_owned);
    assert_eq!(
        [recorded_generation(&lab, "n1"), recorded_generation(&lab, "n2")],
        [newest.clone(), newest.clone()]
    );
    assert!(lab.plan().await.is_empty());
    let writes = |lab: &TestCluster| {
        let calls = lab.fakes["n1"].calls();
        calls
            .iter()
            .filter(|script| script.contains("hac_write_ledger /var/lib/hacluster/ledger.json"))
            .count()
    };
    let before = writes(&lab);
    assert!(before > 0);
    lab.run().await.unwrap();
    assert_eq!((writes(&lab), recorded_generation(&lab, "n1")), (before, newest));
}

/// The secrets generation is recorded before the first change, because an interrupted run may
/// already have delivered some of the new secrets.
#[tokio::test]
async fn generation_is_recorded_before_the_first_change() {
    let mut lab = TestCluster::new(STEPS);
    rotate_secrets(&mut lab);
    // The connection is lost permanently after three calls: the lock, the probe and the first
    // ledger write.
    lab.configure_host("n1", |fake| fake.disconnect_at(3));
    lab.run().await.unwrap();
    assert_eq!(lab.read("n1", "root/one"), None);
    assert_eq!(recorded_generation(&lab, "n1").as_deref(), lab.model.secrets.generation());
}

/// Two runs probe the hosts. One rotates and applies the secrets while the other waits for
/// confirmation.
#[tokio::test]
async fn outdated_secrets_are_refused_under_the_lock() {
    let mut lab = TestCluster::new(STEPS);
    let older = rotate_secrets(&mut lab);
    let newer = std::mem::replace(&mut lab.model.secrets, Arc::new(older));
    let mut apply = lab.apply().await;
    apply.auto_approve = true;
    let secrets = newer.generation().map(str::to_owned);
    let ledger = Ledger { secrets, ..Ledger::new("tiny", "salt".into()) };
    fs::write(lab.path("n2", "state/ledger.json"), serde_json::to_string(&ledger).unwrap()).unwrap();
    fs::write(lab.path("n2", "state/fence"), "4\n").unwrap();
    let (_sender, stops) = tokio::sync::mpsc::unbounded_channel();
    let result = apply.run_until(stops).await;
    let Err(ApplyError::Outdated(outdated)) = result else { panic!("{result:?}") };
    assert_eq!((outdated.host.as_str(), outdated.host_generation, outdated.local_generation), ("n2", 1, 0));
    assert_eq!((lab.journal().as_str(), lab.read("n1", "root/one")), ("", None));
}

/// The ledger's hashing key must remain only in its own file. Ledger formats up to version 2
/// contain the key, and so do their backup copies.
#[tokio::test]
async fn ledger_key_is_stored_only_in_its_own_file() {
    let lab = TestCluster::new(STEPS);
    lab.run().await.unwrap();
    let (path, key_path) = (lab.path("n1", "state/ledger.json"), lab.path("n1", "state/ledger.key"));
    let key = fs::read_to_string(&key_path).unwrap();
    let key = key.trim();
    let old = fs::read_to_string(&path).unwrap().replacen('{', &format!("{{\"salt\":\"{key}\","), 1);
    fs::write(&path, old.replace("\"version\":3", "\"version\":2")).unwrap();
    fs::remove_file(&key_path).unwrap();
    fs::remove_file(lab.path("n1", "root/one")).unwrap();
    lab.run().await.unwrap();
    let files_with_key =
        Command::new("grep").args(["-rl", key]).arg(lab.path("n1", "state")).output().unwrap();
    assert_eq!(String::from_utf8(files_with_key.stdout).unwrap().trim(), key_path.to_str().unwrap());
    // Hashes that were made with the ledger's key still match.
    let observed = lab.observe().await;
    let ledger = observed.ledger("n1").unwrap();
    let plan = lab.plan().await;
    for file in plan.assessments.iter().filter(|a| a.id.contains("n1/file")) {
        let want = file.desired_fields();
        assert_eq!(ledger.resources[&*file.id], ledger.protect_hashes(&want), "{}", file.id);
    }
}
