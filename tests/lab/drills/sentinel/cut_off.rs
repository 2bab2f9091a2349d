//! Measures the acknowledged writes that are lost when the Redis primary is partitioned from the
//! network while a client on its host keeps writing.

use std::collections::BTreeSet;
use std::time::Duration;

use super::client::Client;
use super::{MOST_LOST, redis};
use crate::command::{Result, ensure, wait_for};
use crate::lab::seconds;
use crate::stage::Stage;

/// A script that writes for 15 seconds.
///
/// Each write prints four lines: the response to `SET`, the seconds and microseconds from `TIME`,
/// and the number of replicas from `WAIT`.
const WRITER: &str = r"end=$(($(date +%s) + 15)) number=0
while test $(date +%s) -lt $end; do
    number=$((number + 1))
    printf 'set cut%s x\ntime\nwait 1 50\n' $number
    sleep 0.06
done | redis";

struct Write {
    key: String,
    /// Whether `WAIT` reported that a replica had the write.
    safe: bool,
    /// The server time of the write, in milliseconds since the Unix epoch.
    at: u64,
}

/// Parses the output of `WRITE_SCRIPT` and returns the acknowledged writes.
fn writes(said: &str) -> Result<Vec<Write>> {
    let lines: Vec<&str> = said.lines().filter(|line| !line.is_empty()).collect();
    let mut writes = Vec::new();
    for (number, four) in lines.chunks_exact(4).enumerate().filter(|(_, four)| four[0] == "OK") {
        let part = |at: usize| four[at].parse::<u64>().map_err(|_| format!("no time: {four:?}"));
        let at = part(1)? * 1000 + part(2)? / 1000;
        writes.push(Write { key: format!("cut{}", number + 1), safe: four[3] != "0", at });
    }
    Ok(writes)
}

pub(super) fn cut_off(stage: &mut Stage, client: &mut Client) -> Result<String> {
    client.leader = client.leads()?;
    let (old, lab) = (client.host()?, stage.lab.clone());
    stage.excuse(old);
    let said = std::thread::scope(|scope| {
        let writer = scope.spawn(|| lab.enter(old, &redis(WRITER)));
        let begun = wait_for("its first writes", seconds(10), Duration::from_millis(200), || {
            let there = lab.enter(old, &redis("redis exists cut10"))?;
            ensure!(there.trim() == "1", "{there}");
            Ok(())
        });
        begun.and_then(|()| lab.power(&["link", old, "down"]))?;
        writer.join().map_err(|_| "the writer panicked".to_owned())?
    });
    lab.power(&["link", old, "up"])?;
    let writes = writes(&said?)?;
    // The old primary's own Sentinel may not know the new primary yet.
    let new = wait_for("another leader", seconds(10), Duration::from_millis(200), || {
        client.leader = client.leads()?;
        let new = client.host()?;
        ensure!(new != old, "{old} still leads");
        Ok(new)
    })?;
    wait_for("a follower", seconds(30), seconds(1), || {
        let role = lab.sh(old, &redis("redis role"))?;
        ensure!(role.starts_with("slave"), "{role}");
        Ok(())
    })?;
    let kept = lab.sh(new, &redis("redis keys 'cut*'"))?;
    let kept: BTreeSet<&str> = kept.lines().collect();
    let lost: Vec<&Write> = writes.iter().filter(|write| !kept.contains(&*write.key)).collect();
    let time = Duration::from_millis(lost.last().map_or(0, |last| last.at - lost[0].at));
    ensure!(
        kept.contains("cut1") && time <= MOST_LOST,
        "{} of {} lost, of {time:?}",
        lost.len(),
        writes.len()
    );
    ensure!(lost.iter().all(|write| !write.safe), "a write is lost that WAIT said another host had");
    stage.figure("lost where the leader is cut off", time.as_secs_f64());
    Ok(format!("{} of {} lost by a leader that was cut off, of {time:?}", lost.len(), writes.len()))
}
