//! Tests that the inventories of earlier releases still load and keep their meaning.

use std::fs;

use super::history::inventories;
use hacluster::facts::Facts;
use hacluster::inventory::alias::replay;
use hacluster::inventory::{self, Inventory};
use hacluster::plan::ledger::Ledger;
use hacluster::plan::renames::Renames;
use hacluster::playbook;
use hacluster::playbook::expand::expand;
use hacluster::playbook::render::Renderer;
use serde_json::json;

use crate::cli::{TestProject, VALID_INVENTORY};

fn first_release(name: &str) -> String {
    inventories("d008000").remove(name).unwrap()
}

fn load(text: &str) -> Inventory {
    inventory::parse("cluster.toml", text.as_bytes()).unwrap_or_else(|problems| panic!("{problems}"))
}

fn deprecation_codes(inventory: &Inventory) -> Vec<&'static str> {
    inventory.deprecations().iter().map(|warning| warning.code).collect()
}

fn components(inventory: &Inventory) -> String {
    let enabled = inventory::components(inventory).into_iter().filter(|component| component.enabled);
    enabled.map(|component| component.name).collect::<Vec<_>>().join(" ")
}

fn resource_ids(inventory: &Inventory) -> Vec<String> {
    let resources = expand(&playbook::built_in().unwrap(), &inventory.context(), &Renderer::new(None, None));
    resources.unwrap().iter().map(|resource| resource.id.to_string()).collect()
}

fn render(inventory: &Inventory, template: &str) -> String {
    let renderer = Renderer::new(None, None);
    let resources = expand(&playbook::built_in().unwrap(), &inventory.context(), &renderer).unwrap();
    resources[0].render(&renderer, template, &Facts::default()).unwrap()
}

#[test]
fn every_inventory_loads_and_means_the_same_after_an_upgrade() {
    for release in ["d008000", "112e3be"] {
        let files = inventories(release);
        assert!(files.len() > 20, "{release}");
        for (name, text) in files {
            let old =
                inventory::parse(&name, text.as_bytes()).unwrap_or_else(|problems| panic!("{problems}"));
            let upgraded = replay(&text, old.rewrites()).unwrap();
            let new = load(&upgraded);
            assert!(*new == *old && new.deprecations().is_empty(), "{name}:\n{upgraded}");
            let comments = |text: &str| text.matches('#').count();
            assert_eq!(comments(&upgraded), comments(&text), "{name}");
        }
    }
}

#[test]
fn tables_that_the_first_release_ignored_are_not_installed() {
    let text = first_release("lab.toml");
    let lab = load(&text);
    assert_eq!(components(&lab), "base sshd firewall pki etcd postgres patroni keepalived");
    assert_eq!(lab.votes().layout(), "1,1,1,2");
    assert!(lab.secrets_given().is_empty());
    assert!(components(&load(&text.replace("[redis]", "[redis]\nenabled = true"))).ends_with(" redis"));

    let unchecked = text
        .replace("v1.36.3+k3s1", "stable")
        .replace("name = \"cold\"", "name = \"cold\"\ntimezone = \"CEST\"");
    let with_role = unchecked.replace("name    = \"node2\"", "name = \"node2\"\nroles = [\"redis\"]");
    assert_eq!(resource_ids(&load(&with_role)), resource_ids(&lab));
}

