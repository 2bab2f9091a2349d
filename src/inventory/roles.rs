//! Assignment of roles to a node, from the built-in rules, the placement of components and the node's
//! `roles` key.

use super::declaration::{Declaration, Placement};
use super::role::{IN_KUBERNETES, METRICS_GATEWAY, NodeAttributes, PKI, RULES};
use super::tables::Tables;
use super::value::text::RoleChange;

pub(super) fn roles(tables: &Tables, node: &NodeAttributes<'_>, changes: &[RoleChange]) -> Vec<&'static str> {
    let explicit = |role: &str| {
        changes.iter().rev().find_map(|change| match change.strip_prefix('-') {
            Some(name) => (name == role).then_some(false),
            None => (&**change == role).then_some(true),
        })
    };
    let is_dependency = |role: &str| match role {
        PKI => tables.is_needed(PKI),
        METRICS_GATEWAY => tables.is_monitored(),
        _ => false,
    };
    // Every node has etcd by default, so naming it without the database describes a witness.
    let is_named = |role| explicit(role) == Some(true);
    let is_witness = is_named("etcd") && !is_named("postgres") && !is_named("patroni");
    let is_kubernetes = is_named("k3s") || is_named("k3s_agent");
    let is_withheld = |role: &str| match role {
        "postgres" | "patroni" => is_witness,
        "keepalived" => is_witness && !(is_named("k3s") && tables.vip.kubernetes.is_some()),
        "k3s" => is_witness && !is_kubernetes,
        _ => false,
    };
    let built_in = RULES.iter().filter(|(role, is_default)| {
        explicit(role)
            .unwrap_or_else(|| !is_withheld(role) && (is_default(tables, node) || is_dependency(role)))
    });
    let mut roles: Vec<&'static str> = built_in.map(|(role, _)| *role).collect();
    // A K3s agent never holds the Kubernetes API VIP, so it runs keepalived only if it also hosts the
    // database.
    let (agent, data) = (roles.contains(&"k3s_agent"), roles.contains(&"patroni"));
    let is_server_role = |role: &str| role == "k3s" || (role == "keepalived" && !data);
    roles.retain(|role| !agent || !is_server_role(role));
    let kubernetes = agent || roles.contains(&"k3s");
    roles.retain(|role| kubernetes || !IN_KUBERNETES.contains(role));
    with_component_roles(roles, tables, node, explicit, is_witness)
}

/// Adds the roles of the declared components. `explicit` returns the node's own setting for a role.
fn with_component_roles(
    mut roles: Vec<&'static str>,
    tables: &Tables,
    node: &NodeAttributes<'_>,
    explicit: impl Fn(&str) -> Option<bool>,
    is_witness: bool,
) -> Vec<&'static str> {
    // A component can be placed by the role of a later component, so repeat until no role is added.
    let mut count = 0;
    while count != roles.len() {
        count = roles.len();
        for component in tables.catalog.components() {
            let table = tables.of(component);
            let is_selected = |key: &str| {
                let mut selectors =
                    table[key].as_array().into_iter().flatten().filter_map(|word| word.as_str());
                component.is_enabled_by(table) && selectors.any(|word| selects(word, node, &roles))
            };
            let assigned = component
                .setting_roles()
                .filter(|(_, role)| !tables.catalog.is_taken(role))
                .filter(|(key, role)| explicit(role).unwrap_or_else(|| is_selected(key)));
            let assigned: Vec<_> = assigned.map(|(_, role)| role).collect();
            let is_default =
                || !assigned.is_empty() || is_placed_on(component, tables, node, &roles, is_witness);
            if explicit(component.name).unwrap_or_else(is_default) {
                for role in [component.name].into_iter().chain(assigned) {
                    if !roles.contains(&role) {
                        roles.push(role);
                    }
                }
            }
        }
    }
    roles
}

/// Returns true if `component` is placed on a node that already has `roles`.
fn is_placed_on(
    component: &Declaration,
    tables: &Tables,
    node: &NodeAttributes<'_>,
    roles: &[&str],
    is_witness: bool,
) -> bool {
    let table = tables.of(component);
    let named = |word: &str| selects(word, node, roles);
    component.is_enabled_by(table)
        && Declaration::names(table, named).unwrap_or_else(|| match component.placement {
            Placement::All => true,
            Placement::Nodes => !node.is_nas && !is_witness,
            Placement::First(count) => !node.is_nas && !is_witness && node.index < count,
            Placement::With(word) => has_role_or_tag(word, node, roles),
        })
}

