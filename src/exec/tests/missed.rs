//! Tests that a disruptive step is refused if a group cannot spare the host, or if another member
//! has become unhealthy during the run.

use super::host::MEMBER;
use super::lab::Lab;
use super::members::Members;
use crate::exec::Summary;

/// Runs the steps in `before` and then a file step with the options in `step`, on two hosts with
/// Patroni.
async fn run(members: &Members, before: &str, step: &str) -> Summary {
    let steps = format!(
        "group = \"patroni\"\n{before}[[step]]\nname = \"risky\"\n{step}\n\
         file = {{ path = \"ROOT/risky\", content = \"1\\n\", OWN }}\n\
         [[step]]\nname = \"restart\"\nrolling = true\npatroni_restart = \
         {{ url = \"{MEMBER}\", ca = \"ROOT/ca\", identity = \"ROOT/client\", data = \"ROOT/data\" }}\n"
    );
    Lab::with_members(&steps, members, "{}").run().await.unwrap()
}

fn failed(summary: &Summary) -> Vec<(&str, &str)> {
    summary.failed.iter().map(|(id, why)| (id.as_str(), why.as_str())).collect()
}

#[tokio::test]
async fn a_leader_that_nobody_could_follow_is_not_missed() {
    let members = Members::start();
    assert!(failed(&run(&members, "", "serial = true").await).is_empty());
    members.state().apart[1] = true;
    let why = "no replica is streaming, so none can take over from the primary";
    assert_eq!(failed(&run(&members, "", "serial = true").await), [("n1/file:/hac-test-root/risky", why)]);
    // Changes with a revert timer may still proceed, and so may steps that are not disruptive.
    assert!(failed(&run(&members, "", "confirm = true").await).is_empty());
    assert!(failed(&run(&members, "", "").await).is_empty());
}

#[tokio::test]
async fn one_that_streams_again_soon_is_waited_for() {
    let members = Members::start();
    members.state().apart[1] = true;
    let later = members.clone();
    std::thread::spawn(move || {
        std::thread::sleep(std::time::Duration::from_secs(2));
        later.state().apart[1] = false;
    });
    assert!(failed(&run(&members, "", "serial = true").await).is_empty());
}

/// The members' responses may be incomplete while the group is unhealthy.
#[tokio::test]
async fn nothing_is_judged_by_a_group_that_is_away_for_a_moment() {
    let once = |name: &str, run: &str| {
        format!(
            "[[step]]\nname = \"{name}\"\nonce = \"first\"\ncommand = {{ name = \"{name}\", \
             run = \"curl -qs {MEMBER}/{run} && touch ROOT/{name}\", creates = \"ROOT/{name}\" }}\n"
        )
    };
    let steps = once("dozes", "dozes -X POST")
        + &once("asks", "patroni | grep -q running").replace("once =", "after = [\"dozes\"]\nonce =");
    assert!(failed(&run(&Members::start(), &steps, "").await).is_empty());
}

/// This applies even to a change with a revert timer, which is otherwise exempt.
#[tokio::test]
async fn nobody_is_missed_beside_one_who_fell_since_the_run_began() {
    let falls = format!(
        "[[step]]\nname = \"falls\"\nonce = \"first\"\ncommand = {{ name = \"falls\", \
         run = \"curl -qs -X POST {MEMBER}/apart && touch ROOT/fell\", creates = \"ROOT/fell\" }}\n"
    );
    let members = Members::start();
    let summary = run(&members, &falls, "after = [\"falls\"]\nconfirm = true").await;
    let why = "patroni member n2 became unhealthy during this run";
    assert_eq!(failed(&summary), [("n1/file:/hac-test-root/risky", why)]);
}
