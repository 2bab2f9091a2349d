//! Tests of what an application receives on each runtime: variables, logins, volumes and process options.

use data_encoding::BASE64;
use hacluster::base::problem::Problem;
use hacluster::component::k3s::manifest::Manifest;
use hacluster::component::nomad::job::NomadJob;
use hacluster::inventory;
use hacluster::playbook::resource::Kind;
use serde_json::{Value as Json, json};

use super::Cluster;
use crate::cli::VALID_INVENTORY;

const DATABASES: &str = r#"
[pgbouncer]
[redis]
persistence = "cache"
[[postgres.user]]
name = "web"
[[postgres.database]]
name = "web"
owner = "web"
[[postgres.user]]
name = "wiki"
[[postgres.database]]
name = "wiki"
owner = "wiki"
"#;
const DOCKER: &str = "[docker]\n";
const NOMAD: &str = "[docker]\n[nomad]\nservers = ['node1']\n";
const KUBERNETES: &str =
    "[k3s]\n[metallb]\n[ingress]\ncertificate = 'self-signed'\nhostnames = ['www.example.org']\n";

fn text(runtime: &str, app: &str) -> String {
    let vip = if runtime == KUBERNETES { "[vip]\ningress = '192.168.15.100'" } else { "[vip]" };
    let base = VALID_INVENTORY.replace("[vip]", vip);
    format!("{base}{DATABASES}{runtime}[[app]]\nname = 'web'\nimage = 'a/b:1'\n{app}\n")
}

fn cluster(runtime: &str, app: &str) -> Cluster {
    let parsed = inventory::parse("cluster.toml", text(runtime, app).as_bytes());
    Cluster::from_inventory(parsed.unwrap_or_else(|problems| panic!("{problems}")))
}

/// Returns the codes of the errors and warnings about the applications.
fn codes(runtime: &str, app: &str) -> Vec<&'static str> {
    let text = text(runtime, app);
    let problems = inventory::parse("cluster.toml", text.as_bytes());
    let problems = problems.map_or_else(|problems| problems.0, |inventory| inventory.warnings().to_vec());
    let is_about_app = |problem: &&Problem| problem.location().span.start > text.find("[[app]]").unwrap();
    problems.iter().filter(is_about_app).map(|problem| problem.code).collect()
}

fn release(cluster: &Cluster) -> Json {
    serde_json::from_str(&cluster.file_text("node1/file:/etc/hacluster/apps/web.json")).unwrap()
}

fn objects(app: &str) -> String {
    let kind = cluster(KUBERNETES, app).resolved_kind("cluster/manifest:web", |_| ());
    kind.downcast::<Manifest>().unwrap().text.as_ref().unwrap().expose().to_owned()
}

#[test]
fn references_follow_the_choice_of_the_pool_and_a_migration_is_direct() {
    let app = r#"database = "web"
migrate = ["m"]
env.AT = "${hacluster.DATABASE_USER}@${hacluster.DATABASE_HOST}:${hacluster.DATABASE_PORT}"
env.DB_PASSWORD = "${hacluster.DATABASE_PASSWORD}"
env.KEY = "secret://postgres-wiki"
env.DSN = "x://u:${secret://postgres-wiki|url}@h""#;
    let pooled = cluster(DOCKER, &format!("{app}\npool = true"));
    let settings = release(&pooled);
    let hidden = |name| pooled.secrets.mask().redact(pooled.secrets.get(name).unwrap().expose());
    assert_eq!(settings["env"]["AT"], "web@192.168.15.200:6432");
    assert_eq!(settings["migration_env"]["AT"], "web@192.168.15.200:5432");
    assert_eq!(settings["env"]["DB_PASSWORD"], hidden("postgres-web"));
    assert_eq!(settings["env"]["KEY"], hidden("postgres-wiki"));
    assert_eq!(settings["env"]["DSN"], format!("x://u:{}@h", hidden("postgres-wiki")));
    let direct = release(&cluster(DOCKER, &format!("{app}\npool = false")));
    assert_eq!(direct["env"]["DATABASE_URL"], direct["env"]["DATABASE_DIRECT_URL"]);
    assert_eq!(release(&cluster(DOCKER, app))["env"]["AT"], "web@192.168.15.200:5432");
}

