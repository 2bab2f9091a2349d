//! Parsers that read rendered files as their services do. They share no code with the filters.

use granit_parser::{Event, Parser, ScalarStyle};

/// A placeholder for text that a service would interpret, such as a shell variable.
const INTERPRETED: char = '\0';

/// Returns the values in the text of a template. `"sh"` names a shell command of a playbook.
pub(super) fn read_values(template: &str, text: &str) -> Vec<String> {
    let lines = || text.lines().filter(|line| !line.trim_start().starts_with('#'));
    let by_line = |read: fn(&str) -> Vec<String>| lines().flat_map(read).collect();
    let extension = template.trim_end_matches(".j2").rsplit('.').next().unwrap();
    match template {
        "redis/redis.conf.j2"
        | "coolify/redis.conf.j2"
        | "cloudflare/login.j2"
        | "monitoring/client.curl.j2" => by_line(backslash_words),
        "compose/env.j2" | "coolify/env.j2" => by_line(dotenv),
        _ if template.ends_with("/authorized_keys.j2") => by_line(|line| vec![line.to_owned()]),
        "pgcat/pgcat.toml.j2" => json(&serde_json::to_string(&text.parse::<toml::Table>().unwrap()).unwrap()),
        // Parse each line twice, because Sentinel rewrites its configuration without quotes and reads it
        // again.
        "sentinel/sentinel.conf.j2" => by_line(|line| backslash_words(&backslash_words(line).join(" "))),
        "timescaledb/postgresql.conf.j2" => by_line(postgresql_conf),
        "timescaledb/pg_hba.conf.j2" | "pgbouncer/pg_hba.conf.j2" => by_line(hba_fields),
        "pgbouncer/userlist.txt.j2" => by_line(pgbouncer_fields),
        "pgbouncer/client-keys.j2" => by_line(|line| line.splitn(2, ' ').map(str::to_owned).collect()),
        "backup/pgbackrest.conf.j2" | "backup/offsite.conf.j2" | "backup_copy/pgbackrest.conf.j2" => {
            by_line(ini)
        }
        "backup/rclone.conf.j2" | "backup_copy/rclone.conf.j2" => {
            by_line(|line| ini(&line.replace("%(type)s", "s3")))
        }
        _ if extension == "password" || template == "k3s/join-token.j2" => vec![text.trim().to_owned()],
        "monitoring/redis.env.j2" => by_line(shell_words),
        "grafana/datasources.yaml.j2" | "coolify/compose.yaml.j2" => {
            yaml(text).iter().map(|value| expand_dollars(value)).collect()
        }
        // A ConfigMap holds Traefik's settings, which are YAML themselves.
        "ingress/objects.yaml.j2" => {
            let inner =
                |value: String| if value.starts_with("# Managed") { yaml(&value) } else { vec![value] };
            yaml(text).into_iter().flat_map(inner).collect()
        }
        _ if extension == "json" => json(text),
        _ if ["yaml", "yml"].contains(&extension) || template == "pihole/login.j2" => yaml(text),
        _ if template == "sh" || text.starts_with("#!/bin/") => by_line(shell_words),
        // Any other format is safe only for values without special characters.
        _ => by_line(|line| split(line, " \t\"'\\`$%#;{}()<>|&!?=,")),
    }
}

fn split(line: &str, separators: &str) -> Vec<String> {
    line.split(|c| separators.contains(c)).map(str::to_owned).collect()
}

/// Reads a name and a double-quoted value as Compose does, which expands variables and escapes.
fn dotenv(line: &str) -> Vec<String> {
    let (name, quoted) = line.split_once("=\"").unwrap();
    let (mut value, mut characters) = (String::new(), quoted.chars());
    while let Some(c) = characters.next().filter(|c| *c != '"') {
        value.push(match c {
            '$' => INTERPRETED,
            '\\' => match characters.next().unwrap() {
                'n' => '\n',
                escaped @ ('\\' | '"' | '$') => escaped,
                _ => INTERPRETED,
            },
            _ => c,
        });
    }
    vec![name.to_owned(), value]
}

/// JSON is YAML, except that it allows two more characters unescaped.
fn json(text: &str) -> Vec<String> {
    yaml(&text.replace('\u{fffe}', "\\ufffe").replace('\u{ffff}', "\\uffff"))
}

fn ini(line: &str) -> Vec<String> {
    vec![line.split_once('=').map_or(line, |(_, value)| value).trim().to_owned()]
}

