//! Brings a built image to a node, just before the step that loads it, and the origin of a release before that release.
//!
//! Builds are not reproducible, so an image is built only if no reachable node has it. The archives pass through this
//! machine, because nodes cannot log in to each other.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures_util::future::{BoxFuture, join_all};
use tokio::sync::Mutex;

use super::engine::{Engine, StoredImage};
use crate::base::printed_command::HACLUSTER;
use crate::base::shell::quote;
use crate::component::app::operations::Application;
use crate::exec::{Delivery, Event, EventSink, Provenance, upload_file};
use crate::inventory::product::app::DockerApp;
use crate::playbook::expand::Resource;
use crate::project::build::Build;
use crate::project::state_dir::inventory_state_dir;
use crate::transport::Connection;
use crate::workspace::Workspace;

type Links = BTreeMap<String, Arc<Connection>>;

#[derive(Debug)]
pub(crate) struct ImageDelivery {
    builds: Vec<Build>,
    inventory: PathBuf,
    /// The image of each application.
    images: BTreeMap<String, String>,
    /// The nodes that run an application or build one.
    holders: BTreeSet<String>,
    /// The nodes on which releases remove old images.
    app_nodes: BTreeSet<(String, String)>,
    /// The local directory of this run's archives.
    directory: PathBuf,
    progress: Mutex<Progress>,
}

#[derive(Debug, Default)]
struct Progress {
    /// The origin of each image and architecture, or the reason why there is none.
    origins: BTreeMap<(String, String), Result<StoredImage, String>>,
    archives: BTreeSet<PathBuf>,
    /// The pairs of node and image that are uploaded.
    uploaded: BTreeSet<(String, String)>,
}

impl Delivery for ImageDelivery {
    fn deliver<'a>(
        &'a self,
        resource: &'a Resource,
        host: &'a str,
        links: Links,
        sink: &'a dyn EventSink,
    ) -> BoxFuture<'a, Result<(), String>> {
        let app = resource.scope().and_then(|scope| scope.strip_prefix("app-")).unwrap_or_default();
        // Messages name the first application with the image, and not one of its processes.
        let own = self.builds.iter().find(|build| build.app == app);
        let build = own.and_then(|own| {
            self.builds.iter().find(|one| (&one.image, &one.builder) == (&own.image, &own.builder))
        });
        let is_load = resource.is_step("app-docker", "built-image");
        let is_recorded =
            resource.is_step("app-docker", "release") || resource.is_step("app-docker", "migration");
        Box::pin(async move {
            match build {
                Some(build) if is_load => self.send(build, host, &links, sink).await,
                _ if is_recorded => self.send_origin(app, build, host, &links).await,
                _ => Ok(()),
            }
        })
    }
}

impl ImageDelivery {
    pub(crate) fn new(workspace: &Workspace) -> Self {
        let (mut app_nodes, mut images) = (BTreeSet::new(), BTreeMap::new());
        for app in DockerApp::standalone(&workspace.inventory) {
            images.insert(app.name().to_owned(), app.table.text("image").to_owned());
            let nodes = workspace.hosts.iter().filter(|host| app.runs_on(host));
            app_nodes.extend(nodes.map(|host| (host.name.clone(), app.table.text("image").to_owned())));
        }
        Self {
            builds: workspace.builds.clone(),
            inventory: workspace.file.clone(),
            images,
            holders: workspace.names_with_role("docker").into_iter().map(str::to_owned).collect(),
            app_nodes,
            directory: inventory_state_dir(&workspace.file).join(format!("images-{}", std::process::id())),
            progress: Mutex::default(),
        }
    }

