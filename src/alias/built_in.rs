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
];
