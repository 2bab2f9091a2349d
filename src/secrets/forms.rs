//! Owns the forms in which a value may stand in a text: as it is, quoted for some
//! format, or encoded. Must not know names.

use data_encoding::{BASE64, BASE64URL, HEXLOWER, HEXUPPER};

use crate::escape::FILTERS;

/// A form of fewer characters is found everywhere.
const SHORTEST: usize = 6;

/// All forms of one value, each once; never an empty one.
pub(super) fn forms(value: &str) -> Vec<String> {
    let json = serde_json::Value::from(value).to_string();
    let json = json[1..json.len() - 1].to_owned();
    let mut forms = vec![
        json.replace('\\', r"\\").replace('"', "\\\""),
        json.replace('/', r"\/"),
        json,
        value.replace('\\', r"\\").replace('"', "\\\""),
        value.replace('\'', "''"),
        value.replace('\\', r"\\").replace('\'', "''"),
        value.replace('\'', r"'\''"),
        value.replace('$', "$$"),
        xml(value),
        percent(value, "-._~").replace("%20", "+"),
        HEXLOWER.encode(value.as_bytes()),
        HEXUPPER.encode(value.as_bytes()),
    ];
    // What one may leave as it is: nothing, what the `url` filter does, what RFC 3986 does, a path's, JavaScript's,
    // all that a URL may hold.
    for safe in ["", "-._", "-._~", "-._~/", "-._~!'()*", "-._~!$&'()*+,;=:@/?"] {
        let upper = percent(value, safe);
        forms.extend([lower(&upper), upper]);
    }
    for escaped in FILTERS.iter().filter_map(|(_, filter)| filter(value).ok()) {
        let unquoted = escaped.strip_prefix('"').and_then(|rest| rest.strip_suffix('"'));
        forms.extend(unquoted.map(str::to_owned));
    }
    for before in 0..3 {
        forms.extend([inside(&BASE64, before, value), inside(&BASE64URL, before, value)]);
    }
    forms.retain(|form| form.chars().count() >= SHORTEST && form != value);
    // A value of several lines is printed line by line.
    let lines = value.lines().map(str::trim).filter(|line| value.contains('\n') && line.len() >= SHORTEST);
    forms.extend(lines.map(str::to_owned));
    forms.push(value.to_owned());
    forms.retain(|form| !form.is_empty());
    forms.sort_unstable_by(|a, b| b.len().cmp(&a.len()).then_with(|| a.cmp(b)));
    forms.dedup();
    forms
}

fn xml(value: &str) -> String {
    let pairs = [('&', "&amp;"), ('<', "&lt;"), ('>', "&gt;"), ('"', "&quot;"), ('\'', "&#39;")];
    pairs.iter().fold(value.to_owned(), |text, (c, entity)| text.replace(*c, entity))
}

/// As in a URL, where what is `safe` stays.
fn percent(value: &str, safe: &str) -> String {
    let plain = |byte: u8| byte.is_ascii_alphanumeric() || safe.as_bytes().contains(&byte);
    let one = |byte: &u8| if plain(*byte) { char::from(*byte).to_string() } else { format!("%{byte:02X}") };
    value.as_bytes().iter().map(one).collect()
}

/// The digits behind each `%` in lower case.
fn lower(text: &str) -> String {
    let mut parts = text.split('%');
    let first = parts.next().unwrap_or_default().to_owned();
    parts.fold(first, |text, part| {
        let (digits, rest) = part.split_at(part.len().min(2));
        text + "%" + &digits.to_lowercase() + rest
    })
}

/// What is the same whatever stands around it, where `before` bytes (of three) stand
/// before it: `user:password` is encoded as one.
fn inside(encoding: &data_encoding::Encoding, before: usize, value: &str) -> String {
    let bytes = [&vec![0; before][..], value.as_bytes()].concat();
    let text = encoding.encode(&bytes);
    let (from, to) = ((before * 8).div_ceil(6), bytes.len() * 8 / 6);
    text.get(from..to).unwrap_or_default().to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_usual_form_is_known() {
        let value = "p/w \"o'r$d\\<1>\u{e9}";
        let known = forms(value);
        let basic = BASE64.encode(format!("patroni:{value}").as_bytes());
        let own = BASE64.encode(value.as_bytes());
        for text in [
            value,
            r#"p/w \"o'r$d\\<1>é"#,
            r"p/w%20%22o%27r%24d%5C%3C1%3E%C3%A9",
            r"p%2Fw%20%22o%27r%24d%5C%3C1%3E%C3%A9",
            r"p%2fw%20%22o%27r%24d%5c%3c1%3e%c3%a9",
            "p%2Fw+%22o%27r%24d%5C%3C1%3E%C3%A9",
            "p/w \"o''r$d\\<1>é",
            r#"p/w "o'\''r$d\<1>é"#,
            "p/w &quot;o&#39;r$d\\&lt;1&gt;é",
            &basic,
            &own,
        ] {
            assert!(known.iter().any(|form| text.contains(form.as_str())), "{text}: {known:?}");
        }
        assert_eq!(forms(""), [""; 0]);
        assert_eq!(forms("a/"), ["a/"], "a short form is found everywhere");
        assert!(!forms(" of one line ").contains(&"of one line".to_owned()));
        assert!(!forms("one line of it\nor").contains(&"or".to_owned()));
        assert!(forms("one line of it\nanother line").contains(&"another line".to_owned()));
    }
}
