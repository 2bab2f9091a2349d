//! Runs the node's script for data backups with real restic, and the agents' SQL with a real PostgreSQL.

use std::process::Command;

use super::mock_server::conda_program;

const ROOT: &str = env!("CARGO_MANIFEST_DIR");
const POSTGRESQL_SHA256: &str = "e764d45ed304b00810b66aed3dda1cabfe81e724455ad91217fcb83fc3f9f5c5";

/// Runs a file of `tests/playbooks/data` in its own namespaces.
fn run_with_modules(arguments: &[&str], variables: &[(&str, &str)]) {
    let output = Command::new("unshare")
        .args(["-mn", "/usr/bin/python3", "-B"])
        .args(arguments)
        .current_dir(format!("{ROOT}/tests/playbooks/data"))
        .env("PYTHONPATH", format!("{ROOT}/node"))
        .envs(variables.iter().copied())
        .output()
        .unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}

#[test]
fn a_store_handles_each_kind_of_loss() {
    run_with_modules(&["cases.py", "Current"], &[]);
}

#[test]
fn a_store_follows_its_model() {
    run_with_modules(
        &["model.py", &std::env::var("HACLUSTER_DATA_SEED").unwrap_or("1".to_owned()), "60"],
        &[],
    );
}

#[test]
fn a_backup_of_an_earlier_release_restores() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().to_str().unwrap();
    let script =
        r#"git archive c5a994d0 templates/data_backup templates/python | tar -xC "$0" --strip-components=2"#;
    assert!(Command::new("sh").args(["-c", script, path]).current_dir(ROOT).status().unwrap().success());
    run_with_modules(&["cases.py", "Released"], &[("HACLUSTER_RELEASED_DATA", path)]);
}

/// `HACLUSTER_UNDO_SEED` and `HACLUSTER_UNDO_ROUNDS` select other random transactions.
#[test]
fn an_undo_restores_exactly_the_rows_of_a_transaction() {
    let program = conda_program("postgresql", "18.6", POSTGRESQL_SHA256);
    run_with_modules(&["undo.py"], &[("HACLUSTER_POSTGRES", program.trim_end_matches("/postgresql"))]);
}

#[test]
fn a_database_with_every_kind_of_object_is_assessed_dumped_and_masked() {
    let program = conda_program("postgresql", "18.6", POSTGRESQL_SHA256);
    run_with_modules(&["database.py"], &[("HACLUSTER_POSTGRES", program.trim_end_matches("/postgresql"))]);
}
