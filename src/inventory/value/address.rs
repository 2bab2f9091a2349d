//! Networks and IPv4 address ranges: parsing, arithmetic and error messages.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use ipnet::{Ipv4Net, Ipv6Net};
use serde::{Serialize, Serializer};

use super::invalid::{Confidence, InvalidValue};

const CODE: &str = "HAC-E029";

/// An IPv4 network, such as `192.168.15.0/24`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Cidr(Ipv4Net);

impl Cidr {
    /// Returns whether no address of the network is public.
    pub(crate) fn is_private(self) -> bool {
        self.prefix() > 0 && !is_public(self.network())
    }

    /// Returns the network of `prefix` bits that contains `address`. A prefix above 32 is treated as 32.
    pub fn new(address: Ipv4Addr, prefix: u8) -> Self {
        Self(Ipv4Net::new_assert(address, prefix.min(32)).trunc())
    }

    pub fn network(self) -> Ipv4Addr {
        self.0.network()
    }

    pub fn prefix(self) -> u8 {
        self.0.prefix_len()
    }

    pub fn broadcast(self) -> Ipv4Addr {
        self.0.broadcast()
    }

    pub fn contains(self, address: Ipv4Addr) -> bool {
        self.0.contains(&address)
    }

    /// Returns true if every address of `other` is in this network.
    pub fn includes(self, other: Self) -> bool {
        self.0.contains(&other.0)
    }

    pub fn range(self) -> AddressRange {
        AddressRange { first: self.network(), last: self.broadcast() }
    }

    pub(crate) fn parse(text: &str) -> Result<Self, InvalidValue> {
        let (address, prefix) =
            text.split_once('/').map_or((text, None), |(start, bits)| (start, Some(bits)));
        if address.parse::<Ipv6Addr>().is_ok() {
            let message = format!("is {text:?}, an IPv6 network; this key takes only IPv4 networks");
            return Err(InvalidValue::new(CODE, message).help("write an IPv4 network, or remove the value"));
        }
        if ["any", "all", "*"].contains(&text) {
            return Err(
                InvalidValue::new(CODE, format!("is {text:?}, which is not a network")).correct("0.0.0.0/0")
            );
        }
        let address = parse_ipv4(address).map_err(|invalid| invalid.inside(text, address))?;
        let prefix = parse_prefix(text, address, prefix)?;
        let cidr = Self::new(address, prefix);
        if cidr.network() == address {
            return Ok(cidr);
        }
        Err(InvalidValue::new(
            CODE,
            format!("is {text:?}, which is not a network address because it has host bits set"),
        )
        .correct(&cidr.to_string()))
    }
}

/// Parses the prefix length of the network `text`.
fn parse_prefix(text: &str, address: Ipv4Addr, prefix: Option<&str>) -> Result<u8, InvalidValue> {
    let likely = Cidr::new(address, 24);
    let Some(prefix) = prefix else {
        let invalid = InvalidValue::new(CODE, format!("is {text:?}, but a network needs a prefix length"));
        return Err(if address.is_unspecified() {
            invalid.guess("0.0.0.0/0")
        } else if address == likely.network() {
            invalid.guess(&likely.to_string())
        } else {
            let wording = format!("write VALUE for this address, or \"{likely}\" for its network");
            invalid.propose(Confidence::Guess, &format!("{address}/32"), &wording)
        });
    };
    prefix.parse::<u8>().ok().filter(|bits| *bits <= 32 && !prefix.starts_with('+')).ok_or_else(|| {
        let invalid = InvalidValue::new(CODE, format!("is {text:?}; the prefix length must be from 0 to 32"));
        match prefix.parse().ok().and_then(|netmask| ipnet::ipv4_mask_to_prefix(netmask).ok()) {
            Some(bits) => invalid.correct(&Cidr::new(address, bits).to_string()),
            None if address.octets()[1..] != [0; 3] && address.octets()[2..] == [0; 2] => {
                invalid.guess(&format!("{address}/16"))
            }
            None => invalid.guess(&likely.to_string()),
        }
    })
}

