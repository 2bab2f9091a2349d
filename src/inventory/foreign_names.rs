//! The names that other tools have for the keys and tables of an inventory, for hints.

/// Each row has the tables to which it applies, the key, and the other names. `top` is the top level, and `*` is
/// every table.
const NAMES: &str = include_str!("foreign_names.tsv");

/// Returns the keys of `table` that the normalized `name` can stand for, most likely first.
pub(super) fn find(table: &str, name: &str) -> impl Iterator<Item = &'static str> {
    let table = if table.is_empty() { "top" } else { table };
    NAMES.lines().filter_map(move |line| {
        let (tables, rest) = line.split_once('\t')?;
        let (key, names) = rest.split_once('\t')?;
        let is_for_table = tables.split(' ').any(|one| one == table || (one == "*" && table != "top"));
        (is_for_table && names.split(' ').any(|one| one == name)).then_some(key)
    })
}

/// Converts a key such as `maxReplicas`, `targetCPUUtilization` or `cluster-cidr` to lower case with underscores.
pub(super) fn normalize(word: &str) -> String {
    let (mut name, mut previous) = (String::new(), '_');
    for (at, c) in word.char_indices() {
        // One letter after an acronym is a plural, as in `allowedIPs`.
        let starts_word = word.bytes().skip(at + 1).take(2).filter(u8::is_ascii_lowercase).count() == 2;
        let ends_acronym = previous.is_ascii_uppercase() && starts_word;
        if c.is_ascii_uppercase() && (previous.is_ascii_lowercase() || ends_acronym) {
            name.push('_');
        }
        name.push(if "- ".contains(c) { '_' } else { c.to_ascii_lowercase() });
        previous = c;
    }
    name
}
