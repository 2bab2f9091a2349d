//! Generates and checks `docs/reference/cli.md`, which lists every command and option.
//!
//! `HACLUSTER_CASES=update cargo test --test integration cli_reference` rewrites the page.

use clap::builder::StyledStr;
use clap::{Arg, ArgAction, Command, CommandFactory as _};
use hacluster::cmd::cli::Cli;

use crate::reference::assert_page_is_current;

const PAGE_HEADER: &str = "# CLI reference

This page is generated from the program's help text. For exit codes, JSON output and environment variables, see
[Command-line conventions](commands.md).

";

fn render_page() -> String {
    let mut root = Cli::command();
    root.build();
    let mut page = PAGE_HEADER.to_owned();
    for command in visible_subcommands(&root) {
        let name = command.get_name();
        let summary = sentences(command.get_about());
        page.push_str(&format!("- [`{name}`](#hacluster-{name}): {summary}\n"));
    }
    page.push_str("\n## Global options\n\n");
    page.extend(root.get_arguments().filter(|arg| is_documented(arg)).map(render_argument));
    for command in visible_subcommands(&root) {
        page.push_str(&render_command(command, "hacluster", "##"));
    }
    page
}

fn visible_subcommands(command: &Command) -> Vec<&Command> {
    command.get_subcommands().filter(|child| !child.is_hide_set() && child.get_name() != "help").collect()
}

/// Returns false for hidden arguments, and for `--help` and `--version`, which every command has.
fn is_documented(arg: &Arg) -> bool {
    !arg.is_hide_set() && !matches!(arg.get_action(), ArgAction::Help | ArgAction::Version)
}

/// Renders the section of `command`, followed by the sections of its subcommands.
fn render_command(command: &Command, parent: &str, heading: &str) -> String {
    let path = format!("{parent} {}", command.get_name());
    let about = sentences(command.get_long_about().or(command.get_about()));
    let usage = command.clone().render_usage().to_string();
    let mut section = format!("\n{heading} {path}\n\n{about}\n\n```text\n{}\n```\n", usage.trim_end());
    let own = command.get_arguments().filter(|arg| is_documented(arg) && !arg.is_global_set());
    let arguments: String = own.map(render_argument).collect();
    if !arguments.is_empty() {
        section.push('\n');
        section.push_str(&arguments);
    }
    for child in visible_subcommands(command) {
        section.push_str(&render_command(child, &path, "###"));
    }
    section
}

/// Renders an argument as a list item on one line, followed by an item for each value that has a description.
fn render_argument(arg: &Arg) -> String {
    let short = arg.get_short().map_or_default(|letter| format!("`-{letter}`, "));
    let help = sentences(arg.get_long_help().or(arg.get_help())).replace("\n\n", " ");
    let aliases = arg.get_visible_aliases().unwrap_or_default();
    let mut item = format!("- {short}`{arg}`: {help}");
    item.push_str(&labelled_list("Alias", aliases.iter().map(|alias| format!("--{alias}"))));
    let mut described = String::new();
    if arg.get_action().takes_values() {
        let mut values = arg.get_possible_values();
        values.retain(|value| !value.is_hide_set());
        for value in values.extract_if(.., |value| value.get_help().is_some()) {
            described += &format!("  - `{}`: {}\n", value.get_name(), sentences(value.get_help()));
        }
        item.push_str(&labelled_list("Values", values.iter().map(|value| value.get_name().to_owned())));
        let defaults = arg.get_default_values().iter();
        item.push_str(&labelled_list("Default", defaults.map(|value| value.to_string_lossy().into_owned())));
    }
    let variable = arg.get_env().map(|name| name.to_string_lossy().into_owned());
    item.push_str(&labelled_list("Environment", variable.into_iter()));
    format!("{item}\n{described}")
}

/// Formats `items` as code after `label`, or returns an empty string if there are none.
fn labelled_list(label: &str, items: impl Iterator<Item = String>) -> String {
    let items: Vec<String> = items.map(|item| format!("`{item}`")).collect();
    if items.is_empty() { String::new() } else { format!(" {label}: {}.", items.join(", ")) }
}

/// Returns help text with its final period, which clap removes from a single paragraph.
fn sentences(help: Option<&StyledStr>) -> String {
    let text = help.map_or_default(ToString::to_string);
    if text.is_empty() || text.ends_with('.') { text } else { format!("{text}.") }
}

#[test]
fn the_cli_reference_is_up_to_date() {
    assert_page_is_current("reference/cli.md", &render_page());
}
