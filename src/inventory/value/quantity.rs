//! Amounts of memory and CPU for containers. Templates see them as Kubernetes quantities.

use serde::Serialize;
use toml::de::DeValue;

use super::characters::{is_not, quoted};
use super::invalid::{Confidence, InvalidValue};
use super::size::{format_bytes, parse_bytes, split_number, with_likely_unit};
use super::{Value, read_text};
use crate::inventory::reader::{Node, Reader};

const BINARY_UNITS: [&str; 3] = ["Ki", "Mi", "Gi"];
/// The smallest memory limit that Docker accepts.
const MIN_MEMORY: f64 = 6.0 * 1024.0 * 1024.0;
const MAX_MEMORY: f64 = 64.0 * 1024.0 * 1024.0 * 1024.0 * 1024.0;
/// The largest number of cores that the kernel's CPU shares can express.
const MAX_CORES: f64 = 256.0;
/// Whole numbers up to [`MAX_CORES`] that are common as millicores, and that no machine has as cores.
const COMMON_MILLICORES: [&str; 4] = ["100", "150", "200", "250"];

/// Returns the number that a Kubernetes quantity such as `50m`, `1.5Gi` or `1e9` stands for.
pub(crate) fn parse_quantity(text: &str) -> Option<f64> {
    let (number, suffix) = split_number(text.trim_matches(' ').trim_start_matches('+'));
    let decimal = (-3..)
        .zip(["n", "u", "m", "", "k", "M", "G", "T", "P", "E"])
        .map(|(n, name)| (name, 1e3_f64.powi(n)));
    let binary = (1..).zip(["Ki", "Mi", "Gi", "Ti", "Pi", "Ei"]).map(|(n, name)| (name, 1024_f64.powi(n)));
    let unit = decimal.chain(binary).find(|(name, _)| *name == suffix).map(|(_, factor)| factor);
    let exponent = || Some(10_f64.powi(suffix.strip_prefix(['e', 'E'])?.parse().ok()?));
    Some(number.parse::<f64>().ok()? * unit.or_else(exponent)?)
}

/// Checks a Kubernetes quantity of any resource.
pub(crate) fn quantity(text: &str) -> Result<(), InvalidValue> {
    parse_quantity(text).map(drop).ok_or_else(|| {
        let invalid = is_not(text, "a Kubernetes quantity");
        match parse_bytes(text) {
            Some(bytes) => invalid.correct(&format_bytes(bytes, BINARY_UNITS)),
            None => invalid.example("1"),
        }
    })
}

/// Parses an amount of memory. `512m` means 512 MiB, as in Docker, because half a byte is never intended.
pub(crate) fn memory(text: &str) -> Result<String, InvalidValue> {
    let is_plausible = |bytes: f64| bytes == 0.0 || (MIN_MEMORY..=MAX_MEMORY).contains(&bytes);
    let binary = parse_bytes(text).filter(|bytes| *bytes > 0).map(|bytes| format_bytes(bytes, BINARY_UNITS));
    let spellings = || [text].into_iter().chain(binary.as_deref());
    if let Some(amount) = spellings().find(|amount| parse_quantity(amount).is_some_and(is_plausible)) {
        return Ok(amount.to_owned());
    }
    let implausible = |why: &str| InvalidValue::new("HAC-E400", format!("is {}, {why}", quoted(text)));
    Err(match spellings().filter_map(parse_quantity).next_back() {
        Some(bytes) if bytes < MIN_MEMORY => {
            implausible(&format!("which is only {bytes:.0} bytes; the minimum is 6 MiB"))
                .guess(&with_likely_unit(text, ["Mi", "Gi"]))
        }
        Some(_) => implausible("which is more memory than a machine has").example("256Mi"),
        None => is_not(text, "an amount of memory").example("256Mi"),
    })
}

/// Parses a number of cores, of millicores as in `500m`, or a percentage of one core as in systemd.
fn cpu(text: &str) -> Result<String, InvalidValue> {
    let percent = text.strip_suffix('%').and_then(|number| number.trim_end().parse::<u32>().ok());
    let amount = percent.map_or_else(|| text.to_owned(), |percent| format!("{}m", u64::from(percent) * 10));
    let (number, unit) = split_number(text.trim());
    let implausible = |why: &str| InvalidValue::new("HAC-E400", format!("is {}, {why}", quoted(text)));
    match parse_quantity(&amount) {
        Some(cores) if cores > MAX_CORES || COMMON_MILLICORES.contains(&text) => {
            let invalid = implausible(&format!("which means {cores:.0} cores"));
            let wording = "write for example VALUE; the suffix m counts thousandths of a core";
            Err(if percent.is_some() || unit == "m" {
                invalid.example("500m")
            } else {
                invalid.propose(Confidence::Guess, &format!("{number}m"), wording)
            })
        }
        Some(cores) if cores > 0.0 && cores < 0.000_999 => {
            Err(implausible("which is less than a thousandth of a core").guess(number))
        }
        Some(_) => Ok(amount),
        None if ["core", "cores", "cpu", "cpus", "vcpu", "vcpus"].contains(&unit.trim()) => {
            Err(is_not(text, "an amount of CPU").correct(number))
        }
        None => Err(is_not(text, "an amount of CPU").example("500m")),
    }
}

/// Reads a string or a non-negative number through `parse`.
fn read_amount<T: Value>(
    value: Node<'_, '_>,
    path: &str,
    reader: &mut Reader,
    parse: impl Fn(&str) -> Result<T, InvalidValue>,
) -> Option<T> {
    let number = match value.get_ref() {
        DeValue::Integer(number) if number.radix() == 10 => Some(number.as_str()),
        DeValue::Float(number) => Some(number.as_str()),
        _ => None,
    };
    number.and_then(|number| parse(number).ok()).or_else(|| read_text(value, path, reader, parse))
}

/// An amount of CPU.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(transparent)]
pub(crate) struct Cpu(String);

impl Value for Cpu {
    const EXPECTS: &'static str = "a number of cores, or millicores such as \"500m\"";
    fn read(value: Node<'_, '_>, path: &str, reader: &mut Reader) -> Option<Self> {
        read_amount(value, path, reader, |text| cpu(text).map(Self))
    }
    fn placeholder() -> Self {
        Self("0".to_owned())
    }
}

/// An entry of a Kubernetes `ResourceQuota`. The entry's name determines whether it is an amount of memory.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(transparent)]
pub(crate) struct Quota(String);

impl Value for Quota {
    const EXPECTS: &'static str = "a number, or a Kubernetes quantity in quotes";
    fn read(value: Node<'_, '_>, path: &str, reader: &mut Reader) -> Option<Self> {
        if path.ends_with("memory") && value.get_ref().is_integer() {
            let text = reader.raw(value).to_owned();
            return memory(&text)
                .map(Self)
                .map_err(|invalid| reader.reject_value(invalid, value.span(), path))
                .ok();
        }
        read_amount(value, path, reader, |text| {
            if path.ends_with("memory") {
                memory(text).map(Self)
            } else {
                quantity(text).map(|()| Self(text.to_owned()))
            }
        })
    }
    fn placeholder() -> Self {
        Self("0".to_owned())
    }
}
