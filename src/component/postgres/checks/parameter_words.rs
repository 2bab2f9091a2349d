//! Rules for PostgreSQL parameters that have the type string but accept only certain keywords.

use crate::base::hint::Hint;
use crate::base::problem::Problem;
use crate::inventory::Inventory;
use crate::inventory::suggest::nearest;

use super::parameters::parameters;

/// The keywords that each parameter accepts in a comma-separated list, taken from the `check_`
/// functions of PostgreSQL 17.
const KEYWORD_LISTS: &[(&str, &[&str])] = &[
    ("log_destination", &["stderr", "csvlog", "jsonlog", "syslog"]),
    ("createrole_self_grant", &["set", "inherit"]),
    ("restrict_nonsystem_relation_kind", &["view", "foreign-table"]),
    ("debug_io_direct", &["data", "wal", "wal_init"]),
    ("client_encoding", ENCODINGS),
    ("datestyle", DATE_STYLES),
];

/// The encoding names in `pg_encname_tbl`. PostgreSQL ignores case, `-` and `_` in them.
const ENCODINGS: &[&str] = &[
    "abc",
    "alt",
    "big5",
    "euccn",
    "eucjis2004",
    "eucjp",
    "euckr",
    "euctw",
    "gb18030",
    "gbk",
    "iso88591",
    "iso885910",
    "iso885913",
    "iso885914",
    "iso885915",
    "iso885916",
    "iso88592",
    "iso88593",
    "iso88594",
    "iso88595",
    "iso88596",
    "iso88597",
    "iso88598",
    "iso88599",
    "johab",
    "koi8",
    "koi8r",
    "koi8u",
    "latin1",
    "latin10",
    "latin2",
    "latin3",
    "latin4",
    "latin5",
    "latin6",
    "latin7",
    "latin8",
    "latin9",
    "mskanji",
    "muleinternal",
    "shiftjis",
    "shiftjis2004",
    "sjis",
    "sqlascii",
    "tcvn",
    "tcvn5712",
    "uhc",
    "unicode",
    "utf8",
    "vscii",
    "win",
    "win1250",
    "win1251",
    "win1252",
    "win1253",
    "win1254",
    "win1255",
    "win1256",
    "win1257",
    "win1258",
    "win866",
    "win874",
    "win932",
    "win936",
    "win949",
    "win950",
    "windows1250",
    "windows1251",
    "windows1252",
    "windows1253",
    "windows1254",
    "windows1255",
    "windows1256",
    "windows1257",
    "windows1258",
    "windows866",
    "windows874",
    "windows932",
    "windows936",
    "windows949",
    "windows950",
];

const DATE_FORMATS: [&str; 4] = ["iso", "sql", "postgres", "german"];
const DATE_STYLES: &[&str] = &[
    "iso",
    "sql",
    "postgres",
    "german",
    "ymd",
    "dmy",
    "mdy",
    "us",
    "euro",
    "european",
    "noneuro",
    "noneuropean",
    "default",
];

/// Splits a comma-separated value into normalized keywords.
fn words(name: &str, value: &str) -> Vec<String> {
    let normalize = |word: &str| {
        let word = word.trim().trim_matches('"').to_lowercase();
        if name == "client_encoding" { word.replace(['-', '_', ' '], "") } else { word }
    };
    value.split(',').map(normalize).filter(|word| !word.is_empty()).collect()
}

pub(crate) fn unknown_keywords(inventory: &Inventory) -> Vec<Problem> {
    let mut problems = Vec::new();
    for (name, value, path) in parameters(inventory) {
        let Some((_, known)) = KEYWORD_LISTS.iter().find(|(list, _)| list.eq_ignore_ascii_case(name)) else {
            continue;
        };
        let value = value.to_string();
        let words = words(name, &value);
        let Some(invalid) = words.iter().find(|word| !known.contains(&word.as_str())) else { continue };
        let message = format!("`{path}` is {value:?}, but PostgreSQL does not accept {invalid:?} in it");
        let fixed = nearest(invalid, known.iter().copied()).unwrap_or(match name {
            "client_encoding" => "utf8",
            _ => known[0],
        });
        let fixed = words.iter().map(|word| if word == invalid { fixed } else { word }).collect::<Vec<_>>();
        let help = Hint::set("write", name, format!("\"{}\"", fixed.join(", ")));
        problems.push(inventory.problem("HAC-E051", &path, message).help(help));
    }
    problems
}

/// Reports a `datestyle` with two different output formats.
pub(crate) fn conflicting_date_styles(inventory: &Inventory) -> Vec<Problem> {
    let conflict = parameters(inventory).find_map(|(name, value, path)| {
        let words = words(name, &value.to_string());
        let styles: Vec<String> =
            words.into_iter().filter(|word| DATE_FORMATS.contains(&word.as_str())).collect();
        let has_conflict =
            name.eq_ignore_ascii_case("datestyle") && styles.iter().any(|style| *style != styles[0]);
        has_conflict.then_some((styles, path, name))
    });
    let problem = |(styles, path, name): (Vec<String>, String, &str)| {
        let message = format!("`{path}` has conflicting output formats: {}", styles.join(" and "));
        inventory.problem("HAC-E051", &path, message).help(Hint::set(
            "write",
            name,
            format!("\"{}, ymd\"", styles[0]),
        ))
    };
    conflict.map(problem).into_iter().collect()
}
