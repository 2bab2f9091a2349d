//! Tests that a disruptive step is refused if a group cannot tolerate an outage of the host, or if
//! another member has become unhealthy during the run.

use super::fake_host::MEMBER_URL;
use super::fake_patroni::FakePatroni;
use super::test_cluster::TestCluster;
use crate::exec::RunSummary;

/// Runs the steps in `before` and then a file step with the options in `step`, on two hosts with
/// Patroni.
async fn run(members: &FakePatroni, before: &str, step: &str) -> RunSummary {
    let steps = format!(
        "group = \"patroni\"\n{before}[[step]]\nname = \"risky\"\n{step}\n\
         file = {{ path = \"ROOT/risky\", content = \"1\\n\", OWN }}\n\
         [[step]]\nname = \"restart\"\nrolling = true\npatroni_restart = \
         {{ url = \"{MEMBER_URL}\", ca = \"ROOT/ca\", identity = \"ROOT/client\", data = \"ROOT/data\" }}\n"
    );
    TestCluster::with_members(&steps, members, "{}").run().await.unwrap()
}

fn failed(summary: &RunSummary) -> Vec<(&str, &str)> {
    summary.failed.iter().map(|(id, why)| (id.as_str(), why.as_str())).collect()
}

#[tokio::test]
async fn leader_without_a_streaming_replica_is_not_disrupted() {
    let members = FakePatroni::start();
    assert_eq!(failed(&run(&members, "", "serial = true").await), []);
    members.state().not_streaming[1] = true;
    let why = "no replica is streaming, so none can take over from the primary";
    assert_eq!(failed(&run(&members, "", "serial = true").await), [("n1/file:/hac-test-root/risky", why)]);
    // Changes that revert automatically unless they are confirmed may still proceed, and so may steps that
    // are not disruptive.
    assert_eq!(failed(&run(&members, "", "confirm = true").await), []);
    assert_eq!(failed(&run(&members, "", "").await), []);
}

#[tokio::test]
async fn a_change_that_does_not_interrupt_the_leader_needs_no_successor() {
    let members = FakePatroni::start();
    members.state().lag = 16 << 20;
    assert_eq!(failed(&run(&members, "", "rolling = true").await), []);
    assert_eq!(members.state().leader, 0);
}

#[tokio::test]
async fn disruptive_step_waits_for_a_replica_to_resume_streaming() {
    let members = FakePatroni::start();
    members.state().not_streaming[1] = true;
    let later = members.clone();
    std::thread::spawn(move || {
        std::thread::sleep(std::time::Duration::from_secs(2));
        later.state().not_streaming[1] = false;
    });
    assert_eq!(failed(&run(&members, "", "serial = true").await), []);
}

/// A step that is assessed during the run waits for its group to recover, because the members'
/// responses may be incomplete while the group is unhealthy.
#[tokio::test]
async fn late_step_waits_for_a_briefly_unhealthy_group() {
    let once = |name: &str, run: &str| {
        format!(
            "[[step]]\nname = \"{name}\"\nonce = \"first\"\ncommand = {{ name = \"{name}\", \
             run = \"curl -qs {MEMBER_URL}/{run} && touch ROOT/{name}\", creates = \"ROOT/{name}\" }}\n"
        )
    };
    let steps = once("dozes", "dozes -X POST")
        + &once("asks", "patroni | grep -q running").replace("once =", "after = [\"dozes\"]\nonce =");
    assert_eq!(failed(&run(&FakePatroni::start(), &steps, "").await), []);
}

/// Once another member has become unhealthy during the run, even a change that reverts automatically is
/// refused.
#[tokio::test]
async fn no_host_is_disrupted_after_another_member_became_unhealthy() {
    let break_replica = format!(
        "[[step]]\nname = \"falls\"\nonce = \"first\"\ncommand = {{ name = \"falls\", \
         run = \"curl -qs -X POST {MEMBER_URL}/apart && touch ROOT/fell\", creates = \"ROOT/fell\" }}\n"
    );
    let members = FakePatroni::start();
    let summary = run(&members, &break_replica, "after = [\"falls\"]\nconfirm = true").await;
    let why = "patroni member n2 became unhealthy during this run";
    assert_eq!(failed(&summary), [("n1/file:/hac-test-root/risky", why)]);
}
