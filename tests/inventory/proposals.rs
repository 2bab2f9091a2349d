//! Makes common mistakes in every key, and requires one error whose fix restores the intended inventory.

use std::collections::BTreeSet;
use std::fs;
use std::ops::Range;
use std::path::Path;

use hacluster::base::fix::apply_fixes;
use hacluster::base::problem::Problem;
use hacluster::inventory::{self, Catalog};
use toml::de::{DeTable, DeValue};
use toml::{Table, Value};

use super::one_key::{OneKey, errors, key, valid_value};
use super::{cases, format_problem, problems};
use crate::tier::sample;

/// A wrong line, and whether its fix must restore the correct line.
type Mistake = (String, bool);

/// Returns the values that people write in place of `value`, which can all be corrected.
fn slips(value: &Value) -> Vec<String> {
    match value {
        Value::Integer(number) => vec![format!("\"{number}\""), format!("{number}.0"), format!("[{number}]")],
        Value::Boolean(flag) => {
            let word = if *flag { "yes" } else { "no" };
            vec![format!("\"{flag}\""), format!("\"{word}\""), u8::from(*flag).to_string()]
        }
        Value::String(text) if !text.contains('\n') && !text.starts_with("secret://") => {
            vec![format!("[{value}]"), format!("\"{text} \"")]
        }
        Value::Array(items) => match &items[..] {
            [Value::String(text)] => {
                vec![items[0].to_string(), format!("[\" {text}\"]")]
            }
            _ => Vec::new(),
        },
        _ => Vec::new(),
    }
}

/// Returns the wrong forms of the line that sets the key at `path` to `value`.
fn mistakes(path: &str, value: &Value) -> Vec<Mistake> {
    let (key, (table, name)) = (key(path), path.rsplit_once('.').unwrap());
    let is_key = |word: &String| Catalog::built_in().schema().keys(table).iter().any(|key| key.name == word);
    let names = [format!("{}{name}", &name[..1]), name.replace('_', "-")];
    let names =
        names.into_iter().filter(|word| !is_key(word)).map(|word| (format!("{word} = {value}"), true));
    let wrong_types = ["-7.5", "\"? ?\"", "{ a = [] }"].map(|wrong| (wrong.to_owned(), false));
    let values = slips(value).into_iter().map(|slip| (slip, true)).chain(wrong_types);
    let values = values.filter(|(wrong, _)| !(key.accepts)(wrong));
    names.chain(values.map(|(wrong, is_slip)| (format!("{name} = {wrong}"), is_slip))).collect()
}

/// Checks one mistake in the line at `line` of the inventory `good`, which has the errors `known`.
fn check(
    file: &str,
    good: &str,
    known: &[Problem],
    line: &Range<usize>,
    (wrong, is_slip): &Mistake,
) -> Result<(), String> {
    let text = format!("{}{wrong}{}", &good[..line.start], &good[line.end..]);
    let is_in_line = |error: &Problem, length: usize| {
        (line.start..=line.start + length).contains(&error.location().span.start)
    };
    let mut found = errors(file, &text);
    let all: String = found.iter().map(format_problem).collect();
    // Either the message or the hint of a known error can quote the changed value.
    let is_same = |old: &Problem, new: &Problem| {
        old.message == new.message || (old.code, &old.help) == (new.code, &new.help)
    };
    found.retain(|error| !known.iter().any(|old| is_same(old, error)));
    let [error] = &found[..] else { return Err(format!("not one error:\n{all}")) };
    if error.source.name != file || !is_in_line(error, wrong.len()) {
        return Err(format!("the error is elsewhere: {error}"));
    }
    let Some(fix) = &error.fix else { return if *is_slip { Err(format!("no fix:\n{all}")) } else { Ok(()) } };
    let fixed = apply_fixes(&text, [&**fix]);
    if !error.help.as_ref().unwrap().contains(&fix.text) {
        return Err(format!("the hint differs from the fix {}:\n{all}", fix.text));
    }
    if *is_slip {
        let is_restored = fixed.parse::<Table>().ok() == good.parse().ok();
        return if is_restored { Ok(()) } else { Err(format!("the fix changes the meaning:\n{all}")) };
    }
    let length = wrong.len() + fix.text.len() - fix.span.len();
    let is_of_type = |error: &Problem| {
        error.code < "HAC-E020" || ["HAC-E029", "HAC-E030", "HAC-E400"].contains(&error.code)
    };
    let next = errors(file, &fixed).into_iter().find(|next| is_in_line(next, length) && is_of_type(next));
    next.map_or(Ok(()), |next| Err(format!("the fix leads to {next}:\n{all}")))
}

/// Returns the path of each key that is not a table.
fn all_keys() -> Vec<String> {
    let schema = Catalog::built_in().schema();
    let tables = schema.tables().filter(|(table, _)| !table.is_empty());
    let paths = tables.flat_map(|(table, keys)| keys.iter().map(move |key| format!("{table}.{}", key.name)));
    // Nothing else is read if `cluster.extends` does not name a file.
    paths.filter(|path| schema.keys(path).is_empty() && path != "cluster.extends").collect()
}

