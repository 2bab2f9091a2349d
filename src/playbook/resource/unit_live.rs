//! Detects drift in a running unit that its managed files do not show: different effective
//! settings, files that changed since it read them, and unmanaged overrides.

use std::collections::BTreeSet;

use super::change::{Change, Fields};
use super::live::{describe_differences, overriding_files};
use super::{FieldChange, Unit};
use crate::base::shell::quote;
use crate::facts::{Fact, Facts, UnitFact};

/// The name of the field that lists the service's effective settings, one per line.
pub const EFFECTIVE_SETTINGS_FIELD: &str = "in force";
/// The name of the field that shows whether the unit has read the current version of its files.
pub const FILES_READ_FIELD: &str = "has read";
/// The name of the field that lists the unmanaged overrides to be removed.
pub(super) const OVERRIDES_FIELD: &str = "files of others";

/// The names of all fields that describe the running service.
pub const LIVE_FIELDS: [&str; 3] = [EFFECTIVE_SETTINGS_FIELD, FILES_READ_FIELD, OVERRIDES_FIELD];

/// Returns whether `field` describes how a unit is running rather than how it is set up.
pub fn is_runtime_field(field: &FieldChange) -> bool {
    field.name == Unit::CONFIGURATION || LIVE_FIELDS.contains(&field.name.as_str())
}

impl Unit {
    pub(super) fn desired_live_fields(&self) -> Fields {
        let mut want = Fields::new();
        if !self.live.is_empty() {
            let lines: Vec<String> =
                self.live.iter().flat_map(super::live::LiveQuery::desired_lines).collect();
            want.insert(EFFECTIVE_SETTINGS_FIELD.to_owned(), lines.join("\n"));
        }
        if !self.config_files.is_empty() {
            want.insert(FILES_READ_FIELD.to_owned(), "its files as they are".to_owned());
        }
        if !self.adopt.is_empty() {
            want.insert(OVERRIDES_FIELD.to_owned(), String::new());
        }
        want
    }

    /// Returns the actual values of the fields that describe the running service, or the reason why
    /// they could not be read.
    pub(super) fn actual_live_fields(&self, unit: &UnitFact, host: &Facts) -> Result<Fields, String> {
        let mut have = self.desired_live_fields();
        if let Some(value) = have.get_mut(EFFECTIVE_SETTINGS_FIELD) {
            let mut lines = Vec::new();
            for live in &self.live {
                lines.extend(live.actual_lines(host, &self.ours)?);
            }
            *value = lines.join("\n");
        }
        if let Some(value) = have.get_mut(FILES_READ_FIELD)
            && let Some(path) = self.file_changed_since_load(unit, host)?
        {
            *value = format!("nothing since {path} changed");
        }
        if let Some(value) = have.get_mut(OVERRIDES_FIELD) {
            *value = self.removable_overrides(unit).join(" ");
        }
        Ok(have)
    }

    /// Returns whether a setting differs that the service reads only at its start.
    pub(super) fn has_outdated_start_settings(&self, host: &Facts) -> bool {
        let mut queries = self.live.iter().filter(|live| live.restart);
        queries
            .any(|live| live.actual_lines(host, &self.ours).is_ok_and(|lines| lines != live.desired_lines()))
    }

    /// Returns the newest file that changed after the unit last started or reloaded.
    ///
    /// Returns `None` if a restart or reload is already pending, because that is reported
    /// separately. A timestamp in the future comes from a wrong clock and is ignored.
    fn file_changed_since_load(&self, unit: &UnitFact, host: &Facts) -> Result<Option<String>, String> {
        let has_pending_restart = host.pending_restarts.contains_key(&self.full_name());
        let Some(loaded_at) = unit.state_changed_at.filter(|_| !has_pending_restart) else { return Ok(None) };
        let loaded_at = loaded_at.max(host.identity.booted_at);
        let mut newest: Option<&(u64, String)> = None;
        for path in &self.config_files {
            match host.change_times.get(path) {
                Some(Fact::Present(changed)) => newest = newest.max(Some(changed)),
                Some(Fact::Unreadable(why)) => return Err(why.clone()),
                Some(Fact::Absent) | None => {}
            }
        }
        let is_after_load = |(time, _): &&(u64, String)| *time > loaded_at && *time <= host.identity.time;
        Ok(newest.filter(is_after_load).map(|(_, path)| path.clone()))
    }

