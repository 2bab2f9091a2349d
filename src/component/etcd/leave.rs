//! Removal of an etcd member: it leaves the cluster, its unit stops, and its data is deleted.

use crate::facts::{Facts, View};
use crate::resource::change::{Have, fields};
use crate::resource::{EtcdMember, Manage, Removal, Retire, Script, Turn};
use crate::shell::quote;

impl EtcdMember {
    /// Returns what remains of the member: its data, or its entry in the member list.
    fn remains(&self, host: &Facts, cluster: &View) -> Have {
        match self.have(host, cluster) {
            Have::Absent if self.row(&cluster.services.etcd).is_some() => {
                Have::Fields(fields([("member", "has a vote")]))
            }
            other => other,
        }
    }

    /// Returns the script that removes the member. It leaves the cluster first, unless the whole
    /// cluster is being removed. Its unit may already be stopped and deleted while its data
    /// remains.
    pub(crate) fn farewell(&self) -> Script {
        let tell = || format!("{}etcd_leave {}\n", self.login(), quote(&self.name));
        let tell = if self.last { String::new() } else { tell() };
        let (unit, data) = (quote(&self.unit), quote(&self.data));
        let runs = format!("[ \"$(systemctl show -p ActiveState --value {unit})\" = inactive ]");
        Script::new(format!("{tell}{runs} || systemctl stop {unit}\nhac_erase {data}/member"))
    }
}

impl Retire for EtcdMember {
    fn removal(&self) -> Removal {
        let lost = format!("etcd member {}", self.name);
        Removal::WithData { turn: Turn::Members, why: "it holds data", lost }
    }

    fn left(&self, host: &Facts, cluster: &View) -> Option<Have> {
        Some(self.remains(host, cluster))
    }

    fn leave(&mut self, last: bool) {
        self.last = last;
    }

    fn says_goodbye(&self) -> bool {
        true
    }
}
