//! Finds the firewall that blocks a connection, by following the first packet through a node's input chains.
//!
//! The result only explains a connection that has already failed. Of a rule's conditions, the protocol, the
//! destination port and the source address are evaluated; `applicable` handles all others.

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

use serde_json::Value;

use crate::facts::Facts;
use crate::inventory::Cidr;

const NFTABLES: &str = "nft --json --terse list ruleset";
// With `-t filter`, iptables would load kernel modules.
const IPTABLES: &str = r"iptables-save | sed -n '/^\*filter/,/^COMMIT/p'";
const IPTABLES_LEGACY: &str = r"iptables-legacy-save | sed -n '/^\*filter/,/^COMMIT/p'";

/// The commands that list a node's rules. Any of the programs may be missing.
pub(crate) const QUERIES: [&str; 3] = [NFTABLES, IPTABLES, IPTABLES_LEGACY];

/// The kernel's limit on nested jumps in nftables.
const MAX_JUMPS: usize = 16;

/// The first packet of a TCP connection, or a UDP query.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Packet {
    pub(crate) source: Ipv4Addr,
    pub(crate) port: u16,
    pub(crate) protocol: &'static str,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Verdict<'a> {
    Accept,
    /// The packet is dropped or rejected.
    Block,
    Return,
    Jump(&'a str),
    Goto(&'a str),
}

/// The verdicts of the rules that match the packet, by chain.
type Chains<'a> = BTreeMap<&'a str, Vec<Verdict<'a>>>;

/// The result of comparing the packet with one condition of a rule.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Condition {
    Matches,
    MatchesPort,
    Differs,
    Unknown,
}

impl Condition {
    fn or_differs(self, is_match: bool) -> Self {
        if is_match { self } else { Self::Differs }
    }
}

/// Returns the verdict of a rule if the rule applies to the packet.
///
/// A rule with an unknown condition applies if it names the port. It also applies if it returns, because
/// such a rule usually exempts ordinary traffic from the rest of its chain.
fn applicable<'a>(conditions: &[Condition], verdict: Verdict<'a>) -> Option<Verdict<'a>> {
    let has = |condition| conditions.contains(&condition);
    let is_likely = !has(Condition::Unknown) || has(Condition::MatchesPort) || verdict == Verdict::Return;
    (is_likely && !has(Condition::Differs)).then_some(verdict)
}

/// Returns the chain whose rule accepts or blocks the packet, and whether it blocks the packet.
fn follow<'a>(chains: &Chains<'a>, chain: &'a str, depth: usize) -> Option<(&'a str, bool)> {
    for &verdict in chains.get(chain).filter(|_| depth < MAX_JUMPS)? {
        match verdict {
            Verdict::Accept | Verdict::Block => return Some((chain, verdict == Verdict::Block)),
            Verdict::Return => return None,
            Verdict::Goto(next) => return follow(chains, next, depth + 1),
            Verdict::Jump(next) => {
                if let Some(decision) = follow(chains, next, depth + 1) {
                    return Some(decision);
                }
            }
        }
    }
    None
}

/// Returns the chain that blocks the packet, starting at the base chain `input`.
fn blocking_chain<'a>(chains: &Chains<'a>, input: &'a str, has_drop_policy: bool) -> Option<&'a str> {
    let (chain, is_blocked) = follow(chains, input, 0).unwrap_or((input, has_drop_policy));
    is_blocked.then_some(chain)
}

/// Returns the name of each firewall on a node that blocks `packet`.
pub(crate) fn blocking_firewalls(facts: &Facts, packet: Packet) -> Vec<String> {
    let output = |query: &str| facts.query_outputs.get(query).and_then(|fact| fact.present());
    let iptables = [IPTABLES, IPTABLES_LEGACY].map(|query| output(query).map_or("", String::as_str));
    let mut names: BTreeSet<String> =
        iptables.iter().filter_map(|rules| iptables_blocker(rules, packet)).collect();
    let ruleset: Value =
        output(NFTABLES).and_then(|json| serde_json::from_str(json).ok()).unwrap_or_default();
    let objects = ruleset["nftables"].as_array().map_or(&[][..], Vec::as_slice);
    for chain in objects.iter().map(|object| &object["chain"]).filter(|chain| chain["hook"] == "input") {
        // iptables stores its rules in this table, but nft cannot show all of their conditions.
        let is_from_iptables =
            chain["family"] == "ip" && chain["table"] == "filter" && chain["name"] == "INPUT";
        if chain["family"] == "inet"
            || (chain["family"] == "ip" && (!is_from_iptables || iptables[0].trim().is_empty()))
        {
            names.extend(nftables_blocker(objects, chain, packet));
        }
    }
    names.into_iter().collect()
}

fn iptables_blocker(rules: &str, packet: Packet) -> Option<String> {
    let mut chains = Chains::new();
    for line in rules.lines().filter_map(|line| line.strip_prefix("-A ")) {
        // Only free text, such as a comment, is quoted.
        let unquoted = line.split('"').step_by(2).flat_map(str::split_whitespace);
        if let [chain, options @ ..] = &unquoted.collect::<Vec<_>>()[..] {
            chains.entry(chain).or_default().extend(iptables_verdict(options, packet));
        }
    }
    let chain = blocking_chain(&chains, "INPUT", rules.contains(":INPUT DROP"))?;
    // ufw sets the policy of INPUT. Its empty chains remain after `ufw disable`.
    let is_ufw = chain.starts_with("ufw-") || (chain == "INPUT" && rules.contains("-j ufw-user-input"));
    Some(if is_ufw { "ufw".to_owned() } else { format!("iptables chain `{chain}`") })
}

