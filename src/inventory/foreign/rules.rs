//! The rules in `rules.txt`. That file describes the syntax.

use std::sync::LazyLock;

/// The name of the top level in `rules.txt`.
const TOP_LEVEL: &str = "top";

pub(in crate::inventory) struct Rule {
    tables: Vec<&'static str>,
    names: Vec<&'static str>,
    pub(in crate::inventory) action: &'static str,
    pub(in crate::inventory) note: Option<&'static str>,
}

static RULES: LazyLock<Vec<Rule>> = LazyLock::new(|| {
    let (mut tables, mut rules): (Vec<&str>, Vec<Rule>) = (Vec::new(), Vec::new());
    for line in include_str!("rules.txt").lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        let Some((names, right)) = line.split_once(" => ") else {
            tables = line.trim_matches(['[', ']']).split(' ').collect();
            continue;
        };
        let (actions, note) = right.split_once(" // ").map_or((right, None), |(to, note)| (to, Some(note)));
        rules.extend(actions.split(" or ").map(|action| Rule {
            tables: tables.clone(),
            names: names.split(' ').collect(),
            action,
            note,
        }));
    }
    rules
});

/// Returns the rules for the normalized `name` in `table`, most specific first.
pub(in crate::inventory) fn find(table: &str, name: &str) -> Vec<&'static Rule> {
    let applies = |rule: &&Rule| match table {
        "" => rule.tables == [TOP_LEVEL] || (rule.tables == ["*"] && rule.action.starts_with('[')),
        _ => rule.tables == ["*"] || rule.tables.contains(&table),
    };
    RULES.iter().filter(|rule| rule.names.contains(&name)).filter(applies).collect()
}

/// Converts a key such as `maxReplicas`, `targetCPUUtilization` or `cluster-cidr` to lower case with underscores.
pub(in crate::inventory) fn normalize(word: &str) -> String {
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
