//! Tests of the `output` command and of the outputs that playbooks declare. No test contacts a host.

use std::collections::BTreeMap;
use std::process::Command;

use hacluster::secrets::Secrets;
use hacluster::secrets::secret::Secret;
use serde_json::Value;

use crate::cli::{TestProject, VALID_INVENTORY};
use crate::overrides::{problems, write};

const SERVICES: &str = r#"
[pgbouncer]
[haproxy]
[redis]
[[postgres.user]]
name = "app"
[[postgres.user]]
name = "readers"
login = false
[[postgres.user]]
name = "report"
member_of = ["readers"]
[[postgres.user]]
name = "idle$1"
set_password = false
[[postgres.database]]
name = "shop"
owner = "app"
[[postgres.grant]]
user = "readers"
database = "shop"
privileges = ["CONNECT"]
"#;

/// A password with every character that has a meaning in a URL, a shell or a dotenv file.
const PASSWORD: &str = r#"p@:/?#%& '"\$HOME`id`"#;
const ENCODED_PASSWORD: &str = "p%40%3A%2F%3F%23%25%26%20%27%22%5C%24HOME%60id%60";

/// Returns a project with all database services, the tables in `more`, and a secrets file.
fn project_with(more: &str) -> TestProject {
    project_from(&format!("{VALID_INVENTORY}{SERVICES}{more}"))
}

fn project_from(inventory: &str) -> TestProject {
    use std::os::unix::fs::PermissionsExt as _;
    let project = TestProject::new(inventory);
    let secrets = Secrets::generate("cold", 1_790_000_000).unwrap();
    let secrets = secrets.with_generated(&["postgres-report", "redis", "timescaledb-password"]);
    let text = secrets.set("postgres-app", Secret::new(PASSWORD)).to_file_text().unwrap();
    write(&project, "secrets.toml", text.expose());
    let private = std::fs::Permissions::from_mode(0o600);
    std::fs::set_permissions(project.path().join("secrets.toml"), private).unwrap();
    project
}

fn output(project: &TestProject, arguments: &[&str]) -> String {
    let ended = project.run(&[&["output"], arguments].concat());
    assert_eq!(ended.code, 0, "{arguments:?}: {}", ended.err);
    ended.out
}

fn records(project: &TestProject, arguments: &[&str]) -> BTreeMap<String, Value> {
    let text = output(project, &[arguments, &["--json"]].concat());
    let records = text.lines().skip(1).map(|line| serde_json::from_str::<Value>(line).unwrap());
    records.map(|record| (record["name"].as_str().unwrap().to_owned(), record)).collect()
}

fn assert_values(project: &TestProject, expected: &[(&str, &str)]) {
    let found = records(project, &[]);
    for (name, value) in expected {
        let record = found.get(*name).unwrap_or_else(|| panic!("no {name} in {:?}", found.keys()));
        assert_eq!(record["value"], *value, "{name}");
    }
}

#[test]
fn every_service_and_login_has_a_url() {
    let project = project_with("");
    assert_values(
        &project,
        &[
            ("postgres.app.shop.url", "postgresql://app@192.168.15.200:5432/shop?sslmode=verify-full"),
            ("postgres.report.shop.url", "postgresql://report@192.168.15.200:5432/shop?sslmode=verify-full"),
            (
                "postgres.idle$1.postgres.url",
                "postgresql://idle%241@192.168.15.200:5432/postgres?sslmode=verify-full",
            ),
            ("pgbouncer.app.shop.url", "postgresql://app@192.168.15.200:6432/shop?sslmode=verify-full"),
            ("haproxy.app.shop.write_url", "postgresql://app@192.168.15.200:5000/shop?sslmode=verify-full"),
            ("haproxy.app.shop.read_url", "postgresql://app@192.168.15.200:5001/shop?sslmode=verify-full"),
            (
                "timescaledb.metrics.metrics.url",
                "postgresql://metrics@192.168.15.101:5434/metrics?sslmode=verify-full",
            ),
            ("redis.url", "rediss://192.168.15.101:6379"),
        ],
    );
    let all = output(&project, &[]);
    assert!(!all.contains("readers") && !all.contains("sentinel") && !all.contains("kubernetes"), "{all}");
}

#[test]
fn kubernetes_ingress_and_sentinel_have_endpoints() {
    let inventory = crate::playbooks::inventory_with_every_component();
    let project = TestProject::new(&inventory);
    assert_values(
        &project,
        &[
            ("kubernetes.url", "https://192.168.15.101:6443"),
            ("ingress.address", "192.168.15.100"),
            ("ingress.app.example.org.url", "https://app.example.org"),
            ("sentinel.endpoints", "192.168.15.101:26379,192.168.15.102:26379,192.168.15.103:26379"),
            ("sentinel.master_name", "cold"),
            ("sentinel.node2.url", "rediss://192.168.15.102:26379"),
        ],
    );
    assert!(!records(&project, &[]).contains_key("redis.url"), "any node can be the primary");
}

#[test]
fn urls_use_the_dns_name_of_an_address() {
    let project = project_with("[dns]\nrecords = { \"db.shop.lan\" = \"192.168.15.200\" }\n");
    let url = output(&project, &["pgbouncer.app.shop.url"]);
    assert_eq!(url, "postgresql://app@db.shop.lan:6432/shop?sslmode=verify-full\n");
}

