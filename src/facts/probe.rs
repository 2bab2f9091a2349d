//! Builds the probe script for a set of needs, with one section per kind of fact.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use super::needs::Needs;
use super::ownership::{removals, shipped};
use super::question::{self, SECTION_SECONDS};
use super::{host, lan};
use crate::reading::NOT_THERE;
use crate::shell::quote;

const CONFINE: &str = include_str!("confine.sh");

/// Returns the probe as a single Perl program, or `None` if some of `needs` require a shell. This
/// form saves the host from starting a shell and a second Perl process.
pub fn probe_program(needs: &Needs, nonce: &str) -> Option<String> {
    let alone = quick(needs, nonce).is_empty() && slow(needs, nonce).iter().all(String::is_empty);
    alone.then(|| host::program(needs, nonce))
}

/// Returns the probe as a POSIX sh script. The section markers contain `nonce`, so that no output
/// from the host can be mistaken for a marker.
pub fn probe_body(needs: &Needs, nonce: &str) -> String {
    // The Perl program runs first, so that truncated output cannot hide pending restarts.
    let quick = format!("printf %s {} | perl\n{}", quote(&host::program(needs, nonce)), quick(needs, nonce));
    format!(
        "LC_ALL=C QUOTING_STYLE=literal TZ=UTC0; export LC_ALL QUOTING_STYLE TZ\n{}",
        beside(&quick, &slow(needs, nonce))
    )
}

/// Returns the sections that query no service and that the Perl program does not cover.
fn quick(needs: &Needs, nonce: &str) -> String {
    let mut probe = Builder { text: String::new(), nonce };
    // A file that is not a key yields the hash of empty input, which matches no certificate.
    probe.items("public_keys", &needs.public_keys, |path| {
        let key = format!("openssl pkey -passin pass: -in {} -pubout -outform DER | sha256sum", quote(path));
        let hash = question::timed(&key);
        format!(
            "[ -e {0} ] || exit {NOT_THERE}; [ -f {0} ] && command -v openssl >/dev/null && {hash}",
            quote(path)
        )
    });
    for (name, asked, ask) in [
        ("removals", &needs.removals, removals as fn(&_) -> _),
        ("shipped", &needs.shipped, shipped),
        ("changed", &needs.changed, question::changed),
    ] {
        if !asked.is_empty() {
            probe.section(name, &ask(asked));
        }
    }
    probe.text
}

/// Returns the parts of the probe that mostly wait for services: playbook guards and queries,
/// component queries and the network scan.
fn slow(needs: &Needs, nonce: &str) -> Vec<String> {
    let builder = || Builder { text: String::new(), nonce };
    let mut asked = builder();
    asked.items("checks", &needs.checks, |check| format!("{} >&2", question::timed(check)));
    if !needs.confined.is_empty() {
        asked.text.push_str(CONFINE);
        let checks = needs.confined.keys().cloned().collect();
        let ask = |check: &str| format!("hac_confine {SECTION_SECONDS} {}", quote(check));
        asked.items("confined", &checks, ask);
    }
    let mut services_asked = builder();
    services_asked.at_once("asks", &needs.asks, |ask| match needs.fed.get(ask) {
        Some(text) => format!("printf %s {} | {}", quote(text.expose()), question::timed(ask)),
        None => question::timed(ask),
    });
    let lan = needs.lan.iter().map(|asked| vec![("lan".to_owned(), lan::ask(asked, SECTION_SECONDS))]);
    let services = needs.services.sections(SECTION_SECONDS).into_iter().chain(lan).map(|sections| {
        let mut part = builder();
        for (name, body) in &sections {
            part.section(name, body);
        }
        part
    });
    [asked, services_asked].into_iter().chain(services).map(|part| part.text).collect()
}

/// Returns a script that runs the `slow` parts concurrently with `fast`.
///
/// Each slow part writes to a pipe that is read only after all earlier output is printed. This
/// keeps the sections intact without a temporary file.
fn beside(quick: &str, slow: &[String]) -> String {
    let wrap = |text: String, part: &String| format!("{{\n{part}}} </dev/null | {{\n{text}exec cat\n}}\n");
    slow.iter().filter(|part| !part.is_empty()).fold(quick.to_owned(), wrap)
}

