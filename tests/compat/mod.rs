//! Files written for earlier releases, which the current program must still accept.

mod inventories;
mod overrides;
