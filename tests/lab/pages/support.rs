//! Generates `docs/reference/support.md` from `tests/support.toml`, the list of drills and their results.
//!
//! The rows name only tests. Each level is derived from the tiers of those tests, and each result from the record,
//! so the page cannot claim more than the suite has shown.

use std::collections::{BTreeMap, BTreeSet};

use hacluster::facts::release::RELEASES;
use serde::Deserialize;

use crate::command::{Result, ensure};
use crate::fixture::StartState;
use crate::lab::repository_root;
use crate::operator_dir::read;
use crate::run_record::{RunRecord, Verdict};
use crate::runner::Drill;
use crate::tier::Tier;

const EXPERIMENTAL: &str = "**Experimental:** ";

const PAGE_HEADER: &str = "# Support levels

This page shows how each component and operating system is tested. It is generated from `tests/support.toml`, which names the
tests, and from the latest [recorded result](../../CONTRIBUTING.md#the-record) of each drill.

| Level | Meaning |
|---|---|
| Real program in CI | The real program runs in every `tests/all`. |
| Real program in the full tier | The real program runs in the full tier, which `tests/drills` runs. |
| Stand-in | hacluster runs against an imitation of the program or service. |
| Rendered only | The generated files are checked, but no program runs them. |
";

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct SupportTable {
    component: Vec<Row>,
    system: Vec<Row>,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Row {
    name: String,
    /// The built-in playbooks of a component.
    playbooks: Vec<String>,
    /// The name of an operating system in playbooks, such as `debian13`.
    release: String,
    /// The drills and integration test files that run the real program.
    real: Vec<String>,
    /// The drills and integration test files that run a stand-in.
    stand_in: Vec<String>,
    /// Whether the tests run only a much older version than users get.
    outdated: bool,
    /// The reason why the component is not experimental, although no test runs the real program.
    unmarked: String,
    note: String,
}

/// Fails if a row is missing or names an unknown test.
pub fn render(drills: &[Drill]) -> Result<String> {
    let text = read(&repository_root().join("tests/support.toml"))?;
    let table: SupportTable =
        toml::from_str(&text).map_err(|error| format!("tests/support.toml: {error}"))?;
    check_playbooks(&table.component)?;
    check_experimental(&table.component, drills)?;
    check_systems(&table.system, drills)?;
    let run = RunRecord::newest()?;
    let components = render_section("Components", "Component", &table.component, drills, &run)?;
    let systems = render_section("Operating systems", "System", &table.system, drills, &run)?;
    Ok(format!("{PAGE_HEADER}{components}{systems}\n## Failed drills\n\n{}", render_failures()?))
}

/// Lists the drills whose latest run has failed. A pass in the full tier does not undo a failure in the soak tier.
fn render_failures() -> Result<String> {
    let records = RunRecord::read(Tier::Soak)?.drills.into_iter().chain(RunRecord::newest()?.drills);
    let failed: BTreeMap<_, _> = records.filter(|(_, record)| record.verdict == Verdict::Failed).collect();
    let rows: String =
        failed.iter().map(|(name, one)| format!("| `{name}` | {} |\n", one.failure_cell())).collect();
    if rows.is_empty() {
        return Ok("No drill has failed in its latest run.\n".to_owned());
    }
    let header = "These drills failed in their latest run, or in their latest run of the soak tier.\n\n| Drill | Reason |";
    Ok(format!("{header}\n|---|---|\n{rows}"))
}

fn check_playbooks(rows: &[Row]) -> Result {
    let files = hacluster::base::builtin::playbooks();
    let built_in: Vec<&str> = files.keys().map(|file| file.trim_end_matches(".toml")).collect();
    let listed: Vec<&str> = rows.iter().flat_map(|row| &row.playbooks).map(String::as_str).collect();
    for name in &built_in {
        ensure!(listed.contains(name), "tests/support.toml has no row for the playbook {name}");
    }
    for name in &listed {
        ensure!(built_in.contains(name), "tests/support.toml names the unknown playbook {name}");
    }
    Ok(())
}

/// Checks that exactly the untested components are declared as experimental.
fn check_experimental(rows: &[Row], drills: &[Drill]) -> Result {
    let playbooks = hacluster::playbook::built_in().map_err(|problems| problems.to_string())?;
    let declared: Vec<(&str, &str)> =
        playbooks.iter().filter_map(|one| Some((&*one.name, &*one.experimental.as_ref()?.name))).collect();
    let mut untested = BTreeSet::new();
    for row in rows {
        let tiers = row.real.iter().map(|test| tier_of(test, drills)).collect::<Result<Vec<_>>>()?;
        if row.unmarked.is_empty() && (row.outdated || tiers.iter().all(|tier| *tier == Tier::Artifacts)) {
            let own = declared.iter().filter(|(playbook, name)| {
                row.playbooks.iter().any(|listed| listed == playbook)
                    && row.name.to_lowercase().contains(&name.to_lowercase())
            });
            let names: Vec<&str> = own.map(|(_, name)| *name).collect();
            ensure!(!names.is_empty(), "no playbook of the row {:?} declares `experimental`", row.name);
            untested.extend(names);
        }
    }
    for (playbook, name) in declared {
        ensure!(
            untested.contains(name),
            "{name} is tested, so remove `experimental` from the playbook {playbook}"
        );
    }
    check_experimental_notices(&untested)
}

/// Checks that the README lists exactly `names`, and that the guides mark each of them.
fn check_experimental_notices(names: &BTreeSet<&str>) -> Result {
    let notices_in = |text: &str| -> Vec<String> {
        text.split("\n\n")
            .filter_map(|part| Some(part.strip_prefix(EXPERIMENTAL)?.replace('\n', " ")))
            .collect()
    };
    let readme = notices_in(&read(&repository_root().join("README.md"))?).concat();
    let listed: BTreeSet<&str> = readme.split(". ").next().unwrap_or_default().split(", ").collect();
    ensure!(listed == *names, "README.md must list as experimental: {names:?}");
    let mut notices = Vec::new();
    for guide in repository_root().join("docs/guides").read_dir().into_iter().flatten().flatten() {
        notices.extend(notices_in(&read(&guide.path())?));
    }
    for name in names {
        ensure!(notices.iter().any(|notice| notice.contains(name)), "no guide marks {name} as experimental");
    }
    for notice in notices {
        ensure!(
            names.iter().any(|name| notice.contains(name)),
            "this notice of a guide is outdated: {notice}"
        );
    }
    Ok(())
}

/// Checks that each release has a row, and that the row's drills run on that release.
fn check_systems(rows: &[Row], drills: &[Drill]) -> Result {
    for release in RELEASES.iter().map(|release| release.system) {
        ensure!(rows.iter().any(|row| row.release == release), "tests/support.toml has no row for {release}");
    }
    let release_of =
        |drill: &Drill| if drill.start_state == StartState::Bookworm { "debian12" } else { "debian13" };
    for row in rows {
        for name in &row.real {
            let runs_there = |drill: &Drill| drill.name == name && release_of(drill) == row.release;
            ensure!(drills.iter().any(runs_there), "no drill {name} runs on {}", row.name);
        }
    }
    Ok(())
}

/// Returns the tier of a drill, or of a file of integration tests, which run in CI.
fn tier_of(test: &str, drills: &[Drill]) -> Result<Tier> {
    if test.starts_with("tests/") {
        let source = read(&repository_root().join(test))?;
        ensure!(
            source.contains("#[test]") && !source.contains("#[ignore"),
            "CI does not run all tests of {test}"
        );
        return Ok(Tier::Quick);
    }
    let drill = drills.iter().find(|drill| drill.name == test);
    drill.map(|drill| drill.tier).ok_or_else(|| format!("tests/support.toml names the unknown drill {test}"))
}

fn render_section(
    heading: &str,
    subject: &str,
    rows: &[Row],
    drills: &[Drill],
    run: &RunRecord,
) -> Result<String> {
    let rows = rows.iter().map(|row| render_row(row, drills, run)).collect::<Result<String>>()?;
    Ok(format!("\n## {heading}\n\n| {subject} | Level | Result | Notes |\n|---|---|---|---|\n{rows}"))
}

fn render_row(row: &Row, drills: &[Drill], run: &RunRecord) -> Result<String> {
    let tiers = |tests: &[String]| tests.iter().map(|test| tier_of(test, drills)).collect::<Result<Vec<_>>>();
    let (real, stand_in) = (tiers(&row.real)?, tiers(&row.stand_in)?);
    let level = if real.contains(&Tier::Quick) {
        "Real program in CI"
    } else if real.contains(&Tier::Full) || real.contains(&Tier::Repeated) {
        "Real program in the full tier"
    } else if stand_in.iter().any(|tier| *tier != Tier::Artifacts) {
        "Stand-in"
    } else {
        "Rendered only"
    };
    let result = render_result(row, drills, run);
    Ok(format!("| {} | {level} | {result} | {} |\n", row.name, row.note))
}

/// Summarizes the verdicts of the row's drills that belong to the full tier.
fn render_result(row: &Row, drills: &[Drill], run: &RunRecord) -> String {
    let is_in_row = |drill: &&Drill| row.real.iter().chain(&row.stand_in).any(|name| name == drill.name);
    let is_required = |drill: &&Drill| !matches!(drill.tier, Tier::Soak | Tier::Artifacts);
    let with_verdict = |verdict: Verdict| -> Vec<String> {
        let verdict_of =
            |drill: &Drill| run.drills.get(drill.name).map_or(Verdict::Skipped, |record| record.verdict);
        let found =
            drills.iter().filter(is_in_row).filter(is_required).filter(|drill| verdict_of(drill) == verdict);
        found.map(|drill| format!("`{}`", drill.name)).collect()
    };
    let [passed, failed, missing] = [Verdict::Passed, Verdict::Failed, Verdict::Skipped].map(with_verdict);
    let mut parts = Vec::new();
    if !failed.is_empty() {
        parts.push(format!("**Failed:** {}", failed.join(", ")));
    }
    if !missing.is_empty() {
        parts.push(format!("Not run: {}", missing.join(", ")));
    }
    if parts.is_empty() && !passed.is_empty() { "Passed".to_owned() } else { parts.join("; ") }
}
