//! Tests of processes, replicas, operators' keys, `secrets import` and `patch timer` that need no node.

use std::fs;

use serde_json::{Value, json};

use crate::cli::{TestProject, VALID_INVENTORY};

const WEB: &str = "[docker]\n[[app]]\nname = 'web'\nimage = 'example.org/web:1'\nmemory = '1Gi'\n";

fn apps(tables: &str) -> Value {
    let text = format!("{VALID_INVENTORY}{WEB}{tables}");
    let inventory = hacluster::inventory::parse("cluster.toml", text.as_bytes()).unwrap();
    inventory.context()["computed"]["docker_apps"].clone()
}

fn error(tables: &str) -> String {
    let output = TestProject::new(&format!("{VALID_INVENTORY}{tables}")).run(&["validate"]);
    assert_eq!(output.code, 1, "{}", output.err);
    output.err
}

#[test]
fn a_process_inherits_and_overrides_and_does_not_isolate_its_application() {
    let apps = apps(
        "migrate = ['migrate']\nenv = { A = '1', B = '2' }\nsecrets = { C = 'secret://c', D = 'secret://d' }\n\
         [[app]]\nname = 'tasks'\npart_of = 'web'\nenv = { B = '3', C = '4' }",
    );
    let keys = ["image", "memory", "worker", "migrate", "env", "secrets", "isolated"];
    let (env, secrets) = (json!({ "A": "1", "B": "3", "C": "4" }), json!({ "D": "secret://d" }));
    let expected = json!(["example.org/web:1", "1Gi", true, [], env, secrets, null]);
    assert_eq!(json!(keys.map(|key| &apps[1][key])), expected);
    assert!(apps[0]["isolated"].is_null());
}

#[test]
fn replicas_are_spread_over_the_nodes() {
    let counts = |replicas| {
        let app = apps(&format!("replicas = {replicas}"))[0].clone();
        let nodes = app["nodes"].as_array().unwrap().iter();
        json!(nodes.map(|node| &app["containers"][node["name"].as_str().unwrap()]).collect::<Vec<_>>())
    };
    assert_eq!([1, 2, 3, 7].map(counts), [json!([1]), json!([1, 1]), json!([1, 1, 1]), json!([3, 2, 2])]);
}

#[test]
fn contradictions_are_refused_once() {
    let process = "[[app]]\nname = 'tasks'\npart_of = ";
    for (tables, message) in [
        (format!("{WEB}{process}'wbe'"), "no main application"),
        (format!("{WEB}{process}'tasks'"), "no main application"),
        (format!("{WEB}{process}'web'\nimage = 'example.org/web:2'"), "a process has the image of web"),
        (format!("{WEB}start_timeout = 1\n{process}'web'"), "at least 10 s"),
        (format!("{WEB}replicas = 0"), "at least one replica"),
        (format!("{WEB}replicas = 1\nvolumes = {{ '/data' = 'data' }}"), "must name that node"),
        ("[ssh]\noperator_keys = []".to_owned(), "no operator could log in"),
    ] {
        let error = error(&tables);
        assert_eq!(error.matches(message).count(), 1, "{error}");
    }
}

#[test]
fn an_imported_file_keeps_its_values_and_prints_no_secret() {
    let project = TestProject::new(VALID_INVENTORY);
    let import = |text: &str, more: &[&str]| {
        fs::write(project.path().join(".env"), text).unwrap();
        project.run(&[&["secrets", "import", ".env", "--app", "web"], more].concat())
    };
    let text = "\u{feff}# Site\r\nexport DEBUG=false # no\r\nHOST=example.org\r\nURL=https://${HOST}/a\r\nEMPTY=\r\n\
        SECRET_KEY=a$b$$c#d\r\nQUOTED_PASSWORD='x${HOST}'\r\nPEM=\"one\r\ntwo\"\r\nSMTP=smtp://ann:pw@mail\r\n\
        CONNECTION=Server=db;Pwd=abc\r\nDATABASE_URL=postgres://old\r\nPORT=5000";
    let output = import(text, &[]);
    insta::assert_snapshot!(output.out, @r#"
    [app.env]
    CONNECTION = "secret://web-connection"
    DEBUG = "false"
    EMPTY = ""
    HOST = "example.org"
    PEM = "secret://web-pem"
    QUOTED_PASSWORD = "secret://web-quoted-password"
    SECRET_KEY = "secret://web-secret-key"
    SMTP = "secret://web-smtp"
    URL = "https://example.org/a"
    "#);
    assert!(apps(&output.out).is_array() && import(text, &[]).code == 0);
    let stored =
        |name: &str| project.run(&["secrets", "get", &format!("web-{name}")]).out.trim_end().to_owned();
    assert_eq!(["secret-key", "quoted-password", "pem"].map(stored), ["a$b$$c#d", "x${HOST}", "one\ntwo"]);
    for (text, message) in [
        ("A_TOKEN=first\nSECRET_KEY=hunter2", "--overwrite"),
        ("A=1\nA_TOKEN=\"hunter2", ".env:2"),
        ("A_TOKEN=hunter2${UNSET}", ".env:1"),
    ] {
        let output = import(text, &[]);
        assert!(
            output.code == 1 && output.err.contains(message) && !output.err.contains("hunter2"),
            "{}",
            output.err
        );
    }
    assert_eq!(["secret-key", "a-token"].map(stored), ["a$b$$c#d", ""]);
    assert_eq!(import("SECRET_KEY=hunter2", &["--overwrite"]).code, 0);
    assert_eq!(stored("secret-key"), "hunter2");
}

#[test]
fn a_closed_window_patches_nothing_and_notifies() {
    let project = TestProject::new(VALID_INVENTORY);
    let day =
        (jiff::Timestamp::now() + std::time::Duration::from_hours(72)).strftime("%a 03:00-04:00").to_string();
    let output = project.run(&["patch", "-y", "--window", &day, "--notify", "cat >mail"]);
    let mail = fs::read_to_string(project.path().join("mail")).unwrap();
    assert!(output.code == 1 && mail.contains(&format!("the window {day} is closed")), "{mail}");
}
