//! Tests of the checks that `validate` runs in addition to the inventory rules: playbooks,
//! limits, pins, keys and secrets, all in one run. No test here contacts a host.

use std::fs;

use hacluster::secrets::{DecryptionPaths, Secrets, SecretsStore};

use crate::cli::{TestProject, VALID_INVENTORY};

/// Returns each problem in the JSON output as `CODE location: message | help`.
fn problem_lines(project: &TestProject) -> Vec<String> {
    let ended = project.run(&["validate", "--json"]);
    let lines = ended.out.lines().chain(ended.err.lines());
    let all = lines.filter_map(|line| serde_json::from_str::<serde_json::Value>(line).ok());
    let text = |value: &serde_json::Value| value.as_str().unwrap_or_default().to_owned();
    all.filter(|one| one["type"] == "problem")
        .map(|one| {
            let at = &one["locations"][0];
            let file = text(&at["file"]);
            let file = file.rsplit('/').next().unwrap_or_default();
            format!(
                "{} {file}:{} {} | {}",
                text(&one["code"]),
                at["line"],
                text(&one["message"]),
                text(&one["help"])
            )
        })
        .collect()
}

fn with_playbook(inventory: &str, playbook: &[u8]) -> TestProject {
    let project = TestProject::new(inventory);
    fs::create_dir(project.path().join("playbooks")).unwrap();
    fs::write(project.path().join("playbooks/mine.toml"), playbook).unwrap();
    project
}

const MINE: &str = "[playbook]\nname = \"mine\"\ntitle = \"mine\"\non = \"etcd\"\n\
                    [[step]]\nname = \"a\"\npackage = [\"htop\"]\n";

#[test]
fn one_run_names_what_is_wrong_in_every_file() {
    let inventory = VALID_INVENTORY.replace("\"192.168.15.102\"", "\"192.168.15.101\"")
        + "[ssh]\nkey = \"nowhere\"\n[limits]\npakages = 3\n[[postgres.user]]\nname = \"app\"\npassword = \"secret://ap\"\n";
    let project = with_playbook(&inventory, MINE.replace("name = \"a\"", "nam = \"a\"").as_bytes());
    let lines = problem_lines(&project);
    let codes: Vec<&str> = lines.iter().map(|line| &line[..8]).collect();
    assert_eq!(codes, ["HAC-E020", "HAC-W115", "HAC-W432", "HAC-E082"], "{lines:#?}");
    let project = TestProject::new(&inventory);
    assert!(
        problem_lines(&project)
            .iter()
            .any(|line| line.starts_with("HAC-E043 cluster.toml:32 `limits.pakages`"))
    );
}

#[test]
fn playbook_errors_are_reported_like_inventory_errors() {
    let of = |playbook: &[u8]| problem_lines(&with_playbook(VALID_INVENTORY, playbook)).join("\n");
    let changed = |from: &str, to: &str| of(MINE.replace(from, to).as_bytes());
    let utf16: Vec<u8> = format!("\u{feff}{MINE}").encode_utf16().flat_map(u16::to_le_bytes).collect();
    let cases = [
        (of(b"playbook:\n  name: mine\n"), "HAC-E001 mine.toml:1 invalid TOML"),
        (of(&utf16), "HAC-E003 mine.toml:1 the file is not UTF-8"),
        (changed("title =", "titel ="), "HAC-E082 mine.toml:3 unknown key `titel` | did you mean `title`?"),
        (changed("\"mine\"\non", "\"mine\non"), "HAC-E001 mine.toml:3 invalid TOML: invalid basic string"),
        (
            changed("on =", "needs = [\"etdc\"]\non ="),
            "HAC-E043 mine.toml:4 no playbook is named \"etdc\" | did you mean \"etcd\"?",
        ),
        (changed("\"etcd\"", "\"redis\""), "HAC-W043 mine.toml:4 no node has the role \"redis\""),
    ];
    for (output, expected) in cases {
        assert!(output.contains(expected) && output.lines().count() == 1, "{output}\n{expected}");
    }
}

