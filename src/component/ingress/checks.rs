//! Inventory rules for the ingress.

use crate::base::hint::Hint;
use crate::base::problem::Problem;
use crate::component::edge::options;
use crate::inventory::Inventory;
use crate::inventory::product::edge::{covers, is_wildcard};
use crate::inventory::product::ingress::Certificate;
use crate::inventory::tables::DeclaredTable;

const CODE: &str = "HAC-E266";
const MAX_UPLOAD_SECONDS: u32 = 86_400;

pub(crate) fn single_ingress_replica(inventory: &Inventory) -> Vec<Problem> {
    let replicas = inventory.ingress.replicas;
    if !inventory.ingress.enabled.on() || replicas > 1 || !inventory.cluster.ha {
        return Vec::new();
    }
    let message = format!("`ingress.replicas` is {replicas}; a node failure stops HTTPS for minutes");
    vec![
        inventory
            .problem("HAC-W047", "ingress.replicas", message)
            .warning()
            .help(Hint::set("write", "replicas", "2")),
    ]
}

/// Warns if a public certificate is requested without any host names to issue it for.
pub(crate) fn certificate_without_hostnames(inventory: &Inventory) -> Vec<Problem> {
    let ingress = &inventory.ingress;
    let uses_public_ca = ingress.enabled.on() && ingress.certificate.is_acme();
    if !uses_public_ca || !ingress.hostnames.is_empty() {
        return Vec::new();
    }
    let message = "[ingress] has no `hostnames`, so no public CA can issue a certificate";
    let help =
        Hint::set("write", "hostnames", "[\"app.example.org\"]").then(", or certificate = \"self-signed\"");
    vec![inventory.problem("HAC-W114", "ingress", message).warning().help(help)]
}

/// Checks the wildcards and the timeout of the ingress, and the HTTP options of its applications.
pub(crate) fn http_settings(inventory: &Inventory) -> Vec<Problem> {
    if !inventory.ingress.enabled.on() {
        return Vec::new();
    }
    let mut problems = wildcard_problems(inventory);
    if !(1..=MAX_UPLOAD_SECONDS).contains(&inventory.ingress.upload_timeout.0) {
        let message = "`ingress.upload_timeout` must be between one second and one day";
        let help = Hint::set("write", "upload_timeout", "\"2h\"").then(", or remove the line");
        problems.push(inventory.problem(CODE, "ingress.upload_timeout", message).help(help));
    }
    let mut apps = inventory.enabled_tables("app");
    apps.retain(|app| inventory.has_built_in("app") && app.values["worker"] != true);
    for app in &apps {
        problems.extend(options::problems(inventory, app));
        problems.extend(unservable_redirect(inventory, app, &apps));
        problems.extend(unknown_auth_server(inventory, app, &apps));
    }
    problems
}

fn wildcard_problems(inventory: &Inventory) -> Vec<Problem> {
    let ingress = &inventory.ingress;
    let Some(name) = ingress.hostnames.iter().find(|name| is_wildcard(name)) else { return Vec::new() };
    let problem = |code, message: String| inventory.problem(code, "ingress.hostnames", message);
    let mut problems = Vec::new();
    if ingress.certificate == Certificate::Http01 {
        let message = format!("an HTTP-01 challenge cannot issue a certificate for the wildcard {name}");
        let help = Hint::set("set", "certificate", "\"dns01\"")
            .then(", \"provided\" or \"self-signed\", or list each name");
        problems.push(problem(CODE, message).help(help));
    }
    let inherits_names =
        |table: &&str| inventory.has_built_in(table) && !inventory.is_written(&format!("{table}.names"));
    for table in ["dns", "pihole"].into_iter().filter(inherits_names) {
        let message = format!("[{table}] publishes no record for the wildcard {name}");
        let help = format!("list the names that the LAN needs in `names` of [{table}]");
        problems.push(problem("HAC-W451", message).warning().help(help));
    }
    problems
}

fn unservable_redirect(
    inventory: &Inventory,
    app: &DeclaredTable<'_>,
    apps: &[DeclaredTable<'_>],
) -> Option<Problem> {
    let path = app.path_of("redirect_from");
    let others = apps.iter().filter(|other| other.path_of("redirect_from") != path);
    let taken: Vec<&str> =
        others.flat_map(|other| [other.texts("names"), other.texts("redirect_from")].concat()).collect();
    app.texts("redirect_from").into_iter().find_map(|name| {
        let (message, help) = if !inventory.ingress.hostnames.iter().any(|own| covers(own, name)) {
            (
                format!("the ingress certificate does not cover {name}"),
                "add the name to `hostnames` in [ingress]",
            )
        } else if taken.iter().any(|other| other.eq_ignore_ascii_case(name)) {
            (format!("another application also uses {name}"), "remove the name from one of them")
        } else {
            return None;
        };
        Some(inventory.problem(CODE, &path, message).help(help))
    })
}

/// Rejects a host without a dot that is not an application, because Traefik would look for it in its own
/// namespace.
fn unknown_auth_server(
    inventory: &Inventory,
    app: &DeclaredTable<'_>,
    apps: &[DeclaredTable<'_>],
) -> Option<Problem> {
    let url = options::valid_auth_url(app).filter(|url| !url.authority.contains('.'))?;
    let is_app = url.scheme == "http" && apps.iter().any(|other| other.text("name") == url.authority);
    let path = app.path_of("forward_auth");
    let message = format!("`{path}` has neither a full host name nor the name of an application");
    let help =
        "use a full host name, or the `name` of an [[app]] without a port, as in \"http://NAME/verify\"";
    (!is_app).then(|| inventory.problem(CODE, &path, message).help(help))
}
