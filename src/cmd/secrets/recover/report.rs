//! The output of `secrets recover`: the source of each secret, and the effect on clients.

use std::path::PathBuf;

use serde_json::json;

use super::outcome::{Outcome, Recovery};
use crate::base::printed_command::{HACLUSTER, static_message};
use crate::plan::ObservedState;
use crate::report::error::{Exit, Failure};
use crate::report::table::format_table;
use crate::report::ui::Ui;
use crate::secrets::{BUILTIN_SECRETS, CA_SECRET_NAME, CaRotationStage, Secrets};
use crate::workspace::Workspace;

fn new_ca_note() -> &'static str {
    static_message!(
        "\nThe CA key is never stored on a node, so a new CA replaces the old one in three runs of `{HACLUSTER} apply`.\n\
    The cluster stays available. After the first run, give /etc/hacluster/pki/ca.crt from any node to every\n\
    client that verifies server certificates. Those clients cannot connect after the second run without it.\n"
    )
}

pub(super) struct Report<'a> {
    pub(super) workspace: &'a Workspace,
    pub(super) observed: &'a ObservedState,
    pub(super) recovery: &'a Recovery,
    pub(super) existing: Option<&'a Secrets>,
    /// The path of the backup copy of the secrets file that was replaced.
    pub(super) copy: Option<PathBuf>,
}

impl Outcome {
    fn as_str(&self) -> &'static str {
        match self {
            Self::ReadBack { .. } => "read back",
            Self::Kept => "kept",
            Self::Reissued { .. } => "reissued",
            Self::Missing => "missing",
        }
    }

    fn detail(&self, name: &str) -> String {
        match self {
            Self::ReadBack { files, .. } => match &files[..] {
                [first, rest @ ..] if !rest.is_empty() => format!("from {first} and {} more", rest.len()),
                _ => format!("from {}", files.concat()),
            },
            Self::Kept => "from the existing file, unverified".to_owned(),
            Self::Reissued { is_used: false } => "not in use; no effect on clients".to_owned(),
            Self::Reissued { .. } if name == CA_SECRET_NAME => "the CA key is not stored on nodes".to_owned(),
            Self::Reissued { .. } if is_internal(name) => "internal; no effect on clients".to_owned(),
            Self::Reissued { .. } => "nodes store only a hash; clients need the new value".to_owned(),
            Self::Missing => "not found in any file on the nodes".to_owned(),
        }
    }
}

/// Returns whether only the cluster's own services log in with the secret `name`.
fn is_internal(name: &str) -> bool {
    BUILTIN_SECRETS.contains(&name) && name != "postgres.superuser"
}

impl Report<'_> {
    pub(super) fn exit(&self) -> Exit {
        if !self.observed.unreachable.is_empty() {
            Exit::Unreachable
        } else if self.names(&Outcome::Missing).is_empty() {
            Exit::Clean
        } else {
            Exit::Differs
        }
    }

    pub(super) fn print(&self, ui: &Ui) -> Result<(), Failure> {
        let rows = self.rows();
        let secrets = rows.iter().map(|row| json!({ "name": row[0], "result": row[1], "detail": row[2] }));
        ui.json(&json!({
            "type": "secrets_recovered",
            "file": self.workspace.secrets_path(),
            "written": self.is_changed(),
            "secrets": secrets.collect::<Vec<_>>(),
            "previous_file": self.copy,
            "unreachable": self.observed.unreachable.keys().collect::<Vec<_>>(),
            "warnings": self.warnings(),
        }))?;
        for warning in self.warnings() {
            ui.note(&format!("warning: {warning}"));
        }
        Ok(ui.print(&self.text())?)
    }

    pub(super) fn text(&self) -> String {
        let path = self.workspace.secrets_path();
        if !self.is_changed() {
            let unchanged = format!("{} is readable and up to date. Nothing was changed.\n", path.display());
            return unchanged + &self.missing_advice();
        }
        let mut text = format_table(&["NAME", "RESULT", "DETAIL"], &self.rows());
        text.push_str(&format!("\nWrote {}. No node was changed.\n", path.display()));
        if let Some(copy) = &self.copy {
            text.push_str(&format!("The previous file is saved as {}.\n", copy.display()));
        }
        text.push_str(&(self.missing_advice() + &self.password_advice()));
        if self.has_new_ca() {
            text.push_str(new_ca_note());
        }
        text + &format!(
            "\nNext: back up the new file, then run `{HACLUSTER} plan` and `{HACLUSTER} apply`.\n"
        )
    }

    fn is_changed(&self) -> bool {
        self.existing != Some(&self.recovery.secrets)
    }

    fn has_new_ca(&self) -> bool {
        let secrets = &self.recovery.secrets;
        secrets.ca_rotation_stage() == Some(CaRotationStage::Recover)
            && self.existing.is_none_or(|old| old.authority != secrets.authority)
    }

    fn rows(&self) -> Vec<Vec<String>> {
        let is_kept = self.existing.is_some_and(|old| old.authority == self.recovery.secrets.authority);
        let authority = if is_kept { Outcome::Kept } else { Outcome::Reissued { is_used: true } };
        let values = self.recovery.outcomes.iter().map(|(name, outcome)| (name.as_str(), outcome));
        let row = |(name, outcome): (&str, &Outcome)| {
            vec![name.to_owned(), outcome.as_str().to_owned(), outcome.detail(name)]
        };
        [(CA_SECRET_NAME, &authority)].into_iter().chain(values).map(row).collect()
    }

    fn names(&self, wanted: &Outcome) -> Vec<&str> {
        let outcomes = self.recovery.outcomes.iter();
        outcomes.filter(|(_, outcome)| *outcome == wanted).map(|(name, _)| name.as_str()).collect()
    }

    fn warnings(&self) -> Vec<String> {
        let unreachable = self.observed.unreachable.iter();
        let mut warnings: Vec<String> =
            unreachable.map(|(host, error)| format!("cannot read from {host}: {}", error.why)).collect();
        for (name, outcome) in &self.recovery.outcomes {
            if let Outcome::ReadBack { conflicting, .. } = outcome
                && !conflicting.is_empty()
            {
                let files = conflicting.join(", ");
                warnings
                    .push(format!("{name} has a different value in {files}, which `apply` will overwrite"));
            }
        }
        warnings
    }

    fn missing_advice(&self) -> String {
        let names = self.names(&Outcome::Missing);
        if names.is_empty() {
            return String::new();
        }
        format!(
            "\nNot recovered: {}.\n\
             Enter each value with `{HACLUSTER} secrets set NAME`. If a value is lost for good,\n\
             `{HACLUSTER} secrets rotate NAME` creates a new one, which cannot decrypt existing backups or other data.\n",
            names.join(", ")
        )
    }

    fn password_advice(&self) -> String {
        let mut names = self.names(&Outcome::Reissued { is_used: true });
        names.retain(|name| !is_internal(name));
        if names.is_empty() {
            return String::new();
        }
        format!(
            "\nThe next `apply` changes these passwords, and logins with the old ones then fail: {}.\n\
             To keep a password, copy it from a client's configuration into `{HACLUSTER} secrets set NAME` first.\n\
             Otherwise, give the clients the output of `{HACLUSTER} secrets get NAME`.\n",
            names.join(", ")
        )
    }
}
