//! `output`: prints the values that the playbooks declare, such as endpoints and connection URLs.

use clap::Args;

use crate::base::printed_command::HACLUSTER;
use crate::base::wildcard;
use crate::inventory::nearest;
use crate::playbook::expand::Output;
use crate::project::options::Globals;
use crate::project::secrets_access::{SecretsAccess, load_secrets};
use crate::report::error::{Exit, Failure, Reason};
use crate::report::outputs::{self, OutputRow, Shown};
use crate::report::ui::Ui;
use crate::secrets::CA_SECRET_NAME;
use crate::workspace::outputs::{OutputRenderer, sorted_outputs};
use crate::workspace::{Workspace, tolerant_load};

/// Print endpoints, connection URLs and the CA certificate.
///
/// With exactly one name, prints only that value, for use in scripts. Passwords are hidden and left out
/// of URLs, unless you pass --show-secrets or name a password itself. Does not connect to any node.
#[derive(Debug, Args)]
pub(crate) struct OutputArgs {
    /// Names of outputs, or patterns such as `postgres.*` [default: all].
    #[arg(value_name = "NAME")]
    pub(crate) names: Vec<String>,
    /// Print passwords, and include them in URLs.
    #[arg(long)]
    pub(crate) show_secrets: bool,
    /// Print variable assignments for a .env file or a shell.
    #[arg(long)]
    pub(crate) dotenv: bool,
}

pub(super) fn run(ui: &Ui, globals: &Globals, args: &OutputArgs) -> Result<Exit, Failure> {
    if args.dotenv && ui.is_json() {
        return Err(Failure::new(Reason::Usage, "--dotenv cannot be combined with --json"));
    }
    let workspace = tolerant_load::workspace(ui, globals, SecretsAccess::Skip)?;
    let all = sorted_outputs(&workspace)?;
    let selected = select(&all, &args.names)?;
    // Decrypting may prompt for a passphrase, so the secrets are loaded only if a value needs them.
    let mut rows = render_rows(&OutputRenderer::new(&workspace, None), &selected, args)?;
    if rows.iter().any(|row| row.missing_secret().is_some()) {
        rows = render_rows(&renderer_with_secrets(ui, &workspace, args)?, &selected, args)?;
    }
    if needs_every_value(args) {
        check_complete(&rows)?;
    }
    for row in &rows {
        ui.json(&row.json())?;
    }
    ui.print(&format_rows(&rows, args)?)?;
    Ok(Exit::Clean)
}

/// Returns the outputs that match any of `patterns`, or all outputs if there are no patterns.
fn select<'a, 'p>(all: &'a [Output<'p>], patterns: &[String]) -> Result<Vec<&'a Output<'p>>, Failure> {
    let is_unknown = |pattern: &&String| !all.iter().any(|output| wildcard::matches(pattern, &output.name));
    if let Some(unknown) = patterns.iter().find(is_unknown) {
        let hint = match nearest(unknown, all.iter().map(|output| output.name.as_str())) {
            Some(near) => format!("did you mean {near}?"),
            None => format!("list all outputs with `{HACLUSTER} output`"),
        };
        return Err(Failure::new(Reason::Usage, format!("no output matches {unknown}")).hint(hint));
    }
    let is_selected = |output: &&Output<'p>| {
        patterns.is_empty() || patterns.iter().any(|pattern| wildcard::matches(pattern, &output.name))
    };
    Ok(all.iter().filter(is_selected).collect())
}

/// Returns whether an unavailable output value fails the command. Values may be missing only if all outputs
/// are listed without `--show-secrets` and not in .env format.
fn needs_every_value(args: &OutputArgs) -> bool {
    args.show_secrets || args.dotenv || !args.names.is_empty()
}

fn renderer_with_secrets(
    ui: &Ui,
    workspace: &Workspace,
    args: &OutputArgs,
) -> Result<OutputRenderer, Failure> {
    let access = if needs_every_value(args) { SecretsAccess::Required } else { SecretsAccess::IfReadable };
    let loaded = load_secrets(&workspace.store, (&workspace.inventory, &workspace.file), access)?;
    if let Some(reason) = loaded.unavailable {
        ui.note(&format!("warning: some outputs are unavailable: {reason}"));
    }
    Ok(OutputRenderer::new(workspace, loaded.secrets))
}

fn render_rows<'a>(
    renderer: &OutputRenderer,
    selected: &[&'a Output<'_>],
    args: &OutputArgs,
) -> Result<Vec<OutputRow<'a>>, Failure> {
    let mut rows = Vec::new();
    for output in selected {
        let value = renderer.render(output, args.show_secrets)?;
        // Reveal a secret only with `--show-secrets` or if it is requested by its exact name, because a
        // wildcard pattern may match more than the user expects.
        let is_hidden = value.is_sensitive && !args.show_secrets && !args.names.contains(&output.name);
        rows.push(OutputRow {
            name: &output.name,
            description: &output.declaration.description,
            is_sensitive: value.is_sensitive,
            shown: if is_hidden {
                Shown::Hidden
            } else {
                value.text.map_or_else(Shown::Missing, Shown::Value)
            },
        });
    }
    Ok(rows)
}

fn check_complete(rows: &[OutputRow<'_>]) -> Result<(), Failure> {
    let Some((name, secret)) = rows.iter().find_map(|row| Some((row.name, row.missing_secret()?))) else {
        return Ok(());
    };
    let subject = if secret == CA_SECRET_NAME { "the CA".to_owned() } else { format!("the secret {secret}") };
    let message = format!("cannot print {name}: {subject} has no value yet");
    Err(Failure::new(Reason::Secrets, message)
        .hint(format!("`{HACLUSTER} plan` generates the missing secrets of the inventory")))
}

fn format_rows(rows: &[OutputRow<'_>], args: &OutputArgs) -> Result<String, Failure> {
    if args.dotenv {
        return outputs::dotenv(rows).map_err(|[one, other]| {
            let variable = outputs::variable_name(one);
            Failure::new(Reason::Usage, format!("the outputs {one} and {other} would both set {variable}"))
                .hint("pass the names of the outputs that you need")
        });
    }
    Ok(match rows {
        [OutputRow { name, shown: Shown::Value(value), .. }] if args.names == [*name] => format!("{value}\n"),
        _ => outputs::text(rows),
    })
}
