//! Validation of the database, the logins and the variables that an application receives.

use crate::base::hint::Hint;
use crate::base::problem::Problem;
use crate::inventory::product::app::built_in_apps;
use crate::inventory::product::postgres::objects::PostgresInstance;
use crate::inventory::suggest::existing_names;
use crate::inventory::tables::DeclaredTable;
use crate::inventory::value::variable_value::{Part, PartKind};
use crate::inventory::{Inventory, OPEN_CHOICE, nearest};

const CODE: &str = "HAC-E461";
const LITERAL: &str = "HAC-W464";
const DATABASE_VALUES: [&str; 11] = [
    "DATABASE_URL",
    "DATABASE_DIRECT_URL",
    "DATABASE_READ_URL",
    "DATABASE_JDBC_URL",
    "DATABASE_DIRECT_JDBC_URL",
    "DATABASE_READ_JDBC_URL",
    "DATABASE_HOST",
    "DATABASE_PORT",
    "DATABASE_NAME",
    "DATABASE_USER",
    "DATABASE_PASSWORD",
];
const REDIS_VALUES: [&str; 5] =
    ["REDIS_HOST", "REDIS_PORT", "REDIS_USERNAME", "REDIS_PASSWORD", "REDIS_DATABASE"];

fn count_nodes(inventory: &Inventory, role: &str) -> usize {
    inventory.hosts().iter().filter(|host| host.has(role)).count()
}

/// Returns the names that `${hacluster.NAME}` can have. `templates/app/environment.j2` computes the values.
fn given_names(inventory: &Inventory, app: &DeclaredTable<'_>) -> Vec<&'static str> {
    let mut names = vec!["CLUSTER_CA_FILE"];
    names.extend((app.values["worker"] != true).then_some("PORT"));
    names.extend(DATABASE_VALUES.iter().filter(|_| app.values["database"].is_string()));
    let redis_nodes = count_nodes(inventory, "redis");
    if redis_nodes > 0 && (app.values["isolated"] != true || !app.values["redis_database"].is_null()) {
        names.extend(REDIS_VALUES);
        names.extend_from_slice(match (count_nodes(inventory, "sentinel"), redis_nodes) {
            (0, 1) => &["REDIS_URL"],
            (0, _) => &["REDIS_URLS"],
            _ => &["REDIS_SENTINELS", "REDIS_MASTER_NAME"],
        });
    }
    if app.values["otlp_endpoint"].is_string() || inventory.has_built_in("traces") {
        names.extend(["OTEL_EXPORTER_OTLP_ENDPOINT", "OTEL_SERVICE_NAME"]);
    }
    names
}

/// A problem of a variable's value or of a line in a file.
pub(super) struct TextProblem {
    pub(super) code: &'static str,
    pub(super) message: String,
    pub(super) help: String,
}

impl TextProblem {
    fn literal(message: impl Into<String>, help: impl Into<String>) -> Self {
        Self { code: LITERAL, message: message.into(), help: help.into() }
    }

    pub(super) fn at(self, inventory: &Inventory, key: &str) -> Problem {
        let problem = inventory.problem(self.code, key, self.message).help(self.help);
        if self.code == LITERAL { problem.warning() } else { problem }
    }
}

/// Checks the references in every `env`.
pub(crate) fn references(inventory: &Inventory) -> Vec<Problem> {
    let mut problems = Vec::new();
    for kind in ["app", "compose"].into_iter().filter(|name| inventory.has_built_in(name)) {
        for table in inventory.enabled_tables(kind) {
            for (variable, value) in table.values["env"].as_object().into_iter().flatten() {
                let text = value.as_str().unwrap_or_default();
                let found =
                    if kind == "app" { text_problem(inventory, &table, text) } else { literal_secret(text) };
                problems.extend(
                    found.map(|found| found.at(inventory, &table.path_of(&format!("env.{variable}")))),
                );
            }
        }
    }
    problems
}

/// Rejects a reference to a value that the application does not get, and warns about text that looks like one.
pub(super) fn text_problem(
    inventory: &Inventory,
    app: &DeclaredTable<'_>,
    text: &str,
) -> Option<TextProblem> {
    let given = if text.contains('$') { given_names(inventory, app) } else { Vec::new() };
    if let Some(name) = Part::names(text, PartKind::Given).find(|name| !given.contains(name)) {
        let message = format!("hacluster gives the application no value named {name}");
        return Some(TextProblem { code: CODE, message, help: missing_value_hint(name, &given) });
    }
    if let Some(name) = given.iter().find(|name| has_shell_reference(text, name)) {
        let message = format!("${{{name}}} reaches the application as literal text");
        return Some(TextProblem::literal(message, format!("for the value, write ${{hacluster.{name}}}")));
    }
    if text.contains("{{ hacluster.") || text.contains("{{hacluster.") {
        return Some(TextProblem::literal("this text is not a Jinja template", "write ${hacluster.NAME}"));
    }
    if text.contains("jdbc:${hacluster.DATABASE_") {
        return Some(TextProblem::literal(
            "pgJDBC cannot read this URL",
            "write ${hacluster.DATABASE_JDBC_URL}, without jdbc: before it",
        ));
    }
    literal_secret(text)
}

fn has_shell_reference(text: &str, name: &str) -> bool {
    let is_whole = |rest: &str| !rest.starts_with(|c: char| c.is_ascii_alphanumeric() || c == '_');
    text.contains(&format!("${{{name}}}")) || text.split(&format!("${name}")).skip(1).any(is_whole)
}

/// Warns about text that nearly is a reference to a secret.
fn literal_secret(text: &str) -> Option<TextProblem> {
    let near = ["secret://", "secrets://", "${secret:", "${secret.", "${secrets."];
    Part::names(text, PartKind::Text).any(|text| near.iter().any(|near| text.contains(near))).then(|| {
        TextProblem::literal(
            "the container receives this text instead of a secret",
            "write ${secret://NAME}, or inside a URL ${secret://NAME|url}",
        )
    })
}

fn missing_value_hint(name: &str, given: &[&str]) -> String {
    if DATABASE_VALUES.contains(&name) {
        return "set `database` in this [[app]]".to_owned();
    }
    if name.starts_with("REDIS_") && !given.contains(&"REDIS_HOST") {
        return "set redis_database = 1 in this [[app]], and enable [redis]".to_owned();
    }
    match given
        .iter()
        .copied()
        .find(|known| known.starts_with(name))
        .or_else(|| nearest(name, given.iter().copied()))
    {
        Some(near) => format!("did you mean ${{hacluster.{near}}}?"),
        None => format!("choose from {}", given.join(", ")),
    }
}

/// Warns if the variable `PORT` tells the application to listen on another port than requests are sent to.
pub(crate) fn port_variable(inventory: &Inventory) -> Vec<Problem> {
    let check = |app: &DeclaredTable<'_>| {
        let (value, port) = (&app.values["env"]["PORT"], app.port("port")?);
        let written = value.as_u64().or_else(|| value.as_str()?.parse().ok())?;
        let message = format!("PORT is {written}, but requests are sent to the port {port}");
        let problem = inventory.problem("HAC-W466", &app.path_of("env.PORT"), message).warning();
        (written != u64::from(port) && app.values["worker"] != true)
            .then(|| problem.help(Hint::set("set", "port", written).then(", which also sets PORT")))
    };
    built_in_apps(inventory).iter().filter_map(check).collect()
}

