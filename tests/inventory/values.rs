//! Tests the spellings of each kind of value with the cases in `cases/values.txt`.

use hacluster::base::fix::apply_fixes;
use serde_json::{Value as Json, json};

use super::one_key::OneKey;
use crate::cli::{TestProject, VALID_INVENTORY};

/// Returns the outcome of a value in the notation of the cases.
fn outcome(key: &OneKey, value: &str) -> String {
    let error = match key.read(value) {
        Ok(read) if serde_json::from_str::<Json>(value).is_ok_and(|written| written == read) => {
            return "same".to_owned();
        }
        Ok(read) => return format!("is {read}"),
        Err(error) => error,
    };
    let Some(fix) = &error.fix else { return "refused".to_owned() };
    assert!(error.help.as_ref().unwrap().contains(&fix.text), "{error}");
    let (fixed, start) = (apply_fixes(&error.source.text, [&**fix]), key.with_line("").1.start);
    let (_, fixed) = fixed[start..].lines().next().unwrap().split_once(" = ").unwrap();
    assert!(key.read(fixed).is_ok(), "the fix of {value} is refused: {fixed}");
    format!("{} {fixed}", if fix.is_exact { "fix" } else { "try" })
}

#[test]
fn each_spelling_is_understood_or_refused() {
    let (mut key, mut wrong, mut count) = (None, Vec::new(), 0);
    for line in
        include_str!("../cases/values.txt").lines().filter(|line| !line.is_empty() && !line.starts_with('#'))
    {
        let Some((value, expected)) = line.split_once(" => ") else {
            key = Some(OneKey::new(line));
            continue;
        };
        let (key, value) = (key.as_ref().unwrap(), value.trim());
        let found = outcome(key, value);
        if found != expected {
            wrong.push(format!("{} = {value} => {found}, not {expected}", key.name()));
        }
        count += 1;
    }
    assert!(wrong.is_empty() && count > 200, "{count} cases:\n{}", wrong.join("\n"));
}

#[test]
fn a_command_reaches_the_container_as_it_is_written() {
    let arguments = json!(["sh", "", "a\nb", "{{ .Name }} {% x %} {# y #}"]);
    let project = TestProject::new(&format!(
        "{VALID_INVENTORY}[docker]\n[[app]]\nimage = 'a:1'\ncommand = {arguments}\n"
    ));
    let output = project.run(&["render", "app/release.json.j2", "--on", "node1"]);
    assert_eq!(output.code, 0, "{}", output.err);
    assert!(
        output.out.replace([' ', '\n'], "").contains(&arguments.to_string().replace(' ', "")),
        "{}",
        output.out
    );
}

#[test]
fn json_output_has_the_fix_in_the_file_that_needs_it() {
    let project = TestProject::new("[cluster]\nextends = 'base.toml'\n");
    std::fs::write(project.path().join("base.toml"), VALID_INVENTORY.replace("5434", "'5434'")).unwrap();
    let output = project.run(&["--json", "validate"]);
    let problem: Json = serde_json::from_str(output.out.lines().nth(1).unwrap()).unwrap();
    let fix = json!({
        "file": "base.toml", "line": 28, "column": 8, "end_line": 28, "end_column": 14, "text": "5434", "exact": true,
    });
    assert_eq!(problem["fix"], fix);
}

#[test]
fn a_missing_template_is_reported_at_the_key_that_names_it() {
    let project =
        TestProject::new(&format!("{VALID_INVENTORY}[k3s]\n[manifests]\nfiles = ['./shop.yaml']\n"));
    std::fs::create_dir(project.path().join("templates")).unwrap();
    std::fs::write(project.path().join("templates/shop.yaml"), "").unwrap();
    let output = project.run(&["--json", "validate"]);
    let problem: Json =
        serde_json::from_str(output.out.lines().find(|line| line.contains("E089")).unwrap()).unwrap();
    assert_eq!(
        (&problem["locations"][0]["file"], &problem["fix"]["text"]),
        (&json!("cluster.toml"), &json!("\"shop.yaml\""))
    );
}
