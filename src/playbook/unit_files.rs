//! Turns the keys `unit_file` and `schedule` of a `unit` step into `file` steps that notify the unit.

use std::ops::Range;
use std::sync::Arc;

use toml::Spanned;
use toml::de::{DeArray, DeTable, DeValue};

use crate::base::problem::Problem;
use crate::base::span::Source;
use crate::inventory::value::schedule::calendar;

type Value<'t> = Spanned<DeValue<'t>>;

/// The keys that decide where and when a step runs, which its files share.
const INHERITED_KEYS: [&str; 5] = ["when", "each", "scope", "phase", "once"];

/// Inserts the `file` steps before their units, in the array of steps named `array`. Returns their spans.
pub(super) fn add_file_steps(
    document: &mut DeTable<'_>,
    array: &str,
    source: &Arc<Source>,
) -> Result<Vec<Range<usize>>, Problem> {
    let Some(DeValue::Array(steps)) = document.get_mut(array).map(Spanned::get_mut) else {
        return Ok(Vec::new());
    };
    let mut added = Vec::new();
    for step in std::mem::replace(steps, DeArray::new()) {
        for file in file_steps(step.get_ref(), source)? {
            added.push(file.span());
            steps.push(file);
        }
        steps.push(step);
    }
    Ok(added)
}

fn file_steps<'t>(step: &DeValue<'t>, source: &Arc<Source>) -> Result<Vec<Value<'t>>, Problem> {
    let (template, schedule) = (step.get("unit_file"), step.get("schedule"));
    let Some(key) = schedule.or(template) else { return Ok(Vec::new()) };
    let problem =
        |message: &str, help: &str| Problem::error(source, "HAC-E082", key.span(), message).help(help);
    let Some(unit) = step
        .get("unit")
        .and_then(|unit| text_of(unit.get_ref(), "name"))
        .filter(|name| name.rsplit('}').next().is_some_and(|end| end.contains('.')))
    else {
        return Err(problem(
            "this key needs a `unit` step with a full unit name",
            "add a suffix, as in unit = { name = \"shop.service\" }",
        ));
    };
    let mut files = Vec::new();
    let mut defined = unit.to_owned();
    if let Some(schedule) = text_of(step, "schedule") {
        let Some(name) = unit.strip_suffix(".timer") else {
            return Err(problem("`schedule` applies only to a timer", "end the unit's name with .timer"));
        };
        if let Err(invalid) = calendar(schedule)
            && !schedule.contains('{')
        {
            return Err(problem(
                &format!("`schedule` {}", invalid.message),
                &invalid.help.unwrap_or_default(),
            ));
        }
        let content = format!(
            "# Managed by hacluster.\n[Unit]\nDescription=Schedule of {name}\n\n\
             [Timer]\nOnCalendar={schedule}\nPersistent=true\n\n[Install]\nWantedBy=timers.target\n"
        );
        files.push(file_step(step, unit, ("content", text(&content, &key.span()))));
        defined = format!("{name}.service");
    }
    files.extend(template.map(|template| file_step(step, &defined, ("template", template.clone()))));
    Ok(files)
}

/// Returns the step that writes the file of `unit`. `content` is its `template` or `content` entry.
fn file_step<'t>(step: &DeValue<'t>, unit: &str, content: (&'static str, Value<'t>)) -> Value<'t> {
    let (span, name) = (&content.1.span(), text_of(step, "name").unwrap_or_default());
    let subject = name.strip_suffix("service").or_else(|| name.strip_suffix("timer"));
    let prefix = subject
        .filter(|subject| subject.is_empty() || subject.ends_with('-'))
        .map_or_else(|| format!("{name}-"), str::to_owned);
    let suffix = if unit.rsplit('.').next() == Some("timer") { "timer-file" } else { "unit-file" };
    let path = text(&format!("/etc/systemd/system/{unit}"), span);
    let own = [
        ("name", text(&(prefix + suffix), span)),
        ("notify", Spanned::new(span.clone(), DeValue::Array([text(name, span)].into_iter().collect()))),
        ("file", table([("path", path), content, ("lint", text("systemd", span))], span)),
    ];
    let inherited = INHERITED_KEYS.into_iter().filter_map(|key| Some((key, step.get(key)?.clone())));
    table(own.into_iter().chain(inherited), span)
}

fn text_of<'v>(table: &'v DeValue<'_>, key: &str) -> Option<&'v str> {
    table.get(key)?.get_ref().as_str()
}

fn text<'t>(text: &str, span: &Range<usize>) -> Value<'t> {
    Spanned::new(span.clone(), DeValue::String(text.to_owned().into()))
}

fn table<'t>(entries: impl IntoIterator<Item = (&'static str, Value<'t>)>, span: &Range<usize>) -> Value<'t> {
    let entries = entries.into_iter().map(|(key, value)| (Spanned::new(span.clone(), key.into()), value));
    Spanned::new(span.clone(), DeValue::Table(entries.collect()))
}

#[cfg(test)]
mod tests {
    use crate::base::span::Source;
    use crate::playbook::resource::Kind;
    use crate::playbook::{StepKind, parse};

    const PLAYBOOK: &str = r#"playbook = { name = "shop", title = "a shop" }
[[step]]
name      = "report"
when      = "shop.reports"
unit_file = "report.j2"
schedule  = "daily"
unit      = { name = "report.timer" }
"#;

    #[test]
    fn a_scheduled_unit_gets_a_timer_and_a_service() {
        let playbook = parse(&Source::new("shop.toml", PLAYBOOK)).unwrap();
        let expected = [
            ("report-timer-file", "timer", "\nOnCalendar=daily\n"),
            ("report-unit-file", "service", "report.j2"),
        ];
        assert_eq!(playbook.steps().len(), 3);
        for (step, (name, suffix, content)) in playbook.steps().iter().zip(expected) {
            let StepKind::One(Kind::File(file)) = &step.kind else { panic!("{name}") };
            assert_eq!(
                (
                    &*step.name,
                    step.notify[0].get_ref().as_str(),
                    step.when.as_ref().unwrap().get_ref().as_str()
                ),
                (name, "report", "shop.reports")
            );
            assert_eq!(file.path, format!("/etc/systemd/system/report.{suffix}"));
            assert!(file.content.as_ref().or(file.template.as_ref()).unwrap().contains(content));
        }
    }

    #[test]
    fn names_are_split_only_at_literal_separators() {
        let read =
            |old, new| parse(&Source::new("shop.toml", PLAYBOOK.replace("schedule ", "#").replace(old, new)));
        assert!(read("report.timer", "report-{{ it.name }}").is_err());
        assert_eq!(read("\"report\"", "\"eggtimer\"").unwrap().steps()[0].name, "eggtimer-timer-file");
    }

    #[test]
    fn misplaced_keys_are_reported_at_their_line() {
        for (old, new) in [
            ("report.timer", "report.service"),
            ("unit      =", "group ="),
            ("\"daily\"", "5"),
            ("daily", "every tuesday"),
        ] {
            let error = parse(&Source::new("shop.toml", PLAYBOOK.replace(old, new))).unwrap_err().to_string();
            assert!(error.starts_with("shop.toml:6:13: error[HAC-E082]"), "{error}");
        }
    }
}
