//! The backup section of `status`: the age of the newest backup, the last restore test, and whether
//! the current timeline is restorable. The program `pgbackrest.status` decides when a backup is overdue.

pub(crate) mod access;
pub(crate) mod backups;
pub(crate) mod dumps;
pub(crate) mod restorable;

use std::collections::BTreeMap;

use serde_json::{Value, json};

use self::restorable::{Restorability, Verdict};
use super::damage::{Damage, damage_remedy};
use super::instance::Instance;
use crate::base::node_package;
use crate::facts::task::Task;
use crate::facts::{Fact, Needs};
use crate::inventory::{Host, Inventory};
use crate::report::section::{LineSeverity, StatusContext, StatusSection};
use crate::report::text::describe_age;

const STATUS_QUERY: &str = "the state of the backups";

pub(crate) fn add_needs(inventory: &Inventory, host: &Host, needs: &mut Needs) {
    if !host.has("backup") || !inventory.has_built_in("backup") {
        return;
    }
    let instances = Instance::all(inventory);
    let is_standby =
        |instance: &Instance| Task::file_test("-e", &format!("{}/standby.signal", instance.data));
    for instance in instances.iter().filter(|instance| instance.runs_on(host)) {
        let query = instance.health_query();
        needs.add_task(query.clone(), is_standby(instance).or(&Task::shell(&query)));
    }
    let settings = status_settings(inventory, host, &instances);
    let mut task = Task::shell(&node_package::query("pgbackrest.status", [&*settings.to_string()]));
    // A plain standby has nothing to report, unless a restore has kept its earlier data.
    if settings["tests"] == json!({}) && settings["is_repository_host"] == false && !host.has("timescaledb") {
        task = is_standby(&instances[0])
            .and(&Task::call("has_suffixed", [&*instances[0].data, ".before-"]).negated())
            .or(&task);
    }
    needs.add_task(
        STATUS_QUERY.to_owned(),
        Task::file_test("!-e", "/etc/pgbackrest/pgbackrest.conf").or(&task),
    );
}

/// Returns the argument of `pgbackrest.status`. The node's own settings may be those of an earlier release.
fn status_settings(inventory: &Inventory, host: &Host, instances: &[Instance]) -> Value {
    let context = inventory.context();
    let (backup, computed) = (&context["backup"], &context["computed"]);
    let is_repository_host = backup["repository"] == "tls" && backup["host"] == host.name;
    let takes_backups = is_repository_host || (backup["repository"] != "tls" && host.has("patroni"));
    let is_tested = |one: &&Instance| {
        backup["restore_tests"] == true
            && one.runs_on(host)
            && (one.component().is_some() || computed["restore_test_node"] == host.name)
    };
    let tests: BTreeMap<_, _> = instances
        .iter()
        .filter(is_tested)
        .map(|one| (one.component().unwrap_or("cluster"), &one.stanza))
        .collect();
    let members = computed["with"]["patroni"].as_array().into_iter().flatten();
    json!({
        "node": host.name, "cluster": instances[0].stanza, "data": host.has("patroni").then_some(&instances[0].data),
        "is_repository_host": is_repository_host, "takes_backups": takes_backups, "tests": tests,
        "timescaledb_marker": instances.get(1).filter(|one| is_repository_host || one.runs_on(host)).map(|_| "/var/lib/pgbackrest/begun-timescaledb-*"),
        "rest_port": inventory.postgres.rest_port, "has_regions": computed["regions"].as_array().is_some_and(|all| !all.is_empty()),
        "members": members.map(|member| json!({ "address": member["address"] })).collect::<Vec<_>>(),
        "backup_schedule": backup["differential"], "test_schedule": backup["test"],
    })
}

pub(crate) fn section(cluster: &StatusContext<'_>) -> StatusSection {
    let (mut section, mut newest) = (StatusSection::default(), Vec::new());
    let mut damaged = BTreeMap::new();
    for host in cluster.hosts_with_role("backup") {
        let output = cluster.facts.get(&host.name).and_then(|facts| facts.query_outputs.get(STATUS_QUERY));
        let text = output.and_then(Fact::present).map_or("", String::as_str);
        text.lines().for_each(|line| add_status_line(line, cluster.view.now, &mut section, &mut newest));
        damaged.extend(text.lines().filter_map(parse_damage));
        if matches!(output, Some(Fact::Unreadable(_))) || text.lines().any(|line| line == "incomplete") {
            section.findings.unknown.push(format!("cannot read the age of the backups on {}", host.name));
        }
    }
    if !newest.is_empty() {
        section.lines.insert(0, ("newest backup", newest.join(", "), LineSeverity::Normal));
    }
    if cluster.hosts_with_role("backup").next().is_some() {
        for instance in Instance::all(cluster.inventory) {
            // Only the primary's report names the relations, but that report may be missing.
            let named = add_restorability(cluster, &instance, &mut section);
            if let Some(damage) = named.or_else(|| damaged.remove(instance.stanza.as_str())) {
                section.findings.problems.push(format!(
                    "{}; {}",
                    damage.describe(&instance.stanza),
                    damage_remedy()
                ));
            }
        }
    }
    section
}

