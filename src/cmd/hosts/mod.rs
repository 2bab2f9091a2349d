//! The `hosts trust` command, which compares each host's SSH keys with the known-hosts files and
//! pins a key once it is confirmed.

pub(crate) mod args;

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use serde_json::json;

use crate::cmd::hosts::args::{HostsCommand, TrustArgs};
use crate::cmd::runtime::block_on;
use crate::connection::{source_location, targets};
use crate::exec::classify_unreachable;
use crate::plan::{Unreachable, UnreachableKind};
use crate::project::options::Globals;
use crate::project::secrets_access::SecretsAccess;
use crate::report::error::{Exit, Failure, Reason};
use crate::report::ui::Ui;
use crate::transport::{
    Dialer, OfferedKey, SshTarget, TransportError, pin_host_key, scan_host_keys, verify_host_key,
};
use crate::workspace::{Workspace, tolerant_load};

/// The result of comparing a host's key with the known-hosts files.
#[derive(Debug, Clone, PartialEq, Eq)]
enum HostKeyStatus {
    Known,
    New,
    Changed { file: PathBuf, line: usize, pinned: String },
}

/// The decision whether to trust a host's SSH key. The number in a variant is an index into the keys that
/// the host offers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum TrustDecision {
    AlreadyTrusted,
    Trust(usize),
    Prompt(usize),
}

/// The keys that a host offers, and how they compare with the known-hosts files.
struct HostKeyScan {
    target: SshTarget,
    offers: Vec<OfferedKey>,
    status: HostKeyStatus,
}

pub(super) fn run(ui: &Ui, globals: &Globals, command: &HostsCommand) -> Result<Exit, Failure> {
    let HostsCommand::Trust(args) = command;
    trust(ui, &tolerant_load::workspace(ui, globals, SecretsAccess::Skip)?, args)
}

/// Scans and trusts the keys of the hosts in `args`. Returns `Exit::Unreachable` if a host could
/// not be scanned.
pub(super) fn trust(ui: &Ui, workspace: &Workspace, args: &TrustArgs) -> Result<Exit, Failure> {
    let (targets, unknown_names) = block_on(targets::resolve_targets(workspace, &args.nodes))??;
    workspace.check_hosts(&unknown_names)?;
    let mut exit = Exit::Clean;
    // Hosts are handled one at a time. An unreachable host does not stop the others.
    for target in with_untrusted_jump_hosts(targets)? {
        let host = target.name.clone();
        let with_location = |failure| {
            source_location::add_connection_hints(workspace, failure, &host, UnreachableKind::Untrusted)
        };
        match block_on(scan_host(target, args))? {
            Ok(scan) => trust_scanned_host(ui, &scan, args).map_err(with_location)?,
            Err(error @ TransportError::HostKeyRevoked { .. }) => {
                return Err(with_location(Failure::new(Reason::Unsafe, error.to_string())));
            }
            Err(error) => {
                let mut hosts = BTreeMap::from([(host, classify_unreachable(&error))]);
                source_location::annotate_unreachable(workspace, &mut hosts);
                print_unreachable(ui, &hosts)?;
                exit = Exit::Unreachable;
            }
        }
    }
    Ok(exit)
}

/// Puts before each target the jump hosts on the way to it that are not known to be trusted.
fn with_untrusted_jump_hosts(targets: Vec<SshTarget>) -> Result<Vec<SshTarget>, Failure> {
    let (mut all, mut seen) = (Vec::new(), BTreeSet::new());
    for target in targets {
        seen.insert(target.route());
        let jumps: Vec<_> =
            std::iter::successors(target.via.as_deref(), |jump| jump.via.as_deref()).collect();
        for jump in jumps.into_iter().rev().filter(|jump| seen.insert(jump.route())) {
            let verdict = block_on(verify_host_key(jump, &Dialer::default()))?;
            all.extend(verdict.is_err_and(|error| error.is_untrusted()).then(|| jump.clone()));
        }
        all.push(target);
    }
    Ok(all)
}

fn print_unreachable(ui: &Ui, hosts: &BTreeMap<String, Unreachable>) -> Result<(), Failure> {
    for (host, Unreachable { kind, why }) in hosts {
        ui.json(&json!({ "type": "unreachable", "host": host, "cause": kind, "message": why }))?;
        if !ui.is_json() {
            ui.print_error(why);
        }
    }
    Ok(())
}

