//! The rules in `rules.txt`, and the matching of their patterns. That file describes the syntax.

use std::sync::LazyLock;

/// The name of the top level in `rules.txt`.
const TOP_LEVEL: &str = "top";

pub(in crate::inventory) struct Rule {
    tables: Vec<&'static str>,
    names: Vec<&'static str>,
    patterns: Vec<&'static str>,
    pub(in crate::inventory) action: &'static str,
    pub(in crate::inventory) note: Option<&'static str>,
}

static RULES: LazyLock<Vec<Rule>> = LazyLock::new(|| {
    let (mut tables, mut rules): (Vec<&str>, Vec<Rule>) = (Vec::new(), Vec::new());
    for line in include_str!("rules.txt").lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        let Some((left, right)) = line.split_once(" => ") else {
            tables = line.trim_matches(['[', ']']).split(' ').collect();
            continue;
        };
        let (names, patterns) = left.split_once(" = ").unwrap_or((left, ""));
        let (actions, note) = right.split_once(" // ").map_or((right, None), |(to, note)| (to, Some(note)));
        rules.extend(actions.split(" or ").map(|action| Rule {
            tables: tables.clone(),
            names: names.split(' ').collect(),
            patterns: patterns.split(", ").filter(|pattern| !pattern.is_empty()).collect(),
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

impl Rule {
    /// Returns true if the rule describes a notation of values. Only such a rule applies to a valid key.
    pub(in crate::inventory) fn is_about_values(&self) -> bool {
        !self.patterns.is_empty() || self.action == "entries"
    }

    /// Returns the parts of `text` that the wildcards stand for, or `None` if no pattern matches.
    pub(super) fn captures<'t>(&self, text: Option<&'t str>) -> Option<Vec<&'t str>> {
        if self.patterns.is_empty() {
            return Some(Vec::new());
        }
        self.patterns.iter().find_map(|pattern| match_pattern(pattern, text?))
    }
}

fn match_pattern<'t>(pattern: &str, text: &'t str) -> Option<Vec<&'t str>> {
    let spellings: &[&str] = match pattern {
        "true" => &["yes", "on", "1", "enabled"],
        "false" => &["no", "off", "0", "disabled"],
        _ => &[],
    };
    if spellings.iter().any(|word| word.eq_ignore_ascii_case(text)) {
        return Some(Vec::new());
    }
    let mut literals = pattern.split(['*', '#']);
    let first = literals.next()?;
    let (_, mut rest) =
        text.split_at_checked(first.len()).filter(|(start, _)| start.eq_ignore_ascii_case(first))?;
    let mut captures = Vec::new();
    for (wildcard, literal) in pattern.matches(['*', '#']).zip(literals) {
        let (capture, after) = if literal.is_empty() { (rest, "") } else { rest.split_once(literal)? };
        let is_scheme = capture.ends_with(':') && after.starts_with('/');
        if capture.is_empty()
            || is_scheme
            || (wildcard == "#" && !capture.bytes().all(|byte| byte.is_ascii_digit()))
        {
            return None;
        }
        captures.push(capture);
        rest = after;
    }
    rest.is_empty().then_some(captures)
}
