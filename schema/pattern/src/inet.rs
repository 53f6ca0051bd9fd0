//! PostgreSQL's `inet`: an IP address with the length of its network's prefix.
//!
//! Invariant: two values are equal exactly if their texts are, so a field can store the text.

use std::cmp::Ordering;
use std::fmt::{self, Display};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

/// An address and a prefix length. They sort by family, then by network, and then by address.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Inet {
    address: IpAddr,
    prefix: u8,
}

impl Inet {
    /// `None` if the prefix is longer than the address.
    pub fn new(address: IpAddr, prefix: u8) -> Option<Inet> {
        (prefix <= Inet::from(address).width()).then_some(Inet { address, prefix })
    }

    /// Reads `address` or `address/prefix`, in the forms that PostgreSQL takes.
    pub fn parse(text: &str) -> Option<Inet> {
        let (address, prefix) = text.split_once('/').map_or((text, None), |(address, prefix)| (address, Some(prefix)));
        if address.contains(':') { parse_v6(address, prefix) } else { parse_v4(address, prefix) }
    }

    /// The address, with the bits of its host.
    pub fn address(self) -> IpAddr {
        self.address
    }

    /// How many of its first bits name its network.
    pub fn prefix(self) -> u8 {
        self.prefix
    }

    /// The number of bits in its address.
    pub fn width(self) -> u8 {
        if self.address.is_ipv4() { 32 } else { 128 }
    }

    /// Its address as a number.
    pub fn bits(self) -> u128 {
        match self.address {
            IpAddr::V4(address) => address.to_bits().into(),
            IpAddr::V6(address) => address.to_bits(),
        }
    }

    /// The same family and prefix with the lowest bits of a number as the address.
    #[must_use]
    pub fn with_bits(self, bits: u128) -> Inet {
        let address = match self.address {
            IpAddr::V4(_) => IpAddr::V4(Ipv4Addr::from_bits(bits as u32)),
            IpAddr::V6(_) => IpAddr::V6(Ipv6Addr::from_bits(bits)),
        };
        Inet { address, ..self }
    }

    /// Ones in the bits after its prefix.
    pub fn host_mask(self) -> u128 {
        u128::MAX.checked_shr(128 - u32::from(self.width() - self.prefix)).unwrap_or(0)
    }

    /// Compares the families, and the bits that both prefixes cover. Equal if one network contains the other.
    pub fn compare_networks(self, other: Inet) -> Ordering {
        let hosts = self.host_mask() | other.host_mask();
        (self.width(), self.bits() & !hosts).cmp(&(other.width(), other.bits() & !hosts))
    }

    /// The text of its address, without a prefix.
    pub fn host(self) -> String {
        match self.address {
            // The standard library writes only mapped addresses with dots, and PostgreSQL also the compatible ones.
            IpAddr::V6(address) if matches!(address.segments(), [0, 0, 0, 0, 0, 0, 1..=u16::MAX, _]) => {
                format!("::{}", Ipv4Addr::from_bits(address.to_bits() as u32))
            }
            address => address.to_string(),
        }
    }
}

impl From<IpAddr> for Inet {
    fn from(address: IpAddr) -> Inet {
        Inet { address, prefix: if address.is_ipv4() { 32 } else { 128 } }
    }
}

impl Display for Inet {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.host())?;
        if self.prefix < self.width() { write!(formatter, "/{}", self.prefix) } else { Ok(()) }
    }
}

impl Ord for Inet {
    fn cmp(&self, other: &Inet) -> Ordering {
        self.compare_networks(*other).then_with(|| (self.prefix, self.bits()).cmp(&(other.prefix, other.bits())))
    }
}

impl PartialOrd for Inet {
    fn partial_cmp(&self, other: &Inet) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

/// Bytes may be left out at the end if the prefix does not cover them whole: `10/8`.
fn parse_v4(address: &str, prefix: Option<&str>) -> Option<Inet> {
    let (mut bytes, mut count) = ([0; 4], 0);
    for part in address.strip_suffix('.').unwrap_or(address).split('.') {
        *bytes.get_mut(count)? = number(part)?;
        count += 1;
    }
    let prefix = prefix.map_or(Some(32), number)?;
    Inet::new(IpAddr::from(bytes), prefix).filter(|_| usize::from(prefix / 8) <= count)
}

/// A part with dots at its end may have fewer than four numbers.
fn parse_v6(address: &str, prefix: Option<&str>) -> Option<Inet> {
    let missing = match address.matches('.').count() {
        0 => 0,
        dots => 3_usize.saturating_sub(dots),
    };
    let address: Ipv6Addr = format!("{address}{}", ".0".repeat(missing)).parse().ok()?;
    let without_zeros = |digits: &str| number(digits).filter(|prefix| prefix.to_string() == digits);
    Inet::new(IpAddr::V6(address), prefix.map_or(Some(128), without_zeros)?)
}

fn number(digits: &str) -> Option<u8> {
    digits.parse().ok().filter(|_| !digits.starts_with('+'))
}
