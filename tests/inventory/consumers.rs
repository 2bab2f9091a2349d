//! Compares the value types with the programs that receive the values, on generated values.
//!
//! The ignored tests need `amtool`, `haproxy` and `docker` in `PATH`. `tests/all` runs them in the full tier.

use std::collections::BTreeSet;
use std::fs;
use std::process::{Command, Output};

use jiff::civil::{DateTime, date};
use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use serde_json::json;

use super::one_key::{OneKey, key};
use crate::seed::seed;
use crate::tier::sample;

/// Generates distinct strings from `parts`, in which `|` separates the alternatives of each part.
fn generate(parts: &[&str], count: usize) -> Vec<String> {
    let mut random = StdRng::seed_from_u64(seed());
    let mut one = || -> String {
        let mut choose = |part: &&str| {
            let alternatives: Vec<&str> = part.split('|').collect();
            // The first alternative is valid, and frequent enough that many strings are valid too.
            if random.random_bool(0.6) { alternatives[0] } else { *alternatives.choose(&mut random).unwrap() }
                .to_owned()
        };
        parts.iter().map(&mut choose).collect()
    };
    (0..count).map(|_| one()).collect::<BTreeSet<_>>().into_iter().collect()
}

/// Returns the string that templates see for `text`, or `None` if the key refuses it.
fn read(key: &OneKey, is_list: bool, text: &str) -> Option<String> {
    let read = key.read(&if is_list { json!([text]) } else { json!(text) }.to_string()).ok()?;
    Some(if is_list { &read[0] } else { &read }.as_str().unwrap().to_owned())
}

fn run(command: &mut Command) -> (bool, String) {
    let Output { status, stdout, stderr } =
        command.output().unwrap_or_else(|error| panic!("{command:?}: {error}"));
    (status.success(), String::from_utf8([stdout, stderr].concat()).unwrap())
}

/// Returns the first times at which `event` triggers in 2030, or `None` if systemd refuses it.
fn triggers(event: &str, count: usize) -> Option<Vec<String>> {
    let options = [
        "calendar".to_owned(),
        "--base-time=2029-12-31 23:59:59".to_owned(),
        format!("--iterations={count}"),
    ];
    let (is_valid, output) =
        run(Command::new("systemd-analyze").env("TZ", "UTC").args(options).args(["--", event]));
    let times = output.lines().filter(|line| line.contains("Next elapse") || line.contains("Iter"));
    let times = times.filter_map(|line| Some(line.split_once(": ")?.1.get(4..20)?.to_owned()));
    is_valid.then(|| times.collect())
}

#[test]
fn calendar_events_agree_with_systemd() {
    let number = "2|*|0|05|23|24|59|60|*/5|0/5|20/5|58/5|1,3|*,1|1..5|5..1|3..3|1..9/4|1-5|";
    let day = "*|1|31|32|0|*/2|1/7|7/1|28/7|1..7|1,15|29";
    let weekdays = "|Mon |sunday |Mon..Fri |Sat,Sun |Fri-Sun |Sun..Mon |Mon, Tue |Mo ";
    let seconds = "|:00|:*|:30.5|:0/10|:*/10|:1..1|:1..9|:60|:1.x";
    let zone = "| UTC| Europe/Berlin|  UTC| Mars/Base| ";
    let events = generate(
        &[
            weekdays,
            "*-*|*-1|*-*/3|*-1/3|*-13|2031-*|*",
            "-|~",
            day,
            " |  ",
            number,
            ":",
            number,
            seconds,
            zone,
        ],
        1500,
    );
    let (mut accepted, mut wrong) = (0, Vec::new());
    for event in sample(events, 10) {
        let is_accepted = (key("dumps.schedule").accepts)(&json!(event).to_string());
        accepted += usize::from(is_accepted);
        if is_accepted != triggers(&event, 1).is_some() {
            wrong.push((event, is_accepted));
        }
    }
    assert!(wrong.is_empty() && accepted > 0, "{accepted} accepted: {wrong:?}");
}

/// Returns true if a field of a cron line matches `value`. `first` is the lowest value of the field.
fn cron_matches(field: &str, value: i8, first: i8) -> bool {
    field.split(',').any(|part| {
        let (span, step) = part.split_once('/').unwrap_or((part, "1"));
        let (from, to) = span.split_once('-').unwrap_or((span, span));
        let (from, to) = (from.parse().unwrap_or(first), to.parse().unwrap_or(i8::MAX));
        (from..=to).contains(&value) && (value - from) % step.parse::<i8>().unwrap() == 0
    })
}

#[test]
fn a_cron_line_triggers_at_the_same_times_in_systemd() {
    let days = "* * *|1 * *|*/2 * *|10-20/5 1,2 *|* */3 *|* * 0|* * 7|* * 1-5|* 2 5-7|* * */2";
    let lines = generate(&["30|0|*/15|*/7|5,35|10-20/5|*", " ", "3|*|*/6|*/5|8-17|0,12", " ", days], 200);
    let schedule = OneKey::new("dumps.schedule");
    for line in sample(lines, 8) {
        let fields: Vec<&str> = line.split(' ').collect();
        let days = date(2030, 1, 1).series(jiff::Span::new().days(1)).filter(|day| {
            let weekdays = [day.weekday().to_sunday_zero_offset(), day.weekday().to_monday_one_offset()];
            cron_matches(fields[2], day.day(), 1)
                && cron_matches(fields[3], day.month(), 1)
                && weekdays.iter().any(|weekday| cron_matches(fields[4], *weekday, 0))
        });
        let times = days.flat_map(|day| {
            (0..24).flat_map(move |hour| (0..60).map(move |minute| day.at(hour, minute, 0, 0)))
        });
        let is_due = |time: &DateTime| {
            cron_matches(fields[0], time.minute(), 0) && cron_matches(fields[1], time.hour(), 0)
        };
        let expected = times.filter(is_due).take(40).map(|time| time.strftime("%F %R").to_string());
        let event = read(&schedule, false, &line).unwrap();
        assert_eq!(triggers(&event, 40), Some(expected.collect()), "{line} as {event}");
    }
}

