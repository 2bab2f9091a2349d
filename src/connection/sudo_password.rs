//! Obtains the sudo password from its external source or from the terminal.

use crate::inventory::Sudo;
use crate::project::external_secrets::{self, SUDO_PASSWORD};
use crate::report::error::{Failure, Reason};
use crate::report::passphrase::prompt_beside_input;
use crate::transport::SudoPassword;
use crate::workspace::Workspace;

/// Returns the sudo password if the inventory requires one. The password is obtained once per workspace.
pub(crate) fn load(workspace: &Workspace) -> Result<Option<SudoPassword>, Failure> {
    let is_needed = workspace.inventory.ssh.config.is_some()
        || workspace.hosts.iter().any(|host| host.ssh_user != "root");
    if workspace.inventory.ssh.sudo == Sudo::Nopasswd || !is_needed {
        return Ok(None);
    }
    if let Some(known) = workspace.sudo_password.get() {
        return Ok(Some(known.clone()));
    }
    let value = match external_secrets::read_one(&workspace.inventory, &workspace.file, SUDO_PASSWORD)? {
        Some(value) => value,
        None => prompt_beside_input("Enter the sudo password for the nodes: ")?.ok_or_else(|| {
            Failure::new(Reason::Usage, "cannot prompt for the sudo password without a terminal")
                .hint(format!("declare the source of the secret `{SUDO_PASSWORD}` in [[secrets.external]]"))
        })?,
    };
    let password = SudoPassword::new(value)
        .ok_or_else(|| Failure::new(Reason::Usage, "the sudo password is empty or has several lines"))?;
    Ok(Some(workspace.sudo_password.get_or_init(|| password).clone()))
}
