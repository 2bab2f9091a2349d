//! Validation of the edge's routes and VIP. The proxy's files contain the accepted values unquoted.

use std::net::{Ipv4Addr, SocketAddrV4};

use super::options::{self, is_url_path};
use crate::base::hint::Hint;
use crate::base::problem::Problem;
use crate::inventory::Inventory;
use crate::inventory::check::components::unmatched_selectors;
use crate::inventory::product::edge::{HTTP_OPTIONS, Route, covers, is_wildcard};

const CODE: &str = "HAC-E266";

pub(crate) fn routes(inventory: &Inventory) -> Vec<Problem> {
    let (routes, mut problems) = (Route::all(inventory, &inventory.hosts()), Vec::new());
    for (index, route) in routes.iter().enumerate() {
        problems.extend(invalid_paths(inventory, route));
        problems.extend(keys_without_edge(inventory, route));
        if inventory.has_built_in("edge") {
            problems.extend(options::problems(inventory, &route.table));
            problems.extend(unknown_auth_server(inventory, route));
            problems.extend(wildcard_without_certificate(inventory, route));
            problems.extend(routes.iter().find_map(|other| open_way_around(inventory, route, other)));
        }
        problems.extend(routes[..index].iter().find_map(|earlier| duplicate(inventory, earlier, route)));
        if route.name.starts_with("route-") {
            problems.extend(invalid_upstreams(inventory, route));
        }
    }
    problems
}

fn invalid_paths(inventory: &Inventory, route: &Route<'_>) -> Vec<Problem> {
    let has_final_slash = route.path != "/" && route.path.ends_with('/');
    let prefix = (!is_url_path(route.path, "") || has_final_slash)
        .then_some(("path", "write a prefix such as \"/api\": letters, digits and /-._~, without a final /"));
    let health = route.health.filter(|health| !is_url_path(health, "?=&"));
    let health = health.map(|_| ("health", "write a path such as \"/up\": letters, digits and /-._~?=&"));
    let problem = |(key, help): (&str, &str)| {
        let path = route.table.path_of(key);
        inventory.problem(CODE, &path, format!("`{path}` is not a valid URL path")).help(help)
    };
    prefix.into_iter().chain(health).map(problem).collect()
}

fn keys_without_edge(inventory: &Inventory, route: &Route<'_>) -> Vec<Problem> {
    if inventory.has_built_in("edge") {
        return Vec::new();
    }
    let paths = HTTP_OPTIONS.into_iter().chain(["path"]).map(|key| route.table.path_of(key));
    let problem = |path: String| {
        let message = format!("`{path}` requires the table [edge]");
        inventory.problem(CODE, &path, message).help(Hint::remove_line().then(", or add [edge]"))
    };
    paths.filter(|path| inventory.is_written(path)).map(problem).collect()
}

fn unknown_auth_server(inventory: &Inventory, route: &Route<'_>) -> Option<Problem> {
    let path = route.table.path_of("forward_auth");
    let message = format!("`{path}` must be an http:// URL with an IPv4 address or the name of a route");
    let help = Hint::replace("write", "\"http://10.0.0.5:9091/verify\"")
        .then(", or \"http://NAME/verify\" with the `name` of an [[app]] or [[route]]");
    (options::valid_auth_url(&route.table).is_some() && route.auth_server.is_none())
        .then(|| inventory.problem(CODE, &path, message).help(help))
}

fn wildcard_without_certificate(inventory: &Inventory, route: &Route<'_>) -> Option<Problem> {
    inventory.setting("edge.certificate").filter(|source| *source == "http01")?;
    let name = route.names.iter().find(|name| is_wildcard(name))?;
    let message = format!("an HTTP-01 challenge cannot issue a certificate for the wildcard {name}");
    let help = Hint::set("set", "certificate", "\"dns01\"")
        .then(", \"provided\" or \"self-signed\" in [edge], or list each name");
    Some(inventory.problem(CODE, &route.table.path_of("names"), message).help(help))
}

/// Warns if `other` reaches a server of `route` under the same host name without authentication. A server
/// can read a path such as `/public/%2e%2e/admin` differently than the proxy does.
fn open_way_around(inventory: &Inventory, route: &Route<'_>, other: &Route<'_>) -> Option<Problem> {
    let key = options::auth_key(&route.table).filter(|_| options::auth_key(&other.table).is_none())?;
    let upstream = route.upstreams.intersection(&other.upstreams).next()?;
    let shares = |name: &&String| other.names.iter().any(|own| covers(own, name) || covers(name, own));
    let name = route.names.iter().find(shares).filter(|_| route.path != other.path)?;
    let message = format!("requests for {name}{} reach {upstream} without authentication", other.path);
    let problem = inventory.problem("HAC-W450", &route.table.path_of(key), message).warning();
    let problem =
        problem.also(inventory.span(&other.table.path_of("names")), "the route without authentication");
    Some(
        problem.help(
            "protect both routes, because a crafted path can lead from one to the other inside the server",
        ),
    )
}

