//! The inventory: `cluster.toml` parsed into typed tables, validated, and expanded into nodes.
//!
//! The main types are [`Inventory`], a parsed file with the span of every value; [`Tables`], its values
//! with defaults filled in; and [`Host`], one node with its roles. The [`Catalog`] holds the [`Schema`]
//! of all keys. Built-in tables are declared in Rust with the `table!` macro: the general ones here, and
//! those of a product in `product`. `product::tables` lists them. Other components
//! declare their tables in playbooks (see [`Declaration`]).
//!
//! Loading starts in `load` and is driven by `document`. The bytes are decoded, literal secrets are
//! redacted, the text is parsed as TOML, and deprecated names are translated. Each value is then read
//! into its type, defaults that depend on other tables are resolved, and the rules in `check` validate
//! the relations between values.
//!
//! Secrets are redacted before parsing, and redaction preserves byte offsets, so a message can quote any
//! line. Reading continues after an error, with a placeholder for the bad value, so that one run reports
//! all problems. Problems that only follow from an earlier one are suppressed. This module never connects
//! to a node.

mod base_file;
pub(crate) mod check;
pub(crate) mod cluster;
mod catalog;
mod codes;
pub(crate) mod component;
mod condition;
pub(crate) mod connection;
mod context;
pub(crate) mod declaration;
pub(crate) mod drift;
mod dns_records;
mod document;
mod edit;
mod example;
mod failure_domain;
pub(crate) mod fields;
mod file;
pub(crate) mod firewall;
mod follow_on;
mod foreign_names;
mod former;
pub(crate) mod host;
mod host_hint;
mod jump;
mod json_schema;
pub(crate) mod key;
mod lan;
mod layout;
mod literal_secrets;
mod load;
pub(crate) mod memory;
pub(crate) mod port_map;
pub(crate) mod ports;
mod quorum;
pub(crate) mod reader;
mod secret_reference;
pub(crate) mod role;
mod roles;
mod rule_fix;
pub(crate) mod s3;
mod schema;
mod draft;
pub(crate) mod suggest;
mod syntax;
pub(crate) mod table;
pub(crate) mod tables;
pub(crate) mod time_count;
pub(crate) mod value;
mod virtual_router;
pub mod alias;
pub mod namesake;
pub mod origin;
pub mod product;

pub use base_file::base_file_of;
pub use catalog::Catalog;
pub use cluster::{Cluster, ExternalSecret, HostKeys, Network, Node, Secrets, Site, Ssh, Sudo, Truenas, Vip};
pub use codes::{codes, explain};
pub use component::{Component, components};
pub use context::template_variables;
pub use declaration::{Declaration, Setting};
pub use draft::{COMPONENTS, InventoryDraft, Machine, OverlaySeat, Receiver, Services};
pub use drift::{Drift, KnownDrift};
pub use edit::node_block;
pub use failure_domain::{DOMAIN_KINDS, FailureDomain};
pub use file::{Inventory, OPEN_CHOICE};
pub use firewall::{Firewall, FirewallAllow, FirewallRestrict, LanScope, Transport};
pub use host::{EtcdMember, Host, hosts};
pub use jump::JumpHost;
pub use key::Key;
pub use lan::Lan;
pub use layout::format_inventory;
pub use literal_secrets::redacted;
pub use load::{examine, load, parse};
pub use port_map::{AllowedClients, PortRule};
pub use ports::{Port, ports};
pub use quorum::{HostVotes, Loss, Votes};
pub use schema::Schema;
pub use secret_reference::SecretReference;
pub use suggest::nearest;
pub use syntax::deserialize::{deserialization_problem, deserialization_problem_at};
pub use syntax::{decode, document};
pub use tables::Tables;
pub use time_count::{Days, Milliseconds, Seconds};
pub use value::Switch;
pub use value::address::{AddressRange, Cidr};
pub use value::choice::{Period, Scalar};
pub use value::command::{Argument, Command};
pub use value::counts::{Bytes, ConnectionLimit};
pub use value::date::Date;
pub use value::major::Major;
pub use value::text::{
    AgeRecipient, Bucket, Calendar, Capacity, Cron, DnsName, Email, Endpoint, FilePath, Fingerprint,
    HostOrTag, HostPath, HttpUrl, Image, Interface, IpNetwork, K3sRelease, LocalPath, MailServer, Mailbox,
    Memory, Name, PostgresName, ProbePath, Quantity, Recipient, RecordName, Region, Release, ReleaseWithV,
    ReleaseWithoutV, RoleChange, SecretName, SiteName, Size, SshPublicKey, Text, TimeZone, Url, UrlPath,
    User, Variable, WebOrigin, Word,
};
pub use virtual_router::VirtualRouter;
