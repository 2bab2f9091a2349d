//! Drill in which `hacluster bundle` pulls an image from a registry for hosts that cannot reach
//! one.

use crate::artifacts::{self, Program};
use crate::command::{Result, Running, ensure, wait_for};
use crate::kubernetes;
use crate::lab::seconds;
use crate::runner::{Drill, Tier};
use crate::stage::{Ground, Stage};

pub const DRILLS: &[Drill] = &[Drill {
    name: "k3s-bundled",
    cases: &[],
    tier: Tier::Artifacts,
    ground: Ground::Carriers,
    disturbs: true,
    expected: "an image comes from a registry to hosts that reach none, once",
    run: bundled,
}];

const IMAGE: &str = "docker.io/library/busybox:1.36";
const REGISTRY: &str = "127.0.0.1:5000";
/// A `registries.conf` that redirects the control machine's `docker.io` pulls to the local
/// registry.
const INSTEAD: &str = r#"unqualified-search-registries = []
[[registry]]
prefix   = "docker.io"
location = "127.0.0.1:5000"
insecure = true
"#;
const KEPT: &str = r#"
[[step]]
name   = "image on every node"
images = { name = "web", list = ["docker.io/library/busybox:1.36"] }
"#;

/// Starts Debian's `docker-registry` and pushes the image to it.
fn registry(stage: &Stage) -> Result<Running> {
    let settings = format!(
        "version: 0.1\nstorage: {{filesystem: {{rootdirectory: {}}}}}\nhttp: {{addr: '{REGISTRY}'}}\n",
        stage.folder.path("registry").display()
    );
    let settings = stage.folder.write("registry.yml", &settings)?;
    let serve = ["docker-registry", "serve", &settings.to_string_lossy()];
    let running = stage.lab.inside(seconds(3600), &serve).start()?;
    let image = artifacts::folder().unwrap_or_default().join(Program::image(IMAGE)?.file);
    let (from, to) =
        (format!("docker-archive:{}", image.display()), format!("docker://{REGISTRY}/library/busybox:1.36"));
    let push = ["skopeo", "copy", "--quiet", "--dest-tls-verify=false", &from, &to];
    wait_for("the registry has it", seconds(60), seconds(1), || {
        stage.lab.inside(seconds(60), &push).run()?.ok().map(drop)
    })?;
    Ok(running)
}

fn bundled(stage: &mut Stage) -> Result<String> {
    let _registry = registry(stage)?;
    let folder = stage.folder.path("home/.config/containers");
    std::fs::create_dir_all(&folder).map_err(|e| e.to_string())?;
    stage.folder.write("home/.config/containers/registries.conf", INSTEAD)?;
    let servers = Program::all("k3s")?;
    kubernetes::playbook(stage, &servers, &[])?;
    stage.folder.write("playbooks/web.toml", &format!("{}{KEPT}", include_str!("k3s_web.toml")))?;
    super::k3s::inventory(stage, &servers[0].version)?;
    let fetched = stage.expect(0, &["bundle", "--arch", "x86_64"])?;
    let line = format!("fetched  {IMAGE} for x86_64");
    ensure!(fetched.stdout.contains(&line), "{}", fetched.describe());
    let again = stage.expect(0, &["bundle", "--arch", "x86_64"])?;
    ensure!(!again.stdout.contains("fetched"), "it was there: {}", again.describe());
    let applied = stage.expect(0, &["apply", "--auto-approve"])?;
    stage.expect_converged()?;
    let well = super::k3s::well(stage)?;
    let applied = applied.took.as_secs_f64();
    Ok(format!("applied in {applied:.0} s, all pods answer {well:.0} s later"))
}
