//! Translation of inventories that were written for an earlier release.
//!
//! Plain renames come from the catalog's aliases. This module adds the keys whose meaning changed.
//! The first release required `truenas.platform` and accepted several tables without installing
//! anything for them. A file that still has that key keeps this meaning, so that an upgrade does
//! not install new services unasked.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use serde::Deserialize as _;
use serde::de::IntoDeserializer as _;
use serde_json::{Value as Json, json};
use toml::Spanned;
use toml::de::{DeTable, DeValue};

use super::catalog::Catalog;
use super::value::time_zone::time_zone;
use crate::base::problem::Problem;
use crate::base::span::Source;
use crate::inventory::alias::{Action, KeyPath, Rewriter, Scope, Segment, Upgrade, set_variable};

/// Tables that the first release accepted but did not install.
const FORMERLY_IGNORED_TABLES: [&str; 8] =
    ["timescaledb", "redis", "backup", "k3s", "metallb", "ingress", "cloudflare", "dns"];

/// The time zone key, for which the first release accepted any text and then ignored it.
const TIMEZONE: &str = "cluster.timezone";

/// The error codes of checks that the first release did not run on the settings that it ignored.
const NEWER_CHECKS: [&str; 12] = [
    "HAC-E012", "HAC-E017", "HAC-E018", "HAC-E019", "HAC-E030", "HAC-E034", "HAC-E035", "HAC-E043",
    "HAC-E046", "HAC-E049", "HAC-E098", "HAC-E099",
];

/// The inventory keys that never had an effect, each with advice for the user.
const IGNORED_KEYS: [(&str, &str); 6] = [
    ("network.search", "set search domains in DHCP or /etc/resolv.conf"),
    ("truenas.api_key", "hacluster connects to TrueNAS over SSH"),
    ("backup.archive_timeout", "use `backup.rpo`"),
    ("cloudflare.tunnel", "for an existing tunnel, use `cloudflare.credentials`"),
    ("cloudflare.account", "the account is found through `cloudflare.api_token`"),
    ("cloudflare.zone", "the zone is found from `cloudflare.hostname`"),
];

/// Template variables that have no direct replacement, each with advice.
pub const REMOVED_VARIABLES: [(&str, &str); 12] = [
    ("host.platform", "every managed node runs Debian or Ubuntu"),
    ("truenas.platform", "use `truenas.runs_on`"),
    ("timescaledb.mode", "use `postgres.timescaledb`"),
    ("timescaledb.host", "use `computed.with.timescaledb[0].name`"),
    ("redis.host", "use `computed.with.redis[0].name`"),
    ("redis.loss", "use `redis.persistence`, which is \"always\" instead of \"nothing\""),
    IGNORED_KEYS[0],
    IGNORED_KEYS[1],
    IGNORED_KEYS[2],
    IGNORED_KEYS[3],
    IGNORED_KEYS[4],
    IGNORED_KEYS[5],
];

/// Keys that had a default in the first release and are now unset by default.
pub const FORMER_DEFAULTS: [(&str, &str); 5] = [
    (TIMEZONE, "Etc/UTC"),
    ("backup.rpo", "5m"),
    ("redis.policy", "allkeys-lru"),
    ("redis.maxmemory_policy", "allkeys-lru"),
    ("cloudflare.credentials", "secret://cloudflare-tunnel"),
];

/// The result of translating an inventory.
#[derive(Debug, Clone, Default)]
pub(super) struct Legacy {
    pub(super) upgrade: Upgrade,
    /// Values of removed keys, which templates can still read.
    removed: BTreeMap<&'static str, Json>,
    /// Spans of the values in tables that the translation disabled.
    disabled: Vec<Range<usize>>,
}

impl Legacy {
    /// Rewrites an inventory from an earlier release to the current format, in place. Also disables the
    /// settings listed in `skipped`.
    pub(super) fn translate(
        document: &mut DeTable<'_>,
        source: &Arc<Source>,
        catalog: &Catalog,
        skipped: &[&str],
    ) -> Self {
        let mut legacy = Self::default();
        legacy.upgrade = Rewriter::run(document, source, |rewriter| {
            let is_first_release = legacy.translate_platform(rewriter);
            legacy.translate_timescaledb_mode(rewriter);
            for (key, advice) in IGNORED_KEYS {
                legacy.remove(rewriter, "HAC-W122", key, &format!("has no effect and is ignored; {advice}"));
            }
            apply_aliases(rewriter, catalog);
            if is_first_release {
                legacy.keep_ignored_settings(rewriter);
            }
            for setting in skipped {
                legacy.disable(rewriter, setting);
            }
        });
        legacy
    }

    /// Returns true if `problem` is about a value in a table that the translation disabled.
    pub(super) fn suppresses(&self, problem: &Problem) -> bool {
        let start = problem.location().span.start;
        NEWER_CHECKS.contains(&problem.code) && self.disabled.iter().any(|span| span.contains(&start))
    }

