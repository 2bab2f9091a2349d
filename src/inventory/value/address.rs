//! IPv4 networks and address ranges: parsing, arithmetic and error messages.

use std::fmt;
use std::net::{Ipv4Addr, Ipv6Addr};

use serde::{Serialize, Serializer};

use super::invalid::InvalidValue;

const CODE: &str = "HAC-E029";

/// An IPv4 network, such as `192.168.15.0/24`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Cidr {
    network: Ipv4Addr,
    prefix: u8,
}

impl Cidr {
    /// Returns the network of `prefix` bits that contains `address`. A prefix above 32 is treated as 32.
    pub fn new(address: Ipv4Addr, prefix: u8) -> Self {
        let prefix = prefix.min(32);
        Self { network: Ipv4Addr::from(u32::from(address) & mask(prefix)), prefix }
    }

    pub fn network(self) -> Ipv4Addr {
        self.network
    }

    pub fn prefix(self) -> u8 {
        self.prefix
    }

    pub fn broadcast(self) -> Ipv4Addr {
        Ipv4Addr::from(u32::from(self.network) | !mask(self.prefix))
    }

    pub fn contains(self, address: Ipv4Addr) -> bool {
        self.range().contains(address)
    }

    pub fn range(self) -> AddressRange {
        AddressRange { first: self.network, last: self.broadcast() }
    }

    pub(crate) fn parse(text: &str) -> Result<Self, InvalidValue> {
        let Some((address, prefix)) = text.split_once('/') else {
            let address = parse_ipv4(text)?;
            let guess = Self::new(address, 24);
            return Err(InvalidValue::new(CODE, format!("is {text:?}, but a network needs a prefix length"))
                .help(format!("write for example \"{guess}\"")));
        };
        let address = parse_ipv4(address)?;
        let Some(prefix) = prefix.parse::<u8>().ok().filter(|bits| *bits <= 32 && !prefix.starts_with('+'))
        else {
            return Err(InvalidValue::new(
                CODE,
                format!("is {text:?}; the prefix length must be from 0 to 32"),
            )
            .help(format!("write for example \"{}\"", Self::new(address, 24))));
        };
        let cidr = Self::new(address, prefix);
        if cidr.network == address {
            return Ok(cidr);
        }
        Err(InvalidValue::new(
            CODE,
            format!("is {text:?}, which is not a network address because it has host bits set"),
        )
        .help(format!("write \"{cidr}\"")))
    }
}

fn mask(prefix: u8) -> u32 {
    u32::MAX.checked_shl(32 - u32::from(prefix)).unwrap_or(0)
}

impl fmt::Display for Cidr {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.network, self.prefix)
    }
}

impl Serialize for Cidr {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

/// An inclusive range of IPv4 addresses.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct AddressRange {
    pub first: Ipv4Addr,
    pub last: Ipv4Addr,
}

impl AddressRange {
    pub fn single(address: Ipv4Addr) -> Self {
        Self { first: address, last: address }
    }

    pub fn contains(self, address: Ipv4Addr) -> bool {
        (self.first..=self.last).contains(&address)
    }

    /// Returns the intersection of two ranges, or `None` if they are disjoint.
    pub fn overlap(self, other: Self) -> Option<Self> {
        let intersection = Self { first: self.first.max(other.first), last: self.last.min(other.last) };
        (intersection.first <= intersection.last).then_some(intersection)
    }

    /// Returns the number of addresses, as a `u64` because `0.0.0.0/0` overflows a `u32`.
    pub fn count(self) -> u64 {
        u64::from(u32::from(self.last)) - u64::from(u32::from(self.first)) + 1
    }

    pub fn addresses(self) -> impl Iterator<Item = Ipv4Addr> {
        (u32::from(self.first)..=u32::from(self.last)).map(Ipv4Addr::from)
    }

