//! The backups and monitoring of the example inventories.

use super::site::set_secret;
use crate::bucket::S3Server;
use crate::command::{Result, TimedCommand, ensure, wait_for};
use crate::drills::monitoring;
use crate::lab::seconds;
use crate::operator_dir::read;
use crate::stage::Stage;

/// The private key of the dumps, in the operator's directory.
pub(super) const DUMPS_KEY: &str = "dumps.key";

/// Starts the example's bucket, and supplies the packages, keys and secrets of its backups and monitoring.
pub(super) fn prepare(stage: &mut Stage) -> Result<S3Server> {
    monitoring::add_packages(stage)?;
    let key = TimedCommand::new(seconds(10), ["age-keygen"]).run()?.ok()?.stdout;
    stage.workdir.write(DUMPS_KEY, &key)?;
    let recipient = key.split_whitespace().find(|word| word.starts_with("age1")).ok_or("no public key")?;
    let text = read(&stage.workdir.path("cluster.toml"))?;
    let example = text.split('"').find(|word| word.starts_with("age1")).ok_or("the example has no dumps")?;
    let text = text.replace(example, recipient);
    stage.workdir.write("cluster.toml", &text.replace("[s3]\n", "[s3]\nenabled  = false\n"))?;
    let server = S3Server::start(stage)?;
    S3Server::create_bucket(stage, "backups")?;
    S3Server::add_to_inventory(stage)?;
    S3Server::declare_ca(stage)?;
    set_secret(stage, "alerts", "http://192.168.15.50:9/alerts")?;
    Ok(server)
}

/// Waits until a Prometheus query returns a series.
pub(super) fn wait_for_series(stage: &Stage, query: &str) -> Result {
    let curl = "curl -q -K /etc/hacluster-monitoring/client.curl https://127.0.0.1:9090/api/v1/query";
    wait_for(query, seconds(180), seconds(5), || {
        let response = stage.lab.sh("node2", &format!("{curl} --data-urlencode 'query={query}'"))?;
        ensure!(response.contains("\"metric\""), "{response}");
        Ok(())
    })
}

/// Checks that Prometheus reaches all its targets, and that the database has a backup and a dump.
pub(super) fn check(stage: &mut Stage, database: &str) -> Result {
    wait_for_series(stage, "min(up) == 1")?;
    wait_for_series(stage, r#"max(hacluster_job_failed{unit="dump-databases.service"}) == 0"#)?;
    wait_for("a backup and a dump", seconds(180), seconds(5), || {
        let listed = stage.expect(0, &["backup", "list"])?.stdout;
        ensure!(listed.contains("full") && listed.contains(&format!("postgres-{database}")), "{listed}");
        Ok(())
    })
}
