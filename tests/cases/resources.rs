//! The `resources` suite: each case has a resource as written in a playbook and the probe responses
//! of the hosts, and expects the resulting change and script.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::os::unix::fs::OpenOptionsExt as _;

use hacluster::base::problem::Problem;
use hacluster::base::span::Source;
use hacluster::facts::{Facts, Needs, View};
use hacluster::playbook::resource::{Change, DiffPart, FieldChange, Kind, ResolveError, Resolver};
use hacluster::secrets::{DecryptionPaths, Secrets, SecretsStore};
use serde::Deserialize;
use toml::{Table, Value};

use super::certificates::{CLUSTER_CA, LeafFixture, add_certificates};
use super::normalize::{SECRET_NAMES, normalize_script, planted_value, toml_multiline};
use super::orphan_spec::OrphanSpec;
use super::{Case, NOW, probe_response, toml_string};

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct ResourceCaseInput {
    #[serde(default = "default_host")]
    host: String,
    resource: Table,
    /// The files of the unit that hacluster manages. Only unit cases use this field.
    #[serde(default)]
    ours: Vec<String>,
    /// The unmanaged files of the unit that may be removed. Only unit cases use this field.
    #[serde(default)]
    adopt: Vec<String>,
    /// Marks the resource as orphaned.
    #[serde(default)]
    gone: Option<OrphanSpec>,
    #[serde(default)]
    templates: BTreeMap<String, String>,
    /// Whether secrets are available. `drift-check` runs without them.
    #[serde(default = "default_true")]
    secrets: bool,
    /// Secret values that replace the predictable defaults which every case has.
    #[serde(default)]
    secret_values: BTreeMap<String, String>,
    #[serde(default)]
    certificates: BTreeMap<String, LeafFixture>,
    #[serde(default)]
    facts: Table,
    #[serde(default)]
    hosts: BTreeMap<String, Table>,
    #[serde(default)]
    unreachable: Vec<String>,
    /// The output of a dry run on the host.
    dry_run: Option<String>,
}

fn default_host() -> String {
    "node1".to_owned()
}

fn default_true() -> bool {
    true
}

struct CaseResolver<'a>(&'a ResourceCaseInput, Option<Secrets>, &'a Facts);

impl Resolver for CaseResolver<'_> {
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

fn load_secrets(input: &ResourceCaseInput) -> Option<Secrets> {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("secrets.toml");
    let mut values: Table =
        SECRET_NAMES.iter().map(|n| ((*n).to_owned(), Value::from(planted_value(n)))).collect();
    values.extend(input.secret_values.iter().map(|(k, v)| (k.clone(), Value::from(v.clone()))));
    let mut disk = Table::new();
    disk.insert("authority_certificate".to_owned(), Value::from(CLUSTER_CA.cert_pem.clone()));
    disk.insert("authority_key".to_owned(), Value::from(CLUSTER_CA.key_pem.expose()));
    disk.insert("values".to_owned(), Value::from(values));
    let mut options = std::fs::OpenOptions::new();
    let mut file = options.create(true).write(true).mode(0o600).open(&path).unwrap();
    std::io::Write::write_all(&mut file, disk.to_string().as_bytes()).unwrap();
    input.secrets.then(|| {
        SecretsStore::for_inventory(&dir.path().join("cluster.toml"), Vec::new(), DecryptionPaths::default())
            .load()
            .unwrap()
            .unwrap()
    })
}

fn parse_kind(case: &Case, table: &Table) -> Kind {
    let written = Table::from_iter([(case.category.clone(), Value::from(table.clone()))]);
    written.try_into().unwrap_or_else(|e| panic!("{}: {e}", case.path.display()))
}

