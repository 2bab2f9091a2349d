//! Tests of the commands, run against a fake two-host cluster without any network connection.
//!
//! `TestProject` is a temporary directory with an inventory, a small `base` playbook and a
//! template. `converged_sections` returns the probe output of a host that matches this project, as
//! a list of named sections. A test replaces some sections with `fake_host_with` to simulate a
//! difference, and wraps the hosts with `fake_probers` to pass them to a command.

mod allowed;
mod data_loss;
mod drift;
mod hostile;
mod plan;
mod plan_field;
mod page;
mod plan_short;
mod saved;
mod secrets;
mod selection;
mod status;
mod status_ingress;
mod status_k3s;
mod status_reachability;
mod status_synchronous;
mod status_unknown;

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use tempfile::TempDir;

use crate::connection::connect;
use crate::exec::HostResults;
use crate::plan::ledger::Ledger;
use crate::project::options::{Color, Globals};
use crate::project::secrets_access::SecretsAccess;
use crate::report::ui::{Ui, UiOptions};
use crate::secrets::{DecryptionPaths, Secrets, SecretsStore};
use crate::transport::tests::fake::FakeConnection;
use crate::transport::{Connection, Output, Prober};
use crate::workspace::Workspace;

const INVENTORY: &str = r#"[cluster]
name = "tiny"

[network]
subnet = "10.0.0.0/24"
gateway = "10.0.0.1"

[[node]]
name = "n1"
address = "10.0.0.11"

[[node]]
name = "n2"
address = "10.0.0.12"

[firewall]
enabled = false

[etcd]
enabled = false

[postgres]
enabled = false
"#;

/// A playbook that replaces the built-in `base` playbook.
const BASE: &str = r#"[playbook]
name  = "base"
title = "what every host has"
on    = "base"

[[step]]
name    = "packages"
package = ["curl"]

[[step]]
name   = "route"
file   = { path = "/etc/route", template = "own/route.j2", mode = "0640" }
notify = ["service"]

[[step]]
name = "guarded"
command = { run = "touch /x", unless = "test -e /x" }

[[step]]
name  = "service"
after = ["route"]
unit  = { name = "router", state = "started", enabled = true, on_change = "restart" }
"#;

const ROUTE: &str = "via {{ network.gateway }}\npassword {{ secret('patroni.rest') }}\n";

/// A temporary directory with an inventory, playbooks and templates, which is removed on drop.
pub(crate) struct TestProject {
    dir: TempDir,
}

impl TestProject {
    pub(crate) fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let put = |name: &str, text: &str| {
            let path = dir.path().join(name);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
        };
        put("cluster.toml", INVENTORY);
        put("playbooks/base.toml", BASE);
        put("templates/own/route.j2", ROUTE);
        Self { dir }
    }

    pub(crate) fn file(&self) -> PathBuf {
        self.dir.path().join("cluster.toml")
    }

    /// Replaces `from` with `to` in the inventory.
    pub(crate) fn edit(&self, from: &str, to: &str) {
        edit(&self.file(), from, to);
    }

    pub(crate) fn edit_playbook(&self, from: &str, to: &str) {
        edit(&self.dir.path().join("playbooks/base.toml"), from, to);
    }

    /// Generates and stores the cluster's secrets.
    pub(crate) fn with_secrets(self) -> Self {
        let secrets = Secrets::generate("tiny", 1_790_000_000).unwrap();
        self.store().create(&secrets).unwrap();
        self
    }

    pub(crate) fn store(&self) -> SecretsStore {
        SecretsStore::for_inventory(&self.file(), Vec::new(), DecryptionPaths::default())
    }

    pub(crate) fn workspace(&self) -> Workspace {
        load_workspace(self.file())
    }

    /// Removes the path of the temporary directory from `text`.
    pub(crate) fn strip_dir(&self, text: &str) -> String {
        text.replace(&format!("{}/", self.dir.path().display()), "")
    }
}

fn edit(file: &Path, from: &str, to: &str) {
    let text = fs::read_to_string(file).unwrap();
    assert!(text.contains(from));
    fs::write(file, text.replace(from, to)).unwrap();
}

pub(crate) fn load_workspace(file: PathBuf) -> Workspace {
    let globals = Globals {
        file,
        templates: None,
        playbooks: None,
        identity: None,
        color: Color::Never,
        json: false,
        verbose: false,
        quiet: true,
        debug: false,
    };
    Workspace::load(&globals, SecretsAccess::Required).unwrap()
}

pub(super) fn quiet_ui() -> Ui {
    Ui::new(UiOptions { color: Some(false), quiet: true, ..UiOptions::default() })
}

/// The output sections that a fake host includes in every probe response, even if they were not requested.
const STANDARD_SECTIONS: [&str; 12] = [
    "identity", "debts", "ledger", "packages", "units", "sysctls", "users", "groups", "paths", "contents",
    "entries", "hashes",
];

