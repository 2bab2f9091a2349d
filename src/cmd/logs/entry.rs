//! An entry of the systemd journal, parsed from the output of `journalctl --output=json`.

use jiff::Timestamp;
use serde::Deserialize as _;
use serde_json::Value;

/// The journal fields that `LogEntry::parse` reads, besides the cursor and the time.
pub(super) const FIELDS: &str = "MESSAGE,PRIORITY,UNIT,_SYSTEMD_UNIT,SYSLOG_IDENTIFIER";

#[derive(Debug, Clone)]
pub(super) struct LogEntry {
    pub host: String,
    /// The entry's position in its journal.
    pub cursor: String,
    pub time: Timestamp,
    /// The unit that the entry concerns, or else its syslog identifier, such as `kernel`.
    pub unit: String,
    pub priority: Option<u8>,
    pub message: String,
}

impl LogEntry {
    pub(super) fn parse(host: &str, line: &str) -> Option<Self> {
        let record: Value = serde_json::from_str(line).ok()?;
        let field = |name: &str| field_text(&record[name]);
        Some(Self {
            host: host.to_owned(),
            cursor: field("__CURSOR")?,
            time: Timestamp::from_microsecond(field("__REALTIME_TIMESTAMP")?.parse().ok()?).ok()?,
            unit: ["UNIT", "_SYSTEMD_UNIT", "SYSLOG_IDENTIFIER"]
                .into_iter()
                .find_map(field)
                .unwrap_or_default(),
            priority: field("PRIORITY").and_then(|priority| priority.parse().ok()),
            message: field("MESSAGE").unwrap_or_default(),
        })
    }
}

/// Returns the text of a field. journalctl prints unprintable text as an array of bytes, and a repeated
/// field as an array of its values.
fn field_text(value: &Value) -> Option<String> {
    match (value, Vec::<u8>::deserialize(value)) {
        (Value::String(text), _) => Some(text.clone()),
        (_, Ok(bytes)) => Some(String::from_utf8_lossy(&bytes).into_owned()),
        _ => field_text(value.get(0)?),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn binary_and_repeated_fields_are_read_and_truncated_lines_are_not() {
        let line = r#"{"__CURSOR":"c","__REALTIME_TIMESTAMP":"1500000","MESSAGE":[111,107,255],
            "UNIT":["a.service","b.service"],"_SYSTEMD_UNIT":"init.scope"}"#;
        let entry = LogEntry::parse("n1", line).unwrap();
        assert_eq!(
            (&*entry.message, &*entry.unit, entry.time.as_millisecond()),
            ("ok\u{fffd}", "a.service", 1500)
        );
        assert!(LogEntry::parse("n1", &line[..60]).is_none());
    }
}
