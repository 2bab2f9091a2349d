//! Drill that scans the hosts from a client and from every peer.
//!
//! The reachable ports must match the inventory's port map exactly, even if an undeclared service
//! is listening.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::net::Ipv4Addr;
use std::thread;
use std::time::Instant;

use hacluster::inventory::{Catalog, Cidr, load};
use serde_json::Value;

use crate::command::{Output, Result, ensure};
use crate::fixture::StartState;
use crate::lab::{HOSTS, address, repository_root, seconds};
use crate::operator_dir::read;
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[Drill {
    name: "port-scan",
    cases: &[],
    tier: Tier::Full,
    start_state: StartState::Applied,
    modifies_hosts: false,
    expected: "open = the map, from the client and 12 pairs of peers",
    run: port_scan,
}];

/// The address of the control machine on the lab network.
const CLIENT: &str = "192.168.15.1";
/// Undeclared ports on which the drill listens during the scan.
const UNDECLARED_PORTS: [u16; 5] = [111, 5000, 8080, 9100, 31337];
const LISTENER_UNIT: &str = "hacluster-drill-ports";

type Ports = BTreeSet<u16>;

fn port_scan(stage: &mut Stage) -> Result<String> {
    let map = ExpectedPortMap::read(stage)?;
    map.check_firewall_rules(stage)?;
    let listening = start_listeners(stage, &map)?;
    let summary = scan(stage, &map, &listening);
    stage.lab.on_all(&HOSTS, &format!("systemctl stop {LISTENER_UNIT}"))?;
    summary
}

/// The ports that the inventory opens on each host.
struct ExpectedPortMap {
    /// The host, protocol, port number and allowed source networks of each port.
    rows: Vec<(String, String, u16, Vec<Cidr>)>,
}

impl ExpectedPortMap {
    fn read(stage: &Stage) -> Result<Self> {
        let inventory =
            load(&stage.workdir.path("cluster.toml"), Catalog::built_in()).map_err(|e| e.to_string())?;
        let context = inventory.context();
        let mut rows = Vec::new();
        for host in context["hosts"].as_array().into_iter().flatten() {
            for port in host["ports"].as_array().into_iter().flatten() {
                let reach = &context["computed"]["reach"][crate::cluster::string_field(port, "name")];
                let from =
                    reach.as_array().into_iter().flatten().filter_map(Value::as_str).map(parse_network);
                let number =
                    port["number"].as_u64().and_then(|n| u16::try_from(n).ok()).ok_or("no number")?;
                let texts = (
                    crate::cluster::string_field(host, "name"),
                    crate::cluster::string_field(port, "protocol"),
                );
                rows.push((texts.0, texts.1, number, from.collect::<Result<_>>()?));
            }
        }
        Ok(Self { rows })
    }

    fn ports_of<'a>(&'a self, host: &'a str, protocol: &'a str) -> impl Iterator<Item = (u16, &'a [Cidr])> {
        let rows = self.rows.iter().filter(move |row| row.0 == host && row.1 == protocol);
        rows.map(|row| (row.2, row.3.as_slice()))
    }

    /// Returns the TCP ports of `host` that the address `from` may reach.
    fn open_ports(&self, from: &str, host: &str) -> Result<Ports> {
        let from: Ipv4Addr = from.parse().map_err(|_| format!("{from} is not an address"))?;
        let is_allowed = |networks: &[Cidr]| networks.iter().any(|network| network.contains(from));
        Ok(self
            .ports_of(host, "tcp")
            .filter(|(_, networks)| is_allowed(networks))
            .map(|(port, _)| port)
            .collect())
    }

    /// Checks the nftables rules for UDP and VRRP, which a TCP connect scan cannot test.
    fn check_firewall_rules(&self, stage: &Stage) -> Result {
        let rulesets = stage.lab.on_all(&HOSTS, "nft -s list table inet hacluster")?;
        for (host, rules) in HOSTS.iter().zip(rulesets) {
            let values_after = |keyword: &str| -> BTreeSet<String> {
                let rest = rules.lines().filter_map(|line| line.split_once(keyword)).map(|(_, rest)| rest);
                rest.filter_map(|rest| rest.split_whitespace().next()).map(str::to_owned).collect()
            };
            let mut udp: BTreeSet<String> = self
                .ports_of(host, "udp")
                .filter(|(_, from)| !from.is_empty())
                .map(|(port, _)| port.to_string())
                .collect();
            // The DHCPv6 client port is always open.
            udp.insert("546".to_owned());
            ensure!(
                values_after("udp dport ") == udp,
                "{host} opens UDP {:?}, not {udp:?}",
                values_after("udp dport ")
            );
            let vrrp: Vec<&str> = rules
                .lines()
                .filter(|line| line.contains("l4proto vrrp") || line.contains("l4proto 112"))
                .collect();
            let has_all_peers = HOSTS.iter().all(|peer| vrrp.iter().all(|line| line.contains(address(peer))));
            ensure!(vrrp.len() == 1 && has_all_peers, "{host} takes VRRP by {vrrp:?}");
            ensure!(rules.contains("policy drop"), "{host} does not drop by default:\n{rules}");
        }
        Ok(())
    }
}

fn parse_network(text: &str) -> Result<Cidr> {
    let (address, prefix) = text.split_once('/').unwrap_or((text, "32"));
    match (address.parse(), prefix.parse()) {
        (Ok(address), Ok(prefix)) => Ok(Cidr::new(address, prefix)),
        _ => Err(format!("{text} is not a network")),
    }
}

