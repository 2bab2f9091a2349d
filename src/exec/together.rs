//! Schedules the joint start of a group's members, either for a new group or for a group that is
//! completely stopped.

use petgraph::graph::NodeIndex;

use super::schedule::Schedule;
use super::task::Work;
use crate::expand::Resource;
use crate::facts::View;
use crate::group::GroupId;
use crate::resource::Kind;

impl Schedule<'_> {
    /// Returns the work that starts a group's members, once every member is ready or has dropped
    /// out.
    pub(super) fn form(&self, view: &View) -> Option<Work> {
        GroupId::ALL.into_iter().find_map(|group| {
            if self.rolling || (group.formed(view) && !self.rests(group, view)) {
                return None;
            }
            let starts = |index: usize| {
                matches!(self.resources[index].kind, Kind::Unit(_))
                    && !self.resources[index].guest
                    && self.rolls(index, view) == Some(group)
            };
            let members: Vec<(NodeIndex, usize)> =
                self.resource_nodes().filter(|(_, index)| starts(*index)).collect();
            let settled = members.iter().all(|(node, _)| self.ready(*node) || self.state(*node).ended());
            let steps: Vec<usize> =
                members.iter().filter(|(node, _)| self.ready(*node)).map(|(_, index)| *index).collect();
            let free = steps.iter().all(|step| !self.busy.contains(&self.tasks[step].host));
            (settled && free && !steps.is_empty()).then_some(Work::Form { group, steps })
        })
    }

    /// Returns whether the group has data but all of its members are stopped, with no other member
    /// changes pending. The members must then start together, because a single member would wait
    /// for the others.
    pub(super) fn rests(&self, group: GroupId, view: &View) -> bool {
        if !group.formed(view) || group.healthy(view) {
            return false;
        }
        let ours = |resource: &Resource| {
            resource.group == Some(group) && resource.rolling && resource.makes_member()
        };
        let steps = self.resource_nodes().filter(|(_, index)| ours(&self.resources[*index]));
        let (units, others): (Vec<_>, Vec<_>) =
            steps.partition(|(_, index)| matches!(self.resources[*index].kind, Kind::Unit(_)));
        let off = |(node, index): &(NodeIndex, usize)| {
            self.tasks.get(index).is_some_and(|task| task.starts) && !self.state(*node).succeeded()
        };
        units.iter().any(off)
            && units.iter().all(|unit| off(unit) || !self.tasks.contains_key(&unit.1))
            && others.iter().all(|(_, index)| self.tasks.get(index).is_none_or(|task| !task.changes))
    }
}
