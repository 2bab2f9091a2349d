//! Finds tags that have moved in their registry, and keeps the nodes on the build that they already run.
//!
//! A moved tag is never released by itself. `hacluster app deploy` writes its new digest into the inventory.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::json;

use crate::base::printed_command::HACLUSTER;
use crate::base::shell::quote;
use crate::exec::probe_all;
use crate::facts::{Facts, Needs};
use crate::inventory::Host;
use crate::inventory::product::app::DockerApp;
use crate::plan::ObservedState;
use crate::playbook::resource::Kind;
use crate::project::cluster::Cluster;
use crate::secrets::secret::Secret;
use crate::transport::Prober;
use crate::workspace::Workspace;

const LIST_IMAGES: &str = "docker image ls --digests --format '{{.Repository}}:{{.Tag}} {{.Digest}} {{.ID}}'";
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
        let (mut state, image) = (Self::default(), short_name(tagged(app.table.text("image"))));
        for host in hosts.iter().filter(|host| app.runs_on(host)) {
            let Some(facts) = facts.get(&host.name) else { continue };
            let list = facts.query_outputs.get(LIST_IMAGES).and_then(|list| list.present());
            for line in list.into_iter().flat_map(|list| list.lines()) {
                let [name, digest, id] = line.split(' ').collect::<Vec<_>>()[..] else { continue };
                if name != image {
                    continue;
                }
                state.digests.extend(is_digest(digest).then(|| (digest.to_owned(), host.name.clone())));
                let key = (facts.identity.arch.clone(), id.to_owned());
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

/// Returns the name under which Docker lists an image.
fn short_name(image: &str) -> &str {
    let image = image.strip_prefix("docker.io/").unwrap_or(image);
    image.strip_prefix("library/").filter(|name| !name.contains('/')).unwrap_or(image)
}

fn is_digest(text: &str) -> bool {
    text.strip_prefix(DIGEST_PREFIX)
        .is_some_and(|hex| hex.len() == 64 && hex.bytes().all(|c| c.is_ascii_hexdigit()))
}

pub(crate) fn add_needs(cluster: &Cluster, needs: &mut BTreeMap<String, Needs>) {
    let apps = DockerApp::standalone(&cluster.inventory);
    for host in cluster.hosts.iter().filter(|host| apps.iter().any(|app| app.runs_on(host))) {
        needs.entry(host.name.clone()).or_default().queries.insert(LIST_IMAGES.to_owned());
    }
}

/// Returns the digest that the application's tag has in its registry, as `host` sees it.
pub(crate) async fn resolve(
    workspace: &Workspace,
    app: &DockerApp<'_>,
    host: &str,
    probers: &BTreeMap<String, Prober>,
) -> Result<String, String> {
    let name = app.table.text("registry_password").trim_start_matches("secret://");
    let password = workspace.secrets.as_ref().and_then(|secrets| secrets.get(name));
    let login = password.map_or_else(
        || json!({}),
        |password| json!({ "username": app.table.text("registry_username"), "password": password.expose() }),
    );
    let input = json!({ "image": tagged(app.table.text("image")), "login": login, "proxy": workspace.inventory.network.proxy });
    let (query, mut needs) =
        (format!("python3 -c {}", quote(include_str!("resolve_tag.py"))), Needs::default());
    needs.add_query_with_input(query.clone(), Secret::new(input.to_string()));
    let probed = probe_all(probers, &needs.on(&[host]), &()).await;
    let output = probed.ok.get(host).and_then(|facts| facts.query_outputs.get(&query)?.present());
    let output = output.map_or("the query failed", |output| output.trim());
    if is_digest(output) { Ok(output.to_owned()) } else { Err(output.to_owned()) }
}

/// Makes the nodes that lack an image pull the build that the others have, and returns the plan's warnings.
pub(crate) async fn examine(
    workspace: &mut Workspace,
    observed: &ObservedState,
    probers: &BTreeMap<String, Prober>,
) -> Vec<String> {
    let mut apps = DockerApp::standalone(&workspace.inventory);
    let mut seen = BTreeSet::new();
    apps.retain(|app| !workspace.is_destroying && seen.insert(app.table.text("image")));
    let states: Vec<TagState> =
        apps.iter().map(|app| TagState::read(app, &workspace.hosts, &observed.facts)).collect();
    let checks = apps.iter().zip(&states).map(|(app, state)| warning(workspace, app, state, probers));
    let warnings = futures_util::future::join_all(checks).await.into_iter().flatten().collect();
    let peer_digest = |(app, state): (&DockerApp<'_>, &TagState)| {
        let image = Some(app.table.text("image")).filter(|image| !image.contains('@'))?;
        Some((format!("pull {image} for "), state.digests.first()?.0.clone()))
    };
    let digests: Vec<(String, String)> = apps.iter().zip(&states).filter_map(peer_digest).collect();
    for resource in workspace.resources.iter_mut().filter(|resource| resource.playbook == "app-docker") {
        if let Kind::Command(command) = &mut resource.kind
            && let Some((_, digest)) = digests.iter().find(|(name, _)| command.name.starts_with(name))
        {
            command.run.insert_str(0, &format!("export PEER_DIGEST={digest}\n"));
        }
    }
    warnings
}

async fn warning(
    workspace: &Workspace,
    app: &DockerApp<'_>,
    state: &TagState,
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
    match resolve(workspace, app, host, probers).await {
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
