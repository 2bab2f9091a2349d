//! Formats the progress summary that is shown while waiting for a group's members.

use crate::facts::Health;

/// A member's name, its health, and the state that it reports, which may be empty.
pub(crate) type Seen = (String, Health, String);

/// Summarizes the members, as in `node3, nas (starting, not known): 2 of 4`. The names come first
/// because a narrow terminal truncates the line.
pub(crate) fn tell(members: &[Seen]) -> String {
    let lacking: Vec<&Seen> = members.iter().filter(|(_, health, _)| *health != Health::Well).collect();
    let names: Vec<&str> = lacking.iter().map(|(name, ..)| name.as_str()).collect();
    let state = |(_, health, state): &&Seen| match health {
        Health::Unknown => "unknown".to_owned(),
        _ if state.is_empty() => "unhealthy".to_owned(),
        _ => state.clone(),
    };
    let states: Vec<String> = lacking.iter().map(state).collect();
    let first = if lacking.is_empty() {
        String::new()
    } else {
        format!("{} ({}): ", names.join(", "), states.join(", "))
    };
    format!("{first}{} of {}", members.len() - lacking.len(), members.len())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_stand_before_states() {
        let member = |name: &str, health, state: &str| (name.to_owned(), health, state.to_owned());
        let mut members = vec![member("a", Health::Well, "running"), member("b", Health::Well, "")];
        assert_eq!(tell(&members), "2 of 2");
        members.push(member("c", Health::Broken, "starting"));
        members.push(member("d", Health::Broken, ""));
        members.push(member("e", Health::Unknown, "running"));
        assert_eq!(tell(&members), "c, d, e (starting, unhealthy, unknown): 2 of 5");
    }
}
