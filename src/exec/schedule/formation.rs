//! Schedules the joint start of a group's members, either for a new group or for a group that is
//! completely stopped.

use petgraph::graph::NodeIndex;

use super::Schedule;
use super::task::Work;
use crate::expand::Resource;
use crate::facts::View;
use crate::group::GroupId;
use crate::resource::Kind;

impl Schedule<'_> {
    /// Returns the work that starts a group's members, once every member is ready or has dropped
    /// out.
    pub(crate) fn next_formation(&self, view: &View) -> Option<Work> {
        GroupId::ALL.into_iter().find_map(|group| {
            if self.is_rolling || (group.is_formed(view) && !self.is_group_stopped(group, view)) {
                return None;
            }
            let is_member_unit = |index: usize| {
                matches!(self.resources[index].kind, Kind::Unit(_))
                    && !self.resources[index].guest
                    && self.rolling_group(index, view) == Some(group)
            };
            let members: Vec<(NodeIndex, usize)> =
                self.resource_nodes().filter(|(_, index)| is_member_unit(*index)).collect();
            let settled =
                members.iter().all(|(node, _)| self.is_ready(*node) || self.state(*node).has_ended());
            let steps: Vec<usize> =
                members.iter().filter(|(node, _)| self.is_ready(*node)).map(|(_, index)| *index).collect();
            let free = steps.iter().all(|step| !self.busy_hosts.contains(&self.tasks[step].host));
            (settled && free && !steps.is_empty()).then_some(Work::Form { group, steps })
        })
    }

    /// Returns whether the group has data but all of its members are stopped, with no other member
    /// changes pending. The members must then start together, because a single member would wait
    /// for the others.
    pub(crate) fn is_group_stopped(&self, group: GroupId, view: &View) -> bool {
        if !group.is_formed(view) || group.is_healthy(view) {
            return false;
        }
        let is_member = |resource: &Resource| {
            resource.group == Some(group) && resource.rolling && resource.makes_member()
        };
        let steps = self.resource_nodes().filter(|(_, index)| is_member(&self.resources[*index]));
        let (units, others): (Vec<_>, Vec<_>) =
            steps.partition(|(_, index)| matches!(self.resources[*index].kind, Kind::Unit(_)));
        let is_stopped = |(node, index): &(NodeIndex, usize)| {
            self.tasks.get(index).is_some_and(|task| task.starts_unit) && !self.state(*node).has_succeeded()
        };
        units.iter().any(is_stopped)
            && units.iter().all(|unit| is_stopped(unit) || !self.tasks.contains_key(&unit.1))
            && others.iter().all(|(_, index)| self.tasks.get(index).is_none_or(|task| !task.has_change))
    }
}
