//! Keeps Jinja from interpreting two constructs of other languages in a user's template: the shell's `${#NAME}`, which
//! would start a comment, and Go templates such as `{{.Name}}`, which would be syntax errors.

/// The words that can precede the first argument of a Go template, as in `{{json .State}}`.
const GO_FUNCTIONS: [&str; 12] = [
    "json",
    "index",
    "if",
    "range",
    "with",
    "join",
    "split",
    "lower",
    "upper",
    "title",
    "normalize",
    "println",
];

/// Returns `template` with these constructs escaped. Its line numbers stay the same.
pub(super) fn escape(template: &str) -> String {
    let (mut escaped, mut rest, mut has_go_template) = (String::new(), template, false);
    while let Some(start) = rest.find('{') {
        let (before, tag) = rest.split_at(start);
        escaped.push_str(before);
        let (opening, body) = tag.split_at_checked(2).unwrap_or(("{", &tag[1..]));
        let is_go = opening == "{{" && is_go_template(body, has_go_template);
        has_go_template |= is_go;
        if is_go || (opening == "{#" && before.ends_with('$') && is_shell_length(body)) {
            escaped.push_str(&format!("{{{{ \"{opening}\" }}}}"));
            rest = body;
            continue;
        }
        let end = match opening {
            "{#" => body.find("#}").map(|end| end + 4),
            "{%" if first_word(body) == "raw" => body
                .match_indices("{%")
                .map(|(at, _)| at + 2)
                .find(|at| first_word(&body[*at..]) == "endraw")
                .map(|at| at + 2),
            "{%" => tag_length(body, "%}"),
            "{{" => tag_length(body, "}}"),
            _ => Some(1),
        };
        let (jinja, after) = tag.split_at(end.unwrap_or(tag.len()));
        escaped.push_str(jinja);
        rest = after;
    }
    escaped + rest
}

fn first_word(body: &str) -> &str {
    let body = body.trim_start_matches(['-', '+']).trim_start();
    body.split(|c: char| !c.is_alphanumeric() && c != '_').next().unwrap_or_default()
}

fn is_go_template(body: &str, follows_another: bool) -> bool {
    let (body, word) = (body.trim_start_matches('-').trim_start(), first_word(body));
    let argument = body.strip_prefix(word).unwrap_or_default();
    match word {
        "" => body.starts_with('.'),
        "end" | "else" => follows_another && argument.trim_start_matches([' ', '-']).starts_with("}}"),
        _ => GO_FUNCTIONS.contains(&word) && argument.starts_with(" ."),
    }
}

fn is_shell_length(body: &str) -> bool {
    body.trim_start_matches(|c: char| c.is_ascii_alphanumeric() || "_@*[]".contains(c)).starts_with('}')
}

/// Returns the length of a tag with both its delimiters. A delimiter inside a string does not end the tag.
fn tag_length(body: &str, closing: &str) -> Option<usize> {
    let (mut quote, mut chars) = (None, body.char_indices());
    while let Some((offset, next)) = chars.next() {
        match (quote, next) {
            (None, _) if body[offset..].starts_with(closing) => return Some(offset + 4),
            (None, '"' | '\'') => quote = Some(next),
            (Some(_), '\\') => _ = chars.next(),
            (Some(open), _) if open == next => quote = None,
            _ => {}
        }
    }
    None
}
