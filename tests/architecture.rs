//! Tests of the architecture rules, checked by scanning the source text.
//!
//! The order of the modules in `lib.rs` defines the layers: a module may use only the modules
//! listed before it. Only reports and commands may print, and the engine reaches the products only
//! through `registry`. Function length is checked by Clippy (`.clippy.toml`).

mod import_cycles;
mod environment;
mod process;

use std::fs;
use std::path::{Path, PathBuf};

fn sources() -> Vec<(String, String)> {
    rust_files("src")
}

/// Returns the relative path and text of every Rust file below a directory of the repository.
pub(crate) fn rust_files(dir: &str) -> Vec<(String, String)> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join(dir);
    let mut found = Vec::new();
    collect_rust_files(&root, &root, &mut found);
    assert!(found.len() > 50);
    found
}

fn collect_rust_files(root: &Path, dir: &Path, into: &mut Vec<(String, String)>) {
    let mut paths: Vec<PathBuf> = fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path()).collect();
    paths.sort();
    for path in paths {
        if path.is_dir() {
            collect_rust_files(root, &path, into);
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            let name = path.strip_prefix(root).unwrap().display().to_string();
            into.push((name, fs::read_to_string(&path).unwrap()));
        }
    }
}

/// Returns the code before the file's test module. Tests are exempt from the layering rules.
fn non_test_code(text: &str) -> &str {
    text.split("#[cfg(test)]\nmod tests {").next().unwrap()
}

fn module_order() -> Vec<String> {
    let lib = fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join("src/lib.rs")).unwrap();
    let module = |line: &str| line.strip_prefix("pub mod ")?.strip_suffix(';').map(str::to_owned);
    lib.lines().filter_map(module).collect()
}

/// Returns the top-level module of a file, such as `inventory` for `inventory/file.rs`.
///
/// A file of a product or of the registry, such as `component/etcd/group.rs`, belongs to the layer that
/// its name maps to.
fn layer_of_path(name: &str) -> &str {
    let mut segments = name.split(['/', '.']);
    match (segments.next().unwrap(), segments.next(), segments.next()) {
        ("registry", Some(file), _)
        | ("component", Some(file), Some("rs"))
        | ("component", Some(_), Some(file)) => component_layer(file),
        (first, ..) => first,
    }
}

/// The layers of product and registry files, by file or directory name. Unlisted files belong to the
/// `resource` layer.
const COMPONENT_LAYERS: [(&str, &[&str]); 7] = [
    (
        "inventory",
        &["checks", "config", "connections", "defaults", "port_map", "service_parameters", "tables"],
    ),
    ("facts", &["facts", "services", "services_view", "peers", "rest"]),
    ("lint", &["lint", "linters"]),
    ("group", &["group", "groups", "restart_sequence", "pending_setting"]),
    ("plan", &["peer_probe", "planning", "restarts", "systems"]),
    ("report", &["condition", "losses", "promotion_hook", "sections", "status"]),
    ("pipeline", &["operations"]),
];

fn component_layer(file: &str) -> &'static str {
    COMPONENT_LAYERS.iter().find(|(_, files)| files.contains(&file)).map_or("resource", |(layer, _)| layer)
}

/// Returns the modules that the code refers to as `crate::X` or in `use crate::{X, Y}`.
fn used_modules(code: &str) -> Vec<String> {
    let identifier =
        |text: &str| -> String { text.chars().take_while(|c| c.is_alphanumeric() || *c == '_').collect() };
    code.split("crate::")
        .skip(1)
        .flat_map(|rest| {
            match (
                rest.strip_prefix('{'),
                rest.strip_prefix("component::").or_else(|| rest.strip_prefix("registry::")),
            ) {
                (Some(list), _) => {
                    list[..list.find('}').unwrap()].split(',').map(|item| identifier(item.trim())).collect()
                }
                (_, Some(path)) => {
                    // The file name is the first or second segment: `services::X` or `etcd::facts::X`.
                    let layers = path.split("::").take(2).map(|part| component_layer(&identifier(part)));
                    vec![layers.min_by_key(|layer| *layer == "resource").unwrap_or("resource").to_owned()]
                }
                _ => vec![identifier(rest)],
            }
        })
        .collect()
}

#[test]
fn modules_use_only_earlier_layers() {
    let order = module_order();
    let index_of = |name: &str| order.iter().position(|module| module == name);
    let mut violations = Vec::new();
    for (name, text) in sources() {
        let layer = layer_of_path(&name);
        let Some(at) = index_of(layer) else { continue };
        // Files with `tests` in their path contain only tests.
        if name.contains("tests") {
            continue;
        }
        for other in used_modules(non_test_code(&text)) {
            match index_of(&other) {
                Some(above) if above <= at => {}
                Some(_) => {
                    violations.push(format!("{name} uses {other}, which comes after {layer} in lib.rs"));
                }
                None => {}
            }
        }
    }
    assert!(violations.is_empty(), "{}", violations.join("\n"));
}

#[test]
fn every_module_is_listed_in_lib_rs() {
    let order = module_order();
    for (name, _) in sources() {
        let layer = layer_of_path(&name);
        assert!(matches!(layer, "lib" | "main") || order.iter().any(|module| module == layer), "{name}");
    }
}

