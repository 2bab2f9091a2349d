//! Template filters and tests that take a value apart, so that templates do not parse text.

use std::path::Path;

use minijinja::value::{Serde, Value};
use minijinja::{Environment, Error, ErrorKind, context};

use super::quantity::parse_quantity;
use super::size::mebibytes;
use super::variable_value::Part;
use super::volume::Volume;
use crate::base::url::UrlParts;

pub(crate) fn register(env: &mut Environment<'static>) {
    env.add_filter("url_parts", url_parts);
    env.add_filter("quantity", |text: &str| parse_quantity(text).ok_or_else(|| invalid(text, "a quantity")));
    env.add_filter("mib", |text: &str| mebibytes(text).ok_or_else(|| invalid(text, "a size")));
    env.add_filter("prefix_length", prefix_length);
    env.add_filter("version_parts", |text: &str| {
        let numbers = text.trim_start_matches('v').split(['.', '+', '-']).map_while(|part| part.parse().ok());
        numbers.collect::<Vec<u64>>()
    });
    env.add_filter("image_tag", |image: &str| {
        image.rsplit_once(':').map(|(_, tag)| tag.to_owned()).filter(|tag| !tag.contains('/'))
    });
    env.add_filter("stem", |path: &str| {
        Path::new(path)
            .file_name()
            .and_then(|name| name.to_str()?.split('.').next())
            .unwrap_or_default()
            .to_owned()
    });
    env.add_filter("nfs_export", |text: &str| {
        let parts = text.split_once(":/").filter(|(_, path)| !path.contains(":/"));
        parts.map(|(server, path)| context! { server, path => format!("/{path}") })
    });
    env.add_filter("volume", |text: &str| Value::from(Serde(Volume::parse(text))));
    env.add_filter("variable_parts", |value: &Value| {
        let text = value.as_str().map_or_else(|| serde_json::json!(value).to_string(), str::to_owned);
        Value::from(Serde(Part::split(&text)))
    });
    env.add_filter("kubernetes_text", kubernetes_text);
    env.add_test("digits", |text: &str| text.parse::<u32>().is_ok());
    env.add_filter("flatten", |lists: Vec<Vec<Value>>| lists.concat());
    env.add_test("hexadecimal", |text: &str, digits: usize| {
        text.len() == digits && text.bytes().all(|byte| byte.is_ascii_hexdigit())
    });
    env.add_test("plain_url", |text: &str| {
        let is_plain = text.chars().all(|c| c.is_ascii_alphanumeric() || "-._~:/".contains(c));
        is_plain && (text.starts_with("https://") || text.starts_with("http://"))
    });
}

/// Escapes text in which Kubernetes would expand `$(NAME)` and `$$`, unless it refers to one of the `variables`.
fn kubernetes_text(text: &str, variables: Option<Vec<String>>) -> String {
    // Kubernetes also defines such variables for each service.
    let is_of_service = |name: &str| name.ends_with("_SERVICE_HOST") || name.contains("_PORT");
    let mut names = text.split("$(").skip(1).filter_map(|rest| Some(rest.split_once(')')?.0));
    let is_reference = variables
        .is_some_and(|known| names.any(|name| is_of_service(name) || known.iter().any(|one| one == name)));
    let needs_escape = !is_reference && (text.contains("$(") || text.contains("$$"));
    if needs_escape { text.replace('$', "$$") } else { text.to_owned() }
}

/// Splits a URL, or a bare `HOST:PORT`. A missing part is empty.
fn url_parts(text: &str) -> Value {
    let url = UrlParts::split_any(text);
    let (scheme, host, port, path) =
        (url.scheme, url.user_and_host(), url.port.unwrap_or_default(), url.target);
    context! { scheme, host, port, path, is_port_valid => port.bytes().all(|byte| byte.is_ascii_digit()) }
}

fn prefix_length(text: &str) -> Result<u8, Error> {
    text.split_once('/').and_then(|(_, bits)| bits.parse().ok()).ok_or_else(|| invalid(text, "a network"))
}

fn invalid(text: &str, expected: &str) -> Error {
    Error::new(ErrorKind::InvalidOperation, format!("{text:?} is not {expected}"))
}

#[cfg(test)]
mod tests {
    #[test]
    fn values_are_taken_apart() {
        let mut env = minijinja::Environment::new();
        super::register(&mut env);
        for expression in [
            "('https://a.example:8443/x?y=1:2'|url_parts).port == '8443'",
            "('https://[::1]?q'|url_parts).host == '[::1]' and ('https://[::1]?q'|url_parts).path == '?q'",
            "not ('tcp://a:smtp'|url_parts).is_port_valid and ('mail:25'|url_parts).host == 'mail'",
            "['1.5Ki', ' +2k', '1e3', '1E', '500m']|map('quantity')|list == [1536, 2000, 1000, 1e18, 0.5]",
            "'10.0.0.0/22'|prefix_length == 22 and 'v1.36.3+k3s1'|version_parts == [1, 36, 3]",
            "['r:5000/a', 'r:5000/a:1.10', 'a']|map('image_tag')|list == [none, '1.10', none]",
            "'k8s/web.yaml.j2'|stem == 'web' and [[1], [2, 1]]|flatten == [1, 2, 1]",
            "('nas:/mnt/a'|nfs_export).path == '/mnt/a' and '/srv'|nfs_export is none",
            "'aF09' is hexadecimal(4) and 'aF0g' is not hexadecimal(4) and 'aF0' is not hexadecimal(4)",
            "'https://a.example/deb' is plain_url and 'https://me@a.example' is not plain_url",
        ] {
            assert!(env.compile_expression(expression).unwrap().eval(()).unwrap().is_true(), "{expression}");
        }
        assert!(env.compile_expression("'lots'|quantity").unwrap().eval(()).is_err());
    }
}
