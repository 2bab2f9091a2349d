//! Drills for the events of a cluster's later years. Their phases are in `scenario.sh`.

use super::scenario;
use crate::command::Result;
use crate::fixture::StartState;
use crate::lab::seconds;
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

const fn drill(name: &'static str, expected: &'static str, run: fn(&mut Stage) -> Result<String>) -> Drill {
    Drill {
        name,
        cases: &[],
        tier: Tier::Full,
        start_state: StartState::Pooled,
        modifies_hosts: true,
        expected,
        run,
    }
}

pub const DRILLS: &[Drill] = &[
    drill(
        "members-return",
        "members rejoin from the archive or a slot; apply replaces old etcd data",
        |stage| {
            run(
                stage,
                "rejoin_from_archive rejoin_with_waiting_wal diverged_replica old_etcd_data rejoin_without_archive",
            )
        },
    ),
    drill(
        "short-lived-primaries",
        "distinct timelines, every member rejoins, and a restore works",
        |stage| run(stage, "short_lived_primaries duplicate_partial_file other_padding"),
    ),
    drill("asynchronous-split-brain", "a former primary acknowledges no commit through the VIP", |stage| {
        run(stage, "become_asynchronous frozen_primaries isolated_primary stalled_patroni")
    }),
    drill("hidden-faults", "status names each fault, and its command repairs it", |stage| {
        run(
            stage,
            "old_time_zone_names bounded_logs changed_replication_password pgbackrest_as_root updated_pgbackrest \
             column_with_a_view exhausted_connections unmounted_backups etcd_alarm missed_schedules renamed_interface",
        )
    }),
    drill("expired-certificates", "status and why report the outage, and one apply ends it", |stage| {
        run(stage, "expired_server_certificate all_certificates_expire")
    }),
    drill("damage-sweep", "every damaged resource is noticed and repaired", |stage| run(stage, "sweep")),
    drill("new-addresses", "the manual's procedure moves all nodes to another subnet", |stage| {
        run(stage, "new_addresses")
    }),
    Drill {
        start_state: StartState::Bookworm,
        ..drill("debian-upgrade", "the manual's procedure leads from Debian 12 to 13", |stage| {
            run(stage, "install_on_debian_12")?;
            scenario::download_and_run(stage, "second_year", "upgrade_debian", seconds(3000))?;
            Ok("Debian 13 and PostgreSQL 17, with every row and a new backup".to_owned())
        })
    },
    drill("changed-replication-password", "drift-check and status name it, and apply repairs it", |stage| {
        run(stage, "old_time_zone_names changed_replication_password")
    }),
];

pub fn install_pooled(stage: &mut Stage) -> Result {
    run(stage, "install").map(drop)
}

fn run(stage: &Stage, phases: &str) -> Result<String> {
    let summary = scenario::run(stage, "second_year", phases, seconds(1800))?;
    Ok(if summary.is_empty() { phases.replace(' ', ", ").replace('_', " ") } else { summary })
}