async fn scan_host(target: SshTarget, args: &TrustArgs) -> Result<HostKeyScan, TransportError> {
    let dialer = Dialer::default();
    let is_requested = |offer: &OfferedKey| args.fingerprint.contains(&offer.fingerprint);
    let is_sufficient =
        |offer: &OfferedKey| is_requested(offer) || (args.accept_new && args.fingerprint.is_empty());
    let offers = scan_host_keys(&target, &dialer, is_sufficient).await?;
    let status = match verify_host_key(&target, &dialer).await {
        Ok(()) => HostKeyStatus::Known,
        Err(TransportError::HostKeyUnknown(_)) => HostKeyStatus::New,
        Err(TransportError::HostKeyChanged(change)) => HostKeyStatus::Changed {
            file: change.location.file,
            line: change.location.line,
            pinned: change.pinned,
        },
        Err(error) => return Err(error),
    };
    Ok(HostKeyScan { target, offers, status })
}

/// Decides whether to trust a key, prompts if necessary, and pins the key.
fn trust_scanned_host(ui: &Ui, scan: &HostKeyScan, args: &TrustArgs) -> Result<(), Failure> {
    let fingerprints: Vec<&str> = scan.offers.iter().map(|offer| offer.fingerprint.as_str()).collect();
    let decision = decide_trust(&scan.target.name, &scan.status, &fingerprints, args)?;
    ui.print(&scan.text(decision))?;
    let trusted_index = match decision {
        TrustDecision::AlreadyTrusted => None,
        TrustDecision::Trust(index) => Some(index),
        TrustDecision::Prompt(index) => {
            prompt_for_trust(ui, scan, index)?;
            Some(index)
        }
    };
    if let Some(index) = trusted_index {
        let file = scan.known_hosts_file();
        let failed =
            |error| Failure::new(Reason::Internal, format!("cannot write {}: {error}", file.display()));
        pin_host_key(&scan.target, file, &scan.offers[index]).map_err(failed)?;
        let message = format!(
            "{}: trusted host key {} (saved in {}).",
            scan.target.name,
            fingerprints[index],
            file.display()
        );
        ui.print(&format!("{message}\n"))?;
    }
    ui.json(&scan.json(trusted_index))?;
    Ok(())
}

/// Decides which of a host's SSH keys to trust.
///
/// A fingerprint given on the command line overrides a pinned key. Without a fingerprint, a changed key
/// always requires a prompt.
fn decide_trust(
    node: &str,
    status: &HostKeyStatus,
    fingerprints: &[&str],
    args: &TrustArgs,
) -> Result<TrustDecision, Failure> {
    let requested =
        fingerprints.iter().position(|offered| args.fingerprint.iter().any(|given| given == offered));
    match (status, requested) {
        (_, None) if !args.fingerprint.is_empty() => {
            let message =
                format!("no host key of {node} matches --fingerprint; it offers {}", fingerprints.join(", "));
            Err(Failure::new(Reason::Unsafe, message).hint(
                "possible man-in-the-middle attack: verify the key on the node's console; no key was trusted",
            ))
        }
        (HostKeyStatus::Known, _) => Ok(TrustDecision::AlreadyTrusted),
        (_, Some(index)) => Ok(TrustDecision::Trust(index)),
        (HostKeyStatus::New, None) if args.accept_new => Ok(TrustDecision::Trust(0)),
        _ => Ok(TrustDecision::Prompt(0)),
    }
}

fn prompt_for_trust(ui: &Ui, scan: &HostKeyScan, index: usize) -> Result<(), Failure> {
    let node = &scan.target.name;
    let question = format!("Trust the {} key?\n  Only 'yes' will be accepted: ", scan.offers[index].kind);
    match ui.prompt(&question)?.as_deref() {
        Some("yes") => Ok(()),
        Some(_) => Err(Failure::new(Reason::Declined, format!("{node}: no key was trusted"))),
        None => {
            let failure = Failure::new(
                Reason::Declined,
                format!("{node}: cannot prompt in a non-interactive session: no key was trusted"),
            );
            let offered = &scan.offers[index].fingerprint;
            let hint = format!(
                "verify the key on the node's console, then run this again with --fingerprint {offered}"
            );
            let changed = scan.status != HostKeyStatus::New;
            let accept_new_hint = "--accept-new does not accept a changed host key";
            Err(if changed { failure.hint(hint).hint(accept_new_hint) } else { failure.hint(hint) })
        }
    }
}

