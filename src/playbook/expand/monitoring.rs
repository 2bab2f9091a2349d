//! Expansion of the `[[metrics]]`, `[[probe]]`, `[[alert]]` and `[[dashboard]]` tables into the template
//! variables `computed.metrics`, `computed.probes`, `computed.alerts` and `computed.dashboards`.

use minijinja::value::Value;
use serde::Serialize;
use serde_json::{Value as Json, json};
use toml::Spanned;

use super::expansion::{Expansion, location};
use crate::base::problem::{Problem, Problems};
use crate::base::url::UrlParts;
use crate::playbook::{Alert, DASHBOARD_CODE, Dashboard, MONITORING_CODE, Playbook, Target};

/// The declarations of all playbooks that run on some node.
#[derive(Debug, Default, Serialize)]
pub(super) struct Declared {
    metrics: Vec<Json>,
    probes: Vec<Json>,
    alerts: Vec<Json>,
    dashboards: Vec<Json>,
}

impl Declared {
    /// Evaluates targets on every node of a playbook, and alerts and dashboards on its first node.
    pub(super) fn collect(
        expansion: &Expansion<'_>,
        playbooks: &[Playbook],
        hosts: &[Json],
    ) -> Result<Self, Problems> {
        let mut declared = Self::default();
        for playbook in playbooks {
            let mut is_first = true;
            for host in hosts {
                // `expand` reports an error in the playbook's own `when`.
                let Ok(Some(context)) = expansion.host_context(playbook, host) else { continue };
                let scope = Scope { expansion, playbook, context };
                declared.add_targets(&scope, host)?;
                if std::mem::take(&mut is_first) {
                    declared.add_alerts(&scope)?;
                    declared.add_dashboards(&scope)?;
                }
            }
        }
        Ok(declared)
    }

    fn add_targets(&mut self, scope: &Scope<'_>, host: &Json) -> Result<(), Problems> {
        let monitoring = scope.playbook.monitoring();
        for target in &monitoring.metrics {
            for mut endpoint in scope.expand_target(target, &["http", "https"])? {
                endpoint["node"] = host["name"].clone();
                endpoint["node_address"] = host["address"].clone();
                self.metrics.push(endpoint);
            }
        }
        for target in &monitoring.probes {
            for probe in scope.expand_target(target, &["tcp", "http", "https"])? {
                if !self.probes.contains(&probe) {
                    self.probes.push(probe);
                }
            }
        }
        Ok(())
    }

    fn add_alerts(&mut self, scope: &Scope<'_>) -> Result<(), Problems> {
        for alert @ Alert { name, expr, when, .. } in &scope.playbook.monitoring().alerts {
            if !scope.is_enabled(when.as_ref(), &scope.context)? {
                continue;
            }
            if self.alerts.iter().any(|other| other["name"] == **name.get_ref()) {
                let problem = scope.problem(name, format!("two alerts are named {name}"));
                return Err(problem.help("give each alert a unique name").into());
            }
            let mut rule = serde_json::to_value(alert).unwrap_or_default();
            rule["name"] = json!(name.get_ref());
            rule["for"] = json!(crate::base::duration::simplify(alert.duration.get_ref()));
            rule["expr"] = json!(scope.render(expr, &scope.context)?.trim());
            let keep_firing = alert.keep_firing.as_ref().map(|query| scope.render(query, &scope.context));
            rule["keep_firing"] = json!(keep_firing.transpose()?.as_deref().map(str::trim));
            rule["effects"] = json!(alert.effects());
            let targets = &scope.playbook.monitoring().metrics;
            rule["jobs"] = targets.iter().map(|target| target.job.get_ref().as_str()).collect();
            self.alerts.push(rule);
        }
        Ok(())
    }