    /// Brings `image`, or the image of the current source, to `host` outside a release. Returns its name, or `None` if
    /// the application has no build.
    pub(crate) async fn send_for_check(
        mut self,
        app: &Application<'_>,
        image: Option<&str>,
        host: &str,
        links: &Links,
        sink: &dyn EventSink,
    ) -> Result<Option<String>, String> {
        let Some(mut build) = self.builds.iter().find(|build| build.app == app.name()).cloned() else {
            return Ok(None);
        };
        let current = build.source.as_ref().map_or(&*build.image, |(_, current)| current);
        build.image = image.unwrap_or(current).to_owned();
        self.app_nodes.extend(app.nodes.iter().map(|node| ((*node).to_owned(), build.image.clone())));
        self.send(&build, host, links, sink).await.map(|()| Some(build.image))
    }

    /// Stores the operator and the commit for the node's record of the release. The node knows the commit of an earlier build.
    async fn send_origin(
        &self,
        app: &str,
        build: Option<&Build>,
        host: &str,
        links: &Links,
    ) -> Result<(), String> {
        let Some((link, image)) = links.get(host).zip(self.images.get(app)) else { return Ok(()) };
        let origin = match build.map(|build| &build.source) {
            Some(Ok((source, current))) if current == image => {
                Provenance::of_paths(&source.directory, &[".".into()])
            }
            Some(_) => Provenance { user: Provenance::operator(), ..Provenance::default() },
            None => Provenance::detect(&self.inventory),
        };
        let record = quote(&serde_json::json!({ "image": image, "origin": origin }).to_string());
        let script = format!(
            "umask 077; d=/var/lib/hacluster-apps/{app}; mkdir -p $d && printf %s {record} >$d/origin.new && sync $d/origin.new && mv $d/origin.new $d/origin.json"
        );
        link.run_checked(&script, Duration::from_mins(1)).await.map(drop)
    }

    async fn send(
        &self,
        build: &Build,
        host: &str,
        links: &Links,
        sink: &dyn EventSink,
    ) -> Result<(), String> {
        let report = |what: String| sink.event(Event::Progress { host: host.to_owned(), what });
        let link = links.get(host).ok_or_else(|| format!("{host} is no longer connected"))?;
        let (image, key) = (&build.image, (host.to_owned(), build.image.clone()));
        let (architecture, present) = node(host, link).inventory().await?;
        let mut progress = self.progress.lock().await;
        let origin = self.origin(build, &architecture, links, &mut progress, host, sink).await?;
        let started = Instant::now();
        if origin.engine.location() == host || progress.uploaded.contains(&key) {
            return Ok(());
        }
        let (shared, tag) = (origin.shared_layers(&present), image.rsplit(':').next().unwrap_or_default());
        let archive = self.file(&format!("{tag}-{architecture}-{shared}.tar.gz"))?;
        if !progress.archives.contains(&archive) {
            report(format!("exporting {image} from {}", origin.engine.location()));
            origin.export(shared, &archive).await.map_err(|why| format!("cannot export {image}: {why}"))?;
            progress.archives.insert(archive.clone());
        }
        drop(progress);
        let name = format!("image-{tag}.tar.gz");
        upload_file(link, &archive, &name, |sent| report(format!("uploading {image}, {sent}"))).await?;
        self.progress.lock().await.uploaded.insert(key);
        let (total, size) =
            (origin.layers.len(), fs::metadata(&archive).map_or(0, |file| file.len()).div_ceil(1024));
        let from = origin.engine.location();
        let text = format!(
            "Sent {} of {total} layers of {image} from {from} to {host} ({size} KiB).",
            total - shared
        );
        sink.event(Event::Note { text });
        sink.event(phase(build, "transfer", host, started));
        Ok(())
    }

    async fn origin(
        &self,
        build: &Build,
        architecture: &str,
        links: &Links,
        progress: &mut Progress,
        host: &str,
        sink: &dyn EventSink,
    ) -> Result<StoredImage, String> {
        let key = (build.image.clone(), architecture.to_owned());
        if let Some(known) = progress.origins.get(&key) {
            return known.clone();
        }
        let origin = self.find_or_build(build, architecture, links, host, sink).await;
        // An engine has one image per tag, so this one has replaced its build for another architecture.
        let is_replaced = |other: &StoredImage| {
            origin.as_ref().is_ok_and(|new| new.engine.location() == other.engine.location())
        };
        progress
            .origins
            .retain(|(image, _), other| *image != build.image || !other.as_ref().is_ok_and(is_replaced));
        progress.origins.insert(key, origin.clone());
        origin
    }

