//! Measures the acknowledged writes that are lost when the Redis primary is partitioned from the
//! network while a client on its host keeps writing.

use std::collections::BTreeSet;
use std::time::Duration;

use super::client::SentinelClient;
use super::{MAX_LOSS_WINDOW, redis_script};
use crate::command::{Result, ensure, wait_for};
use crate::lab::seconds;
use crate::stage::Stage;

/// A script that writes for 15 seconds.
///
/// Each write prints four lines: the response to `SET`, the seconds and microseconds from `TIME`,
/// and the number of replicas from `WAIT`.
const WRITE_SCRIPT: &str = r"end=$(($(date +%s) + 15)) number=0
while test $(date +%s) -lt $end; do
    number=$((number + 1))
    printf 'set cut%s x\ntime\nwait 1 50\n' $number
    sleep 0.06
done | redis";

struct AcknowledgedWrite {
    key: String,
    /// Whether `WAIT` reported that a replica had the write.
    is_replicated: bool,
    /// The server time of the write, in milliseconds since the Unix epoch.
    time_ms: u64,
}

/// Parses the output of `WRITE_SCRIPT` and returns the acknowledged writes.
fn parse_writes(output: &str) -> Result<Vec<AcknowledgedWrite>> {
    let lines: Vec<&str> = output.lines().filter(|line| !line.is_empty()).collect();
    let mut writes = Vec::new();
    for (number, record) in lines.as_chunks::<4>().0.iter().enumerate().filter(|(_, four)| four[0] == "OK") {
        let field = |index: usize| record[index].parse::<u64>().map_err(|_| format!("no time: {record:?}"));
        let time_ms = field(1)? * 1000 + field(2)? / 1000;
        writes.push(AcknowledgedWrite {
            key: format!("cut{}", number + 1),
            is_replicated: record[3] != "0",
            time_ms,
        });
    }
    Ok(writes)
}

pub(super) fn partition_primary(stage: &mut Stage, client: &mut SentinelClient) -> Result<String> {
    client.primary_address = client.discover_primary()?;
    let (old, lab) = (client.primary_host()?, stage.lab.clone());
    stage.allow_outage(old);
    let output = std::thread::scope(|scope| {
        let writer = scope.spawn(|| lab.enter(old, &redis_script(WRITE_SCRIPT)));
        let begun = wait_for("its first writes", seconds(10), Duration::from_millis(200), || {
            let exists = lab.enter(old, &redis_script("redis exists cut10"))?;
            ensure!(exists.trim() == "1", "{exists}");
            Ok(())
        });
        begun.and_then(|()| lab.control(&["link", old, "down"]))?;
        writer.join().map_err(|_| "the writer panicked".to_owned())?
    });
    lab.control(&["link", old, "up"])?;
    let writes = parse_writes(&output?)?;
    // Poll, because the Sentinel on the old primary's host may not know the new primary yet.
    let new = wait_for("another leader", seconds(10), Duration::from_millis(200), || {
        client.primary_address = client.discover_primary()?;
        let new = client.primary_host()?;
        ensure!(new != old, "{old} is still the leader");
        Ok(new)
    })?;
    wait_for("a follower", seconds(30), seconds(1), || {
        let role = lab.sh(old, &redis_script("redis role"))?;
        ensure!(role.starts_with("slave"), "{role}");
        Ok(())
    })?;
    let keys = lab.sh(new, &redis_script("redis keys 'cut*'"))?;
    let keys: BTreeSet<&str> = keys.lines().collect();
    let lost: Vec<&AcknowledgedWrite> = writes.iter().filter(|write| !keys.contains(&*write.key)).collect();
    let loss_window = Duration::from_millis(lost.last().map_or(0, |last| last.time_ms - lost[0].time_ms));
    ensure!(
        keys.contains("cut1") && loss_window <= MAX_LOSS_WINDOW,
        "{} of {} lost, of {loss_window:?}",
        lost.len(),
        writes.len()
    );
    ensure!(lost.iter().all(|write| !write.is_replicated), "a write that WAIT confirmed is lost");
    stage.record_measurement("data loss when the primary is isolated", loss_window.as_secs_f64());
    Ok(format!("{} of {} lost by a leader that was cut off, of {loss_window:?}", lost.len(), writes.len()))
}
