//! The patterns of a `.dockerignore` file.

use std::path::Path;

use glob::{MatchOptions, Pattern};

use crate::base::plain_file::without_bom;

const OPTIONS: MatchOptions = MatchOptions {
    case_sensitive: true,
    require_literal_separator: true,
    require_literal_leading_dot: false,
};

#[derive(Debug)]
struct Rule {
    pattern: Pattern,
    is_exception: bool,
}

#[derive(Debug, Default)]
pub(super) struct Dockerignore(Vec<Rule>);

impl Dockerignore {
    /// Parses the file. The error is the number and text of an invalid line.
    pub(super) fn parse(text: &str) -> Result<Self, (usize, String)> {
        let lines = without_bom(text).lines().enumerate();
        let lines = lines.filter(|(_, line)| !line.starts_with('#') && !line.trim().is_empty());
        let rule = |(index, line): (usize, &str)| {
            let text = line.trim();
            let pattern = Pattern::new(&translate(text.trim_start_matches('!').trim()));
            let pattern = pattern.map_err(|_| (index + 1, text.to_owned()))?;
            Ok(Rule { pattern, is_exception: text.starts_with('!') })
        };
        lines.map(rule).collect::<Result<_, _>>().map(Self)
    }

    /// Returns whether the last rule that matches `path`, or a directory above it, excludes it.
    pub(super) fn excludes(&self, path: &Path) -> bool {
        let matches = |rule: &&Rule| {
            let mut paths = path.ancestors().filter(|path| !path.as_os_str().is_empty());
            paths.any(|path| rule.pattern.matches_path_with(path, OPTIONS))
        };
        self.0.iter().rfind(matches).is_some_and(|rule| !rule.is_exception)
    }

    /// Returns whether an exception can apply to a file in the excluded `directory`.
    pub(super) fn has_exception_in(&self, directory: &Path) -> bool {
        self.0.iter().filter(|rule| rule.is_exception).map(|rule| rule.pattern.as_str()).any(|pattern| {
            let has_wildcard =
                pattern.rsplit_once('/').is_some_and(|(above, _)| above.contains(['*', '?', '[']));
            has_wildcard || Path::new(pattern).starts_with(directory)
        })
    }
}

/// Translates Docker's syntax, in which a pattern is relative, `**` can be part of a name, and `\` escapes.
fn translate(pattern: &str) -> String {
    let segment = |name: &str| match name.strip_prefix("**") {
        Some("") => name.to_owned(),
        Some(rest) => format!("**/*{}", rest.replace("**", "*")),
        None => name.replace("**", "*"),
    };
    let (mut chars, mut pattern) = (pattern.chars(), String::new());
    while let Some(next) = chars.next() {
        match next {
            '\\' => pattern.extend(chars.next().map(|escaped| Pattern::escape(&escaped.to_string()))),
            _ => pattern.push(next),
        }
    }
    let segments = pattern.split('/').filter(|name| !["", "."].contains(name)).map(segment);
    segments.collect::<Vec<_>>().join("/").replace("[^", "[!")
}
