//! The entries of `http.hosts` and `http.origins`, and what they match.
//!
//! Invariant: a `*` stands for a part of the first label or for the port, and never for a dot.

use std::net::Ipv6Addr;
use vivarium_storage::runtime::mutant;

/// Whether an entry of `http.hosts` can match a request: a name or an address, with an optional port.
pub(super) fn is_host(entry: &str) -> bool {
    let (name, port) = split_port(entry);
    port.is_none_or(is_port) && (ipv6(name).is_some() || is_name(name))
}

/// Whether an entry of `http.origins` can match an origin as browsers send it.
pub(super) fn is_origin(entry: &str) -> bool {
    let Some((scheme, authority)) = entry.split_once("://") else { return entry == "*" };
    let (name, port) = split_port(authority);
    let is_default = matches!((scheme, port), ("http", Some("80")) | ("https", Some("443")));
    let fits_port = port.is_none_or(|port| is_port(port) || (port == "*" && !name.contains('*')));
    let fits_name = is_name(name) || (name.starts_with('[') && ipv6(name).is_some());
    is_name(scheme) && !scheme.contains('*') && fits_name && fits_port && !is_default
}

/// Whether an entry of `http.hosts` allows the host and port of a request. An entry without a port allows all.
pub(crate) fn matches_host(entry: &str, authority: &str) -> bool {
    if mutant("hosts-are-compared-as-text") {
        return entry.eq_ignore_ascii_case(split_port(authority).0);
    }
    let ((allowed, allowed_port), (name, port)) = (split_port(entry), split_port(authority));
    // Clients omit the default port of their scheme, which a proxy may have changed.
    let fits_port = allowed_port.is_none_or(|allowed| port.map_or(matches!(allowed, "80" | "443"), |it| it == allowed));
    fits_port
        && match ipv6(allowed) {
            Some(address) => ipv6(name) == Some(address),
            // "db.example." is the fully qualified form of the same name.
            None => matches(allowed.strip_suffix('.').unwrap_or(allowed), name.strip_suffix('.').unwrap_or(name)),
        }
        && is_host(entry)
}

/// Whether a text is the entry in any letter case, with at least one character of a label in place of its `*`.
pub(crate) fn matches(entry: &str, text: &str) -> bool {
    let Some((before, after)) = entry.split_once('*') else { return entry.eq_ignore_ascii_case(text) };
    let Some((start, rest)) = text.split_at_checked(before.len()) else { return false };
    let Some((middle, end)) = rest.split_at_checked(rest.len().saturating_sub(after.len())) else { return false };
    start.eq_ignore_ascii_case(before) && end.eq_ignore_ascii_case(after) && is_label(middle)
}

/// The colons of an IPv6 address without brackets are its own.
fn split_port(authority: &str) -> (&str, Option<&str>) {
    match authority.rsplit_once(':') {
        Some((name, port)) if name.ends_with(']') || !name.contains([':', '[']) => (name, Some(port)),
        _ => (authority, None),
    }
}

fn ipv6(name: &str) -> Option<Ipv6Addr> {
    name.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')).unwrap_or(name).parse().ok()
}

fn is_port(text: &str) -> bool {
    text.starts_with(|first: char| matches!(first, '1'..='9')) && text.parse::<u16>().is_ok()
}

fn is_name(name: &str) -> bool {
    let name = name.strip_suffix('.').unwrap_or(name);
    match name.split_once('.') {
        Some((first, domain)) => is_label(&first.replacen('*', "x", 1)) && domain.split('.').all(is_label),
        None => is_label(name),
    }
}

fn is_label(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_host_is_matched_by_its_address_its_port_or_one_label() {
        for (entry, allowed, refused) in [
            ("fd00::1", "[fd00::1]:4000 [FD00:0::1]", "[fd00::2] fd00"),
            ("[fd00::1]:4000", "[fd00::1]:4000", "[fd00::1]:4001 [fd00::1]"),
            ("db.example:8443", "db.example:8443 DB.example.:8443", "db.example db.example:443"),
            ("db.example:443", "db.example db.example:443", "db.example:8443"),
            ("*.example.org", "a.example.org a-1.Example.org:80", "example.org .example.org a.b.example.org"),
            ("*.example.org", "a.example.org.", "aexample.org a.example.org.test é.example.org"),
            ("192.0.2.1", "192.0.2.1:4000", "192.0.2.10"),
        ] {
            assert!(is_host(entry), "{entry}");
            allowed.split(' ').for_each(|host| assert!(matches_host(entry, host), "{entry}: {host}"));
            refused.split(' ').for_each(|host| assert!(!matches_host(entry, host), "{entry}: {host}"));
        }
        for entry in ["*", "https://db.example", "db.example/", "a.*.org", "**.org", "db:http", "db:0", "db:", "[db]"] {
            assert!(!is_host(entry), "{entry}");
            ["db", "db.example", "a.b.org", "a*.org"]
                .iter()
                .for_each(|host| assert!(!matches_host(entry, host), "{entry}"));
        }
    }

    #[test]
    fn an_origin_has_one_wildcard_in_its_first_label_or_as_its_port() {
        for (entry, allowed, refused) in [
            ("https://*.example.com", "https://a.example.com", "http://a.example.com https://a.example.com:1"),
            (
                "https://app-*-us.example",
                "https://app-1f-us.example",
                "https://app-us.example https://app-a.b-us.example",
            ),
            ("http://192.0.2.1:*", "http://192.0.2.1:5173", "http://192.0.2.1 http://192.0.2.1:1.test"),
            ("http://[fd00::1]:3000", "http://[fd00::1]:3000", "http://[fd00::1]"),
            ("capacitor://localhost", "capacitor://localhost", "null"),
        ] {
            assert!(is_origin(entry) && matches(entry, allowed), "{entry}");
            refused.split(' ').for_each(|origin| assert!(!matches(entry, origin), "{entry}: {origin}"));
        }
        for entry in ["https://*", "*://a.test", "https://a.*.test", "https://*.a.test:*", "https://a:443", "a.test"] {
            assert!(!is_origin(entry), "{entry}");
        }
    }
}
