//! Tests `secrets recover` against the files that the built-in templates produce for the test inventory.

use clap::Parser as _;
use tempfile::TempDir;

use super::*;
use crate::cmd::cli::Cli;
use crate::facts::{Fact, Facts};
use crate::plan::ledger::Ledger;
use crate::playbook::resource::Kind;
use crate::secrets::secret::Secret;

const AWKWARD: &str = r#"a "b" 'c' \d <e> ""f"" $g"#;

struct Cluster {
    workspace: Workspace,
    lost: Secrets,
    facts: BTreeMap<String, Facts>,
    _dir: TempDir,
}

impl Cluster {
    /// Builds a cluster whose hosts have the files that an `apply` with the `lost` secrets would
    /// have written.
    fn new(edit: impl Fn(String) -> String, change: impl Fn(Secrets) -> Secrets) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("cluster.toml");
        let text = include_str!("../../../../inventories/lab.toml")
            .replace("[backup]\nenabled = false", "[backup]\nhost = \"nas\"");
        std::fs::write(&file, edit(text + "\n[[postgres.user]]\nname = \"app\"\n")).unwrap();
        let cli = Cli::parse_from(["hacluster", "--file", file.to_str().unwrap(), "validate"]);
        let workspace = Workspace::load(&cli.globals, SecretsAccess::Skip).unwrap();
        let names = required_names(&workspace.inventory, &Survey::new(&workspace).used_names(), &[]);
        let names: Vec<&str> = names.iter().map(String::as_str).collect();
        let lost = change(Secrets::generate("cold", now()).unwrap().with_generated(&names));
        let renderer = workspace.renderer_with(Some(lost.clone().into()));
        let ledger =
            Ledger { secrets: lost.generation().map(str::to_owned), ..Ledger::new("cold", "s".into()) };
        let mut facts: BTreeMap<String, Facts> = BTreeMap::new();
        for resource in &workspace.resources {
            let Kind::File(file) = &resource.kind else { continue };
            let (Some(template), Some(host)) = (&file.template, resource.host()) else { continue };
            // Templates that need a host's network facts hold no secrets.
            let Ok(text) = resource.render(&renderer, template, &Facts::default()) else { continue };
            let host = facts.entry(host.to_owned()).or_default();
            host.contents.insert(file.path.clone(), Fact::Present(text));
            host.ledger = Some(serde_json::to_string(&ledger).unwrap());
        }
        Self { workspace, lost, facts, _dir: dir }
    }

    fn plain() -> Self {
        Self::new(|text| text, |secrets| secrets)
    }

    fn observed(&self) -> ObservedState {
        ObservedState::new(self.facts.clone(), BTreeMap::new(), now())
    }

    fn recover(&self, existing: Option<&Secrets>, allow_missing: bool) -> Result<Recovery, Failure> {
        recover(&self.workspace, &Survey::new(&self.workspace), &self.observed(), existing, allow_missing)
    }

    fn edit(&mut self, host: &str, path: &str, edit: impl Fn(&str) -> String) {
        let content = self.facts.get_mut(host).unwrap().contents.get_mut(path).unwrap();
        *content = Fact::Present(edit(content.present().unwrap()));
    }
}

