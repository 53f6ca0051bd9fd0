//! Keeps a destination with plain http inside private networks.
//!
//! Invariant: the addresses that are checked are those that are dialled, whatever DNS answers later.

use std::io;
use std::net::{IpAddr, SocketAddr};

/// Leaves only the private ones of a host's addresses.
pub(super) fn keep_private(addresses: &mut Vec<SocketAddr>) -> io::Result<()> {
    addresses.retain(|address| is_private(address.ip()));
    if addresses.is_empty() {
        return Err(io::Error::other("its host has no private address, so it needs an https URL"));
    }
    Ok(())
}

/// Loopback, RFC 1918, the shared space of RFC 6598 that VPNs use, and the unique local addresses of IPv6.
pub(super) fn is_private(address: IpAddr) -> bool {
    match address.to_canonical() {
        IpAddr::V4(address) => {
            address.is_loopback() || address.is_private() || matches!(address.octets(), [100, 64..128, ..])
        }
        IpAddr::V6(address) => address.is_loopback() || address.is_unique_local(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_addresses_of_private_networks_pass() {
        let passes = |text: &&str| is_private(text.parse().unwrap());
        assert!(
            ["10.1.2.3", "172.31.0.1", "192.168.0.1", "100.64.0.1", "::1", "fd00::1", "::ffff:10.0.0.1"]
                .iter()
                .all(passes)
        );
        assert!(
            !["192.0.2.1", "172.32.0.1", "100.128.0.1", "2001:db8::1", "::ffff:192.0.2.1", "fe80::1"]
                .iter()
                .any(passes)
        );
    }
}
