//! The top-level help, which lists the commands grouped by task.
//!
//! clap has no headings for subcommands, so the list is generated into a help template.

use clap::Command;

/// The heading and the commands of each group, in display order.
const GROUPS: [(&str, &[&str]); 10] = [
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
            "switchover",
            "failover",
            "dr",
            "restart",
            "reinit",
            "maintenance",
            "backup",
            "restore",
            "drill",
        ],
    ),
    ("Operate applications", &["app"]),
    ("Operate Kubernetes", &["k3s-snapshot"]),
    ("Operate Redis and other data", &["redis", "data"]),
    ("Manage nodes", &["node", "patch", "hosts", "ssh", "exec"]),
    ("Manage credentials", &["output", "secrets", "kubeconfig"]),
    ("Reference", &["explain", "graph", "render", "schema", "completions", "man"]),
];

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
    template.push_str("\nRun 'hacluster help COMMAND' for the options of a command.\n");
    template.push_str(&format!("\n{header}Global options:{header:#}\n"));
    template.push_str("{options}{after-help}");
    root.help_template(template)
}

#[cfg(test)]
mod tests {
    use std::ffi::OsString;

    use clap::CommandFactory as _;

    use super::*;
    use crate::cmd::cli::Cli;

    #[test]
    fn every_visible_command_is_in_exactly_one_group() {
        let root = Cli::command();
        let visible = root.get_subcommands().filter(|command| !command.is_hide_set());
        let mut visible: Vec<&str> = visible.map(Command::get_name).collect();
        let mut grouped: Vec<&str> = GROUPS.iter().flat_map(|(_, names)| names.iter().copied()).collect();
        visible.sort_unstable();
        grouped.sort_unstable();
        assert_eq!(grouped, visible);
    }

    #[test]
    fn help_shows_groups_summaries_and_options() {
        let help = Cli::read(["hacluster", "--help"].map(OsString::from)).unwrap_err().to_string();
        for expected in ["\nMonitor:\n  status ", "--identity", "Exit codes"] {
            assert!(help.contains(expected), "{expected}: {help}");
        }
        let root = Cli::command();
        for command in root.get_subcommands() {
            let about = command.get_about().unwrap().to_string();
            assert!(help.contains(&about), "{about}: {help}");
        }
    }
}