/// Returns the change that a case leads to, and the script that applies it if there is one.
fn evaluate(case: &Case) -> (Result<Change, String>, Option<String>) {
    let mut input: ResourceCaseInput = case.parse_input();
    add_certificates(&input.certificates, &mut input.facts);
    let mut kind = parse_kind(case, &input.resource);
    if let Kind::Unit(unit) = &mut kind {
        unit.ours = input.ours.clone().into();
        unit.adopt.clone_from(&input.adopt);
    }
    if let Some(orphan) = &input.gone {
        kind = orphan.to_orphan(kind);
    }
    let mut needs = Needs::default();
    kind.manage().add_needs(&mut needs);
    let mut facts: BTreeMap<String, Facts> = BTreeMap::new();
    for (name, sections) in &input.hosts {
        facts.insert(name.clone(), probe_response::parse_facts(sections, &Needs::default()).unwrap());
    }
    let own = match probe_response::parse_facts(&input.facts, &needs) {
        Ok(own) => own,
        Err(error) => return (Err(error.to_string()), None),
    };
    facts.insert(input.host.clone(), own.clone());
    let view = View::from_facts(&facts, input.unreachable.clone(), NOW);
    let resolver = CaseResolver(&input, load_secrets(&input), &own);
    match kind.manage_mut().resolve(&resolver) {
        Ok(()) | Err(ResolveError::NoSecrets) => {}
        Err(error) => return (Err(error.to_string()), None),
    }
    let change = kind.manage().diff(&own, &view);
    let needs_script = matches!(change, Change::Create(_) | Change::Update(_) | Change::Remove);
    let script = needs_script.then(|| kind.manage().apply_script(&change).expose().to_owned());
    (Ok(change), script)
}

pub(super) fn render_result(case: &Case) -> String {
    let (change, script) = evaluate(case);
    let (change_name, reason) = match &change {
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
    let mut out = format!("[expect]\nchange = \"{change_name}\"\n");
    if let Some(reason) = reason {
        let _ = writeln!(out, "reason = {}", toml_string(reason));
    }
    if let Some(script) = script {
        let _ = writeln!(out, "script = {}", toml_multiline(&normalize_script(&script)));
    }
    let input: ResourceCaseInput = case.parse_input();
    if let Some(output) = input.dry_run {
        let parts = parse_kind(case, &input.resource).manage().parse_diff_parts(&output);
        let _ =
            writeln!(out, "diff = {}", toml_multiline(&parts.iter().map(format_part).collect::<String>()));
    }
    if let Ok(change) = change
        && !change.fields().is_empty()
    {
        out.push_str("\n[expect.fields] # from, to\n");
        for field in change.fields() {
            // Mask password verifiers and the CA's id, because they differ in every run.
            let shown = |value: &str| match &*field.name {
                "password" if !value.is_empty() => toml_string("(hash)"),
                "authority" if !value.is_empty() => toml_string("(id)"),
                "content" if case.category == "cluster_files" && !value.is_empty() => toml_string("(keyed)"),
                _ => toml_string(value),
            };
            out += &format!("{} = [{}, {}]\n", toml_key(&field.name), shown(&field.from), shown(&field.to));
        }
    }
    out.replace(&*hacluster::base::node_package::HASH, "PACKAGE_HASH")
}

fn format_part(part: &DiffPart) -> String {
    let field = |FieldChange { name, from, to }: &FieldChange| format!("{name}: {from:?} -> {to:?}\n");
    format!("{}\n{}", part.title, part.fields.iter().map(field).collect::<String>())
}

fn toml_key(name: &str) -> String {
    let bare = |c: char| c.is_ascii_alphanumeric() || "-_".contains(c);
    if name.chars().all(bare) { name.to_owned() } else { toml_string(name) }
}

/// Returns the name and script of every case that leads to a script.
pub(super) fn scripts() -> Vec<(String, String)> {
    let name = |case: &Case| format!("{}-{}", case.category, case.path.file_stem().unwrap().display());
    super::load_cases("resources").iter().filter_map(|case| Some((name(case), evaluate(case).1?))).collect()
}
