//! Redacts the fields of a change for display, hiding known secrets and values that look like
//! secrets.

use crate::playbook::resource::FieldChange;
use crate::secrets::redact::SecretMask;
use crate::secrets::redact::{redact_text, redact_value};

pub(crate) fn redact_field(mask: &SecretMask, field: &FieldChange) -> FieldChange {
    redact_field_with(field, &|text| mask.redact(text))
}

/// Redacts a field, using `mask_known` for known secrets. If an old line and a new line differ only in their
/// redacted parts, the old line is marked so that the change stays visible.
fn redact_field_with(field: &FieldChange, mask_known: &dyn Fn(&str) -> String) -> FieldChange {
    let hide = |text: &str| redact_value(&field.name, &mask_known(text));
    let to = hide(&field.to);
    let line = |line: &str| {
        let redacted = hide(line);
        let differs = redacted != line && !field.to.lines().any(|other| other == line);
        let looks_unchanged = differs && to.lines().any(|other| other == redacted);
        if looks_unchanged { format!("{redacted} (different value)") } else { redacted }
    };
    let from = field.from.lines().map(line).collect::<Vec<_>>().join("\n");
    FieldChange { name: redact_text(&mask_known(&field.name)), from, to }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_part_of_a_field_shows_a_secret() {
        let shown = |name: &str, from: &str, to: &str| {
            let field = FieldChange { name: name.into(), from: from.into(), to: to.into() };
            let FieldChange { name, from, to } =
                redact_field_with(&field, &|text| text.replace("known", "(a.name)"));
            format!("{name}|{from}|{to}")
        };
        assert_eq!(shown("mode", "0600", "0640"), "mode|0600|0640");
        let rule = "host all all ldap ldapbindpasswd=hunter2";
        assert_eq!(shown(rule, "", "in force"), "host all all ldap ldapbindpasswd=(hidden)||in force");
        assert_eq!(
            shown("in force", "a 1\nradiussecrets=x1", "a 1\nradiussecrets=x2"),
            "in force|a 1\nradiussecrets=(hidden) (different value)|a 1\nradiussecrets=(hidden)"
        );
        assert_eq!(shown("archive_command", "", "put known"), "archive_command||put (a.name)");
        assert_eq!(shown("a.auth_token", "x1", ""), "a.auth_token|(hidden)|");
    }
}
