//! Linter for `keepalived.conf`. It finds mistakes that `keepalived -t` accepts or can only detect on the
//! node.

use crate::playbook::lint::Finding;
use crate::playbook::lint::blocks::{Block, parse};

/// A lint rule: the keyword of the blocks that it applies to, a check and a hint. The check receives the
/// block and the root of the file, and returns a message if the block is invalid.
type Rule = (&'static str, fn(&Block, &Block) -> Option<String>, &'static str);

const RULES: [Rule; 13] = [
    (
        "vrrp_instance",
        |i, _| check_present(i, "virtual_router_id").or_else(|| check_range(i, "virtual_router_id", 1, 255)),
        "use a number from 1 to 255 that is unique on this network",
    ),
    ("vrrp_instance", |i, _| check_range(i, "priority", 1, 254), "use a priority from 1 to 254"),
    (
        "vrrp_instance",
        |i, _| check_present(i, "interface"),
        "set the interface that has the node's address; otherwise keepalived stays in FAULT",
    ),
    ("vrrp_instance", |i, _| check_has_vip(i), "add the VIP with its prefix length to virtual_ipaddress"),
    ("vrrp_instance", |i, _| check_vip_conflict(i), "choose a VIP that no node uses as its address"),
    ("vrrp_instance", |i, _| check_peers(i), "remove the node's own address from unicast_peer"),
    (
        "vrrp_instance",
        |i, _| {
            (i.all("nopreempt").next().is_some() && i.get("state") != Some("BACKUP"))
                .then(|| "nopreempt requires state BACKUP".to_owned())
        },
        "set state BACKUP",
    ),
    (
        "vrrp_instance",
        |i, _| {
            i.get("state")
                .filter(|s| !["MASTER", "BACKUP"].contains(s))
                .map(|s| format!("{s:?} is not a valid VRRP state"))
        },
        "use MASTER or BACKUP",
    ),
    (
        "vrrp_instance",
        check_advert_interval,
        "use a positive number of seconds; VRRP version 2 accepts only whole seconds",
    ),
    ("vrrp_instance", check_tracked_scripts, "refer to a vrrp_script that this file defines"),
    (
        "vrrp_instance",
        check_router_id,
        "use a different virtual_router_id for each vrrp_instance on an interface",
    ),
    (
        "vrrp_instance",
        check_authentication,
        "remove authentication; VRRP version 3 does not support it, and version 2 uses only 8 characters",
    ),
    ("vrrp_script", |s, _| check_present(s, "script"), "set script to the command that performs the check"),
];

pub(crate) fn check(text: &str) -> Vec<Finding> {
    let root = match parse(text) {
        Ok(root) => root,
        Err(finding) => return vec![finding],
    };
    let mut findings = Vec::new();
    if root.all("vrrp_instance").next().is_none() && root.all("virtual_server").next().is_none() {
        findings.push(Finding::new(
            0,
            "the file defines no vrrp_instance",
            "check whether the template is truncated; keepalived would run without a VIP",
        ));
    }
    for (kind, rule, hint) in RULES {
        for block in root.all(kind) {
            if let Some(message) = rule(block, &root) {
                findings.push(Finding::new(block.line, format!("{kind} {}: {message}", block.name()), hint));
            }
        }
    }
    findings
}

fn check_present(block: &Block, kind: &str) -> Option<String> {
    block.get(kind).is_none_or(str::is_empty).then(|| format!("{kind} is missing"))
}

fn check_range(block: &Block, kind: &str, min: u16, max: u16) -> Option<String> {
    let value = block.get(kind)?;
    let is_valid = value.parse::<u16>().is_ok_and(|number| (min..=max).contains(&number));
    (!is_valid).then(|| format!("{kind} is {value:?}"))
}

fn addresses<'a>(block: &'a Block, kind: &'a str) -> impl Iterator<Item = &'a str> {
    block.all(kind).flat_map(|b| &b.children).map(|line| line.kind().split('/').next().unwrap_or_default())
}

fn check_has_vip(instance: &Block) -> Option<String> {
    addresses(instance, "virtual_ipaddress").next().is_none().then(|| "no VIP is configured".to_owned())
}

fn check_vip_conflict(instance: &Block) -> Option<String> {
    let own = instance.get("unicast_src_ip");
    let peers: Vec<&str> = addresses(instance, "unicast_peer").chain(own).collect();
    let same = addresses(instance, "virtual_ipaddress").find(|address| peers.contains(address))?;
    Some(format!("VIP {same} is also the address of a node"))
}

fn check_peers(instance: &Block) -> Option<String> {
    let own = instance.get("unicast_src_ip")?;
    addresses(instance, "unicast_peer")
        .any(|peer| peer == own)
        .then(|| format!("{own} is listed as its own peer"))
}

fn vrrp_version(root: &Block) -> &str {
    root.all("global_defs").find_map(|globals| globals.get("vrrp_version")).unwrap_or("2")
}

fn check_advert_interval(instance: &Block, root: &Block) -> Option<String> {
    let value = instance.get("advert_int")?;
    let seconds = value.parse::<f64>().ok().filter(|seconds| *seconds > 0.0 && *seconds < 256.0);
    let has_valid_precision =
        instance.get("version").unwrap_or_else(|| vrrp_version(root)) == "3" || !value.contains('.');
    (seconds.is_none() || !has_valid_precision).then(|| format!("advert_int is {value:?}"))
}

fn check_tracked_scripts(instance: &Block, root: &Block) -> Option<String> {
    let is_defined = |name: &str| root.all("vrrp_script").any(|script| script.name() == name);
    let tracked = instance.all("track_script").flat_map(|b| &b.children).map(Block::kind);
    tracked
        .into_iter()
        .find(|name| !is_defined(name))
        .map(|name| format!("tracked script {name:?} is not defined"))
}

fn check_router_id(instance: &Block, root: &Block) -> Option<String> {
    let key =
        |i: &Block| (i.get("interface").map(str::to_owned), i.get("virtual_router_id").map(str::to_owned));
    let other =
        root.all("vrrp_instance").find(|other| other.line < instance.line && key(other) == key(instance))?;
    Some(format!("{} uses the same virtual_router_id on the same interface", other.name()))
}

fn check_authentication(instance: &Block, root: &Block) -> Option<String> {
    let authentication = instance.all("authentication").next()?;
    let is_too_long = authentication.get("auth_pass").is_some_and(|pass| pass.len() > 8);
    (vrrp_version(root) == "3" || is_too_long)
        .then(|| "the password would be ignored or truncated".to_owned())
}
