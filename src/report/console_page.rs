//! The console and the page of `why --html`. Their scripts draw the JSON output of commands.

use minijinja::Error;
use serde_json::{Value, json};

use super::markup::{render_live_page, render_markup, render_page};

const BODY: &str = include_str!("markup/console.html");
const STYLE: &str = concat!(include_str!("markup/page.css"), include_str!("markup/console.css"));
const TIMELINE: &str = concat!(include_str!("markup/elements.js"), include_str!("markup/timeline.js"));

pub(crate) fn console_page(cluster: &str) -> Result<String, Error> {
    let script = [
        TIMELINE,
        include_str!("markup/panels.js"),
        include_str!("markup/graphs.js"),
        include_str!("markup/console.js"),
    ]
    .concat();
    let body = render_markup(BODY, &json!({ "title": cluster, "script": script, "records": "" }))?;
    render_live_page(cluster, STYLE, &script, &body)
}

pub(crate) fn timeline_page(cluster: &str, records: &[Value]) -> Result<String, Error> {
    let (title, script) = (format!("Timeline of {cluster}"), format!("{TIMELINE}showPostMortem();"));
    let body = render_markup(
        BODY,
        &json!({ "title": title, "script": script, "records": json!(records).to_string() }),
    )?;
    render_page(&title, STYLE, Some(&script), &body)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_from_nodes_stays_text_and_only_the_console_may_connect() {
        let page = timeline_page("c", &[json!({ "text": "\"></script><img src=x>" })]).unwrap();
        assert!(!page.contains("<img") && !page.contains("connect-src"));
        let console = console_page("c").unwrap();
        assert!(console.contains("connect-src 'self'") && !console.contains("innerHTML"));
    }
}
