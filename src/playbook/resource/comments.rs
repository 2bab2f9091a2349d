//! Recognises a change to only the comments of a configuration file, which needs no restart or reload.
//!
//! A missed restart is worse than a needless one, so every doubtful case counts as a real change.

use std::path::Path;

/// The extensions of the formats in which a line that starts with `# ` is a comment.
const EXTENSIONS: &[&str] =
    &["cfg", "conf", "env", "hcl", "ini", "nft", "service", "socket", "timer", "toml", "yaml", "yml"];

pub(super) fn has_line_comments(path: &str) -> bool {
    let extension = Path::new(path).extension().and_then(|extension| extension.to_str());
    path.starts_with("/etc/default/") || extension.is_some_and(|extension| EXTENSIONS.contains(&extension))
}

/// Returns whether a template can print a value in a comment, even if the present output has no such comment.
pub(super) fn prints_in_comments(template: &str) -> bool {
    let mut lines =
        template.lines().flat_map(|line| line.match_indices("# ").map(|(at, _)| line.split_at(at)));
    lines.any(|(before, comment)| {
        (before.trim().is_empty() || before.trim().ends_with("%}")) && comment.contains("{{")
    })
}

/// Returns whether two versions of the file at `path` differ only in whole-line comments.
///
/// `is_literal` returns whether a comment is written as such in a template. A comment with a rendered value
/// may exist in order to restart the service when that value changes.
pub(super) fn differ_only_in_comments(
    path: &str,
    old: &str,
    new: &str,
    is_literal: impl Fn(&str) -> bool,
) -> bool {
    let ((old_code, _), (new_code, comments)) = (split(path, old), split(path, new));
    old_code == new_code && comments.into_iter().all(|comment| is_literal(comment.trim()))
}

/// Returns the lines of code and the comments. Everything from the first value that may span lines is code.
fn split<'t>(path: &str, text: &'t str) -> (Vec<&'t str>, Vec<&'t str>) {
    // In systemd's files, only a backslash continues a value.
    let has_long_values = !path.starts_with("/etc/systemd/");
    let (mut may_be_in_value, mut is_continued) = (false, false);
    text.split_inclusive('\n').partition(|line| {
        let line = line.trim();
        let is_comment = line == "#" || line.starts_with("# ");
        let was_continued = std::mem::replace(&mut is_continued, line.ends_with('\\'));
        may_be_in_value |= has_long_values && !is_comment && may_open_value(line);
        !is_comment || may_be_in_value || was_continued || is_continued
    })
}

/// Returns whether `line` may start a YAML block scalar, a here-document or a string of several lines.
fn may_open_value(line: &str) -> bool {
    let is_modifier = |c: char| c.is_ascii_digit() || "+- \t".contains(c);
    let is_block = |code: &str| code.trim_end_matches(is_modifier).ends_with(['|', '>']);
    let (mut quote, mut is_escaped) = (None, false);
    for c in line.chars() {
        match (std::mem::take(&mut is_escaped), quote, c) {
            (false, None | Some('"'), '\\') => is_escaped = true,
            (false, None, '"' | '\'' | '`') => quote = Some(c),
            (false, Some(open), _) if open == c => quote = None,
            _ => {}
        }
    }
    quote.is_some() || line.contains("<<") || line.split('#').any(is_block)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_cosmetic(text: &str) -> bool {
        differ_only_in_comments("/a.conf", &text.replace('X', "old"), &text.replace('X', "new"), |_| true)
    }

    #[test]
    fn only_whole_comment_lines_outside_values_are_ignored() {
        for text in ["# X\na = 1\n", "a: \"it's\"\n  # the node's X\n", "a \\\n b\n# X\n", "# X\na: |\n  b\n"]
        {
            assert!(is_cosmetic(text), "{text}");
        }
        for text in [
            "a = X\n",
            "a = 1 # X\n",
            "#!X\n",
            "#include X\n",
            "a: |\n  # X\n",
            "a: >2- # text\n  # X\n",
            "a = <<END\n# X\nEND\n",
            "a = \"\"\"\n# X\n\"\"\"\n",
            "A=\"one \\\" two\n# X\n\"\n",
            "A='one\n# X\n'\n",
            "a \\\n# X\n",
            "# X \\\na\n",
        ] {
            assert!(!is_cosmetic(text), "{text}");
        }
        assert!(differ_only_in_comments("/a.conf", "a\n", "# new\n#\na\n", |_| true));
        assert!(!differ_only_in_comments("/a.conf", "a\n", "# a\n", |_| true));
    }

    #[test]
    fn a_rendered_value_in_any_comment_makes_the_comments_significant() {
        assert!(prints_in_comments("{% for user in users %}# user {{ user }}\n{% endfor %}"));
        assert!(!prints_in_comments("{# {{ a }} #}\n# text\na {{ b }}\n"));
        let is_literal = |comment: &str| comment == "# Managed";
        assert!(!differ_only_in_comments("/a.conf", "# port 1\n", "# port 2\n", is_literal));
        assert!(!differ_only_in_comments("/a.conf", "# port 1\n# user a\n", "# port 1\n", is_literal));
    }
}
