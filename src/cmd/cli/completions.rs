//! Shell completion. `completions` prints a script, which runs hacluster again for each word to complete.

use std::ffi::OsString;

use clap::{Command, CommandFactory as _};
use clap_complete::env::Shells;
use clap_complete::{ArgValueCandidates, CompleteEnv, CompletionCandidate, Shell};

use crate::cmd::cli::Cli;
use crate::inventory::{self, Catalog};
use crate::report::error::{Exit, Failure, Reason};
use crate::report::ui::Ui;

/// The variable in which the script names its shell.
const REQUEST_VARIABLE: &str = "_HACLUSTER_COMPLETE";

/// Zsh runs a file in `fpath` as the completion function, so the file must also complete the first word.
const ZSH_AUTOLOAD: &str = "[[ $funcstack[1] != _hacluster ]] || _clap_dynamic_completer_hacluster \"$@\"\n";

pub(crate) fn run(ui: &Ui, shell: Shell) -> Result<Exit, Failure> {
    let (shells, mut script, name) = (Shells::builtins(), Vec::new(), "hacluster");
    shells
        .completer(&shell.to_string())
        .and_then(|shell| shell.write_registration(REQUEST_VARIABLE, name, name, name, &mut script).ok())
        .ok_or_else(|| Failure::new(Reason::Internal, format!("cannot write a script for {shell}")))?;
    let ending = if shell == Shell::Zsh { ZSH_AUTOLOAD } else { "" };
    ui.write(&(String::from_utf8_lossy(&script) + ending))?;
    Ok(Exit::Clean)
}

/// Prints the candidates if a completion script started this process. Otherwise returns `None`.
pub(crate) fn answer_shell(arguments: &[OsString]) -> Option<Exit> {
    std::env::var_os(REQUEST_VARIABLE)?;
    // Bash splits `--on=NODE` into three words. A global flag takes the spare place, so the cursor's index stays valid.
    let arguments = &mut arguments.to_vec();
    for index in 1..arguments.len() {
        if arguments[index] == "=" {
            arguments[index] = std::mem::replace(&mut arguments[index - 1], "--debug".into());
        }
    }
    let arguments = &*arguments;
    let command = || {
        let (nodes, applications) = inventory_names(arguments).unwrap_or_default();
        with_names(Cli::command(), &nodes, &applications)
    };
    let request = CompleteEnv::with_factory(command).var(REQUEST_VARIABLE);
    match request.try_complete(arguments, std::env::current_dir().ok().as_deref()) {
        Ok(is_request) => is_request.then_some(Exit::Clean),
        Err(_) => Some(Exit::Error),
    }
}

/// Returns the nodes and applications of the inventory that `words` select, even if it has errors.
fn inventory_names(words: &[OsString]) -> Option<(Vec<String>, Vec<String>)> {
    let words = words.iter().filter_map(|word| word.to_str()).flat_map(|word| word.splitn(2, '='));
    let given =
        words.filter(|word| !word.is_empty()).skip_while(|word| !["-f", "--file"].contains(word)).nth(1);
    let in_home = |path: &str| Some(std::env::home_dir()?.join(path.strip_prefix("~/")?).into_os_string());
    let file = given
        .map(|path| in_home(path).unwrap_or_else(|| path.into()))
        .or_else(|| std::env::var_os("HACLUSTER_FILE"));
    let inventory =
        inventory::examine(file.unwrap_or("cluster.toml".into()).as_ref(), Catalog::built_in()).0?;
    let applications =
        inventory.enabled_tables("app").iter().map(|app| app.text("name").to_owned()).collect();
    Some((inventory.hosts().into_iter().map(|host| host.name).collect(), applications))
}

/// Attaches the names to each argument, by the placeholder that the help shows for its value.
fn with_names(command: Command, nodes: &[String], applications: &[String]) -> Command {
    command.mut_subcommands(|subcommand| with_names(subcommand, nodes, applications)).mut_args(|argument| {
        let names = match argument.get_value_names().and_then(<[_]>::first).map(clap::builder::Str::as_str) {
            Some("NODE" | "NODES") => nodes.to_vec(),
            Some("APP") => applications.to_vec(),
            _ => return argument,
        };
        argument.add(ArgValueCandidates::new(move || names.iter().map(CompletionCandidate::new).collect()))
    })
}
