//! The literal, escaped and encoded forms in which a secret can appear in output.

use data_encoding::{BASE64, BASE64URL, HEXLOWER, HEXUPPER};

use crate::base::escape::{FILTERS, percent_encode};
use crate::secrets::derived_secret::{derived_key, derived_uuid};

/// The minimum length of an escaped or encoded form of a secret. Shorter strings would match unrelated text.
const MIN_FORM_CHARS: usize = 6;

/// Returns the distinct, non-empty forms of `value`, longest first.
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
        xml_escape(value),
        percent_encode(value, "-._~").replace("%20", "+"),
        HEXLOWER.encode(value.as_bytes()),
        HEXUPPER.encode(value.as_bytes()),
    ];
    // Each string lists the characters that one common URL encoder leaves unescaped. In order: a strict
    // encoder, the `url` filter, RFC 3986, path encoding, JavaScript, and an encoder that keeps everything
    // that is valid in a URL.
    for safe in ["", "-._", "-._~", "-._~/", "-._~!'()*", "-._~!$&'()*+,;=:@/?"] {
        let upper = percent_encode(value, safe);
        forms.extend([lowercase_escapes(&upper), upper]);
    }
    for escaped in FILTERS.iter().filter_map(|(_, filter)| filter(value).ok()) {
        let unquoted = escaped.strip_prefix('"').and_then(|rest| rest.strip_suffix('"'));
        forms.extend(unquoted.map(str::to_owned));
    }
    for before in 0..3 {
        forms.extend([base64_fragment(&BASE64, before, value), base64_fragment(&BASE64URL, before, value)]);
    }
    if value.len() >= MIN_FORM_CHARS {
        forms.extend([derived_uuid(value), derived_key(value)]);
    }
    forms.retain(|form| form.chars().count() >= MIN_FORM_CHARS && form != value);
    // Also mask each line of a multi-line secret, because output may be redacted one line at a time.
    let lines =
        value.lines().map(str::trim).filter(|line| value.contains('\n') && line.len() >= MIN_FORM_CHARS);
    forms.extend(lines.map(str::to_owned));
    forms.push(value.to_owned());
    forms.retain(|form| !form.is_empty());
    forms.sort_unstable_by(|a, b| b.len().cmp(&a.len()).then_with(|| a.cmp(b)));
    forms.dedup();
    forms
}

fn xml_escape(value: &str) -> String {
    let pairs = [('&', "&amp;"), ('<', "&lt;"), ('>', "&gt;"), ('"', "&quot;"), ('\'', "&#39;")];
    pairs.iter().fold(value.to_owned(), |text, (c, entity)| text.replace(*c, entity))
}

/// Converts the two hex digits after each `%` to lower case.
fn lowercase_escapes(text: &str) -> String {
    let mut parts = text.split('%');
    let first = parts.next().unwrap_or_default().to_owned();
    parts.fold(first, |text, part| {
        let (digits, rest) = part.split_at(part.len().min(2));
        text + "%" + &digits.to_lowercase() + rest
    })
}

/// Returns the part of the Base64 encoding of `value` that does not depend on the surrounding bytes, if
/// `value` starts `before` bytes into a three-byte group. This finds a password in an encoded
/// `user:password`.
fn base64_fragment(encoding: &data_encoding::Encoding, before: usize, value: &str) -> String {
    let bytes = [&vec![0; before][..], value.as_bytes()].concat();
    let text = encoding.encode(&bytes);
    let (from, to) = ((before * 8).div_ceil(6), bytes.len() * 8 / 6);
    text.get(from..to).unwrap_or_default().to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn common_escapes_and_encodings_are_covered() {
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
        assert_eq!(forms("a/"), ["a/"], "short derived forms are omitted");
        assert!(!forms(" of one line ").contains(&"of one line".to_owned()));
        assert!(!forms("one line of it\nor").contains(&"or".to_owned()));
        assert!(forms("one line of it\nanother line").contains(&"another line".to_owned()));
    }
}
