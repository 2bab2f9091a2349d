//! Tests that errors in a component's declared settings, ports and validation rules are reported
//! with a location and a hint.

use std::fmt::Write as _;

use hacluster::base::builtin::SourceFiles;
use hacluster::base::span::Source;
use hacluster::inventory::Catalog;

const VALID_PLAYBOOK: &str = r#"[playbook]
name  = "copies"
title = "a test"
hosts = "first"
[settings]
port  = { type = "port", default = 873, doc = "a port" }
[[port]]
number = "port"
from   = ["lan"]
description = "a test"
[[validation]]
when = "copies.port < 9"
at   = "port"
message = "it is low"
help = "write port = 873"
"#;

fn problems_text(text: String) -> String {
    let files: SourceFiles = [("copies.toml".to_owned(), Source::new("copies.toml", text))].into();
    let (_, problems) = Catalog::of(&files);
    problems
        .iter()
        .map(|problem| format!("{problem}\n  {}", problem.help.as_deref().unwrap_or("none")))
        .collect::<Vec<_>>()
        .join("\n")
}

/// Applies each `(from, to)` replacement to the valid playbook separately, and returns all
/// resulting errors.
fn problems_after_edits(wrong: &[(&str, &str)]) -> String {
    let mut all = String::new();
    for (right, wrong) in wrong {
        assert!(VALID_PLAYBOOK.contains(right), "{right}");
        writeln!(all, "{}", problems_text(VALID_PLAYBOOK.replacen(right, wrong, 1))).unwrap();
    }
    all
}

#[test]
fn a_valid_declaration_has_no_problems() {
    assert_eq!(problems_text(VALID_PLAYBOOK.to_owned()), "");
}

const HEADER_EDITS: &[(&str, &str)] = &[
    ("\"copies\"", "\"redis server\""),
    ("\"copies\"", "\"Copies\""),
    ("\"copies\"", "\"etcd\""),
    ("\"copies\"", "\"keepalived\""),
    ("\"copies\"", "\"computed\""),
    ("hosts = \"first\"", "hosts = \"second\""),
    ("hosts = \"first\"", "hosts = 0"),
    ("hosts = \"first\"", "on = \"base\""),
];

