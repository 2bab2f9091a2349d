//! Rules for the names and values in `[postgres.parameters]`.

use crate::base::hint::Hint;
use crate::base::problem::Problem;
use crate::inventory::product::postgres::percentage::is_percentage;
use crate::inventory::product::postgres_settings::{PostgresSetting, find, majors, names};
use crate::inventory::suggest::nearest;
use crate::inventory::value::time_zone::{renamed, suggest_zone, time_zones};
use crate::inventory::{Inventory, Scalar};

/// Parameters that the user cannot set directly, each with the key or program that sets it.
const MANAGED: &[(&str, &str)] = &[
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

/// Parameters that Patroni 4.0 ignores because `patroni/postgresql/available_parameters` lacks them.
const IGNORED_BY_PATRONI: &[&str] =
    &["composite_type_mismatch", "file_extend_method", "output_plugin_libraries"];

/// Minimums below which Patroni uses its own value. See `CMDLINE_OPTIONS` in Patroni's
/// `postgresql/config.py`.
const PATRONI_MINIMUMS: &[(&str, &str)] = &[
    ("max_connections", "25"),
    ("max_wal_senders", "3"),
    ("max_replication_slots", "4"),
    ("max_locks_per_transaction", "32"),
    ("max_worker_processes", "2"),
    ("wal_keep_size", "16MB"),
];

/// The parameters that no supported PostgreSQL version has, each with an example of its
/// replacement.
const SUCCESSORS: &[(&str, &str)] = &[
    ("wal_keep_segments", "wal_keep_size = \"512MB\", a size instead of a number of 16 MB segments"),
    ("checkpoint_segments", "max_wal_size = \"1GB\", a size instead of segments"),
    ("max_parallel_degree", "max_parallel_workers_per_gather = 2"),
    ("min_parallel_relation_size", "min_parallel_table_scan_size = \"8MB\""),
    ("force_parallel_mode", "debug_parallel_query = \"off\""),
    ("sort_mem", "work_mem = \"4MB\""),
    ("vacuum_mem", "maintenance_work_mem = \"64MB\""),
];

/// Returns the name, value and key path of each parameter.
pub(crate) fn parameters(inventory: &Inventory) -> impl Iterator<Item = (&str, &Scalar, String)> {
    let set = inventory.postgres.parameters.iter();
    set.map(|(name, value)| (name.as_str(), value, format!("postgres.parameters.{name}")))
}

/// Returns a problem that points at a parameter's name instead of its value.
fn problem_at_name(inventory: &Inventory, code: &'static str, name: &str, message: String) -> Problem {
    problem_at_key(inventory, code, &format!("postgres.parameters.{name}"), name, message)
}

/// Returns a problem that points at the key `name` of the value at `path`.
pub(crate) fn problem_at_key(
    inventory: &Inventory,
    code: &'static str,
    path: &str,
    name: &str,
    message: String,
) -> Problem {
    let mut problem = inventory.problem(code, path, message);
    if let (Some(location), Some(label)) = (inventory.name_of(path, name), problem.labels.first_mut()) {
        label.0 = location.span;
    }
    problem
}

/// Returns the definition of a parameter, or `None` if another rule rejects the name.
fn setting(inventory: &Inventory, name: &str) -> Option<&'static PostgresSetting> {
    let owned = MANAGED.iter().any(|(owned, _)| *owned == name);
    find(name, *inventory.postgres.version).filter(|setting| !owned && setting.is_settable())
}

pub(crate) fn managed(inventory: &Inventory) -> Vec<Problem> {
    let problem = |(name, ..): (&str, &Scalar, String)| {
        let (_, owner) = MANAGED.iter().find(|(owned, _)| *owned == name)?;
        let instead = if owner.starts_with('`') { format!(" and set {owner}") } else { String::new() };
        let message = format!("the parameter {name} is set by {owner}");
        Some(problem_at_name(inventory, "HAC-E055", name, message).help(Hint::remove_line().then(instead)))
    };
    parameters(inventory).filter_map(problem).collect()
}

