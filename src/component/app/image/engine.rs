//! Docker or Podman, on this machine or on a node.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::Write as _;
use std::path::Path;
use std::process::Stdio;
use std::sync::Arc;
use std::time::Duration;

use serde::Deserialize;
use tokio::process::Command;

use crate::base::shell::{quote, words};
use crate::exec::{Deadline, upload_file};
use crate::facts::HOST_STATE_DIR;
use crate::project::build::BuildContext;
use crate::transport::Connection;

const FUNCTIONS: &str = include_str!("engine.sh");
/// The time limit for a build or for the transfer of an image.
const TIMEOUT: Duration = Duration::from_hours(1);
/// The time in which a first apply must have installed Docker on the node that builds.
const START_TIMEOUT: Duration = Duration::from_mins(10);

#[derive(Debug, Clone)]
pub(super) enum Engine {
    Local { program: &'static str },
    Node { name: String, link: Arc<Connection> },
}

/// An image as one engine has it.
#[derive(Debug, Clone)]
pub(super) struct StoredImage {
    pub(super) engine: Engine,
    pub(super) name: String,
    pub(super) architecture: String,
    /// The digests of the uncompressed layers, lowest first.
    pub(super) layers: Vec<String>,
}

/// An entry of `manifest.json` in a saved image.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Manifest {
    config: String,
    layers: Vec<String>,
}

impl Engine {
    /// Returns the first engine of this machine that responds.
    pub(super) async fn local() -> Result<Self, String> {
        let mut why = "neither Docker nor Podman is installed".to_owned();
        for program in ["docker", "podman"] {
            let engine = Self::Local { program };
            match engine.run(r#"command -v "$ENGINE" && "$ENGINE" version >/dev/null"#).await {
                Ok(_) => return Ok(engine),
                Err(error) if !error.is_empty() => why = error,
                Err(_) => {}
            }
        }
        Err(format!("cannot build on this machine: {why}. To build on a node, set `build_on` in [[app]]"))
    }

    pub(super) fn location(&self) -> &str {
        match self {
            Self::Local { .. } => "this machine",
            Self::Node { name, .. } => name,
        }
    }

    pub(super) async fn wait_until_running(&self) -> Result<(), String> {
        let deadline = Deadline::after(START_TIMEOUT).with_interval(Duration::from_secs(2));
        while let Err(why) = self.run(r#""$ENGINE" version"#).await {
            if !deadline.pause().await {
                return Err(format!("Docker does not run on {}: {why}", self.location()));
            }
        }
        Ok(())
    }

    pub(super) async fn find(&self, image: &str) -> Option<StoredImage> {
        let output = self.run(&format!("hac_inspect {}", quote(image))).await.ok()?;
        let mut words = output.split_whitespace().map(str::to_owned);
        Some(StoredImage {
            engine: self.clone(),
            name: image.to_owned(),
            architecture: words.next()?,
            layers: words.collect(),
        })
    }

    /// Returns the engine's architecture, and the layers of each of its images.
    pub(super) async fn inventory(&self) -> Result<(String, Vec<Vec<String>>), String> {
        let output = self.run("hac_inventory").await?;
        let (architecture, images) = output.split_once('\n').unwrap_or((&output, ""));
        let layers = images.lines().map(|line| line.split_whitespace().map(str::to_owned).collect());
        Ok((architecture.to_owned(), layers.collect()))
    }

    /// Builds `image` from `archive`, which holds the files of `context`.
    pub(super) async fn build(
        &self,
        image: &str,
        architecture: &str,
        context: &BuildContext,
        archive: &Path,
    ) -> Result<(), String> {
        let path = match self {
            Self::Local { .. } => archive.to_string_lossy().into_owned(),
            Self::Node { link, .. } => {
                upload_file(link, archive, "build-context.tar", drop).await?;
                format!("{HOST_STATE_DIR}/downloads/build-context.tar")
            }
        };
        let platform = format!("linux/{architecture}");
        let options = [&*path, "--tag", image, "--platform", &platform, "--file", &context.dockerfile];
        let arguments = context.arguments.iter().flat_map(|argument| ["--build-arg", argument]);
        let mut script = format!("hac_build {}", words(options.into_iter().chain(arguments)));
        if matches!(self, Self::Node { .. }) {
            script.push_str(" && hac_expire_cache");
        }
        self.run(&script).await.map(drop)
    }

