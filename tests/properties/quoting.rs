//! Properties of quoting: shells and PostgreSQL read back exactly the value that was quoted.

use std::io::Write as _;
use std::process::{Command, Stdio};

use hacluster::base::shell::{quote, words};
use hacluster::base::sql;
use proptest::prelude::*;

use super::{arbitrary_text, check_property};

/// Runs a script on a shell's standard input, as on a host, and returns its output.
fn run_shell(program: &str, script: &str) -> Vec<u8> {
    let mut child = Command::new(program)
        .arg("-s")
        .env("LC_ALL", "C")
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    child.stdin.take().unwrap().write_all(script.as_bytes()).unwrap();
    child.wait_with_output().unwrap().stdout
}

fn printf_script(values: &[String]) -> String {
    format!("printf '%s\\0' {}\n", words(values.iter().map(String::as_str)))
}

#[test]
fn shells_read_back_what_was_quoted() {
    check_property(16, prop::collection::vec(arbitrary_text(), 1..40), |values| {
        let expected: Vec<u8> = values.iter().flat_map(|value| [value.as_bytes(), b"\0"].concat()).collect();
        let nested = format!("sh -c {}\n", quote(&printf_script(&values)));
        for program in ["dash", "bash"] {
            prop_assert_eq!(&run_shell(program, &printf_script(&values)), &expected, "{}", program);
            prop_assert_eq!(&run_shell(program, &nested), &expected, "{} within sh -c", program);
        }
        Ok(())
    });
}

/// Removes the surrounding quotes and collapses each doubled quote. Returns `None` if the quoting
/// is invalid.
fn unquote(text: &str, quote: char) -> Option<String> {
    let inside = text.strip_prefix(quote)?.strip_suffix(quote)?;
    let double = format!("{quote}{quote}");
    (!inside.replace(&double, "").contains(quote)).then(|| inside.replace(&double, &quote.to_string()))
}

/// Replaces each backslash escape with the character after the backslash.
fn unescape(text: &str) -> Option<String> {
    let (mut plain, mut chars) = (String::new(), text.chars());
    while let Some(c) = chars.next() {
        plain.push(if c == '\\' { chars.next()? } else { c });
    }
    Some(plain)
}

/// Parses a string constant by the rules of the PostgreSQL manual (4.1.2.1 and 4.1.2.2). Returns
/// `None` if the meaning would depend on `standard_conforming_strings`.
fn parse_literal(text: &str) -> Option<String> {
    match text.strip_prefix('E') {
        Some(escaped) => unescape(&unquote(escaped, '\'')?),
        None => unquote(text, '\'').filter(|plain| !plain.contains('\\')),
    }
}

#[test]
fn postgresql_reads_back_what_was_quoted() {
    check_property(256, arbitrary_text(), |value| {
        prop_assert_eq!(parse_literal(&sql::literal(&value)), Some(value.clone()));
        prop_assert_eq!(unquote(&sql::identifier(&value), '"'), Some(value.clone()));
        let conninfo = unquote(&sql::argument(&sql::conninfo(&value)), '"').unwrap();
        let inside = conninfo.strip_prefix("dbname='").and_then(|rest| rest.strip_suffix('\'')).unwrap();
        prop_assert_eq!(unescape(inside), Some(value));
        Ok(())
    });
}
