//! An operator's working directory, with its own `cluster.toml`, `secrets.toml`, home and state
//! directories. Builds the commands that run hacluster there.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::{Path, PathBuf};
use std::time::Duration;

use tempfile::TempDir;

use crate::binary::tested_binary;
use crate::command::{Result, TimedCommand, slowdown_factor};
use crate::lab::{Lab, repository_root};
use crate::runner::should_keep_lab;

const INVENTORY: &str = "inventories/lab.toml";
/// Longer etcd and Patroni timeouts for slow hosts. Each pair is a line of the inventory and the
/// text to insert after it.
const SLOW_HOST_SETTINGS: [(&str, &str); 2] = [
    ("client_port = 2479\n", "heartbeat_interval = 1000\nelection_timeout = 10000\n"),
    ("preset  = \"fast\"\n", "ttl = 90\nloop_wait = 20\nretry_timeout = 30\n"),
];

/// The contents of `secrets.toml`: the secret values and the public CA certificates.
#[derive(Debug, Clone)]
pub struct Secrets {
    pub values: BTreeMap<String, String>,
    /// The names and values of rotated secrets that some hosts may still have.
    pub previous: Vec<(String, String)>,
    /// The PEM certificates of the CAs that clients trust.
    pub ca_pem: String,
    /// The private parts of the PEM lines of the CA keys.
    pub ca_key_parts: Vec<String>,
}

impl Secrets {
    pub fn value(&self, name: &str) -> Result<&str> {
        self.values.get(name).map(String::as_str).ok_or_else(|| format!("secrets.toml has no {name}"))
    }

    /// Returns the name and value of every secret that must not leak.
    pub fn sensitive_values(&self) -> Vec<(String, String)> {
        let values = self.values.iter().map(|(name, value)| (name.clone(), value.clone()));
        let key = self.ca_key_parts.iter().map(|line| ("authority_key".to_owned(), line.clone()));
        let parts = |(name, value): (String, String)| {
            secret_parts(&value).into_iter().map(move |part| (name.clone(), part))
        };
        values.chain(self.previous.iter().cloned()).flat_map(parts).chain(key).collect()
    }
}

/// Returns the parts of a stored value that are secret. Certificates and the delimiters of PEM are public.
fn secret_parts(value: &str) -> Vec<String> {
    if value.starts_with("-----BEGIN") { private_key_parts(value) } else { vec![value.to_owned()] }
}

/// Returns text from the private part of each PEM-encoded PKCS #8 key. The public part is omitted, because
/// certificates also contain it.
fn private_key_parts(pem: &str) -> Vec<String> {
    let private_part = |key: &str| {
        let lines: Vec<&str> = key.lines().skip(1).take_while(|line| !line.starts_with("-----")).collect();
        match lines[..] {
            // P-256 and P-384 keys start with their private part, and an RSA key ends with it.
            [first, second, _] | [first, second, _, _] => {
                vec![first.to_owned(), second.chars().take(26).collect()]
            }
            [.., line, _] | [line] => vec![line.to_owned()],
            [] => Vec::new(),
        }
    };
    pem.split("-----BEGIN").filter(|block| block.contains("PRIVATE KEY")).flat_map(private_part).collect()
}

/// A temporary directory that holds an operator's files and hacluster's journals.
#[derive(Debug)]
pub struct OperatorDir {
    dir: TempDir,
    binary: PathBuf,
}

impl OperatorDir {
    /// Creates a directory with the lab's inventory as `cluster.toml` and an empty home directory.
    pub fn new(lab: &Lab) -> Result<Self> {
        let binary = tested_binary()?;
        let dir = tempfile::Builder::new()
            .prefix("hacluster-drill-")
            .disable_cleanup(should_keep_lab())
            .tempdir()
            .map_err(|e| e.to_string())?;
        let workdir = Self { dir, binary };
        workdir.write_inventory(lab)?;
        fs::create_dir(workdir.path("home")).map_err(|e| e.to_string())?;
        Ok(workdir)
    }

