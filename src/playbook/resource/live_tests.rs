//! Tests for parsing effective settings and describing their differences.

use super::*;

#[test]
fn each_output_format_is_parsed() {
    let read =
        |form: LiveQueryFormat, text: &str| form.parse(text).values().map(format_setting).collect::<Vec<_>>();
    let pairs = "port 22\nhostkey /a\n# no\n\nhostkey /b\nETCD_A=b=c\n/etc/x:1:port 23\n";
    assert_eq!(read(LiveQueryFormat::Pairs, pairs), ["ETCD_A b=c", "hostkey /a, /b", "port 22"]);
    assert_eq!(read(LiveQueryFormat::Lines, " a b=c \nA B\n"), ["A B", "a b=c"]);
    assert_eq!(
        read(LiveQueryFormat::Json, r#"{"a":{"b":1,"c":[true]},"d":"e"}"#),
        ["a.b 1", "a.c.0 true", "d e"]
    );
    assert_eq!(read(LiveQueryFormat::Json, "no json"), [""; 0]);
}

#[test]
fn pairs_allow_whitespace_around_the_equals_sign() {
    let read =
        |text: &str| LiveQueryFormat::Pairs.parse(text).values().map(format_setting).collect::<Vec<_>>();
    assert_eq!(read("a = b\nc=\td\ne  f\ng\n"), ["a b", "c d", "e f", "g"]);
}

/// A location is shown only for a setting that differs and is set in an unmanaged file.
#[test]
fn effective_setting_names_the_unmanaged_file_that_sets_it() {
    let live: LiveQuery = serde_json::from_value(serde_json::json!({
        "command": "ask", "format": "pairs", "expect": { "a": "1", "b": "1", "c": "1" }
    }))
    .unwrap();
    let output = "a 1\nb 2\nc 3\n/etc/x:1:a 1\n/etc/x:2:b 2\n/etc/ours:1:c 3\n/etc/y:9:c 4\n";
    let outputs = [("ask".to_owned(), Fact::Present(output.to_owned()))].into();
    let have = live
        .actual_lines(&Facts { query_outputs: outputs, ..Facts::default() }, &["/etc/ours".to_owned()])
        .unwrap();
    assert_eq!(Vec::from_iter(have), ["a 1", "b 2 (/etc/x:2)", "c 3"]);
}

#[test]
fn single_difference_over_the_limit_is_still_listed() {
    let messages = |count: usize| {
        let want: Vec<String> = (0..count).map(|n| format!("a{n} 1")).collect();
        describe_differences("", &want.join("\n"))
    };
    assert_eq!(messages(MAX_LISTED_DIFFERENCES + 1).len(), MAX_LISTED_DIFFERENCES + 1);
    assert!(messages(MAX_LISTED_DIFFERENCES + 1).iter().all(|clause| clause.ends_with("is not in effect")));
    assert_eq!(
        (
            messages(MAX_LISTED_DIFFERENCES + 2).len(),
            &*messages(MAX_LISTED_DIFFERENCES + 2)[MAX_LISTED_DIFFERENCES]
        ),
        (MAX_LISTED_DIFFERENCES + 1, "and 2 more")
    );
}

#[test]
fn each_difference_is_reported_once() {
    let messages = describe_differences("A 1\nB 2 (/etc/b:3)\nE 5", "A 1\nB 3\nD 4");
    assert_eq!(
        messages,
        ["B is 2 (/etc/b:3), not 3", "E 5 is in effect but not in the configuration", "D 4 is not in effect"]
    );
    assert_eq!(describe_differences("server a\nserver b", "server a\nserver c"), ["server is b, not c"],);
}
