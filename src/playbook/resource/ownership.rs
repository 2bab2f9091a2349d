//! Compares the owner and group of a path, which a step can give as names or as numbers.

use crate::facts::{Fact, Facts, Needs, PathFact};

const USERS: &str = "/etc/passwd";
const GROUPS: &str = "/etc/group";

/// The desired owner and group.
#[derive(Clone, Copy)]
pub(super) struct Ownership<'a>(pub(super) &'a str, pub(super) &'a str);

impl<'a> Ownership<'a> {
    pub(super) fn add_needs(self, needs: &mut Needs) {
        let numeric =
            [(self.0, USERS), (self.1, GROUPS)].into_iter().filter(|(id, _)| id.parse::<u32>().is_ok());
        needs.contents.extend(numeric.map(|(_, file)| file.to_owned()));
    }

    pub(super) fn actual_owner(self, path: &'a PathFact, host: &Facts) -> &'a str {
        if has_number(host, USERS, &path.owner, self.0) { self.0 } else { &path.owner }
    }

    pub(super) fn actual_group(self, path: &'a PathFact, host: &Facts) -> &'a str {
        if has_number(host, GROUPS, &path.group, self.1) { self.1 } else { &path.group }
    }
}

/// The probe reports a number only if the host has no name for it.
fn has_number(host: &Facts, file: &str, name: &str, number: &str) -> bool {
    let entries = host.contents.get(file).and_then(Fact::present);
    entries.is_some_and(|text| text.lines().any(|line| line.split(':').step_by(2).take(2).eq([name, number])))
}
