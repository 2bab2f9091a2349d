//! The string types of an inventory, each with its own validation rule.

use std::fmt;
use std::ops::Deref;

use serde::Serialize;

use super::address::ip_network;
use super::characters::{check_characters, not_empty, only, quoted};
use super::cron::cron;
use super::dns_name::{host_name, host_or_address, label, site_name};
use super::image::image;
use super::invalid::InvalidValue;
use super::mail::{email, mail_server, mailbox};
use super::path::{file_path, host_path, local_path, normal};
use super::public_key::{age_recipient, fingerprint, recipient, ssh_public_key};
use super::quantity::{memory, quantity};
use super::schedule::schedule;
use super::service_names::{endpoint, record_name, registry_host, s3_name, variable};
use super::size::{capacity, size};
use super::system_names::{extension_name, interface, package_version, postgres_name, proxy, user};
use super::time_zone::time_zone;
use super::url::{http_url, origin, probe_path, url, url_path};
use super::versions::{k3s, release, release_with_v, release_without_v};
use super::{Value, read_text};
use crate::base::printed_command::HACLUSTER;
use crate::inventory::reader::{Node, Reader};

/// The result of a rule: nothing if the rule only checks a string, or the spelling to which it converts it.
trait Accepted {
    fn spelling(self, original: &str) -> String;
}

impl Accepted for () {
    fn spelling(self, original: &str) -> String {
        original.to_owned()
    }
}

impl Accepted for String {
    fn spelling(self, _original: &str) -> String {
        self
    }
}

