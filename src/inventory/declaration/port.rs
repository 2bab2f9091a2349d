//! Parsing of a playbook's `[[port]]` tables: the ports of a component and their allowed sources.

use toml::{Spanned, Value};

use super::raw::RawPort;
use super::read::{DeclarationParser, leak};
use super::setting::Setting;
use crate::inventory::port_map::{AllowedClients, Number, PortRule};

/// The names of client groups that a port's `from` key accepts in addition to `@role`.
const SOURCES: [(&str, AllowedClients); 5] = [
    ("lan", AllowedClients::Lan),
    ("operators", AllowedClients::Operators),
    ("clients", AllowedClients::Clients),
    ("pods", AllowedClients::Pods),
    ("anyone", AllowedClients::Anyone),
];

impl DeclarationParser<'_> {
    pub(super) fn port(&mut self, raw: Spanned<RawPort>, settings: &[Setting]) -> Option<PortRule> {
        let raw = raw.into_inner();
        let number = self.port_number(&raw.number, settings)?;
        if !["tcp", "udp"].contains(&raw.protocol.get_ref().as_str()) {
            self.report_unknown(&raw.protocol, "protocol", ["tcp", "udp"].into_iter());
        }
        let from = raw.from.iter().filter_map(|who| self.traffic_source(who)).collect::<Vec<_>>();
        let roles = || settings.iter().filter_map(|setting| setting.role);
        if let Some(role) = raw.on.as_ref().filter(|role| roles().all(|known| known != role.get_ref())) {
            self.report_unknown(role, "role of a setting", roles());
        }
        let name = raw.name.map(|name| format!("{}-{name}", self.name));
        Some(PortRule {
            name: name.map_or(self.name, |name| leak(&name)),
            service: leak(raw.service.as_deref().unwrap_or(self.name)),
            on: raw.on.map_or(self.name, |role| leak(role.get_ref())),
            protocol: leak(raw.protocol.get_ref()),
            number,
            from: from.leak(),
            why: leak(&raw.description),
            authentication: raw.auth.map(|method| leak(&method)),
            metrics: raw.metrics.map(|path| leak(&path)),
        })
    }

    fn port_number(&mut self, written: &Spanned<Value>, settings: &[Setting]) -> Option<Number> {
        let ports =
            || settings.iter().filter(|setting| setting.kind == "port").map(|setting| setting.key.name);
        match written.get_ref() {
            Value::Integer(number @ 1..=65535) => Some(Number::Fixed(u16::try_from(*number).ok()?)),
            Value::String(key) if ports().any(|port| port == key) => {
                Some(Number::Setting(leak(&format!("{}.{key}", self.name))))
            }
            Value::String(key) => {
                let key = Spanned::new(written.span(), key.clone());
                self.report_unknown(&key, "setting of type \"port\"", ports());
                None
            }
            _ => {
                let help = "write a port from 1 to 65535, or the name of a setting of type \"port\"";
                self.report(written.span(), "`number` is not a valid port", help);
                None
            }
        }
    }

    fn traffic_source(&mut self, source: &Spanned<String>) -> Option<AllowedClients> {
        if let Some(role) = source.get_ref().strip_prefix('@').filter(|role| !role.is_empty()) {
            return Some(AllowedClients::Role(leak(role)));
        }
        let known = SOURCES.iter().find(|(known, _)| known == source.get_ref());
        if known.is_none() {
            self.report_unknown(
                source,
                "traffic source",
                SOURCES.iter().map(|(known, _)| *known).chain(["@role"]),
            );
        }
        known.map(|(_, who)| *who)
    }
}
