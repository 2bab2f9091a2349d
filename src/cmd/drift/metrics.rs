//! Metrics of `drift-check --metrics`, for the textfile collector of `node_exporter`.

use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::{fs, io};

use crate::base::replace::{parent_dir, replace_file};
use crate::exec::now;
use crate::report::drift::DriftReport;
use crate::report::error::{Failure, Reason};

/// Writes the metrics of a report. `errors` counts the failures that limited the check.
pub(crate) fn write(report: &DriftReport, errors: usize, file: &Path) -> Result<(), Failure> {
    let cluster = &report.cluster;
    let gauge = |name: &str, help: &str, value: String| {
        let name = format!("hacluster_{name}");
        format!("# HELP {name} {help}.\n# TYPE {name} gauge\n{name}{{cluster=\"{cluster}\"}} {value}\n")
    };
    let counts = [
        (
            "drift",
            "Number of resources that were changed outside hacluster since the last apply",
            report.drift.len(),
        ),
        ("drift_known", "Number of resources whose drift is listed in drift.known", report.known.len()),
        (
            "pending",
            "Number of resources with configuration changes that are not applied yet",
            report.pending.len(),
        ),
        ("unreadable", "Number of resources whose current state could not be read", report.unreadable.len()),
        ("unhealthy", "Number of health problems in the running cluster", report.unhealthy.len()),
        (
            "hosts_unreachable",
            "Number of nodes that hacluster cannot reach over SSH",
            report.unreachable.len(),
        ),
        (
            "drift_check_errors",
            "Number of errors that made the last drift check incomplete, such as stale secrets",
            errors,
        ),
    ];
    let mut text = counts.map(|(name, help, count)| gauge(name, help, count.to_string())).concat();
    text.push_str(&gauge("drift_check_time_seconds", "Unix time of the last drift check", now().to_string()));
    // The metrics file must be readable by `node_exporter`, which runs as another user.
    let written =
        replace_file(file, &text).and_then(|()| fs::set_permissions(file, fs::Permissions::from_mode(0o644)));
    written.map_err(|error| unwritable(file, &error))
}

/// Creates the directory of the metrics file and verifies that files can be written there.
pub(crate) fn prepare(file: &Path) -> Result<(), Failure> {
    if file.is_dir() {
        return Err(unwritable(file, &io::ErrorKind::IsADirectory.into()));
    }
    let directory = parent_dir(file);
    let probe = directory.join(format!(".hacluster-probe.{}", std::process::id()));
    let written = fs::create_dir_all(&directory).and_then(|()| replace_file(&probe, ""));
    written.and_then(|()| fs::remove_file(&probe)).map_err(|error| unwritable(file, &error))
}

fn unwritable(file: &Path, error: &io::Error) -> Failure {
    Failure::new(Reason::Usage, format!("cannot write metrics to {}: {error}", file.display()))
        .hint("give --metrics a file in a directory that this user can write to")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn metrics_use_the_prometheus_text_format() {
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("hacluster.prom");
        let unhealthy = vec!["two leaders".to_owned()];
        write(&DriftReport { cluster: "cold".to_owned(), unhealthy, ..DriftReport::default() }, 0, &file)
            .unwrap();
        let text = fs::read_to_string(&file).unwrap();
        assert!(text.contains("hacluster_unhealthy{cluster=\"cold\"} 1\n"), "{text}");
        assert!(text.lines().all(|line| line.starts_with("# ") || line.starts_with("hacluster_")), "{text}");
    }
}
