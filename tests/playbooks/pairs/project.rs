//! The directory with the inventory of a choice, and the errors that hacluster reports for it.

use std::collections::BTreeMap;
use std::fs;
use std::sync::LazyLock;

use hacluster::base::problem::{MAX_PROBLEMS, Problem, Problems, Severity};
use hacluster::component::postgres::systems::SystemCompatibility;
use hacluster::facts::{Fact, Facts, Hardware, HostIdentity, Interface};
use hacluster::inventory::{self, Catalog, Host, Inventory};
use hacluster::playbook::expand::expand;
use hacluster::playbook::render::Renderer;
use hacluster::playbook::resource::Kind;
use hacluster::playbook::{self, Playbook};

use super::factors::{Choice, Factors};
use crate::cli::TestProject;
use crate::playbooks::{DEBIAN_12, DEBIAN_13, UBUNTU_2404, set_os};

/// The message of each error, by its code.
pub(super) type Errors = BTreeMap<String, String>;

pub(super) struct Project {
    files: TestProject,
    pub(super) text: String,
    pub(super) system: String,
    pub(super) has_other_region: bool,
}

impl Project {
    /// The ways in which hacluster refuses an inventory, from the fastest to the slowest.
    pub(super) const CHECKS: [fn(&Self) -> Errors; 3] =
        [Self::rule_errors, Self::system_errors, Self::validation_errors];

    pub(super) fn new(factors: &Factors, choice: &Choice) -> Self {
        let inventory = factors.inventory(choice);
        let text = inventory.to_string();
        let files = TestProject::new(&text);
        let has_other_region = inventory.contains_key("dr");
        if has_other_region {
            fs::write(files.path().join("other.toml"), other_region(&text)).unwrap();
        }
        let templates = format!("{}/templates", super::DIRECTORY);
        std::os::unix::fs::symlink(templates, files.path().join("templates")).unwrap();
        Self { files, text, system: factors.system(choice).to_owned(), has_other_region }
    }

    pub(super) fn load(&self, name: &str) -> Result<Inventory, Problems> {
        inventory::load(&self.files.path().join(name), Catalog::built_in())
    }

    /// Loads another text in the place of the project's inventory.
    pub(super) fn load_text(&self, text: &str) -> Result<Inventory, Problems> {
        fs::write(self.files.path().join("cluster.toml"), text).unwrap();
        self.load("cluster.toml")
    }

    /// Returns the facts of a machine with the project's operating system.
    pub(super) fn facts(&self, host: &Host) -> Facts {
        let interface =
            |name: &str, address: String| Interface { name: name.to_owned(), addresses: vec![address] };
        let mut identity = HostIdentity {
            hostname: host.name.clone(),
            arch: "x86_64".to_owned(),
            cpus: 8,
            memory_mib: 32768,
            hardware: Hardware { memory_mib: 32768, cpus: 8, volumes: Vec::new() },
            systemd: true,
            can_set_clock: true,
            interfaces: vec![
                interface("lo", "127.0.0.1".to_owned()),
                interface(host.interface.as_deref().unwrap_or("eth0"), host.address.to_string()),
            ],
            ..HostIdentity::default()
        };
        let systems = [("debian12", DEBIAN_12), ("debian13", DEBIAN_13), ("ubuntu2404", UBUNTU_2404)];
        set_os(&mut identity, BTreeMap::from(systems)[&*self.system]);
        Facts { identity, ..Facts::default() }
    }

    /// Returns the errors of the inventory's rules.
    fn rule_errors(&self) -> Errors {
        by_code(self.load("cluster.toml").err().map_or_else(Vec::new, |Problems(problems)| problems))
    }

    /// Returns the errors that `plan` reports for new machines with the project's operating system. The errors
    /// of loading and expanding the inventory are left to the other checks.
    fn system_errors(&self) -> Errors {
        static PLAYBOOKS: LazyLock<Vec<Playbook>> = LazyLock::new(|| playbook::built_in().unwrap());
        let Ok(inventory) = self.load("cluster.toml") else { return Errors::new() };
        let resources =
            expand(&PLAYBOOKS, &inventory.context(), &Renderer::new(None, None)).unwrap_or_default();
        let hosts = inventory.hosts();
        let mut facts: BTreeMap<_, _> =
            hosts.iter().map(|host| (host.name.clone(), self.facts(host))).collect();
        for resource in &resources {
            if let Kind::Package(package) = &resource.kind {
                facts
                    .get_mut(&resource.hosts[0])
                    .unwrap()
                    .packages
                    .insert(package.name.clone(), Fact::Absent);
            }
        }
        by_code(SystemCompatibility { inventory: &inventory, hosts: &hosts, facts: &facts }.errors())
    }

    /// Returns the errors of `hacluster validate`, which also renders the templates.
    fn validation_errors(&self) -> Errors {
        let output = self.files.run(&["validate", "--json"]);
        let lines = output.out.lines().map(|line| line.parse::<serde_json::Value>().unwrap());
        let problems: Vec<_> = lines.filter(|line| line["severity"] == "error").collect();
        assert_eq!(output.code == 0, problems.is_empty(), "{}{}\n{}", output.out, output.err, self.text);
        assert!(problems.len() < MAX_PROBLEMS, "{}", output.out);
        let mut errors = Errors::new();
        for problem in problems {
            let text = |key: &str| problem[key].as_str().unwrap_or_default().to_owned();
            // The operator has yet to enter the secrets and to pin the downloads.
            if text("code") == "HAC-E063" || text("help").starts_with("run `hacluster pin`") {
                continue;
            }
            // An error in a built-in playbook or template is a fault, and gives the operator no reason.
            let is_reason = problem["locations"][0]["file"] == "cluster.toml";
            errors.insert(
                if is_reason { text("code") } else { super::refusals::FAULT.to_owned() },
                text("message"),
            );
        }
        errors
    }
}

fn by_code(problems: Vec<Problem>) -> Errors {
    let errors = problems.into_iter().filter(|problem| problem.severity == Severity::Error);
    errors
        .inspect(|problem| assert!(problem.help.is_some(), "this refusal has no hint: {problem}"))
        .map(|problem| (problem.code.to_owned(), problem.message))
        .collect()
}

/// Returns the inventory of a second region, with other names and addresses and the opposite role.
fn other_region(text: &str) -> String {
    let (from, to) = if text.contains("initial_role = \"primary\"") {
        ("primary", "standby")
    } else {
        ("standby", "primary")
    };
    text.replace("east", "west")
        .replace("100.64.", "100.65.")
        .replace("198.51.100.", "198.18.100.")
        .replace(&format!("initial_role = \"{from}\""), &format!("initial_role = \"{to}\""))
}
