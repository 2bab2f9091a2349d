//! Evaluation of the playbooks' outputs, with or without the secrets.

use std::sync::{Arc, Mutex, PoisonError};

use super::Workspace;
use crate::base::problem::{Problem, Problems};
use crate::playbook::Playbook;
use crate::playbook::expand::{Output, expand_outputs};
use crate::playbook::render::Renderer;
use crate::secrets::{CA_SECRET_NAME, Secrets};

/// The rendered value of an output.
pub(crate) struct OutputValue {
    /// The value, or the name of a secret that the value needs and that is not available.
    pub(crate) text: Result<String, String>,
    /// Whether the value contains a secret. The CA certificate is public, so it does not count.
    pub(crate) is_sensitive: bool,
}

/// Renders outputs, and records the secrets that each output reads.
pub(crate) struct OutputRenderer {
    renderer: Renderer,
    /// The name of each secret that was read, and whether the secret has a value.
    reads: Arc<Mutex<Vec<(String, bool)>>>,
}

impl OutputRenderer {
    pub(crate) fn new(workspace: &Workspace, secrets: Option<Arc<Secrets>>) -> Self {
        let reads = Arc::new(Mutex::new(Vec::new()));
        let recorded = Arc::clone(&reads);
        let renderer = workspace.renderer_with(secrets.clone()).with_secret_lookup(move |name| {
            let value = secrets.as_deref().and_then(|secrets| look_up(secrets, name));
            recorded.lock().unwrap_or_else(PoisonError::into_inner).push((name.to_owned(), value.is_some()));
            value.unwrap_or_else(|| "placeholder".to_owned())
        });
        Self { renderer, reads }
    }

    pub(crate) fn render(&self, output: &Output<'_>, show_secrets: bool) -> Result<OutputValue, Problems> {
        let text = output.render(&self.renderer, show_secrets);
        let reads = std::mem::take(&mut *self.reads.lock().unwrap_or_else(PoisonError::into_inner));
        let text = text?;
        let is_sensitive = reads.iter().any(|(name, _)| name != CA_SECRET_NAME);
        let missing = reads.into_iter().find(|(_, has_value)| !has_value);
        Ok(OutputValue { text: missing.map_or(Ok(text), |(name, _)| Err(name)), is_sensitive })
    }
}

fn look_up(secrets: &Secrets, name: &str) -> Option<String> {
    if name == CA_SECRET_NAME {
        return Some(secrets.trust_bundle().trim_end().to_owned());
    }
    secrets.get(name).map(|secret| secret.expose().to_owned())
}

/// Returns the outputs of the enabled playbooks, sorted by name.
pub(crate) fn sorted_outputs(workspace: &Workspace) -> Result<Vec<Output<'_>>, Problems> {
    let mut outputs =
        expand_outputs(&workspace.playbooks, &workspace.inventory.context(), &workspace.renderer)?;
    outputs.sort_by(|one, other| one.name.cmp(&other.name));
    Ok(outputs)
}

/// Returns the errors in the outputs. The check is skipped if the user declares no outputs.
pub(crate) fn output_problems(workspace: &Workspace) -> Vec<Problem> {
    let changed = workspace.playbooks.iter().filter(|one| !one.source.is_built_in || !one.patches.is_empty());
    if changed.flat_map(Playbook::outputs).all(|(_, source)| source.is_built_in) {
        return Vec::new();
    }
    let renderer = OutputRenderer::new(workspace, None);
    let render_all = |outputs: Vec<Output<'_>>| {
        let mut cases = outputs.iter().flat_map(|output| [(output, false), (output, true)]);
        cases.try_for_each(|(output, show_secrets)| renderer.render(output, show_secrets).map(drop))
    };
    sorted_outputs(workspace).and_then(render_all).err().map_or_else(Vec::new, |Problems(found)| found)
}
