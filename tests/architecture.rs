//! Tests of the architecture rules, checked by scanning the source text.
//!
//! Each directory of `src` is a layer, and may use only those that `lib.rs` lists before it. Only
//! reports and commands may print. Function length is checked by Clippy (`.clippy.toml`).

mod import_cycles;
mod environment;
mod lookups;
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

/// Returns the top-level directory of a file, such as `inventory` for `inventory/file.rs`.
fn layer_of_path(name: &str) -> &str {
    name.split(['/', '.']).next().unwrap()
}

#[test]
fn directories_use_only_earlier_directories() {
    let order = module_order();
    let layer = |module: &str| order.iter().position(|name| module.split("::").next() == Some(name));
    let imports = import_cycles::all_imports();
    assert!(imports.len() > 3000);
    let upward: Vec<_> = imports.iter().filter(|(user, used)| layer(used) > layer(user)).collect();
    assert!(upward.is_empty(), "lib.rs lists the second module's directory after the first's: {upward:#?}");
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

/// Only `apply` and its helpers, `node remove`, drills, backups, restores, upgrades and silences may hold a connection
/// that can write.
#[test]
fn read_only_commands_hold_no_writable_connection() {
    for (name, text) in sources() {
        if matches!(
            layer_of_path(&name),
            "project" | "workspace" | "connection" | "component" | "pipeline" | "health" | "outage" | "cmd"
        ) && !matches!(
            name.as_str(),
            "cmd/apply/mod.rs"
                | "cmd/app/check.rs"
                | "cmd/app/container.rs"
                | "cmd/branch.rs"
                | "cmd/tunnel.rs"
                | "component/app/image/delivery.rs"
                | "component/app/image/engine.rs"
                | "cmd/backup/tasks.rs"
                | "cmd/data/mod.rs"
                | "connection/unlocked_hosts.rs"
                | "cmd/node/remove.rs"
                | "cmd/patch/mod.rs"
                | "cmd/upgrade/mod.rs"
                | "connection/checkout.rs"
                | "connection/connect.rs"
                | "connection/host_agent.rs"
                | "component/alertmanager/operations.rs"
                | "component/pgbackrest/operations/recovery_agent.rs"
                | "component/pgbackrest/operations/listing.rs"
                | "component/pgbackrest/operations/newest_backup.rs"
                | "component/pgbackrest/operations/session.rs"
                | "component/postgres/operations/import/session.rs"
        ) && !name.contains("tests")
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

/// The typed results of the services' probes, and the package versions of each operating system.
const PRODUCT_DATA: [&str; 2] = ["facts/services/", "facts/release.rs"];

/// The engine is independent of all products, so adding a product changes none of its files.
#[test]
fn the_engine_names_no_product() {
    for (name, text) in sources() {
        let engine = ["facts", "playbook", "plan", "transport", "exec"];
        let is_product = PRODUCT_DATA.iter().any(|path| name.starts_with(path));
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
