//! The key that a command sends, and the advice for a request that was refused because of it.

use crate::local_servers;
use crate::terminal::{CliError, Exit};
use std::net::SocketAddr;
use std::path::Path;
use vivarium_http::admin_key;
use vivarium_schema::auth::Secret;

/// The environment variable with a key. There is no such option, because process lists show options.
const VARIABLE: &str = "VIVARIUM_KEY";

/// A bearer token and where it came from.
#[derive(Clone)]
pub struct Credential {
    token: Secret,
    source: String,
}

impl Credential {
    /// The key in `key_file`, or else in the environment.
    ///
    /// # Errors
    /// When the file is unreadable, or the text cannot be a token.
    pub fn given(key_file: Option<&Path>) -> Result<Option<Credential>, CliError> {
        if let Some(path) = key_file {
            return Credential::read(path).map(Some);
        }
        let token = std::env::var_os(VARIABLE).filter(|token| !token.is_empty());
        token.map(|token| Credential::new(token.to_string_lossy().trim(), VARIABLE)).transpose()
    }

    /// The admin key in the data folder of the server that listens on `address` now.
    pub(super) fn local(address: SocketAddr) -> Option<Credential> {
        Credential::read(&local_servers::data_folder(address)?.join(admin_key::FILE_NAME)).ok()
    }

    pub(super) fn header(&self) -> String {
        format!("Bearer {}", self.token.expose())
    }

    fn read(path: &Path) -> Result<Credential, CliError> {
        let token = admin_key::read(path).map_err(|error| CliError::file("read", path, &error))?;
        Credential::new(&token, &path.display().to_string())
    }

    fn new(token: &str, source: &str) -> Result<Credential, CliError> {
        if token.is_empty() || !token.bytes().all(|byte| byte.is_ascii_graphic()) {
            let message = format!("{source} must hold one key, as `vivarium key create` prints it, and nothing else.");
            return Err(CliError::new(Exit::Usage, message));
        }
        Ok(Credential { token: Secret::new(token.to_owned()), source: source.to_owned() })
    }
}

/// Advice for the error `code`, if the credential may be its cause.
pub(super) fn advice(code: &str, credential: Option<&Credential>) -> Option<String> {
    const LOST: &str =
        "To replace a lost admin key, stop the server and run `vivarium key create admin --role admin --data DIR`.";
    match (code, credential.map(|credential| &credential.source)) {
        ("UNAUTHENTICATED", None) => Some(format!(
            "No key was sent. Set {VARIABLE} or pass --key-file FILE; the first key is in the file `admin-key` of the \
             server's data directory. {LOST}"
        )),
        ("UNAUTHENTICATED", Some(source)) => Some(format!(
            "The key in {source} is unknown, expired or revoked, or belongs to another database (select it with \
             --database NAME). The commands `database`, `cluster` and `status` need a cluster key. {LOST}"
        )),
        ("FORBIDDEN", Some(source)) => Some(format!(
            "The request used the key in {source}. To use another, set {VARIABLE} or pass --key-file FILE."
        )),
        _ => None,
    }
}
