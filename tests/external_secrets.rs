//! Tests of secrets from a variable, a command or Vault. No test here contacts a host, and Vault is a mock
//! server on the loopback address.

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpListener;
use std::thread::{self, JoinHandle};

use hacluster::inventory;
use hacluster::secrets::{DecryptionPaths, Secrets, SecretsStore};

use super::cli::{CliOutput, TestProject, VALID_INVENTORY, decode_output};

const VALUE: &str = "correct horse's $battery";
const GET: [&str; 2] = ["output", "postgres.app.password"];
const VAULT: &str = "vault = 'secret/data/shop'\nfield = 'password'";

/// Returns a project with a secrets file, in which the password of the user `app` comes from `source`.
fn project(source: &str) -> TestProject {
    let user = "[[postgres.user]]\nname = 'app'\npassword = 'secret://shop'";
    let project = TestProject::new(&format!(
        "{VALID_INVENTORY}{user}\n[[secrets.external]]\nname = 'shop'\n{source}\n"
    ));
    let store = SecretsStore::for_inventory(
        &project.path().join("cluster.toml"),
        Vec::new(),
        DecryptionPaths::default(),
    );
    store.create(&Secrets::generate("cold", 1_790_000_000).unwrap()).unwrap();
    project
}

fn run(project: &TestProject, arguments: &[&str], variables: &[(&str, &str)]) -> CliOutput {
    let mut command = project.command(arguments);
    decode_output(command.env("PATH", "/usr/bin:/bin").envs(variables.iter().copied()).output().unwrap())
}

/// Returns the message with which `plan` stops. The project has no SSH key, so `plan` cannot connect.
fn plan_error(project: &TestProject, variables: &[(&str, &str)]) -> String {
    let output = run(project, &["--json", "plan"], variables);
    let problem: serde_json::Value = serde_json::from_str(output.out.lines().nth(1).unwrap()).unwrap();
    assert_eq!((output.code, &problem["code"]), (1, &"HAC-E245".into()), "{}", output.out);
    assert_eq!(problem["locations"][0]["line"], 34);
    format!("{}\n", problem["message"].as_str().unwrap())
}

/// Starts a server that responds to one request. Returns its URL, and a thread that yields the request.
fn mock_vault(status: u16, body: &str) -> (String, JoinHandle<String>) {
    mock_vault_with_statuses(vec![status], body.to_owned())
}

/// Like `mock_vault`, but responds to one request with each status.
fn mock_vault_with_statuses(statuses: Vec<u16>, body: String) -> (String, JoinHandle<String>) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let respond = move |status: u16| -> String {
        let (mut stream, _) = listener.accept().unwrap();
        let lines = BufReader::new(&stream).lines().map(Result::unwrap);
        let request = lines.take_while(|line| !line.is_empty()).map(|line| line + "\n").collect();
        write!(stream, "HTTP/1.1 {status} X\r\nContent-Length: {}\r\n\r\n{body}", body.len()).unwrap();
        request
    };
    (url, thread::spawn(move || statuses.into_iter().map(respond).collect()))
}

