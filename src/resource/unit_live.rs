//! Detects drift in a running unit that its managed files do not show: different effective
//! settings, files that changed since it read them, and unmanaged overrides.

use std::collections::BTreeSet;

use super::change::{Change, Fields};
use super::live::{differences, places};
use super::{Field, Unit};
use crate::facts::{Fact, Facts, UnitFact};
use crate::shell::quote;

/// The name of the field that lists the service's effective settings, one per line.
pub const IN_FORCE: &str = "in force";
/// The name of the field that shows whether the unit has read the current version of its files.
pub const READ: &str = "has read";
/// The name of the field that lists the unmanaged overrides to be removed.
pub(super) const OTHERS: &str = "files of others";

/// The names of all fields that describe the running service.
pub const LIVE: [&str; 3] = [IN_FORCE, READ, OTHERS];

/// Returns whether `field` describes how a unit is running rather than how it is set up.
pub fn runs_otherwise(field: &Field) -> bool {
    field.name == Unit::CONFIGURATION || LIVE.contains(&field.name.as_str())
}

impl Unit {
    pub(super) fn want_live(&self) -> Fields {
        let mut want = Fields::new();
        if !self.live.is_empty() {
            let lines: Vec<String> = self.live.iter().flat_map(super::live::Live::want).collect();
            want.insert(IN_FORCE.to_owned(), lines.join("\n"));
        }
        if !self.reads.is_empty() {
            want.insert(READ.to_owned(), "its files as they are".to_owned());
        }
        if !self.adopt.is_empty() {
            want.insert(OTHERS.to_owned(), String::new());
        }
        want
    }

    /// Returns the actual values of the live fields, or the reason why they could not be read.
    pub(super) fn have_live(&self, unit: &UnitFact, host: &Facts) -> Result<Fields, String> {
        let mut have = self.want_live();
        if let Some(value) = have.get_mut(IN_FORCE) {
            let mut lines = Vec::new();
            for live in &self.live {
                lines.extend(live.have(host, &self.ours)?);
            }
            *value = lines.join("\n");
        }
        if let Some(value) = have.get_mut(READ)
            && let Some(path) = self.unread(unit, host)?
        {
            *value = format!("nothing since {path} changed");
        }
        if let Some(value) = have.get_mut(OTHERS) {
            *value = self.adopted(unit).join(" ");
        }
        Ok(have)
    }

    /// Returns the newest file that changed after the unit last started or reloaded.
    ///
    /// Returns `None` if a restart or reload is already pending, because that is reported
    /// separately. A timestamp in the future comes from a wrong clock and is ignored.
    fn unread(&self, unit: &UnitFact, host: &Facts) -> Result<Option<String>, String> {
        let owes = host.debts.contains_key(&self.full_name());
        let Some(read) = unit.read.filter(|_| !owes) else { return Ok(None) };
        let mut newest: Option<&(u64, String)> = None;
        for path in &self.reads {
            match host.changed.get(path) {
                Some(Fact::Present(changed)) => newest = newest.max(Some(changed)),
                Some(Fact::Unreadable(why)) => return Err(why.clone()),
                Some(Fact::Absent) | None => {}
            }
        }
        let late = |(time, _): &&(u64, String)| *time > read && *time <= host.identity.time;
        Ok(newest.filter(late).map(|(_, path)| path.clone()))
    }

    /// Returns the unit's files that come from neither hacluster, a package nor a generator.
    ///
    /// Drop-ins always count. A custom unit file counts only if the unit comes from a package,
    /// because it then shadows the package's unit file.
    pub fn others<'a>(&'a self, unit: &'a UnitFact) -> impl Iterator<Item = &'a str> {
        let package = !self.packages.is_empty();
        let by_hand = |path: &str| {
            let placed =
                ["/etc/systemd/", "/run/systemd/", "/usr/local/"].iter().any(|at| path.starts_with(at));
            // In containers, generators write drop-ins under /run that apply to all services.
            let made = path.starts_with("/run/systemd/generator")
                || (path.starts_with("/run/") && path.contains("/service.d/"));
            placed && !made
        };
        let files = unit.files.iter().map(String::as_str).filter(move |_| !self.masked);
        files.filter(move |path| {
            let drop_in = path.contains(".d/");
            by_hand(path) && (drop_in || package) && !self.ours.iter().any(|own| own == path)
        })
    }

    /// Returns whether `path` is an unmanaged file in a configuration directory that the unit
    /// reads.
    fn may_drop(&self, path: &str) -> bool {
        let folder = path.rsplit_once('/').map_or("", |(folder, _)| folder);
        self.reads.iter().any(|own| own == folder) && !self.ours.iter().any(|own| own == path)
    }

    /// Returns whether the user allowed `path` to be removed with `--adopt`.
    pub fn may_lose(&self, path: &str) -> bool {
        self.adopt.iter().any(|own| own == "all" || own == path)
    }

    /// Returns an explanation if an unmanaged file overrides a desired setting, so that neither a
    /// reload nor a restart would help.
    pub(super) fn outweighed(&self, change: &Change) -> Option<String> {
        let fields = change.fields();
        let in_force = fields.iter().find(|field| field.name == IN_FORCE)?;
        let stays = |path: &&str| !(self.may_drop(path) && self.may_lose(path));
        let path = places(&in_force.from).find(stays)?;
        let only = fields.iter().all(|field| matches!(field.name.as_str(), IN_FORCE | Unit::CONFIGURATION));
        let way = if self.may_drop(path) {
            format!("run `apply --adopt {path}` to remove that file")
        } else {
            format!("edit {path} manually")
        };
        only.then(|| format!("{}: {way}", differences(&in_force.from, &in_force.to).join("; ")))
    }

    /// Returns whether a file at `path` could configure the unit: as its unit file, as a drop-in,
    /// or as an unmanaged file in a directory that it reads.
    pub fn may_be_set_by(&self, path: &str) -> bool {
        let full = self.full_name();
        let template = full
            .split_once('@')
            .map(|(name, rest)| format!("{name}@.{}", rest.rsplit('.').next().unwrap_or_default()));
        let mut parts = path.rsplit('/');
        let (file, folder) = (parts.next().unwrap_or_default(), parts.next().unwrap_or_default());
        let of = |name: &str| file == name || folder.strip_suffix(".d") == Some(name);
        self.may_drop(path)
            || path.contains("/systemd/")
                && (of(&full) || template.is_some_and(|name| of(&name)) || of("service"))
    }

    fn adopted(&self, unit: &UnitFact) -> Vec<String> {
        self.others(unit).filter(|path| self.may_lose(path)).map(str::to_owned).collect()
    }

    /// Returns the commands that remove the unmanaged files that the user allowed to be removed. A
    /// backup of each file is kept.
    pub(super) fn drop_others(&self, change: &Change) -> Option<String> {
        let from =
            |name: &str| change.fields().iter().find(|f| f.name == name).map_or("", |f| f.from.as_str());
        let mut paths: BTreeSet<&str> = from(OTHERS).split(' ').filter(|path| !path.is_empty()).collect();
        let reload = if paths.is_empty() { "" } else { "\nsystemctl daemon-reload" };
        paths.extend(places(from(IN_FORCE)).filter(|path| self.may_drop(path) && self.may_lose(path)));
        let drops: Vec<String> = paths.iter().map(|path| format!("hac_drop {}", quote(path))).collect();
        (!drops.is_empty()).then(|| drops.join("\n") + reload)
    }
}