    pub(super) async fn remove(&self, image: &str) -> Result<(), String> {
        self.run(&format!(r#""$ENGINE" image rm {}"#, quote(image))).await.map(drop)
    }

    /// Removes the earlier builds of `image`, except for those in `kept`.
    pub(super) async fn prune(&self, image: &str, kept: &[&str]) -> Result<(), String> {
        let repository = image.rsplit_once(':').map_or(image, |(repository, _)| repository);
        self.run(&format!("hac_prune {} {}", quote(repository), words(kept.iter().copied()))).await.map(drop)
    }

    async fn run(&self, script: &str) -> Result<String, String> {
        match self {
            Self::Local { program } => run_locally(program, script, Stdio::piped()).await,
            Self::Node { link, .. } => {
                let output = link.run(&with_functions("docker", script), TIMEOUT, None).await;
                let output = output.map_err(|error| error.to_string())?;
                if output.success() {
                    Ok(output.stdout_text().into_owned())
                } else {
                    Err(output.stderr_text().trim().to_owned())
                }
            }
        }
    }

    /// Writes the output of a script to `path`.
    async fn run_into(&self, script: &str, path: &Path) -> Result<(), String> {
        let write_error = |error| format!("cannot write {}: {error}", path.display());
        let mut file = File::create(path).map_err(write_error)?;
        match self {
            Self::Local { program } => run_locally(program, script, file.into()).await.map(drop),
            Self::Node { link, .. } => {
                let mut written = Ok(());
                let mut write = |bytes: &[u8]| {
                    if written.is_ok() {
                        written = file.write_all(bytes);
                    }
                };
                let output = link.stream(&with_functions("docker", script), TIMEOUT, &mut write).await;
                output.map_err(|error| error.to_string())?.into_result()?;
                written.map_err(write_error)
            }
        }
    }
}

impl StoredImage {
    /// Returns the number of layers that this image has in common with one of `others`, counted from the lowest.
    pub(super) fn shared_layers(&self, others: &[Vec<String>]) -> usize {
        let shared = |other: &Vec<String>| {
            self.layers.iter().zip(other).take_while(|(own, other)| own == other).count()
        };
        others.iter().map(shared).max().unwrap_or_default()
    }

    /// Writes an archive for `docker load` without the lowest `shared` layers, which Docker then does not read.
    pub(super) async fn export(&self, shared: usize, file: &Path) -> Result<(), String> {
        let (present, missing) = self.layers.split_at(shared);
        let omitted = present.iter().filter(|layer| !missing.contains(layer));
        let omitted: Vec<_> =
            omitted.map(|layer| format!("--exclude=*{}*", layer.trim_start_matches("sha256:"))).collect();
        let arguments = words([&self.name].into_iter().chain(&omitted).map(String::as_str));
        let output = self.engine.run(&format!("hac_unpack {arguments}")).await?;
        let (directory, manifest) = output.split_once('\n').unwrap_or_default();
        let [Manifest { config, layers }] = serde_json::from_str(manifest)
            .map_err(|error| format!("the saved image has no valid manifest: {error}"))?;
        let files: BTreeSet<&str> = layers.iter().skip(shared).chain([&config]).map(String::as_str).collect();
        self.engine
            .run_into(&format!("hac_pack {} manifest.json {}", quote(directory), words(files)), file)
            .await
    }
}

fn with_functions(program: &str, script: &str) -> String {
    format!("ENGINE={program}\n{FUNCTIONS}\n{script}")
}

async fn run_locally(program: &str, script: &str, stdout: Stdio) -> Result<String, String> {
    let mut command = Command::new("sh");
    command
        .args(["-c", &with_functions(program, script)])
        .stdin(Stdio::null())
        .stdout(stdout)
        .stderr(Stdio::piped());
    let child = command.kill_on_drop(true).spawn().map_err(|error| format!("cannot run sh: {error}"))?;
    let output = tokio::time::timeout(TIMEOUT, child.wait_with_output()).await;
    let output = output.map_err(|_| format!("{program} did not finish within an hour"))?;
    let output = output.map_err(|error| format!("cannot run {program}: {error}"))?;
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    if output.status.success() {
        Ok(text(&output.stdout))
    } else {
        Err(text(&output.stderr).trim().to_owned())
    }
}
