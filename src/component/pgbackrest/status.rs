//! Backups in `status`: the age of the newest one, the last restore test, and whether the current
//! timeline is restorable. A script that `[backup]` installs decides when a backup is overdue.

pub(crate) mod backups;
pub(crate) mod dumps;
pub(crate) mod restorable;

use serde_json::{Value, json};

use self::restorable::{Restorability, Verdict};
use super::instance::Instance;
use crate::facts::{Fact, Needs};
use crate::inventory::{Host, Inventory};
use crate::report::section::{Cluster, Section, Tone};

const ASK: &str = "[ ! -x /etc/pgbackrest/tell ] || /etc/pgbackrest/tell";
const HOUR: u64 = 3600;

pub(crate) fn ask(inventory: &Inventory, host: &Host, needs: &mut Needs) {
    if host.has("backup") {
        needs.asks.insert(ASK.to_owned());
        let instances = Instance::all(inventory).into_iter().filter(|instance| instance.runs_on(host));
        needs.asks.extend(instances.map(|instance| instance.health_script()));
    }
}

pub(crate) fn section(cluster: &Cluster<'_>) -> Section {
    let (mut section, mut newest) = (Section::default(), Vec::new());
    for host in cluster.with("backup") {
        match cluster.facts.get(&host.name).and_then(|facts| facts.asks.get(ASK)) {
            Some(Fact::Present(said)) => {
                said.lines().for_each(|line| tell(line, cluster.view.now, &mut section, &mut newest));
            }
            Some(Fact::Unreadable(_)) => {
                section.condition.unknown.push(format!("cannot read the age of the backups on {}", host.name));
            }
            _ => {}
        }
    }
    if !newest.is_empty() {
        section.lines.insert(0, ("newest backup", newest.join(", "), Tone::Calm));
    }
    if cluster.with("backup").next().is_some() {
        for instance in Instance::all(cluster.inventory) {
            add_restorability(cluster, &instance, &mut section);
        }
    }
    section
}

fn add_restorability(cluster: &Cluster<'_>, instance: &Instance, section: &mut Section) {
    let (script, name) = (instance.health_script(), &instance.stanza);
    let mut reports = cluster.facts.values().filter_map(|facts| facts.asks.get(&script)?.present());
    let Some(found) = reports.find_map(|report| Restorability::assess(instance, report)) else {
        // The cause, such as a missing primary or repository, has a line of its own.
        section.lines.push(("restorable", format!("{name}: unknown"), Tone::Warning));
        return;
    };
    push(section, "restorable", found.json(name));
    let timeline = found.timeline;
    let (text, tone) = match found.verdict {
        Verdict::Restorable(label) => (format!("yes, timeline {timeline} from backup {label}"), Tone::Calm),
        Verdict::NoBackupYet => ("no, there is no backup yet".to_owned(), Tone::Warning),
        Verdict::NotRestorable(cause) => {
            section.condition.wrong.push(format!("timeline {timeline} of {name} is not restorable: {cause}"));
            ("no".to_owned(), Tone::Alarm)
        }
    };
    section.lines.push(("restorable", format!("{name}: {text}"), tone));
}

/// Adds one line of the status script's output to the section.
fn tell(line: &str, now: u64, section: &mut Section, newest: &mut Vec<String>) {
    let (kind, rest) = line.split_once(' ').unwrap_or_default();
    let words: Vec<&str> = rest.split(' ').collect();
    let time = words[0].parse().unwrap_or(0);
    match (kind, &words[1..]) {
        ("wrong", _) => section.condition.wrong.push(rest.to_owned()),
        ("kept", [host, directory @ ..]) => {
            let directory = directory.join(" ");
            section.lines.push(("kept for undo", format!("{host}:{directory}"), Tone::Calm));
            push(section, "kept_directories", json!({ "host": host, "directory": directory, "time": time }));
        }
        ("backup", [name]) => {
            newest.push(format!("{name} {}", ago(now, time)));
            push(section, "newest_backups", json!({ "name": name, "time": time }));
        }
        ("trial", [name, backup, rows, megabytes, seconds]) => {
            let words = format!("{name} {}: {rows} rows, {megabytes} MB, {seconds} s", ago(now, time));
            section.lines.push(("restore test", words, Tone::Calm));
            let number = |text: &str| text.parse::<u64>().ok();
            let report = json!({
                "name": name, "time": time, "backup": backup, "rows": number(rows), "megabytes": number(megabytes),
                "seconds": number(seconds),
            });
            push(section, "trial_restores", report);
        }
        _ => {}
    }
}

fn push(section: &mut Section, list: &'static str, value: Value) {
    let all = section.values.entry(list).or_insert_with(|| Value::Array(Vec::new()));
    if let Some(all) = all.as_array_mut() {
        all.push(value);
    }
}

fn ago(now: u64, time: u64) -> String {
    match now.saturating_sub(time) / HOUR {
        0 => "within the last hour".to_owned(),
        hours @ 1..48 => format!("{hours} h ago"),
        hours => format!("{} days ago", hours / 24),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ages_are_told_and_what_is_late_is_wrong() {
        let (mut section, mut newest) = (Section::default(), Vec::new());
        let now = 1_797_844_545;
        for line in [
            "backup 1797840945 cold",
            "wrong the newest good backup of warm is 9 days old",
            "trial 1797585345 cold 20261218-091540F 12345 23 7",
            "",
            "trial",
        ] {
            tell(line, now, &mut section, &mut newest);
        }
        assert_eq!(newest, ["cold 1 h ago"]);
        assert_eq!(section.condition.wrong, ["the newest good backup of warm is 9 days old"]);
        let lines = [("restore test", "cold 3 days ago: 12345 rows, 23 MB, 7 s".to_owned(), Tone::Calm)];
        assert_eq!(section.lines, lines);
        assert_eq!(section.values["trial_restores"][0]["rows"], 12345);
        assert_eq!(section.values["newest_backups"][0]["name"], "cold");
    }
}
