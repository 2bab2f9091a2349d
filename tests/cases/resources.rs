//! The `resources` suite: each case has a resource as written in a playbook and the probe responses
//! of the hosts, and expects the resulting change and script.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::os::unix::fs::OpenOptionsExt as _;

use hacluster::facts::{Facts, Needs, View};
use hacluster::problem::Problem;
use hacluster::resource::{Change, Field, Kind, Part, ResolveError, Resolver};
use hacluster::secrets::{Keys, Secrets, Store};
use hacluster::span::Source;
use serde::Deserialize;
use toml::{Table, Value};

use super::ending::Ending;
use super::issued::{Leaf, OURS, issue};
use super::legible::{NAMES, block, legible, masked};
use super::{Case, NOW, answer, line};

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Given {
    #[serde(default = "first")]
    host: String,
    resource: Table,
    /// For a unit, the related files that hacluster manages.
    #[serde(default)]
    ours: Vec<String>,
    /// For a unit, the unmanaged files that may be removed.
    #[serde(default)]
    adopt: Vec<String>,
    /// Marks the resource as orphaned.
    #[serde(default)]
    gone: Option<Ending>,
    #[serde(default)]
    templates: BTreeMap<String, String>,
    /// Whether secrets are available. `drift-check` runs without them.
    #[serde(default = "yes")]
    secrets: bool,
    /// Secret values that override the planted ones.
    #[serde(default)]
    secret_values: BTreeMap<String, String>,
    #[serde(default)]
    certificates: BTreeMap<String, Leaf>,
    #[serde(default)]
    facts: Table,
    #[serde(default)]
    hosts: BTreeMap<String, Table>,
    #[serde(default)]
    unreachable: Vec<String>,
    /// The output of a dry run on the host.
    dry_run: Option<String>,
}

fn first() -> String {
    "node1".to_owned()
}

fn yes() -> bool {
    true
}

struct Filling<'a>(&'a Given, Option<Secrets>, &'a Facts);

impl Resolver for Filling<'_> {
    fn template(&self, name: &str) -> Result<String, ResolveError> {
        let missing = || Problem::error(&Source::new(name, ""), "HAC-E000", 0..0, "no such template");
        self.0.templates.get(name).cloned().ok_or_else(|| ResolveError::Render(missing().into()))
    }

    fn secrets(&self) -> Option<&Secrets> {
        self.1.as_ref()
    }

    fn facts(&self) -> &Facts {
        self.2
    }

    fn now(&self) -> u64 {
        NOW
    }
}

fn secrets(given: &Given) -> Option<Secrets> {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("secrets.toml");
    let mut values: Table = NAMES.iter().map(|n| ((*n).to_owned(), Value::from(masked(n)))).collect();
    values.extend(given.secret_values.iter().map(|(k, v)| (k.clone(), Value::from(v.clone()))));
    let mut disk = Table::new();
    disk.insert("authority_certificate".to_owned(), Value::from(OURS.cert_pem.clone()));
    disk.insert("authority_key".to_owned(), Value::from(OURS.key_pem.expose()));
    disk.insert("values".to_owned(), Value::from(values));
    let mut options = std::fs::OpenOptions::new();
    let mut file = options.create(true).write(true).mode(0o600).open(&path).unwrap();
    std::io::Write::write_all(&mut file, disk.to_string().as_bytes()).unwrap();
    given.secrets.then(|| {
        Store::beside(&folder.path().join("cluster.toml"), Vec::new(), Keys::default())
            .load()
            .unwrap()
            .unwrap()
    })
}

fn kind(case: &Case, table: &Table) -> Kind {
    let written = Table::from_iter([(case.folder.clone(), Value::from(table.clone()))]);
    written.try_into().unwrap_or_else(|e| panic!("{}: {e}", case.path.display()))
}

