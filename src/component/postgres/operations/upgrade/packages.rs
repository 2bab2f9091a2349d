//! Installs the inventory's version of PostgreSQL beside the running one.

use std::time::Duration;

use futures_util::future::try_join_all;

use crate::exec::LockedHosts;
use crate::playbook::resource::{Kind, Package};
use crate::report::error::Failure;
use crate::workspace::Workspace;

/// The timeout for one script of an upgrade. It allows for slow package downloads and terabytes of data.
pub(crate) const SCRIPT_TIMEOUT: Duration = Duration::from_hours(48);

pub(crate) async fn install(workspace: &Workspace, hosts: &LockedHosts) -> Result<(), Failure> {
    let proxy = workspace.inventory.network.proxy.as_deref();
    let install_on = async |host: &str| {
        let resources = workspace.resources.iter();
        let packages: Vec<&Package> = resources
            .filter(|resource| resource.playbook == "postgres" && resource.host() == Some(host))
            .filter_map(|resource| match &resource.kind {
                Kind::Package(package) => Some(&**package),
                _ => None,
            })
            .collect();
        hosts
            .run_checked(host, &Package::install_script(&packages, &[]).standalone(proxy), SCRIPT_TIMEOUT)
            .await
    };
    try_join_all(workspace.names_with_role("patroni").into_iter().map(install_on)).await?;
    Ok(())
}
