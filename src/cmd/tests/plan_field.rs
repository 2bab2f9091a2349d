//! Tests of the diff of a single field in a plan.

use super::TestProject;
use crate::pipeline::describe::field_diff;
use crate::playbook::resource::FieldChange;

/// Changed fields are redacted like files: current secrets, earlier secrets and values that look like secrets
/// are all hidden.
#[test]
fn a_changed_field_shows_no_secret() {
    let workspace = TestProject::new().with_secrets().workspace();
    let secret = workspace.secrets.as_ref().unwrap().get("patroni.rest").unwrap().expose();
    let texts = (format!("a\nuser x:{secret}\n"), format!("a\nb\nuser x:{secret}\n"));
    let diff_of = |(name, from, to): (&str, &str, &str)| {
        let [name, from, to] = [name, from, to].map(str::to_owned);
        field_diff(&workspace, &FieldChange { name, from, to })
    };
    let all = [
        ("spec.replicas", "2", "3"),
        ("data.shape", "", "round"),
        ("data.url", "http://x:older@y", &format!("http://x:{secret}@y")),
        ("spec.containers.app.env.PASSWORD.value", "hunter2", "hunter3"),
        ("data.conf", &texts.0, &texts.1),
    ];
    insta::assert_snapshot!(all.map(diff_of).join("\n"), @"
    -spec.replicas: 2
    +spec.replicas: 3
    +data.shape: round
    -data.url: http://x:(earlier value)
    +data.url: http://x:(hidden)@y
    -spec.containers.app.env.PASSWORD.value: (hidden)
    +spec.containers.app.env.PASSWORD.value: (hidden)
    data.conf:
    @@ -1,2 +1,3 @@
     a
    +b
     user x:(patroni.rest)
    ");
}
