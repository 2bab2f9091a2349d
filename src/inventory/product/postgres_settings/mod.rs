//! A catalog of PostgreSQL settings by major version, used to validate values without a server.
//!
//! `settings.tsv` is generated from the `pg_settings` view of real servers and lists each setting's
//! name, type, unit, range and choices. A setting has several rows if its definition differs
//! between major versions. [`find`] returns the [`PostgresSetting`] for one version, which
//! validates a value and suggests corrections. `quantity` parses and formats numbers with units.
//!
//! Setting names are case-insensitive. A value is valid only if both PostgreSQL and Patroni read it
//! in the same way, so some spellings that PostgreSQL accepts are rejected.

mod quantity;
mod setting;

pub use setting::{InvalidSettingValue, PostgresSetting, SettingType};

use std::sync::LazyLock;

static ALL: LazyLock<Vec<PostgresSetting>> =
    LazyLock::new(|| include_str!("settings.tsv").lines().filter_map(PostgresSetting::parse).collect());

/// Returns the rows of `settings.tsv` for a setting, one for each distinct definition across major versions.
pub fn rows(name: &str) -> impl Iterator<Item = &'static PostgresSetting> {
    ALL.iter().filter(move |setting| setting.name.eq_ignore_ascii_case(name))
}

/// Returns the definition of a setting in the given major version.
///
/// If only an older and a newer major version list the setting, the version in between is assumed
/// to have it too, because a later minor release added it there.
pub fn find(name: &str, major: u32) -> Option<&'static PostgresSetting> {
    let exists_in_older = rows(name).any(|setting| setting.majors.iter().any(|other| *other < major));
    let newer = || rows(name).filter(|setting| setting.majors.iter().any(|other| *other > major)).last();
    rows(name).find(|setting| setting.majors.contains(&major)).or_else(|| newer().filter(|_| exists_in_older))
}

/// Returns the names of all settings in the given major version.
pub fn names(major: u32) -> impl Iterator<Item = &'static str> {
    ALL.iter().filter(move |setting| setting.majors.contains(&major)).map(|setting| setting.name)
}

/// Returns the major versions that have the setting, in ascending order.
pub fn majors(name: &str) -> Vec<u32> {
    let mut all: Vec<u32> = rows(name).flat_map(|setting| setting.majors.clone()).collect();
    all.sort_unstable();
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_row_parses_and_accepts_its_own_default() {
        let row_count = include_str!("settings.tsv").lines().filter(|line| !line.starts_with('#')).count();
        assert_eq!((ALL.len(), row_count), (435, 435));
        for major in 14..=18 {
            assert!(names(major).count() > 340, "{major}");
        }
        for setting in ALL.iter().filter(|setting| setting.is_settable()) {
            assert_eq!(setting.validation_error(setting.default), None, "{}", setting.name);
        }
    }

    #[test]
    fn file_modes_are_octal() {
        let file_mode = find("log_file_mode", 17).unwrap();
        assert_eq!(
            [file_mode.parse_amount("0640"), file_mode.parse_amount("416")],
            [Some(416.0), Some(416.0)]
        );
        assert_eq!((file_mode.validation_error("0640"), file_mode.example().as_str()), (None, "0600"));
        let needs = file_mode.validation_error("01777").map(|invalid| invalid.expected);
        assert_eq!(needs.as_deref(), Some("a file mode, from 0000 to 0777"));
        assert_eq!(find("max_connections", 17).unwrap().parse_amount("0100"), None);
    }

    #[test]
    fn definition_depends_on_the_major_version() {
        let kind = |name, major| find(name, major).map(|setting| setting.kind);
        assert_eq!(kind("wal_compression", 14), Some(SettingType::Bool));
        assert_eq!(kind("wal_compression", 16), Some(SettingType::Enum));
        assert_eq!(
            find("wal_compression", 16).unwrap().validation_error("zstd"),
            None,
            "a build may have it"
        );
        assert_eq!((kind("io_method", 17), majors("io_method")), (None, vec![18]));
        assert_eq!(kind("output_plugin_libraries", 16), Some(SettingType::String), "an update of 16 has it");
        assert_eq!(kind("TIMEZONE", 17), Some(SettingType::String));
        assert_eq!(kind("shared_bufers", 17), None);
    }
}
