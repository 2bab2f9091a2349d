//! Owns the words of `secrets`: the cluster's passwords and keys.
//! Must not know what a command does.

use clap::Subcommand;

/// The cluster's passwords and keys: who may read them, new values.
#[derive(Debug, Subcommand)]
pub enum SecretsCommand {
    /// Make the secrets, or encrypt those that are there.
    ///
    /// With recipients in [secrets] of the inventory, secrets.toml becomes secrets.age;
    /// the plain file goes only when the other one was read back. New ones are made only
    /// where no host was set up with others, so hosts are asked.
    Init,
    /// Names, kinds and where each is used. Never a value.
    List,
    /// Print one value, and nothing else: `PGPASSWORD=$(hacluster secrets get postgres-shop)`.
    Get {
        /// Its name, as `list` prints it.
        name: String,
    },
    /// Keep a value of your own. It is read from the terminal without echo, or from
    /// standard input; never from an argument.
    Set {
        /// Its name: `shop` is `secret://shop` in the inventory.
        name: String,
    },
    /// Change values in $EDITOR, in a file in memory that goes when the editor ends.
    /// Without a terminal the editor must be named, and gets no input or output.
    Edit,
    /// Make new values. The next `apply` rolls them out.
    Rotate {
        /// Names, as `list` prints them.
        #[arg(required = true, value_name = "NAME")]
        names: Vec<String>,
    },
    /// Encrypt again, to the recipients as they stand in the inventory now.
    Rekey,
    /// Rebuild a lost or unreadable secrets file from the hosts.
    ///
    /// Reads passwords and the backup passphrase back from the hosts' configuration files, and
    /// reissues the CA and passwords that hosts store only as hashes. An existing file is saved
    /// in secrets.replaced/. No host changes until the next `apply`.
    Recover {
        /// Continue if a secret is stored only on an unreachable host.
        #[arg(long)]
        allow_missing: bool,
    },
}