    fn add_dashboards(&mut self, scope: &Scope<'_>) -> Result<(), Problems> {
        for Dashboard { name, title, template, panels, when } in &scope.playbook.monitoring().dashboards {
            if !scope.is_enabled(when.as_ref(), &scope.context)? {
                continue;
            }
            if self.dashboards.iter().any(|other| other["name"] == **name.get_ref()) {
                let message = format!("two dashboards are named {name}");
                let problem = Problem::error(&scope.playbook.source, DASHBOARD_CODE, name.span(), message);
                return Err(problem.help("give each dashboard a unique name").into());
            }
            let mut shown = Vec::new();
            for panel in panels {
                if scope.is_enabled(panel.when.as_ref(), &scope.context)? {
                    shown.push(panel);
                }
            }
            let (name, title) = (name.get_ref(), title.as_ref().unwrap_or(name.get_ref()));
            self.dashboards
                .push(json!({ "name": name, "title": title, "template": template, "panels": shown }));
        }
        Ok(())
    }
}

/// A playbook on one node.
struct Scope<'a> {
    expansion: &'a Expansion<'a>,
    playbook: &'a Playbook,
    context: Value,
}

impl Scope<'_> {
    fn expand_target(&self, target: &Target, schemes: &[&str]) -> Result<Vec<Json>, Problems> {
        let contexts =
            self.expansion.item_contexts(target.each.as_ref(), &self.playbook.source, &self.context)?;
        let mut endpoints = Vec::new();
        for context in contexts {
            if !self.is_enabled(target.when.as_ref(), &context)? {
                continue;
            }
            let url = self.render(&target.url, &context)?;
            let mut endpoint = parse_url(&url, schemes).ok_or_else(|| {
                let help = format!("write SCHEME://HOST:PORT/PATH with one of: {}", schemes.join(", "));
                self.problem(&target.url, format!("{url:?} is not a valid URL")).help(help)
            })?;
            endpoint["job"] = json!(target.job.get_ref());
            let password = target.password.as_ref().map(|password| self.render(password, &context));
            endpoint["password"] = json!(password.transpose()?);
            endpoint["labels"] = json!({});
            for (name, value) in &target.labels {
                endpoint["labels"][name.get_ref()] = json!(self.render(value, &context)?);
            }
            endpoints.push(endpoint);
        }
        Ok(endpoints)
    }

    fn is_enabled(&self, when: Option<&Spanned<String>>, context: &Value) -> Result<bool, Problems> {
        self.expansion.is_enabled(when, &self.playbook.source, context)
    }

    fn render(&self, text: &Spanned<String>, context: &Value) -> Result<String, Problems> {
        self.expansion.renderer.line(text.get_ref(), &location(&self.playbook.source, text), context)
    }

    fn problem(&self, text: &Spanned<String>, message: String) -> Problem {
        Problem::error(&self.playbook.source, MONITORING_CODE, text.span(), message)
    }
}

/// Splits a URL into its scheme, host, port and path. Only HTTP and HTTPS have a default port.
fn parse_url(url: &str, schemes: &[&str]) -> Option<Json> {
    let parts = UrlParts::split(url).filter(|parts| schemes.contains(&parts.scheme))?;
    let (scheme, host, path) = (parts.scheme, parts.user_and_host(), parts.target);
    let port: u16 = match (parts.port, scheme) {
        (Some(port), _) => port.parse().ok()?,
        (_, "http") => 80,
        (_, "https") => 443,
        _ => return None,
    };
    (!host.is_empty())
        .then(|| json!({ "url": url, "scheme": scheme, "host": host, "port": port, "path": path }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn urls_need_a_known_scheme_and_a_port() {
        let parts = |url| {
            let parsed = parse_url(url, &["tcp", "https"])?;
            Some(json!([parsed["host"], parsed["port"], parsed["path"]]))
        };
        assert_eq!(
            parts("https://shop.example.org/a?b=c:d"),
            Some(json!(["shop.example.org", 443, "/a?b=c:d"]))
        );
        assert_eq!(parts("https://[::1]"), Some(json!(["[::1]", 443, ""])));
        assert_eq!(parts("tcp://10.0.0.1:5432"), Some(json!(["10.0.0.1", 5432, ""])));
        for url in ["tcp://10.0.0.1", "http://a:80", "a:80", "https://:1", "https://a:70000"] {
            assert_eq!(parts(url), None, "{url}");
        }
    }
}