/// Parses an IPv4 or IPv6 network. A single address stands for the network of only that address.
pub(crate) fn ip_network(text: &str) -> Result<String, InvalidValue> {
    let (address, prefix) = text.split_once('/').map_or((text, None), |(start, bits)| (start, Some(bits)));
    let address = match address.parse() {
        Ok(IpAddr::V6(address)) => address,
        Ok(IpAddr::V4(address)) if prefix.is_none() => return Ok(format!("{address}/32")),
        Err(_) if text.matches(':').count() > 1 => {
            let message = format!("is {text:?}, which is not an IPv6 network");
            return Err(InvalidValue::new(CODE, message).help("use the form \"2001:db8::/32\""));
        }
        Err(_) if text.starts_with(char::is_alphabetic) => {
            let message = format!("is {text:?}, which is a name instead of a network");
            return Err(
                InvalidValue::new(CODE, message).help("list its networks, each in the form 198.51.100.0/24")
            );
        }
        _ => return Cidr::parse(text).map(|network| network.to_string()),
    };
    let bits = prefix.map_or(Ok(128), str::parse).ok();
    let Some(network) = bits.and_then(|bits| Ipv6Net::new(address, bits).ok()).map(|network| network.trunc())
    else {
        let message = format!("is {text:?}; the prefix length must be from 0 to 128");
        return Err(InvalidValue::new(CODE, message).guess(&format!("{address}/64")));
    };
    if network.addr() == address {
        return Ok(network.to_string());
    }
    let message = format!("is {text:?}, which is not a network address because it has host bits set");
    Err(InvalidValue::new(CODE, message).correct(&network.to_string()))
}

/// Returns true if the address is outside the private, shared and local ranges. The documentation ranges count
/// as public, because they stand for public addresses.
pub(crate) fn is_public(address: impl Into<IpAddr>) -> bool {
    match address.into().to_canonical() {
        IpAddr::V4(address) => {
            let is_reserved = matches!(
                address.octets(),
                [0 | 224.., ..] | [100, 64..=127, ..] | [192, 0, 0, _] | [198, 18 | 19, ..]
            );
            !(is_reserved || address.is_private() || address.is_loopback() || address.is_link_local())
        }
        IpAddr::V6(address) => (0x2000..0x4000).contains(&address.segments()[0]),
    }
}

impl fmt::Display for Cidr {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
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
        let parse = |part: &str| parse_ipv4(part.trim()).map_err(|invalid| invalid.inside(text, part));
        let first = parse(first)?;
        if let Ok(octet) = last.trim().parse::<u8>() {
            let [a, b, c, _] = first.octets();
            let message = format!("is {text:?}, but a range must end with a full address");
            return Err(InvalidValue::new(CODE, message).correct(&format!("{first}-{a}.{b}.{c}.{octet}")));
        }
        let range = Self { first, last: parse(last)? };
        if range.first <= range.last {
            return Ok(range);
        }
        Err(InvalidValue::new(CODE, format!("is {text:?}, a range that ends before it starts"))
            .correct(&format!("{}-{}", range.last, range.first)))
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
        return invalid("which has leading or trailing whitespace").correct(text.trim());
    }
    if text.parse::<Ipv6Addr>().is_ok() {
        return invalid("an IPv6 address; this key takes only IPv4")
            .help("write the IPv4 address of that machine");
    }
    if let Some((address, rest)) = text.split_once(['/', ':'])
        && address.parse::<Ipv4Addr>().is_ok()
    {
        let suffix_kind = if text.contains('/') { "prefix length" } else { "port" };
        return invalid(&format!("but the address must not include the {suffix_kind} {rest}"))
            .correct(address);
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
        .correct(&unpadded.join("."))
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
