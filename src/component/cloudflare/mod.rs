//! Support for the Cloudflare tunnel. Playbooks install the tunnel, and this module defines the
//! `[cloudflare]` inventory table.

pub mod config;
