//! Tests of the hook that blocks a promotion if the disk has no space for the first WAL segment.

use std::process::Command;

use crate::playbooks::Cluster;

#[test]
fn only_a_disk_that_is_known_to_be_full_keeps_a_member_from_leading() {
    let hook = Cluster::lab().text("node1/file:/etc/patroni/may-lead");
    let leads = |stat: &str| {
        let script = format!("stat() {{ {stat}; }}\n{hook}");
        Command::new("sh").args(["-c", &script]).output().unwrap().status.success()
    };
    assert_eq!(["echo 4095 4096", "echo 4096 4096", "return 1"].map(leads), [false, true, true]);
}
