//! Builds the probe script for a set of needs, with one section per kind of fact.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use super::commands::{self, SECTION_SECONDS};
use super::needs::Needs;
use super::ownership::{package_defaults_command, removals_command};
use super::{host, lan};
use crate::base::shell::quote;
use crate::facts::reading::NOT_FOUND_STATUS;

const CONFINE: &str = include_str!("confine.sh");

/// Returns the probe as a single Perl program, or `None` if some of `needs` require a shell. This
/// form saves the host from starting a shell and a second Perl process.
pub fn probe_program(needs: &Needs, nonce: &str) -> Option<String> {
    let is_perl_only =
        fast_sections(needs, nonce).is_empty() && slow_sections(needs, nonce).iter().all(String::is_empty);
    is_perl_only.then(|| host::build_program(needs, nonce))
}

/// Returns the probe as a POSIX sh script. The section markers contain `nonce`, so that no output
/// from the host can be mistaken for a marker.
pub fn probe_body(needs: &Needs, nonce: &str) -> String {
    // The Perl program, which reports the pending restarts, runs first so that truncated output cannot hide
    // them.
    let quick = format!(
        "printf %s {} | perl\n{}",
        quote(&host::build_program(needs, nonce)),
        fast_sections(needs, nonce)
    );
    format!(
        "LC_ALL=C QUOTING_STYLE=literal TZ=UTC0; export LC_ALL QUOTING_STYLE TZ\n{}",
        concurrent_script(&quick, &slow_sections(needs, nonce))
    )
}

/// Returns the probe sections that query no service and that the Perl program does not cover.
fn fast_sections(needs: &Needs, nonce: &str) -> String {
    let mut probe = SectionBuilder { text: String::new(), nonce };
    // For a file that is not a private key, the output is empty, and its hash matches no certificate.
    if !needs.public_keys.is_empty() {
        let _ = writeln!(probe.text, "export HAC_PUBLIC_KEY={}", quote(include_str!("public_key.pl")));
    }
    probe.add_items("public_keys", &needs.public_keys, |path| {
        let hash =
            commands::with_timeout(&format!("perl -e \"$HAC_PUBLIC_KEY\" -- {} | sha256sum", quote(path)));
        format!(
            "[ -e {0} ] || exit {NOT_FOUND_STATUS}; [ -f {0} ] && command -v openssl >/dev/null && {hash}",
            quote(path)
        )
    });
    for (name, keys, command) in [
        ("removals", &needs.removals, removals_command as fn(&_) -> _),
        ("shipped", &needs.package_defaults, package_defaults_command),
        ("changed", &needs.change_times, commands::change_times_command),
    ] {
        if !keys.is_empty() {
            probe.add_section(name, &command(keys));
        }
    }
    probe.text
}

/// Returns the parts of the probe that mostly wait for services: playbook guards and queries,
/// component queries and the network scan.
fn slow_sections(needs: &Needs, nonce: &str) -> Vec<String> {
    let builder = || SectionBuilder { text: String::new(), nonce };
    let mut guards = builder();
    guards.add_items("checks", &needs.checks, |check| format!("{} >&2", commands::with_timeout(check)));
    if !needs.confined.is_empty() {
        guards.text.push_str(CONFINE);
        let checks = needs.confined.keys().cloned().collect();
        let command = |check: &str| format!("hac_confine {SECTION_SECONDS} {}", quote(check));
        guards.add_items("confined", &checks, command);
    }
    let mut service_queries = builder();
    service_queries.add_concurrent_items("asks", &needs.queries, |query| {
        match needs.query_inputs.get(query) {
            Some(text) => format!("printf %s {} | {}", quote(text.expose()), commands::with_timeout(query)),
            None => commands::with_timeout(query),
        }
    });
    let lan = needs.lan.iter().map(|scan| vec![("lan".to_owned(), lan::scan_command(scan, SECTION_SECONDS))]);
    let services = needs.services.sections(SECTION_SECONDS).into_iter().chain(lan).map(|sections| {
        let mut part = builder();
        for (name, body) in &sections {
            part.add_section(name, body);
        }
        part
    });
    [guards, service_queries].into_iter().chain(services).map(|part| part.text).collect()
}

