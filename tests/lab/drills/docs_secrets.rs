//! Runs docs/guides/secrets.md as printed, including both ways to recover from a lost control machine.

use std::fs;

use crate::command::{Result, TimedCommand, ensure};
use crate::fixture::StartState;
use crate::lab::seconds;
use crate::operator_dir::read;
use crate::page::{DocPage, printed_word};
use crate::runner::Drill;
use crate::sql::SqlClient;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[Drill {
    name: "docs-secrets",
    cases: &[],
    tier: Tier::Full,
    start_state: StartState::Applied,
    modifies_hosts: true,
    expected: "every command works as printed; the application keeps its password through a recovery",
    run: |stage| stage.as_second_operator(secrets_page),
}];

const EXAMPLE_AGE_KEY: &str = "age1q93ev2v8xfkw20e4acmt0zh6l07x0gy0z9yyf74af7pgyvsjn57qf2u9mf";
const EXAMPLE_SSH_KEY: &str = "AAAAC3NzaC1lZDI1NTE5AAAAIDMKZAtemg6iRDf97WnnUHWeY2Q+MymtVVtSJqsVPb5c";
const NO_RECIPIENTS: &str = "[secrets]\nrecipients = []                   # kept in secrets.toml\n";

fn secrets_page(stage: &mut Stage) -> Result<String> {
    stage.workdir.edit("[timescaledb]", super::secrets_recover::APPLICATION)?;
    stage.expect(0, &["apply", "--auto-approve"])?;
    let mut page = DocPage::read("docs/guides/secrets.md")?;
    let lost_key = encrypt(stage, &mut page)?;
    change_passwords(stage, &mut page)?;
    let password = application_password(stage)?;
    page.run(stage, "hacluster secrets rotate authority")?;
    replace_ca(stage, &mut page, &password)?;
    let lost_key = use_recovery_key(stage, &mut page, &lost_key)?;
    recover_from_hosts(stage, &mut page, &lost_key, &password)?;
    page.finish()
}

/// Replaces the operator's key, which decrypts the secrets. The lab's key still logs in.
fn generate_ssh_key(stage: &Stage) -> Result {
    let script =
        "mkdir -p .ssh && rm -f .ssh/id_ed25519* && ssh-keygen -q -t ed25519 -N '' -f .ssh/id_ed25519";
    TimedCommand::new(seconds(10), ["sh", "-c", script])
        .dir(&stage.workdir.path("home"))
        .run()?
        .ok()
        .map(drop)
}

/// Encrypts the secrets as the guide describes, and returns the operator's public key.
fn encrypt(stage: &mut Stage, page: &mut DocPage) -> Result<String> {
    generate_ssh_key(stage)?;
    let recovery = printed_word(&page.run(stage, "age-keygen")?, "age1")?;
    let own = printed_word(&page.run(stage, "cat ~/.ssh")?, "AAAA")?;
    page.substitute(EXAMPLE_AGE_KEY, &recovery)?;
    page.substitute(EXAMPLE_SSH_KEY, &own)?;
    stage.workdir.edit(NO_RECIPIENTS, &page.toml_block("[secrets]")?)?;
    page.run(stage, "hacluster secrets init")?;
    ensure!(!stage.workdir.path("secrets.toml").exists(), "secrets.toml was not deleted");
    page.run(stage, "hacluster secrets rekey")?;
    Ok(own)
}

fn application_password(stage: &Stage) -> Result<String> {
    let call = stage.workdir.hacluster(&stage.lab, seconds(30), &["secrets", "get", "postgres-app"]);
    Ok(call.run()?.ok()?.stdout.trim().to_owned())
}

fn change_passwords(stage: &mut Stage, page: &mut DocPage) -> Result {
    page.run(stage, "hacluster secrets list")?;
    let before = page.run(stage, "hacluster secrets get")?.stdout;
    page.run(stage, "openssl rand")?;
    page.run(stage, "hacluster secrets rotate postgres-app")?;
    page.run_typing(stage, "hacluster apply", &["yes"])?;
    ensure!(application_password(stage)? != before.trim(), "postgres-app was not rotated");
    page.run(stage, "hacluster secrets rotate etcd.root")?;
    page.run_typing(stage, "hacluster apply", &["yes"])?;
    stage.expect_converged().map(drop)
}

/// Runs the three applies that replace the CA. The application must then connect with the `ca.crt`
/// from the first apply.
fn replace_ca(stage: &mut Stage, page: &mut DocPage, password: &str) -> Result {
    page.run_typing(stage, "hacluster apply", &["yes"])?;
    page.run(stage, "hacluster exec")?;
    page.run_typing(stage, "hacluster apply", &["yes"])?;
    page.run_typing(stage, "hacluster apply", &["yes"])?;
    stage.expect_converged()?;
    let passwords = stage.workdir.write("pgpass-app", &format!("*:*:*:app:{password}\n"))?;
    SqlClient::new(stage.lab.clone(), "app", "app", stage.workdir.path("ca.crt"), passwords)
        .run("select 1")
        .map(drop)
}

/// Recovers access with the recovery key, and returns the operator's new public key.
fn use_recovery_key(stage: &mut Stage, page: &mut DocPage, lost_key: &str) -> Result<String> {
    generate_ssh_key(stage)?;
    let known_hosts = stage.lab.cache.join("known_hosts");
    stage.workdir.edit(&format!("known_hosts = \"{}\"\n", known_hosts.display()), "")?;
    page.run_typing(stage, "hacluster hosts trust", &["yes"; 4])?;
    let own = printed_word(&page.run(stage, "cat ~/.ssh")?, "AAAA")?;
    stage.expect(0, &["status"])?;
    stage.workdir.edit(lost_key, &own)?;
    page.run(stage, "hacluster --identity")?;
    let planned = page.run(stage, "hacluster plan")?;
    ensure!(planned.stdout.contains("No changes"), "{}", planned.describe());
    Ok(own)
}

fn recover_from_hosts(stage: &mut Stage, page: &mut DocPage, lost_key: &str, password: &str) -> Result {
    generate_ssh_key(stage)?;
    fs::remove_file(stage.workdir.path("home/recovery-key.txt")).map_err(|error| error.to_string())?;
    let unreadable = read(&stage.workdir.path("secrets.age"))?;
    let refused = stage.expect(1, &["plan"])?;
    ensure!(refused.stderr.contains("hacluster secrets recover"), "{}", refused.describe());
    // If the operator's key is not a recipient yet, the error message includes the public key to
    // add.
    let own = printed_word(&stage.expect(1, &["secrets", "recover"])?, "AAAA")?;
    stage.workdir.edit(lost_key, &own)?;
    let recovered = page.run(stage, "hacluster secrets recover")?;
    let copy = printed_word(&recovered, "secrets.replaced/")?;
    ensure!(read(&stage.workdir.path(&copy))? == unreadable, "{copy} is not the previous file");
    stage.workdir.write("app-password.txt", &format!("{password}\n"))?;
    page.run(stage, "cat app-password.txt")?;
    replace_ca(stage, page, password)
}