#[test]
fn deprecations_are_short_lines_on_standard_error() {
    let project = TestProject::new(&first_release("lab.toml").replace("key         =", "# key ="));
    let ended = project.run(&["--json", "validate"]);
    assert_eq!(ended.code, 0, "{}", ended.out);
    assert!(!ended.out.contains("problem"), "{}", ended.out);
    insta::assert_snapshot!(ended.err, @r#"
    cluster.toml:33:1: warning[HAC-W121]: `truenas.platform` is deprecated; Debian is now the default
    cluster.toml:47:2: warning[HAC-W124]: not installed: [timescaledb], [redis], [backup], [k3s], [metallb], [ingress], [cloudflare], [dns]. This file has `truenas.platform`, and the release that used this key ignored these tables; add `enabled = true` to install one, or `enabled = false` to confirm
    cluster.toml:48:1: warning[HAC-W121]: `timescaledb.mode` is deprecated; [timescaledb] is always a separate server
    cluster.toml:49:1: warning[HAC-W120]: `timescaledb.host` is deprecated; use `hosts`
    cluster.toml:52:1: warning[HAC-W120]: `redis.host` is deprecated; use `hosts`
    hint: `hacluster fmt --upgrade` updates the files without changing their meaning
    "#);
    assert_eq!(project.run(&["--quiet", "validate"]).err, "");
}

#[test]
fn fmt_upgrades_only_on_request() {
    let old = first_release("cold-storage.toml");
    let project = TestProject::new(&old);
    let text = || fs::read_to_string(project.path().join("cluster.toml")).unwrap();
    assert_eq!((project.run(&["fmt", "--upgrade", "--check"]).code, text()), (2, old));
    assert_eq!(project.run(&["fmt"]).code, 0);
    assert!(text().contains("\nplatform "));
    assert_eq!(project.run(&["fmt", "--upgrade"]).code, 0);
    assert!(
        load(&text()).deprecations().is_empty()
            && text().contains("# TrueNAS SCALE: its members run as apps")
    );
    assert_eq!(project.run(&["fmt", "--upgrade", "--check"]).code, 0);
}

#[test]
fn truenas_scale_never_becomes_a_debian_host() {
    let text = first_release("cold-storage.toml");
    let scale = load(&text);
    assert!(deprecation_codes(&scale).contains(&"HAC-W123"));
    assert!(scale.hosts().iter().all(|host| host.address.to_string() != "192.168.15.50"));

    let without_platform = text.replace("platform          =", "#");
    let problems = inventory::parse("cluster.toml", without_platform.as_bytes()).unwrap_err();
    assert!(problems.0.iter().any(|problem| problem.code == "HAC-E120"), "{problems}");
}

#[test]
fn timescaledb_stays_on_every_member() {
    let explicit = VALID_INVENTORY.replace("port = 5434", "mode = \"cluster\"");
    let by_default = format!("{}\n[timescaledb]\n", first_release("readme-1.toml"));
    for text in [explicit, by_default] {
        let inventory = load(&text);
        assert!(!components(&inventory).contains("timescaledb"));
        assert!(resource_ids(&inventory).contains(&"node3/package:postgresql-17-timescaledb".to_owned()));
        assert!(
            render(&inventory, "patroni/dcs.json.j2")
                .contains(r#""shared_preload_libraries": "timescaledb""#)
        );
    }
}

#[test]
fn renamed_keys_and_values_are_translated() {
    let inventory = load(&format!(
        "{VALID_INVENTORY}host = \"node2\"\n[redis]\nhost = \"node3\"\n[backup]\nrepository = \"posix\"\nhost = \"node1\"\n"
    ));
    let context = inventory.context();
    assert_eq!(deprecation_codes(&inventory), ["HAC-W120"; 3]);
    let values =
        [&context["timescaledb"]["hosts"], &context["redis"]["hosts"], &context["backup"]["repository"]];
    assert_eq!(values, [&json!(["node2"]), &json!(["node3"]), &json!("tls")]);
}

#[test]
fn renamed_keys_of_built_in_tables_keep_their_values_and_variables() {
    let with_names = |[preset, router, instance, prefix, resource]: [&str; 5]| {
        let text = VALID_INVENTORY
            .replace("[postgres]", &format!("[postgres]\npreset = '{preset}'"))
            .replace("[vip]", &format!("[vip]\n{router} = 7"));
        load(&format!(
            "{text}[[postgres.user]]\nname = 'app'\n{instance} = 'timescaledb'\n\
             [s3]\nendpoint = 's3.example.org'\nbucket = 'cold'\n{prefix} = 'here'\n\
             [[drift.known]]\n{resource} = '/etc/motd'\nreason = 'ours'\nuntil = 2027-01-30\n"
        ))
    };
    let old = with_names(["norm", "router_id", "of", "folder", "what"]);
    let new = with_names(["normal", "virtual_router_id", "instance", "prefix", "resource"]);
    assert_eq!((deprecation_codes(&old), deprecation_codes(&new)), (vec!["HAC-W120"; 5], vec![]));
    assert!(*old == *new);
    let context = new.context();
    for (variable, expected) in [
        ("/postgres/preset", json!("norm")),
        ("/postgres/user/0/of", json!("timescaledb")),
        ("/postgres/user/0/password", json!("secret://timescaledb-app")),
        ("/s3/folder", json!("here")),
        ("/vip/router_id", json!(7)),
    ] {
        assert_eq!(context.pointer(variable), Some(&expected), "{variable}");
    }
}

#[test]
fn ids_with_a_former_kind_map_to_current_resources() {
    let (inventory, playbooks) = (load(VALID_INVENTORY), playbook::built_in().unwrap());
    let resources = expand(&playbooks, &inventory.context(), &Renderer::new(None, None)).unwrap();
    let renames = Renames::new(inventory.aliases(), &resources);
    for (old, new) in [
        ("postgres_in_force:what is in force", "postgres_runtime_config:runtime-config"),
        ("postgres_powers:powers of roles", "postgres_role_audit:role-audit"),
        ("postgres_powers:powers of TimescaleDB's roles", "postgres_role_audit:timescaledb-role-audit"),
    ] {
        assert_eq!(renames.current_names(old), [new]);
    }
}

/// A renamed resource that its ledger entry does not map to would be removed and created again.
#[test]
fn renames_orphan_nothing_in_the_ledger_of_the_last_release() {
    let fixture = |name| super::stored::fixture("112e3be", name);
    let (inventory, playbooks) = (load(&fixture("cluster.toml")), playbook::built_in().unwrap());
    let resources = expand(&playbooks, &inventory.context(), &Renderer::new(None, None)).unwrap();
    let stored = Ledger::parse(Some(&format!("{}\n5a17", fixture("ledger.json")))).unwrap();
    let ledger = Renames::new(inventory.aliases(), &resources).upgrade_ledger(stored);
    let is_orphaned = |id: &&String| resources.iter().all(|resource| resource.id != **id);
    let orphans: Vec<&String> = ledger.resources.keys().filter(is_orphaned).collect();
    // The Python hook for Patroni is removed on purpose.
    assert_eq!(
        orphans,
        ["node1/directory:/etc/patroni/python", "node1/file:/etc/patroni/python/usercustomize.py"]
    );
}

#[test]
fn keys_without_an_effect_are_ignored() {
    let plain = format!("{VALID_INVENTORY}[backup]\nhost = \"node1\"\n");
    let old = plain.replace("[network]", "[network]\nsearch = [\"lan\"]") + "archive_timeout = \"30s\"\n";
    assert_eq!(deprecation_codes(&load(&old)), ["HAC-W122"; 2]);
    assert!(*load(&old) == *load(&plain));
}

#[test]
fn data_can_be_under_home() {
    let text = VALID_INVENTORY
        .replace("[etcd]", "[etcd]\ndata = \"/home/etcd\"\nlast_man_standing = true")
        .replace("version = 17", "data = \"/home/pg/data\"");
    assert_eq!(load(&text).warnings().iter().map(|warning| warning.code).collect::<Vec<_>>(), ["HAC-W116"]);
    for unit in ["patroni/unit.j2", "etcd/unit.j2", "etcd/keeper.unit.j2"] {
        assert!(!render(&load(&text), unit).contains("ProtectHome=yes"), "{unit}");
    }
}

#[test]
fn an_error_in_a_formerly_ignored_table_stops_only_planning() {
    const DATABASE: &str =
        "[[postgres.user]]\nname = \"app\"\n[[postgres.database]]\nname = \"app\"\nowner = \"app\"\n";
    let tables = "[backup]\n[k3s]\nversion = \"stable\"\n";
    let project = TestProject::new(&format!("{VALID_INVENTORY}{DATABASE}{tables}"));
    assert_eq!(project.run(&["validate"]).code, 1);
    for command in [&["status", "--dsn"][..], &["history"]] {
        let ended = project.run(command);
        assert_eq!((ended.code, ended.err.matches("HAC-W128").count()), (0, 2), "{}", ended.err);
    }
    let unpinned =
        TestProject::new(&format!("{VALID_INVENTORY}{DATABASE}[k3s]\nversion = \"v1.35.4+k3s1\"\n"));
    assert_eq!((unpinned.run(&["validate"]).code, unpinned.run(&["status", "--dsn"]).code), (1, 0));
    assert_eq!(TestProject::new(&format!("{VALID_INVENTORY}[redis]\nprot = 1\n")).run(&["history"]).code, 1);
}

#[test]
fn templates_read_the_variables_of_the_first_release() {
    let project =
        TestProject::new(&first_release("lab.toml").replace("[network]", "[network]\nsearch = [\"lan\"]"));
    let template = "{{ computed.postgres_hosts|length }} {{ computed.keepalived_hosts[0].name }} {{ host.platform }} \
                    {{ cluster.timezone }} {{ network.search[0] }} {{ redis.host }} {{ timescaledb.mode }} \
                    {{ cloudflare.zone }} {{ backup.archive_timeout }}\n";
    fs::create_dir(project.path().join("templates")).unwrap();
    fs::write(project.path().join("templates/old.j2"), template).unwrap();
    let ended = project.run(&["render", "--host", "node1", "old.j2"]);
    assert_eq!(ended.out, "4 node1 debian Etc/UTC lan node1 separate ailakshya.in 1m\n", "{}", ended.err);
}