/// Parses the status script's line `damaged TIME STANZA LABEL`.
fn parse_damage(line: &str) -> Option<(&str, Damage)> {
    let ["damaged", _, stanza, label] = line.split(' ').collect::<Vec<_>>()[..] else { return None };
    Some((stanza, Damage::unnamed(label)))
}

/// Adds whether the instance is restorable, and returns the damage that its primary reports.
fn add_restorability(
    cluster: &StatusContext<'_>,
    instance: &Instance,
    section: &mut StatusSection,
) -> Option<Damage> {
    let (script, name) = (instance.health_query(), &instance.stanza);
    let mut reports = cluster.facts.values().filter_map(|facts| facts.query_outputs.get(&script)?.present());
    let Some(found) = reports.find_map(|report| Restorability::assess(instance, report)) else {
        // No host reported whether the instance is restorable. `status` shows the cause, such as a missing
        // primary or repository, on a separate line.
        section.lines.push(("restorable", format!("{name}: unknown"), LineSeverity::Warning));
        return None;
    };
    push_value(section, "restorable", found.json(name));
    let timeline = found.timeline;
    let (text, tone) = match found.verdict {
        Verdict::Restorable(label) => {
            (format!("yes, timeline {timeline} from backup {label}"), LineSeverity::Normal)
        }
        Verdict::NoBackupYet => ("no, there is no backup yet".to_owned(), LineSeverity::Warning),
        Verdict::NotRestorable(cause) => {
            section
                .findings
                .problems
                .push(format!("timeline {timeline} of {name} is not restorable: {cause}"));
            ("no".to_owned(), LineSeverity::Critical)
        }
    };
    section.lines.push(("restorable", format!("{name}: {text}"), tone));
    found.damage
}

/// Adds one line of the status script's output to the section.
fn add_status_line(line: &str, now: u64, section: &mut StatusSection, newest: &mut Vec<String>) {
    let (kind, rest) = line.split_once(' ').unwrap_or_default();
    let columns: Vec<&str> = rest.split(' ').collect();
    let time = columns[0].parse().unwrap_or(0);
    match (kind, &columns[1..]) {
        ("wrong", _) => section.findings.problems.push(rest.to_owned()),
        ("kept", [host, directory @ ..]) => {
            let directory = directory.join(" ");
            section.lines.push(("kept for undo", format!("{host}:{directory}"), LineSeverity::Normal));
            push_value(
                section,
                "kept_directories",
                json!({ "host": host, "directory": directory, "time": time }),
            );
        }
        ("backup", [name]) => {
            newest.push(format!("{name} {}", describe_age(now, time)));
            push_value(section, "newest_backups", json!({ "name": name, "time": time }));
        }
        ("trial", [name, backup, rows, megabytes, seconds]) => {
            let summary =
                format!("{name} {}: {rows} rows, {megabytes} MB, {seconds} s", describe_age(now, time));
            section.lines.push(("restore test", summary, LineSeverity::Normal));
            let number = |text: &str| text.parse::<u64>().ok();
            let report = json!({
                "name": name, "time": time, "backup": backup, "rows": number(rows), "megabytes": number(megabytes),
                "seconds": number(seconds),
            });
            push_value(section, "restore_tests", report);
        }
        _ => {}
    }
}

fn push_value(section: &mut StatusSection, list: &'static str, value: Value) {
    let all = section.values.entry(list).or_insert_with(|| Value::Array(Vec::new()));
    if let Some(all) = all.as_array_mut() {
        all.push(value);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn backup_ages_are_listed_and_overdue_backups_are_problems() {
        let (mut section, mut newest) = (StatusSection::default(), Vec::new());
        let now = 1_797_844_545;
        for line in [
            "backup 1797840945 cold",
            "wrong the newest good backup of warm is 9 days old",
            "trial 1797585345 cold 20261218-091540F 12345 23 7",
            "",
            "trial",
        ] {
            add_status_line(line, now, &mut section, &mut newest);
        }
        assert_eq!(newest, ["cold 1 h ago"]);
        assert_eq!(section.findings.problems, ["the newest good backup of warm is 9 days old"]);
        let lines =
            [("restore test", "cold 3 days ago: 12345 rows, 23 MB, 7 s".to_owned(), LineSeverity::Normal)];
        assert_eq!(section.lines, lines);
        assert_eq!(section.values["restore_tests"][0]["rows"], 12345);
        assert_eq!(section.values["newest_backups"][0]["name"], "cold");
    }
}
