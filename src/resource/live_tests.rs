//! Tests for parsing effective settings and describing their differences.

use super::*;

#[test]
fn forms_read_what_services_print() {
    let read = |form: Form, text: &str| form.read(text).values().map(line).collect::<Vec<_>>();
    let pairs = "port 22\nhostkey /a\n# no\n\nhostkey /b\nETCD_A=b=c\n/etc/x:1:port 23\n";
    assert_eq!(read(Form::Pairs, pairs), ["ETCD_A b=c", "hostkey /a, /b", "port 22"]);
    assert_eq!(read(Form::Lines, " a b=c \nA B\n"), ["A B", "a b=c"]);
    assert_eq!(read(Form::Json, r#"{"a":{"b":1,"c":[true]},"d":"e"}"#), ["a.b 1", "a.c.0 true", "d e"]);
    assert!(read(Form::Json, "no json").is_empty());
}

#[test]
fn an_equals_sign_may_stand_between_spaces() {
    let read = |text: &str| Form::Pairs.read(text).values().map(line).collect::<Vec<_>>();
    assert_eq!(read("a = b\nc=\td\ne  f\ng\n"), ["a b", "c d", "e f", "g"]);
}

/// A location is shown only for a setting that differs and is set in an unmanaged file.
#[test]
fn what_is_in_force_names_the_file_of_others_that_says_so() {
    let live: Live = serde_json::from_value(serde_json::json!({
        "ask": "ask", "form": "pairs", "holds": { "a": "1", "b": "1", "c": "1" }
    }))
    .unwrap();
    let answer = "a 1\nb 2\nc 3\n/etc/x:1:a 1\n/etc/x:2:b 2\n/etc/ours:1:c 3\n/etc/y:9:c 4\n";
    let asks = [("ask".to_owned(), Fact::Present(answer.to_owned()))].into();
    let have = live.have(&Facts { asks, ..Facts::default() }, &["/etc/ours".to_owned()]).unwrap();
    assert_eq!(Vec::from_iter(have), ["a 1", "b 2 (/etc/x:2)", "c 3"]);
}

#[test]
fn one_clause_more_than_are_told_is_told_too() {
    let told = |count: usize| {
        let want: Vec<String> = (0..count).map(|n| format!("a{n} 1")).collect();
        differences("", &want.join("\n"))
    };
    assert_eq!(told(TOLD + 1).len(), TOLD + 1);
    assert!(told(TOLD + 1).iter().all(|clause| clause.ends_with("is not in effect")));
    assert_eq!((told(TOLD + 2).len(), &*told(TOLD + 2)[TOLD]), (TOLD + 1, "and 2 more"));
}

#[test]
fn differences_are_said_once() {
    let clauses = differences("A 1\nB 2 (/etc/b:3)\nE 5", "A 1\nB 3\nD 4");
    assert_eq!(
        clauses,
        ["B is 2 (/etc/b:3), not 3", "E 5 is in effect but not in the configuration", "D 4 is not in effect"]
    );
    assert_eq!(differences("server a\nserver b", "server a\nserver c"), ["server is b, not c"],);
}
