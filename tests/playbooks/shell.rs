//! Runs `shellcheck` on the shell code in the playbooks and on every script that they install.

use std::fs;
use std::process::Command;

use hacluster::playbook::resource::Kind;

use super::{Cluster, example_inventory};

/// Returns the commands, checks and script files of all resources of a cluster.
fn shell_snippets(cluster: &Cluster) -> Vec<String> {
    let mut texts: Vec<String> = Vec::new();
    for resource in &cluster.resources {
        match cluster.resolve(resource, &cluster.facts(&resource.hosts[0])) {
            Kind::Command(command) => {
                texts.extend(command.unless.as_deref().into_iter().chain([&*command.run]).map(str::to_owned));
            }
            Kind::Unit(unit) => texts.extend(unit.healthy.as_deref().map(str::to_owned)),
            Kind::Wait(wait) => texts.push(wait.run.to_string()),
            Kind::File(file) => {
                texts.extend(file.validate.as_ref().map(|line| line.replace("%s", "/tmp/file")));
                let text = file.text.as_ref().map(|text| text.expose().to_owned());
                texts.extend(text.clone().filter(|text| text.starts_with("#!/bin/")));
                // Include the commands that unit files run with `/bin/sh -c`.
                let lines = text.iter().flat_map(|text| text.lines());
                let quoted = lines.filter_map(|line| line.split_once("=/bin/sh -c '")?.1.strip_suffix('\''));
                texts.extend(quoted.map(str::to_owned));
            }
            _ => {}
        }
    }
    texts.sort();
    texts.dedup();
    texts
}

#[test]
fn shellcheck_finds_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let mut texts = shell_snippets(&Cluster::lab());
    for (persistence, third) in [("cache", "'node3'"), ("1s", "'node3'"), ("cache", ""), ("1s", "")] {
        let sentinel = "[sentinel]\nhosts = ['node1', 'node2', 'node3']";
        let text =
            example_inventory("lab.toml").source().text.replace("[sentinel]\nenabled = false", sentinel);
        let redis = format!("[redis]\nhosts = ['node1', 'node2', {third}]\npersistence = '{persistence}'");
        let text = text.replace("[redis]\nhosts       = [\"node1\"]\npersistence = \"cache\"", &redis);
        let cluster =
            Cluster::from_inventory(hacluster::inventory::parse("lab.toml", text.as_bytes()).unwrap());
        texts.push(cluster.file_text("node1/file:/usr/local/sbin/redis-hand-over"));
    }
    assert!(texts.len() > 15 && texts.iter().any(|text| text.starts_with("#!/bin/sh")), "{texts:#?}");
    let mut check = Command::new("shellcheck");
    check.args(["-s", "sh", "-f", "gcc", "-S", "style"]);
    for (at, text) in texts.iter().enumerate() {
        let path = dir.path().join(format!("{at}.sh"));
        // Wrap fragments in braces, because `shellcheck` takes a leading `!` for a broken shebang.
        let text = if text.starts_with("#!") { text.clone() } else { format!("{{\n{text}\n}}\n") };
        fs::write(&path, text).unwrap();
        check.arg(path);
    }
    let output = check.output().unwrap_or_else(|error| panic!("shellcheck is missing: {error}"));
    assert!(output.status.success(), "{}\n{texts:#?}", String::from_utf8_lossy(&output.stdout));
}
