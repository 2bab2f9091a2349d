//! The Cloudflare tunnel. Playbooks install it, and this module has its inventory table.

pub mod config;