/// Returns the output of `docker create` for a daemon that does not exist. The client checks its arguments first.
fn docker_create(arguments: &[&str]) -> String {
    let dir = tempfile::tempdir().unwrap();
    let host = format!("unix://{}/absent", dir.path().display());
    let mut docker = Command::new("docker");
    run(docker.env("DOCKER_CONFIG", dir.path()).env("DOCKER_HOST", host).arg("create").args(arguments)).1
}

#[test]
#[ignore = "needs docker"]
fn image_references_agree_with_docker() {
    let digest = format!("|@sha256:{0}|@sha256:{0}0|@sha256:ab|@", "0a".repeat(32));
    let registry = "|ghcr.io/|Ghcr.IO/|localhost/|r:5000/|r:x/|a_b.c/|-a.b/|a..b/|/";
    let images = generate(
        &[
            registry,
            "|you/|You/|a//",
            "shop|Shop|a.b|a__b|a___b|a--b|a.-b|a-|_a|",
            ":1.4|:V_1|:|:.1|:-1|:a:b|",
            &digest,
        ],
        400,
    );
    let mut accepted = 0;
    for image in &images {
        let is_accepted = (key("app.image").accepts)(&json!(image).to_string());
        let output = docker_create(&["--", image]);
        // Docker takes a first component with a capital for a registry, which a node could not resolve.
        let is_stricter = image.starts_with("You/") || image.is_empty();
        assert_eq!(is_accepted, output.contains("/absent") && !is_stricter, "{image}: {output}");
        accepted += usize::from(is_accepted);
    }
    assert!(accepted > 20 && accepted < images.len());
}

#[test]
#[ignore = "needs docker"]
fn every_memory_limit_of_docker_is_accepted() {
    let memory = OneKey::new("app.memory");
    let sizes = generate(&["512|64|7.5", "| ", "m|M|g|G|mb|MB|GB|MiB|gib|x|mm"], 150);
    let valid: Vec<_> =
        sizes.iter().filter(|size| docker_create(&["--memory", size, "a"]).contains("/absent")).collect();
    assert!(valid.len() > 10 && valid.len() < sizes.len());
    for size in valid {
        assert!(read(&memory, false, size).is_some(), "{size}");
    }
}

/// Asserts that `program` accepts the configuration with each value that the key at `path` accepts.
fn check_config(path: &str, values: &[String], program: &[&str], config: impl Fn(&str) -> String) {
    let (inventory, file) = (OneKey::new(path), tempfile::NamedTempFile::new().unwrap());
    let accepted: Vec<String> =
        values.iter().filter_map(|text| read(&inventory, key(path).expects == "a list", text)).collect();
    assert!(accepted.len() > 5 && accepted.len() < values.len(), "{path}: {accepted:?}");
    for value in accepted {
        fs::write(file.path(), config(&value)).unwrap();
        let (is_valid, output) = run(Command::new(program[0]).args(&program[1..]).arg(file.path()));
        assert!(is_valid, "{path} = {value}: {output}");
    }
}

#[test]
#[ignore = "needs amtool"]
fn alertmanager_accepts_mail_settings_and_durations() {
    let amtool = ["amtool", "check-config"];
    let config = |to: &str, server: &str, interval: &str| {
        let server = if server.contains(':') { server.to_owned() } else { format!("{server}:587") };
        let mail = json!({ "to": to, "from": to, "smarthost": server });
        json!({ "route": { "receiver": "a", "repeat_interval": interval }, "receivers": [{ "name": "a", "email_configs": [mail] }] })
            .to_string()
    };
    let addresses = generate(
        &["a|o'brien|a+b|a.b|a..b|a b|", "@", "example.org|localhost|bücher.example|a.example.|a..b"],
        400,
    );
    check_config("receiver.to", &addresses, &amtool, |to| config(to, "a", "1h"));
    let servers =
        generate(&["mail.example.org|192.0.2.1|[::1]|::1|a..b|smtp://a", "|:25|:465|:0|:smtp|:"], 400);
    check_config("receiver.smtp", &servers, &amtool, |server| config("a@b.c", server, "1h"));
    let durations = generate(&["2|90|1.5|1h30", "| ", "m|h|min|minutes|hours|d|w|x"], 400);
    check_config("monitoring.repeat_interval", &durations, &amtool, |interval| {
        config("a@b.c", "a", interval)
    });
}

#[test]
#[ignore = "needs haproxy"]
fn haproxy_accepts_networks() {
    let addresses = "2400:cb00::|192.0.2.0|192.0.2.7|::|::1|2001:DB8:0::|::ffff:192.0.2.0|2001:db8|192.0.2";
    let networks = generate(&[addresses, "/32||/0|/24|/64|/128|/129|/x|/"], 300);
    check_config("edge.trusted_proxies", &networks, &["haproxy", "-c", "-f"], |network| {
        format!(
            "frontend a\n mode http\n bind 127.0.0.1:8080\n timeout client 1s\n http-request deny unless {{ src {network} }}\n"
        )
    });
}
