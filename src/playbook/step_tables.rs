//! Deserializes a file with steps, whose resource kinds are not all known to the engine.

use std::ops::Range;
use std::sync::Arc;

use serde::de::{DeserializeOwned, IntoDeserializer as _};
use toml::Spanned;
use toml::de::{DeTable, DeValue};

use super::resource::{COMPONENT_KINDS, Kind, KindDefinition};
use crate::base::problem::Problem;
use crate::base::span::Source;
use crate::inventory::{deserialization_problem, deserialization_problem_at};

/// The resources of the components' kinds in a file, each with the span of its step.
pub(super) type ComponentResources = Vec<(Range<usize>, Kind)>;

/// Takes the components' resources out of the steps in the arrays `step_arrays`, and deserializes the rest.
pub(super) fn deserialize_with_steps<T: DeserializeOwned>(
    mut document: Spanned<DeTable<'_>>,
    step_arrays: &[&str],
    source: &Arc<Source>,
) -> Result<(T, ComponentResources), Problem> {
    let (mut resources, mut step_keys) = (Vec::new(), Vec::new());
    for name in step_arrays {
        let Some(DeValue::Array(steps)) = document.get_mut().get_mut(*name).map(Spanned::get_mut) else {
            continue;
        };
        for step in steps.iter_mut() {
            let span = step.span();
            let DeValue::Table(table) = step.get_mut() else { continue };
            step_keys.extend(table.keys().map(Spanned::span));
            let kinds: Vec<_> = table.keys().filter_map(|key| KindDefinition::named(key.get_ref())).collect();
            for (kind, value) in kinds.into_iter().filter_map(|kind| Some((kind, table.remove(kind.word)?))) {
                let resource = kind.read_toml(value.into_deserializer());
                let resource = resource.map_err(|error| deserialization_problem(source, &error))?;
                resources.push((span.clone(), Kind::Component(resource)));
            }
        }
    }
    let rest = T::deserialize(document.into_deserializer()).map_err(|error| {
        let (span, mut message) = (error.span().unwrap_or(0..0), error.message().to_owned());
        if message.starts_with("unknown field") && step_keys.contains(&span) {
            message.extend(COMPONENT_KINDS.iter().map(|kind| format!(", `{}`", kind.word)));
        }
        deserialization_problem_at(source, span, &message)
    })?;
    Ok((rest, resources))
}