/// Returns the release of an application on Docker nodes, in a cluster with read pools and local endpoints.
fn release_with_read_pools(app: &str) -> Json {
    let text = text(DOCKER, &format!("database = 'web'\n{app}"))
        .replace("[pgbouncer]", "[haproxy]\nlocal = true\n[pgbouncer]\nread_pools = true");
    release(&Cluster::from_inventory(inventory::parse("cluster.toml", text.as_bytes()).unwrap()))
}

/// Returns the address, port and database of a URL.
fn endpoint(url: &Json) -> &str {
    url.as_str().unwrap().rsplit(['@', '?']).nth(1).unwrap()
}

#[test]
fn only_a_pooled_application_reads_through_the_pool() {
    let pooled = release_with_read_pools("pool = true\nmigrate = ['m']");
    assert_eq!(endpoint(&pooled["env"]["DATABASE_READ_URL"]), "192.168.15.200:6432/web_read");
    assert_eq!(endpoint(&pooled["migration_env"]["DATABASE_READ_URL"]), "192.168.15.101:5001/web");
    let direct = release_with_read_pools("pool = false");
    assert_eq!(endpoint(&direct["env"]["DATABASE_READ_URL"]), "192.168.15.101:5001/web");
}

#[test]
fn a_local_database_is_reached_through_the_own_node() {
    let pooled = release_with_read_pools("pool = true\nlocal_database = true");
    assert_eq!(endpoint(&pooled["env"]["DATABASE_URL"]), "192.168.15.101:6432/web");
    assert_eq!(endpoint(&pooled["env"]["DATABASE_READ_URL"]), "192.168.15.101:6432/web_read");
    assert_eq!(pooled["services"][0]["addresses"], json!(["192.168.15.101"]));
    let direct = release_with_read_pools("pool = false\nlocal_database = true");
    assert_eq!(endpoint(&direct["env"]["DATABASE_URL"]), "192.168.15.101:5000/web");
    // Only a direct connection needs HAProxy.
    for pool in [true, false] {
        let found = codes(DOCKER, &format!("database = 'web'\npool = {pool}\nlocal_database = true"));
        assert_eq!(found.contains(&"HAC-E098"), !pool);
    }
}