pub(crate) fn unknown_names(inventory: &Inventory) -> Vec<Problem> {
    let major = *inventory.postgres.version;
    if names(major).next().is_none() {
        return Vec::new();
    }
    let invalid = |name: &str| match find(name, major) {
        _ if !is_valid_name(name) => {
            let message = format!("{name:?} is not a parameter name: only a-z, 0-9, . and _ are allowed");
            let plain = name.to_lowercase().replace('-', "_");
            let help = match is_valid_name(&plain) {
                _ if !plain.contains('.') => unknown_parameter_hint(&plain, major),
                true => format!("did you mean {plain}?").into(),
                false => "use the form NAME or EXTENSION.NAME".into(),
            };
            Some(("HAC-E030", message, help))
        }
        // The parameters of extensions are not known here.
        _ if name.contains('.') => None,
        Some(_) if IGNORED_BY_PATRONI.contains(&name) => {
            let message = format!("the parameter {name} is unknown to Patroni 4.0, which ignores it");
            Some(("HAC-E051", message, Hint::remove_line()))
        }
        Some(setting) if !setting.is_settable() => {
            let message =
                format!("the parameter {name} reports server or transaction state and cannot be configured");
            Some(("HAC-E051", message, Hint::remove_line()))
        }
        Some(_) => None,
        None => {
            Some(("HAC-E051", unknown_parameter_message(name, major), unknown_parameter_hint(name, major)))
        }
    };
    let problem = |(name, ..): (&str, &Scalar, String)| {
        let (code, message, mut help) = invalid(name)?;
        if let Some(other) = intended_name(name, major)
            .filter(|other| inventory.postgres.parameters.keys().any(|set| **set == **other))
        {
            help = Hint::remove_line().then(format!(": {other} is already set"));
        }
        Some(problem_at_name(inventory, code, name, message).help(help))
    };
    parameters(inventory).filter_map(problem).collect()
}

/// Returns the parameter of which `name` is a misspelling.
fn intended_name(name: &str, major: u32) -> Option<String> {
    let plain = name.to_lowercase().replace('-', "_");
    if SUCCESSORS.iter().any(|(removed, _)| *removed == plain) {
        return None;
    }
    let near = if plain.contains('.') { plain } else { nearest(&plain, names(major))?.to_lowercase() };
    Some(near).filter(|near| near != name)
}

/// Returns true if `name` has the form `NAME` or `EXTENSION.NAME`.
pub(crate) fn is_valid_name(name: &str) -> bool {
    let inside = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '_';
    let word = |part: &str| part.chars().all(inside) && part.starts_with(|c: char| !c.is_ascii_digit());
    name.split('.').all(word)
}

pub(crate) fn unknown_parameter_message(name: &str, major: u32) -> String {
    let others: Vec<String> = majors(name).iter().map(u32::to_string).collect();
    let elsewhere = if others.is_empty() {
        String::new()
    } else {
        format!("; it exists in version {}", others.join(", "))
    };
    format!("PostgreSQL {major} has no parameter {name}{elsewhere}")
}

pub(crate) fn unknown_parameter_hint(name: &str, major: u32) -> Hint {
    if let Some((_, successor)) = SUCCESSORS.iter().find(|(removed, _)| *removed == name) {
        return format!("write {successor}").into();
    }
    match nearest(name, names(major)) {
        Some(near) => format!("did you mean {}?", near.to_lowercase()).into(),
        None if !majors(name).is_empty() => Hint::remove_line(),
        None => {
            Hint::remove_line().then("; extension parameters contain a dot, as in pg_stat_statements.max")
        }
    }
}

pub(crate) fn bad_values(inventory: &Inventory) -> Vec<Problem> {
    let problem = |(name, value, path): (&str, &Scalar, String)| {
        let setting = setting(inventory, name).filter(|_| !is_percentage(name, &value.to_string()))?;
        value_problem(inventory, setting, (name, value, &path))
    };
    parameters(inventory).filter_map(problem).collect()
}

