//! Tests that each inventory string and secret is either rejected or reaches the rendered files
//! unchanged.
//!
//! The keys come from the schema, so new keys are covered. Each value contains a unique tag such as
//! `zq017`, followed by special characters. Every rendered file is parsed, and each parsed value
//! that contains the tag must also contain those characters.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use hacluster::base::problem::{Problem, Problems, Severity};
use hacluster::inventory::{self, Catalog};
use hacluster::playbook::render::{RenderError, Renderer};
use hacluster::playbook::resource::Kind;
use hacluster::secrets::secret::Secret;
use rand::SeedableRng;
use rand::rngs::StdRng;
use rand::seq::SliceRandom;
use toml::{Table, Value};

use super::key_effects::{base_inventory, set_value};
use super::readers::read_values;
use super::{Cluster, lab_with};

const SPECIAL: [&str; 34] = [
    " ", "'", "\"", "\\", "\\t", "$", "$(id)", "`", "%", "%(type)s", "#", " #", ";", ":", ": ", ",", "=",
    "&", "|", "<", "*", "?", "!", "[", "{", "@", "+", "/", "~", "é", "漢", "\u{ffff}", "\u{85}", "\n",
];

/// Valid values of the different types. `{}` is replaced by the tag and the special characters.
const SAMPLES: [&str; 11] = [
    "{}",
    "/srv/{}",
    "https://{}",
    "http://{}",
    "v1.2.3-{}",
    "{}@example.org",
    "1{}",
    "example.org/{}:1",
    "secret://{}",
    "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIHGsPtUqHXiJEkGmZcJzNXg0bGGqYLkgfPRkCmqJkWtR {}",
    "x.{}",
];

/// Functions that build each TOML structure in which a string can appear as the value of a key.
const SHAPES: [fn(&str) -> Value; 7] = [
    |text| text.into(),
    |text| vec![text].into(),
    |text| entry("x.y", text),
    |text| entry("/y", &format!("nas:/{text}")),
    |text| entry(text, "192.168.15.9"),
    |text| entry(text, "secret://y"),
    |text| entry(&format!("/{text}"), "nas:/y"),
];

/// Keys and the templates that they must reach, which shows that the test finds values at all.
const KNOWN_ARRIVALS: [(&str, &str); 6] = [
    ("s3.bucket", "sh"),
    ("s3.prefix", "backup/pgbackrest.conf.j2"),
    ("timescaledb.parameters", "timescaledb/postgresql.conf.j2"),
    ("postgres.parameters", "patroni/dcs.json.j2"),
    ("app.env", "app/objects.yaml.j2"),
    ("pihole.url", "pihole/names.sh.j2"),
];

/// Returns whether the type of a key accepts a TOML value.
type Accepts = fn(&str) -> bool;

fn entry(key: &str, value: &str) -> Value {
    Table::from_iter([(key.to_owned(), value.into())]).into()
}

/// Runs `test` with a fixed seed, and with further seeds for `HACLUSTER_PROPERTY_SECONDS`.
fn with_seeds(test: fn(&mut StdRng)) {
    let seconds = std::env::var("HACLUSTER_PROPERTY_SECONDS").map_or(0, |text| text.parse().unwrap());
    let end = Instant::now() + Duration::from_secs(seconds);
    for seed in (0..10_000).take_while(|seed| *seed == 0 || Instant::now() < end) {
        let outcome = std::panic::catch_unwind(|| test(&mut StdRng::seed_from_u64(seed)));
        assert!(outcome.is_ok(), "failed with seed {seed}");
    }
}

fn shuffled(random: &mut StdRng) -> Vec<&'static str> {
    let mut special = SPECIAL.to_vec();
    special.shuffle(random);
    special
}

/// Returns each inventory key that is not a table, with a function that checks the key's type.
fn leaf_keys() -> Vec<(String, Accepts)> {
    let schema = Catalog::built_in().schema();
    let keys = schema.tables().flat_map(|(table, keys)| keys.iter().map(move |key| (table, key)));
    let keys =
        keys.map(|(table, key)| (format!("{table}.{}", key.name).trim_matches('.').to_owned(), key.accepts));
    // These keys cannot join the full inventory. `sites.rs` and the inventory cases check their free text.
    let keys = keys.filter(|(path, _)| !super::key_effects::is_about_sites(path));
    // No other key is read if `cluster.extends` does not name a file.
    keys.filter(|(path, _)| schema.keys(path).is_empty() && path != "cluster.extends").collect()
}

