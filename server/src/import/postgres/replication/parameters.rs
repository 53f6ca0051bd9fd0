//! libpq's connection parameters, from where libpq takes them: the URL, a service file, then the environment.

use crate::import::postgres::psql::Psql;
use crate::import::postgres::url::DatabaseUrl;
use crate::terminal::{CliError, Exit};
use std::collections::BTreeMap;
use std::ffi::OsString;
use std::os::unix::ffi::OsStringExt;
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;

/// Where builds of libpq look for the system's service file.
const SYSTEM_FOLDERS: [&str; 4] = ["/etc/postgresql-common", "/etc/sysconfig/pgsql", "/etc/postgresql", "/etc"];

/// How to reach the server that a session of psql has reached.
pub struct Parameters {
    /// A name, an address, or the folder of a socket.
    pub(super) host: String,
    pub(super) port: String,
    pub(super) user: String,
    pub(super) database: String,
    /// Those of the URL and the service.
    given: BTreeMap<String, Vec<u8>>,
}

impl Parameters {
    /// Asks psql which of the hosts it has chosen, and for libpq's defaults.
    ///
    /// # Errors
    /// When psql fails, or the service is in no known file.
    pub fn of(url: &DatabaseUrl, psql: &mut Psql) -> Result<Parameters, CliError> {
        let [host, port, user, database] = psql.row("SELECT :'HOST', :'PORT', :'USER', :'DBNAME'")?;
        let mut parameters = Parameters { host, port, user, database, given: url.parameters() };
        if let Some(service) = parameters.text("service") {
            for (name, value) in parameters.service(&service)? {
                parameters.given.entry(name).or_insert(value);
            }
        }
        if let Some(password) = &url.password {
            parameters.given.entry("password".to_owned()).or_insert_with(|| password.clone().into_vec());
        }
        Ok(parameters)
    }

    /// A parameter, unless it is empty.
    pub(super) fn text(&self, name: &str) -> Option<String> {
        self.bytes(name).map(|value| String::from_utf8_lossy(&value).into_owned())
    }

    /// The file that a parameter names, or else `default` in the home folder, if it exists.
    pub(super) fn file(&self, name: &str, default: &str) -> Option<PathBuf> {
        let named = self.bytes(name).map(|path| PathBuf::from(OsString::from_vec(path)));
        named.or_else(|| Some(std::env::home_dir()?.join(default))).filter(|path| path.exists())
    }

    /// The entry of `hostaddr` for the host, or else the host.
    pub(super) fn address(&self, url: &DatabaseUrl) -> String {
        let hosts = self.text("host").unwrap_or_else(|| url.hosts());
        let at = hosts.split(',').position(|host| host.split(':').next() == Some(self.host.as_str())).unwrap_or(0);
        let address = self.text("hostaddr").and_then(|all| all.split(',').nth(at).map(str::to_owned));
        address.filter(|address| !address.is_empty()).unwrap_or_else(|| self.host.clone())
    }

    /// The password, also from a password file that only its owner can read.
    pub(super) fn password(&self) -> Option<Vec<u8>> {
        self.bytes("password").or_else(|| {
            let is_private = |path: &PathBuf| path.metadata().is_ok_and(|file| file.permissions().mode() & 0o077 == 0);
            let file = std::fs::read(self.file("passfile", ".pgpass").filter(is_private)?).ok()?;
            let find = |host: &str| find_password(&file, [host, &self.port, &self.database, &self.user]);
            // libpq calls its default socket `localhost`.
            find(&self.host).or_else(|| self.host.starts_with('/').then(|| find("localhost")).flatten())
        })
    }

    fn bytes(&self, name: &str) -> Option<Vec<u8>> {
        let variable = format!("PG{}", name.replace('_', "").to_ascii_uppercase());
        let value = self.given.get(name).cloned().or_else(|| std::env::var_os(variable).map(OsString::into_vec));
        value.filter(|value| !value.is_empty())
    }

    fn service(&self, name: &str) -> Result<Vec<(String, Vec<u8>)>, CliError> {
        let folders = std::env::var_os("PGSYSCONFDIR").into_iter().chain(SYSTEM_FOLDERS.map(OsString::from));
        let system = folders.map(|folder| PathBuf::from(folder).join("pg_service.conf"));
        let mut files = self.file("servicefile", ".pg_service.conf").into_iter().chain(system);
        files.find_map(|file| find_service(&std::fs::read_to_string(file).ok()?, name)).ok_or_else(|| {
            CliError::new(Exit::File, format!("Cannot find the service {name}. Name its file in PGSERVICEFILE."))
        })
    }
}

fn find_service(file: &str, name: &str) -> Option<Vec<(String, Vec<u8>)>> {
    let mut lines = file.lines().map(str::trim).filter(|line| !line.starts_with('#'));
    lines.find(|line| line.starts_with(&format!("[{name}]")))?;
    let entries = lines.take_while(|line| !line.starts_with('[')).filter_map(|line| line.split_once('='));
    Some(entries.map(|(name, value)| (name.to_owned(), value.into())).collect())
}

/// The password of the first line `host:port:database:user:password` that matches.
fn find_password(file: &[u8], wanted: [&str; 4]) -> Option<Vec<u8>> {
    file.split(|byte| *byte == b'\n').find_map(|line| {
        let (mut fields, mut field) = (Vec::new(), Vec::new());
        let mut bytes = line.strip_suffix(b"\r").unwrap_or(line).iter().copied();
        while let Some(byte) = bytes.next() {
            match byte {
                b':' => fields.push(std::mem::take(&mut field)),
                b'\\' => field.push(bytes.next().unwrap_or(byte)),
                _ => field.push(byte),
            }
        }
        fields.push(field);
        let is_match = fields.iter().zip(wanted).all(|(field, wanted)| field == b"*" || field == wanted.as_bytes());
        fields.into_iter().nth(wanted.len()).filter(|_| is_match)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_line_that_matches_has_the_password() {
        let file = b"# h:5432:shop:ann:comment\nh:5433:*:*:other\nh:5432\n\\:\\:1:*:*:bob:six\r\n*:*:shop:ann:a\\:b\\\\\n*:*:*:ann:late";
        assert_eq!(find_password(file, ["h", "5432", "shop", "ann"]).unwrap(), b"a:b\\");
        assert_eq!(find_password(file, ["::1", "5432", "shop", "bob"]).unwrap(), b"six");
        assert_eq!(find_password(file, ["h", "5432", "shop", "bob"]), None);
    }

    #[test]
    fn a_service_ends_where_the_next_begins() {
        let file = "[shops]\nuser=x\n[shop]\n# user=y\n options=-c a=b\n[other]\nuser=z\n";
        assert_eq!(find_service(file, "shop").unwrap(), [("options".to_owned(), b"-c a=b".to_vec())]);
        assert_eq!(find_service(file, "sho"), None);
    }
}