    async fn find_or_build(
        &self,
        build: &Build,
        architecture: &str,
        links: &Links,
        host: &str,
        sink: &dyn EventSink,
    ) -> Result<StoredImage, String> {
        let Build { app, image, .. } = build;
        let nodes = links.iter().filter(|(name, _)| self.holders.contains(*name));
        let nodes: Vec<Engine> = nodes.map(|(name, link)| node(name, link)).collect();
        let copies = join_all(nodes.iter().map(|engine| engine.find(image))).await;
        if let Some(copy) = copies.into_iter().flatten().find(|copy| copy.architecture == architecture) {
            return Ok(copy);
        }
        let (context, _) = build.source.as_ref().ok().filter(|(_, current)| current == image).ok_or_else(|| {
            format!("no reachable node has {image}; `{HACLUSTER} app deploy {app}` builds the current source instead")
        })?;
        let engine = match &build.builder {
            Some(name) => node(
                name,
                links.get(name).ok_or_else(|| format!("{name}, which builds {app}, is unreachable"))?,
            ),
            None => Engine::local().await?,
        };
        engine.wait_until_running().await?;
        let (what, started) = (format!("building {image} on {}", engine.location()), Instant::now());
        sink.event(Event::Progress { host: host.to_owned(), what });
        let (archive, files) = (self.file("context.tar")?, context.clone());
        let path = archive.clone();
        let tag =
            tokio::task::spawn_blocking(move || files.write_archive(&path).and_then(|()| files.tag())).await;
        if !image.ends_with(&tag.map_err(|error| error.to_string())??) {
            return Err(format!("the source of {app} has changed since the plan; run the command again"));
        }
        let failed = |why| {
            format!("{why}\nthe build of {app} on {} failed, so nothing was released", engine.location())
        };
        engine.build(image, architecture, context, &archive).await.map_err(failed)?;
        sink.event(phase(build, "build", engine.location(), started));
        self.check_build(build, architecture, &engine).await
    }

    /// Returns the new image if it fits the nodes, and removes the builder's earlier ones.
    async fn check_build(
        &self,
        build: &Build,
        architecture: &str,
        engine: &Engine,
    ) -> Result<StoredImage, String> {
        let Build { app, image, .. } = build;
        let stored = engine.find(image).await.ok_or_else(|| format!("the build of {app} stored no image"))?;
        if stored.architecture != architecture {
            engine.remove(image).await?;
            return Err(format!(
                "the image of {app} is for {}, but the node runs {architecture}; use a base image for that architecture, without --platform in FROM",
                stored.architecture
            ));
        }
        if !self.app_nodes.contains(&(engine.location().to_owned(), image.clone())) {
            let kept: Vec<&str> = self.builds.iter().map(|build| &*build.image).collect();
            engine.prune(image, &kept).await?;
        }
        Ok(stored)
    }

    fn file(&self, name: &str) -> Result<PathBuf, String> {
        let created = fs::DirBuilder::new().recursive(true).mode(0o700).create(&self.directory);
        created.map_err(|error| format!("cannot create {}: {error}", self.directory.display()))?;
        Ok(self.directory.join(name))
    }
}

impl Drop for ImageDelivery {
    fn drop(&mut self) {
        // The directory exists only if an image was sent.
        let _ = fs::remove_dir_all(&self.directory);
    }
}

fn phase(build: &Build, phase: &'static str, host: &str, started: Instant) -> Event {
    let millis = started.elapsed().as_millis().try_into().unwrap_or(u64::MAX);
    Event::Phase { subject: build.app.clone(), phase, host: host.to_owned(), millis }
}

fn node(name: &str, link: &Arc<Connection>) -> Engine {
    Engine::Node { name: name.to_owned(), link: Arc::clone(link) }
}
