//! Rendering of the strings in a step's table, which yields the step's resource kinds.

use std::collections::BTreeMap;

use minijinja::value::Value;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value as Json;

use super::expansion::{Expansion, StepInstance};
use crate::base::problem::{Problem, Problems};
use crate::base::span::SourceLocation;
use crate::playbook::resource::{File, Kind, Package, Sysctl};
use crate::playbook::{PackageList, StepKind};

impl Expansion<'_> {
    pub(super) fn kinds(&mut self, instance: &StepInstance<'_>) -> Result<Vec<Kind>, Problems> {
        let StepInstance { step, context, .. } = instance;
        match &step.kind {
            StepKind::One(kind) => Ok(vec![self.render_kind(kind, instance)?]),
            StepKind::Packages(list) => self.packages(list, &step.location, context),
            StepKind::Sysctls(map) => self.sysctls(map, instance),
        }
    }

    /// Renders the template strings of a step that declares a single resource. Nodes with identical results
    /// share one cached value.
    fn render_kind(
        &mut self,
        kind: &Kind,
        StepInstance { step, context, .. }: &StepInstance<'_>,
    ) -> Result<Kind, Problems> {
        let literal_key = (step.name.clone(), Json::Null);
        if let Some(kind) = self.kind_cache.get(&literal_key) {
            return Ok(kind.clone());
        }
        let rendered_key = (step.name.clone(), self.fill_to_json(kind, &step.location, context)?);
        if let Some(kind) = self.kind_cache.get(&rendered_key) {
            return Ok(kind.clone());
        }
        let literal = serde_json::to_value(kind).is_ok_and(|written| written == rendered_key.1);
        let mut kind: Kind = deserialize(&rendered_key.1, &step.location)?;
        kind.manage_mut().set_step_name(&step.name);
        self.kind_cache.insert(if literal { literal_key } else { rendered_key }, kind.clone());
        Ok(kind)
    }

    /// Returns the union of the package lists of all operating systems, because ids must not depend on
    /// facts. Each package records the systems that it applies to.
    fn packages(
        &self,
        list: &PackageList,
        at: &SourceLocation,
        context: &Value,
    ) -> Result<Vec<Kind>, Problems> {
        let names = list.names().into_iter().map(str::to_owned).collect::<Vec<_>>();
        let filled: Vec<String> = self.fill(&names, at, context)?;
        let pinned = context.get_attr("packages").and_then(|table| table.get_attr("versions")).ok();
        let package = |(name, written): (String, &String)| {
            let version = pinned.as_ref().and_then(|pinned| pinned.get_attr(&name).ok());
            let version = version.and_then(|version| version.as_str().map(str::to_owned));
            Kind::Package(Package { name, absent: false, version, on: list.systems(written) }.into())
        };
        Ok(filled.into_iter().zip(&names).map(package).collect())
    }

    /// Returns the runtime sysctl settings and the file that persists them across reboots.
    fn sysctls(
        &self,
        map: &BTreeMap<String, String>,
        instance: &StepInstance<'_>,
    ) -> Result<Vec<Kind>, Problems> {
        let map: BTreeMap<String, String> = self.fill(map, &instance.step.location, &instance.context)?;
        let lines: String = map.iter().map(|(key, value)| format!("{key} = {value}\n")).collect();
        let (playbook, step) =
            (&instance.playbook.name, instance.playbook.original_name(&instance.step.name));
        let name = format!("{playbook} {step}").replace(|c: char| !c.is_alphanumeric(), "-");
        let file = File::literal(
            &format!("/etc/sysctl.d/60-hacluster-{name}.conf"),
            &format!("# Managed by hacluster: {}.\n{lines}", instance.playbook.title),
        );
        let live = map.into_iter().map(|(key, value)| Kind::Sysctl(Sysctl { key, value }.into()));
        Ok(std::iter::once(Kind::File(file.into())).chain(live).collect())
    }

    /// Renders every string in a spec.
    pub(super) fn fill<T: Serialize + DeserializeOwned>(
        &self,
        spec: &T,
        at: &SourceLocation,
        context: &Value,
    ) -> Result<T, Problems> {
        deserialize(&self.fill_to_json(spec, at, context)?, at)
    }

    fn fill_to_json(
        &self,
        spec: &impl Serialize,
        at: &SourceLocation,
        context: &Value,
    ) -> Result<Json, Problems> {
        let mut json = serde_json::to_value(spec).unwrap_or_default();
        fill_json(&mut json, &mut |text| self.renderer.line(text, at, context))?;
        Ok(json)
    }
}

fn deserialize<T: DeserializeOwned>(filled: &Json, at: &SourceLocation) -> Result<T, Problems> {
    T::deserialize(filled).map_err(|error| {
        let message = format!("the step is invalid after rendering: {error}");
        Problem::error(&at.source, "HAC-E082", at.span.clone(), message).into()
    })
}

fn fill_json(
    json: &mut Json,
    line: &mut impl FnMut(&str) -> Result<String, Problems>,
) -> Result<(), Problems> {
    match json {
        Json::String(text) => *text = line(text)?,
        Json::Array(list) => list.iter_mut().try_for_each(|item| fill_json(item, line))?,
        Json::Object(map) => map.values_mut().try_for_each(|item| fill_json(item, line))?,
        _ => {}
    }
    Ok(())
}
