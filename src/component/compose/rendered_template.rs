//! The output of a Compose file's template, and the mapping of its lines to those of the template.

use std::sync::Arc;

use super::problems::as_warning;
use crate::base::printed_command::HACLUSTER;
use crate::base::problem::Problem;
use crate::base::span::{Source, SourceLocation, line_of};
use crate::playbook::render::Renderer;

#[derive(Debug)]
pub(super) struct RenderedTemplate {
    pub(super) name: String,
    pub(super) source: Arc<Source>,
}

impl RenderedTemplate {
    /// Turns a problem in the rendered text into a warning at the template's line, or else at the key `file`.
    pub(super) fn locate(&self, problem: Problem, renderer: &Renderer, file: &SourceLocation) -> Problem {
        let problem = as_warning(problem);
        if !Arc::ptr_eq(&problem.source, &self.source) || renderer.text(&self.name) == Some(&self.source.text)
        {
            return problem;
        }
        let (text, start) = (&self.source.text, problem.location().span.start);
        let line = text[line_of(text, start)].trim();
        let found = renderer.location(&self.name, line).filter(|at| !at.source.is_built_in);
        let mut message = problem.message;
        if found.is_none() {
            let number = self.source.line_column(start).0;
            message +=
                &format!(" (line {number} of the output of `{HACLUSTER} render {} --on NODE`)", self.name);
        }
        let SourceLocation { source, span } = found.unwrap_or_else(|| file.clone());
        Problem { message, source, labels: vec![(span, String::new())], ..problem }
    }
}
