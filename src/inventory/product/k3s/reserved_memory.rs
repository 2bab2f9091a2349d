//! The memory that Kubernetes must leave free on a node for the system and for PostgreSQL.

use crate::inventory::host::Host;
use crate::inventory::product::postgres_settings::rows;
use crate::inventory::tables::Tables;
use crate::inventory::value::size::mebibytes;

/// The number of PostgreSQL pages per MiB. `shared_buffers` is measured in pages.
const PAGES_PER_MIB: f64 = 128.0;

/// Returns the reserved memory in MiB: `k3s.reserved_memory`, plus `shared_buffers` on PostgreSQL nodes.
pub(crate) fn reserved_memory(tables: &Tables, host: &Host) -> u64 {
    let buffers = tables.postgres.parameters.get("shared_buffers").filter(|_| host.has("postgres"));
    let buffers = buffers.and_then(|value| rows("shared_buffers").last()?.parse_amount(&value.to_string()));
    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "a number of pages")]
    let buffers = (buffers.unwrap_or_default() / PAGES_PER_MIB) as u64;
    mebibytes(&tables.k3s.reserved_memory).unwrap_or_default() + buffers
}