fn errors(document: &Table) -> Vec<Problem> {
    let problems = inventory::parse("cluster.toml", document.to_string().as_bytes()).err();
    let problems = problems.into_iter().flat_map(|Problems(problems)| problems);
    problems.filter(|problem| problem.severity == Severity::Error).collect()
}

fn is_at_tag(problem: &Problem, tag: &str) -> bool {
    let text = &problem.source.text;
    problem.labels.iter().any(|(span, _)| {
        let start = text[..span.start].rfind('\n').unwrap_or(0);
        let end = text[span.end..].find('\n').map_or(text.len(), |length| span.end + length);
        text[start..end].contains(tag)
    })
}

/// Returns an inventory that uses every component.
fn full_inventory() -> Table {
    let mut document = base_inventory();
    let more = "app.database = 'shop'\ndumps.offsite = true\nbackup.offsite = 'daily'";
    // Grant CREATE, because that privilege is valid for both databases and schemas.
    set_value(&mut document, "postgres.grant.privileges", &vec!["CREATE"].into());
    set_value(&mut document, "app.name", &"store".into());
    set_value(&mut document, "job.app", &"store".into());
    set_value(&mut document, "receiver.username", &"ops".into());
    set_value(&mut document, "receiver.password", &"secret://smtp".into());
    set_value(&mut document, "monitoring.heartbeat_url", &"secret://heartbeat".into());
    for (table, keys) in more.parse::<Table>().unwrap() {
        document[&table].as_table_mut().unwrap().extend(keys.as_table().unwrap().clone());
    }
    document
}

/// Returns the cluster, and a variant that uses the templates' other branches.
fn clusters(document: &Table) -> [Cluster; 2] {
    let mut variant = document.clone();
    set_value(&mut variant, "sentinel.enabled", &false.into());
    set_value(&mut variant, "backup.repository", &"s3".into());
    set_value(&mut variant, "dns.resolver", &"unbound".into());
    variant["backup"].as_table_mut().unwrap().retain(|key, _| !["offsite", "host"].contains(&key));
    [document, &variant].map(|document| {
        let parsed = inventory::parse("cluster.toml", document.to_string().as_bytes());
        Cluster::from_inventory(parsed.unwrap_or_else(|problems| panic!("{problems}")))
    })
}

/// Returns the rendered templates and the shell commands, and the errors of refused values.
fn render_all(cluster: &Cluster) -> (BTreeSet<(String, String)>, Vec<Problem>) {
    let (mut texts, mut refusals, mut seen) = (BTreeSet::new(), Vec::new(), BTreeSet::new());
    for resource in &cluster.resources {
        let manage = resource.kind.manage();
        let host = &resource.hosts[0];
        for name in manage.templates().into_iter().filter(|name| seen.insert((*name, host == "nas"))) {
            match resource.render(&cluster.renderer, name, &cluster.facts(host)) {
                Ok(text) => drop(texts.insert((name.to_owned(), text))),
                Err(RenderError::Problems(Problems(problems))) => refusals.extend(problems),
                Err(error) => panic!("{name}: {error}"),
            }
        }
        let mut commands: Vec<&str> = manage.guard().map(|(check, _)| &**check).into_iter().collect();
        match &resource.kind {
            Kind::Command(command) => commands.push(&command.run),
            Kind::Unit(unit) => {
                commands.extend(unit.live.iter().map(|live| &*live.command).chain(unit.healthy.as_deref()));
            }
            Kind::File(file) => texts.extend(file.content.clone().map(|text| ("content".to_owned(), text))),
            _ => {}
        }
        texts.extend(commands.into_iter().map(|text| ("sh".to_owned(), text.to_owned())));
    }
    (texts, refusals)
}

/// Kubernetes reads `$$` as `$` in the command and the variables of a container.
fn is_expanded_by_kubernetes(name: &str, template: &str) -> bool {
    let keys = ["app.command", "app.entrypoint", "app.migrate", "app.env", "job.command"];
    matches!(template, "app/objects.yaml.j2" | "app/migration.yaml.j2")
        && keys.iter().any(|key| name.starts_with(key))
}