macro_rules! text {
    ($($(#[doc = $doc:literal])+ $name:ident, $expects:literal, $check:expr $(, $normal:expr)?;)+) => {$(
        $(#[doc = $doc])+
        #[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
        #[serde(transparent)]
        pub struct $name(String);

        impl Deref for $name {
            type Target = str;
            fn deref(&self) -> &str {
                &self.0
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(&self.0)
            }
        }

        impl From<&str> for $name {
            fn from(text: &str) -> Self {
                Self(text.to_owned())
            }
        }

        impl Value for $name {
            const EXPECTS: &'static str = $expects;
            fn read(value: Node<'_, '_>, path: &str, reader: &mut Reader) -> Option<Self> {
                read_text(value, path, reader, |text| {
                    check_characters(text)?;
                    let text = $check(text)?.spelling(text);
                    $(let text = $normal(&text);)?
                    Ok(Self(text))
                })
            }
            fn placeholder() -> Self {
                Self(String::new())
            }
        }
    )+};
}

text! {
    /// A DNS label: the name of a cluster or a node.
    Name, "a name in quotes", label;
    /// A host name with dots, such as `app.example.org`.
    DnsName, "a host name in quotes", host_name;
    /// The name of a DNS record or key, which can contain `_` and `*`.
    RecordName, "a DNS name in quotes", record_name;
    /// An IPv4 or IPv6 network.
    IpNetwork, "an IPv4 or IPv6 network in quotes, such as \"192.0.2.0/24\"", ip_network;
    /// A host name that a web server answers for. `*.example.org` stands for all names one level below a domain.
    SiteName, "a host name in quotes", site_name;
    /// A host name, or an IPv4 or IPv6 address.
    HostOrAddress, "a host name or an IP address in quotes", host_or_address, str::to_ascii_lowercase;
    /// A Unix account.
    User, "a user name in quotes", user;
    /// A role, database, schema or replication slot of `PostgreSQL`.
    PostgresName, "a name in quotes", postgres_name;
    /// An extension of `PostgreSQL`.
    ExtensionName, "a name in quotes", extension_name;
    /// A network interface.
    Interface, "an interface name in quotes, such as \"eth0\"", interface;
    /// An HTTP proxy.
    Proxy, "a URL in quotes, such as \"http://192.168.15.1:3128\"", proxy;
    /// An absolute path on a node.
    HostPath, "an absolute path in quotes", host_path, normal;
    /// The absolute path of a file on a node.
    FilePath, "an absolute path in quotes", file_path, normal;
    /// A path on the control machine. `~` is the user's home directory.
    LocalPath, "a path in quotes", local_path;
    /// A role to add, or to remove if it starts with `-`.
    RoleChange, "a role in quotes, such as \"redis\" or \"-k3s\"", role_change;
    /// A node name, or `@name` for all nodes with that tag or role.
    HostOrTag, "a node name in quotes, or a tag such as \"@db\"", host_or_tag;
    /// A reference to a secret, `secret://name`. It never holds the secret's value.
    SecretName, "a reference such as \"secret://name\"", secret_name;
    /// A public key to which the secrets file is encrypted.
    Recipient, "a public key in quotes, such as \"age1...\" or \"ssh-ed25519 ...\"", recipient;
    /// A public key to which `age` encrypts on a node.
    AgeRecipient, "a public key in quotes, such as \"age1...\" or \"ssh-ed25519 ...\"", age_recipient;
    /// A line of `authorized_keys`.
    SshPublicKey, "an SSH public key in quotes", ssh_public_key;
    /// The fingerprint of the key that signs a package repository.
    Fingerprint, "a fingerprint of 40 hexadecimal digits in quotes", fingerprint;
    /// The name of an environment variable.
    Variable, "the name of a variable in quotes", variable;
    /// A version of a Debian package.
    PackageVersion, "a version in quotes, such as \"17.6-0+deb13u1\"", package_version;
    /// A release of K3s.
    K3sRelease, "a release in quotes, such as \"v1.36.3+k3s1\"", k3s;
    /// The release version of a program other than K3s, such as `v0.16.1`.
    Release, "a release in quotes, such as \"v0.16.1\"", release;
    /// A release whose tag starts with `v`.
    ReleaseWithV, "a release in quotes, such as \"v0.16.1\"", release_with_v;
    /// A release whose tag starts with a digit.
    ReleaseWithoutV, "a release in quotes, such as \"2026.8.2\"", release_without_v;
    /// A size of at least 1 MiB, or zero, in Redis syntax.
    Capacity, "a size in quotes, such as \"256mb\"", capacity;
    /// The memory of a container, as a Kubernetes quantity.
    Memory, "an amount of memory in quotes, such as \"256Mi\"", memory;
    /// A size in Redis syntax.
    Size, "a size in quotes, such as \"256mb\"", size;
    /// An email address, such as the contact address for a CA.
    Email, "an email address in quotes, such as \"me@example.org\"", email;
    /// An email address whose domain can be a local host name.
    Mailbox, "an email address in quotes, such as \"me@example.org\"", mailbox;
    /// The host and optional port of an SMTP server.
    MailServer, "a mail server in quotes, such as \"smtp.example.org:587\"", mail_server;
    /// A schedule as a systemd calendar event.
    Calendar, "a calendar event or cron line in quotes, such as \"Sun 02:00\"", schedule;
    /// A schedule as a cron expression.
    Cron, "a cron schedule in quotes, such as \"0 * * * *\"", cron;
    /// A zone of the tz database, such as `Europe/Berlin`.
    TimeZone, "a time zone in quotes, such as \"Europe/Berlin\"", time_zone;
    /// The name of an S3 bucket.
    Bucket, "a bucket name in quotes, such as \"backups\"", s3_name;
    /// The name of an S3 region.
    Region, "a region in quotes, such as \"us-east-1\"", s3_name;
    /// The host and optional port of an HTTPS service.
    Endpoint, "a host name in quotes, such as \"s3.example.org\"", endpoint;
    /// A URL.
    Url, "a URL in quotes, such as \"https://192.168.15.2\"", url;
    /// A URL whose scheme is `http` or `https`.
    HttpUrl, "a URL in quotes, such as \"https://192.168.15.2\"", http_url;
    /// The scheme, host and port of a web page.
    WebOrigin, "an origin in quotes, such as \"https://www.example.org\"", origin;
    /// The path of a URL, with an optional query.
    UrlPath, "a URL path in quotes, such as \"/up\"", url_path;
    /// The path of a container's health check.
    ProbePath, "a URL path in quotes, such as \"/up\"", probe_path;
    /// A reference to a container image.
    Image, "an image in quotes, such as \"ghcr.io/you/shop:1.4\"", image;
    /// The host and optional port of a container registry.
    RegistryHost, "a registry in quotes, such as \"ghcr.io\"", registry_host;
    /// An amount of CPU or memory, as Kubernetes writes it.
    Quantity, "a Kubernetes quantity in quotes, such as \"1\"", quantity;
    /// An identifier, such as the name of an object, an account or a method.
    Word, "an identifier in quotes", word;
    /// Any non-empty string.
    Text, "a string in quotes", not_empty;
}

impl SecretName {
    /// Builds a reference from a bare secret name, or returns why the name is not allowed.
    pub fn of(name: &str) -> Result<Self, String> {
        let reference = format!("secret://{name}");
        check_characters(&reference)
            .and_then(|()| secret_name(&reference))
            .map_err(|invalid| invalid.message)?;
        Ok(Self(reference))
    }

    /// Returns the name without `secret://`, as used in the secrets file.
    pub fn name(&self) -> &str {
        self.strip_prefix("secret://").unwrap_or(self)
    }
}

fn word(text: &str) -> Result<(), InvalidValue> {
    // The value becomes a command argument, where it could be mistaken for an option or a path.
    if let Some(first) = text.chars().next().filter(|c| ['-', '/', '.', ':'].contains(c)) {
        let message = format!("is {}; an identifier cannot start with {first}", quoted(text));
        let invalid = InvalidValue::new("HAC-E030", message);
        return Err(match text.strip_prefix("./").or_else(|| text.strip_prefix('/')) {
            Some(relative) => invalid.guess(relative),
            None => invalid.help("start the identifier with a letter or digit"),
        });
    }
    only(text, |c| c.is_ascii_alphanumeric() || "-_.+:/@".contains(c), "letters, digits and - _ . + : / @")
}

fn role_change(text: &str) -> Result<(), InvalidValue> {
    let name = text.strip_prefix('-').unwrap_or(text);
    role(name).map_err(|invalid| invalid.inside(text, name))
}

fn host_or_tag(text: &str) -> Result<(), InvalidValue> {
    text.strip_prefix('@')
        .map_or_else(|| label(text), |name| role(name).map_err(|invalid| invalid.inside(text, name)))
}

/// Checks a tag or a component name such as `node_exporter`.
fn role(text: &str) -> Result<(), InvalidValue> {
    let plain = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || "-_".contains(c);
    if text.contains('_') { only(text, plain, "a-z, 0-9, - and _") } else { label(text) }
}

fn secret_name(text: &str) -> Result<(), InvalidValue> {
    let Some(name) = text.strip_prefix("secret://") else {
        // Do not quote the value in the message, because it may be the secret itself.
        return Err(InvalidValue::new(
            "HAC-E060",
            "contains a literal value; secrets do not belong in the inventory",
        )
        .help(format!("write \"secret://name\"; store the value with `{HACLUSTER} secrets set name`")));
    };
    only(name, |c| c.is_ascii_lowercase() || c.is_ascii_digit() || "-_./".contains(c), "a-z, 0-9 and - _ . /")
}
