//! Owns the rules about `[postgres.parameters]`: names that the version has, values
//! that it takes, and those that are not the file's to set. Must not know templates.

use crate::inventory::suggest::nearest;
use crate::inventory::time_zone::{meant as meant_zone, renamed, time_zones};
use crate::inventory::{Inventory, Scalar};
use crate::postgres_settings::{PostgresSetting, find, majors, names};
use crate::problem::Problem;

/// Parameters that hacluster or Patroni sets, and where to set them.
const OWNED: &[(&str, &str)] = &[
    ("port", "`postgres.port`"),
    ("max_connections", "`postgres.max_connections`"),
    ("listen_addresses", "Patroni"),
    ("cluster_name", "Patroni"),
    ("hot_standby", "Patroni"),
    ("primary_conninfo", "Patroni"),
    ("primary_slot_name", "Patroni"),
    ("recovery_target", "Patroni"),
    ("recovery_target_action", "Patroni"),
    ("recovery_target_inclusive", "Patroni"),
    ("recovery_target_lsn", "Patroni"),
    ("recovery_target_name", "Patroni"),
    ("recovery_target_time", "Patroni"),
    ("recovery_target_timeline", "Patroni"),
    ("recovery_target_xid", "Patroni"),
    ("synchronous_standby_names", "`postgres.synchronous`"),
    ("data_directory", "`postgres.data`"),
    ("hba_file", "Patroni"),
    ("ident_file", "Patroni"),
    ("config_file", "Patroni"),
    ("ssl", "hacluster"),
    ("ssl_cert_file", "hacluster"),
    ("ssl_key_file", "hacluster"),
    ("ssl_ca_file", "hacluster"),
    ("unix_socket_directories", "hacluster"),
    ("archive_mode", "[backup]"),
    ("archive_command", "[backup]"),
    ("archive_timeout", "`backup.rpo`"),
];

/// What Patroni 4.0 does not know, in `patroni/postgresql/available_parameters`.
const DROPPED: &[&str] = &["composite_type_mismatch", "file_extend_method", "output_plugin_libraries"];

/// Below these Patroni takes its own value: `CMDLINE_OPTIONS` in its `postgresql/config.py`.
const LEAST: &[(&str, &str)] = &[
    ("max_connections", "25"),
    ("max_wal_senders", "3"),
    ("max_replication_slots", "4"),
    ("max_locks_per_transaction", "32"),
    ("max_worker_processes", "2"),
    ("wal_keep_size", "16MB"),
];

/// What took the place of parameters that no supported version has.
const SUCCESSORS: &[(&str, &str)] = &[
    ("wal_keep_segments", "wal_keep_size = \"512MB\", in megabytes instead of segments of 16"),
    ("checkpoint_segments", "max_wal_size = \"1GB\", a size instead of segments"),
    ("max_parallel_degree", "max_parallel_workers_per_gather = 2"),
    ("min_parallel_relation_size", "min_parallel_table_scan_size = \"8MB\""),
    ("force_parallel_mode", "debug_parallel_query = \"off\""),
    ("sort_mem", "work_mem = \"4MB\""),
    ("vacuum_mem", "maintenance_work_mem = \"64MB\""),
];

/// With the path of each.
pub(super) fn parameters(inventory: &Inventory) -> impl Iterator<Item = (&str, &Scalar, String)> {
    let set = inventory.postgres.parameters.iter();
    set.map(|(name, value)| (name.as_str(), value, format!("postgres.parameters.{name}")))
}

/// At the name of a parameter, where that is what is wrong.
fn misnamed(inventory: &Inventory, code: &'static str, name: &str, message: String) -> Problem {
    misnamed_at(inventory, code, &format!("postgres.parameters.{name}"), name, message)
}

