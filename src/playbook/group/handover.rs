//! Describes a planned transfer of leadership within a group.

/// A transfer of leadership from one member to another.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Handover {
    /// The product's own term for the operation, such as `switchover` or `move-leader`.
    pub operation: &'static str,
    /// The member name of the current leader.
    pub from: String,
    /// The member name of the new leader.
    pub to: String,
    /// The identifier of the new leader in the handover request.
    pub to_id: String,
    /// A description of the effect on clients, or an empty string if there is none.
    pub client_impact: &'static str,
}

/// Optional scripts that reduce the effect of a handover on clients.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct HandoverHooks {
    /// The read-only script that runs on every host before the others. Exit status 1 cancels the handover.
    pub precondition: &'static str,
    /// The script that runs next, on the leader's host, while clients keep working. It may take
    /// minutes.
    pub on_leader: &'static str,
    /// The script that runs on every host just before the handover. Its effects must expire on
    /// their own.
    pub on_every_host: &'static str,
}
