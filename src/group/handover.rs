//! Owns what is known of a planned change of the leader. Must not know how it is done.

/// Leadership that goes from one member to another.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Handover {
    /// What the group's manual calls it.
    pub word: &'static str,
    /// Names of members.
    pub from: String,
    pub to: String,
    /// What `to` is called where the leader is asked for it.
    pub to_id: String,
    /// What it costs those who use the group; empty where nothing.
    pub cost: &'static str,
}

/// Scripts that make a handover gentler for clients. It works without them too.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Announcement {
    /// Runs first, on the leader's host, while clients go on. It may take minutes.
    pub leader: &'static str,
    /// Runs on every host right before the handover. Its effects must end by themselves.
    pub everyone: &'static str,
}