/// Requires a database of the cluster whose owner can log in with a password.
pub(crate) fn database(inventory: &Inventory) -> Vec<Problem> {
    let postgres = &inventory.postgres;
    let check = |app: &DeclaredTable<'_>| {
        let name = app.values["database"].as_str()?;
        let problem = |message: String| inventory.problem("HAC-E098", &app.path_of("database"), message);
        let mut named = postgres.database.iter().filter(|database| *database.name == *name);
        let is_other_instance = named.clone().next().is_some()
            || (inventory.has_built_in("timescaledb") && inventory.setting("timescaledb.database")? == name);
        let Some(database) = named.find(|database| database.instance == PostgresInstance::Cluster) else {
            return Some(if is_other_instance {
                problem("this database belongs to the TimescaleDB instance, but `database` names one of the cluster".to_owned())
                    .help(Hint::remove_line().then(", and build the URL in `env` with ${secret://NAME|url} for the password"))
            } else {
                let own = postgres.database.iter().filter(|one| one.instance == PostgresInstance::Cluster);
                let known: Vec<&str> = own.map(|one| &*one.name).collect();
                let advice = "add [[postgres.database]] with that name and an owner";
                problem(format!("the inventory has no database named {name:?}"))
                    .help(existing_names(name, &known, advice))
            });
        };
        let has_own_url = ["env", "secrets"].iter().any(|key| !app.values[key]["DATABASE_URL"].is_null());
        (*database.owner == *"postgres" && !has_own_url).then(|| {
            let message = format!(
                "the application gets no working login, because the owner of {name} is {}",
                database.owner
            );
            let problem = inventory.problem("HAC-W465", &app.path_of("database"), message).warning();
            problem.help("add a [[postgres.user]], and make it the `owner` of the database")
        })
    };
    built_in_apps(inventory).iter().filter_map(check).collect()
}

/// Requires an application that is isolated by default to state whether it uses Redis, because it gets no shared login.
pub(crate) fn redis_login(inventory: &Inventory) -> Vec<Problem> {
    let apps = built_in_apps(inventory);
    let is_free = |number: &u64| apps.iter().all(|app| app.values["redis_database"] != *number);
    let is_open = |app: &&DeclaredTable<'_>| {
        app.values["isolated"] == true
            && !inventory.is_written(&app.path_of("isolated"))
            && app.values["redis_database"].is_null()
            && inventory.has_built_in("redis")
    };
    let problem = |(app, number): (&DeclaredTable<'_>, u64)| {
        let message = format!("{} does not state whether it uses Redis", app.text("name"));
        let help = Hint::set("set", "redis_database", number).then(
            " (applications with the same number share their keys), isolated = true for no Redis, or isolated = false for the shared login",
        );
        inventory.problem(OPEN_CHOICE, &app.path_of("name"), message).help(help)
    };
    let numbers = (1..=15).filter(is_free).chain(std::iter::repeat(1));
    apps.iter().filter(is_open).zip(numbers).map(problem).collect()
}