/// Returns a problem if `value` is not valid for `setting`.
pub(crate) fn value_problem(
    inventory: &Inventory,
    setting: &PostgresSetting,
    (name, value, path): (&str, &Scalar, &str),
) -> Option<Problem> {
    let invalid = setting.validation_error(&value.to_string())?;
    let message = format!("`{path}` is {}; the value must be {}", display_value(value), invalid.expected);
    let words = || nearest(&value.to_string(), setting.keywords().into_iter()).map(str::to_owned);
    let suggestion = setting.suggest_correction(&value.to_string()).or_else(words);
    let help = match suggestion.filter(|suggestion| setting.validation_error(suggestion).is_none()) {
        Some(suggestion) => Hint::set("write", key(name), literal(&suggestion)),
        None => format!("the PostgreSQL default is {} = {}", key(name), literal(&setting.example())).into(),
    };
    Some(inventory.problem("HAC-E051", path, message).help(help))
}

/// Formats a value as TOML. Everything except an integer is quoted.
pub(crate) fn literal(value: &str) -> String {
    let number = value.parse::<i64>().is_ok_and(|number| number.to_string() == value);
    if number { value.to_owned() } else { format!("{value:?}") }
}

/// Formats a name as a TOML key. A name with a dot is quoted.
pub(crate) fn key(name: &str) -> String {
    if name.contains('.') { format!("{name:?}") } else { name.to_owned() }
}

/// Formats a value for a message, approximately as it appears in the inventory.
fn display_value(value: &Scalar) -> String {
    match value {
        Scalar::Flag(flag) => flag.to_string(),
        Scalar::Text(text) => format!("{text:?}"),
        number => number.to_string(),
    }
}

/// Reports unknown time zones. A value with a digit, such as `CET-1`, is accepted as an offset or a
/// POSIX rule.
pub(crate) fn unknown_time_zones(inventory: &Inventory) -> Vec<Problem> {
    let unknown = |text: &str| {
        !text.contains(|c: char| c.is_ascii_digit())
            && !time_zones().any(|zone| zone.eq_ignore_ascii_case(text))
    };
    let problem = |(name, value, path): (&str, &Scalar, String)| {
        let text = value.to_string();
        let invalid = ["timezone", "log_timezone"].contains(&name) && unknown(&text);
        invalid.then(|| {
            let zone = renamed(&text).or_else(|| suggest_zone(&text)).unwrap_or("Etc/UTC");
            let help = Hint::set("write", name, format!("\"{zone}\""));
            let message = format!("`{path}` is {}, which is not a known time zone", display_value(value));
            inventory.problem("HAC-E051", &path, message).help(help)
        })
    };
    parameters(inventory).filter_map(problem).collect()
}

/// Reports values below Patroni's minimums, and a `postgres.max_connections` that is out of range.
pub(crate) fn below_patroni_minimum(inventory: &Inventory) -> Vec<Problem> {
    let connections = Scalar::Whole(inventory.postgres.max_connections.into());
    let own = ("max_connections", &connections, "postgres.max_connections".to_owned());
    let problem = |(name, value, path): (&str, &Scalar, String)| {
        let (_, minimum) = PATRONI_MINIMUMS.iter().find(|(bounded, _)| *bounded == name)?;
        let setting = find(name, *inventory.postgres.version)?;
        let text = value.to_string();
        let message = match setting.validation_error(&text) {
            // Only `postgres.max_connections` is reported here, because the `bad_values` rule
            // covers the keys of `[postgres.parameters]`.
            Some(invalid) if path == "postgres.max_connections" => {
                format!("`{path}` is {text}; the value must be {}", invalid.expected)
            }
            None if setting.parse_amount(&text) < setting.parse_amount(minimum) => {
                format!("`{path}` is {}; Patroni ignores values below {minimum}", display_value(value))
            }
            _ => return None,
        };
        let help = Hint::set("write", name, literal(minimum)).then(" or more");
        Some(inventory.problem("HAC-E051", &path, message).help(help))
    };
    let set = parameters(inventory).filter(|(name, ..)| *name != "max_connections");
    set.chain([own]).filter_map(problem).collect()
}
