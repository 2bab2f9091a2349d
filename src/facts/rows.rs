//! The fact types for paths, packages, units and users.

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PathType {
    File,
    Directory,
    Link,
    Other,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PathFact {
    pub kind: PathType,
    /// The mode as four octal digits, such as `0640`.
    pub mode: String,
    pub owner: String,
    pub group: String,
    /// The unresolved target, if the path is a symbolic link.
    pub target: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PackageFact {
    pub version: String,
    /// The abbreviated dpkg status, such as `ii`, `rc` or `iF`.
    pub status: String,
    /// The Unix time at which the package's files were last unpacked, by the host's clock.
    pub unpacked_at: Option<u64>,
}

impl PackageFact {
    pub fn is_installed(&self) -> bool {
        self.status == "ii" || self.status == "hi"
    }
}

/// The state of a systemd unit, as `systemctl show` prints it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct UnitFact {
    pub load: String,
    pub active: String,
    pub sub: String,
    pub file_state: String,
    pub need_reload: bool,
    /// The Unix time at which the main process last started, by the host's clock.
    pub started_at: Option<u64>,
    /// The Unix time of the unit's last state change, such as a start or reload, by the host's
    /// clock.
    pub state_changed_at: Option<u64>,
    /// The unit file and drop-ins that systemd has loaded.
    pub files: Vec<String>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UserFact {
    pub uid: u32,
    pub gid: u32,
    pub home: String,
    pub shell: String,
}