struct Builder<'a> {
    text: String,
    nonce: &'a str,
}

impl Builder<'_> {
    fn section(&mut self, name: &str, body: &str) {
        let (nonce, name) = (self.nonce, quote(name));
        let _ = write!(
            self.text,
            "printf '%s begin %s\\n' {nonce} {name}\n{body} 2>/dev/null </dev/null\nprintf '\\n%s end %s %s\\n' {nonce} {name} $?\n"
        );
    }

    /// Adds a section that runs one command per value, in sequence. Each output is framed and
    /// numbered in the order of the set.
    fn items(&mut self, name: &str, values: &BTreeSet<String>, command: impl Fn(&str) -> String) {
        if !values.is_empty() {
            let body = self.framed(values, command).concat();
            self.section(name, &format!("{{\n{body}}}"));
        }
    }

    /// Adds a section like `add_items`, but runs the commands concurrently because they wait for
    /// services.
    fn at_once(&mut self, name: &str, values: &BTreeSet<String>, command: impl Fn(&str) -> String) {
        if !values.is_empty() {
            let body = beside("", &self.framed(values, command));
            self.section(name, &format!("{{\n{body}}}"));
        }
    }

    fn framed(&self, values: &BTreeSet<String>, command: impl Fn(&str) -> String) -> Vec<String> {
        let nonce = self.nonce;
        let one = |(index, value): (usize, &String)| {
            let command = command(value);
            format!(
                "printf '%s item {index}\\n' {nonce}; ( {command} ); printf '\\n%s done %s\\n' {nonce} $?\n"
            )
        };
        values.iter().enumerate().map(one).collect()
    }
}

#[cfg(test)]
mod tests {
    use std::fs::read_to_string;

    use super::*;
    use crate::facts::{Fact, parse};
    use crate::secret::Secret;

    #[test]
    fn a_question_reads_its_text() {
        let mut needs = Needs::default();
        needs.feed(
            "cat; ps -eo args | grep -c '[f]ed by hand' || :".to_owned(),
            Secret::new("it's fed by hand\n"),
        );
        let sh =
            std::process::Command::new("sh").arg("-c").arg("exec sh").stdin(script(&needs)).output().unwrap();
        let facts = parse(&String::from_utf8_lossy(&sh.stdout), &needs, "n0nce").unwrap();
        assert_eq!(facts.asks.into_values().next(), Some(Fact::Present("it's fed by hand\n0\n".to_owned())));
    }

    /// Writes the probe to a file so that, as on a host, it does not appear in the shell's
    /// arguments.
    fn script(needs: &Needs) -> std::fs::File {
        let mut file = tempfile::tempfile().unwrap();
        std::io::Write::write_all(&mut file, probe_body(needs, "n0nce").as_bytes()).unwrap();
        std::io::Seek::rewind(&mut file).unwrap();
        file
    }

    /// Uses the test machine's own sh, which is dash on Debian.
    #[test]
    fn reads_whole_values_below_proc_sys() {
        let needs = Needs { sysctls: ["kernel.osrelease".to_owned()].into(), ..Needs::default() };
        let sh =
            std::process::Command::new("sh").arg("-c").arg(probe_body(&needs, "n0nce")).output().unwrap();
        let facts = parse(&String::from_utf8_lossy(&sh.stdout), &needs, "n0nce").unwrap();
        let release = read_to_string("/proc/sys/kernel/osrelease").unwrap();
        assert_eq!(facts.sysctls["kernel.osrelease"], Fact::Present(release.trim().to_owned()));
        let boot = read_to_string("/proc/sys/kernel/random/boot_id").unwrap();
        assert_eq!(facts.identity.boot_id, boot.trim());
        assert_eq!(facts.identity.hostname, read_to_string("/proc/sys/kernel/hostname").unwrap().trim());
    }
}
