//! The URL of a PostgreSQL database.
//!
//! Invariant: its password reaches programs through their environment only, and no message quotes a URL as it was given.

use crate::terminal::{CliError, Exit};
use std::collections::BTreeMap;
use std::ffi::OsString;
use std::os::unix::ffi::OsStringExt;

/// A libpq URL, with its password stored separately.
#[derive(Clone)]
pub struct DatabaseUrl {
    /// Without the password.
    pub public: String,
    /// Decoded.
    pub password: Option<OsString>,
}

impl DatabaseUrl {
    /// Extracts the password from `postgres://user:password@host/name?password=...`.
    ///
    /// # Errors
    /// When the URL is invalid, or the end of the password is ambiguous.
    pub fn parse(url: &str) -> Result<DatabaseUrl, CliError> {
        let usage = |message: &str| CliError::new(Exit::Usage, message);
        let parts = url.split_once("://").filter(|(scheme, _)| matches!(*scheme, "postgres" | "postgresql"));
        let (scheme, rest) =
            parts.ok_or_else(|| usage("--from takes a URL such as postgres://user@host:5432/database."))?;
        let (user, rest) = rest.rsplit_once('@').unwrap_or(("", rest));
        if user.contains(['/', '?']) {
            return Err(usage(
                "Write @, / and ? in the names, the password and the parameters of --from as %40, %2F and %3F.",
            ));
        }
        let (user, mut password) = user.split_once(':').map_or((user, None), |(user, password)| (user, Some(password)));
        let (place, query) = rest.split_once('?').unwrap_or((rest, ""));
        let mut kept = Vec::new();
        for parameter in query.split('&').filter(|parameter| !parameter.is_empty()) {
            let (name, value) = parameter.split_once('=').unwrap_or((parameter, ""));
            match decode(name).as_slice() {
                b"password" => password = Some(value),
                b"sslpassword" => {
                    return Err(usage("Put sslpassword into a connection service file, and name it with ?service=."));
                }
                _ => kept.push(parameter),
            }
        }
        let user = if user.is_empty() { String::new() } else { format!("{}@", user.replace('@', "%40")) };
        let query = if kept.is_empty() { String::new() } else { format!("?{}", kept.join("&")) };
        let password = password.map(|password| OsString::from_vec(decode(password)));
        Ok(DatabaseUrl { public: format!("{scheme}://{user}{place}{query}"), password })
    }

    /// The same database, for commands of the replication protocol.
    pub fn for_replication(&self) -> DatabaseUrl {
        let separator = if self.public.contains('?') { '&' } else { '?' };
        DatabaseUrl {
            public: format!("{}{separator}replication=database", self.public),
            password: self.password.clone(),
        }
    }

    /// The same database, with more command-line options for the server; `None` if the URL has no `options`.
    pub fn with_more_options(&self, more: &str) -> Option<DatabaseUrl> {
        let (place, query) = self.public.split_once('?')?;
        let more = format!(" {more}").replace(' ', "%20").replace('=', "%3D");
        let extended = |one: &str| if one.starts_with("options=") { format!("{one}{more}") } else { one.to_owned() };
        let public = format!("{place}?{}", Vec::from_iter(query.split('&').map(extended)).join("&"));
        (public != self.public).then(|| DatabaseUrl { public, password: self.password.clone() })
    }

    /// Its parameters after the `?`, decoded.
    pub fn parameters(&self) -> BTreeMap<String, Vec<u8>> {
        let query = self.public.split_once('?').unwrap_or_default().1;
        let pairs = query.split('&').filter_map(|parameter| parameter.split_once('='));
        let pairs = pairs.map(|pair| if pair == ("ssl", "true") { ("sslmode", "require") } else { pair });
        pairs.map(|(name, value)| (String::from_utf8_lossy(&decode(name)).into_owned(), decode(value))).collect()
    }

    /// Its hosts with their ports, separated by commas.
    pub fn hosts(&self) -> String {
        let authority = self.public.split(['/', '?']).nth(2).unwrap_or_default();
        authority.rsplit('@').next().unwrap_or_default().to_owned()
    }

    /// The name of the database, if the URL has one.
    pub fn database(&self) -> Option<String> {
        let name = self.public.split('?').next()?.splitn(4, '/').nth(3).filter(|name| !name.is_empty())?;
        Some(String::from_utf8_lossy(&decode(name)).into_owned())
    }
}

/// Decodes escapes such as `%41`. A `%` without two digits is kept as is.
fn decode(text: &str) -> Vec<u8> {
    let mut parts = text.split('%');
    let mut bytes = Vec::from(parts.next().unwrap_or_default());
    for part in parts {
        let digits = part.get(..2).filter(|digits| digits.bytes().all(|digit| digit.is_ascii_hexdigit()));
        match digits.and_then(|digits| u8::from_str_radix(digits, 16).ok()) {
            Some(byte) => bytes.extend([&[byte], &part.as_bytes()[2..]].concat()),
            None => bytes.extend([b"%", part.as_bytes()].concat()),
        }
    }
    bytes
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_password_leaves_the_url() {
        for (given, public, password) in [
            ("postgres://h/shop", "postgres://h/shop", None),
            ("postgres://ann:s%2Fe@c:r%t@h:5/shop", "postgres://ann@h:5/shop", Some("s/e@c:r%t")),
            ("postgresql:///shop?pass%77ord=x&host=/run", "postgresql:///shop?host=/run", Some("x")),
        ] {
            let url = DatabaseUrl::parse(given).unwrap();
            assert_eq!((url.public.as_str(), url.password.clone()), (public, password.map(OsString::from)));
            assert_eq!(url.database().as_deref(), Some("shop"));
        }
    }

    #[test]
    fn a_refusal_does_not_quote_the_url() {
        for given in [
            "host=h password=secret",
            "postgres://ann:sec/ret@h",
            "postgres://h?password=sec@ret",
            "postgres://h?sslpassword=secret",
        ] {
            let failure = DatabaseUrl::parse(given).err().unwrap();
            assert!(!failure.message.contains("sec"), "{failure}");
        }
    }
}
