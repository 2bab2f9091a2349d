//! Value types for settings that are counted in a fixed unit of time.
//!
//! They accept a bare number or a duration such as `"5m"`. Templates and ledgers see the number.

use serde::Serialize;
use toml::de::DeValue;

use super::reader::{Node, Reader};
use super::value::Value;
use super::value::invalid::InvalidValue;
use crate::base::duration::{self, Unit};

macro_rules! time_counts {
    ($($(#[doc = $doc:literal])+ $name:ident, $unit:expr, $expects:literal;)+) => {$(
        $(#[doc = $doc])+
        #[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
        #[serde(transparent)]
        pub struct $name(pub u32);

        impl Value for $name {
            const EXPECTS: &'static str = $expects;
            fn read(value: Node<'_, '_>, path: &str, reader: &mut Reader) -> Option<Self> {
                read_count::<Self>($unit, value, path, reader).map(Self)
            }
            fn placeholder() -> Self {
                Self(0)
            }
        }
    )+};
}

time_counts! {
    /// A number of milliseconds.
    Milliseconds, duration::MILLISECONDS, "a number of milliseconds, or a duration such as \"200ms\"";
    /// A number of seconds.
    Seconds, duration::SECONDS, "a number of seconds, or a duration such as \"30s\"";
    /// A number of days.
    Days, duration::DAYS, "a number of days, or a duration such as \"30d\"";
}

fn read_count<T: Value>(unit: Unit, value: Node<'_, '_>, path: &str, reader: &mut Reader) -> Option<u32> {
    let count = match value.get_ref() {
        DeValue::Integer(number) => u64::from_str_radix(number.as_str(), number.radix()).ok(),
        DeValue::String(text) => match duration::parse(text).map(|length| unit.count(length)) {
            Some(None) => {
                let message = format!("is {text:?}, which is not a whole number of {}", unit.name);
                let help = format!("round the value to whole {}", unit.name);
                reader.reject_value(InvalidValue::new("HAC-E012", message).help(help), value.span(), path);
                return None;
            }
            count => count.flatten(),
        },
        _ => None,
    };
    let count = count.and_then(|count| u32::try_from(count).ok());
    if count.is_none() {
        T::mismatch(value, path, reader);
    }
    count
}

#[cfg(test)]
mod tests {
    use crate::inventory::{Catalog, parse};

    const LAB: &str = include_str!("../../inventories/lab.toml");

    #[test]
    fn a_duration_means_the_same_as_its_number() {
        let lab = parse("lab.toml", LAB.as_bytes()).unwrap();
        for (path, number, duration) in [
            ("postgres.ttl", 60, "1m"),
            ("postgres.loop_wait", 4, "4s"),
            ("postgres.retry_timeout", 4, "4000ms"),
            ("etcd.heartbeat_interval", 150, "150ms"),
            ("etcd.election_timeout", 3000, "3s"),
            ("backup.retention_days", 14, "14d"),
            ("backup.offsite_retention_days", 90, "90d"),
            ("dumps.retention_days", 2, "48h"),
            ("dns.ttl", 300, "5m"),
            ("sentinel.down_after_milliseconds", 8000, "8s"),
        ] {
            let (table, name) = path.split_once('.').unwrap();
            let key = Catalog::built_in().schema().keys(table).iter().find(|key| key.name == name).unwrap();
            assert!((key.accepts)(&number.to_string()) && (key.accepts)(&format!("'{duration}'")), "{path}");
            assert!(!(key.accepts)("'5'") && !(key.accepts)("-1"), "{path}");
            if ["postgres", "etcd"].contains(&table) {
                let context = |value| lab.with([(path, Some(&value))]).unwrap().context();
                assert_eq!(context(duration.into())[table][name], number, "{path}");
                assert_eq!(context(duration.into()), context(number.into()), "{path}");
            }
        }
    }

    #[test]
    fn a_fraction_of_the_unit_is_refused() {
        let text = LAB.replace("\n[postgres]\n", "\n[postgres]\nttl = \"30500ms\"\n");
        let problems = parse("lab.toml", text.as_bytes()).unwrap_err();
        assert_eq!(problems.0.iter().map(|problem| problem.code).collect::<Vec<_>>(), ["HAC-E012"]);
    }
}