/// Returns a fake host that responds to probes with the given section bodies. Other sections are
/// empty.
pub(super) fn fake_host(sections: &[(&str, &str)]) -> FakeConnection {
    let mut all: Vec<(String, String)> = vec![("identity".to_owned(), "os=debian\nhostname=h".to_owned())];
    all.retain(|(name, _)| !sections.iter().any(|(other, _)| other == name));
    all.extend(sections.iter().map(|(name, body)| ((*name).to_owned(), (*body).to_owned())));
    FakeConnection::new("fake").on_script(move |script| {
        let mut text = String::new();
        let nonce = script.split_once(", 10, 66, ")?.0.rsplit('\'').find(|word| word.starts_with("hac-"))?;
        let more = script.lines().filter_map(|line| line.strip_prefix("['")?.split('\'').next());
        for name in STANDARD_SECTIONS.into_iter().chain(more) {
            let body = all.iter().find(|(known, _)| known == name).map_or("", |(_, body)| body);
            let body = body.replace("NONCE", nonce);
            text.push_str(&format!("{nonce} begin {name}\n{body}\n{nonce} end {name} 0\n"));
        }
        Some(Output { stdout: text.into_bytes(), ..Output::default() })
    })
}

/// Returns a fake host whose connection drops during the first script.
pub(super) fn disconnecting_host() -> FakeConnection {
    FakeConnection::new("n2").disconnect_at(0)
}

pub(super) fn fake_probers(hosts: &[(&str, FakeConnection)]) -> HostResults<Prober> {
    let connection = |(name, fake): &(&str, FakeConnection)| {
        ((*name).to_owned(), Arc::new(Connection::Fake(fake.clone())))
    };
    let connections = HostResults { ok: hosts.iter().map(connection).collect(), failed: BTreeMap::new() };
    connect::probers_for(&connections)
}

/// Returns the probe sections, including the ledger, of a host that matches the configuration.
pub(super) fn converged_sections(workspace: &Workspace, name: &str) -> Vec<(&'static str, String)> {
    let secret = workspace.secrets.as_ref().unwrap().get("patroni.rest").unwrap().expose().to_owned();
    let text = format!("via 10.0.0.1\npassword {secret}\n");
    let hash = data_encoding::HEXLOWER.encode(&<sha2::Sha256 as sha2::Digest>::digest(text.as_bytes()));
    let fields =
        |pairs: &[(&str, &str)]| pairs.iter().map(|(k, v)| ((*k).to_owned(), (*v).to_owned())).collect();
    let mut ledger = Ledger::new("tiny", "salt".into());
    ledger.inventory = workspace.flat_inventory();
    let file =
        [("content", &*hash), ("group", "root"), ("mode", "0640"), ("owner", "root"), ("type", "file")];
    let unit = [("configuration", "current"), ("enabled", "yes"), ("masked", "no"), ("state", "active")];
    let file = ledger.protect_hashes(&fields(&file));
    for (label, kept) in [
        ("package:curl", fields(&[("installed", "yes")])),
        ("file:/etc/route", file),
        ("command:guarded", fields(&[("done", "yes")])),
        ("unit:router", fields(&unit)),
    ] {
        ledger.resources.insert(format!("{name}/{label}"), kept);
    }
    vec![
        ("paths", "regular file|0640|root|root|/etc/route".to_owned()),
        ("hashes", format!("{hash}  /etc/route")),
        ("packages", "curl|ii |8.14".to_owned()),
        ("units", "Id=router.service\nNames=router.service\nLoadState=loaded\nActiveState=active\nSubState=running\nUnitFileState=enabled\nNeedDaemonReload=no\n".to_owned()),
        ("checks", "NONCE item 0\n0\nNONCE done 0".to_owned()),
        ("confined", "NONCE item 0\nready\nNONCE done 0".to_owned()),
        ("contents", format!("NONCE item 0\n{text}\nNONCE done 0")),
        ("ledger", format!("{}\n{}", serde_json::to_string(&ledger).unwrap(), ledger.salt)),
    ]
}

/// Returns a fake host that responds with `sections`, replaced or extended by `overrides`.
pub(super) fn fake_host_with(
    sections: &[(&'static str, String)],
    overrides: &[(&str, &str)],
) -> FakeConnection {
    let replaced =
        |name: &str| overrides.iter().find(|(n, _)| *n == name).map(|(_, body)| (*body).to_owned());
    let mut all: Vec<(&str, String)> =
        sections.iter().map(|(name, body)| (*name, replaced(name).unwrap_or_else(|| body.clone()))).collect();
    let more = overrides.iter().filter(|(name, _)| !sections.iter().any(|(n, _)| n == name));
    all.extend(more.map(|(name, body)| (*name, (*body).to_owned())));
    let all: Vec<(&str, &str)> = all.iter().map(|(name, body)| (*name, body.as_str())).collect();
    fake_host(&all)
}
