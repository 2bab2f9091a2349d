//! Rules for `[[secrets.external]]`.

use crate::base::hint::Hint;
use crate::base::problem::Problem;
use crate::inventory::{ExternalSecret, Inventory, SecretName};
use crate::secrets::{BUILTIN_SECRETS, CA_SECRET_NAME};

const CODE: &str = "HAC-E244";

pub(crate) fn names(inventory: &Inventory) -> Vec<Problem> {
    let all = &inventory.secrets.external;
    let problem = |(index, secret): (usize, &ExternalSecret)| {
        let name = &*secret.name;
        let (message, help) = if name.is_empty() {
            return None;
        } else if SecretName::of(name).is_err() {
            (
                format!("{name:?} is not the name of a secret"),
                "use only a-z, 0-9 and - _ . /, without secret://",
            )
        } else if name == CA_SECRET_NAME || BUILTIN_SECRETS.contains(&name) {
            let help =
                "remove this table; a rotation needs the previous value, which only the secrets file has";
            (format!("the built-in secret {name} cannot be external"), help)
        } else if all[..index].iter().any(|earlier| earlier.name == secret.name) {
            (format!("the external secret {name} is declared twice"), "remove one of the declarations")
        } else {
            return None;
        };
        Some(inventory.problem(CODE, &format!("secrets.external[{index}].name"), message).help(help))
    };
    all.iter().enumerate().filter_map(problem).collect()
}

pub(crate) fn sources(inventory: &Inventory) -> Vec<Problem> {
    let problem = |(index, secret): (usize, &ExternalSecret)| {
        let path = format!("secrets.external[{index}]");
        // Count the keys as they are written, because a rejected value has its own error.
        let is_set = |key: &str| inventory.is_written(&format!("{path}.{key}"));
        let sources: Vec<_> = ["env", "command", "vault"].into_iter().filter(|key| is_set(key)).collect();
        let (key, fault, help) = match (sources.len(), is_set("vault"), is_set("field")) {
            (0, ..) => ("name", "has no source", "add `env`, `command` or `vault`".into()),
            (2.., ..) => {
                (sources[1], "has several sources", "keep only one of `env`, `command` and `vault`".into())
            }
            (_, true, false) => ("vault", "has no `field`", "add a line such as field = \"value\"".into()),
            (_, false, true) => {
                ("field", "has a `field`, which applies only to `vault`", Hint::remove_line())
            }
            _ if is_set("command") && secret.command.is_empty() => {
                ("command", "has an empty `command`", "list the program and its arguments".into())
            }
            _ => return None,
        };
        let message = format!("the external secret {} {fault}", secret.name);
        Some(inventory.problem(CODE, &format!("{path}.{key}"), message).help(help))
    };
    inventory.secrets.external.iter().enumerate().filter_map(problem).collect()
}
