//! Linter for nftables rulesets. It checks two things that `nft -c` cannot: that a reload does not
//! duplicate rules, and that hacluster can still connect.
//!
//! The checks are heuristics and do not parse the full nftables grammar.

use super::blocks::{Block, parse};
use super::{Finding, SshTarget};

pub(crate) fn check(text: &str, target: &SshTarget) -> Vec<Finding> {
    // The block parser ends statements at line breaks and treats `!` as a comment. It parses a set in
    // braces as a block.
    let root = match parse(&text.replace(';', "\n").replace('!', "not ")) {
        Ok(root) => root,
        Err(mut finding) => {
            finding.line = 0;
            return vec![finding];
        }
    };
    let is_flushed =
        root.children.iter().any(|b| b.words.starts_with(&["flush".to_owned(), "ruleset".to_owned()]));
    let is_cleared = |table: &Block| {
        let name = &table.words[1..];
        root.children
            .iter()
            .any(|b| ["delete", "destroy", "flush"].contains(&b.kind()) && b.words.ends_with(name))
    };
    let mut findings = Vec::new();
    for table in root.all("table").filter(|table| !table.children.is_empty()) {
        if !is_flushed && !is_cleared(table) {
            let message = format!("{} is not flushed before it is defined", table.words.join(" "));
            let hint = "add `flush ruleset` or `destroy table ...` above it; otherwise each reload \
                        duplicates the rules";
            findings.push(Finding::new(0, message, hint));
        }
        findings.extend(table.all("chain").filter_map(|chain| check_input_chain(chain, text, target)));
    }
    findings
}

/// Reports an input chain with a drop policy that blocks SSH, established connections or loopback traffic.
fn check_input_chain(chain: &Block, text: &str, target: &SshTarget) -> Option<Finding> {
    let all: Vec<String> = flatten_rules(chain);
    let has = |words: &[&str]| all.iter().any(|line| words.iter().all(|word| line.contains(word)));
    if !has(&["hook input"]) || !has(&["policy drop"]) {
        return None;
    }
    // Variables, named sets, jumps and includes are not followed, so such a chain cannot be assessed.
    // A rule that excludes SYN packets admits no new connection, so its set does not matter.
    let is_opaque = |line: &str| line.contains('$') || line.contains('@') && !line.contains("!= syn");
    if text.lines().any(is_opaque) || has(&["jump"]) || has(&["goto"]) || has(&["include"]) {
        return None;
    }
    let ssh = target.port.to_string();
    let words = |line: &String| -> Vec<String> {
        line.split([' ', ',']).filter(|w| !w.is_empty()).map(str::to_owned).collect()
    };
    let port = |word: &String| *word == ssh || (word == "ssh" && ssh == "22");
    let open = all
        .iter()
        .any(|line| line.contains("dport") && line.contains("accept") && words(line).iter().any(port));
    let reason = if !open {
        format!("does not accept hacluster's SSH port {ssh}")
    } else if !has(&["established", "accept"]) {
        "does not accept replies to outgoing connections (ct state established)".to_owned()
    } else if !has(&["lo", "accept", "iif"]) {
        "does not accept loopback traffic (iif lo)".to_owned()
    } else {
        return None;
    };
    Some(Finding::new(
        0,
        format!("{} drops by default and {reason}", chain.words.join(" ")),
        "add a rule that accepts this traffic",
    ))
}

/// Returns the rules of a chain, one per line, with the elements of each set inlined.
fn flatten_rules(chain: &Block) -> Vec<String> {
    let mut lines: Vec<String> = Vec::new();
    let mut last = 0;
    for block in &chain.children {
        let children: Vec<String> = block.children.iter().map(|b| b.words.join(" ")).collect();
        let line = format!("{} {}", block.words.join(" "), children.join(" "));
        match lines.last_mut() {
            Some(open) if !block.words.is_empty() && block.line == last && block.kind() == "accept" => {
                open.push_str(&line);
            }
            _ => lines.push(line),
        }
        last = block.line;
    }
    lines
}
