//! The aliases of the program itself. To rename something, add one line here.
//!
//! Keys, values and steps of a component that is written as a playbook are declared in the
//! `[aliases]` table of that playbook instead.

use super::Scope::{self, Argument, Variable};

/// Scope, deprecated name and replacement. [`Scope`] documents the form of each line.
pub(super) const ALIASES: &[(Scope, &str, &str)] = &[
    (Argument, "drift-check --tell", "--notify"),
    (Argument, "drift-check timer --tell", "--notify"),
    (Argument, "restore --beside", "--clone"),
    (Argument, "restore --of", "--component"),
    (Argument, "node hand-over", "drain"),
    (Argument, "drill isolate-in-turn", "isolate-sequentially"),
    (Argument, "exec --limit", "--timeout"),
    (Variable, "computed.keepalived_hosts", "computed.with.keepalived"),
    (Variable, "computed.postgres_hosts", "computed.with.postgres"),
    (Scope::PlaybookKey, "playbook.several", "repeatable"),
    (Scope::PlaybookKey, "playbook.everywhere", "barrier"),
    (Scope::PlaybookKey, "playbook.by_hand", "manual_steps"),
    (Scope::PlaybookKey, "port.why", "description"),
    (Scope::PlaybookKey, "refuse", "validation"),
    (Scope::PlaybookKey, "validation.says", "message"),
    (Scope::PlaybookKey, "cause", "diagnosis"),
    (Scope::PlaybookKey, "diagnosis.said", "match"),
    (Scope::PlaybookKey, "diagnosis.means", "cause"),
    (Scope::PlaybookKey, "step.assert.says", "message"),
    (Scope::PlaybookKey, "step.assert.stops_all", "fatal"),
    (Scope::PlaybookKey, "step.assert.confined", "sandboxed"),
    (Scope::PlaybookKey, "step.certificate.renew", "renew_before_days"),
    (Scope::PlaybookKey, "step.command.confined", "sandboxed"),
    (Scope::PlaybookKey, "step.download.replaces", "overwrite"),
    (Scope::PlaybookKey, "step.etcd_password.settle", "delay"),
    (Scope::PlaybookKey, "step.file.holds", "expect"),
    (Scope::PlaybookKey, "step.file.replaces", "overwrite"),
    (Scope::PlaybookKey, "step.file.seeded", "create_only"),
    (Scope::PlaybookKey, "step.link.replaces", "overwrite"),
    (Scope::PlaybookKey, "step.manifest.patience", "ready_timeout"),
    (Scope::PlaybookKey, "step.manifest.waits", "wait"),
    (Scope::PlaybookKey, "step.unit.patience", "health_timeout"),
    (Scope::PlaybookKey, "step.unit.reads", "config_files"),
    (Scope::PlaybookKey, "step.unit.live.ask", "command"),
    (Scope::PlaybookKey, "step.unit.live.form", "format"),
    (Scope::PlaybookKey, "step.unit.live.holds", "expect"),
    (Scope::PlaybookKey, "step.wait.confined", "sandboxed"),
    (Scope::PlaybookKey, "step.wait.seconds", "timeout"),
    (Scope::PlaybookKey, "step.wait.times", "success_threshold"),
    (Scope::PlaybookValue, "settings.*.type=switch", "bool"),
    (Scope::PlaybookValue, "settings.*.type=word", "identifier"),
    (Scope::PlaybookValue, "settings.*.type=time", "duration"),
];