#[test]
fn text_and_numbers_arrive_as_written() {
    let app = r#"env = { A = "$$ $(A1) ${B} {{ .C }}\nD", V = 1.10, MODE = 0o755, N = 1_000, ON = true, OLD = "$(N)" }"#;
    let env = &release(&cluster(DOCKER, app))["env"];
    let values = ["A", "V", "MODE", "N", "ON"].map(|name| env[name].as_str().unwrap());
    assert_eq!(values, ["$$ $(A1) ${B} {{ .C }}\nD", "1.10", "0o755", "1000", "true"]);
    let objects = objects(&format!("{app}\ncommand = ['$$ $(PORT)', '$HOME']"));
    for expected in
        [r#""$$$$ $$(A1) $${B} {{ .C }}\nD""#, r#""1.10""#, r#""$(N)""#, r#""$$$$ $$(PORT)""#, r#""$HOME""#]
    {
        assert!(objects.contains(expected), "{expected}: {objects}");
    }
}

#[test]
fn a_reference_on_kubernetes_is_only_in_the_secret() {
    let objects = objects("database = 'web'\npool = false\nenv = { WHO = '${hacluster.DATABASE_USER}' }");
    assert!(objects.contains("  \"WHO\": d2Vi\n") && !objects.contains("name: \"WHO\""), "{objects}");
}

#[test]
fn an_isolated_application_has_its_own_logins() {
    let wiki = "[[app]]\nname = 'wiki'\nimage = 'a/b:1'\ndatabase = 'wiki'";
    let isolated = cluster(DOCKER, &format!("database = 'web'\nisolated = true\nredis_database = 3\n{wiki}"));
    let url = release(&isolated)["env"]["REDIS_URL"].as_str().unwrap().to_owned();
    assert!(url.starts_with("rediss://app-web:") && url.ends_with("@192.168.15.101:6379/3"), "{url}");
    let redis = isolated.file_text("node1/file:/etc/redis/redis.conf");
    assert!(
        redis.lines().any(|line| line.starts_with("user app-web on #") && line.ends_with("+select|3")),
        "{redis}"
    );
    let rules = |cluster: &Cluster| cluster.inventory.context()["computed"]["postgres_hba"].clone();
    let reject =
        |database, user| ["", "_rotation"].map(|login| format!("host {database} {user}{login} all reject"));
    assert_eq!(rules(&isolated), json!([reject("web", "wiki"), reject("wiki", "web")].concat()));
    let grant = "[[postgres.grant]]\nuser = 'web'\ndatabase = 'wiki'\nprivileges = ['CONNECT']";
    let granted = cluster(DOCKER, &format!("database = 'web'\nisolated = true\n{wiki}\n{grant}"));
    assert_eq!(rules(&granted), json!(reject("web", "wiki")));
    assert!(release(&granted)["env"].get("REDIS_URL").is_none());
    assert_eq!(rules(&cluster(DOCKER, &format!("database = 'web'\n{wiki}"))), rules(&isolated));
    let shared = format!("database = 'web'\nisolated = false\n{wiki}\nisolated = false");
    assert_eq!(rules(&cluster(DOCKER, &shared)), json!([]));
}

#[test]
fn an_application_connects_directly_and_verifies_the_database() {
    let server = "@192.168.15.200:5432/web?sslmode=verify-full&";
    let on_docker = release(&cluster(DOCKER, "database = 'web'"));
    assert!(on_docker["env"]["DATABASE_URL"].as_str().unwrap().contains(server), "{on_docker}");
    for (keys, has_redis) in [("", true), ("cluster_env = false", false)] {
        let objects = objects(&format!("database = 'web'\n{keys}"));
        let encoded = objects.lines().find_map(|line| line.strip_prefix("  \"DATABASE_URL\": ")).unwrap();
        let url = String::from_utf8(BASE64.decode(encoded.as_bytes()).unwrap()).unwrap();
        assert!(url.contains(server), "{url}");
        assert!(objects.contains("mountPath: /etc/hacluster/ca.crt"), "{objects}");
        assert_eq!(objects.contains("REDIS_URL"), has_redis);
    }
}

#[test]
fn containers_cannot_reach_the_metadata_service() {
    let unit = cluster(DOCKER, "").file_text("node1/file:/etc/systemd/system/docker-block-metadata.service");
    assert!(unit.contains("-d 169.254.0.0/16"), "{unit}");
}

#[test]
fn each_runtime_gets_the_process_options_and_volumes() {
    let app = "user = '7:8'\nentrypoint = ['e']\ninit = true\nisolated = true\nliveness = '/live'\n";
    let settings = release(&cluster(DOCKER, &format!("{app}volumes = {{ '/a' = 'a', '/b' = '/srv/b:ro' }}")));
    assert_eq!(settings["volumes"], json!({ "/a": "/var/lib/hacluster-volumes/a", "/b": "/srv/b" }));
    assert_eq!(
        (&settings["named_volumes"], &settings["read_only_volumes"]),
        (&json!(["/a"]), &json!(["/b"]))
    );
    let objects = objects(&format!("{app}volumes = {{ '/b' = 'nas:/b:ro' }}"));
    let fields = [
        "runAsUser: 7",
        "runAsGroup: 8",
        "command: [\"e\"]",
        "shareProcessNamespace: true",
        "allowPrivilegeEscalation: false",
        "drop: [NET_RAW, MKNOD]",
    ];
    for expected in fields.into_iter().chain(["\"/b\", readOnly: true", "path: \"/b\"}", "X-Forwarded-Proto"])
    {
        assert!(objects.contains(expected), "{expected}: {objects}");
    }
    let nomad = cluster(NOMAD, &format!("{app}volumes = {{ '/a' = 'a:ro' }}"));
    let kind = nomad.resolved_kind("cluster/nomad_job:app-web", |_| ());
    let job: Json =
        serde_json::from_str(kind.downcast::<NomadJob>().unwrap().text.as_ref().unwrap().expose()).unwrap();
    let (group, task) = (&job["TaskGroups"][0], &job["TaskGroups"][0]["Tasks"][0]);
    assert_eq!((&task["User"], &task["Config"]["init"]), (&json!("7:8"), &json!(true)));
    assert_eq!(
        task["Config"]["mount"][0],
        json!({ "type": "volume", "source": "a", "target": "/a", "readonly": true })
    );
    assert_eq!(group["Services"][0]["Checks"][0]["CheckRestart"]["Limit"], 6);
}

#[test]
fn prometheus_scrapes_an_application_on_its_nodes() {
    let cluster = cluster(DOCKER, "metrics = '/m'\nnode_port = 20001\nhosts = ['node2']\n[monitoring]");
    let id = cluster
        .resources
        .iter()
        .map(|resource| &*resource.id)
        .find(|id| id.ends_with("/prometheus.yml"))
        .unwrap();
    let text = cluster.file_text(id);
    let targets: Vec<&str> = text.lines().filter(|line| line.contains("app-20001")).collect();
    assert!(
        matches!(targets[..], [line] if line.contains("node2:20001") && line.contains(r#""app": "web""#)),
        "{text}"
    );
}

#[test]
fn mistakes_are_reported() {
    for (app, expected) in [
        ("volumes = { '/a' = 'a' }\nhosts = ['node1', 'node2']", "HAC-W463"),
        ("volumes = { '/a' = './a' }", "HAC-E030"),
        ("env = { A = '${PORT}' }", "HAC-W464"),
        ("env = { PORT = 3000 }", "HAC-W466"),
        ("env = { A = '${hacluster.DATABASE_URL}' }", "HAC-E461"),
        ("env = { A = '${hacluster.PORT' }", "HAC-E030"),
        ("env.A = '''\npassword: hunter2\n'''", "HAC-E060"),
        ("database = 'x'\npool = false\n[[postgres.database]]\nname = 'x'", "HAC-W465"),
        ("build = 'site'", "HAC-E265"),
    ] {
        assert_eq!(codes(DOCKER, app), [expected], "{app}");
    }
    assert_eq!(
        codes(DOCKER, "volumes = { '/a' = 'a:ro' }\nenv.A = '''\npassword: ${secret://x}\n'''"),
        [""; 0]
    );
    assert_eq!(codes(KUBERNETES, "user = 'git'"), ["HAC-E098"]);
}

#[test]
fn kubernetes_expands_the_variables_of_a_service() {
    assert!(
        objects("env = { API = 'https://$(KUBERNETES_SERVICE_HOST)' }")
            .contains("//$(KUBERNETES_SERVICE_HOST)")
    );
}

#[test]
fn the_second_login_of_a_rotation_has_the_rules_and_settings_of_its_user() {
    let rule = "[[postgres.hba]]\nuser = 'web'\ndatabase = 'all'\naddress = '10.0.0.0/8'\nmethod = 'reject'";
    let user = "[[postgres.user]]\nname = \"web\"";
    let gradual = |app: &str| {
        text(DOCKER, app)
            .replace(user, &format!("{user}\ngradual_rotation = true\nparameters.work_mem = '8MB'"))
    };
    let parse = |app: &str| inventory::parse("cluster.toml", gradual(app).as_bytes());
    let cluster = Cluster::from_inventory(parse(&format!("database = 'web'\n{rule}")).unwrap());
    assert_eq!(
        cluster.inventory.context()["computed"]["postgres_hba"][1],
        "hostssl all web_rotation 10.0.0.0/8 reject"
    );
    assert!(
        cluster
            .file_text("node1/file:/etc/pgbouncer/pg_hba.conf")
            .contains(r#""web","web_rotation" 10.0.0.0/8 reject"#)
    );
    for setting in ["role", "work_mem"] {
        assert!(
            cluster.resources.iter().any(|one| one.id.ends_with(&format!(":{setting} for web_rotation")))
        );
    }
    assert!(!parse("").unwrap().context().to_string().contains("web_rotation"));
    for password in ["${hacluster.DATABASE_PASSWORD}", "secret://postgres-web"] {
        assert!(
            parse(&format!("database = 'web'\nenv.P = '{password}'"))
                .unwrap_err()
                .to_string()
                .contains("HAC-E468")
        );
    }
}

#[test]
fn a_migrated_image_has_no_migration_on_any_runtime() {
    for runtime in [DOCKER, NOMAD, KUBERNETES] {
        let migrates = |image| {
            let cluster = cluster(runtime, &format!("migrate = ['m']\nmigrated_image = '{image}'"));
            cluster.resources.iter().any(|resource| resource.step == "migration")
        };
        assert!(!migrates("a/b:1") && migrates("a/b:0"), "{runtime}");
    }
}

#[test]
fn a_migration_is_guarded_on_every_runtime() {
    for runtime in [DOCKER, NOMAD, KUBERNETES] {
        let cluster = cluster(runtime, "database = 'web'\nmigrate = ['m']");
        let migration = cluster.resources.iter().find(|resource| resource.step == "migration").unwrap();
        let step = serde_json::to_string(&migration.kind).unwrap();
        assert!(
            step.contains(r#""/usr/local/sbin/hacluster-guard-migration /etc/hacluster/migration-web.json "#),
            "{step}"
        );
        for host in &migration.hosts {
            let login = cluster.file_text(&format!("{host}/file:/etc/hacluster/migration-web.json"));
            assert!(login.contains("postgresql://web:") && login.contains("BEGIN CERTIFICATE"), "{runtime}");
        }
    }
}

#[test]
fn a_migration_holds_back_only_the_applications_of_its_database() {
    let worker = |name, database| {
        format!("[[app]]\nname = '{name}'\nimage = 'a/{name}:1'\nworker = true\ndatabase = '{database}'\n")
    };
    for (runtime, release) in [(DOCKER, "release"), (NOMAD, "application"), (KUBERNETES, "objects")] {
        let cluster = cluster(
            runtime,
            &format!(
                "database = 'web'\nmigrate = ['m']\n{}{}",
                worker("tasks", "web"),
                worker("wiki", "wiki")
            ),
        );
        let find = |step, scope| {
            cluster.resources.iter().find(|one| one.step == step && one.scope() == Some(scope)).unwrap()
        };
        let is_independent = |scope| find(release, scope).is_independent_of(find("migration", "app-web"));
        assert_eq!(["app-web", "app-tasks", "app-wiki"].map(is_independent), [false, false, true]);
    }
}

#[test]
fn a_failed_release_holds_back_only_the_workers_with_its_image() {
    let worker = |name, image| format!("[[app]]\nname = '{name}'\nimage = '{image}'\nworker = true\n");
    let cluster = cluster(DOCKER, &(worker("tasks", "a/b:1") + &worker("mail", "a/mail:1")));
    let release = |scope| {
        cluster.resources.iter().find(|one| one.step == "release" && one.scope() == Some(scope)).unwrap()
    };
    assert_eq!(
        ["app-tasks", "app-mail"].map(|scope| release("app-web").holds_back(release(scope))),
        [true, false]
    );
    assert!(!release("app-tasks").holds_back(release("app-web")));
}

#[test]
fn a_mistake_in_a_configuration_file_is_reported_with_its_line() {
    use crate::overrides::{problems, write};
    for runtime in [DOCKER, KUBERNETES] {
        let project =
            crate::cli::TestProject::new(&text(runtime, "files = { '/etc/web.yaml' = 'web.yaml' }"));
        let errors = || {
            problems(&project, &["validate"])
                .into_iter()
                .filter(|line| line.starts_with("HAC-E"))
                .collect::<String>()
        };
        assert!(errors().contains("cannot read web.yaml"), "{}", errors());
        for (line, code) in [("${hacluster.NONE}", "HAC-E461"), ("${secret://a", "HAC-E467")] {
            write(&project, "web.yaml", &format!("a: 1\nb: {line}\n"));
            assert!(errors().starts_with(code) && errors().contains("line 2 of web.yaml"), "{}", errors());
        }
        write(&project, "web.yaml", "port: ${hacluster.PORT}\nkey: ${secret://key} {{ text }}\n");
        assert_eq!(errors(), "");
        assert!(
            problems(&project, &["validate"]).iter().any(|line| line.contains("the secret key has no value"))
        );
    }
}

#[test]
fn values_of_earlier_releases_are_accepted_and_near_misses_are_not() {
    let is_valid = |app: &str| inventory::parse("cluster.toml", text(KUBERNETES, app).as_bytes()).is_ok();
    assert!(is_valid("cors_origins = ['file://']\nmigrated_image = 'MYREG/a/b:1'"));
    assert!(codes(DOCKER, "volumes = { '/data' = '/srv/data:ro,z' }").contains(&"HAC-E030"));
    assert!(
        codes(DOCKER, "database = 'web'\nenv.A = 'jdbc:${hacluster.DATABASE_URL}'").contains(&"HAC-W464")
    );
    assert!(codes(DOCKER, "env.'#A' = 'x'").contains(&"HAC-W470"));
    assert!(codes(KUBERNETES, "quota.pods = '3'").contains(&"HAC-W469"));
}

#[test]
fn a_node_pulls_the_build_that_the_other_nodes_of_its_application_have() {
    let cluster = cluster(DOCKER, "hosts = ['node1', 'node2']");
    let digest = |observed: &[&str]| {
        let kind = cluster.resolved_with("node1/command:pull a/b:1 for web", "image_digests.a/b:1", observed);
        let Ok(Kind::Command(pull)) = kind else { panic!("no command") };
        serde_json::from_str::<Json>(pull.stdin.as_ref().unwrap().expose()).unwrap()["digest"].clone()
    };
    assert_eq!(digest(&["node3 a/b@sha256:33", "node2 a/b@sha256:22"]), "a/b@sha256:22");
    assert_eq!(digest(&[]), Json::Null);
}

#[test]
fn every_runtime_checks_the_volumes_of_an_image() {
    for runtime in [NOMAD, KUBERNETES] {
        let cluster = cluster(runtime, "ephemeral_volumes = ['/cache']");
        let check = cluster.resources.iter().find(|own| own.step == "image-check").unwrap();
        let Kind::Command(check) = cluster.resolved_kind(&check.id, |_| ()) else { panic!("no command") };
        assert!(check.stdin.as_ref().unwrap().expose().contains("\"/cache\""), "{runtime}");
    }
}

#[test]
fn a_nomad_task_with_a_login_has_its_own_network() {
    let network = |keys: &str| {
        let app = format!("node_port = 20080\nnames = ['a.example.org']\n{keys}");
        let job =
            cluster(&format!("[edge]\n{NOMAD}"), &app).resolved_kind("cluster/nomad_job:app-web", |_| ());
        let job: Json =
            serde_json::from_str(job.downcast::<NomadJob>().unwrap().text.as_ref().unwrap().expose())
                .unwrap();
        job["TaskGroups"][0]["Tasks"][0]["Config"]["network_mode"].clone()
    };
    assert_eq!(network("basic_auth = { ann = 'secret://postgres-wiki' }"), "hacluster-task-20080");
    assert_eq!(network(""), Json::Null);
}

#[test]
fn the_live_backup_of_a_volume_on_nomad_is_a_choice() {
    let runtime = format!("[s3]\nendpoint = 's3.example.org'\nbucket = 'abc'\n[data_backup]\n{NOMAD}");
    let choices = |key: &str| {
        let app = format!("hosts = ['node1']\nvolumes = {{ '/a' = '/srv/a' }}\n{key}");
        cluster(&runtime, &app).inventory.open_choices().len()
    };
    assert_eq!([choices(""), choices("volume_backup = 'live'")], [1, 0]);
}
