//! Derives from the templates which files hold which secrets, and reads the secrets back.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use super::extract::{candidates, placeholder};
use crate::facts::{Fact, Facts, Needs};
use crate::inventory::Host;
use crate::plan::ObservedState;
use crate::playbook::expand::Resource;
use crate::playbook::render::Renderer;
use crate::playbook::resource::{Kind, sha256};
use crate::report::error::{Failure, Reason};
use crate::secrets::CA_SECRET_NAME;
use crate::secrets::pki::split_bundle;
use crate::secrets::secret::Secret;
use crate::workspace::Workspace;

/// A file on a host, with the template output that it corresponds to.
struct Location<'w> {
    resource: &'w Resource,
    host: &'w str,
    path: &'w str,
    template: &'w str,
    /// The file's content with placeholders for secrets.
    pattern: String,
}

impl Location<'_> {
    fn holds(&self, name: &str) -> bool {
        self.pattern.contains(&placeholder(name))
    }

    fn content<'o>(&self, observed: &'o ObservedState) -> Option<&'o Fact<String>> {
        observed.facts.get(self.host)?.contents.get(self.path)
    }

    fn label(&self) -> String {
        format!("{}:{}", self.host, self.path)
    }
}

/// State shared with the templates' `secret` function.
#[derive(Default)]
struct Lookups {
    requested: BTreeSet<String>,
    /// A secret's name and the value to render instead of its placeholder.
    candidate: Option<(String, Secret)>,
}

/// One value of a secret and the files that hold it, as `host:path`.
pub(super) struct Sighting {
    pub(super) value: Secret,
    pub(super) files: Vec<String>,
}

pub(super) struct Survey<'w> {
    renderer: Renderer,
    lookups: Arc<Mutex<Lookups>>,
    locations: Vec<Location<'w>>,
    /// Secrets that hosts store as a password hash or SCRAM verifier.
    hashed: BTreeSet<String>,
}

fn lock(lookups: &Mutex<Lookups>) -> MutexGuard<'_, Lookups> {
    lookups.lock().unwrap_or_else(PoisonError::into_inner)
}

impl<'w> Survey<'w> {
    pub(super) fn new(workspace: &'w Workspace) -> Self {
        let lookups = Arc::new(Mutex::new(Lookups::default()));
        let shared = Arc::clone(&lookups);
        let renderer = workspace.renderer_with(None).with_secret_lookup(move |name| {
            let mut lookups = lock(&shared);
            lookups.requested.insert(name.to_owned());
            let candidate = lookups.candidate.as_ref().filter(|(tried, _)| tried == name);
            candidate.map_or_else(|| placeholder(name), |(_, value)| value.expose().to_owned())
        });
        let mut survey = Self { renderer, lookups, locations: Vec::new(), hashed: BTreeSet::new() };
        for resource in &workspace.resources {
            survey.hashed.extend(resource.kind.manage().generated_secret_name().map(str::to_owned));
            for template in resource.kind.manage().templates() {
                survey.add(resource, template);
            }
        }
        survey
    }

    fn add(&mut self, resource: &'w Resource, template: &'w str) {
        // Skip a template that fails to render: its secrets are not recovered, and `plan` reports the error.
        let Ok(pattern) = resource.render(&self.renderer, template, &Facts::default()) else { return };
        let path = match &resource.kind {
            Kind::File(file) if !file.absent => &file.path,
            Kind::Block(block) => &block.path,
            _ => return,
        };
        let requested = lock(&self.lookups).requested.clone();
        let is_hashed = |name: &&String| pattern.contains(&sha256(&placeholder(name)));
        self.hashed.extend(requested.iter().filter(is_hashed).cloned());
        if requested.iter().any(|name| pattern.contains(&placeholder(name))) {
            let location =
                |host: &'w String| Location { resource, host, path, template, pattern: pattern.clone() };
            self.locations.extend(resource.hosts.iter().map(location));
        }
    }

    /// Returns the secrets that any template or resource uses.
    pub(super) fn used_names(&self) -> BTreeSet<String> {
        let requested = &lock(&self.lookups).requested;
        requested.union(&self.hashed).filter(|name| *name != CA_SECRET_NAME).cloned().collect()
    }

    pub(super) fn is_hashed(&self, name: &str) -> bool {
        self.hashed.contains(name)
    }

    pub(super) fn needs(&self, hosts: &[Host]) -> BTreeMap<String, Needs> {
        let mut needs: BTreeMap<String, Needs> =
            hosts.iter().map(|host| (host.name.clone(), Needs::default())).collect();
        for location in &self.locations {
            needs.entry(location.host.to_owned()).or_default().contents.insert(location.path.to_owned());
        }
        needs
    }

    /// Returns the distinct values of a secret, the most common first.
    pub(super) fn sightings(&self, name: &str, observed: &ObservedState) -> Vec<Sighting> {
        let mut sightings: Vec<Sighting> = Vec::new();
        for location in self.locations.iter().filter(|location| location.holds(name)) {
            let Some(value) = self.read(location, name, observed) else { continue };
            match sightings.iter_mut().find(|sighting| sighting.value == value) {
                Some(sighting) => sighting.files.push(location.label()),
                None => sightings.push(Sighting { value, files: vec![location.label()] }),
            }
        }
        sightings.sort_by_key(|sighting| std::cmp::Reverse(sighting.files.len()));
        sightings
    }

    fn read(&self, location: &Location<'_>, name: &str, observed: &ObservedState) -> Option<Secret> {
        let content = location.content(observed)?.present()?;
        let confirmed = candidates(&location.pattern, name, content).into_iter().find(|candidate| {
            lock(&self.lookups).candidate = Some((name.to_owned(), Secret::new(&candidate.value)));
            let rendered = location.resource.render(&self.renderer, location.template, &Facts::default());
            rendered.is_ok_and(|rendered| candidate.is_confirmed_by(&rendered))
        });
        confirmed.map(|candidate| Secret::new(candidate.value))
    }

    /// Returns the files that should hold a secret and could not be read, as `host:path`.
    pub(super) fn unread_files(&self, name: &str, observed: &ObservedState) -> Vec<String> {
        let is_unread = |location: &&Location<'_>| {
            location.holds(name) && matches!(location.content(observed), None | Some(Fact::Unreadable(_)))
        };
        self.locations.iter().filter(is_unread).map(Location::label).collect()
    }

    /// Returns the CA certificates that every host trusts. A CA that only some hosts trust has issued no
    /// certificate that is in use, so it must not be added to the other hosts.
    pub(super) fn common_authorities(&self, observed: &ObservedState) -> Result<Vec<String>, Failure> {
        let mut common: Option<Vec<String>> = None;
        let bundles =
            self.locations.iter().filter(|location| location.pattern.trim() == placeholder(CA_SECRET_NAME));
        for location in bundles {
            let content = location.content(observed).and_then(Fact::present);
            let own = content.map_or_default(|text| split_bundle(text));
            if own.is_empty() {
                continue;
            }
            let common = common.get_or_insert_with(|| own.clone());
            common.retain(|certificate| own.contains(certificate));
            if common.is_empty() {
                let message = format!(
                    "cannot recover secrets: {} shares no CA with the other CA files",
                    location.label()
                );
                return Err(Failure::new(Reason::SplitBrain, message).hint(
                    "compare /etc/hacluster/pki/ca.crt on all nodes, and check that they are one cluster",
                ));
            }
        }
        Ok(common.unwrap_or_default())
    }
}