    /// Returns the unit's files that come from neither hacluster, a package nor a generator.
    ///
    /// Drop-ins always count. A custom unit file counts only if the unit comes from a package,
    /// because it then shadows the package's unit file.
    pub fn unmanaged_overrides<'a>(&'a self, unit: &'a UnitFact) -> impl Iterator<Item = &'a str> {
        let is_packaged = !self.packages.is_empty();
        let is_custom = |path: &str| {
            let is_in_admin_dir =
                ["/etc/systemd/", "/run/systemd/", "/usr/local/"].iter().any(|at| path.starts_with(at));
            // Ignore the drop-ins that systemd generators write under /run. In containers, some apply to
            // all services.
            let is_generated = path.starts_with("/run/systemd/generator")
                || (path.starts_with("/run/") && path.contains("/service.d/"));
            is_in_admin_dir && !is_generated
        };
        let files = unit.files.iter().map(String::as_str).filter(move |_| !self.masked);
        files.filter(move |path| {
            let drop_in = path.contains(".d/");
            is_custom(path) && (drop_in || is_packaged) && !self.ours.iter().any(|own| own == path)
        })
    }

    /// Returns whether `path` is an unmanaged file in a configuration directory that the unit
    /// reads.
    fn is_unmanaged_config_file(&self, path: &str) -> bool {
        let dir = path.rsplit_once('/').map_or("", |(parent, _)| parent);
        self.config_files.iter().any(|own| own == dir) && !self.ours.iter().any(|own| own == path)
    }

    /// Returns whether the user allowed `path` to be removed with `--adopt`.
    pub fn is_removal_allowed(&self, path: &str) -> bool {
        self.adopt.iter().any(|own| own == "all" || own == path)
    }

    /// Returns an explanation if an unmanaged file overrides a desired setting, so that neither a
    /// reload nor a restart would help.
    pub(super) fn override_conflict(&self, change: &Change) -> Option<String> {
        let fields = change.fields();
        let effective = fields.iter().find(|field| field.name == EFFECTIVE_SETTINGS_FIELD)?;
        let stays = |path: &&str| !(self.is_unmanaged_config_file(path) && self.is_removal_allowed(path));
        let path = overriding_files(&effective.from).find(stays)?;
        let is_only_difference = fields
            .iter()
            .all(|field| matches!(field.name.as_str(), EFFECTIVE_SETTINGS_FIELD | Unit::CONFIGURATION));
        let hint = if self.is_unmanaged_config_file(path) {
            format!("run `apply --adopt {path}` to remove that file")
        } else {
            format!("edit {path} manually")
        };
        is_only_difference
            .then(|| format!("{}: {hint}", describe_differences(&effective.from, &effective.to).join("; ")))
    }

    /// Returns whether a file at `path` could configure the unit: as its unit file, as a drop-in,
    /// or as an unmanaged file in a directory that it reads.
    pub fn can_be_configured_by(&self, path: &str) -> bool {
        let full = self.full_name();
        let template = full
            .split_once('@')
            .map(|(name, rest)| format!("{name}@.{}", rest.rsplit('.').next().unwrap_or_default()));
        let mut parts = path.rsplit('/');
        let (file, dir) = (parts.next().unwrap_or_default(), parts.next().unwrap_or_default());
        let belongs_to_unit = |name: &str| file == name || dir.strip_suffix(".d") == Some(name);
        self.is_unmanaged_config_file(path)
            || path.contains("/systemd/")
                && (belongs_to_unit(&full)
                    || template.is_some_and(|name| belongs_to_unit(&name))
                    || belongs_to_unit("service"))
    }

    fn removable_overrides(&self, unit: &UnitFact) -> Vec<String> {
        self.unmanaged_overrides(unit)
            .filter(|path| self.is_removal_allowed(path))
            .map(str::to_owned)
            .collect()
    }

    /// Returns the commands that remove the unmanaged files that the user allowed to be removed. A
    /// backup of each file is kept.
    pub(super) fn override_removal_commands(&self, change: &Change) -> Option<String> {
        let from =
            |name: &str| change.fields().iter().find(|f| f.name == name).map_or("", |f| f.from.as_str());
        let mut paths: BTreeSet<&str> =
            from(OVERRIDES_FIELD).split(' ').filter(|path| !path.is_empty()).collect();
        let reload = if paths.is_empty() { "" } else { "\nsystemctl daemon-reload" };
        paths.extend(
            overriding_files(from(EFFECTIVE_SETTINGS_FIELD))
                .filter(|path| self.is_unmanaged_config_file(path) && self.is_removal_allowed(path)),
        );
        let drops: Vec<String> = paths.iter().map(|path| format!("hac_drop {}", quote(path))).collect();
        (!drops.is_empty()).then(|| drops.join("\n") + reload)
    }
}
