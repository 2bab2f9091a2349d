//! Drill in which `hacluster bundle` pulls an image from a registry for hosts that cannot reach
//! one.

use crate::artifacts::{self, Artifact};
use crate::command::{Result, RunningCommand, ensure, wait_for};
use crate::fixture::StartState;
use crate::kubernetes;
use crate::lab::seconds;
use crate::runner::Drill;
use crate::stage::Stage;
use crate::tier::Tier;

pub const DRILLS: &[Drill] = &[Drill {
    name: "k3s-bundled",
    cases: &[],
    tier: Tier::Artifacts,
    start_state: StartState::FreshWithContainers,
    modifies_hosts: true,
    expected: "an image comes from a registry to hosts that reach none, once",
    run: bundle_and_apply,
}];

const IMAGE: &str = "docker.io/library/busybox:1.36";
const REGISTRY: &str = "127.0.0.1:5000";
/// A `registries.conf` that redirects the control machine's `docker.io` pulls to the local
/// registry.
const REGISTRIES_CONF: &str = r#"unqualified-search-registries = []
[[registry]]
prefix   = "docker.io"
location = "127.0.0.1:5000"
insecure = true
"#;
const IMAGE_STEP: &str = r#"
[[step]]
name   = "image on every node"
images = { name = "web", list = ["docker.io/library/busybox:1.36"] }
"#;

/// Starts Debian's `docker-registry` and pushes the image to it.
fn start_registry(stage: &Stage) -> Result<RunningCommand> {
    let settings = format!(
        "version: 0.1\nstorage: {{filesystem: {{rootdirectory: {}}}}}\nhttp: {{addr: '{REGISTRY}'}}\n",
        stage.workdir.path("registry").display()
    );
    let settings = stage.workdir.write("registry.yml", &settings)?;
    let serve = ["docker-registry", "serve", &settings.to_string_lossy()];
    let running = stage.lab.in_network(seconds(3600), &serve).start()?;
    let image = artifacts::directory().unwrap_or_default().join(Artifact::image(IMAGE)?.file);
    let (from, to) =
        (format!("docker-archive:{}", image.display()), format!("docker://{REGISTRY}/library/busybox:1.36"));
    let push = ["skopeo", "copy", "--quiet", "--dest-tls-verify=false", &from, &to];
    wait_for("the registry has it", seconds(60), seconds(1), || {
        stage.lab.in_network(seconds(60), &push).run()?.ok().map(drop)
    })?;
    Ok(running)
}

fn bundle_and_apply(stage: &mut Stage) -> Result<String> {
    let _registry = start_registry(stage)?;
    let dir = stage.workdir.path("home/.config/containers");
    std::fs::create_dir_all(&dir).map_err(|e| e.to_string())?;
    stage.workdir.write("home/.config/containers/registries.conf", REGISTRIES_CONF)?;
    let servers = Artifact::all_named("k3s")?;
    kubernetes::write_playbook(stage, &servers, &[])?;
    stage.workdir.write("playbooks/web.toml", &format!("{}{IMAGE_STEP}", include_str!("k3s_web.toml")))?;
    super::k3s::write_k3s_inventory(stage, &servers[0].version)?;
    let fetched = stage.expect(0, &["bundle", "--arch", "x86_64"])?;
    let line = format!("fetched  {IMAGE} for x86_64");
    ensure!(fetched.stdout.contains(&line), "{}", fetched.describe());
    let again = stage.expect(0, &["bundle", "--arch", "x86_64"])?;
    ensure!(!again.stdout.contains("fetched"), "it was there: {}", again.describe());
    let applied = stage.expect(0, &["apply", "--auto-approve"])?;
    stage.expect_converged()?;
    let serving_secs = super::k3s::wait_until_serving(stage)?;
    let applied = applied.took.as_secs_f64();
    Ok(format!("applied in {applied:.0} s, all pods answer {serving_secs:.0} s later"))
}
