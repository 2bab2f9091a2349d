//! Determines which drill faults apply to a cluster and which hosts each fault targets.

use std::iter;

use clap::ValueEnum as _;

use crate::cmd::drill::args::Fault;
use crate::inventory::Host;
use crate::project::cluster::Cluster;

/// Returns the faults that apply to this cluster, the least disruptive first. `FillDisk` runs only
/// on request, because other programs may share the disk.
pub(crate) fn applicable_faults(cluster: &Cluster) -> Vec<Fault> {
    let Some(member) = cluster.hosts.iter().find(|host| host.has("patroni")) else { return Vec::new() };
    let in_turn = cluster.inventory.etcd.last_man_standing;
    let is_applicable = |fault: &Fault| match fault {
        Fault::FillDisk => false,
        Fault::IsolateSequentially if !in_turn => false,
        fault => !fault_targets(cluster, member, *fault).is_empty(),
    };
    let mut faults: Vec<Fault> = Fault::value_variants().iter().copied().filter(is_applicable).collect();
    faults.reverse();
    faults
}

/// Returns the hosts that a fault targets, or none if the fault does not apply to this cluster.
pub(crate) fn fault_targets<'w>(cluster: &'w Cluster, leader: &'w Host, fault: Fault) -> Vec<&'w Host> {
    let with = |role: &'static str| cluster.hosts.iter().filter(move |host| host.has(role));
    let members = || with("patroni");
    let standbys = || members().filter(|host| host.name != leader.name);
    let nas = |nas: bool| members().filter(move |host| host.is_nas == nas);
    match fault {
        Fault::KillLeader | Fault::IsolateLeader | Fault::PauseLeader | Fault::FillDisk => vec![leader],
        Fault::KillTwo => iter::once(leader).chain(standbys().find(|host| !host.is_nas)).collect(),
        Fault::PowerCut | Fault::CutInternet => members().collect(),
        Fault::PauseEtcd => with("etcd").collect(),
        Fault::WipeStandby => standbys().min_by_key(|host| host.is_nas).into_iter().collect(),
        Fault::IsolateNas => nas(true).collect(),
        Fault::IsolateSequentially if nas(true).next().is_some() => nas(false).collect(),
        Fault::IsolateSequentially => Vec::new(),
        Fault::CorruptBackup => {
            let backup_host = &cluster.inventory.context()["backup"]["host"];
            with("backup").filter(|host| backup_host == &host.name).collect()
        }
        Fault::RestorePitr => with("backup")
            .filter(|host| host.has("patroni"))
            .max_by_key(|host| (host.name != leader.name, !host.is_nas))
            .into_iter()
            .collect(),
    }
}

/// Returns what the cluster is missing if `fault` has no targets.
pub(crate) fn missing_prerequisite(fault: Fault) -> &'static str {
    match fault {
        Fault::CorruptBackup => "backup repository on any of its nodes",
        Fault::RestorePitr => "backups",
        Fault::WipeStandby => "replica",
        _ => "NAS",
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cmd::tests::load_workspace;
    use crate::workspace::Workspace;

    fn workspace(text: &str) -> Workspace {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("cluster.toml");
        std::fs::write(&file, text).unwrap();
        load_workspace(file)
    }

    #[test]
    fn only_faults_that_apply_to_the_cluster_are_listed() {
        let two = applicable_faults(&workspace(include_str!("../../../inventories/lab.toml")));
        assert!(two.contains(&Fault::IsolateNas) && two.contains(&Fault::WipeStandby));
        assert!(!two.contains(&Fault::IsolateSequentially) && !two.contains(&Fault::FillDisk), "{two:?}");
        assert!(!two.contains(&Fault::RestorePitr), "it has no backups: {two:?}");
        let backed = include_str!("../../../inventories/lab.toml")
            .replace("[backup]\nenabled = false", "[backup]\nhost = \"nas\"");
        let backed = workspace(&backed);
        let hits = |fault| {
            fault_targets(&backed, &backed.hosts[0], fault)
                .iter()
                .map(|host| host.name.clone())
                .collect::<Vec<_>>()
        };
        assert_eq!(
            (hits(Fault::CorruptBackup), hits(Fault::RestorePitr)),
            (vec!["nas".into()], vec!["node3".into()])
        );
        let one = applicable_faults(&workspace(
            "[cluster]\nname = \"one\"\nha = false\n[network]\nsubnet = \"192.168.15.0/24\"\n[[node]]\nname = \"a\"\naddress = \"192.168.15.101\"\n[postgres]\n",
        ));
        assert!(!one.contains(&Fault::IsolateNas) && !one.contains(&Fault::WipeStandby), "{one:?}");
    }
}