#[test]
fn a_secret_that_nobody_made_is_refused_and_one_that_is_made_is_not() {
    let user = |name: &str, secret: &str| {
        format!("{VALID_INVENTORY}[[postgres.user]]\nname = \"{name}\"\npassword = \"secret://{secret}\"\n")
    };
    let create_project = |inventory: &str| {
        let project = TestProject::new(inventory);
        let secrets = Secrets::generate("cold", 1_790_000_000).unwrap();
        SecretsStore::for_inventory(
            &project.path().join("cluster.toml"),
            Vec::new(),
            DecryptionPaths::default(),
        )
        .create(&secrets)
        .unwrap();
        project
    };
    let seed = include_str!("../inventories/cold-storage.toml");
    let fine = [
        create_project(&user("app2", "postgres-app2")),
        create_project(seed),
        TestProject::new(&user("app2", "postgres-app2")),
        TestProject::new(seed),
    ];
    for project in &fine {
        let errors: Vec<String> =
            problem_lines(project).into_iter().filter(|line| line.starts_with("HAC-E")).collect();
        assert_eq!(errors, Vec::<String>::new());
    }
    for project in [create_project(&user("app2", "own")), TestProject::new(&user("app2", "etcd.rot"))] {
        assert!(problem_lines(&project).concat().contains("HAC-E063"));
    }
    let sealed = TestProject::new(&user("app2", "postgres.supersuer"));
    fs::write(sealed.path().join("secrets.age"), "age-encryption.org/v1\n").unwrap();
    assert!(problem_lines(&sealed).concat().contains("did you mean \"secret://postgres.superuser\"?"));
    let sealed = TestProject::new(&user("app2", "own"));
    fs::write(sealed.path().join("secrets.age"), "age-encryption.org/v1\n").unwrap();
    assert_eq!(problem_lines(&sealed), Vec::<String>::new());
}

#[test]
fn an_optional_secret_is_generated_under_its_usual_name() {
    let playbook = "[playbook]\nname = 'mine'\ntitle = 'mine'\n\
                    [settings]\ntoken = { type = 'generated_secret', optional = true, doc = 'token' }\n\
                    [[step]]\nname = 'token'\n\
                    file = { path = '/etc/mine', template = 'mine.j2', mode = '0600' }\n";
    let is_asked_for = |name: &str| {
        let inventory = format!("{VALID_INVENTORY}[mine]\ntoken = 'secret://{name}'\n");
        let project = with_playbook(&inventory, playbook.as_bytes());
        fs::create_dir(project.path().join("templates")).unwrap();
        fs::write(project.path().join("templates/mine.j2"), "{{ secret(mine.token) }}").unwrap();
        let problems = problem_lines(&project);
        assert!(problems.iter().all(|line| line.starts_with("HAC-W")), "{problems:?}");
        problems.iter().any(|line| line.starts_with("HAC-W432"))
    };
    assert!(!is_asked_for("mine-token"));
    assert!(is_asked_for("other"));
}

#[test]
fn unpinned_release_is_reported_by_validate() {
    let project = TestProject::new(&format!("{VALID_INVENTORY}[k3s]\nversion = \"v1.36.9+k3s1\"\n"));
    insta::assert_snapshot!(problem_lines(&project).join("\n"), @"HAC-E099 cluster.toml:30 https://github.com/k3s-io/k3s/releases/download/v1.36.9%2Bk3s1/k3s has no pinned checksum | run `hacluster pin`, which records the checksum in cluster.lock");
    let project =
        TestProject::new(&format!("{VALID_INVENTORY}[k3s]\nversion = \"v1.36.3+k3s1\"\nairgap = true\n"));
    insta::assert_snapshot!(problem_lines(&project).join("\n"), @"HAC-E099 cluster.toml:30 https://github.com/k3s-io/k3s/releases/download/v1.36.3%2Bk3s1/k3s-airgap-images-amd64.tar.zst has no pinned checksum | run `hacluster pin`, which records the checksum in cluster.lock");
}

#[test]
fn the_lock_file_pins_a_release() {
    let project = TestProject::new(&format!("{VALID_INVENTORY}[k3s]\nversion = \"v1.36.9+k3s1\"\n"));
    let refused = project.run(&["bundle"]);
    assert!(refused.err.contains("HAC-E099") && refused.err.contains("hacluster pin"), "{}", refused.err);
    let problems_with = |version: u32, sha256: &str| {
        let url = "https://github.com/k3s-io/k3s/releases/download/v1.36.9%2Bk3s1/k3s";
        let text = format!("version = {version}\n[file.{url:?}]\nsha256 = {sha256:?}\n");
        fs::write(project.path().join("cluster.lock"), text).unwrap();
        problem_lines(&project).concat()
    };
    assert_eq!(problems_with(1, &"a".repeat(64)), "");
    assert!(problems_with(1, "abc").starts_with("HAC-E099 cluster.lock:3 "));
    assert!(problems_with(2, &"a".repeat(64)).contains("a newer release"));
    assert_eq!(project.run(&["graph"]).err, "", "other commands do not need the lock file");
}