#[test]
fn header_errors_have_a_location_and_a_hint() {
    insta::assert_snapshot!(problems_after_edits(HEADER_EDITS), @r#"
    copies.toml:2:9: error[HAC-E097]: "redis server" is not a valid table name
      use only a-z, 0-9 and _, and start with a letter
    copies.toml:2:9: error[HAC-E097]: "Copies" is not a valid table name
      use only a-z, 0-9 and _, and start with a letter
    copies.toml:2:9: error[HAC-E097]: the name "etcd" is reserved by hacluster
      rename the playbook, or add `on` so that the playbook needs no table of its own
    copies.toml:2:9: error[HAC-E097]: the name "keepalived" is reserved by hacluster
      rename the playbook, or add `on` so that the playbook needs no table of its own
    copies.toml:2:9: error[HAC-E097]: the name "computed" is reserved by hacluster
      rename the playbook, or add `on` so that the playbook needs no table of its own
    copies.toml:4:9: error[HAC-E097]: `hosts` is not a valid default placement
      write "all", "nodes", "first", a number of nodes, or "@role"
    copies.toml:4:9: error[HAC-E097]: `hosts` is not a valid default placement
      write "all", "nodes", "first", a number of nodes, or "@role"
    copies.toml:6:9: error[HAC-E097]: a playbook with `on` cannot declare `hosts`, `memory_mib`, settings, ports or validation rules
      remove `on` to give the playbook its own table [copies] and role copies
    "#);
}

const SETTING_EDITS: &[(&str, &str)] = &[
    ("port  = {", "\"my port\" = {"),
    ("port  = {", "enabled = {"),
    ("type = \"port\", ", ""),
    ("type = \"port\"", "type = \"prot\""),
    ("type = \"port\"", "type = [\"port\", \"port\"]"),
    ("type = \"port\"", "choices = []"),
    ("type = \"port\"", "choices = [\"a\", \"b\"]"),
    ("type = \"port\"", "type = \"port\", choices = [\"a\"]"),
    ("default = 873", "default = 87300"),
    ("default = 873", "default = \"873\""),
    ("default = 873", "defualt = 873"),
    ("default = 873", "from = \"ssh.prot\""),
    (", doc = \"a port\"", ""),
];

#[test]
fn setting_errors_have_a_location_and_a_hint() {
    insta::assert_snapshot!(problems_after_edits(SETTING_EDITS), @r#"
    copies.toml:6:13: error[HAC-E097]: `my port` is not a valid setting name
      use only a-z, 0-9 and _, and start with a letter; `enabled` and `hosts` are reserved
    copies.toml:6:11: error[HAC-E097]: `enabled` is not a valid setting name
      use only a-z, 0-9 and _, and start with a letter; `enabled` and `hosts` are reserved
    copies.toml:6:9: error[HAC-E097]: `port` has neither `type` nor `choices`
      for example, write type = "port"
    copies.toml:6:18: error[HAC-E097]: "prot" is not a known setting type
      did you mean "port"?
    copies.toml:6:18: error[HAC-E082]: `type` must be a type name, or a list or table with one type name
      write for example type = "port", type = ["port"] or type = { each = "port" }
    copies.toml:6:21: error[HAC-E097]: `choices` cannot be empty or combined with `type`
      set either `type` or choices = ["a", "b"]; the first choice is the default
    copies.toml:6:43: error[HAC-E097]: the default of `port` is not a valid value for the setting
      expected "a" or "b"
    copies.toml:6:36: error[HAC-E097]: `choices` cannot be empty or combined with `type`
      set either `type` or choices = ["a", "b"]; the first choice is the default
    copies.toml:6:36: error[HAC-E097]: the default of `port` is not a valid value for the setting
      expected a port from 1 to 65535
    copies.toml:6:36: error[HAC-E097]: the default of `port` is not a valid value for the setting
      expected a port from 1 to 65535
    copies.toml:6:26: error[HAC-E082]: unknown key `defualt`
      did you mean `default`?
    copies.toml:6:33: error[HAC-E097]: "ssh.prot" is not a known key of a built-in table
      did you mean "ssh.port"?
    copies.toml:6:9: error[HAC-E082]: this table has no `doc`
      add a line doc = ...
    "#);
}

const PORT_EDITS: &[(&str, &str)] = &[
    ("number = \"port\"", "number = \"prot\""),
    ("number = \"port\"", "number = 70000"),
    ("number = \"port\"", "number = \"port\"\nprotocol = \"sctp\""),
    ("[\"lan\"]", "[\"wan\"]"),
    ("[\"lan\"]", "\"lan\""),
    ("description = \"a test\"", ""),
];

#[test]
fn port_errors_have_a_location_and_a_hint() {
    insta::assert_snapshot!(problems_after_edits(PORT_EDITS), @r#"
    copies.toml:8:10: error[HAC-E097]: "prot" is not a known setting of type "port"
      did you mean "port"?
    copies.toml:8:10: error[HAC-E097]: `number` is not a valid port
      write a port from 1 to 65535, or the name of a setting of type "port"
    copies.toml:9:12: error[HAC-E097]: "sctp" is not a known protocol
      expected one of: tcp, udp
    copies.toml:9:11: error[HAC-E097]: "wan" is not a known traffic source
      did you mean "lan"?
    copies.toml:9:10: error[HAC-E082]: expected a list in [ ], found string "lan"
      write a list in [ ]
    copies.toml:7:1: error[HAC-E082]: this table has no `description`
      add a line description = ...
    "#);
}

const REFUSAL_EDITS: &[(&str, &str)] = &[
    ("copies.port < 9", "copies.port <"),
    ("at   = \"port\"", "at   = \"prot\""),
    ("message = \"it is low\"", ""),
    ("[[validation]]", "[validation]"),
];

#[test]
fn refusal_errors_have_a_location_and_a_hint() {
    insta::assert_snapshot!(problems_after_edits(REFUSAL_EDITS), @r#"
    copies.toml:12:8: error[HAC-E097]: `when` is not a valid expression: syntax error: unexpected end of input, expected expression
      for example, write when = "hosts|length > 3"
    copies.toml:13:8: error[HAC-E097]: "prot" is not a known setting
      did you mean "port"?
    copies.toml:11:1: error[HAC-E082]: this table has no `message`
      add a line message = ...
    copies.toml:11:1: error[HAC-E082]: expected a list in [ ], found a table
      write a list in [ ]
    "#);
}

#[test]
fn a_memory_reservation_is_a_number_or_an_expression() {
    let problems = |value: &str| {
        problems_text(VALID_PLAYBOOK.replace("[settings]", &format!("memory_mib = {value}\n[settings]")))
    };
    assert_eq!([problems("512"), problems("\"copies.port * 2\"")], ["", ""]);
    assert!(problems("\"512 MB\"").starts_with("copies.toml:5:14: error[HAC-E097]"));
}
