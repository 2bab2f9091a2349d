//! Rules for Patroni's timeouts and intervals.

use crate::base::hint::Hint;
use crate::base::problem::Problem;
use crate::inventory::Inventory;

/// The minimum values that Patroni enforces for its timing settings, in seconds.
const MINIMA: [(&str, u32); 3] =
    [("postgres.ttl", 20), ("postgres.loop_wait", 1), ("postgres.retry_timeout", 3)];

fn patroni_timings(inventory: &Inventory) -> [u32; 3] {
    let postgres = &inventory.postgres;
    [postgres.ttl, postgres.loop_wait, postgres.retry_timeout].map(|time| time.unwrap_or_default().0)
}

/// Returns the longest time that a healthy leader needs to renew its lock, in seconds.
fn lock_renewal(inventory: &Inventory) -> u32 {
    let [_, wait, retry] = patroni_timings(inventory);
    wait.saturating_add(retry.saturating_mul(2))
}

pub(crate) fn patroni_minima(inventory: &Inventory) -> Vec<Problem> {
    let low =
        MINIMA.into_iter().zip(patroni_timings(inventory)).filter(|((_, minimum), value)| value < minimum);
    let problem = |((path, minimum), value): ((&str, u32), u32)| {
        let key = path.trim_start_matches("postgres.");
        let message = format!("`{path}` is {value} s; Patroni requires at least {minimum} s");
        let enough = if key == "ttl" { minimum.max(lock_renewal(inventory)) } else { minimum };
        inventory
            .problem("HAC-E050", path, message)
            .help(Hint::set("write", key, enough).then(", or remove the line to use the preset"))
    };
    low.map(problem).collect()
}

pub(crate) fn patroni_ttl(inventory: &Inventory) -> Vec<Problem> {
    let [ttl, wait, retry] = patroni_timings(inventory);
    let sum = lock_renewal(inventory);
    if sum <= ttl {
        return Vec::new();
    }
    let written = ["postgres.ttl", "postgres.retry_timeout", "postgres.loop_wait"];
    let path = written.into_iter().find(|path| inventory.is_written(path)).unwrap_or("postgres.preset");
    let message = format!(
        "loop_wait + 2 * retry_timeout must not exceed ttl: {wait} + 2 * {retry} = {sum} s > {ttl} s, \
         so a healthy leader could lose its lock"
    );
    let help = Hint::set("write", "ttl", sum.max(20))
        .then(", or remove the lines and keep the preset's 30/5/10 or 20/5/5");
    vec![inventory.problem("HAC-E050", path, message).help(help)]
}

/// Checks that an unresponsive primary releases the VIP before its leader lock can expire. That takes up to five
/// intervals: one until the next check, and four until the check times out.
pub(crate) fn vip_check_interval(inventory: &Inventory) -> Vec<Problem> {
    let Some(interval) = inventory.vip.check_interval.map(|time| time.0) else { return Vec::new() };
    let [.., retry] = patroni_timings(inventory);
    let longest = (retry.saturating_mul(2) / 5).max(1);
    if (1..=longest).contains(&interval) {
        return Vec::new();
    }
    let message = format!(
        "`vip.check_interval` is {interval} s, but must be from 1 to {longest} s with a `retry_timeout` of {retry} s, \
         so that an unresponsive primary releases the VIP before a failover"
    );
    let help = Hint::set("write", "check_interval", interval.clamp(1, longest));
    vec![inventory.problem("HAC-E050", "vip.check_interval", message).help(help)]
}