#[test]
fn a_malformed_repository_is_reported_by_validate() {
    let problems_with = |url: &str, fingerprint: &str, package: &str| {
        let step = format!(
            "[[step]]\nname = \"b\"\napt_repository = {{ name = \"b\", url = {url:?}, \
             key_url = \"https://a/key\", fingerprints = [{fingerprint:?}], packages = [{package:?}] }}\n"
        );
        problem_lines(&with_playbook(VALID_INVENTORY, format!("{MINE}{step}").as_bytes())).concat()
    };
    let full = "0a".repeat(20);
    assert_eq!(problems_with("https://a/apt", &full, "htop"), "");
    assert!(problems_with("https://a/apt", "A621E701", "htop").contains("is not a key fingerprint"));
    assert!(problems_with("https://a/apt\nTrusted: yes", &full, "htop").contains("is not an http"));
    assert!(problems_with("https://a/apt", &full, "*").starts_with("HAC-E082 mine.toml:8 "));
}

/// Validates the example component of `docs/guides/writing-playbooks.md`, with an inventory that
/// enables it.
#[test]
fn a_component_of_the_users_own_has_a_table_like_any_other() {
    let page = include_str!("../docs/guides/writing-playbooks.md");
    let playbook = page.split("```toml\n").find(|block| block.contains("[settings]")).unwrap();
    let playbook = playbook.split("```").next().unwrap();
    let template = page.split("```jinja\n").nth(1).unwrap().split("```").next().unwrap();
    let with = |table: &str| {
        let project = with_playbook(&format!("{VALID_INVENTORY}{table}"), playbook.as_bytes());
        fs::create_dir_all(project.path().join("templates/rsyncd")).unwrap();
        fs::write(project.path().join("templates/rsyncd/secrets.j2"), template).unwrap();
        project
    };
    assert_eq!(problem_lines(&with("[rsyncd]\nslots = 7\n")), Vec::<String>::new());
    let wrong =
        problem_lines(&with("[rsyncd]\nslots = 700\nport = 5432\npath = \"files\"\nhosts = [\"nobody\"]\n"));
    insta::assert_snapshot!(wrong.join("\n"), @r#"
    HAC-E098 cluster.toml:30 `rsyncd.slots` is 700: more than 100 copies at once leave the disk no time for anything else | write slots = 4
    HAC-E034 cluster.toml:32 `rsyncd.path` is "files"; a path on a node must start with / | write "/files"
    HAC-E043 cluster.toml:33 `rsyncd.hosts[0]` is "nobody", which is not a node in the inventory | nodes in the inventory: node1, node2, node3
    "#);
    let clash = problem_lines(&with("[rsyncd]\nport = 5432\n"));
    assert!(clash.len() == 1 && clash[0].starts_with("HAC-E049"), "{clash:?}");
    let unknown = problem_lines(&TestProject::new(&format!("{VALID_INVENTORY}[rsyncd]\n")));
    insta::assert_snapshot!(unknown.join("\n"), @"HAC-E010 cluster.toml:29 unknown table `rsyncd` | valid keys: cluster, network, site, ssh, secrets, node, truenas, vip, etcd, postgres, s3, k3s, metallb, ingress, cloudflare, firewall, packages, drift, limits, app, backup, backup_copy, branches, cloudflare_dns, compose, consul, coolify, data_backup, dns, docker, dr, dumps, edge, encryption, gdnsd, geodns, grafana, haproxy, job, kamal, logs, manifests, monitoring, node_exporter, nomad, pgbouncer, pgcat, pihole, postgres_exporter, proxmox, receiver, recorder, redis, route, route53, sentinel, tailscale, timescaledb, traces, vip_provider, wireguard");
    let shown = with("[rsyncd]\n").run(&["explain", "rsyncd.slots"]);
    insta::assert_snapshot!(shown.out, @"
    rsyncd.slots: copies at once
      expects a non-negative integer; default: 4
    ");
    let wrong = with("[rsyncd]\n").run(&["explain", "rsyncd.slot"]);
    assert!(wrong.code == 1 && wrong.err.contains("did you mean `rsyncd.slots`?"), "{}", wrong.err);
}
