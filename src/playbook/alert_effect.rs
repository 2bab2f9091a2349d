//! An entry of `suppresses` in an `[[alert]]` table.

use serde::Serialize;

/// The alerts that follow from another alert, written as `NAME{MATCHERS} on (LABELS)`. Only the name is
/// required, and `*` stands for all alerts.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Effect {
    pub alert: String,
    /// The label matchers, in the syntax that Prometheus and Alertmanager share.
    pub matchers: Vec<String>,
    /// The labels that cause and effect have in common. The default is the node, if the cause has one.
    pub on: Option<Vec<String>>,
}

impl Effect {
    pub(super) fn parse(entry: &str) -> Option<Self> {
        let (selector, on) = match entry.strip_suffix(')') {
            Some(rest) => rest.rsplit_once(" on (").map(|(selector, on)| (selector, Some(split_list(on))))?,
            None => (entry, None),
        };
        let (alert, matchers) = match selector.strip_suffix('}') {
            Some(rest) => rest.split_once('{').map(|(alert, matchers)| (alert, split_list(matchers)))?,
            None => (selector, Vec::new()),
        };
        let is_valid = (alert == "*" || is_name(alert))
            && matchers.iter().all(|matcher| is_matcher(matcher))
            && on.iter().flatten().all(|label| is_name(label));
        is_valid.then(|| Self { alert: alert.to_owned(), matchers, on })
    }
}

fn split_list(text: &str) -> Vec<String> {
    text.split(',').map(str::trim).filter(|item| !item.is_empty()).map(str::to_owned).collect()
}

fn is_name(text: &str) -> bool {
    !text.is_empty() && text.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')
}

fn is_matcher(text: &str) -> bool {
    let Some((start, value)) = text.strip_suffix('"').and_then(|rest| rest.split_once('"')) else {
        return false;
    };
    let has_label = |operator| start.strip_suffix(operator).is_some_and(is_name);
    ["=", "!=", "=~", "!~"].into_iter().any(has_label) && !value.contains('"')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn matchers_and_labels_are_optional() {
        let effect = Effect::parse(r#"JobFailed{unit=~"a.*", b!="c"} on (node, unit)"#).unwrap();
        assert_eq!(effect.alert, "JobFailed");
        assert_eq!(effect.matchers, [r#"unit=~"a.*""#, r#"b!="c""#]);
        assert_eq!(effect.on.unwrap(), ["node", "unit"]);
        assert_eq!(Effect::parse("A on ()").unwrap().on, Some(Vec::new()));
        assert_eq!(Effect::parse("*").unwrap().on, None);
        for entry in ["A{unit}", "A{unit=a}", "A on(node)", "A on (a b)", "A{", r#"{a="b"}"#] {
            assert_eq!(Effect::parse(entry), None, "{entry}");
        }
    }
}
