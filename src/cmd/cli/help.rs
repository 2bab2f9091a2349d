//! The top-level help, which lists the commands grouped by task.
//!
//! clap has no headings for subcommands, so the list is generated into a help template.

use clap::{Command, CommandFactory as _};

use super::Cli;

/// The heading and the commands of each group, in display order.
const GROUPS: [(&str, &[&str]); 9] = [
    ("Set up", &["init", "adopt", "import", "validate", "fmt", "pin", "bundle"]),
    ("Make changes", &["plan", "rehearse", "apply", "rollback", "upgrade", "destroy"]),
    (
        "Monitor",
        &[
            "status",
            "console",
            "why",
            "insights",
            "forecast",
            "alerts",
            "drift-check",
            "logs",
            "history",
            "lock",
        ],
    ),
    (
        "Operate PostgreSQL",
        &[
            "psql",
            "tunnel",
            "switchover",
            "failover",
            "dr",
            "restart",
            "reinit",
            "maintenance",
            "backup",
            "undo",
            "branch",
            "restore",
            "drill",
        ],
    ),
    ("Operate applications", &["app"]),
    ("Operate Kubernetes", &["k3s-snapshot"]),
    ("Operate Redis and other data", &["redis", "data"]),
    ("Manage nodes", &["node", "patch", "hosts", "ssh", "exec"]),
    ("Manage credentials", &["output", "secrets", "kubeconfig"]),
];

/// These commands are named without a description.
const REFERENCE: [&str; 6] = ["explain", "graph", "render", "schema", "completions", "man"];

/// The everyday commands, each with the arguments of its examples.
const EVERYDAY: [(&str, &[&str]); 10] = [
    (
        "init",
        &["192.168.15.101 192.168.15.102 192.168.15.103", "db1 db2 db3 --with docker,edge --user admin"],
    ),
    ("plan", &["", "--target patroni", "--out changes.plan"]),
    ("apply", &["", "changes.plan", "--on node2 --auto-approve"]),
    ("status", &["", "--watch", "--dsn"]),
    ("logs", &["postgres -f", "--on node1 --since '1 hour ago' --grep FATAL"]),
    ("psql", &["shop", "shop -c 'select count(*) from orders'", "--branch before shop"]),
    ("app", &["deploy shop", "deploy shop --check", "logs shop -f", "rollback shop"]),
    ("undo", &["--list --table orders", "748"]),
    ("backup", &["list", "now --full", "verify"]),
    ("drift-check", &["", "--quiet"]),
];

/// Returns the help for `hacluster` without arguments.
pub(crate) fn overview() -> String {
    let root = Cli::command();
    let about = |command: &Command| command.get_about().map_or_default(ToString::to_string);
    let line = |(name, _): &(&str, _)| {
        format!("  {name:11}  {}\n", root.find_subcommand(name).map_or_default(about))
    };
    let commands: String = EVERYDAY.iter().map(line).collect();
    format!(
        "{}\n\nUsage: hacluster <COMMAND>\n\nEveryday commands:\n{commands}\nRun 'hacluster help COMMAND' for examples, or 'hacluster --help' for all commands.\n",
        about(&root)
    )
}

fn with_examples(root: Command) -> Command {
    EVERYDAY.iter().fold(root, |root, (name, examples)| {
        let lines: String = examples
            .iter()
            .flat_map(|words| ["\n  hacluster ", name, if words.is_empty() { "" } else { " " }, words])
            .collect();
        root.mut_subcommand(name, |command| {
            let earlier = command.get_after_help().map_or_default(|text| format!("{text}\n\n"));
            command.after_help(format!("{earlier}Examples:{lines}"))
        })
    })
}

/// Replaces the flat command list in the help of `root` with [`GROUPS`].
pub(super) fn with_grouped_commands(root: Command) -> Command {
    let (header, literal) = (root.get_styles().get_header(), root.get_styles().get_literal());
    let width = root.get_subcommands().map(|command| command.get_name().len()).max().unwrap_or(0);
    let mut template = String::from("{about-with-newline}\n{usage-heading} {usage}\n");
    for (heading, names) in GROUPS {
        template.push_str(&format!("\n{header}{heading}:{header:#}\n"));
        for name in names {
            let about = root.find_subcommand(name).and_then(Command::get_about);
            let about = about.map_or_default(ToString::to_string);
            template.push_str(&format!("  {literal}{name:width$}{literal:#}  {about}\n"));
        }
    }
    template.push_str(&format!("\n{header}Reference:{header:#} {}\n", REFERENCE.join(", ")));
    template.push_str("\nRun 'hacluster help COMMAND' for the options of a command.\n");
    template.push_str(&format!("\n{header}Global options:{header:#}\n"));
    template.push_str("{options}{after-help}");
    with_examples(root).help_template(template)
}

#[cfg(test)]
mod tests {
    use std::ffi::OsString;

    use super::*;
    use crate::cmd::cli::foreign::tests::parse_line;

    #[test]
    fn every_visible_command_is_in_exactly_one_group() {
        let root = Cli::command();
        let visible = root.get_subcommands().filter(|command| !command.is_hide_set());
        let mut visible: Vec<&str> = visible.map(Command::get_name).collect();
        let mut grouped: Vec<&str> = GROUPS.iter().flat_map(|(_, names)| names.iter().copied()).collect();
        grouped.extend(REFERENCE);
        visible.sort_unstable();
        grouped.sort_unstable();
        assert_eq!(grouped, visible);
    }

    #[test]
    fn each_everyday_command_has_valid_examples() {
        for (name, examples) in EVERYDAY {
            assert!(overview().contains(&format!("\n  {name} ")));
            let help = parse_line(&format!("{name} --help")).unwrap_err().to_string();
            for line in examples.iter().map(|words| format!("{name} {words}")) {
                assert!(help.contains(&format!("\n  hacluster {}", line.trim())), "{help}");
                assert!(parse_line(&line).is_ok(), "{line}");
            }
        }
    }

    #[test]
    fn help_shows_groups_summaries_and_options() {
        let help = Cli::read(["hacluster", "--help"].map(OsString::from)).unwrap_err().to_string();
        for expected in ["\nMonitor:\n  status ", "--identity", "Exit codes"] {
            assert!(help.contains(expected), "{expected}: {help}");
        }
        let root = Cli::command();
        for command in root.get_subcommands().filter(|command| !REFERENCE.contains(&command.get_name())) {
            let about = command.get_about().unwrap().to_string();
            assert!(help.contains(&about), "{about}: {help}");
        }
    }
}
