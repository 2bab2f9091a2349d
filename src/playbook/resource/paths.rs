//! Validates paths on hosts and derives their implicit prerequisites.

use super::Prerequisite;

/// Returns a prerequisite for each ancestor directory of `path`, except the root.
pub(crate) fn parent_prerequisites(path: &str) -> Vec<Prerequisite> {
    let ends = path.match_indices('/').map(|(at, _)| at).filter(|at| *at > 0);
    ends.map(|end| (format!("directory:{}", &path[..end]), "the directory must exist first")).collect()
}

/// Returns the prerequisites for the user and the group that own a path.
pub(super) fn owner_prerequisites(owner: &str, group: &str) -> [Prerequisite; 2] {
    [
        (format!("user:{owner}"), "the owner must exist first"),
        (format!("group:{group}"), "the group must exist first"),
    ]
}

/// Returns the reason why `path` is invalid, if it is.
///
/// If `is_joined` is true, the path was assembled from parts that may end with a slash, so doubled
/// and trailing slashes are allowed.
pub fn path_error(path: &str, is_joined: bool) -> Option<&'static str> {
    let parts = || path.split('/').skip(1);
    if !path.starts_with('/') {
        Some("the path must be absolute")
    } else if path.chars().any(char::is_control) {
        Some("the path must not contain control characters")
    } else if parts().any(|part| part == "..") {
        Some("the path must not contain a `..` component")
    } else if parts().any(|part| part == ".") {
        Some("the path must not contain a `.` component")
    } else if path.len() > 1 && !is_joined && parts().any(str::is_empty) {
        Some("the path must not contain `//` or end with `/`")
    } else if path.trim_end_matches('/').is_empty() {
        Some("the path must not be the root directory")
    } else {
        None
    }
}