    /// Removes a key with a warning, and keeps its value for templates.
    fn remove(
        &mut self,
        rewriter: &mut Rewriter<'_, '_>,
        code: &'static str,
        key: &'static str,
        reason: &str,
    ) {
        let path = key_path(key);
        let Some(value) = rewriter.get(&path) else { return };
        self.removed.insert(key, Json::deserialize(value.clone().into_deserializer()).unwrap_or_default());
        rewriter.warn(code, &path, format!("`{key}` {reason}"));
        rewriter.apply(&path, Action::Remove);
    }

    /// Returns true if the file has `truenas.platform`, which only the first release accepted.
    fn translate_platform(&mut self, rewriter: &mut Rewriter<'_, '_>) -> bool {
        const KEY: &str = "truenas.platform";
        let enabled = rewriter.get(&key_path("truenas.enabled")).and_then(|on| on.get_ref().as_bool());
        // If `truenas.runs_on` is set, `truenas.address` belongs to a Debian machine on TrueNAS and not to
        // TrueNAS itself.
        let may_be_truenas = enabled != Some(false) && !has_key(rewriter, "truenas.runs_on");
        match rewriter.string(&key_path(KEY)) {
            Some("scale") if may_be_truenas => {
                let reason = "= \"scale\" is deprecated; use `enabled = false`. The NAS is not managed and has no \
                              votes; to make it a member, use `runs_on`. Do not just delete the line";
                self.remove(rewriter, "HAC-W123", KEY, reason);
                rewriter.apply(&key_path("truenas.enabled"), Action::SetBool(false));
            }
            Some("scale" | "debian") => {
                self.remove(rewriter, "HAC-W121", KEY, "is deprecated; Debian is now the default");
            }
            None if may_be_truenas && has_key(rewriter, "truenas.api_key") => {
                let message =
                    "`truenas.api_key` suggests TrueNAS SCALE, but `truenas.address` must be a Debian node";
                let help =
                    "write enabled = false in [truenas]; if the NAS runs Debian, remove `api_key` instead";
                rewriter.refuse("HAC-E120", &key_path("truenas.api_key"), message.into(), help.into());
                return false;
            }
            _ => return false,
        }
        true
    }

    /// Translates the former `timescaledb.mode` key. Its value `"cluster"` installed and preloaded the
    /// extension on every PostgreSQL member.
    fn translate_timescaledb_mode(&mut self, rewriter: &mut Rewriter<'_, '_>) {
        const KEY: &str = "timescaledb.mode";
        let enabled = rewriter.get(&key_path("timescaledb.enabled")).and_then(|on| on.get_ref().as_bool());
        let was_default = self.removed.contains_key("truenas.platform")
            && has_key(rewriter, "timescaledb")
            && !has_key(rewriter, KEY)
            && enabled.is_none();
        let mode = rewriter.string(&key_path(KEY));
        if was_default || (mode == Some("cluster") && enabled != Some(false)) {
            let reason = "is deprecated; use `timescaledb = true` in [postgres]";
            if was_default {
                let message = format!("[timescaledb] as an extension on every member {reason}");
                rewriter.warn("HAC-W121", &key_path("timescaledb"), message);
            }
            self.remove(rewriter, "HAC-W121", KEY, &format!("= \"cluster\" {reason}"));
            rewriter.apply(&key_path("postgres.timescaledb"), Action::SetBool(true));
            self.disable(rewriter, "timescaledb");
        } else if matches!(mode, Some("cluster" | "separate")) {
            self.remove(
                rewriter,
                "HAC-W121",
                KEY,
                "is deprecated; [timescaledb] is always a separate server",
            );
        }
    }

    /// Disables the settings that the first release ignored, unless the file enables them explicitly.
    fn keep_ignored_settings(&mut self, rewriter: &mut Rewriter<'_, '_>) {
        if rewriter.string(&key_path(TIMEZONE)).is_some_and(|zone| time_zone(zone).is_err()) {
            let message = format!("`{TIMEZONE}` is not a known time zone and is ignored");
            rewriter.warn("HAC-W122", &key_path(TIMEZONE), message);
            self.disable(rewriter, TIMEZONE);
        }
        let is_implicit =
            |table: &&str| has_key(rewriter, table) && !has_key(rewriter, &format!("{table}.enabled"));
        let tables: Vec<&str> = FORMERLY_IGNORED_TABLES.into_iter().filter(is_implicit).collect();
        let Some(first) = tables.first() else { return };
        let message = format!(
            "not installed: [{}]. This file has `truenas.platform`, and the release that used this key ignored \
             these tables; add `enabled = true` to install one, or `enabled = false` to confirm",
            tables.join("], [")
        );
        rewriter.warn("HAC-W124", &key_path(first), message);
        for table in tables {
            self.disable(rewriter, table);
        }
    }

