//! The `[[output]]` tables of a playbook: values, such as connection URLs, that the `output` command prints.

use std::ops::Range;
use std::sync::Arc;

use serde::Deserialize;
use toml::Spanned;

use crate::base::span::{Source, SourceLocation};

/// An output whose templates and expressions are not evaluated yet.
#[derive(Debug, Clone)]
pub struct OutputDeclaration {
    pub name: (String, Range<usize>),
    pub value: (String, Range<usize>),
    pub description: String,
    pub when: Option<(String, Range<usize>)>,
    /// An expression for the list of items. The output is repeated for each item.
    pub each: Option<(String, Range<usize>)>,
    /// The playbook or patch that declares the output.
    pub source: Arc<Source>,
}

impl OutputDeclaration {
    pub fn location(&self, span: &Range<usize>) -> SourceLocation {
        SourceLocation { source: Arc::clone(&self.source), span: span.clone() }
    }
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct RawOutput {
    name: Spanned<String>,
    value: Spanned<String>,
    #[serde(default)]
    description: String,
    when: Option<Spanned<String>>,
    each: Option<Spanned<String>>,
}

impl RawOutput {
    pub(super) fn declared_in(self, source: &Arc<Source>) -> OutputDeclaration {
        let spanned = |text: Spanned<String>| (text.get_ref().clone(), text.span());
        OutputDeclaration {
            name: spanned(self.name),
            value: spanned(self.value),
            description: self.description,
            when: self.when.map(spanned),
            each: self.each.map(spanned),
            source: Arc::clone(source),
        }
    }
}
