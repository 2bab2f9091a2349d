//! Linter for Kubernetes manifests. It checks that each YAML document has the fields that all objects
//! require, but does not know the schemas of individual kinds.

use crate::playbook::lint::yaml::parse;
use crate::playbook::lint::{Finding, Lint};

pub(crate) const KUBERNETES: Lint = Lint::new("kubernetes", |text, _| check(text));

pub(crate) fn check(text: &str) -> Vec<Finding> {
    split_documents(text)
        .into_iter()
        .flat_map(|(line_offset, document)| check_object(line_offset, &document))
        .collect()
}

/// Splits `text` into YAML documents, each with the number of lines that precede it. Documents that contain
/// only comments and blank lines are omitted.
fn split_documents(text: &str) -> Vec<(usize, String)> {
    let mut documents = vec![(0, String::new())];
    for (index, line) in text.lines().enumerate() {
        if line.trim_end() == "---" {
            documents.push((index + 1, String::new()));
        } else if let Some((_, document)) = documents.last_mut() {
            document.push_str(line);
            document.push('\n');
        }
    }
    let has_content = |line: &str| !line.trim().is_empty() && !line.trim_start().starts_with('#');
    documents.retain(|(_, document)| document.lines().any(has_content));
    documents
}

fn check_object(line_offset: usize, document: &str) -> Vec<Finding> {
    let tree = match parse(document) {
        Ok(tree) => tree,
        Err(finding) => return vec![Finding { line: finding.line + line_offset, ..finding }],
    };
    let is_missing = |key: &&str| tree.find_text(key).is_none();
    let finding = |key: &str| {
        let hint = "add the field, and separate objects with a --- line";
        Finding::new(tree.line + line_offset, format!("the object has no {key}"), hint)
    };
    ["apiVersion", "kind", "metadata.name"].into_iter().filter(is_missing).map(finding).collect()
}