/// Returns a problem that points at the key `name` of the value at `path`.
pub(super) fn misnamed_at(
    inventory: &Inventory,
    code: &'static str,
    path: &str,
    name: &str,
    message: String,
) -> Problem {
    let mut problem = inventory.problem(code, path, message);
    if let (Some(place), Some(label)) = (inventory.name_of(path, name), problem.labels.first_mut()) {
        label.0 = place.span;
    }
    problem
}

/// The setting it names, unless another rule speaks of it.
fn setting(inventory: &Inventory, name: &str) -> Option<&'static PostgresSetting> {
    let owned = OWNED.iter().any(|(owned, _)| *owned == name);
    find(name, *inventory.postgres.version).filter(|setting| !owned && setting.is_settable())
}

pub(super) fn owned(inventory: &Inventory) -> Vec<Problem> {
    let problem = |(name, ..): (&str, &Scalar, String)| {
        let (_, owner) = OWNED.iter().find(|(owned, _)| *owned == name)?;
        let instead = if owner.starts_with('`') { format!(" and set {owner}") } else { String::new() };
        let message = format!("the parameter {name} is set by {owner}");
        Some(misnamed(inventory, "HAC-E055", name, message).help(format!("remove the line{instead}")))
    };
    parameters(inventory).filter_map(problem).collect()
}

pub(super) fn known(inventory: &Inventory) -> Vec<Problem> {
    let major = *inventory.postgres.version;
    if names(major).next().is_none() {
        return Vec::new();
    }
    let wrong = |name: &str| match find(name, major) {
        _ if !spelled(name) => {
            let message = format!("{name:?} is no parameter of PostgreSQL: allowed are a-z, 0-9, . and _");
            let plain = name.to_lowercase().replace('-', "_");
            let help = match spelled(&plain) {
                _ if !plain.contains('.') => meant(&plain, major),
                true => format!("did you mean {plain}?"),
                false => "write one word, or EXTENSION.WORD".to_owned(),
            };
            Some(("HAC-E030", message, help))
        }
        // Only the extension knows what it has.
        _ if name.contains('.') => None,
        Some(_) if DROPPED.contains(&name) => {
            let message = format!("the parameter {name} is unknown to Patroni 4.0, which leaves it out");
            Some(("HAC-E051", message, "remove the line".to_owned()))
        }
        Some(setting) if !setting.is_settable() => {
            let message =
                format!("the parameter {name} tells how the server or a transaction is; no file can set it");
            Some(("HAC-E051", message, "remove the line".to_owned()))
        }
        Some(_) => None,
        None => Some(("HAC-E051", unknown(name, major), meant(name, major))),
    };
    let problem = |(name, ..): (&str, &Scalar, String)| {
        let (code, message, mut help) = wrong(name)?;
        let mut set = inventory.postgres.parameters.keys();
        if let Some(other) = set.find(|other| help == format!("did you mean {other}?")) {
            help = format!("remove the line: {other} is already set");
        }
        Some(misnamed(inventory, code, name, message).help(help))
    };
    parameters(inventory).filter_map(problem).collect()
}

/// One word, or `EXTENSION.WORD`.
pub(super) fn spelled(name: &str) -> bool {
    let inside = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '_';
    let word = |part: &str| part.chars().all(inside) && part.starts_with(|c: char| !c.is_ascii_digit());
    name.split('.').all(word)
}

pub(super) fn unknown(name: &str, major: u32) -> String {
    let others: Vec<String> = majors(name).iter().map(u32::to_string).collect();
    let elsewhere =
        if others.is_empty() { String::new() } else { format!("; there is one in {}", others.join(", ")) };
    format!("PostgreSQL {major} has no parameter {name}{elsewhere}")
}

pub(super) fn meant(name: &str, major: u32) -> String {
    if let Some((_, successor)) = SUCCESSORS.iter().find(|(gone, _)| *gone == name) {
        return format!("write {successor}");
    }
    match nearest(name, names(major)) {
        Some(near) => format!("did you mean {}?", near.to_lowercase()),
        None if !majors(name).is_empty() => "remove the line".to_owned(),
        None => "remove the line; that of an extension has a dot, as in pg_stat_statements.max".to_owned(),
    }
}