/// Checks that all tagged test values in `texts` are unchanged. Returns the name and template of
/// each value that was found.
fn read_back(
    texts: &BTreeSet<(String, String)>,
    sent: &BTreeMap<String, (String, String)>,
) -> BTreeSet<String> {
    let (mut arrived, mut altered) = (BTreeSet::new(), BTreeSet::new());
    for (template, text) in texts {
        for value in read_values(template, text) {
            for (start, _) in value.match_indices("zq") {
                let Some((name, expected)) = value.get(start..start + 5).and_then(|tag| sent.get(tag)) else {
                    continue;
                };
                // The `xn--` form of an international host name starts with the name's ASCII characters.
                let ascii: String = expected.chars().filter(char::is_ascii).chain(['-']).collect();
                let expected = if value[..start].ends_with("xn--") { &ascii } else { expected };
                // The encrypted directory is the parent of the data directory.
                let is_parent = name == "postgres.data"
                    && (template.starts_with("encryption/") || value.starts_with("DIRECTORIES="));
                let expected =
                    expected.rsplit_once('/').filter(|_| is_parent).map_or(&**expected, |split| split.0);
                let found = if is_expanded_by_kubernetes(name, template) {
                    value[start..].replace("$$", "$")
                } else {
                    value[start..].to_owned()
                };
                if !found.starts_with(expected) {
                    altered.insert(format!("{name} in {template} is {value:?}, not {expected:?}"));
                }
                arrived.insert(format!("{name} in {template}"));
            }
        }
    }
    assert!(altered.is_empty(), "{}", Vec::from_iter(altered).join("\n"));
    arrived
}

/// Sets a key. A changed `name` is also changed wherever the inventory refers to it.
fn with_value(document: &Table, path: &str, value: &Value) -> Table {
    let old = path.split('.').try_fold(Value::from(document.clone()), |value, key| {
        value.get(0).unwrap_or(&value).get(key).cloned()
    });
    let mut changed = document.clone();
    if let Some(old) = old.filter(|_| path.rsplit('.').next() == Some("name")) {
        let as_tag = |name: &Value| Value::from(format!("@{}", name.as_str().unwrap())).to_string();
        let text = document.to_string().replace(&old.to_string(), &value.to_string());
        changed = text.replace(&as_tag(&old), &as_tag(value)).parse().unwrap();
    }
    set_value(&mut changed, path, value);
    changed
}

/// Returns a value with all the special characters that the key's type accepts, and its tagged part.
fn accepted_value(
    accepts: impl Fn(&str) -> Option<Value>,
    tag: &str,
    random: &mut StdRng,
) -> Option<(Value, String)> {
    let mut tagged = format!("{tag}x");
    accepts(&tagged)?;
    for special in shuffled(random) {
        let longer = format!("{tagged}{special}x");
        if accepts(&longer).is_some() {
            tagged = longer;
        }
    }
    Some((accepts(&tagged)?, tagged))
}

/// Returns false if `text` would end the host name of a URL, or add a password, which is always refused.
fn fits_into_url(text: &str) -> bool {
    !text.contains('/') && !text.split_once(':').is_some_and(|(_, rest)| rest.contains('@'))
}

/// Puts a test value with a unique tag into each key that accepts one. Returns the key and the
/// value for each tag.
fn fill_keys(document: &mut Table, random: &mut StdRng) -> BTreeMap<String, (String, String)> {
    let (mut sent, mut misplaced) = (BTreeMap::new(), Vec::new());
    // Each key takes a parse of the whole inventory.
    let sampled = crate::tier::sample(leaf_keys().into_iter().map(|(path, _)| path), 4);
    let is_chosen =
        |path: &String| sampled.contains(path) || KNOWN_ARRIVALS.iter().any(|(key, _)| key == path);
    for (path, accepts) in leaf_keys().into_iter().filter(|(path, _)| is_chosen(path)) {
        for shape in SHAPES {
            let tag = format!("zq{:03}", sent.len());
            let candidates = SAMPLES.into_iter().filter_map(|sample| {
                let fits = |tagged: &str| !sample.starts_with("http") || fits_into_url(tagged);
                let value = |tagged: &str| fits(tagged).then(|| shape(&sample.replace("{}", tagged)));
                accepted_value(
                    |tagged| value(tagged).filter(|value| accepts(&value.to_string())),
                    &tag,
                    random,
                )
            });
            // Skip the keys whose values must name existing files.
            for (value, tagged) in candidates
                .filter(|_| !["manifests.files", "compose.file", "nomad.jobs"].contains(&&*path))
                .collect::<Vec<_>>()
            {
                let changed = with_value(document, &path, &merged(document, &path, value));
                let errors = errors(&changed);
                if errors.is_empty() {
                    *document = changed;
                    sent.insert(tag, (path.clone(), tagged));
                    break;
                }
                // Also accept an error that points at the table's header, where errors about a whole table
                // are reported.
                let is_at_key =
                    |error: &Problem| is_at_tag(error, &tag) || is_at_tag(error, &format!("[{path}]"));
                if !errors.iter().any(is_at_key) {
                    misplaced.push(format!("{path}: {}", Problems(errors)));
                }
            }
        }
    }
    assert!(misplaced.is_empty(), "refused at another line: {misplaced:#?}");
    sent
}

