//! Warns about `HACLUSTER_*` environment variables that no flag declares.

use clap::{Command, CommandFactory as _};

use crate::cmd::cli::Cli;
use crate::inventory::nearest;

const PREFIX: &str = "HACLUSTER_";
/// Prefixes of the variables that only the test suite and the benchmarks read.
const TEST_PREFIXES: [&str; 9] = [
    "HACLUSTER_LAB",
    "HACLUSTER_BENCH",
    "HACLUSTER_CASES",
    "HACLUSTER_PROPERTY",
    "HACLUSTER_TEST",
    "HACLUSTER_ADVISORY_DB",
    "HACLUSTER_SEED",
    "HACLUSTER_TOOLS",
    "HACLUSTER_BATCH",
];

/// Returns a warning for each unknown `HACLUSTER_*` variable, because a misspelt variable has no effect.
pub(crate) fn warnings(variables: impl Iterator<Item = String>) -> Vec<String> {
    let mut known = Vec::new();
    collect_declared_variables(&Cli::command(), &mut known);
    let is_test_variable = |name: &str| {
        TEST_PREFIXES.iter().any(|prefix| {
            name.strip_prefix(prefix).is_some_and(|rest| rest.is_empty() || rest.starts_with('_'))
        })
    };
    let mut unknown: Vec<String> = variables
        .filter(|name| name.starts_with(PREFIX) && !known.contains(name) && !is_test_variable(name))
        .collect();
    unknown.sort();
    let warning = |name: &String| {
        let similar =
            nearest(&name[PREFIX.len()..], known.iter().filter_map(|name| name.strip_prefix(PREFIX)));
        let hint = similar.map_or_default(|similar| format!("; did you mean {PREFIX}{similar}?"));
        format!("warning: ignoring unknown environment variable {name}{hint}")
    };
    unknown.iter().map(warning).collect()
}

fn collect_declared_variables(command: &Command, known: &mut Vec<String>) {
    let names = command.get_arguments().filter_map(|argument| argument.get_env()?.to_str());
    known.extend(names.map(str::to_owned));
    command.get_subcommands().for_each(|command| collect_declared_variables(command, known));
    known.sort();
    known.dedup();
}

#[cfg(test)]
mod tests {
    use super::*;

    fn warnings_for(names: &[&str]) -> Vec<String> {
        warnings(names.iter().map(|name| (*name).to_owned()))
    }

    #[test]
    fn each_unknown_variable_gets_a_warning() {
        insta::assert_snapshot!(warnings_for(&["HACLUSTER_PARALELISM", "HACLUSTER_LABOUR"]).join("\n"), @r"
        warning: ignoring unknown environment variable HACLUSTER_LABOUR
        warning: ignoring unknown environment variable HACLUSTER_PARALELISM; did you mean HACLUSTER_PARALLELISM?
        ");
        let known = [
            "HACLUSTER_FILE",
            "HACLUSTER_DEBUG",
            "HACLUSTER_TARGET",
            "HACLUSTER_LAB",
            "HACLUSTER_LAB_KEEP",
            "PATH",
        ];
        assert_eq!(warnings_for(&known), [""; 0]);
    }
}
