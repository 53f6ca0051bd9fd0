//! The server and database that a URL and `--database` select.

use crate::terminal::{CliError, Exit};
use std::net::{SocketAddr, ToSocketAddrs};
use ureq::http::Uri;

/// A server, and optionally one of its databases.
#[derive(Clone)]
pub struct Target {
    /// The server's URL, without a trailing slash.
    pub base: String,
    /// `None` if the user selected no database.
    pub database: Option<String>,
}

impl Target {
    /// Accepts a server's URL, or that of one of its GraphQL endpoints.
    pub fn parse(url: &str, database: Option<&str>) -> Result<Target, CliError> {
        let usage = |message: String| Err(CliError::new(Exit::Usage, message));
        let (scheme, rest) = url.split_once("://").unwrap_or(("http", url));
        if !matches!(scheme, "http" | "https") {
            return usage(format!("\"{url}\" is not the URL of a server. Write it as http://127.0.0.1:4000."));
        }
        let mut rest = rest.trim_end_matches('/');
        for suffix in ["/graphql", "/admin"] {
            rest = rest.strip_suffix(suffix).filter(|rest| !rest.ends_with("/db")).unwrap_or(rest);
        }
        let (server, in_url) = rest.rsplit_once("/db/").map_or((rest, None), |(server, name)| (server, Some(name)));
        if let Some((in_url, given)) = in_url.zip(database).filter(|(in_url, given)| in_url != given) {
            return usage(format!("The URL selects the database {in_url}, but --database selects {given}."));
        }
        let database = database.or(in_url);
        let is_plain = |name: &str| name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte));
        if let Some(name) = database.filter(|name| name.is_empty() || !is_plain(name)) {
            return usage(format!("\"{name}\" is not a database name. `vivarium database list` shows the names."));
        }
        Ok(Target { base: format!("{scheme}://{server}"), database: database.map(str::to_owned) })
    }

    /// The URL of one of the database's routes.
    pub fn url(&self, path: &str) -> String {
        match &self.database {
            Some(name) => format!("{}/db/{name}{path}", self.base),
            None => format!("{}{path}", self.base),
        }
    }

    pub fn is_https(&self) -> bool {
        self.base.starts_with("https://")
    }

    /// The addresses of a host that is `localhost` or a loopback address; empty for any other host.
    pub fn loopback_addresses(&self) -> Vec<SocketAddr> {
        let Ok(url) = self.base.parse::<Uri>() else { return Vec::new() };
        let port = url.port_u16().unwrap_or(if self.is_https() { 443 } else { 80 });
        let mut addresses: Vec<SocketAddr> = match url.host().unwrap_or_default() {
            "localhost" => ("localhost", port).to_socket_addrs().into_iter().flatten().collect(),
            host => format!("{host}:{port}").parse().into_iter().collect(),
        };
        addresses.dedup();
        if addresses.iter().all(|address| address.ip().is_loopback()) { addresses } else { Vec::new() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_url_or_the_option_selects_a_database() {
        let url = |url, database| Target::parse(url, database).ok().map(|target| target.url("/x"));
        assert_eq!(url("db/admin/graphql/", None).unwrap(), "http://db/x");
        assert_eq!(url("https://host", Some("shop")).unwrap(), "https://host/db/shop/x");
        assert_eq!(url("https://host/db/admin/graphql", None).unwrap(), "https://host/db/admin/x");
        assert_eq!(url("https://host/db/shop", Some("other")), None);
        assert_eq!(url("https://host", Some("../main")), None);
    }

    #[test]
    fn only_loopback_hosts_are_local() {
        let addresses = |url| Target::parse(url, None).unwrap().loopback_addresses();
        assert_eq!(addresses("https://[::1]"), ["[::1]:443".parse().unwrap()]);
        for url in ["192.0.2.1:4000", "127.0.0.1:4000@db.example", "localhost.example:4000"] {
            assert!(addresses(url).is_empty(), "{url}");
        }
    }
}