/// Adds the existing entries of the table at `path` to `value`.
fn merged(document: &Table, path: &str, mut value: Value) -> Value {
    let old = path.split('.').try_fold(document, |table, key| table.get(key)?.as_table());
    if let (Some(table), Some(old)) = (value.as_table_mut(), old) {
        table.extend(old.clone());
    }
    value
}

#[test]
fn an_accepted_string_arrives_unchanged() {
    with_seeds(|random| {
        let mut document = full_inventory();
        let sent = fill_keys(&mut document, random);
        let mut arrived = BTreeSet::new();
        for cluster in clusters(&document) {
            let (texts, refusals) = render_all(&cluster);
            assert_eq!(refusals, []);
            arrived.extend(read_back(&texts, &sent));
        }
        for (key, template) in KNOWN_ARRIVALS {
            assert!(arrived.contains(&format!("{key} in {template}")), "{key} in {template}: {arrived:#?}");
        }
    });
}

#[test]
fn a_string_that_a_key_does_not_accept_is_refused_at_its_line() {
    with_seeds(|random| {
        let base = full_inventory();
        for keys in leaf_keys().chunks(30) {
            let mut document = base.clone();
            for (index, (path, accepts)) in keys.iter().enumerate() {
                let values = shuffled(random).into_iter().map(|special| format!("zq{index:03}{special}x"));
                let mut values = values.map(Value::from);
                set_value(&mut document, path, &values.find(|value| !accepts(&value.to_string())).unwrap());
            }
            let errors = errors(&document);
            for (index, (path, _)) in keys.iter().enumerate() {
                // A literal value where a secret belongs is redacted in the error, so the error
                // does not show the test value's tag.
                let is_secret = |error: &Problem| error.code == "HAC-E060";
                let name = path.rsplit('.').next().unwrap();
                let is_refused = |error: &Problem| {
                    is_at_tag(error, &format!("zq{index:03}")) || is_secret(error) && is_at_tag(error, name)
                };
                assert!(errors.iter().any(is_refused), "{path}: {}", Problems(errors));
            }
        }
    });
}

#[test]
fn a_reference_to_a_secret_is_resolved_or_refused() {
    let (base, mut resolving) = (full_inventory(), Vec::new());
    for (path, accepts) in leaf_keys() {
        // A key that also takes other text must either refuse the reference, or know references.
        let takes_text = |shape: &&fn(&str) -> Value| {
            ["a", "secret://a"].iter().all(|text| accepts(&shape(text).to_string()))
        };
        let shapes: [fn(&str) -> Value; 4] = [SHAPES[0], SHAPES[1], SHAPES[2], |text| entry("A", text)];
        let Some(shape) = shapes.iter().find(takes_text) else { continue };
        let mut document = base.clone();
        set_value(&mut document, &path, &shape("secret://zq"));
        if !errors(&document).iter().any(|error| is_at_tag(error, "secret://zq")) {
            resolving.push(path);
        }
    }
    assert_eq!(resolving, ["app.env", "app.files", "app.build_args", "compose.env"]);
}

