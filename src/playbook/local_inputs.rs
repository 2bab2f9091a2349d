//! The user's files that the inventory names, apart from templates, and the values that components derive from them.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::path::PathBuf;

use data_encoding::HEXLOWER;
use serde_json::{Map, Value as Json};
use sha2::{Digest, Sha256};

use crate::base::problem::Problem;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LocalFile {
    pub bytes: Vec<u8>,
    pub mode: u32,
}

impl LocalFile {
    /// Returns a text that changes with the content and the mode.
    pub fn fingerprint(&self) -> String {
        format!("{:o} {}", self.mode, HEXLOWER.encode(&Sha256::digest(&self.bytes)))
    }
}

#[derive(Debug, Clone, Default)]
pub struct LocalInputs {
    /// The further template variables of a repeatable table, by the component and the table's `name`.
    variables: BTreeMap<(&'static str, String), Map<String, Json>>,
    /// The files, by their paths from the inventory's directory.
    pub files: BTreeMap<String, LocalFile>,
    pub problems: Vec<Problem>,
    /// The paths on a node that the files depend on, each with the warning to print if no step manages it.
    pub needed_paths: Vec<(PathBuf, Problem)>,
    pub listeners: Vec<LocalListener>,
}

/// A range of ports on which a service from a local file listens.
#[derive(Debug, Clone)]
pub struct LocalListener {
    pub node: String,
    pub service: String,
    pub numbers: RangeInclusive<u16>,
    pub protocol: String,
    pub is_loopback: bool,
}

impl LocalInputs {
    /// Adds the fields of the object `variables` to the table of `component` that is named `name`.
    pub(crate) fn set_variables(&mut self, component: &'static str, name: &str, variables: Json) {
        if let Json::Object(fields) = variables {
            self.variables.entry((component, name.to_owned())).or_default().extend(fields);
        }
    }

    pub(crate) fn add_problem(&mut self, problem: Problem) {
        if !self.problems.contains(&problem) {
            self.problems.push(problem);
        }
    }

    /// Returns the inventory's template variables together with the further ones.
    pub(super) fn extend_context<'c>(&self, context: &'c Json) -> Cow<'c, Json> {
        let mut context = Cow::Borrowed(context);
        for ((component, name), fields) in &self.variables {
            let tables =
                context.to_mut().get_mut(*component).and_then(Json::as_array_mut).into_iter().flatten();
            for table in tables.filter(|table| table["name"] == *name).filter_map(Json::as_object_mut) {
                table.extend(fields.clone());
            }
        }
        context
    }
}