fn iptables_verdict<'a>(options: &[&'a str], packet: Packet) -> Option<Verdict<'a>> {
    let end = options.iter().position(|option| ["-j", "-g"].contains(option))?;
    let verdict = match (options[end], *options.get(end + 1)?) {
        (_, "ACCEPT") => Verdict::Accept,
        (_, "DROP" | "REJECT") => Verdict::Block,
        (_, "RETURN") => Verdict::Return,
        ("-g", chain) => Verdict::Goto(chain),
        (_, chain) => Verdict::Jump(chain),
    };
    let has_port = |range: &str| {
        let (low, high) = range.split_once(':').unwrap_or((range, range));
        low.parse().is_ok_and(|low: u16| low <= packet.port)
            && high.parse().is_ok_and(|high: u16| packet.port <= high)
    };
    let condition = |at: usize| {
        let (value, is_negated) = (options[at + 1], at > 0 && options[at - 1] == "!");
        let (condition, is_match) = match options[at] {
            "-m" | "--comment" => (Condition::Matches, true),
            "-p" => (Condition::Matches, value == packet.protocol),
            "-s" => (Condition::Matches, Cidr::parse(value).is_ok_and(|net| net.contains(packet.source))),
            "-i" if value == "lo" => (Condition::Matches, false),
            "--ctstate" | "--state" => (Condition::Matches, value.contains("NEW")),
            "--dport" | "--dports" => (Condition::MatchesPort, value.split(',').any(has_port)),
            _ => return Condition::Unknown,
        };
        condition.or_differs(is_match != is_negated)
    };
    let conditions: Vec<_> = (0..end).filter(|at| options[*at].starts_with('-')).map(condition).collect();
    applicable(&conditions, verdict)
}

fn nftables_blocker(objects: &[Value], input: &Value, packet: Packet) -> Option<String> {
    let mut chains = Chains::new();
    let rules = objects.iter().map(|object| &object["rule"]);
    for rule in rules.filter(|rule| rule["family"] == input["family"] && rule["table"] == input["table"]) {
        let statements = rule["expr"].as_array()?;
        let conditions: Vec<_> = statements.iter().map(|one| nftables_condition(one, packet)).collect();
        let verdict = statements.iter().find_map(nftables_verdict);
        let verdict = verdict.and_then(|verdict| applicable(&conditions, verdict));
        chains.entry(rule["chain"].as_str()?).or_default().extend(verdict);
    }
    let chain = blocking_chain(&chains, input["name"].as_str()?, input["policy"] == "drop")?;
    Some(match (input["family"].as_str()?, input["table"].as_str()?) {
        (_, "firewalld") => "firewalld".to_owned(),
        (family, table) => format!("nftables chain `{family} {table} {chain}`"),
    })
}

fn nftables_verdict(statement: &Value) -> Option<Verdict<'_>> {
    let (name, arguments) = statement.as_object()?.iter().next()?;
    match name.as_str() {
        "accept" => Some(Verdict::Accept),
        "drop" | "reject" => Some(Verdict::Block),
        "return" => Some(Verdict::Return),
        "jump" => arguments["target"].as_str().map(Verdict::Jump),
        "goto" => arguments["target"].as_str().map(Verdict::Goto),
        _ => None,
    }
}

fn nftables_condition(statement: &Value, packet: Packet) -> Condition {
    let Some(comparison) = statement.get("match") else {
        let is_conditional = ["xt", "limit"].iter().any(|name| statement.get(name).is_some());
        return if is_conditional { Condition::Unknown } else { Condition::Matches };
    };
    let (left, right) = (&comparison["left"], &comparison["right"]);
    let is_named_set = right.as_str().is_some_and(|name| name.starts_with('@'));
    let Some(operator @ ("==" | "!=" | "in")) = comparison["op"].as_str().filter(|_| !is_named_set) else {
        return Condition::Unknown;
    };
    let key = left["meta"]["key"].as_str().or(left["ct"]["key"].as_str());
    let field = left["payload"]["field"].as_str().or(key).unwrap_or_default();
    let (condition, value) = match (left["payload"]["protocol"].as_str(), field) {
        (Some(other @ ("tcp" | "udp")), _) if other != packet.protocol => return Condition::Differs,
        (Some("icmp" | "icmpv6" | "ip6"), _) => return Condition::Differs,
        (Some("tcp" | "udp" | "th"), "dport") => (Condition::MatchesPort, Value::from(packet.port)),
        (Some("ip"), "saddr") => (Condition::Matches, Value::from(packet.source.to_string())),
        (Some("ip"), "protocol") | (None, "l4proto") => (Condition::Matches, Value::from(packet.protocol)),
        (None, "state") => (Condition::Matches, Value::from("new")),
        (None, "iif" | "iifname") if right == "lo" => (Condition::Matches, Value::Null),
        _ => return Condition::Unknown,
    };
    condition.or_differs(contains(right, &value) == (operator != "!="))
}

/// Returns whether an nftables expression, such as a set, a range or a prefix, contains `value`.
fn contains(expression: &Value, value: &Value) -> bool {
    let number = |value: &Value| {
        value.as_u64().or_else(|| Some(value.as_str()?.parse::<Ipv4Addr>().ok()?.to_bits().into()))
    };
    if let Some(elements) = expression.get("set").unwrap_or(expression).as_array() {
        return elements.iter().any(|element| contains(element, value));
    }
    if let Some(range) = expression.get("range") {
        return (number(&range[0])..=number(&range[1])).contains(&number(value));
    }
    if let Some(length) = expression["prefix"]["len"].as_u64() {
        let network = |address: &Value| Some(number(address)? >> 32u64.saturating_sub(length));
        return network(&expression["prefix"]["addr"]) == network(value);
    }
    // Without /etc/protocols, nft prints the number of a protocol.
    expression == value || (expression == 6 && value == "tcp") || (expression == 17 && value == "udp")
}