    pub(crate) fn parse(text: &str) -> Result<Self, InvalidValue> {
        if text.contains('/') {
            return Cidr::parse(text).map(Cidr::range);
        }
        let Some((first, last)) = text.split_once('-') else {
            return parse_ipv4(text).map(Self::single);
        };
        let range = Self { first: parse_ipv4(first.trim())?, last: parse_ipv4(last.trim())? };
        if range.first <= range.last {
            return Ok(range);
        }
        Err(InvalidValue::new(CODE, format!("is {text:?}, a range that ends before it starts"))
            .help(format!("write \"{}-{}\"", range.last, range.first)))
    }
}

impl fmt::Display for AddressRange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.first == self.last {
            return write!(f, "{}", self.first);
        }
        write!(f, "{}-{}", self.first, self.last)
    }
}

impl Serialize for AddressRange {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

pub(crate) fn parse_ipv4(text: &str) -> Result<Ipv4Addr, InvalidValue> {
    text.parse().map_err(|_| address_error(text))
}

fn address_error(text: &str) -> InvalidValue {
    let invalid = |why: &str| InvalidValue::new(CODE, format!("is {text:?}, {why}"));
    if text.trim() != text && text.trim().parse::<Ipv4Addr>().is_ok() {
        return invalid("which has leading or trailing whitespace")
            .help(format!("write \"{}\"", text.trim()));
    }
    if text.parse::<Ipv6Addr>().is_ok() {
        return invalid("an IPv6 address; nodes and VIPs must use IPv4")
            .help("write the node's IPv4 address");
    }
    if let Some((address, rest)) = text.split_once(['/', ':'])
        && address.parse::<Ipv4Addr>().is_ok()
    {
        let suffix_kind = if text.contains('/') { "prefix length" } else { "port" };
        return invalid(&format!("but the address must not include the {suffix_kind} {rest}"))
            .help(format!("write \"{address}\""));
    }
    if text.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.') {
        return octet_error(text);
    }
    invalid("which is not an IP address; host names are not accepted because DNS can fail")
        .help("write the IPv4 address, such as \"192.168.15.101\"")
}

fn octet_error(text: &str) -> InvalidValue {
    let octets: Vec<&str> = text.split('.').collect();
    let invalid = |why: String| InvalidValue::new(CODE, format!("is {text:?}: {why}"));
    if octets.len() != 4 || octets.iter().any(|octet| octet.is_empty()) {
        return invalid("an IPv4 address must have four octets".into())
            .help("write the address like \"192.168.15.101\"");
    }
    if let Some(octet) = octets.iter().find(|octet| octet.parse::<u8>().is_err()) {
        return invalid(format!("{octet} is greater than 255")).help("each octet must be from 0 to 255");
    }
    let zero = octets.iter().find(|octet| octet.len() > 1 && octet.starts_with('0')).unwrap_or(&"");
    let unpadded: Vec<String> =
        octets.iter().map(|octet| octet.parse::<u8>().unwrap_or_default().to_string()).collect();
    invalid(format!("{zero} has a leading zero, which some programs read as octal"))
        .help(format!("write \"{}\"", unpadded.join(".")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_networks() {
        let cidr = Cidr::parse("192.168.15.0/24").unwrap();
        assert_eq!(cidr.broadcast().to_string(), "192.168.15.255");
        assert!(cidr.contains("192.168.15.7".parse().unwrap()));
        assert!(!cidr.contains("192.168.16.7".parse().unwrap()));
        assert_eq!(Cidr::parse("0.0.0.0/0").unwrap().range().count(), 1 << 32);
        assert!(Cidr::parse("192.168.15.1/24").unwrap_err().help.unwrap().contains("192.168.15.0/24"));
        assert!(Cidr::parse("192.168.15.0/33").is_err());
    }

    #[test]
    fn parses_and_intersects_ranges() {
        let pool = AddressRange::parse("10.0.0.5-10.0.0.9").unwrap();
        assert_eq!(pool.count(), 5);
        let other = AddressRange::parse("10.0.0.8/30").unwrap();
        assert_eq!(pool.overlap(other).unwrap().to_string(), "10.0.0.8-10.0.0.9");
        assert!(AddressRange::parse("10.0.0.9-10.0.0.5").is_err());
    }
}
