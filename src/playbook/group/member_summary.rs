//! Formats the progress summary that is shown while waiting for a group's members.

use crate::facts::Health;

/// A member's name, its health, and the state that it reports, which may be empty.
pub(crate) type MemberSummary = (String, Health, String);

/// Summarizes the members, as in `node3, nas (starting, not known): 2 of 4`. The names come first
/// because a narrow terminal truncates the line.
pub(crate) fn summarize_members(members: &[MemberSummary]) -> String {
    let unhealthy: Vec<&MemberSummary> =
        members.iter().filter(|(_, health, _)| *health != Health::Healthy).collect();
    let names: Vec<&str> = unhealthy.iter().map(|(name, ..)| name.as_str()).collect();
    let state = |(_, health, state): &&MemberSummary| match health {
        Health::Unknown => "unknown".to_owned(),
        _ if state.is_empty() => "unhealthy".to_owned(),
        _ => state.clone(),
    };
    let states: Vec<String> = unhealthy.iter().map(state).collect();
    let prefix = if unhealthy.is_empty() {
        String::new()
    } else {
        format!("{} ({}): ", names.join(", "), states.join(", "))
    };
    format!("{prefix}{} of {}", members.len() - unhealthy.len(), members.len())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_listed_before_states() {
        let member = |name: &str, health, state: &str| (name.to_owned(), health, state.to_owned());
        let mut members = vec![member("a", Health::Healthy, "running"), member("b", Health::Healthy, "")];
        assert_eq!(summarize_members(&members), "2 of 2");
        members.push(member("c", Health::Unhealthy, "starting"));
        members.push(member("d", Health::Unhealthy, ""));
        members.push(member("e", Health::Unknown, "running"));
        assert_eq!(summarize_members(&members), "c, d, e (starting, unhealthy, unknown): 2 of 5");
    }
}
