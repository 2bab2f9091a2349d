//! Renders the built-in HTML and SVG templates, escaping all untrusted text.

use data_encoding::BASE64;
use minijinja::syntax::SyntaxConfig;
use minijinja::value::{Serde, Value};
use minijinja::{AutoEscape, Environment, Error, UndefinedBehavior, escape_formatter};
use serde::Serialize;
use serde_json::json;
use sha2::{Digest as _, Sha256};

use super::sanitize::sanitize_text;

const PAGE: &str = include_str!("markup/page.html");
/// The first lines of every generated page, which identify a file as written by hacluster.
pub const PAGE_PREFIX: &str = "<!doctype html>\n<!-- A page of hacluster. -->\n";

/// Returns the Content Security Policy hash of an inline style or script. The policy stops the browser from
/// running anything else, even if [`render_markup`] fails to escape some text.
fn csp_hash(text: &str) -> String {
    format!("sha256-{}", BASE64.encode(&Sha256::digest(text.as_bytes())))
}

/// Renders an HTML page around `body`, which must come from [`render_markup`]. `script` is the only inline
/// script that the body may run.
pub(super) fn render_page(
    title: &str,
    style: &str,
    script: Option<&str>,
    body: &str,
) -> Result<String, Error> {
    render_markup(PAGE, &page_values(title, style, script, body))
}

/// Like [`render_page`], for a page whose script sends requests to the server of the page.
pub(super) fn render_live_page(title: &str, style: &str, script: &str, body: &str) -> Result<String, Error> {
    let mut values = page_values(title, style, Some(script), body);
    values["is_live"] = true.into();
    render_markup(PAGE, &values)
}

fn page_values(title: &str, style: &str, script: Option<&str>, body: &str) -> serde_json::Value {
    json!({
        "title": title, "style": style, "body": body, "is_live": false,
        "style_hash": csp_hash(style), "script_hash": script.map(csp_hash),
    })
}

/// Renders `template` with `values`. The values are HTML-escaped and stripped of control and
/// bidirectional formatting characters.
pub(super) fn render_markup(template: &str, values: &impl Serialize) -> Result<String, Error> {
    let mut environment = Environment::new();
    environment.set_undefined_behavior(UndefinedBehavior::Strict);
    environment.set_auto_escape_callback(|_| AutoEscape::Html);
    environment.set_syntax(SyntaxConfig::builder().trim_blocks(true).keep_trailing_newline(true).build()?);
    environment.set_formatter(|out, state, value| match value.as_str().filter(|_| !value.is_safe()) {
        Some(text) => escape_formatter(out, state, &Value::from(sanitize_text(text))),
        None => escape_formatter(out, state, value),
    });
    environment.render_str(template, Value::from(Serde(values)))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    #[test]
    fn values_are_escaped() {
        let hostile = "</pre><img src=x onerror='a()'>\u{1b}[1m &lt; \"\u{202e}{{ x }}";
        let text = super::render_markup("<p title=\"{{ x }}\">", &BTreeMap::from([("x", hostile)])).unwrap();
        let safe = "&lt;&#x2f;pre&gt;&lt;img src=x onerror=&#x27;a()&#x27;&gt; &amp;lt; &quot;{{ x }}";
        assert_eq!(text, format!("<p title=\"{safe}\">"));
    }
}
