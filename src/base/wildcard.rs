//! Matches patterns with `*` and `?`, as used in known-hosts files and command-line flags.

use glob::Pattern;

/// Returns whether `text` matches `pattern`, in which `*` matches any text and `?` matches any character.
pub fn matches(pattern: &str, text: &str) -> bool {
    // A bracket is literal, as in `[host]:port`, and `**` has no special meaning.
    let mut characters: Vec<char> = pattern.replace('[', "[[]").chars().collect();
    characters.dedup_by(|next, previous| (*next, *previous) == ('*', '*'));
    Pattern::new(&String::from_iter(characters)).is_ok_and(|pattern| pattern.matches(text))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn matches_stars_and_question_marks() {
        // Each case is a pattern, a text and the expected result.
        let cases = [
            ("*", "", true),
            ("", "", true),
            ("", "a", false),
            ("node?", "node1", true),
            ("node?", "node", false),
            ("*/unit:patroni.service", "node1/unit:patroni.service", true),
            ("*/unit:patroni.service", "node1/unit:patroni.service.d", false),
            ("node1/*", "node1/file:/etc/a/b", true),
            ("node1/*", "node10/file:/etc/a", false),
            ("1*1*1", "192.168.15.101", true),
            ("1*2*x", "192.168.15.101", false),
            ("a.c", "abc", false),
            ("[a*]:22**", "[ab]:2222", true),
        ];
        for (pattern, text, matched) in cases {
            assert_eq!(matches(pattern, text), matched, "{pattern} / {text}");
        }
    }
}
