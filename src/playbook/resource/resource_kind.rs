//! The trait that every kind of resource implements.

use std::collections::BTreeSet;

use super::change::{self, ActualState, Change, DiffPart, Fields};
use super::{ChangeDryRun, Removable, Repair, ResolveError, Resolver, Script, UnverifiedChange};
use crate::facts::{Check, Facts, Needs, View};
use crate::playbook::lint::Lint;
use crate::secrets::secret::Secret;

/// A dependency of a resource: the label of another resource, and the reason. If hacluster manages
/// that other resource, it is applied first.
pub type Prerequisite = (String, &'static str);

/// A file that a host can receive from the offline bundle on the control machine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BundleFile {
    /// The file's name, both in the bundle and on the host that receives it.
    pub file: String,
    /// The source from which the offline bundle obtains the file.
    pub source: String,
}

/// The behaviour of a kind of resource.
///
/// The methods never contact a host, and both `plan` and `apply` use them, so a plan shows the
/// changes that `apply` would make.
pub trait ResourceKind: Removable {
    /// Returns the name that distinguishes the resource from others of its kind. The name is the
    /// second half of a label such as `file:/etc/hosts`.
    fn name(&self) -> String;

    /// Passes the step's name to the resource, for kinds that have no name of their own.
    fn set_step_name(&mut self, _step: &str) {}

    /// Returns every path that the resource creates, reads or removes.
    fn paths(&self) -> Vec<&str> {
        Vec::new()
    }

    /// Adds the facts that determine whether the resource is converged.
    fn add_needs(&self, needs: &mut Needs);

    /// Returns the desired value of each field, or `None` if the resource must be absent.
    fn desired_state(&self) -> Option<Fields>;

    /// Returns the observed state, with the same field names as the desired state.
    fn actual_state(&self, host: &Facts, cluster: &View) -> ActualState;

    /// Returns whether the resource applies to this host. For example, package names may differ
    /// between operating systems.
    fn applies_to_host(&self, _host: &Facts) -> bool {
        true
    }

    /// Returns the change that brings the resource from its actual state to its desired state.
    fn diff(&self, host: &Facts, cluster: &View) -> Change {
        if !self.applies_to_host(host) {
            return Change::None;
        }
        change::compare(self.desired_state(), self.actual_state(host, cluster))
    }

    /// Returns a command that produces a detailed diff on the host, and the command's standard
    /// input. The command runs only if the resource changes.
    fn diff_query(&self) -> Option<(String, Secret)> {
        None
    }

    /// Parses the output of the diff query into the parts that would change.
    fn parse_diff_parts(&self, _output: &str) -> Vec<DiffPart> {
        Vec::new()
    }

    /// Returns the script that makes `change`.
    fn apply_script(&self, change: &Change) -> Script;

    /// Returns the files that `change` needs on the host and that the offline bundle may provide.
    fn required_bundle_files(&self, _change: &Change) -> Vec<BundleFile> {
        Vec::new()
    }

    /// Passes the names of the files in the offline bundle to the resource.
    fn record_bundled(&mut self, _files: &BTreeSet<String>) {}

    /// Returns the script that transfers leadership from one member to another before this host is
    /// disrupted.
    fn leader_transfer_script(&self, _from: &str, _to: &str) -> Option<Script> {
        None
    }

    /// Fills in the values that depend on facts, templates or secrets.
    fn resolve(&mut self, _with: &dyn Resolver) -> Result<(), ResolveError> {
        Ok(())
    }

    /// Returns the name of a secret that must be generated for the resource if it does not exist
    /// yet.
    fn generated_secret_name(&self) -> Option<&str> {
        None
    }

    /// Returns the resource's guard command and its `sandboxed` setting, which declares whether the
    /// guard only reads files.
    fn guard(&self) -> Option<(&Check, Option<bool>)> {
        None
    }

    /// Returns whether the resource's facts depend on the results of other steps. If so, its diff
    /// is deferred while any of those steps is pending.
    fn is_diff_deferred(&self) -> bool {
        false
    }

    /// Returns whether this resource helps to create a member of its step's group, such as etcd. If
    /// false, applying the resource only disrupts an existing member.
    fn creates_member(&self) -> bool {
        true
    }

    /// Returns whether this run-once resource is part of a rotation. Only playbooks with such a step depend on its success.
    fn is_rotation_step(&self) -> bool {
        false
    }

    /// Returns the reason for a change that neither an edit on the host nor one of the inventory has caused.
    fn routine_reason(&self, _change: &Change) -> Option<&'static str> {
        None
    }

    /// Returns whether any difference in this resource counts as drift, because no change to the
    /// inventory could have caused it.
    fn is_always_drift(&self) -> bool {
        false
    }

    /// Returns whether the facts answer only for the desired version. After an edit, they show nothing about the
    /// version that was applied.
    fn observes_only_desired_version(&self) -> bool {
        false
    }

    /// Returns whether the resource queries a server that is not running yet, so that it must be
    /// assessed later.
    fn is_waiting_for_server(&self, _host: &Facts) -> bool {
        false
    }

    /// Returns whether the desired state may come from the named package, so that the resource
    /// must be assessed after the package is installed.
    fn depends_on_package(&self, _package: &str) -> bool {
        false
    }

    /// Returns whether the named package may be a plugin of the resource's server. Stored data can
    /// depend on such a package after it is no longer declared.
    fn may_load_package(&self, _package: &str) -> bool {
        false
    }

    /// Returns whether the resource is a voting member of its group's quorum.
    fn has_vote(&self) -> bool {
        false
    }

    /// Returns the packages whose code the resource runs, directly or in a server.
    fn packages(&self) -> &[String] {
        &[]
    }

    /// Returns whether `change` briefly interrupts a service.
    fn is_disrupted_by(&self, _change: &Change) -> bool {
        false
    }

    /// Returns the templates from which the desired state is rendered.
    fn templates(&self) -> Vec<&str> {
        Vec::new()
    }

    /// Returns the implicit dependencies, such as a file's directory or a unit's unit file.
    fn implicit_prerequisites(&self) -> Vec<Prerequisite> {
        Vec::new()
    }

    /// Returns the code, message and hint of an error in the step that declares the resource.
    fn playbook_error(&self) -> Option<(&'static str, String, String)> {
        None
    }

    /// Returns the format, the resolved text and the template of content that is linted during
    /// planning.
    fn linted_content(&self) -> Option<(Lint, &Secret, Option<&str>)> {
        None
    }

    /// Returns the path of a file that the resource derives from its name. Another kind may manage
    /// the same path.
    fn derived_path(&self) -> Option<String> {
        None
    }

    /// Returns the fields that the ledger stores for a later removal, or `None` if the ledger may
    /// store all of the resource's fields.
    fn removal_fields(&self) -> Option<serde_json::Value> {
        None
    }

    /// Returns the dry run to perform on each of the resource's hosts before `change` is made
    /// anywhere.
    fn change_dry_run(&self, _change: &Change) -> Option<ChangeDryRun> {
        None
    }

    /// Returns the change, if any, that was written to the cluster-wide store (etcd) but has not
    /// been verified on every member yet.
    fn unverified_change(&self, _cluster: &View) -> Option<UnverifiedChange> {
        None
    }

    /// Returns `change` as a repair that is applied before other steps, if some members are down
    /// and may need the change in order to start.
    fn repair(&self, _change: &Change, _cluster: &View) -> Option<Repair> {
        None
    }

    /// Returns the script that brings the member on this host back up with the current settings.
    fn recovery_script(&self) -> Option<Script> {
        None
    }
}