#[test]
fn without_a_vip_urls_list_all_nodes() {
    let inventory = format!("{VALID_INVENTORY}{SERVICES}").replace("database = \"192.168.15.200\"", "");
    let url = |port: u16, options: &str| {
        let hosts = [1, 2, 3].map(|node| format!("192.168.15.10{node}:{port}")).join(",");
        format!("postgresql://app@{hosts}/shop?sslmode={options}")
    };
    assert_values(
        &project_from(&inventory),
        &[
            ("postgres.app.shop.url", &url(5432, "verify-full&target_session_attrs=read-write")),
            ("haproxy.app.shop.write_url", &url(5000, "verify-ca")),
        ],
    );
    let sans = "[postgres]\ntls_san = [\"192.168.15.101\", \"192.168.15.102\", \"192.168.15.103\"]";
    let with_sans = project_from(&inventory.replace("[postgres]", sans));
    assert_values(&with_sans, &[("haproxy.app.shop.write_url", &url(5000, "verify-full"))]);
}

#[test]
fn secrets_are_printed_only_on_request() {
    let project = project_with("");
    for arguments in [&[][..], &["--json"], &["--dotenv"], &["postgres.app.*"], &["postgres.app.passwor?"]] {
        let text = output(&project, arguments);
        assert!(!text.contains("HOME") && !text.contains("PRIVATE KEY"), "{arguments:?}: {text}");
    }
    let hidden = &records(&project, &[])["postgres.app.password"];
    assert_eq!((&hidden["value"], &hidden["sensitive"]), (&Value::Null, &true.into()));
    assert_eq!(output(&project, &["postgres.app.password"]), format!("{PASSWORD}\n"));
    let shown = &records(&project, &["--show-secrets"])["postgres.app.shop.url"];
    let url = format!("postgresql://app:{ENCODED_PASSWORD}@192.168.15.200:5432/shop?sslmode=verify-full");
    assert_eq!((&shown["value"], &shown["sensitive"]), (&url.into(), &true.into()));
}

#[test]
fn a_shell_reads_every_dotenv_value_unchanged() {
    let project = project_with("");
    write(&project, ".env", &output(&project, &["--dotenv", "--show-secrets"]));
    let all = records(&project, &["--show-secrets"]);
    assert_eq!(all["postgres.app.password"]["value"], PASSWORD);
    assert!(
        hacluster::secrets::pki::parse_certificate(all["ca_certificate"]["value"].as_str().unwrap())
            .is_some()
    );
    for (name, record) in all {
        let variable = name.to_uppercase().replace(['.', '$'], "_");
        let script = format!(". ./.env && printf %s \"${variable}\"");
        let read = Command::new("sh").args(["-c", &script]).current_dir(project.path()).output().unwrap();
        assert_eq!(record["value"], String::from_utf8(read.stdout).unwrap(), "{name}");
    }
}

#[test]
fn endpoints_need_no_secrets_but_a_requested_secret_does() {
    let project = TestProject::new(&format!("{VALID_INVENTORY}{SERVICES}"));
    assert!(output(&project, &[]).starts_with("ca_certificate = <unavailable>\n"));
    for argument in ["ca_certificate", "redis.password", "--show-secrets", "--dotenv"] {
        let ended = project.run(&["output", argument]);
        assert!(ended.code == 1 && ended.out.is_empty(), "{argument}: {}", ended.out);
        assert!(ended.err.contains("has no value yet"), "{argument}: {}", ended.err);
    }
    assert!(!project.path().join("secrets.toml").exists());
}

#[test]
fn mistakes_get_a_hint() {
    let project = project_with("[[postgres.user]]\nname = \"a-b\"\n[[postgres.user]]\nname = \"a_b\"\n");
    for (arguments, expected) in [
        (&["output", "redis.ulr"][..], "did you mean redis.url?"),
        (&["output", "--dotenv"], "would both set HAPROXY_A_B_POSTGRES_READ_URL"),
        (&["secrets", "get", "authority"], "hacluster output ca_certificate"),
    ] {
        let ended = project.run(arguments);
        assert!(ended.code == 1 && ended.err.contains(expected), "{arguments:?}: {}", ended.err);
    }
}

#[test]
fn the_documented_playbook_declares_an_output() {
    let page = include_str!("../docs/guides/writing-playbooks.md");
    let playbook = page.split("```toml\n").find(|block| block.contains("[settings]")).unwrap();
    let project = project_with("[rsyncd]\nhosts = [\"node2\"]\n");
    write(&project, "playbooks/rsyncd.toml", playbook.split("```").next().unwrap());
    write(&project, "templates/rsyncd/secrets.j2", "");
    assert_eq!(output(&project, &["rsyncd.url"]), "rsync://copy@192.168.15.102:8730/files\n");
}

#[test]
fn a_patch_adds_an_output_and_validate_checks_it() {
    let project = project_with("");
    let patch = |name: &str, value: &str| {
        let text =
            format!("[patch]\nplaybook = \"redis\"\n[[output]]\nname = \"{name}\"\nvalue = \"{value}\"\n");
        write(&project, "playbooks/more.toml", &text);
    };
    patch("cache.token", "x{{ secret(redis.password)|base64 }}");
    assert_eq!(output(&project, &["cache.*"]), "cache.token = <sensitive>\n");
    for (name, value, expected) in [
        ("redis.port", "1", "HAC-E168 playbooks/more.toml:4"),
        ("a b", "1", "HAC-E168 playbooks/more.toml:4"),
        ("cache", "{{ redis.prot }}", "HAC-E081 playbooks/more.toml:5"),
    ] {
        patch(name, value);
        let found = problems(&project, &["validate"]);
        assert!(found.iter().any(|line| line.starts_with(expected)), "{name}: {found:#?}");
    }
}
