//! Builds the script that restores a server's declared configuration. It removes settings made
//! outside Patroni, has Patroni rewrite its files, and waits until the server has loaded them.

use super::PostgresRuntimeConfig;
use super::implicit_settings::{INITDB_SETTINGS, PATRONI_MANAGED};
use crate::base::shell::quote;
use crate::base::sql::{literal, literals};
use crate::playbook::resource::change::{Change, FieldChange};

/// The SQL that clears `postgresql.auto.conf` if the file contains any setting.
///
/// `ALTER SYSTEM` only changes a file, so it works on a standby. `RESET ALL` does not parse the
/// file, so it also repairs a malformed one. The file is checked directly because an error in
/// another file would hide it from `pg_file_settings`.
const RESET: &str = "SELECT 'ALTER SYSTEM RESET ALL' WHERE pg_read_file('postgresql.auto.conf', 0, 1000000, true) \
                     ~ '(^|\\n)[[:space:]]*[^#[:space:]]' \\gexec\n";

/// The query for the time at which PostgreSQL last loaded its configuration.
///
/// Patroni reloads PostgreSQL up to `loop_wait` after it is signalled. Patroni's own files may have
/// been correct all along, so only a new load time shows that edits to other files are in effect.
const LOAD_TIME: &str = "SELECT extract(epoch FROM pg_conf_load_time());\n";

impl PostgresRuntimeConfig {
    pub(super) fn repair_script(&self, change: &Change) -> String {
        // The time to wait for Patroni to apply the configuration from etcd.
        let seconds = 2 * self.config["cluster"]["loop_wait"].as_u64().unwrap_or(10) + 5;
        let run_sql =
            |sql: &str| format!("printf %s {} | {}", quote(sql), self.server.psql_command("postgres", false));
        let lines: String =
            change.fields().iter().filter_map(|field| self.remove_line_command(field)).collect();
        format!(
            "{reset} >/dev/null\n{lines}loaded=$({load_time})\nsystemctl reload {unit}\n\
             # Patroni may first have to load the changed configuration from etcd.\n\
             deadline=$(($(date +%s) + {seconds}))\n\
             until {{ [ \"$({load_time})\" != \"$loaded\" ] && [ \"$({done})\" = t ]; }} || [ \"$(date +%s)\" -ge $deadline ]; do sleep 0.5; done\n\
             # Patroni takes a second after a reload to report pending restarts.\nsleep 2",
            reset = run_sql(RESET),
            load_time = run_sql(LOAD_TIME),
            unit = quote(&self.unit),
            done = run_sql(&self.is_loaded_query()),
        )
    }

    /// Returns a command that comments out a line in a file that Patroni does not rewrite, provided
    /// that the line still sets the same name. A setting from `initdb` is reset to its default
    /// instead. The command runs as `postgres`, which owns the directory.
    fn remove_line_command(&self, field: &FieldChange) -> Option<String> {
        let (file, line) = parse_location(&field.from)?;
        let relative_path = file.strip_prefix(self.data.as_str())?.strip_prefix('/')?;
        // The files matched here need no edit, because the repair rewrites them anyway.
        if ["postgresql.conf", "postgresql.auto.conf", "pg_hba.conf"].contains(&relative_path) {
            return None;
        }
        let name: String = field.name.chars().filter(|c| c.is_ascii_alphanumeric() || *c == '_').collect();
        let address = if name == field.name {
            format!("{line}{{/^[[:space:]]*{name}\\b/I")
        } else {
            format!("{line}{{")
        };
        // A setting from `initdb` is reset instead of removed, because removing its line would
        // cause a pending restart even though the value does not change.
        let (prelude, edit) = if INITDB_SETTINGS.iter().any(|(known, _)| *known == name) {
            let query = format!("SELECT boot_val FROM pg_settings WHERE name = {};\n", literal(&name));
            let command =
                format!("printf %s {} | {}", quote(&query), self.server.psql_command("postgres", false));
            let edit = quote(&format!("{address}s/=.*/= '")) + "\"$usual\"" + &quote("'/}");
            (format!("usual=$({command}) && test -n \"$usual\" &&\n"), edit)
        } else {
            (String::new(), quote(&format!("{address}s/^/# disabled by hacluster: /}}")))
        };
        Some(format!(
            "{prelude}setpriv --reuid=postgres --regid=postgres --init-groups --reset-env sed -i {edit} {}\n",
            quote(file)
        ))
    }

