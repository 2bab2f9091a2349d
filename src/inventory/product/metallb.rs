//! The `[metallb]` table of the inventory.

use crate::inventory::table::table;
use crate::inventory::value::Switch;
use crate::inventory::value::address::AddressRange;
use crate::inventory::value::text::ReleaseWithV;

table! {
    /// `[metallb]`
    Metallb {
        /// enable the component; true if the table is present
        enabled: Switch;
        /// MetalLB version
        version: ReleaseWithV = "v0.16.1".into();
        /// addresses that MetalLB may assign; defaults to the ingress VIP
        pool: Vec<AddressRange>;
    }
}