pub(super) fn values(inventory: &Inventory) -> Vec<Problem> {
    let problem = |(name, value, path): (&str, &Scalar, String)| {
        let setting = setting(inventory, name)?;
        let misfit = setting.validation_error(&value.to_string())?;
        let message = format!("`{path}` is {}; it needs {}", shown(value), misfit.expected);
        let words = || nearest(&value.to_string(), setting.keywords().into_iter()).map(str::to_owned);
        let meant = setting.suggest_correction(&value.to_string()).or_else(words);
        let help = match meant.filter(|meant| setting.validation_error(meant).is_none()) {
            Some(meant) => format!("write {} = {}", key(name), literal(&meant)),
            None => format!("PostgreSQL's own default is {} = {}", key(name), literal(&setting.example())),
        };
        Some(inventory.problem("HAC-E051", &path, message).help(help))
    };
    parameters(inventory).filter_map(problem).collect()
}

/// A value as the file would have it: a number needs no quotes.
pub(super) fn literal(value: &str) -> String {
    let number = value.parse::<i64>().is_ok_and(|number| number.to_string() == value);
    if number { value.to_owned() } else { format!("{value:?}") }
}

/// A name as the file would have it: one with a dot stands in quotes.
pub(super) fn key(name: &str) -> String {
    if name.contains('.') { format!("{name:?}") } else { name.to_owned() }
}

/// As the file has it, or nearly.
fn shown(value: &Scalar) -> String {
    match value {
        Scalar::Flag(flag) => flag.to_string(),
        Scalar::Text(text) => format!("{text:?}"),
        number => number.to_string(),
    }
}

/// Written with a digit it is an offset or a rule of its own, such as `CET-1`.
pub(super) fn zones(inventory: &Inventory) -> Vec<Problem> {
    let unknown = |text: &str| {
        !text.contains(|c: char| c.is_ascii_digit())
            && !time_zones().any(|zone| zone.eq_ignore_ascii_case(text))
    };
    let problem = |(name, value, path): (&str, &Scalar, String)| {
        let text = value.to_string();
        let wrong = ["timezone", "log_timezone"].contains(&name) && unknown(&text);
        wrong.then(|| {
            let zone = renamed(&text).or_else(|| meant_zone(&text)).unwrap_or("Etc/UTC");
            let help = format!("write {name} = \"{zone}\"");
            let message = format!("`{path}` is {}, no time zone that hosts know", shown(value));
            inventory.problem("HAC-E051", &path, message).help(help)
        })
    };
    parameters(inventory).filter_map(problem).collect()
}

pub(super) fn taken_by_patroni(inventory: &Inventory) -> Vec<Problem> {
    let connections = Scalar::Whole(inventory.postgres.max_connections.into());
    let own = ("max_connections", &connections, "postgres.max_connections".to_owned());
    let problem = |(name, value, path): (&str, &Scalar, String)| {
        let (_, least) = LEAST.iter().find(|(bounded, _)| *bounded == name)?;
        let setting = find(name, *inventory.postgres.version)?;
        let text = value.to_string();
        let message = match setting.validation_error(&text) {
            // Another rule says that of a parameter.
            Some(misfit) if path == "postgres.max_connections" => {
                format!("`{path}` is {text}; it needs {}", misfit.expected)
            }
            None if setting.parse_amount(&text) < setting.parse_amount(least) => {
                format!("`{path}` is {}; below {least} Patroni takes a value of its own", shown(value))
            }
            _ => return None,
        };
        let help = format!("write {name} = {} or more", literal(least));
        Some(inventory.problem("HAC-E051", &path, message).help(help))
    };
    let set = parameters(inventory).filter(|(name, ..)| *name != "max_connections");
    set.chain([own]).filter_map(problem).collect()
}