/// Returns all scalars. The data of a Kubernetes Secret is decoded, and so are connection URLs.
fn yaml(text: &str) -> Vec<String> {
    let mut values = Vec::new();
    for event in Parser::new_from_str(text) {
        let Event::Scalar { value, style, .. } = event.unwrap_or_else(|error| panic!("{error}:\n{text}")).0
        else {
            continue;
        };
        let decoded = data_encoding::BASE64
            .decode(value.as_bytes())
            .ok()
            .filter(|_| matches!(style, ScalarStyle::Plain { .. }));
        match decoded.and_then(|bytes| String::from_utf8(bytes).ok()) {
            Some(url) if is_url(&url) => values.extend(url_parts(&url)),
            None if is_url(&value) => values.extend(url_parts(&value)),
            Some(decoded) => values.push(decoded),
            None if value.starts_with("hostssl ") => values.extend(hba_fields(&value)),
            None => values.push(value.into_owned()),
        }
    }
    values
}

fn is_url(text: &str) -> bool {
    ["postgres://", "postgresql://", "redis://", "rediss://"].iter().any(|scheme| text.starts_with(scheme))
}

fn url_parts(url: &str) -> Vec<String> {
    split(url, ":/@?#").iter().map(|part| percent_decode(part)).collect()
}

/// Reads `$$` as `$`. Any other `$` starts a variable.
fn expand_dollars(value: &str) -> String {
    value.split("$$").map(|part| part.replace('$', &INTERPRETED.to_string())).collect::<Vec<_>>().join("$")
}

fn percent_decode(text: &str) -> String {
    let mut parts = text.split('%');
    let mut bytes = parts.next().unwrap().as_bytes().to_vec();
    for part in parts {
        bytes.push(u8::from_str_radix(&part[..2], 16).unwrap());
        bytes.extend(part[2..].bytes());
    }
    String::from_utf8(bytes).unwrap()
}

fn shell_words(line: &str) -> Vec<String> {
    let (mut words, mut word, mut quote) = (Vec::new(), String::new(), None);
    let mut characters = line.chars();
    while let Some(c) = characters.next() {
        match (quote, c) {
            (Some(open), _) if open == c => quote = None,
            (Some('\''), _) => word.push(c),
            (_, '\\') => word.extend(characters.next()),
            (_, '$' | '`') | (None, '*' | '?' | '[' | '{') => word.push(INTERPRETED),
            (None, '\'' | '"') => quote = Some(c),
            (None, _) if " \t;&|<>()".contains(c) => words.push(std::mem::take(&mut word)),
            _ => word.push(c),
        }
    }
    words.push(word);
    words
}

/// Splits a line as Redis and curl do: a backslash escapes only inside double quotes.
fn backslash_words(line: &str) -> Vec<String> {
    let (mut words, mut word, mut quote) = (Vec::new(), String::new(), None);
    let mut characters = line.chars();
    while let Some(c) = characters.next() {
        match (quote, c) {
            (Some(open), _) if open == c => quote = None,
            (Some('"'), '\\') => {
                word.push(characters.next().filter(|c| "\"\\".contains(*c)).unwrap_or(INTERPRETED));
            }
            (None, '\'' | '"') => quote = Some(c),
            (None, ' ' | '\t') => words.push(std::mem::take(&mut word)),
            _ => word.push(c),
        }
    }
    words.push(word);
    words
}

fn postgresql_conf(line: &str) -> Vec<String> {
    let Some((name, value)) = line.split_once(" = '") else { return split(line, " '=") };
    let mut values = split(name, " '=#\\\"$");
    values.push(read_quoted(&mut value.chars().peekable(), '\'', true));
    values
}

/// Splits an access rule as PostgreSQL does: separators and `#` are literal inside double quotes.
fn hba_fields(line: &str) -> Vec<String> {
    let (mut characters, mut fields, mut field) = (line.chars().peekable(), Vec::new(), String::new());
    while let Some(c) = characters.next() {
        match c {
            '#' => break,
            '"' => field.push_str(&read_quoted(&mut characters, '"', false)),
            ' ' | '\t' | ',' => fields.push(std::mem::take(&mut field)),
            _ => field.push(c),
        }
    }
    fields.push(field);
    fields
}

fn pgbouncer_fields(line: &str) -> Vec<String> {
    let (mut characters, mut fields) = (line.chars().peekable(), Vec::new());
    while characters.any(|c| c == '"') {
        fields.push(read_quoted(&mut characters, '"', false));
    }
    fields
}

/// Reads up to the closing quote. A doubled quote stands for one.
fn read_quoted(
    characters: &mut std::iter::Peekable<std::str::Chars<'_>>,
    quote: char,
    escapes: bool,
) -> String {
    let mut value = String::new();
    while let Some(c) = characters.next() {
        match c {
            '\\' if escapes => value.push(characters.next().filter(|c| *c == '\\').unwrap_or(INTERPRETED)),
            _ if c == quote && characters.next_if_eq(&quote).is_none() => break,
            _ => value.push(c),
        }
    }
    value
}
