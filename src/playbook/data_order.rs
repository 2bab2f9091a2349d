//! The order between the playbooks that declare data and those that back it up.

use super::data::DATA_BACKUP;
use super::model::Playbook;
use crate::inventory::namesake::coexisting_name;

const FIRST_BACKUP: &str = "data-first-backup";

/// Orders each of the user's playbooks that declares data after the guards, and before the first backups. The
/// built-in playbooks state this order themselves, so that their bodies need not be parsed here.
pub(super) fn order_around_backups(playbooks: &mut [Playbook]) {
    let exists = |name: &str| playbooks.iter().any(|playbook| playbook.name == name);
    if !exists(DATA_BACKUP) {
        return;
    }
    let mut owners = Vec::new();
    for playbook in playbooks.iter_mut().filter(|playbook| !playbook.source.is_built_in) {
        if playbook.data().iter().any(|data| data.get_ref().copy != "none") {
            playbook.needs.push(DATA_BACKUP.to_owned());
            owners.push(playbook.name.to_string());
        }
    }
    let position = |name: &str| playbooks.iter().position(|playbook| playbook.name == name);
    if let Some(first_backup) = position(&coexisting_name(FIRST_BACKUP)).or_else(|| position(FIRST_BACKUP)) {
        playbooks[first_backup].needs.extend(owners);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::playbook::built_in;

    #[test]
    fn built_in_owners_run_between_the_guards_and_the_first_backups() {
        let playbooks = built_in().unwrap();
        let first_backup = playbooks.iter().find(|playbook| playbook.name == FIRST_BACKUP).unwrap();
        let has_files =
            |playbook: &&Playbook| playbook.data().iter().any(|data| data.get_ref().copy != "none");
        let owners: Vec<&Playbook> = playbooks.iter().filter(has_files).collect();
        assert!(owners.len() >= 5);
        for owner in owners {
            assert!(owner.needs.iter().any(|name| name == DATA_BACKUP), "{}", owner.name);
            assert!(first_backup.needs.iter().any(|name| *name == owner.name), "{}", owner.name);
        }
    }
}
