//! Builds the probe for a set of needs: one Perl program, with one section of output per kind of fact.
//!
//! The program reads the host's basic facts itself. Everything that may wait for a service is a job, and the jobs run
//! at the same time.

use std::collections::{BTreeMap, BTreeSet};

use super::needs::Needs;
use super::ownership::{package_defaults_command, removals_command};
use super::task::{ProbeSection, SECTION_SECONDS, Task, perl_literal};
use super::{host, lan};
use crate::base::node_package;
use crate::base::shell::quote;

const JOB_LIBRARY: &str = concat!(
    include_str!("jobs.pl"),
    include_str!("tasks.pl"),
    include_str!("conditions.pl"),
    include_str!("python.pl")
);
const SANDBOX: &str = include_str!("confine.pl");

/// Returns the probe as a Perl program. The section markers contain `nonce`, so that no output from the host can be
/// mistaken for a marker. A usual section has `seconds` to finish, and the other time limits grow in proportion.
pub fn probe_program(needs: &Needs, nonce: &str, seconds: u64) -> String {
    let (settings, basic_facts) = (host::settings(needs, nonce, seconds), host::PROGRAM);
    let sections = single_sections(needs) + &list_sections(needs);
    if sections.is_empty() {
        return settings + basic_facts;
    }
    let sandbox = if needs.confined.is_empty() { "" } else { SANDBOX };
    let python = python_settings(needs, &sections);
    // The basic facts are printed first, so that truncated output cannot hide the pending restarts.
    format!(
        "{settings}sub extended {{ int $_[0] * $seconds / {SECTION_SECONDS} }}\n\
         {JOB_LIBRARY}{sandbox}{python}my $results = start_sections(\n{sections});\n\
         {basic_facts}alarm 0;\nprint <$results>;\nclose $results;\n"
    )
}

/// Returns the variables of `python.pl`, if a job runs a program of the node package.
fn python_settings(needs: &Needs, sections: &str) -> String {
    let module_of = |name| {
        let module = needs.launchers.get(name).map_or(name, String::as_str);
        node_package::has_module(module).then_some((name, module))
    };
    let modules: BTreeMap<&str, &str> = Task::programs_in(sections).filter_map(module_of).collect();
    if modules.is_empty() {
        return String::new();
    }
    let server = node_package::arguments("probe_server", modules.values().map(|module| (*module).to_owned()));
    let names = modules.into_iter().flat_map(<[&str; 2]>::from);
    format!("our %modules = {};\nour @python = {};\n", Task::call("", names), Task::call("", server))
}

/// Returns the probe as a POSIX sh script.
pub fn probe_body(needs: &Needs, nonce: &str) -> String {
    format!(
        "# shellcheck disable=SC1003,SC2016\nprintf %s {} | perl\n",
        quote(&probe_program(needs, nonce, SECTION_SECONDS.into()))
    )
}

fn job(seconds: u32, task: &Task) -> String {
    format!("    {{seconds => extended({seconds}), work => sub {{ {task} }}}},\n")
}

/// Returns the sections that have one job each.
fn single_sections(needs: &Needs) -> String {
    let mut sections = needs.services.sections();
    let mut add = |name: &str, command: String| sections.push(Task::shell(&command).into_section(name));
    if let Some(scan) = &needs.lan {
        add("lan", lan::scan_command(scan, SECTION_SECONDS));
    }
    if !needs.removals.is_empty() {
        add("removals", removals_command(&needs.removals));
    }
    if !needs.package_defaults.is_empty() {
        add("shipped", package_defaults_command(&needs.package_defaults));
    }
    if !needs.change_times.is_empty() {
        let task = Task::call("change_times", &needs.change_times);
        sections.push(ProbeSection { name: "changed".to_owned(), seconds: SECTION_SECONDS, task });
    }
    let text =
        |one: &ProbeSection| format!("[{}, 0,\n{}],\n", perl_literal(&one.name), job(one.seconds, &one.task));
    sections.iter().map(text).collect()
}

/// Returns the sections that have one job for each key, in the order of the keys.
fn list_sections(needs: &Needs) -> String {
    let list = |name: &str, keys: &BTreeSet<String>, task: &dyn Fn(&str) -> Task| {
        let jobs: String = keys.iter().map(|key| job(SECTION_SECONDS, &task(key))).collect();
        if jobs.is_empty() { jobs } else { format!("['{name}', 1,\n{jobs}],\n") }
    };
    let confined = needs.confined.keys().cloned().collect();
    list("asks", &needs.queries, &|query| needs.query_task(query))
        + &list("checks", &needs.checks, &|check| needs.check_task(check))
        + &list("confined", &confined, &|check| Task::call("confine", [check]).only_if_read_only())
        + &list("public_keys", &needs.public_keys, &|path| Task::call("public_key", [path]))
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

    #[test]
    fn a_longer_probe_waits_longer_for_a_slow_server() {
        use std::io::{Read as _, Write as _};
        let server = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let port = server.local_addr().unwrap().port();
        std::thread::spawn(move || {
            for mut client in server.incoming().take(4).flatten() {
                std::thread::spawn(move || {
                    let _ = client.read(&mut [0; 1024]);
                    std::thread::sleep(std::time::Duration::from_secs(3));
                    let _ = client.write_all(b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n");
                });
            }
        });
        let (mut needs, url) = (Needs::default(), format!("http://127.0.0.1:{port}/"));
        needs.add_check(&format!("curl -qs --noproxy '*' -m 1 {url}").into());
        needs.add_check(&serde_json::from_value(serde_json::json!({ "http": url, "timeout": "1" })).unwrap());
        let statuses = |seconds| {
            let program = probe_program(&needs, "n0nce", seconds);
            let perl = std::process::Command::new("perl").args(["-e", &program]).output().unwrap();
            let facts = parse_facts(&String::from_utf8_lossy(&perl.stdout), &needs, "n0nce").unwrap();
            facts.checks.into_values().collect::<Vec<_>>()
        };
        assert_eq!(statuses(10), [Fact::Present(28), Fact::Present(28)]);
        assert_eq!(statuses(600), [Fact::Present(0), Fact::Present(0)]);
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