#[test]
fn every_key_gets_one_error_and_a_working_fix() {
    let mut failures = Vec::new();
    assert!(all_keys().len() > 450);
    for path in sample(all_keys(), 23) {
        let (inventory, value) = (OneKey::new(&path), valid_value(&path));
        let (good, line) = inventory.with_line(&format!("{} = {value}", inventory.name()));
        let known = errors("cluster.toml", &good);
        for mistake in mistakes(&path, &value) {
            let outcome = check("cluster.toml", &good, &known, &line, &mistake);
            failures.extend(outcome.err().map(|why| format!("{path}: {}: {why}", mistake.0)));
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

/// Collects the path of each key that `table` sets, with the span of its key and value.
fn collect_lines(path: &str, table: &DeTable<'_>, lines: &mut Vec<(String, Range<usize>, Range<usize>)>) {
    for (key, value) in table {
        let path = format!("{path}.{}", key.get_ref()).trim_start_matches('.').to_owned();
        if Catalog::built_in().schema().keys(&path).is_empty() {
            lines.push((path, key.span(), value.span()));
            continue;
        }
        let rows = value.get_ref().as_array().map_or(std::slice::from_ref(value), |rows| &rows[..]);
        for row in rows {
            if let DeValue::Table(row) = row.get_ref() {
                collect_lines(&path, row, lines);
            }
        }
    }
}

/// Other tables of the examples refer to the wrong value, which could cause further errors.
#[test]
fn one_mistake_in_an_example_gives_one_error() {
    let (mut seen, mut all) = (BTreeSet::new(), Vec::new());
    for name in ["app-platform", "three-sites", "two-servers", "cold-storage", "region-eu"] {
        let file = format!("{}/inventories/{name}.toml", env!("CARGO_MANIFEST_DIR"));
        let (good, mut lines) = (fs::read_to_string(Path::new(&file)).unwrap(), Vec::new());
        collect_lines("", DeTable::parse(&good).unwrap().get_ref(), &mut lines);
        for (path, key, value) in lines {
            let is_own_line = good[..key.start].ends_with('\n') && key.end < value.start;
            let Some(parsed) =
                good[value.clone()].parse().ok().filter(|_| is_own_line && seen.insert(path.clone()))
            else {
                continue;
            };
            // The other test covers each spelling. This one needs a wrong key and values with and without a fix.
            let mut mistakes = mistakes(&path, &parsed);
            let without_fix = mistakes.pop();
            let with_fix = mistakes
                .iter()
                .find(|(wrong, _)| wrong.starts_with(&format!("{} =", &good[key.clone()])))
                .cloned();
            let mistakes = mistakes.into_iter().take(1).chain(with_fix).chain(without_fix);
            all.extend(mistakes.map(|mistake| (file.clone(), good.clone(), key.start..value.end, mistake)));
        }
    }
    assert!(all.len() > 200, "{}", all.len());
    let check = |(file, good, line, mistake): (String, String, Range<usize>, Mistake)| {
        check(&file, &good, &[], &line, &mistake).err().map(|why| format!("{file}: {}: {why}", mistake.0))
    };
    let failures: Vec<String> = sample(all, 23).into_iter().filter_map(check).collect();
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

#[test]
fn a_fix_is_the_edit_that_its_hint_shows() {
    let mut count = 0;
    for case in cases() {
        let result = inventory::parse("cluster.toml", &fs::read(&case).unwrap());
        for (problem, fix) in
            problems(&result).iter().filter_map(|problem| Some((problem, problem.fix.as_ref()?)))
        {
            let help = problem.help.as_deref().unwrap();
            let is_shown = if fix.text.is_empty() {
                help.contains("remove")
            } else {
                fix.text.trim().lines().all(|line| help.contains(line.trim_matches('"')))
            };
            assert!(is_shown, "{}: {help}: {fix:?}", case.display());
            count += 1;
        }
    }
    assert!(count > 200, "only {count} problems have a fix");
}

#[test]
fn a_wrong_value_causes_no_error_in_other_keys() {
    let kubernetes = "[k3s]\n[metallb]\npool = [\"192.168.15.250-192.168.15.210\"]\n";
    for tables in [
        kubernetes,
        "[docker]\n[[app]]\nimage = \"a/b:1 \"\n",
        "[docker]\n[[app]]\nimage = true\n[[job]]\nname = 'j'\napp = 'app'\nschedule = 'daily'\ncommand = ['a']\n",
        "[docker]\n[[app]]\nname = 'Web'\nimage = 'a:1'\n[[job]]\nname = 'j'\napp = 'web'\nschedule = 'daily'\ncommand = ['a']\n",
        "[[postgres.user]]\nnmae = 'a'\n[[postgres.database]]\nname = 'b'\nowner = 'a'\n",
        "[monitoring]\n[[receiver]]\ntype = 'sms'\nurl = 'secret://u'\n",
        "[redis]\nhosts = 'node1, node2, node3'\npersistence = '1s'\n[sentinel]\n",
    ] {
        let vips = if tables == kubernetes { "[vip]\ningress = \"192.168.15.210\"" } else { "[vip]" };
        let found = errors("cluster.toml", &(crate::cli::VALID_INVENTORY.replace("[vip]", vips) + tables));
        let shown: String = found.iter().map(format_problem).collect();
        assert!(matches!(&found[..], [error] if !error.source.is_built_in), "{tables}{shown}");
    }
}
