//! The rule for commands whose list holds a whole command line.

use crate::base::fix::Fix;
use crate::base::problem::Problem;
use crate::inventory::Inventory;
use crate::inventory::value::command::as_list;

/// The tables with settings that are commands.
const COMMANDS: [(&str, &[&str]); 3] =
    [("app", &["command", "migrate", "entrypoint"]), ("job", &["command"]), ("vip_provider", &["command"])];

/// Warns about a command such as `["serve --fast"]`. That is not an error, because an image's entry point can be a
/// shell, and a path can contain spaces.
pub(crate) fn unsplit(inventory: &Inventory) -> Vec<Problem> {
    let mut commands = Vec::new();
    let has_entrypoint = |name: &str| {
        let apps = inventory.enabled_tables("app");
        apps.iter().any(|app| app.text("name") == name && !app.texts("entrypoint").is_empty())
    };
    for (name, keys) in COMMANDS {
        for table in inventory.enabled_tables(name) {
            let app = table.text(if name == "job" { "app" } else { "name" });
            let programs = keys.iter().filter(|key| **key == "entrypoint" || !has_entrypoint(app));
            commands.extend(programs.map(|key| (table.path_of(key), table.texts(key))));
        }
    }
    for (index, secret) in inventory.secrets.external.iter().enumerate() {
        let words = secret.command.iter().map(|word| &**word).collect();
        commands.push((format!("secrets.external[{index}].command"), words));
    }
    let warn = |(path, words): (String, Vec<&str>)| {
        let line = words.first().filter(|line| words.len() == 1 && line.trim().contains(' '))?;
        let message = format!("`{path}` has a single item, so its spaces are part of the program's name");
        let (problem, (list, _)) = (inventory.problem("HAC-W482", &path, message).warning(), as_list(line));
        let fix = Fix::suggested(problem.location().span, &list);
        Some(problem.help(format!("write {list}")).fix(fix))
    };
    commands.into_iter().filter_map(warn).collect()
}