fn selects(selector: &str, node: &NodeAttributes<'_>, roles: &[&str]) -> bool {
    selector.strip_prefix('@').map_or(&**node.name == selector, |word| has_role_or_tag(word, node, roles))
}

fn has_role_or_tag(word: &str, node: &NodeAttributes<'_>, roles: &[&str]) -> bool {
    roles.contains(&word) || node.tags.iter().any(|tag| &**tag == word)
}

#[cfg(test)]
mod tests {
    use crate::inventory::{Host, Inventory, parse};

    const BASE_INVENTORY: &str = r#"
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
        parse("seed.toml", format!("{BASE_INVENTORY}{more}").as_bytes()).unwrap()
    }

    #[test]
    fn a_component_follows_a_role_that_sorts_after_it() {
        let hosts = read("dumps = { hosts = [\"@redis\"], recipients = [\"age1cy0su9fwf3gf9mw868g5yut09p6nytfmmnktexz2ya5uqg9vl9sss4euqm\"] }").hosts();
        assert_eq!(hosts.iter().map(|host| host.has("dumps")).collect::<Vec<_>>(), [true, true, false]);
    }

    #[test]
    fn roles_follow_components_unless_overridden() {
        let hosts = read("").hosts();
        let database = ["base", "firewall", "pki", "etcd", "postgres", "patroni", "keepalived"];
        let with = |more: &[&'static str]| [&database[..], more].concat();
        assert_eq!(hosts[0].roles, with(&["k3s_node", "k3s", "recorder", "redis"]));
        assert_eq!(hosts[1].roles, with(&["recorder", "redis"]));
        assert_eq!(hosts[2].roles, with(&["k3s_node", "k3s", "recorder"]));
    }

    #[test]
    fn k3s_agent_has_no_server_roles() {
        let text = BASE_INVENTORY.replace("\"-k3s\", \"redis\"", "\"k3s_agent\"");
        let more = "metallb = { pool = [\"192.168.15.240-192.168.15.250\"] }";
        let roles = parse("seed.toml", format!("{text}{more}").as_bytes()).unwrap().hosts()[1].roles.clone();
        assert!(
            roles.ends_with(&["keepalived", "k3s_node", "k3s_agent", "metallb", "recorder"]),
            "{roles:?}"
        );

        let name = "name    = \"node3\"\n";
        let agent = format!("{name}roles = [\"k3s_agent\"]\n");
        let text = include_str!("../../inventories/lab-k3s.toml").replace(name, &agent);
        let alone = &parse("kube.toml", text.as_bytes()).unwrap().hosts()[2];
        assert_eq!(
            alone.roles,
            ["base", "firewall", "k3s_node", "k3s_agent"],
            "an agent never holds the VIP"
        );
    }

    #[test]
    fn node_settings_override_global_settings() {
        let login = |host: &Host| (host.ssh_user.clone(), host.ssh_port, host.interface.clone().unwrap());
        let logins: Vec<_> = read("").hosts().iter().map(login).collect();
        let expected = [("admin", 2222, "eth0"), ("root", 2222, "eth0"), ("admin", 22, "eth1")];
        assert_eq!(
            logins,
            expected.map(|(user, port, interface)| (user.to_owned(), port, interface.to_owned()))
        );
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
    fn truenas_guest_is_a_member_but_truenas_is_not() {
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
    fn ports_follow_roles() {
        let read = read("firewall = {}\nmetallb = { pool = [\"192.168.15.240-192.168.15.250\"] }");
        let context = read.context();
        for host in context["hosts"].as_array().unwrap() {
            let ports = host["ports"].as_array().unwrap().iter().map(|port| port["name"].as_str().unwrap());
            // Skip the loopback ports of the Kubernetes components.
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
    fn single_nas_member_has_a_suffix() {
        let more = "truenas = { address = \"192.168.15.50\", etcd_members = 1 }";
        let text = format!("{BASE_INVENTORY}{more}").replace("\"-k3s\", ", "\"-etcd\", ");
        let hosts = parse("seed.toml", text.as_bytes()).unwrap().hosts();
        assert_eq!(hosts[3].etcd_members.len(), 1);
        assert_eq!(hosts[3].etcd_members[0].name, "nas-a");
        assert_eq!(hosts[1].etcd_members, []);
    }
}