#[test]
fn a_secret_is_refused_by_name_or_arrives_unchanged() {
    with_seeds(|random| {
        let mut arrived = BTreeSet::new();
        for mut cluster in clusters(&full_inventory()) {
            for left_out in ["", "\n", "\n '\"%"] {
                let (mut secrets, mut sent) = (cluster.secrets.with_generated(&[]), BTreeMap::new());
                for (index, (name, _)) in cluster.secrets.iter().enumerate() {
                    let mut special = shuffled(random);
                    special.retain(|text| !text.contains(|c| left_out.contains(c)));
                    let value = format!("zq{index:03}{}x", special.concat());
                    secrets = secrets.set(name, Secret::new(value.clone()));
                    sent.insert(format!("zq{index:03}"), (name.to_owned(), value));
                }
                cluster.renderer = Renderer::new(None, Some(Arc::new(secrets)));
                let (texts, refusals) = render_all(&cluster);
                for refusal in refusals {
                    assert_eq!(refusal.code, "HAC-E155", "{refusal}");
                    assert!(refusal.help.unwrap().contains("secrets set") && !refusal.message.contains("zq"));
                }
                // Skip shell scripts if the test values contain line breaks, because `shell_words` parses
                // single lines. A separate test covers line breaks in the `sh` filter.
                let texts =
                    texts.into_iter().filter(|(_, text)| !left_out.is_empty() || !text.starts_with("#!"));
                arrived.extend(read_back(&texts.collect(), &sent));
            }
        }
        insta::assert_snapshot!("secrets_that_arrive", arrived.into_iter().collect::<Vec<_>>().join("\n"));
    });
}

/// Returns the codes of the errors after `lines` were added to a table of the full inventory.
fn codes_with(table: &str, lines: &str) -> Vec<&'static str> {
    let mut document = full_inventory();
    document[table].as_table_mut().unwrap().extend(lines.parse::<Table>().unwrap());
    errors(&document).iter().map(|error| error.code).collect()
}

#[test]
fn typed_keys_refuse_what_their_service_cannot_use() {
    for (table, lines, code) in [
        ("s3", "bucket = 'b$(id -un)'", "HAC-E030"),
        ("s3", "endpoint = 's3.example.org/bucket'", "HAC-E030"),
        ("dns", "records = { 'a/b' = '10.0.0.1' }", "HAC-E030"),
        ("app", "memory = '256 megs'", "HAC-E030"),
        ("app", "env = { 'A=B' = 1 }", "HAC-E030"),
        ("ingress", "version = 'v3.7.15-a #b'", "HAC-E019"),
        ("backup", "full = \"Sun\\u00a002:00\"", "HAC-E018"),
        ("timescaledb", "parameters = { work_memm = '64MB' }", "HAC-E051"),
        ("timescaledb", "parameters = { work_mem = '64 mb' }", "HAC-E051"),
        ("timescaledb", "parameters = { 'a = b' = 1 }", "HAC-E030"),
    ] {
        assert_eq!(codes_with(table, lines), [code], "{lines}");
    }
}

#[test]
fn typed_keys_accept_unusual_values_that_work() {
    for (table, lines) in [
        ("s3", "bucket = 'tenant:Old_Bucket.1'\nendpoint = '[fd00::1]:9000'\nprefix = 'my backups/é'"),
        ("dns", "records = { '*.Lab.example' = '10.0.0.1', '_srv.example.' = '10.0.0.2' }"),
        ("app", "memory = '1.5Gi'\ncpu = '.5'\nimage = 'host:5000/a_b:V1'\nenv = { 'spring.a-b' = 1 }"),
        (
            "timescaledb",
            "parameters = { TimeZone = 'UTC', jit = 'f', work_mem = '64 MB', include_dir = 'd' }",
        ),
    ] {
        assert_eq!(codes_with(table, lines), [""; 0], "{lines}");
    }
}

#[test]
fn an_endpoint_may_be_a_url_and_a_boolean_variable_is_lower_case() {
    let mut document = full_inventory();
    set_value(&mut document, "s3.endpoint", &"https://s3.example.org/".into());
    set_value(&mut document, "app.env", &"DEBUG = true".parse::<Table>().unwrap().into());
    let cluster =
        Cluster::from_inventory(inventory::parse("cluster.toml", document.to_string().as_bytes()).unwrap());
    let all: String = render_all(&cluster).0.into_iter().map(|(_, text)| text).collect();
    for line in ["endpoint = https://s3.example.org\n", "{name: \"DEBUG\", value: \"true\"}"] {
        assert!(all.contains(line), "{line}");
    }
}

#[test]
fn a_quoted_secret_is_still_redacted() {
    let mut cluster = lab_with("[redis]", "[redis]");
    cluster.secrets = Arc::new(cluster.secrets.set("redis", Secret::new("correct \"horse\" \\ staple")));
    cluster.renderer = Renderer::new(None, Some(Arc::clone(&cluster.secrets)));
    assert!(cluster.file_text("node1/file:/etc/redis/redis.conf").contains("\nrequirepass \"(redis)\"\n"));
}
