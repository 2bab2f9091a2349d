//! Finds the database clients whose account or `pg_hba` rules do not let them log in.

use std::collections::BTreeSet;

use super::access::{is_admitted, quoted_list, source_per_table};
use super::connections::NetworkPath;
use crate::base::hint::Hint;
use crate::base::problem::Problem;
use crate::inventory::connection::{Account, Connection};
use crate::inventory::product::connections;
use crate::inventory::product::postgres::objects::{HbaType, PostgresHba, PostgresInstance};
use crate::inventory::{AllowedClients, Cidr, Inventory};

const CODE: &str = "HAC-W411";

/// A client with all of its connections to a database.
struct Client<'a> {
    inventory: &'a Inventory,
    name: &'a str,
    account: &'a Account,
    /// Whether the client brings its own password or certificate, and no pooler is in between.
    can_use_own_credentials: bool,
}

pub(crate) fn refused(inventory: &Inventory) -> Vec<Problem> {
    let hosts = inventory.hosts();
    let all = connections::all(inventory, &hosts);
    let problem = |connections: &[Connection<'_>]| {
        let first = connections.first()?;
        let account = first.account.as_ref()?;
        let can_use_own_credentials = account.has_own_credentials && first.port != "pgbouncer";
        let client = Client { inventory, name: &first.client, account, can_use_own_credentials };
        client.account_warning().or_else(|| {
            // Without rules, only `postgres.allow` decides, which `connections::blocked` checks.
            inventory.postgres.hba.first()?;
            let paths = connections.iter().filter_map(|one| NetworkPath::of(inventory, &hosts, one));
            client.rule_warning(&paths.flat_map(|path| path.login_sources()).collect())
        })
    };
    all.chunk_by(|one, other| one.client == other.client).filter_map(problem).collect()
}

impl Client<'_> {
    fn warning(&self, path: &str, reason: &str, help: impl Into<Hint>) -> Problem {
        let Account { user, database, key, .. } = self.account;
        let message =
            format!("{} cannot log in to \"{database}\" as \"{user}\", because {reason}", self.name);
        let problem = self.inventory.problem(CODE, path, message).warning().help(help);
        problem.also(self.inventory.span(key), "the client")
    }

    fn account_warning(&self) -> Option<Problem> {
        let (postgres, account) = (&self.inventory.postgres, self.account);
        let (user_index, user) = (postgres.user.iter().enumerate())
            .find(|(_, user)| user.instance == account.instance && *user.name == *account.user)?;
        let user_key = |key: &str| format!("postgres.user[{user_index}].{key}");
        let closed_database = postgres.database.iter().position(|one| {
            one.instance == account.instance
                && *one.name == *account.database
                && one.connection_limit.map(i64::from) == Some(0)
        });
        let (path, reason) = if !user.login {
            (user_key("login"), "`login` is false")
        } else if !user.set_password && !self.can_use_own_credentials {
            (user_key("set_password"), "hacluster has no password to pass on")
        } else if user.superuser {
            // PostgreSQL does not apply connection limits to superusers.
            return None;
        } else if user.connection_limit.map(i64::from) == Some(0) {
            (user_key("connection_limit"), "the user's `connection_limit` is 0")
        } else {
            (
                format!("postgres.database[{}].connection_limit", closed_database?),
                "the database's `connection_limit` is 0",
            )
        };
        Some(self.warning(&path, reason, Hint::remove_line()))
    }

    /// Applies the rules to each source as PostgreSQL does: the first matching rule decides.
    fn rule_warning(&self, sources: &BTreeSet<Cidr>) -> Option<Problem> {
        let postgres = &self.inventory.postgres;
        let rules: Vec<_> =
            postgres.hba.iter().enumerate().filter(|(_, rule)| self.is_matched_by(rule)).collect();
        let reachable = AllowedClients::Clients.networks(self.inventory);
        let (mut rejecting, mut rejected, mut unlisted) = (BTreeSet::new(), BTreeSet::new(), Vec::new());
        for &source in sources {
            match rules.iter().find(|(_, rule)| is_admitted(rule.address.as_slice(), source)) {
                Some((index, rule)) if self.is_rejected_by(rule) => {
                    rejecting.insert(*index);
                    rejected.insert(source);
                }
                // `connections::blocked` reports a source that no rule admits for any user.
                None if !is_admitted(&postgres.allow, source) && is_admitted(&reachable, source) => {
                    unlisted.push(source);
                }
                _ => {}
            }
        }
        if let Some(index) = rejecting.first() {
            let path = format!("postgres.hba[{index}].method");
            return Some(self.warning(&path, "this rule rejects its password", self.rule_hint(&rejected)));
        }
        let help = format!("add {} to `postgres.allow`", quoted_list(&unlisted));
        (!unlisted.is_empty())
            .then(|| self.warning("postgres.allow", "no rule admits that user from its address", help))
    }

    fn rule_hint(&self, rejected: &BTreeSet<Cidr>) -> String {
        let Account { user, database, instance, .. } = self.account;
        let instance = if *instance == PostgresInstance::Cluster {
            String::new()
        } else {
            format!(", instance = \"{instance}\"")
        };
        let address = source_per_table("address", rejected).unwrap_or_default();
        format!(
            "add a [[postgres.hba]] table before this one with database = {database:?}, user = {user:?}{instance} and {address}"
        )
    }

    fn is_rejected_by(&self, rule: &PostgresHba) -> bool {
        &*rule.method == "reject" || (&*rule.method == "cert" && !self.can_use_own_credentials)
    }

    /// Returns true if `rule` applies to the client's TLS connections, apart from their address.
    fn is_matched_by(&self, rule: &PostgresHba) -> bool {
        let Account { user, database, instance, .. } = self.account;
        let has_database = match &*rule.database {
            "all" => true,
            "sameuser" => database == user,
            "samerole" => self.is_member_of(database),
            name => name == database,
        };
        let has_user = match rule.user.strip_prefix('+') {
            Some(group) => self.is_member_of(group),
            None => ["all", user.as_str()].contains(&&*rule.user),
        };
        rule.instance == *instance
            && matches!(rule.r#type, HbaType::Hostssl | HbaType::Host)
            && has_database
            && has_user
    }

    fn is_member_of(&self, role: &str) -> bool {
        let (mut pending, mut seen) = (vec![self.account.user.as_str()], BTreeSet::new());
        while let Some(name) = pending.pop() {
            if seen.insert(name) {
                let users = self.inventory.postgres.user.iter();
                let same = users.filter(|user| user.instance == self.account.instance && *user.name == *name);
                pending.extend(same.flat_map(|user| &user.member_of).map(|group| &**group));
            }
        }
        seen.contains(role)
    }
}
