//! The `[[output]]` tables of a playbook: values, such as connection URLs, that the `output` command prints.

use serde::Deserialize;
use toml::Spanned;

/// An output whose templates and expressions are not evaluated yet.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct OutputDeclaration {
    pub name: Spanned<String>,
    pub value: Spanned<String>,
    #[serde(default)]
    pub description: String,
    pub when: Option<Spanned<String>>,
    /// An expression for the list of items. The output is repeated for each item.
    pub each: Option<Spanned<String>>,
}
