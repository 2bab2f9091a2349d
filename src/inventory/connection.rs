//! A connection that one component makes to the port of another. `product::connections` lists them.

use super::host::Host;
use super::product::postgres::objects::PostgresInstance;
use super::value::address::Cidr;

/// A connection whose port the inventory can close to the client.
#[derive(Debug, Clone)]
pub(crate) struct Connection<'h> {
    /// The display name of the client.
    pub(crate) client: String,
    /// The nodes that run the client.
    pub(crate) nodes: Vec<&'h Host>,
    /// The network of a client in a container. Only the client's own node sees such an address.
    pub(crate) container_network: Option<Cidr>,
    /// The name of the port's rule in the port map.
    pub(crate) port: &'static str,
    pub(crate) server: Server<'h>,
    /// Whether the client logs in to a database, so that the access rules apply as well as the firewall.
    pub(crate) is_login: bool,
    /// The account of a login. A proxy has none, because it forwards the logins of all users.
    pub(crate) account: Option<Account>,
}

/// The user and database with which a client logs in.
#[derive(Debug, Clone)]
pub(crate) struct Account {
    /// The key with which the client selects the account.
    pub(crate) key: String,
    pub(crate) instance: PostgresInstance,
    pub(crate) user: String,
    pub(crate) database: String,
    /// Whether the client has a password or certificate besides the URL that hacluster gives it.
    pub(crate) has_own_credentials: bool,
}

/// The nodes to which a client connects, among those that listen on the port.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Server<'h> {
    Any,
    OwnNode,
    Named(&'h str),
    WithRole(&'static str),
}

impl Connection<'_> {
    pub(crate) fn login(self) -> Self {
        Self { is_login: true, ..self }
    }
}
