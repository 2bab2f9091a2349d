//! Owns the text of a probe: needs become one POSIX sh script, batched by kind.
//! Must not know how the text travels nor how its answer is read.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use super::needs::Needs;
use super::ownership::{removals, shipped};
use super::question::{self, SECTION_SECONDS};
use super::{host, lan};
use crate::reading::NOT_THERE;
use crate::shell::quote;

const CONFINE: &str = include_str!("confine.sh");

/// The same probe as one Perl program, where nothing else is asked. A host then starts no shell
/// and no second Perl for it.
pub fn probe_program(needs: &Needs, nonce: &str) -> Option<String> {
    let alone = quick(needs, nonce).is_empty() && slow(needs, nonce).iter().all(String::is_empty);
    alone.then(|| host::program(needs, nonce))
}

/// Builds the body of a probe. `nonce` marks the sections, so that nothing a
/// host prints can pass for one.
pub fn probe_body(needs: &Needs, nonce: &str) -> String {
    // The program comes first, so that a cut answer cannot hide debts.
    let quick = format!("printf %s {} | perl\n{}", quote(&host::program(needs, nonce)), quick(needs, nonce));
    format!(
        "LC_ALL=C QUOTING_STYLE=literal TZ=UTC0; export LC_ALL QUOTING_STYLE TZ\n{}",
        beside(&quick, &slow(needs, nonce))
    )
}

/// Sections that ask no service, and that the program does not read.
fn quick(needs: &Needs, nonce: &str) -> String {
    let mut probe = Builder { text: String::new(), nonce };
    // The hash of nothing, where the file is no key: it fits no certificate.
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

/// Sections that mostly wait for a service: what playbooks ask, and what components do.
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

/// Runs slow sections while the quick ones run. Each slow part writes into a
/// pipe that is read when all before it is printed, so sections stay whole
/// without a temporary file.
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

    /// One command each, its output framed, numbered in the set's order.
    fn items(&mut self, name: &str, values: &BTreeSet<String>, command: impl Fn(&str) -> String) {
        if !values.is_empty() {
            let body = self.framed(values, command).concat();
            self.section(name, &format!("{{\n{body}}}"));
        }
    }

    /// The same for commands that wait for services: nobody waits for all of them in turn.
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

    /// A probe's text comes to its shell by a file, as it does on a host.
    fn script(needs: &Needs) -> std::fs::File {
        let mut file = tempfile::tempfile().unwrap();
        std::io::Write::write_all(&mut file, probe_body(needs, "n0nce").as_bytes()).unwrap();
        std::io::Seek::rewind(&mut file).unwrap();
        file
    }

    /// With this machine's own sh, which is dash where it is Debian.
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
