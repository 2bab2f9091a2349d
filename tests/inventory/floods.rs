//! Pathological inventories must parse in bounded time and produce a bounded amount of output.

use std::fmt::Write as _;
use std::time::Duration;

use hacluster::inventory;
use hacluster::report::problems::text;
use hacluster::report::ui::OutputStyle;

use super::problems;

/// The CPU time limit. A debug build needs up to 2 s, or 5 s on a busy CI machine. A quadratic
/// algorithm would take minutes.
const LIMIT: Duration = Duration::from_secs(20);

/// Returns the CPU time of this thread. The first field of `schedstat` holds it in nanoseconds.
fn thread_cpu_time() -> Duration {
    let text = std::fs::read_to_string("/proc/thread-self/schedstat").unwrap();
    Duration::from_nanos(text.split(' ').next().unwrap().parse().unwrap())
}

const HEAD: &str = "[cluster]\nname = \"a\"\n[network]\nsubnet = \"10.0.0.0/8\"\n";

fn numbered(count: u32, line: &str) -> String {
    (0..count).fold(String::new(), |mut text, at| {
        writeln!(text, "{}", line.replace('#', &at.to_string())).unwrap();
        text
    })
}

fn floods() -> Vec<(&'static str, String)> {
    let in_table = |table: &str, line: &str| format!("{HEAD}[{table}]\n{}", numbered(50_000, line));
    vec![
        ("headers on one line", "[x]".repeat(200_000)),
        ("headers", "[x]\n".repeat(150_000)),
        ("node headers with single brackets", format!("{HEAD}{}", "[node]\n[x]\n".repeat(50_000))),
        ("unknown keys", numbered(60_000, "k# = 1")),
        ("unknown keys of a table", in_table("postgres", "k# = 1")),
        ("unknown tables", numbered(60_000, "[t#]")),
        ("tables in tables", numbered(20_000, "[postgres.parameters.a#.b]\nx = 1")),
        ("parameters", in_table("postgres.parameters", "p# = 1")),
        ("limits", in_table("limits", "p# = 1")),
        ("firewall", format!("{HEAD}{}", "[[firewall.allow]]\n".repeat(40_000))),
        ("grants", format!("{HEAD}{}", "[[postgres.grant]]\nuser = \"a\"\n".repeat(30_000))),
        ("nodes", format!("{HEAD}{}", "[[node]]\n".repeat(1_000))),
        ("items", format!("{HEAD}ntp_servers = [\n{}]\n", "\"!\",\n".repeat(100_000))),
        ("one line", format!("a = \"{}\"", "x".repeat(1_000_000))),
        ("unterminated string", format!("a = \"{}", "x".repeat(1_000_000))),
        ("no values", "a = = 1\n".repeat(100_000)),
        ("many keys on a line", "a=1;".repeat(200_000)),
        ("brackets", format!("a = {}", "[".repeat(1_000_000))),
        ("brackets over lines", "a = [\n".repeat(100_000)),
        ("dots", format!("a{} = 1", ".a".repeat(8_000))),
        ("quotes", "\"\"\"\n".repeat(200_000)),
        ("conflicts", "<<<<<<< a\n".repeat(100_000)),
        ("private keys", "-----BEGIN PRIVATE KEY\n".repeat(40_000)),
        ("passwords", numbered(40_000, "password = \"p#\"")),
        ("passwords on a line", format!("a = \"{}\"\n", "password=x ".repeat(1_400)).repeat(64)),
    ]
}

#[test]
fn pathological_input_has_bounded_time_and_output() {
    for (name, input) in floods() {
        assert!(input.len() <= 1024 * 1024, "{name} would be rejected for its size alone");
        let start = thread_cpu_time();
        let result = inventory::parse("flood.toml", input.as_bytes());
        let shown = text(problems(&result), OutputStyle::default());
        let took = thread_cpu_time().checked_sub(start).unwrap();
        assert!(took < LIMIT, "{name}: {took:?}");
        assert!(!problems(&result).is_empty(), "{name}");
        assert!(shown.len() < 20_000 && shown.lines().count() <= 20 * 24, "{name}: {} bytes", shown.len());
        for line in shown.lines() {
            assert!(line.chars().count() <= 100, "{name}: {line}");
        }
    }
}
