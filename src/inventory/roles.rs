//! Owns which host has which role: by the program's tables, by those of components, by the
//! file's own changes. Must not know what a role does; playbooks say that.

use super::declaration::{Declaration, Placement};
use super::role::{IN_KUBERNETES, PKI, RULES, Seat};
use super::tables::Tables;
use super::text::RoleChange;

pub(super) fn roles(tables: &Tables, seat: &Seat<'_>, changes: &[RoleChange]) -> Vec<&'static str> {
    let said = |role: &str| {
        changes.iter().rev().find_map(|change| match change.strip_prefix('-') {
            Some(name) => (name == role).then_some(false),
            None => (&**change == role).then_some(true),
        })
    };
    let pulled = |role: &str| role == PKI && tables.is_needed(PKI);
    let fixed = RULES
        .iter()
        .filter(|(role, wants)| said(role).unwrap_or_else(|| wants(tables, seat) || pulled(role)));
    let mut roles: Vec<&'static str> = fixed.map(|(role, _)| *role).collect();
    // Who only runs pods is no server, and an address of theirs never moves to it.
    let (agent, data) = (roles.contains(&"k3s_agent"), roles.contains(&"patroni"));
    let of_servers = |role: &str| role == "k3s" || (role == "keepalived" && !data);
    roles.retain(|role| !agent || !of_servers(role));
    let kubernetes = agent || roles.contains(&"k3s");
    roles.retain(|role| kubernetes || !IN_KUBERNETES.contains(role));
    for component in tables.catalog.components() {
        let wants = || is_on(component, tables, seat, &roles);
        if said(component.name).unwrap_or_else(wants) {
            roles.push(component.name);
        }
    }
    roles
}

/// Whether a component is on a host that has these roles already.
fn is_on(component: &Declaration, tables: &Tables, seat: &Seat<'_>, roles: &[&str]) -> bool {
    let table = tables.of(component);
    let belongs = |word: &str| roles.contains(&word) || seat.tags.iter().any(|tag| &**tag == word);
    let named = |word: &str| word.strip_prefix('@').map_or(&**seat.name == word, belongs);
    component.is_wanted(table)
        && Declaration::names(table, named).unwrap_or_else(|| match component.placement {
            Placement::All => true,
            Placement::Nodes => !seat.is_nas,
            Placement::First(count) => !seat.is_nas && seat.index < count,
            Placement::With(word) => belongs(word),
        })
}

#[cfg(test)]
mod tests {
    use crate::inventory::{Host, Inventory, parse};

    const SEED: &str = r#"
        cluster = { name = "cold" }
        network = { subnet = "192.168.15.0/24", interface = "eth0" }
        ssh = { user = "admin", port = 2222 }
        node = [
            { name = "node1", address = "192.168.15.101" },
            { name = "node2", address = "192.168.15.102", user = "root", roles = ["-k3s", "redis"] },
            { name = "node3", address = "192.168.15.103", port = 22, interface = "eth1" },
        ]
        vip = { database = "192.168.15.200" }
        postgres = {}
        redis = {}
        k3s = {}
    "#;

    fn read(more: &str) -> Inventory {
        parse("seed.toml", format!("{SEED}{more}").as_bytes()).unwrap()
    }

    #[test]
    fn roles_follow_components_and_a_host_may_differ() {
        let hosts = read("").hosts();
        let database = ["base", "pki", "etcd", "postgres", "patroni", "keepalived"];
        let with = |more: &[&'static str]| [&database[..], more].concat();
        assert_eq!(hosts[0].roles, with(&["k3s_node", "k3s", "redis"]));
        assert_eq!(hosts[1].roles, with(&["redis"]));
        assert_eq!(hosts[2].roles, with(&["k3s_node", "k3s"]));
    }

    #[test]
    fn an_agent_runs_pods_and_is_no_server() {
        let text = SEED.replace("\"-k3s\", \"redis\"", "\"k3s_agent\"");
        let more = "metallb = { pool = [\"192.168.15.240-192.168.15.250\"] }";
        let roles = parse("seed.toml", format!("{text}{more}").as_bytes()).unwrap().hosts()[1].roles.clone();
        assert!(roles.ends_with(&["keepalived", "k3s_node", "k3s_agent", "metallb"]), "{roles:?}");

        let name = "name    = \"node3\"\n";
        let agent = format!("{name}roles = [\"k3s_agent\"]\n");
        let text = include_str!("../../inventories/lab-k3s.toml").replace(name, &agent);
        let alone = &parse("kube.toml", text.as_bytes()).unwrap().hosts()[2];
        assert_eq!(alone.roles, ["base", "firewall", "k3s_node", "k3s_agent"], "no address moves to it");
    }

    #[test]
    fn the_way_in_is_that_of_the_host_then_of_all() {
        let login = |host: &Host| (host.ssh_user.clone(), host.ssh_port, host.interface.clone().unwrap());
        let logins: Vec<_> = read("").hosts().iter().map(login).collect();
        let expected = [("admin", 2222, "eth0"), ("root", 2222, "eth0"), ("admin", 22, "eth1")];
        assert_eq!(logins, expected.map(|(user, port, card)| (user.to_owned(), port, card.to_owned())));
    }

    #[test]
    fn a_nas_with_two_votes_has_two_members_ten_ports_apart() {
        let hosts = read("truenas = { address = \"192.168.15.50\" }").hosts();
        let nas = &hosts[3];
        assert!(nas.is_nas && nas.has("postgres") && nas.has("keepalived") && !nas.has("k3s"));
        let members: Vec<_> =
            nas.etcd_members.iter().map(|m| (m.name.as_str(), m.client_url.as_str())).collect();
        let expected = [("nas-a", "https://192.168.15.50:2479"), ("nas-b", "https://192.168.15.50:2489")];
        assert_eq!(members, expected);
        assert_eq!(hosts[0].etcd_members[0].name, "node1");
    }

    #[test]
    fn a_machine_on_truenas_takes_part_and_truenas_does_not() {
        let read =
            read("truenas = { address = \"192.168.15.51\", runs_on = \"192.168.15.50\" }\nfirewall = {}");
        let hosts = read.hosts();
        let login = |at: usize| (hosts[at].name.clone(), hosts[at].ssh_user.clone(), hosts[at].ssh_port);
        assert_eq!(login(3), ("nas".into(), "root".into(), 22));
        assert_eq!(login(4), ("truenas".into(), "admin".into(), 2222));
        assert!(hosts[4].is_truenas() && hosts[4].roles.len() == 1);
        assert_eq!(read.votes().layout(), "1,1,1,2");
        let base = read.context()["computed"]["with"]["base"].to_string();
        assert!(base.contains("192.168.15.51") && !base.contains("192.168.15.50"), "{base}");
    }

    #[test]
    fn a_host_listens_where_its_roles_do() {
        let read = read("firewall = {}\nmetallb = { pool = [\"192.168.15.240-192.168.15.250\"] }");
        let context = read.context();
        for host in context["hosts"].as_array().unwrap() {
            let ports = host["ports"].as_array().unwrap().iter().map(|port| port["name"].as_str().unwrap());
            // Kubernetes' own programs also talk to each other on the host.
            let ports: Vec<&str> = ports.filter(|name| *name != "local").collect();
            let built =
                ["ssh", "ntp", "etcd-clients", "etcd-peers", "etcd-metrics", "postgres", "patroni", "vrrp"];
            let redis = (host["name"] != "node3").then_some("redis");
            let k3s =
                "kubernetes k3s-etcd-clients k3s-etcd-peers k3s-etcd-metrics k3s-etcd-http kubelet flannel";
            let k3s = k3s
                .split(' ')
                .chain(["metallb", "metallb-udp", "metallb-metrics", "metallb-health"])
                .filter(|_| host["name"] != "node2");
            assert_eq!(
                ports,
                built.into_iter().chain(k3s).chain(redis).collect::<Vec<_>>(),
                "{}",
                host["name"]
            );
        }
    }

    #[test]
    fn a_nas_with_one_vote_may_get_another() {
        let more = "truenas = { address = \"192.168.15.50\", etcd_members = 1 }";
        let text = format!("{SEED}{more}").replace("\"-k3s\", ", "\"-etcd\", ");
        let hosts = parse("seed.toml", text.as_bytes()).unwrap().hosts();
        assert_eq!(hosts[3].etcd_members.len(), 1);
        assert_eq!(hosts[3].etcd_members[0].name, "nas-a");
        assert!(hosts[1].etcd_members.is_empty());
    }
}
