//! Finds tags that have moved in their registry, or that name different builds on the nodes.
//!
//! A moved tag is never released by itself. `hacluster app deploy` writes its new digest into the inventory.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::json;

use crate::base::node_package;
use crate::base::printed_command::HACLUSTER;
use crate::exec::probe_all;
use crate::facts::services::docker::has_image_task;
use crate::facts::task::Task;
use crate::facts::{Facts, Needs};
use crate::inventory::Host;
use crate::inventory::product::app::DockerApp;
use crate::plan::ObservedState;
use crate::secrets::secret::Secret;
use crate::transport::Prober;
use crate::workspace::Workspace;

const DIGEST_PREFIX: &str = "sha256:";
const SHORT_DIGEST_LENGTH: usize = 19;

/// The builds that the nodes have under one tag.
#[derive(Debug, Default)]
pub(crate) struct TagState {
    /// The registry's digests of those builds, each with a node that has it.
    pub(crate) digests: Vec<(String, String)>,
    /// The nodes, by architecture and image ID.
    builds: BTreeMap<(String, String), BTreeSet<String>>,
}

impl TagState {
    pub(crate) fn read(app: &DockerApp<'_>, hosts: &[Host], facts: &BTreeMap<String, Facts>) -> Self {
        let (mut state, image) = (Self::default(), tagged(app.table.text("image")));
        for host in hosts.iter().filter(|host| app.runs_on(host)) {
            let Some(facts) = facts.get(&host.name) else { continue };
            for build in facts.services.images.iter().flatten().filter(|build| build.has_tag(image)) {
                state
                    .digests
                    .extend(build.digests(image).map(|digest| (digest.to_owned(), host.name.clone())));
                let key = (facts.identity.arch.clone(), build.id.clone());
                state.builds.entry(key).or_default().insert(host.name.clone());
            }
        }
        state
    }

    pub(crate) fn has_different_builds(&self) -> bool {
        self.builds.len()
            > self.builds.keys().map(|(architecture, _)| architecture).collect::<BTreeSet<_>>().len()
    }

    pub(crate) fn has(&self, digest: &str) -> bool {
        self.digests.iter().any(|(own, _)| own == digest)
    }
}

/// Returns an image without its digest.
pub(crate) fn tagged(image: &str) -> &str {
    image.split('@').next().unwrap_or(image)
}

fn is_digest(text: &str) -> bool {
    text.strip_prefix(DIGEST_PREFIX)
        .is_some_and(|hex| hex.len() == 64 && hex.bytes().all(|c| c.is_ascii_hexdigit()))
}

/// Lists the images, and looks each tag up from the first node of its application, if that node has the image.
pub(crate) fn add_needs(workspace: &Workspace, needs: &mut BTreeMap<String, Needs>) {
    for app in DockerApp::standalone(&workspace.inventory) {
        let image = app.table.text("image");
        for (index, host) in workspace.hosts.iter().filter(|host| app.runs_on(host)).enumerate() {
            let needs = needs.entry(host.name.clone()).or_default();
            needs.services.images = true;
            if index == 0 && !app.is_built() {
                let query = add_query(workspace, &app, needs);
                needs.add_task(
                    query.clone(),
                    has_image_task(image).without_output().and(&Task::shell(&query)),
                );
            }
        }
    }
}

fn query_of(app: &DockerApp<'_>) -> String {
    node_package::query("app.resolve_tag", [tagged(app.table.text("image"))])
}

fn add_query(workspace: &Workspace, app: &DockerApp<'_>, needs: &mut Needs) -> String {
    let name = app.table.text("registry_password").trim_start_matches("secret://");
    let password = workspace.secrets.as_ref().and_then(|secrets| secrets.get(name));
    let login = password.map_or_else(
        || json!({}),
        |password| json!({ "username": app.table.text("registry_username"), "password": password.expose() }),
    );
    let input = json!({ "login": login, "proxy": workspace.inventory.network.proxy });
    needs.add_query_with_input(query_of(app), Secret::new(input.to_string()));
    query_of(app)
}

/// Returns the digest that the application's tag has in its registry. Unless `facts` have it, `host` looks it up.
pub(crate) async fn resolve(
    workspace: &Workspace,
    app: &DockerApp<'_>,
    facts: &BTreeMap<String, Facts>,
    host: &str,
    probers: &BTreeMap<String, Prober>,
) -> Result<String, String> {
    let response = |facts: &BTreeMap<String, Facts>| {
        facts
            .values()
            .find_map(|facts| Some(facts.query_outputs.get(&query_of(app))?.present()?.trim().to_owned()))
    };
    let mut output = response(facts);
    if output.is_none() {
        let mut needs = Needs::default();
        add_query(workspace, app, &mut needs);
        output = response(&probe_all(probers, &needs.on(&[host]), &()).await.ok);
    }
    let output = output.unwrap_or_else(|| "the query failed".to_owned());
    if is_digest(&output) { Ok(output) } else { Err(output) }
}

/// Returns the plan's warnings about tags.
pub(crate) async fn warnings(
    workspace: &Workspace,
    observed: &ObservedState,
    probers: &BTreeMap<String, Prober>,
) -> Vec<String> {
    let mut apps = DockerApp::standalone(&workspace.inventory);
    let mut seen = BTreeSet::new();
    apps.retain(|app| !workspace.is_destroying && seen.insert(app.table.text("image")));
    let states: Vec<TagState> =
        apps.iter().map(|app| TagState::read(app, &workspace.hosts, &observed.facts)).collect();
    let checks =
        apps.iter().zip(&states).map(|(app, state)| warning(workspace, app, state, observed, probers));
    futures_util::future::join_all(checks).await.into_iter().flatten().collect()
}

async fn warning(
    workspace: &Workspace,
    app: &DockerApp<'_>,
    state: &TagState,
    observed: &ObservedState,
    probers: &BTreeMap<String, Prober>,
) -> Option<String> {
    let (name, image) = (app.name(), app.table.text("image"));
    let (tag, pinned) = image.split_once('@').map_or((image, None), |(tag, digest)| (tag, Some(digest)));
    let deploy = format!("`{HACLUSTER} app deploy {name}`");
    if pinned.is_none() && state.has_different_builds() {
        let fix = if app.is_built() { "The next change of the source".to_owned() } else { deploy };
        return Some(format!(
            "Warning: the nodes have different builds of {image}. {fix} releases one build on all of them"
        ));
    }
    let runs_app = |host: &&String| workspace.hosts.iter().any(|one| one.name == **host && app.runs_on(one));
    let host = match pinned {
        Some(_) if tag.rsplit('/').next()?.contains(':') => probers.keys().find(runs_app)?,
        Some(_) => return None,
        None => &state.digests.first().filter(|_| !app.is_built())?.1,
    };
    match resolve(workspace, app, &observed.facts, host, probers).await {
        Ok(digest) if pinned.map_or_else(|| state.has(&digest), |pinned| pinned == digest) => None,
        Ok(digest) => Some(format!(
            "Warning: {tag} has moved to {} in its registry, but the nodes keep their build. {deploy} releases the new one",
            &digest[..SHORT_DIGEST_LENGTH]
        )),
        Err(why) => {
            Some(format!("Warning: {host} cannot check whether {tag} has moved in its registry: {why}"))
        }
    }
}