/// Starts listeners on every mapped and undeclared port, so that only the firewall can make a port
/// appear closed. Returns the listening ports of each host.
fn start_listeners(stage: &Stage, map: &ExpectedPortMap) -> Result<Vec<Ports>> {
    let numbers: Ports =
        map.rows.iter().filter(|row| row.1 == "tcp").map(|row| row.2).chain(UNDECLARED_PORTS).collect();
    let script = format!(
        "cat >/run/{LISTENER_UNIT}.py <<'END'\nimport socket, time\nkept = []\nfor port in {numbers:?}:\n    one = socket.socket()\n    \
         try:\n        one.bind(('0.0.0.0', port))\n        one.listen()\n        kept.append(one)\n    except OSError:\n        pass\n\
         time.sleep(300)\nEND\nsystemd-run --quiet --collect --unit={LISTENER_UNIT} python3 /run/{LISTENER_UNIT}.py\nsleep 1\n\
         ss -Hltn | awk '{{ print $4 }}' | grep -v -e '^127' -e '^.::1'",
        numbers = numbers.iter().collect::<Vec<_>>()
    );
    let ports = |output: String| -> Ports {
        output.lines().filter_map(|line| line.rsplit(':').next()?.trim().parse().ok()).collect()
    };
    let listening: Vec<Ports> = stage.lab.on_all(&HOSTS, &script)?.into_iter().map(ports).collect();
    for (host, ports) in HOSTS.iter().zip(&listening) {
        // Skip ports that no network may reach: a service on 127.0.0.1 keeps the listener from
        // binding.
        let required = map.ports_of(host, "tcp").filter(|(_, from)| !from.is_empty()).map(|(port, _)| port);
        let missing: Vec<u16> =
            required.chain(UNDECLARED_PORTS).filter(|port| !ports.contains(port)).collect();
        ensure!(missing.is_empty(), "nothing listens on {missing:?} of {host}");
    }
    Ok(listening)
}

fn scan(stage: &Stage, map: &ExpectedPortMap, listening: &[Ports]) -> Result<String> {
    let start = Instant::now();
    let mut mismatches = String::new();
    let mut open = 0;
    let found = scan_from_client(stage)?;
    let client_scan_time = start.elapsed();
    for host in HOSTS {
        open += compare_with_map(&mut mismatches, map, (CLIENT, host), &found)?;
    }
    // Peers scan only a sample, because each attempt adds an entry to their connection tracking
    // table.
    let mut ports: Ports = listening.iter().flatten().copied().collect();
    ports.extend((1..=200).map(|n| n * 327));
    let list = ports.iter().map(u16::to_string).collect::<Vec<_>>().join(",");
    let targets = HOSTS.map(address).join(" ");
    let text = read(&repository_root().join("tests/lab/scan.py"))?;
    let outputs = stage.lab.on_all(&HOSTS, &format!("python3 - {list} {targets} <<'END'\n{text}END\n"))?;
    for (peer, output) in HOSTS.iter().zip(outputs) {
        let found = parse_scan(&output);
        for host in HOSTS.iter().filter(|host| *host != peer) {
            open += compare_with_map(&mut mismatches, map, (address(peer), host), &found)?;
        }
    }
    ensure!(mismatches.is_empty(), "open ports differ from the map:{mismatches}");
    Ok(format!(
        "client: 65535 ports of 4 hosts in {:.0} s, 12 pairs of peers: {} ports each; {open} open, matching the map",
        client_scan_time.as_secs_f64(),
        ports.len()
    ))
}

/// Scans all TCP ports of all hosts from the control machine.
fn scan_from_client(stage: &Stage) -> Result<BTreeMap<String, Ports>> {
    let script = repository_root().join("tests/lab/scan.py");
    let scan_host = |host: &str| -> Result<Output> {
        let args = ["python3", &script.to_string_lossy(), "1-65535", address(host)];
        stage.lab.in_network(seconds(120), &args).run()?.ok()
    };
    let outputs: Vec<Output> = thread::scope(|scope| {
        let jobs: Vec<_> = HOSTS.iter().map(|host| scope.spawn(|| scan_host(host))).collect();
        let join = |job: thread::ScopedJoinHandle<'_, Result<Output>>| {
            job.join().unwrap_or_else(|_| Err("a thread ended badly".to_owned()))
        };
        jobs.into_iter().map(join).collect::<Result<_>>()
    })?;
    Ok(parse_scan(&outputs.iter().map(|output| output.stdout.as_str()).collect::<String>()))
}

fn parse_scan(output: &str) -> BTreeMap<String, Ports> {
    let mut found: BTreeMap<String, Ports> = BTreeMap::new();
    for (address, port) in output.lines().filter_map(|line| line.split_once(' ')) {
        found.entry(address.to_owned()).or_default().extend(port.parse::<u16>());
    }
    found
}

/// Returns the number of open ports, and appends any difference from the inventory's port map to
/// `mismatches`.
fn compare_with_map(
    mismatches: &mut String,
    map: &ExpectedPortMap,
    (from, host): (&str, &str),
    found: &BTreeMap<String, Ports>,
) -> Result<usize> {
    let expected = map.open_ports(from, host)?;
    let actual = found.get(address(host)).cloned().unwrap_or_default();
    if actual != expected {
        let (unexpected, missing): (Vec<_>, Vec<_>) =
            (actual.difference(&expected).collect(), expected.difference(&actual).collect());
        let _ = write!(
            mismatches,
            "\n{from} to {host}: open and not in the map {unexpected:?}, in the map and shut {missing:?}"
        );
    }
    Ok(actual.len())
}