    /// Disables a table and takes its role from every host, or removes a single key.
    fn disable(&mut self, rewriter: &mut Rewriter<'_, '_>, setting: &str) {
        let path = key_path(setting);
        if path.len() > 1 {
            return rewriter.apply(&path, Action::Remove);
        }
        self.disabled.extend(rewriter.get(&path).into_iter().flat_map(spans));
        rewriter.apply(&key_path(&format!("{setting}.enabled")), Action::SetBool(false));
        let lists = ["node.roles", "truenas.roles"].into_iter().flat_map(|pattern| rewriter.find(pattern));
        let roles: Vec<KeyPath> = lists.flat_map(|list| rewriter.items(list)).collect();
        for role in roles.iter().rev() {
            if rewriter.string(role) == Some(setting) {
                rewriter.apply(role, Action::Remove);
            }
        }
    }

    /// Adds the variables of [`REMOVED_VARIABLES`] to a template context, with their former values.
    pub(super) fn add_removed_variables(&self, context: &mut Json) {
        let first_host = |table: &str| {
            let named =
                context[table]["hosts"].get(0).or_else(|| context["computed"]["with"][table][0].get("name"));
            named.unwrap_or(&context["node"][0]["name"]).clone()
        };
        let labels: Vec<&str> =
            context["cloudflare"]["hostname"].as_str().unwrap_or_default().split('.').collect();
        let is_extension = context["postgres"]["timescaledb"] == true;
        let defaults = [
            ("network.search", json!([])),
            ("truenas.platform", json!("debian")),
            ("truenas.api_key", Json::Null),
            ("timescaledb.mode", json!(if is_extension { "cluster" } else { "separate" })),
            ("timescaledb.host", first_host("timescaledb")),
            ("redis.host", first_host("redis")),
            ("backup.archive_timeout", json!("1m")),
            ("cloudflare.tunnel", context["cluster"]["name"].clone()),
            ("cloudflare.account", Json::Null),
            ("cloudflare.zone", json!(labels[labels.len().saturating_sub(2)..].join("."))),
        ];
        for (key, default) in defaults {
            set_variable(context, key, &|_| Some(self.removed.get(key).unwrap_or(&default).clone()));
        }
        let platform =
            |host: &Json| Some(json!(if host["roles"] == json!(["truenas"]) { "scale" } else { "debian" }));
        set_variable(context, "hosts.platform", &platform);
        let loss = |redis: &Json| {
            let persistence = redis.get("persistence")?;
            Some(if *persistence == "always" { json!("nothing") } else { persistence.clone() })
        };
        set_variable(context, "redis.loss", &loss);
    }
}

/// Gives templates the preset "normal" under its former name. A user's template may print or compare the
/// value, and its output must not change in an upgrade.
pub(super) fn keep_former_preset_name(context: &mut Json) {
    if context["postgres"]["preset"] == "normal" {
        context["postgres"]["preset"] = "norm".into();
    }
}

fn apply_aliases(rewriter: &mut Rewriter<'_, '_>, catalog: &Catalog) {
    for alias in catalog.aliases().outermost_first(Scope::InventoryKey) {
        let (table, _) = alias.old.rsplit_once('.').unwrap_or_default();
        let is_list =
            catalog.schema().keys(table).iter().any(|key| key.name == alias.new && key.expects == "a list");
        for path in rewriter.rename_keys("HAC-W120", &alias.old, &alias.new) {
            if is_list && rewriter.string(&path).is_some() {
                rewriter.apply(&path, Action::WrapInList);
            }
        }
    }
    for alias in catalog.aliases().in_scope(Scope::InventoryValue) {
        let (key, old) = alias.old.split_once('=').unwrap_or_default();
        rewriter.replace_values("HAC-W120", key, old, &alias.new);
    }
}

/// Returns the setting that `problem` is about, if the first release accepted and ignored it.
pub fn formerly_ignored_setting(problem: &Problem) -> Option<&'static str> {
    let (document, _) = DeTable::parse_recoverable(&problem.source.text);
    let start = problem.location().span.start;
    let contains_problem = |setting: &&str| {
        let (table, key) =
            setting.split_once('.').map_or((*setting, None), |(table, key)| (table, Some(key)));
        let value = document
            .get_ref()
            .get(table)
            .and_then(|table| key.map_or(Some(table), |key| table.get_ref().get(key)));
        value.is_some_and(|value| spans(value).iter().any(|span| span.contains(&start)))
    };
    let mut settings = FORMERLY_IGNORED_TABLES.into_iter().chain([TIMEZONE]);
    settings.find(contains_problem).filter(|_| NEWER_CHECKS.contains(&problem.code))
}

/// Returns the span of a value and, for a table, the spans of its values.
fn spans(value: &Spanned<DeValue<'_>>) -> Vec<Range<usize>> {
    let values = value.get_ref().as_table().into_iter().flat_map(DeTable::values);
    values.map(Spanned::span).chain([value.span()]).collect()
}

fn key_path(dotted: &str) -> KeyPath {
    dotted.split('.').map(|key| Segment::Key(key.to_owned())).collect()
}

fn has_key(rewriter: &Rewriter<'_, '_>, dotted: &str) -> bool {
    rewriter.get(&key_path(dotted)).is_some()
}