    /// Returns the query that checks that Patroni's files have the desired contents and that the
    /// server has loaded them.
    fn is_loaded_query(&self) -> String {
        let row = |(name, value): (&String, &String)| format!("({}, {})", literal(name), literal(value));
        let settings = self.settings();
        let rows: Vec<String> = settings.iter().map(row).collect();
        let known = settings.keys().map(String::as_str).chain(PATRONI_MANAGED);
        let rules: Vec<String> = self.rules().iter().map(|rule| literal(rule)).collect();
        format!(
            "SELECT NOT EXISTS (SELECT FROM (VALUES {rows}) w (name, value) WHERE NOT EXISTS (SELECT FROM \
             pg_file_settings f WHERE lower(f.name) = w.name AND f.setting = w.value \
             AND f.sourcefile = current_setting('config_file'))) \
             AND NOT EXISTS (SELECT FROM pg_file_settings f WHERE f.name IS NULL \
             OR f.sourcefile = current_setting('config_file') AND lower(f.name) NOT IN ({known})) \
             AND (SELECT array_agg(r.rule ORDER BY r.nth) FROM (SELECT nth, regexp_replace(btrim(line), '[[:space:]]+', ' ', 'g') \
             AS rule FROM string_to_table(pg_read_file(current_setting('hba_file')), E'\\n') WITH ORDINALITY l (line, nth)) r \
             WHERE r.rule <> '' AND r.rule !~ '^#') = ARRAY[{rules}]::text[] \
             AND (pg_stat_file(current_setting('config_file'))).modification <= pg_conf_load_time();\n",
            rows = rows.join(", "),
            known = literals(known),
            rules = rules.join(", "),
        )
    }
}

/// Extracts the file and line number from a value such as `off (/data/postgresql.base.conf:851)`.
fn parse_location(from: &str) -> Option<(&str, u64)> {
    let inside = from.rsplit_once('(')?.1.strip_suffix(')')?;
    let location = inside.split_once(", ").map_or(inside, |(location, _)| location);
    let (file, line) = location.rsplit_once(':')?;
    Some((file, line.parse().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::facts::services::postgres::PostgresServer;

    #[test]
    fn a_setting_from_initdb_is_reset_to_its_default() {
        let server = PostgresServer { psql: "psql".to_owned(), port: "5432".to_owned() };
        let config = PostgresRuntimeConfig {
            name: String::new(),
            template: String::new(),
            data: "/d".to_owned(),
            unit: "patroni.service".to_owned(),
            server,
            config: serde_json::Value::Null,
        };
        let line = |name: &str, from: &str| {
            config.remove_line_command(&FieldChange {
                name: name.to_owned(),
                from: from.to_owned(),
                to: String::new(),
            })
        };
        let edited = line("shared_buffers", "64MB (/d/postgresql.base.conf:129)").unwrap();
        assert!(edited.contains("s/=.*/= '") && edited.contains("boot_val"), "{edited}");
        let added = line("deadlock_timeout", "9s (/d/postgresql.base.conf:851)").unwrap();
        assert!(added.contains("disabled by hacluster") && !added.contains("boot_val"), "{added}");
        assert_eq!(line("work_mem", "9MB (/d/postgresql.conf:8)"), None);
    }

    #[test]
    fn the_location_is_parsed_from_a_field_value() {
        assert_eq!(
            parse_location("9s (/d/postgresql.base.conf:851)"),
            Some(("/d/postgresql.base.conf", 851))
        );
        assert_eq!(parse_location("no value (/d/a.conf:3, syntax error)"), Some(("/d/a.conf", 3)));
        assert_eq!(parse_location("off (command line)"), None);
        assert_eq!(parse_location("in force"), None);
    }
}