fn duplicate(inventory: &Inventory, earlier: &Route<'_>, route: &Route<'_>) -> Option<Problem> {
    let name = earlier.names.intersection(&route.names).next().filter(|_| earlier.path == route.path)?;
    let message = format!("two routes serve {name}{}", route.path);
    let problem = inventory.problem(CODE, &route.table.path_of("names"), message);
    let problem = problem.also(inventory.span(&earlier.table.path_of("names")), "the other route");
    Some(problem.help("change `names` or `path` in one of them"))
}

/// Returns the hint for an upstream that is an HTTP URL, names a node or has no port.
fn upstream_hint(inventory: &Inventory, upstream: &str) -> Option<Hint> {
    let text = upstream.trim_start_matches("http://").trim_end_matches('/');
    let (name, port) = text.split_once(':').map_or((text, None), |(name, port)| (name, Some(port)));
    let node = inventory.hosts().into_iter().find(|host| host.name == name).map(|host| host.address);
    let address: Ipv4Addr = node.or_else(|| name.parse().ok())?;
    Some(match port {
        Some(port) => Hint::replace(
            "write",
            format!("\"{address}:{}\"", port.parse::<u16>().ok().filter(|port| *port > 0)?),
        ),
        None => Hint::replace("write for example", format!("\"{address}:80\""))
            .then(", with the port of the server"),
    })
}

fn invalid_upstreams(inventory: &Inventory, route: &Route<'_>) -> Vec<Problem> {
    let (table, path) = (&route.table, route.table.path_of("upstreams"));
    let help = Hint::set("set", "upstreams", "[\"10.0.0.5:3000\"]").then(", or `hosts` and `port`");
    let mut problems = unmatched_selectors(inventory, &table.path_of("hosts"), &table.texts("hosts"));
    if route.upstreams.is_empty() && problems.is_empty() {
        problems.push(inventory.problem(CODE, &path, "the route has no upstream").help(help.clone()));
    }
    for (index, upstream) in table.texts("upstreams").into_iter().enumerate() {
        if !upstream.parse::<SocketAddrV4>().is_ok_and(|address| address.port() > 0) {
            let message = "an upstream must be an IPv4 address and a port";
            let help = upstream_hint(inventory, upstream).unwrap_or_else(|| help.clone());
            problems.push(inventory.problem(CODE, &format!("{path}[{index}]"), message).help(help));
        }
    }
    let edges = inventory.hosts().into_iter().filter(|host| host.has("edge")).map(|host| host.address);
    let mut own = edges.chain(inventory.vip.edge).flat_map(|ip| [format!("{ip}:80"), format!("{ip}:443")]);
    problems.extend(own.find(|address| route.upstreams.contains(address)).map(|address| {
        let key = if table.texts("upstreams").contains(&&*address) { "upstreams" } else { "hosts" };
        inventory
            .problem(CODE, &table.path_of(key), format!("the upstream {address} is the edge itself"))
            .help("run the server on another port or node")
    }));
    problems
}

/// Rejects an edge VIP that keepalived could not announce.
pub(crate) fn vip(inventory: &Inventory) -> Vec<Problem> {
    let Some(vip) = inventory.vip.edge.filter(|_| inventory.has_built_in("edge")) else { return Vec::new() };
    let id = u32::from(vip.octets()[3]);
    let mut problems = Vec::new();
    if id == 0 || inventory.virtual_routers().iter().any(|router| router.id == id) {
        let message = format!("the last octet of the edge VIP is its VRRP id, and {id} is invalid or in use");
        problems.push(inventory.problem("HAC-E045", "vip.edge", message).help("choose another address"));
    }
    let hosts = inventory.hosts();
    let is_remote = |address| inventory.lan_of(vip).is_some() && !inventory.share_a_lan(vip, address);
    problems.extend(hosts.iter().find(|host| host.has("edge") && is_remote(host.address)).map(|host| {
        let message = format!("the edge node {} is not on the LAN of the VIP {vip}", host.name);
        let help = "choose edge nodes on one LAN, or remove the VIP and publish the address of each node";
        inventory.problem(CODE, "vip.edge", message).help(help)
    }));
    problems
}