/// Returns a script that runs the `slow` parts concurrently with `fast`.
///
/// Each slow part writes to a pipe that is read only after all earlier output is printed. This
/// keeps the sections intact without a temporary file.
fn concurrent_script(fast: &str, slow: &[String]) -> String {
    let wrap = |text: String, part: &String| format!("{{\n{part}}} </dev/null | {{\n{text}exec cat\n}}\n");
    slow.iter().filter(|part| !part.is_empty()).fold(fast.to_owned(), wrap)
}

struct SectionBuilder<'a> {
    text: String,
    nonce: &'a str,
}

impl SectionBuilder<'_> {
    fn add_section(&mut self, name: &str, body: &str) {
        let (nonce, name) = (self.nonce, quote(name));
        let _ = write!(
            self.text,
            "printf '%s begin %s\\n' {nonce} {name}\n{body} 2>/dev/null </dev/null\nprintf '\\n%s end %s %s\\n' {nonce} {name} $?\n"
        );
    }

    /// Adds a section that runs one command per value, in sequence. Each output is framed and
    /// numbered in the order of the set.
    fn add_items(&mut self, name: &str, values: &BTreeSet<String>, command: impl Fn(&str) -> String) {
        if !values.is_empty() {
            let body = self.framed_commands(values, command).concat();
            self.add_section(name, &format!("{{\n{body}}}"));
        }
    }

    /// Adds a section like `add_items`, but runs the commands concurrently because they wait for
    /// services.
    fn add_concurrent_items(
        &mut self,
        name: &str,
        values: &BTreeSet<String>,
        command: impl Fn(&str) -> String,
    ) {
        if !values.is_empty() {
            let body = concurrent_script("", &self.framed_commands(values, command));
            self.add_section(name, &format!("{{\n{body}}}"));
        }
    }

    fn framed_commands(&self, values: &BTreeSet<String>, command: impl Fn(&str) -> String) -> Vec<String> {
        let nonce = self.nonce;
        let frame = |(index, value): (usize, &String)| {
            let command = command(value);
            format!(
                "printf '%s item {index}\\n' {nonce}; ( {command} ); printf '\\n%s done %s\\n' {nonce} $?\n"
            )
        };
        values.iter().enumerate().map(frame).collect()
    }
}

#[cfg(test)]
mod tests {
    use std::fs::read_to_string;

    use super::*;
    use crate::facts::{Fact, parse_facts};
    use crate::secrets::secret::Secret;

    #[test]
    fn query_receives_its_input_on_stdin() {
        let mut needs = Needs::default();
        needs.add_query_with_input(
            "cat; ps -eo args | grep -c '[f]ed by hand' || :".to_owned(),
            Secret::new("it's fed by hand\n"),
        );
        let sh = std::process::Command::new("sh")
            .arg("-c")
            .arg("exec sh")
            .stdin(script_file(&needs))
            .output()
            .unwrap();
        let facts = parse_facts(&String::from_utf8_lossy(&sh.stdout), &needs, "n0nce").unwrap();
        assert_eq!(
            facts.query_outputs.into_values().next(),
            Some(Fact::Present("it's fed by hand\n0\n".to_owned()))
        );
    }

    /// Writes the probe to a file so that, as on a host, it does not appear in the shell's
    /// arguments.
    fn script_file(needs: &Needs) -> std::fs::File {
        let mut file = tempfile::tempfile().unwrap();
        std::io::Write::write_all(&mut file, probe_body(needs, "n0nce").as_bytes()).unwrap();
        std::io::Seek::rewind(&mut file).unwrap();
        file
    }

    /// This test uses the test machine's own sh, which is dash on Debian.
    #[test]
    fn reads_whole_values_below_proc_sys() {
        let needs = Needs { sysctls: ["kernel.osrelease".to_owned()].into(), ..Needs::default() };
        let sh =
            std::process::Command::new("sh").arg("-c").arg(probe_body(&needs, "n0nce")).output().unwrap();
        let facts = parse_facts(&String::from_utf8_lossy(&sh.stdout), &needs, "n0nce").unwrap();
        let release = read_to_string("/proc/sys/kernel/osrelease").unwrap();
        assert_eq!(facts.sysctls["kernel.osrelease"], Fact::Present(release.trim().to_owned()));
        let boot = read_to_string("/proc/sys/kernel/random/boot_id").unwrap();
        assert_eq!(facts.identity.boot_id, boot.trim());
        assert_eq!(facts.identity.hostname, read_to_string("/proc/sys/kernel/hostname").unwrap().trim());
    }
}
