//! Tests of the hook that blocks a promotion if the disk has no space for the first WAL segment.

use std::process::Command;

use crate::playbooks::Cluster;

#[test]
fn promotion_is_blocked_only_if_the_disk_is_known_to_be_full() {
    let hook = Cluster::lab().file_text("node1/file:/etc/patroni/may-lead");
    let can_promote = |stat: &str| {
        let script = format!("stat() {{ {stat}; }}\n{hook}");
        Command::new("sh").args(["-c", &script]).output().unwrap().status.success()
    };
    assert_eq!(["echo 4095 4096", "echo 4096 4096", "return 1"].map(can_promote), [false, true, true]);
}
