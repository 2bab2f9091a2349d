//! The arguments and help text of `secrets`.

use std::path::PathBuf;

use clap::{Args, Subcommand};

/// Manage the cluster's passwords and keys.
#[derive(Debug, Subcommand)]
pub(crate) enum SecretsCommand {
    /// Generate the secrets, or encrypt the existing ones.
    ///
    /// If [secrets] in the inventory lists recipients, secrets.toml is encrypted to secrets.age. The
    /// plaintext file is deleted only after the encrypted file has been read back. Before generating
    /// secrets, this command connects to the nodes to check that none was set up with other secrets. If
    /// the nodes are unreachable, the first `plan` makes that check.
    Init,
    /// List the name, kind and uses of each secret, without its value.
    List,
    /// Print the value of a secret.
    ///
    /// Nothing else is printed, so scripts can use `PGPASSWORD=$(hacluster secrets get postgres-shop)`.
    Get {
        /// The name of the secret, as shown by `secrets list`.
        name: String,
    },
    /// Set the value of a secret.
    ///
    /// The value is read from the terminal without echo, or from standard input. It cannot be passed as
    /// an argument. In a new cluster, this command creates the secrets file.
    Set {
        /// The name of the secret; the inventory refers to `shop` as `secret://shop`.
        name: String,
    },
    Import(ImportArgs),
    /// Edit the secrets in $EDITOR.
    ///
    /// The temporary file is kept in memory and deleted when the editor exits. Without a terminal, the
    /// editor must be set explicitly, and it runs without standard input and output.
    Edit,
    /// Generate new values for the next `apply` to roll out.
    Rotate {
        /// The names of the secrets, as shown by `secrets list`.
        #[arg(required = true, value_name = "NAME")]
        names: Vec<String>,
    },
    /// Re-encrypt the secrets to the recipients in the inventory.
    Rekey,
    /// Rebuild a lost or unreadable secrets file from the nodes.
    ///
    /// Reads passwords and the backup passphrase back from the nodes' configuration files, and reissues
    /// the CA and passwords that nodes store only as hashes. An existing file is saved in
    /// secrets.replaced/. No node changes until the next `apply`.
    Recover {
        /// Continue if a secret is stored only on an unreachable node.
        #[arg(long)]
        allow_missing: bool,
    },
}

/// Store the secrets of a .env file, and print the inventory's lines.
///
/// Values that look like passwords, keys or tokens are stored, and the others are printed. Variables that hacluster
/// sets itself, such as `DATABASE_URL`, are left out.
#[derive(Debug, Args)]
pub(crate) struct ImportArgs {
    /// The file, or - for standard input.
    #[arg(value_name = "FILE", id = "dotenv")]
    pub(crate) file: PathBuf,
    /// Start the names of the secrets with this application's name.
    #[arg(long, value_name = "APP")]
    pub(crate) app: Option<String>,
    /// Replace the stored secrets that have other values.
    #[arg(long)]
    pub(crate) overwrite: bool,
}
