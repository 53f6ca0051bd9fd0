//! The address that a request's rate limits are charged to.

use crate::config::HttpSettings;
use poem::Request;
use poem::http::HeaderMap;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

/// The address at the other end of the connection.
pub fn peer(request: &Request) -> IpAddr {
    request.remote_addr().as_socket_addr().map_or(Ipv4Addr::UNSPECIFIED.into(), |peer| peer.ip().to_canonical())
}

/// The client's IPv4 address or IPv6 network. `X-Forwarded-For` counts only with `http.behind_proxy`.
pub fn of(request: &Request, settings: &HttpSettings, ipv6_prefix_bits: u8) -> IpAddr {
    let forwarded = settings.behind_proxy.then(|| forwarded(request.headers(), settings.proxy_hops)).flatten();
    network(forwarded.unwrap_or_else(|| peer(request)), ipv6_prefix_bits)
}

/// An IPv4 address, or the network of an IPv6 address.
pub fn network(address: IpAddr, ipv6_prefix_bits: u8) -> IpAddr {
    match address.to_canonical() {
        IpAddr::V6(address) => {
            let host_bits = u128::MAX.checked_shr(ipv6_prefix_bits.into()).unwrap_or(0);
            Ipv6Addr::from_bits(address.to_bits() & !host_bits).into()
        }
        address => address,
    }
}

/// Each proxy appends its peer, so the client controls all entries but the last `hops`. They are split as bytes: an entry
/// that is not text must not invalidate the line.
fn forwarded(headers: &HeaderMap, hops: usize) -> Option<IpAddr> {
    let lines = headers.get_all("x-forwarded-for").iter();
    let entry = lines.flat_map(|line| line.as_bytes().split(|byte| *byte == b',')).nth_back(hops - 1)?;
    let entry = str::from_utf8(entry).ok()?.trim();
    entry.parse().or_else(|_| entry.parse().map(|address: SocketAddr| address.ip())).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_entries_that_proxies_appended_count() {
        let client = |proxy_hops, lines: &[&str]| {
            let request = lines
                .iter()
                .fold(Request::builder(), |request, line| request.header("x-forwarded-for", line.as_bytes()));
            let settings = HttpSettings { behind_proxy: true, proxy_hops, ..HttpSettings::default() };
            of(&request.finish(), &settings, 64).to_string()
        };
        assert_eq!(client(1, &["192.0.2.9", "é, 192.0.2.1"]), "192.0.2.1");
        assert_eq!(client(2, &["192.0.2.9, 192.0.2.1:80", "192.0.2.2"]), "192.0.2.1");
        assert_eq!(client(1, &["2001:db8:1:2:3:4:5:6"]), "2001:db8:1:2::");
        assert_eq!(client(1, &["::ffff:192.0.2.1"]), "192.0.2.1");
        assert_eq!(client(2, &["192.0.2.1"]), "0.0.0.0");
    }
}
