//! Owns how `drift-check` asks the playbooks' guards, which are free text and may
//! do anything: most where they can change nothing. Must not judge their answers.

use std::collections::{BTreeMap, BTreeSet};

use super::world::World;
use super::{reach, services};
use crate::error::Failure;
use crate::exec::{EventSink, HostResults, now, probe_all};
use crate::expand::needs;
use crate::facts::Needs;
use crate::plan::ObservedState;
use crate::resource::Kind;
use crate::transport::Prober;

/// Everything but guards first; those run only where the host proved that it keeps
/// a probe from writing, or where they are trusted.
pub(super) async fn observe(
    world: &World,
    reached: &HostResults<Prober>,
    trusted: bool,
    sink: &dyn EventSink,
) -> Result<ObservedState, Failure> {
    let mut first = needs(&world.resources);
    let strangers = strangers(world);
    for (host, needs) in &mut first {
        needs.checks.clear();
        needs.queries.retain(|ask| trusted || !strangers.contains(&ask.as_str()));
        services::ask(world, host, needs, &|resource| trusted || resource.place.source.is_built_in);
    }
    let mut observed = reach::observe(world, reached, &first, sink).await?;
    let mut guards = guards(world, trusted);
    guards.retain(|host, _| observed.facts.get(host).is_some_and(|facts| trusted || facts.is_protected));
    let more = probe_all(&reached.ok, &guards, sink).await;
    observed.unreachable.extend(more.failed);
    observed.update(more.ok, now());
    Ok(observed)
}

/// Questions to services that did not come with the program: they may do anything, and
/// confined they could ask nobody.
fn strangers(world: &World) -> BTreeSet<&str> {
    let mut asks = BTreeSet::new();
    for resource in world.resources.iter().filter(|resource| !resource.place.source.is_built_in) {
        if let Kind::Unit(unit) = &resource.kind {
            asks.extend(unit.live.iter().map(|live| &*live.ask));
        }
    }
    asks
}

/// Of each host: those that may ask anybody, and those that are confined. One that
/// must ask the host is believed to change nothing where it came with the program.
fn guards(world: &World, trusted: bool) -> BTreeMap<String, Needs> {
    let mut guards: BTreeMap<String, Needs> = BTreeMap::new();
    for resource in &world.resources {
        let Some((text, confined)) = resource.kind.manage().guard() else { continue };
        let free = trusted || (confined == Some(false) && resource.place.source.is_built_in);
        for host in &resource.hosts {
            let needs = guards.entry(host.clone()).or_default();
            if free {
                needs.checks.insert(text.to_owned());
            } else if confined != Some(false) {
                let counts = needs.confined.entry(text.to_owned()).or_default();
                *counts |= confined == Some(true);
            }
        }
    }
    guards
}
