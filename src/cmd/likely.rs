//! Suggests likely causes for failed steps by matching their output against the error messages that
//! playbooks declare.

use std::cmp::Reverse;

use super::world::World;
use crate::exec::Summary;
use crate::playbook::{Cause, Playbook};

/// The maximum number of causes shown for one step.
const NAMED: usize = 2;

/// Appends the likely causes to the error text of each failed step.
pub(super) fn causes(world: &World, summary: &mut Summary) {
    let known: Vec<&Cause> = world.playbooks.iter().flat_map(Playbook::causes).collect();
    for (_, why) in &mut summary.failed {
        for cause in likely(&known, why) {
            *why = format!("{}\nlikely cause: {}", why.trim_end(), cause.means);
        }
    }
}

/// Returns the causes that match `why`, latest match first, because a program's last message
/// usually explains its exit.
fn likely<'c>(known: &[&'c Cause], why: &str) -> Vec<&'c Cause> {
    let why = why.to_lowercase();
    let said = |cause: &&'c Cause| Some((Reverse(why.rfind(&cause.said.to_lowercase())?), *cause));
    let mut said: Vec<(Reverse<usize>, &Cause)> = known.iter().filter_map(said).collect();
    said.sort_by_key(|(at, _)| *at);
    said.into_iter().take(NAMED).map(|(_, cause)| cause).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cmd::tests::load;

    #[test]
    fn the_last_words_come_first() {
        let world = load(concat!(env!("CARGO_MANIFEST_DIR"), "/inventories/cold-storage.toml").into());
        let told = |why: &str| {
            let failed = vec![("node1/unit:k3s.service".to_owned(), why.to_owned())];
            let mut summary = Summary { failed, ..Summary::default() };
            causes(&world, &mut summary);
            summary.failed.remove(0).1
        };
        let said = "level=warning msg=\"etcd: No space left on device\"
            level=fatal msg=\"Error: bootstrap data already found and encrypted with different token\"";
        let whole = told(said);
        let likely: Vec<&str> = whole.lines().filter(|line| line.starts_with("likely cause: ")).collect();
        assert!(likely[0].starts_with("likely cause: the secret k3s-token is not the one"), "{likely:?}");
        assert_eq!(
            likely[1..],
            ["likely cause: a disk is full: `df -h` and `df -i` on that host say which one"]
        );
        assert_eq!(told("exit 1"), "exit 1", "nobody guesses");
    }
}
