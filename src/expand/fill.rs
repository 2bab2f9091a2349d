//! Owns filling in: a step's table, its strings rendered, as resource kinds.
//! Must not know hosts, nor the other steps.

use std::collections::BTreeMap;

use minijinja::value::Value;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value as Json;

use super::expansion::{Expansion, Spot};
use crate::playbook::{PackageList, StepKind};
use crate::problem::{Problem, Problems};
use crate::resource::{File, Kind, Package, Sysctl};
use crate::span::SourceLocation;

impl Expansion<'_> {
    pub(super) fn kinds(&mut self, spot: &Spot<'_>) -> Result<Vec<Kind>, Problems> {
        let Spot { step, context, .. } = spot;
        match &step.kind {
            StepKind::One(kind) => Ok(vec![self.one(kind, spot)?]),
            StepKind::Packages(list) => self.packages(list, &step.place, context),
            StepKind::Sysctls(map) => self.sysctls(map, spot),
        }
    }

    /// Hosts whose strings come out alike share one.
    fn one(&mut self, kind: &Kind, Spot { step, context, .. }: &Spot<'_>) -> Result<Kind, Problems> {
        let everywhere = (step.name.clone(), Json::Null);
        if let Some(kind) = self.known.get(&everywhere) {
            return Ok(kind.clone());
        }
        let alike = (step.name.clone(), self.filled(kind, &step.place, context)?);
        if let Some(kind) = self.known.get(&alike) {
            return Ok(kind.clone());
        }
        let literal = serde_json::to_value(kind).is_ok_and(|written| written == alike.1);
        let mut kind: Kind = read(&alike.1, &step.place)?;
        kind.manage_mut().set_step_name(&step.name);
        self.known.insert(if literal { everywhere } else { alike }, kind.clone());
        Ok(kind)
    }

    /// By system: the union of all lists, each package with the systems it is for,
    /// because ids do not depend on facts.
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

    /// The live settings, and the file that keeps them over a reboot.
    fn sysctls(&self, map: &BTreeMap<String, String>, spot: &Spot<'_>) -> Result<Vec<Kind>, Problems> {
        let map: BTreeMap<String, String> = self.fill(map, &spot.step.place, &spot.context)?;
        let lines: String = map.iter().map(|(key, value)| format!("{key} = {value}\n")).collect();
        let (playbook, step) = spot.playbook.original_names(&spot.step.name);
        let name = format!("{playbook} {step}").replace(|c: char| !c.is_alphanumeric(), "-");
        let file = File::literal(
            &format!("/etc/sysctl.d/60-hacluster-{name}.conf"),
            &format!("# Managed by hacluster: {}.\n{lines}", spot.playbook.title),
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
        read(&self.filled(spec, at, context)?, at)
    }

    fn filled(&self, spec: &impl Serialize, at: &SourceLocation, context: &Value) -> Result<Json, Problems> {
        let mut json = serde_json::to_value(spec).unwrap_or_default();
        fill_json(&mut json, &mut |text| self.renderer.line(text, at, context))?;
        Ok(json)
    }
}

fn read<T: DeserializeOwned>(filled: &Json, at: &SourceLocation) -> Result<T, Problems> {
    T::deserialize(filled).map_err(|error| {
        let message = format!("the step does not read: {error}");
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
