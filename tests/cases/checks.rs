//! Tests of declared checks, and of the way in which a probe runs its jobs.

use std::fs;
use std::io::{Read as _, Write as _};
use std::net::TcpListener;
use std::process::Command;

use hacluster::facts::{Check, Fact, Facts, Needs, parse_facts, probe_program};

fn read(text: &str) -> Result<Check, String> {
    let value: toml::Value = text.parse().unwrap();
    value.try_into().map_err(|error: toml::de::Error| error.message().to_owned())
}

fn probe(needs: &Needs) -> Facts {
    let output = Command::new("perl").args(["-e", &probe_program(needs, "b7c1e0", 10)]).output().unwrap();
    parse_facts(&String::from_utf8_lossy(&output.stdout), needs, "b7c1e0").unwrap()
}

/// Starts a server that responds with the status in the path, and keeps its connections open. Returns its port.
fn start_server() -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    std::thread::spawn(move || {
        let mut clients = Vec::new();
        for mut client in listener.incoming().map(Result::unwrap) {
            let mut request = [0; 1024];
            let _ = client.read(&mut request);
            if let Ok(status) = String::from_utf8_lossy(&request[5..8]).parse::<u16>() {
                let _ = write!(client, "HTTP/1.1 {status} X\r\nContent-Length: 2\r\n\r\nok");
            }
            clients.push(client);
        }
    });
    port
}

const CONDITIONS: [(&str, bool); 25] = [
    (r#"{ file = "DIR/it's $a" }"#, true),
    (r#"{ file = "DIR/none" }"#, false),
    (r#"{ file = "DIR/it's $a", matches = '(?i)^TWO\s+\d$' }"#, true),
    (r#"{ file = "DIR/it's $a", matches = "^wo" }"#, false),
    (r#"{ file = "DIR", matches = "." }"#, false),
    (r#"{ file = "DIR/it's $a", same_as = "DIR/copy" }"#, true),
    (r#"{ file = "DIR/copy", same_as = "/etc/passwd" }"#, false),
    (r#"{ file = "DIR/copy", same_as = "DIR/none" }"#, false),
    (r#"{ address = "127.0.0.1" }"#, true),
    (r#"{ address = "27.0.0.1" }"#, false),
    ("{ listening = OPEN }", true),
    ("{ listening = CLOSED }", false),
    (r#"{ tcp = "127.0.0.1:OPEN" }"#, true),
    (r#"{ tcp = "127.0.0.1:CLOSED" }"#, false),
    (r#"{ http = "http://127.0.0.1:OPEN/200", timeout = 9 }"#, true),
    (r#"{ http = "http://127.0.0.1:OPEN/302", timeout = 9 }"#, true),
    (r#"{ http = "http://127.0.0.1:OPEN/503" }"#, false),
    (r#"{ http = "http://127.0.0.1:CLOSED" }"#, false),
    (r#"{ unit = "no-such.service" }"#, false),
    (r#"{ query = "select true", port = CLOSED }"#, false),
    (r#"{ not = { not = "exit 3" } }"#, false),
    (r#"{ not = { file = "DIR/copy", matches = "three" } }"#, true),
    (r#"{ all = ["exit 0 # a comment", "false"] }"#, false),
    (r#"{ any = ["true", { all = ["false", "false"] }] }"#, true),
    (r#"{ all = ["false", { any = ["true", "true"] }] }"#, false),
];

#[test]
fn the_probe_and_the_shell_agree_on_every_condition() {
    let dir = tempfile::tempdir().unwrap();
    for name in ["it's $a", "copy"] {
        fs::write(dir.path().join(name), "one\ntwo 2\n").unwrap();
    }
    // A bound socket reserves its port without listening.
    let closed = tokio::net::TcpSocket::new_v4().unwrap();
    closed.bind("127.0.0.1:0".parse().unwrap()).unwrap();
    let [open, closed_port] =
        [start_server(), closed.local_addr().unwrap().port()].map(|port| port.to_string());
    for (text, holds) in CONDITIONS {
        let text = text.replace("OPEN", &open).replace("CLOSED", &closed_port);
        let (check, mut needs) =
            (read(&text.replace("DIR", dir.path().to_str().unwrap())).unwrap(), Needs::default());
        needs.add_check(&check);
        let by_probe = *probe(&needs).checks[&*check].present().unwrap() == 0;
        let by_shell = Command::new("sh").args(["-c", &check]).output().unwrap().status.success();
        assert_eq!((by_probe, by_shell), (holds, holds), "{text}");
    }
}

#[test]
fn a_hung_check_times_out_and_is_killed_while_the_others_run() {
    let dir = tempfile::tempdir().unwrap();
    let (mut needs, lock) = (Needs::default(), dir.path().join("lock").display().to_string());
    let hung: Vec<String> =
        (60..68).map(|seconds| format!("flock -s {lock} sleep {seconds}; true")).collect();
    // This check starts last, and succeeds only while the hung ones are still running.
    let last = format!("while flock -n {lock} true; do sleep 0.1; done");
    let silent =
        read(&format!("{{ http = 'http://127.0.0.1:{}/silent', timeout = 1 }}", start_server())).unwrap();
    needs.checks.extend(hung.iter().chain([&last]).cloned());
    needs.add_check(&silent);
    let checks = probe(&needs).checks;
    assert!(hung.iter().all(|check| checks[check] == Fact::Present(124)), "{checks:?}");
    assert_eq!((&checks[&last], &checks[&*silent]), (&Fact::Present(0), &Fact::Present(28)));
    assert!(Command::new("flock").args(["-w", "10", &lock, "true"]).status().unwrap().success());
}

#[test]
fn a_protected_check_does_not_run_where_it_could_write() {
    let dir = tempfile::tempdir().unwrap();
    let checks = std::collections::BTreeSet::from([format!("touch {}/written", dir.path().display())]);
    for (protected_checks, has_run) in [(checks.clone(), false), ([].into(), true)] {
        probe(&Needs { checks: checks.clone(), protected_checks, ..Needs::default() });
        assert_eq!(dir.path().join("written").exists(), has_run);
    }
}

#[test]
fn an_invalid_table_is_rejected_with_the_key_at_fault() {
    for (text, named) in [
        ("5", "a command or a table"),
        ("{ url = 'http://a' }", "http"),
        ("{ file = 'a' }", "`file`"),
        ("{ file = '/a', http = 'http://a' }", "`http`"),
        ("{ not = { listening = 70000 } }", "`listening`"),
        ("{ all = [] }", "`all`"),
        ("{ unit = 'a', state = 'running' }", "`state`"),
        ("{ http = 'a/b' }", "`http`"),
    ] {
        assert!(read(text).unwrap_err().contains(named), "{text}");
    }
}
