//! Finds the group members that run on a node, and the scripts that transfer their leadership.

use petgraph::graph::NodeIndex;

use crate::component::etcd::member::EtcdMember;
use crate::exec::now;
use crate::facts::Facts;
use crate::plan::ObservedState;
use crate::plan::graph::GraphNode;
use crate::playbook::expand::Resource;
use crate::playbook::group::{GroupId, Handover};
use crate::playbook::resource::Script;
use crate::report::error::{Failure, Reason};
use crate::workspace::Workspace;

/// Returns the resources of node `name`, in reverse start order.
pub(crate) fn resources_in_stop_order<'a>(
    workspace: &'a Workspace,
    name: &str,
) -> impl Iterator<Item = &'a Resource> {
    let resource = |node: &NodeIndex| match workspace.graph.dag[*node] {
        GraphNode::Resource(index) => Some(&workspace.resources[index]),
        _ => None,
    };
    workspace
        .graph
        .order
        .iter()
        .rev()
        .filter_map(resource)
        .filter(move |resource| resource.host() == Some(name))
}

/// Returns the script that transfers the leadership of `group`. The script comes from the first resource of
/// the `leader` host that defines such a script.
pub(crate) fn handover_script(
    workspace: &Workspace,
    leader: &str,
    observed: &ObservedState,
    group: GroupId,
    handover: &Handover,
) -> Result<Script, Failure> {
    let no_facts = Facts::default();
    let script_of = |resource: &Resource| {
        let facts = observed.facts.get(resource.host()?).unwrap_or(&no_facts);
        let kind = resource.resolve(&workspace.renderer, workspace.secrets.as_deref(), facts, now()).ok()?;
        let is_leader = kind.downcast::<EtcdMember>().is_none_or(|member| member.name == handover.from);
        kind.manage().leader_transfer_script(&handover.from, &handover.to_id).filter(|_| is_leader)
    };
    let found = resources_in_stop_order(workspace, leader)
        .filter(|resource| resource.group == Some(group))
        .find_map(script_of);
    found.ok_or_else(|| {
        let message = format!("cannot perform a {} without the cluster's secrets", handover.operation);
        Failure::new(Reason::Secrets, message)
            .hint("copy the secrets file from the machine that created the cluster")
    })
}
