//! Validation of the HTTP options that the edge and the Kubernetes ingress have in common.

use crate::base::problem::Problem;
use crate::inventory::Inventory;
use crate::inventory::product::edge::{AuthUrl, first_exact_name};
use crate::inventory::tables::DeclaredTable;

const CODE: &str = "HAC-E266";
/// The headers that the proxy needs for the request itself.
const RESERVED_HEADERS: [&str; 9] = [
    "connection",
    "content-length",
    "host",
    "te",
    "transfer-encoding",
    "upgrade",
    "x-forwarded-for",
    "x-forwarded-host",
    "x-forwarded-proto",
];

pub(crate) fn problems(inventory: &Inventory, table: &DeclaredTable<'_>) -> Vec<Problem> {
    let rules = [redirect_without_target, invalid_auth_url, invalid_auth_headers];
    rules.iter().filter_map(|rule| rule(inventory, table)).collect()
}

pub(super) fn is_url_path(text: &str, also_allowed: &str) -> bool {
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || "/-._~".contains(c) || also_allowed.contains(c);
    text.starts_with('/') && text.chars().all(is_allowed)
}

/// Returns a key by which the table requires authentication.
pub(super) fn auth_key(table: &DeclaredTable<'_>) -> Option<&'static str> {
    let has_users = table.values["basic_auth"].as_object().is_some_and(|users| !users.is_empty());
    has_users.then_some("basic_auth").or(table.values["forward_auth"].as_str().map(|_| "forward_auth"))
}

pub(crate) fn valid_auth_url<'t>(table: &DeclaredTable<'t>) -> Option<AuthUrl<'t>> {
    AuthUrl::parse(table.text("forward_auth")).filter(|url| {
        ["http", "https"].contains(&url.scheme)
            && !url.authority.is_empty()
            && url.authority.chars().all(|c| c.is_ascii_alphanumeric() || "-.:".contains(c))
            && is_url_path(url.path, "=&,")
            && is_url_path(&format!("/{}", url.query), "?=&,:%+@")
    })
}

fn redirect_without_target(inventory: &Inventory, table: &DeclaredTable<'_>) -> Option<Problem> {
    let redirected = table.texts("redirect_from");
    (!redirected.is_empty() && first_exact_name(&table.texts("names"), &redirected).is_none()).then(|| {
        inventory
            .problem(CODE, &table.path_of("redirect_from"), "`names` has no host name to redirect to")
            .help("add a name to `names` that is not a wildcard and is not in `redirect_from`")
    })
}

fn invalid_auth_url(inventory: &Inventory, table: &DeclaredTable<'_>) -> Option<Problem> {
    let path = table.path_of("forward_auth");
    (table.values["forward_auth"].is_string() && valid_auth_url(table).is_none()).then(|| {
        inventory
            .problem(CODE, &path, format!("`{path}` is not a valid URL of an authentication server"))
            .help("write a URL such as \"http://10.0.0.5:9091/verify\", with a path of letters, digits and /-._~?=&, and percent-encoding in its query")
    })
}

fn invalid_auth_headers(inventory: &Inventory, table: &DeclaredTable<'_>) -> Option<Problem> {
    let path = Some(table.path_of("forward_auth_headers")).filter(|path| inventory.is_written(path))?;
    let problem = |message: String, help| Some(inventory.problem(CODE, &path, message).help(help));
    if !table.values["forward_auth"].is_string() {
        return problem(
            format!("`{path}` requires `forward_auth`"),
            "set `forward_auth`, or remove the line",
        );
    }
    let is_word = |word: &str| !word.is_empty() && word.chars().all(|c| c.is_ascii_alphanumeric());
    let headers = table.texts("forward_auth_headers");
    if let Some(name) = headers.iter().find(|name| !name.split(['-', '_']).all(is_word)) {
        let help = "write names such as \"Remote-User\": letters and digits, joined by - or _";
        return problem(format!("{name:?} is not a valid header name"), help);
    }
    let is_reserved = |name: &&str| RESERVED_HEADERS.contains(&&*name.to_ascii_lowercase().replace('_', "-"));
    let name = headers.into_iter().find(is_reserved)?;
    problem(
        format!("the proxy sets the header {name} itself"),
        "list only the headers that identify the user",
    )
}