#[test]
fn only_reports_and_commands_print() {
    let prints = ["println!", "print!(", "eprint", "io::stdout", "io::stderr", "stdout()", "stderr()"];
    for (name, text) in sources() {
        if matches!(layer_of_path(&name), "report" | "cmd" | "main") {
            continue;
        }
        let code = non_test_code(&text);
        let found = prints.iter().find(|pattern| code.contains(**pattern));
        assert!(found.is_none(), "{name} prints: {found:?}");
    }
}

/// Only `apply` and its helpers, `node remove`, drills, backups, restores and silences may hold a connection
/// that can write.
#[test]
fn read_only_commands_hold_no_writable_connection() {
    for (name, text) in sources() {
        if matches!(layer_of_path(&name), "workspace" | "connection" | "preflight" | "pipeline" | "cmd")
            && !matches!(
                name.as_str(),
                "cmd/apply/mod.rs"
                    | "cmd/backup/tasks.rs"
                    | "cmd/data/mod.rs"
                    | "connection/unlocked_hosts.rs"
                    | "cmd/node/remove.rs"
                    | "cmd/patch/mod.rs"
                    | "connection/checkout.rs"
                    | "connection/connect.rs"
                    | "connection/host_agent.rs"
                    | "component/alertmanager/operations.rs"
                    | "component/pgbackrest/operations/recovery_agent.rs"
                    | "component/pgbackrest/operations/listing.rs"
                    | "component/pgbackrest/operations/newest_backup.rs"
                    | "component/pgbackrest/operations/session.rs"
                    | "component/postgres/operations/import/session.rs"
            )
            && !name.contains("tests")
        {
            let mut code = non_test_code(&text).lines().filter(|line| !line.trim_start().starts_with("//"));
            assert!(!code.any(|line| line.contains("Connection")), "{name} names a connection");
        }
    }
}

/// `checkout::lock_cluster` also compares the inventory with the cluster's members and its last applied commit.
#[test]
fn commands_lock_the_cluster_through_the_checkout_check() {
    let allowed = ["connection/checkout.rs", "connection/unlocked_hosts.rs"];
    for (name, text) in sources() {
        let is_exempt =
            allowed.contains(&name.as_str()) || name.contains("tests") || name.starts_with("exec/");
        let locks_directly = non_test_code(&text).contains("LockedHosts::lock(");
        assert!(is_exempt || !locks_directly, "{name} must call `connection::checkout::lock_cluster`");
    }
}

#[test]
fn every_file_has_a_module_comment() {
    for (name, text) in sources() {
        let head: String = text.lines().take_while(|line| line.starts_with("//!")).collect();
        assert!(!head.is_empty(), "{name} has no header");
    }
}

/// The names of the managed products, and names derived from them.
const PRODUCTS: [&str; 10] =
    ["consul", "nomad", "etcd", "patroni", "postgres", "pgdg", "keepalived", "haproxy", "redis", "k3s"];

/// The engine is independent of all products, so adding a product changes none of its files.
#[test]
fn the_engine_names_no_product() {
    for (name, text) in sources() {
        let engine =
            ["exec", "expand", "facts", "graph", "lint", "plan", "prune", "playbook", "render", "transport"];
        let is_product = name.starts_with("component/") || name.starts_with("registry/");
        if is_product || name.contains("tests") || !engine.contains(&layer_of_path(&name)) {
            continue;
        }
        for line in non_test_code(&text).lines().filter(|line| !line.trim_start().starts_with("//")) {
            let line = line.to_lowercase();
            let found = PRODUCTS.iter().find(|product| line.contains(**product));
            assert!(found.is_none(), "{name} names {}: {}", found.unwrap(), line.trim());
        }
    }
}

/// Returns the lines of code, outside tests, of the files in the layers up to and including `report`.
fn engine_lines() -> Vec<(String, String)> {
    let order = module_order();
    let engine = &order[..=order.iter().position(|module| module == "report").unwrap()];
    let mut lines = Vec::new();
    for (name, text) in sources() {
        let module = name.split(['/', '.']).next().unwrap();
        if engine.iter().any(|layer| layer == module) && !name.contains("tests") {
            let code = non_test_code(&text).lines().filter(|line| !line.trim_start().starts_with("//"));
            lines.extend(code.map(|line| (name.clone(), line.to_owned())));
        }
    }
    assert!(lines.len() > 10_000);
    lines
}

#[test]
fn the_engine_reaches_products_only_through_the_registry() {
    for (name, line) in engine_lines() {
        let is_list = line.contains("crate::{") && line.contains("component");
        assert!(!line.contains("crate::component") && !is_list, "{name} imports a product: {line}");
        let is_reexport = line.starts_with("pub") && line.contains("use crate::registry");
        assert!(!is_reexport, "{name} re-exports the registry: {line}");
    }
}

/// The engine must use product-specific resource kinds, such as K3s's `Kind::Manifest`, only through
/// `ResourceKind`, and never match on their enum variants.
#[test]
fn the_engine_names_no_resource_kind_of_a_product() {
    let registry = include_str!("../src/registry/kinds.rs");
    let rows = registry.lines().filter(|line| line.contains("$crate::component::"));
    let variants: Vec<&str> =
        rows.map(|row| row.split([' ', ':']).filter(|word| !word.is_empty()).nth(1).unwrap()).collect();
    assert!(variants.contains(&"Manifest"), "{variants:?}");
    for (name, line) in engine_lines() {
        let is_named =
            |variant: &&&str| ["Kind", "Self"].iter().any(|of| line.contains(&format!("{of}::{variant}(")));
        assert_eq!(variants.iter().find(is_named), None, "{name}: {line}");
    }
}
