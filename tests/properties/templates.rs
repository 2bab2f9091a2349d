//! Properties of rendered configuration files: a service reads back exactly the value that was
//! inserted, or the file is rejected before it is sent.

use std::collections::BTreeMap;

use hacluster::base::span::{Source, SourceLocation};
use hacluster::playbook::lint::{Lint, SshTarget};
use hacluster::playbook::render::Renderer;
use proptest::prelude::*;

use super::{arbitrary_text, check_property};

fn render_with_value(template: &str, value: &str) -> String {
    let context = minijinja::context! { value };
    let location = SourceLocation { source: Source::new("p.toml", "x"), span: 0..1 };
    Renderer::new(None, None).line(template, &location, &context).unwrap()
}

fn ssh_target() -> SshTarget {
    SshTarget { address: "10.0.0.1".to_owned(), user: "root".to_owned(), port: 22 }
}

/// Templates insert values into YAML and JSON with the `tojson` filter.
#[test]
fn yaml_reads_back_what_a_template_wrote() {
    check_property(256, (arbitrary_text(), arbitrary_text()), |(value, other)| {
        let file = render_with_value("a: {{ value|tojson }}\nlist:\n  - {{ value|tojson }}\n", &value);
        let expected = |value: &str| {
            BTreeMap::from([("a".to_owned(), value.to_owned()), ("list.0".to_owned(), value.to_owned())])
        };
        prop_assert_eq!(Lint::named("patroni").unwrap().compare(&file, &expected(&value)), Vec::new());
        prop_assert!(
            other == value || Lint::named("patroni").unwrap().compare(&file, &expected(&other)).len() == 2
        );
        let json: serde_json::Value =
            serde_json::from_str(&render_with_value("[{{ value|tojson }}]", &value)).unwrap();
        prop_assert_eq!(json[0].as_str(), Some(value.as_str()));
        Ok(())
    });
}

/// Readers of environment files do not agree on quoting, so a value that would need quoting must be
/// rejected.
#[test]
fn an_environment_file_keeps_values_verbatim_or_is_rejected() {
    check_property(256, arbitrary_text(), |value| {
        let file = render_with_value("ETCD_NAME={{ value }}\nETCD_DATA_DIR=/d\n", &value);
        let expected = BTreeMap::from([
            ("ETCD_NAME".to_owned(), value.clone()),
            ("ETCD_DATA_DIR".to_owned(), "/d".to_owned()),
        ]);
        let mut found = Lint::named("etcd").unwrap().check(&file, &ssh_target());
        found.retain(|finding| !finding.message.ends_with("is missing"));
        found.extend(Lint::named("etcd").unwrap().compare(&file, &expected));
        let needs_quoting = |c: char| (c.is_control() && c != '\t') || "\"'\\$`".contains(c);
        prop_assert!(
            !found.is_empty() || (!value.contains(needs_quoting) && value.trim() == value),
            "{:?}",
            file
        );
        prop_assert!(found.is_empty() || !value.chars().all(|c| c.is_ascii_alphanumeric()), "{:?}", found);
        Ok(())
    });
}

/// Every linter terminates on any input and reports only line numbers that can exist.
#[test]
fn linters_handle_any_input() {
    let keywords = "(vrrp_instance|table|server|bind|\\[Service\\]|ExecStart=|ETCD_NAME=|- a: |port|save|Match|\\{|\\}|;|\n| |\\\\|\"|#|!)";
    let piece = prop_oneof![arbitrary_text(), keywords.prop_map(String::from)];
    check_property(64, prop::collection::vec(piece, 0..30), |pieces| {
        let file = pieces.concat();
        for lint in [
            Lint::named("etcd").unwrap(),
            Lint::named("haproxy").unwrap(),
            Lint::named("keepalived").unwrap(),
            Lint::named("nftables").unwrap(),
            Lint::named("patroni").unwrap(),
            Lint::named("redis").unwrap(),
            Lint::named("sshd").unwrap(),
            Lint::named("systemd").unwrap(),
        ] {
            for finding in lint.check(&file, &ssh_target()) {
                prop_assert!(finding.line <= file.len() + 1, "{:?} {:?}", lint, finding);
            }
        }
        Ok(())
    });
}