impl HostKeyScan {
    /// Returns the known-hosts file to write: the file that has the outdated key, or else the first file.
    fn known_hosts_file(&self) -> &Path {
        match &self.status {
            HostKeyStatus::Changed { file, .. } => file,
            _ => self.target.known_hosts.first().map_or(Path::new(""), PathBuf::as_path),
        }
    }

    fn text(&self, decision: TrustDecision) -> String {
        let (node, peer) = (&self.target.name, self.target.peer());
        if decision == TrustDecision::AlreadyTrusted {
            return format!("{node} ({peer}) is already trusted.\n");
        }
        let mut text = format!("{node} ({peer}) offers these host keys:\n");
        for offer in &self.offers {
            text.push_str(&format!("  {} {}\n", offer.kind, offer.fingerprint));
        }
        let file = self.known_hosts_file().display();
        text.push_str(&match &self.status {
            HostKeyStatus::Changed { line, pinned, .. } => format!(
                "{file}:{line} has a different key:\n  {pinned}\nEither the node was reinstalled, or this is a man-in-the-middle attack.\n"
            ),
            _ => format!("{file} has no key for this node.\n"),
        });
        if let TrustDecision::Trust(number) | TrustDecision::Prompt(number) = decision {
            text.push_str(&format!(
                "Verify the fingerprint on the node's console: ssh-keygen -lf {}\nOtherwise, this is trust on first use.\n",
                self.offers[number].file
            ));
        }
        text
    }

    fn json(&self, trusted_index: Option<usize>) -> serde_json::Value {
        let offers = self.offers.iter();
        let pinned = match &self.status {
            HostKeyStatus::Changed { pinned, .. } => Some(pinned),
            _ => None,
        };
        json!({
            "type": "host_key",
            "host": self.target.name,
            "offered": offers.map(|o| json!({ "kind": o.kind, "fingerprint": o.fingerprint })).collect::<Vec<_>>(),
            "pinned": pinned,
            "trusted": trusted_index.map(|number| &self.offers[number].fingerprint),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn trust_decision_depends_on_key_status_and_flags() {
        let changed =
            HostKeyStatus::Changed { file: "known_hosts".into(), line: 3, pinned: "ssh-rsa SHA256:x".into() };
        let args = |fingerprint: &[&str], accept_new| TrustArgs {
            fingerprint: fingerprint.iter().map(|print| (*print).to_owned()).collect(),
            accept_new,
            ..TrustArgs::default()
        };
        let decide = |status: &HostKeyStatus, args: &TrustArgs| decide_trust("n1", status, &["a", "b"], args);
        // Each case lists the key status, `--fingerprint`, `--accept-new` and the expected decision.
        for (status, fingerprints, new, expected) in [
            (&HostKeyStatus::Known, &[][..], false, TrustDecision::AlreadyTrusted),
            (&HostKeyStatus::Known, &["b"], false, TrustDecision::AlreadyTrusted),
            (&HostKeyStatus::New, &[], false, TrustDecision::Prompt(0)),
            (&HostKeyStatus::New, &[], true, TrustDecision::Trust(0)),
            (&HostKeyStatus::New, &["other", "b"], false, TrustDecision::Trust(1)),
            (&changed, &[], false, TrustDecision::Prompt(0)),
            (&changed, &[], true, TrustDecision::Prompt(0)),
            (&changed, &["b"], false, TrustDecision::Trust(1)),
        ] {
            assert_eq!(
                decide(status, &args(fingerprints, new)).unwrap(),
                expected,
                "{status:?} {fingerprints:?} {new}"
            );
        }
        for status in [&HostKeyStatus::Known, &HostKeyStatus::New, &changed] {
            let failure = decide(status, &args(&["c"], true)).unwrap_err();
            assert!(failure.message.contains("it offers a, b"), "{}", failure.message);
        }
    }
}