/// Returns the change that a case leads to, and the script that applies it if there is one.
fn judge(case: &Case) -> (Result<Change, String>, Option<String>) {
    let mut given: Given = case.given();
    issue(&given.certificates, &mut given.facts);
    let mut kind = kind(case, &given.resource);
    if let Kind::Unit(unit) = &mut kind {
        unit.ours = given.ours.clone().into();
        unit.adopt.clone_from(&given.adopt);
    }
    if let Some(ending) = &given.gone {
        kind = ending.of(kind);
    }
    let mut needs = Needs::default();
    kind.manage().needs(&mut needs);
    let mut facts: BTreeMap<String, Facts> = BTreeMap::new();
    for (name, sections) in &given.hosts {
        facts.insert(name.clone(), answer::facts(sections, &Needs::default()).unwrap());
    }
    let own = match answer::facts(&given.facts, &needs) {
        Ok(own) => own,
        Err(error) => return (Err(error.to_string()), None),
    };
    facts.insert(given.host.clone(), own.clone());
    let view = View::fold(&facts, given.unreachable.clone(), NOW);
    let filling = Filling(&given, secrets(&given), &own);
    match kind.manage_mut().resolve(&filling) {
        Ok(()) | Err(ResolveError::NoSecrets) => {}
        Err(error) => return (Err(error.to_string()), None),
    }
    let change = kind.manage().diff(&own, &view);
    let acts = matches!(change, Change::Create(_) | Change::Update(_) | Change::Remove);
    let script = acts.then(|| kind.manage().apply(&change).expose().to_owned());
    (Ok(change), script)
}

pub(super) fn actual(case: &Case) -> String {
    let (change, script) = judge(case);
    let (word, reason) = match &change {
        Err(error) => ("error", Some(error)),
        Ok(Change::None) => ("none", None),
        Ok(Change::Create(_)) => ("create", None),
        Ok(Change::Update(_)) => ("update", None),
        Ok(Change::Remove) => ("remove", None),
        Ok(Change::Forget(why)) => ("forget", Some(why)),
        Ok(Change::Late(why)) => ("late", Some(why)),
        Ok(Change::Unreadable(why)) => ("unreadable", Some(why)),
        Ok(Change::Refused(why)) => ("refused", Some(why)),
    };
    let mut out = format!("[expect]\nchange = \"{word}\"\n");
    if let Some(reason) = reason {
        let _ = writeln!(out, "reason = {}", line(reason));
    }
    if let Some(script) = script {
        let _ = writeln!(out, "script = {}", block(&legible(&script)));
    }
    let given: Given = case.given();
    if let Some(said) = given.dry_run {
        let parts = kind(case, &given.resource).manage().parts(&said);
        let _ = writeln!(out, "diff = {}", block(&parts.iter().map(part).collect::<String>()));
    }
    if let Ok(change) = change
        && !change.fields().is_empty()
    {
        out.push_str("\n[expect.fields] # from, to\n");
        for field in change.fields() {
            // Password verifiers and the CA differ in every run.
            let shown = |value: &str| match &*field.name {
                "password" if !value.is_empty() => line("(hash)"),
                "authority" if !value.is_empty() => line("(id)"),
                "content" if case.folder == "cluster_files" && !value.is_empty() => line("(keyed)"),
                _ => line(value),
            };
            let _ = writeln!(out, "{} = [{}, {}]", key(&field.name), shown(&field.from), shown(&field.to));
        }
    }
    out
}

fn part(part: &Part) -> String {
    let field = |Field { name, from, to }: &Field| format!("{name}: {from:?} -> {to:?}\n");
    format!("{}\n{}", part.title, part.fields.iter().map(field).collect::<String>())
}

fn key(name: &str) -> String {
    let bare = |c: char| c.is_ascii_alphanumeric() || "-_".contains(c);
    if name.chars().all(bare) { name.to_owned() } else { line(name) }
}

/// Returns the name and script of every case that leads to a script.
pub(super) fn scripts() -> Vec<(String, String)> {
    let name = |case: &Case| format!("{}-{}", case.folder, case.path.file_stem().unwrap().display());
    super::all("resources").iter().filter_map(|case| Some((name(case), judge(case).1?))).collect()
}