#[test]
fn reports_the_source_of_every_secret() {
    let cluster = Cluster::plain();
    let recovery = cluster.recover(None, false).unwrap();
    for (name, outcome) in &recovery.outcomes {
        let is_same = recovery.secrets.get(name) == cluster.lost.get(name);
        assert_eq!(is_same, matches!(outcome, Outcome::ReadBack { .. }), "{name}");
    }
    let (workspace, observed) = (&cluster.workspace, &cluster.observed());
    assert_eq!(observed.find_outdated_secrets(&recovery.secrets), None);
    let report = Report { workspace, observed, recovery: &recovery, existing: None, copy: None };
    let text = report.text().replace(workspace.secrets_path().to_str().unwrap(), "secrets.toml");
    insta::assert_snapshot!(text, @"
    NAME                  RESULT     DETAIL
    authority             reissued   the CA key is not stored on nodes
    backup-cipher         read back  from nas:/etc/pgbackrest/pgbackrest.conf
    etcd.patroni          read back  from node1:/etc/patroni/config.yml and 3 more
    etcd.root             reissued   internal; no effect on clients
    patroni.rest          read back  from node1:/etc/patroni/config.yml and 3 more
    postgres-app          reissued   nodes store only a hash; clients need the new value
    postgres.replication  read back  from node1:/etc/patroni/config.yml and 3 more
    postgres.rewind       read back  from node1:/etc/patroni/config.yml and 3 more
    postgres.superuser    read back  from node1:/etc/patroni/config.yml and 3 more
    redis                 read back  from node1:/etc/redis/redis.conf
    redis-admin           reissued   not in use; no effect on clients
    timescaledb-password  reissued   nodes store only a hash; clients need the new value

    Wrote secrets.toml. No node was changed.

    The next `apply` changes these passwords, and logins with the old ones then fail: postgres-app, timescaledb-password.
    To keep a password, copy it from a client's configuration into `hacluster secrets set NAME` first.
    Otherwise, give the clients the output of `hacluster secrets get NAME`.

    The CA key is never stored on a node, so a new CA replaces the old one in three runs of `hacluster apply`.
    The cluster stays available. After the first run, give /etc/hacluster/pki/ca.crt from any node to every
    client that verifies server certificates. Those clients cannot connect after the second run without it.

    Next: back up the new file, then run `hacluster plan` and `hacluster apply`.
    ");
}

#[test]
fn reads_back_values_that_templates_quote() {
    let names = ["postgres.rewind", "backup-cipher"];
    let cluster = Cluster::new(
        |text| text.replace("[pgbouncer]\nenabled = false", "[pgbouncer]"),
        |secrets| names.iter().fold(secrets, |secrets, name| secrets.set(name, Secret::new(AWKWARD))),
    );
    let recovered = cluster.recover(None, false).unwrap().secrets;
    assert_eq!(names.map(|name| recovered.get(name).unwrap().expose()), [AWKWARD; 2]);
    assert_ne!(recovered.get("postgres-app"), cluster.lost.get("postgres-app"), "PgBouncer has the password");
}

#[test]
fn never_reissues_the_backup_passphrase() {
    let mut cluster = Cluster::plain();
    let nas = cluster.facts.remove("nas").unwrap();
    assert_eq!(cluster.recover(None, false).err().unwrap().reason, Reason::Unreachable);
    let partial = cluster.recover(None, true).unwrap();
    assert_eq!(partial.outcomes["backup-cipher"], Outcome::Missing);
    assert_eq!(partial.secrets.get("backup-cipher"), None);
    // Once the NAS is reachable again, a second recovery adds the backup passphrase and changes nothing else.
    cluster.facts.insert("nas".to_owned(), nas);
    let complete = cluster.recover(Some(&partial.secrets), false).unwrap().secrets;
    assert_eq!(
        complete,
        partial.secrets.set("backup-cipher", cluster.lost.get("backup-cipher").unwrap().clone())
    );
}

#[test]
fn leaves_a_current_file_unchanged() {
    let cluster = Cluster::plain();
    let pending = cluster.lost.rotated(&["patroni.rest"]);
    for file in [&cluster.lost, &pending, &cluster.recover(None, false).unwrap().secrets] {
        assert_eq!(&cluster.recover(Some(file), false).unwrap().secrets, file);
    }
}

#[test]
fn one_deviating_host_does_not_decide() {
    let mut cluster = Cluster::plain();
    let password = cluster.lost.get("patroni.rest").unwrap().clone();
    let foreign_ca = Secrets::generate("other", now()).unwrap().trust_bundle();
    cluster.edit("node1", "/etc/patroni/config.yml", |text| text.replace(password.expose(), "edited"));
    cluster.edit("node1", "/etc/hacluster/pki/ca.crt", |text| format!("{text}{foreign_ca}"));
    let recovered = cluster.recover(None, false).unwrap().secrets;
    assert_eq!(recovered.current_and_previous("patroni.rest"), [password, Secret::new("edited")]);
    assert!(!recovered.trust_bundle().contains(&foreign_ca));
    cluster.edit("node1", "/etc/hacluster/pki/ca.crt", |_| foreign_ca.clone());
    assert_eq!(cluster.recover(None, false).err().unwrap().reason, Reason::SplitBrain);
}

#[test]
fn refuses_new_hosts_and_other_clusters() {
    let mut cluster =
        Cluster::new(|text| text.replace("name = \"cold\"", "name = \"warm\""), |secrets| secrets);
    assert_eq!(cluster.recover(None, false).err().unwrap().reason, Reason::Foreign);
    cluster.facts.values_mut().for_each(|facts| facts.ledger = None);
    assert_eq!(cluster.recover(None, false).err().unwrap().reason, Reason::Secrets);
}