#[test]
fn a_variable_supplies_a_secret_that_cannot_be_changed_in_the_file() {
    let project = project("env = 'SHOP'");
    let with_value = |arguments: &[&str]| run(&project, arguments, &[("SHOP", VALUE)]);
    assert_eq!(with_value(&GET).out, format!("{VALUE}\n"));
    assert_eq!(with_value(&["secrets", "get", "shop"]).out, format!("{VALUE}\n"));
    assert!(project.run(&["secrets", "list"]).out.contains("(from the variable SHOP)"));
    assert_eq!(project.run(&["validate"]).code, 0);
    insta::assert_snapshot!(with_value(&["secrets", "rotate", "shop"]).err, @"
    error: cannot change shop: its value comes from the variable SHOP
    hint: change the value at its source, or remove the secret from [[secrets.external]]
    ");
    assert!(with_value(&["secrets", "set", "shop"]).err.contains("cannot change shop"));
    insta::assert_snapshot!(plan_error(&project, &[]) + &plan_error(&project, &[("SHOP", "")]), @"
    cannot read the secret shop: the variable SHOP is not set
    cannot read the secret shop: the value of the variable SHOP is empty
    ");
    // A command that can work without secrets survives the failure of a source.
    assert_eq!(project.run(&["output"]).code, 0);
}

#[test]
fn a_command_runs_in_the_directory_of_the_inventory_without_a_shell() {
    let project = project("command = ['cat', 'my $file']");
    std::fs::write(project.path().join("my $file"), format!("{VALUE}\n")).unwrap();
    let mut command = project.command(&GET);
    command
        .current_dir("/")
        .env("PATH", "/usr/bin:/bin")
        .env("HACLUSTER_FILE", project.path().join("cluster.toml"));
    assert_eq!(decode_output(command.output().unwrap()).out, format!("{VALUE}\n"));
}

#[test]
fn a_failing_command_is_reported_without_its_output() {
    let commands =
        ["['no-such-program']", "['true']", "['sh', '-c', 'echo hunter2; echo locked >&2; exit 3']"];
    let errors = commands.map(|command| plan_error(&project(&format!("command = {command}")), &[]));
    insta::assert_snapshot!(errors.concat(), @"
    cannot read the secret shop: cannot run `no-such-program`: No such file or directory (os error 2)
    cannot read the secret shop: the value of the command `true` is empty
    cannot read the secret shop: `sh` failed (exit status: 3): locked
    ");
    let project = project("command = ['touch', 'ran']");
    assert_eq!(run(&project, &["validate"], &[]).code, 0);
    assert!(!project.path().join("ran").exists());
}

#[test]
fn both_versions_of_the_key_value_engine_are_read() {
    let project = project(VAULT);
    std::fs::write(project.path().join(".vault-token"), "stored\n").unwrap();
    let fields = serde_json::json!({ "password": VALUE });
    let (url, server) =
        mock_vault(200, &format!(r#"{{"data":{{"data":{fields},"metadata":{{"version":1}}}}}}"#));
    let output = run(&project, &GET, &[("BAO_ADDR", &url), ("BAO_TOKEN", "s.1"), ("BAO_NAMESPACE", "team")]);
    assert_eq!(output.out, format!("{VALUE}\n"), "{}", output.err);
    let request = server.join().unwrap();
    assert!(request.starts_with("GET /v1/secret/data/shop "), "{request}");
    assert!(request.contains("X-Vault-Token: s.1\nX-Vault-Namespace: team\n"), "{request}");

    let (url, server) = mock_vault(200, &format!(r#"{{"data":{fields}}}"#));
    assert_eq!(run(&project, &GET, &[("VAULT_ADDR", &url)]).out, format!("{VALUE}\n"));
    assert!(server.join().unwrap().contains("X-Vault-Token: stored\n"));
}

#[test]
fn a_transient_error_of_vault_is_retried() {
    let body = serde_json::json!({ "data": { "password": VALUE } }).to_string();
    let (url, _) = mock_vault_with_statuses(vec![503, 200], body);
    let output = run(&project(VAULT), &GET, &[("VAULT_ADDR", &url), ("VAULT_TOKEN", "s.1")]);
    assert_eq!(output.out, format!("{VALUE}\n"), "{}", output.err);
}

#[test]
fn the_client_certificate_for_vault_is_loaded() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("https://{}", listener.local_addr().unwrap());
    let variables = [("VAULT_ADDR", &*url), ("VAULT_TOKEN", "s.1"), ("VAULT_CLIENT_CERT", "missing.crt")];
    let error = plan_error(&project(VAULT), &variables);
    assert!(error.contains("client certificate"), "{error}");
}

#[test]
fn vault_errors_name_their_cause() {
    let project = project(VAULT);
    let responses = [
        (307, ""),
        (403, r#"{"errors":["permission denied"]}"#),
        (404, r#"{"errors":[]}"#),
        (503, r#"{"errors":["Vault is sealed"]}"#),
        (200, r#"{"data":{"pass":"hunter2"}}"#),
        (200, r#"{"data":{"password":7}}"#),
        (200, "<html>"),
    ];
    let errors = responses.map(|(status, body)| {
        let (url, _) = mock_vault_with_statuses(vec![status; 3], body.to_owned());
        plan_error(&project, &[("VAULT_ADDR", &url), ("VAULT_TOKEN", "s.1")]).replace(&url, "URL")
    });
    let without_token = plan_error(&project, &[("VAULT_ADDR", &mock_vault(200, "").0)]);
    insta::assert_snapshot!(errors.concat() + &plan_error(&project, &[]) + &without_token, @"
    cannot read the secret shop: URL/v1/secret/data/shop returned HTTP 307 (a standby that does not forward requests; set VAULT_ADDR to the active server)
    cannot read the secret shop: URL/v1/secret/data/shop returned HTTP 403: permission denied (the token is invalid or expired, or its policy does not cover this path)
    cannot read the secret shop: URL/v1/secret/data/shop returned HTTP 404 (no such secret; with version 2 of the key/value engine, the path is MOUNT/data/NAME)
    cannot read the secret shop: URL/v1/secret/data/shop returned HTTP 503: Vault is sealed
    cannot read the secret shop: secret/data/shop has no field `password`; its fields are: pass
    cannot read the secret shop: the field `password` of secret/data/shop is not a string
    cannot read the secret shop: the response of URL/v1/secret/data/shop is not a secret
    cannot read the secret shop: neither VAULT_ADDR nor BAO_ADDR is set
    cannot read the secret shop: there is no token in VAULT_TOKEN, BAO_TOKEN or ~/.vault-token
    ");
}

#[test]
fn invalid_declarations_are_refused() {
    let tables = [
        "name = 'a'",
        "name = 'a'\nenv = 'A'\ncommand = ['b']",
        "name = 'a'\nvault = 'b'",
        "name = 'a'\nenv = 'A'\nfield = 'b'",
        "name = 'a'\ncommand = []",
        "name = 'a'\ncommand = 'pass show a'",
        "name = 'secret://a'\nenv = 'A'",
        "name = 'etcd.root'\nenv = 'A'",
        "name = 'a'\nenv = 'A'\n[[secrets.external]]\nname = 'a'\nenv = 'B'",
    ];
    let errors = tables.map(|table| {
        let text = format!("{VALID_INVENTORY}[[secrets.external]]\n{table}\n");
        inventory::parse("cluster.toml", text.as_bytes()).unwrap_err().to_string()
    });
    insta::assert_snapshot!(errors.join("\n"), @r#"
    cluster.toml:30:8: error[HAC-E244]: the external secret a has no source
    cluster.toml:32:11: error[HAC-E244]: the external secret a has several sources
    cluster.toml:31:9: error[HAC-E244]: the external secret a has no `field`
    cluster.toml:32:9: error[HAC-E244]: the external secret a has a `field`, which applies only to `vault`
    cluster.toml:31:11: error[HAC-E244]: the external secret a has an empty `command`
    cluster.toml:31:11: error[HAC-E012]: `secrets.external[0].command` is "pass show a"; expected a list of the program and its arguments
    cluster.toml:30:8: error[HAC-E244]: "secret://a" is not the name of a secret
    cluster.toml:30:8: error[HAC-E244]: the built-in secret etcd.root cannot be external
    cluster.toml:33:8: error[HAC-E244]: the external secret a is declared twice
    "#);
}
