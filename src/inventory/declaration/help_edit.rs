//! Reads the edit from the `help` of a user's validation rule that has no `fix`.
//!
//! This wording is part of the playbook format: `write KEY = VALUE`, `set KEY = VALUE`, `write VALUE`,
//! `did you mean VALUE` or `remove the line`. `in [TABLE]` after the value selects another table.

use crate::base::hint::Edit;
use crate::inventory::example::leading_value;

const LEADS: [&str; 6] =
    ["write for example ", "write, for example, ", "write ", "set ", "add a line ", "did you mean "];

pub(super) fn read_edit(help: &str) -> Option<Edit> {
    if let Some(rest) = help.strip_prefix("remove the line") {
        return (!rest.starts_with(" and")).then_some(Edit::RemoveLine);
    }
    let rest = LEADS.iter().find_map(|lead| help.strip_prefix(lead))?;
    if let Some(value) = leading_value(rest) {
        return Some(Edit::Replace(value.to_owned()));
    }
    let (key, rest) = rest.split_once(" = ").filter(|(key, _)| !key.contains(' '))?;
    let value = leading_value(rest)
        .filter(|value| !value.contains("...") && !rest[value.len()..].starts_with(" and "))?;
    let table = match rest[value.len()..].strip_prefix(" in ") {
        Some(other) => Some(other.strip_prefix('[')?.split(']').next()?.to_owned()),
        None => None,
    };
    Some(Edit::Set { table, key: key.to_owned(), value: value.to_owned() })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_documented_wording_has_an_edit() {
        let edit = Edit::Set { table: Some("b".to_owned()), key: "a".to_owned(), value: "[1, 2]".to_owned() };
        assert_eq!(read_edit("set a = [1, 2] in [b], or give up"), Some(edit));
        assert_eq!(read_edit("remove the line, or add [b]"), Some(Edit::RemoveLine));
        assert_eq!(read_edit("set a = 1 and b = 2"), None);
    }
}
