//! The `[drift]` table: known drift that `drift-check` ignores until an expiry date.

use super::table::table;
use super::value::date::Date;
use super::value::text::Text;

table! {
    /// `[drift]`
    Drift {
        /// known drift to ignore until a given date
        known: Vec<KnownDrift>;
    }
}

table! {
    /// `[[drift.known]]`
    KnownDrift {
        /// resource name as `drift-check` prints it, or its path; * and ? are wildcards
        resource: Text;
        /// reason for accepting the drift
        reason: Text;
        /// last day (UTC) on which the drift is ignored
        until: Date;
    }
}