    /// Resets `cluster.toml` to the lab's inventory, which discards the edits of drills.
    pub fn write_inventory(&self, lab: &Lab) -> Result {
        let text = read(&repository_root().join(INVENTORY))?;
        let text = text.replace("~/.cache/hacluster-lab", &lab.cache.to_string_lossy());
        let insertions = if slowdown_factor() > 1 { &SLOW_HOST_SETTINGS[..] } else { &[] };
        let text =
            insertions.iter().fold(text, |text, (line, extra)| text.replace(line, &format!("{line}{extra}")));
        self.write("cluster.toml", &text).map(drop)
    }

    /// Creates the directory of a second operator, with the same `cluster.toml` and `secrets.toml`
    /// but no local state.
    pub fn fresh_clone(&self, lab: &Lab) -> Result<Self> {
        let other = Self::new(lab)?;
        for name in ["cluster.toml", "secrets.toml"] {
            fs::copy(self.path(name), other.path(name)).map_err(|e| format!("{name}: {e}"))?;
        }
        Ok(other)
    }

    /// Returns the directory of hacluster's run journals. It is inside a state directory that is
    /// named after the path of `cluster.toml`.
    pub fn journal_dir(&self) -> Result<PathBuf> {
        let state = self.path("state/hacluster");
        let only_entry = |dir: &Path| Some(fs::read_dir(dir).ok()?.next()?.ok()?.path());
        let cluster = only_entry(&state).and_then(|inventory| only_entry(&inventory));
        cluster.map(|dir| dir.join("runs")).ok_or(format!("{} has no journals", state.display()))
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    /// Writes a file with mode 0600 in the directory and returns its path.
    pub fn write(&self, name: &str, text: &str) -> Result<PathBuf> {
        let path = self.path(name);
        let result = fs::write(&path, text)
            .and_then(|()| fs::set_permissions(&path, fs::Permissions::from_mode(0o600)));
        result.map_err(|e| format!("{}: {e}", path.display())).map(|()| path)
    }

    /// Writes an edited copy of the built-in playbook or template `name`, and marks it as current.
    pub fn write_copy(&self, name: &str, text: &str) -> Result<PathBuf> {
        let marker = hacluster::inventory::origin::current_marker(name).ok_or("not a built-in file")?;
        fs::create_dir_all(self.path(name).with_file_name("")).map_err(|error| error.to_string())?;
        if name.starts_with("templates/") {
            return self.write(name, &format!("{{# {marker} #}}\n{text}"));
        }
        self.write(name, &text.replacen("[playbook]\n", &format!("[playbook]\n{marker}\n"), 1))
    }

    /// Replaces `from` with `to` in `cluster.toml`. Fails unless `from` occurs exactly once.
    pub fn edit(&self, from: &str, to: &str) -> Result {
        let text = read(&self.path("cluster.toml"))?;
        if text.matches(from).count() != 1 {
            return Err(format!("{INVENTORY} has not exactly one '{from}'"));
        }
        self.write("cluster.toml", &text.replace(from, to)).map(drop)
    }

    pub fn secrets(&self) -> Result<Secrets> {
        let text = read(&self.path("secrets.toml"))?;
        let table: toml::Table = text.parse().map_err(|_| "secrets.toml is not valid TOML".to_owned())?;
        let text_of = |table: &toml::Table, name: &str| {
            table.get(name).and_then(toml::Value::as_str).map(str::to_owned)
        };
        let current = |name: &str| text_of(&table, name).unwrap_or_default();
        // During a CA rotation, `succession` holds the next or the previous CA, and clients trust
        // both.
        let other = table.get("succession").and_then(toml::Value::as_table);
        let other = |name: &str| other.and_then(|other| text_of(other, name)).unwrap_or_default();
        let ca_pem = current("authority_certificate") + &other("certificate");
        let ca_key_parts = private_key_parts(&(current("authority_key") + &other("key")));
        let previous = table.get("previous").and_then(toml::Value::as_table).into_iter().flatten();
        let previous = previous
            .flat_map(|(name, list)| list.as_array().into_iter().flatten().map(move |value| (name, value)))
            .filter_map(|(name, value)| Some((format!("{name}, before"), value.as_str()?.to_owned())))
            .collect();
        let values = table.get("values").and_then(toml::Value::as_table).into_iter().flatten();
        let values =
            values.filter_map(|(name, value)| Some((name.clone(), value.as_str()?.to_owned()))).collect();
        Ok(Secrets { values, previous, ca_pem, ca_key_parts })
    }

    /// Builds a command that runs hacluster in this directory, inside the lab's network.
    pub fn hacluster(&self, lab: &Lab, limit: Duration, args: &[&str]) -> TimedCommand {
        let binary = self.binary.to_string_lossy();
        lab.in_network(limit, &[&[binary.as_ref()], args].concat())
            .dir(self.dir.path())
            .env("HOME", self.path("home"))
            .env("XDG_STATE_HOME", self.path("state"))
    }

    /// Builds a shell command that runs in this directory, inside the lab's network, with
    /// `hacluster` on its `PATH`.
    pub fn shell(&self, lab: &Lab, limit: Duration, script: &str) -> Result<TimedCommand> {
        let bin = self.path("bin");
        let link = bin.join("hacluster");
        if fs::read_link(&link).ok().as_ref() != Some(&self.binary) {
            let _ = fs::remove_file(&link);
            let linked = fs::create_dir_all(&bin).and_then(|()| symlink(&self.binary, link));
            linked.map_err(|error| format!("{}: {error}", bin.display()))?;
        }
        let path = format!("{}:{}", bin.display(), std::env::var("PATH").unwrap_or_default());
        Ok(lab
            .in_network(limit, &["sh", "-c", script])
            .dir(self.dir.path())
            .env("PATH", path)
            .env("HOME", self.path("home"))
            .env("XDG_STATE_HOME", self.path("state")))
    }

    /// Returns the ID of the hacluster process that runs the subcommand `command` in this
    /// directory.
    pub fn find_pid(&self, command: &str) -> Result<u32> {
        let workdir = fs::canonicalize(self.dir.path()).map_err(|e| e.to_string())?;
        let matching_pid = |pid: u32| {
            let proc = Path::new("/proc").join(pid.to_string());
            let line = fs::read(proc.join("cmdline")).ok()?;
            let mut args = line.split(|byte| *byte == 0).map(String::from_utf8_lossy);
            let is_hacluster = args.next()? == self.binary.to_string_lossy() && args.next()? == command;
            (is_hacluster && fs::read_link(proc.join("cwd")).ok()? == workdir).then_some(pid)
        };
        let entries = fs::read_dir("/proc").map_err(|e| e.to_string())?.flatten();
        let mut pids = entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok());
        pids.find_map(matching_pid)
            .ok_or_else(|| format!("no hacluster {command} runs in {}", workdir.display()))
    }

    /// Runs another build of hacluster from now on, and returns the previous one.
    pub fn use_program(&mut self, program: PathBuf) -> PathBuf {
        std::mem::replace(&mut self.binary, program)
    }

    pub fn binary(&self) -> &Path {
        &self.binary
    }
}

pub fn read(path: &Path) -> Result<String> {
    fs::read_to_string(path).map_err(|e| format!("{}: {e}", path.display()))
}

/// Parses the summary line of a plan into the numbers of resources to add, change and remove.
/// Returns `None` if the plan reports no changes.
pub fn plan_counts(stdout: &str) -> Result<Option<[usize; 3]>> {
    if let Some(line) = stdout.lines().rev().find(|l| l.trim_start().starts_with("Plan: ")) {
        let numbers: Vec<usize> =
            line.split(|c: char| !c.is_ascii_digit()).filter_map(|n| n.parse().ok()).collect();
        return match numbers[..] {
            [add, change, remove, ..] => Ok(Some([add, change, remove])),
            _ => Err(format!("a plan's last line with no three numbers: {line}")),
        };
    }
    if stdout.contains("No changes") {
        return Ok(None);
    }
    Err(format!("neither 'Plan: ...' nor 'No changes' in:\n{stdout}"))
}
