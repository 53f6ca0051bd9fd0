//! The `[functions]` settings of one database, and the files that they name.
//!
//! Invariant: no error quotes a URL or the content of a file. Either may be a secret.

use super::destination::{Credentials, Destination, is_reserved};
use super::private_network::is_private;
use super::smtp::{self, Login, MailServer};
use crate::config::expand_home;
use crate::{https, text_file};
use ring::hmac;
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::Read;
use std::path::{Path, PathBuf};
use std::time::Duration;
use ureq::http::{HeaderMap, HeaderName, HeaderValue, Uri};
use vivarium_schema::database::{DestinationLimits, NamedSecret, ObjectStore};
use vivarium_schema::s3::Signer;

/// 128 bits in hexadecimal.
const SIGNING_KEY_BYTES_MIN: usize = 32;
/// Providers choose the secrets of hooks, and some are shorter than our own. Fewer bytes could be guessed.
const HOOK_SECRET_BYTES_MIN: usize = 16;
/// More than servers accept in a header.
const FILE_BYTES_MAX: u64 = 16 << 10;
/// Each request in flight has a thread and a socket.
const CONCURRENCY_MAX: usize = 1_000;
/// An hour.
const TIMEOUT_MS_MAX: usize = 3_600_000;
/// An engine holds an answer as text and as values.
const ANSWER_BYTES_MAX: usize = 64 << 20;

/// The settings of one database.
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct FunctionSettings {
    /// Where `tx.send` may send, by name.
    pub destinations: BTreeMap<String, DestinationSettings>,
    /// The files with the secrets that `@hook(secret:)` and `tx` name.
    pub secret_files: BTreeMap<String, SecretFiles>,
    /// The secrets that `tx.verifyWith` gives to code.
    pub readable_secrets: BTreeSet<String>,
    /// `tx.env`.
    pub env: BTreeMap<String, String>,
    /// Whether the database's own admins may apply a module.
    pub allow_modules: bool,
}

/// Where the values of one secret are.
#[derive(Clone, Debug, PartialEq, Deserialize)]
#[serde(untagged, expecting = "a path, or a list of paths")]
pub enum SecretFiles {
    /// Its only value.
    One(PathBuf),
    /// The current one, and then those that are still accepted.
    Several(Vec<PathBuf>),
}

/// A service that functions may call.
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DestinationSettings {
    /// The base URL of its requests, or the address of a mail server.
    pub url: String,
    /// The files with the values of headers, by header name.
    #[serde(default)]
    pub header_files: BTreeMap<String, PathBuf>,
    /// The file with the key of `Vivarium-Signature`.
    pub signing_key_file: Option<PathBuf>,
    /// The secret that signs each attempt as a Standard Webhook.
    pub webhook_secret: Option<String>,
    /// The certificate authorities to trust instead of the system's.
    pub ca_file: Option<PathBuf>,
    /// Whether `url` may be plain http, to a private address.
    #[serde(default)]
    pub private_network: bool,
    /// For one attempt, until the end of its answer.
    pub timeout_ms: Option<usize>,
    /// The largest body that a function gets.
    pub answer_bytes_max: Option<usize>,
    /// How many requests a node has in flight. The default bounds only the queue.
    pub concurrency: Option<usize>,
    /// The secrets that its requests may carry.
    #[serde(default)]
    pub secrets: BTreeSet<String>,
    /// Set for an S3-compatible store.
    pub s3: Option<S3Settings>,
    /// The user at a mail server.
    pub user: Option<String>,
    /// The file with that user's password.
    pub password_file: Option<PathBuf>,
}

/// The key that signs the requests to an S3-compatible store.
#[derive(Clone, Debug, PartialEq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct S3Settings {
    /// The store's region.
    pub region: String,
    /// The public half of the key.
    pub access_key_id: String,
    /// The file with its secret half.
    pub secret_file: PathBuf,
}

impl S3Settings {
    /// The error is a message fragment.
    fn load(&self, url: &Uri) -> Result<ObjectStore, String> {
        let is_word =
            |text: &str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_graphic() && !b"/,".contains(&byte));
        if !is_word(&self.region) || !is_word(&self.access_key_id) {
            return Err("s3.region and s3.access_key_id are each one word".to_owned());
        }
        if url.query().is_some() {
            return Err("the url of a store has no query".to_owned());
        }
        let secret = read_secret(&self.secret_file)?;
        if secret.is_empty() {
            return Err(format!("{} is empty", self.secret_file.display()));
        }
        let scheme = url.scheme_str().unwrap_or_default();
        // A browser leaves the scheme's own port out of `Host`.
        let port = url.port_u16().filter(|port| *port != if scheme == "https" { 443 } else { 80 });
        let name = url.host().unwrap_or_default().to_ascii_lowercase();
        Ok(ObjectStore {
            scheme: scheme.to_owned(),
            host: name + &port.map(|port| format!(":{port}")).unwrap_or_default(),
            path: url.path().trim_end_matches('/').to_owned(),
            signer: Signer { region: self.region.clone(), access_key_id: self.access_key_id.clone(), secret },
        })
    }
}

impl SecretFiles {
    pub(super) fn paths(&self) -> &[PathBuf] {
        match self {
            SecretFiles::One(path) => std::slice::from_ref(path),
            SecretFiles::Several(paths) => paths,
        }
    }

    /// The error is a message fragment.
    pub(super) fn read(&self) -> Result<Vec<Vec<u8>>, String> {
        if self.paths().is_empty() {
            return Err("it does not specify a file".to_owned());
        }
        self.paths().iter().map(|path| read_hook_secret(path)).collect()
    }
}

impl DestinationSettings {
    /// Reads the files. The error is a message fragment.
    pub(super) fn load(&self, all_secrets: &BTreeMap<String, NamedSecret>) -> Result<Destination, String> {
        let url = self.url()?;
        let mut headers = HeaderMap::new();
        for (name, path) in &self.header_files {
            let header = header_name(name)?;
            let value = read_header(path).map_err(|reason| format!("{reason} (header_files.{header})"))?;
            if headers.insert(header, value).is_some() {
                return Err(format!("header_files has {name} twice"));
            }
        }
        let key = self.signing_key_file.as_deref().map(read_signing_key).transpose()?;
        let secrets = self.secrets.iter().map(|name| Ok((name.clone(), secret_text(all_secrets, name)?)));
        let secrets = secrets.collect::<Result<_, String>>()?;
        let webhook_secret = self.webhook_secret.as_ref().map(|name| webhook_secret(all_secrets, name)).transpose()?;
        let store = self.s3.as_ref().map(|s3| s3.load(&url)).transpose()?;
        if store.is_some() && headers.contains_key("authorization") {
            return Err("s3 sets the header Authorization itself".to_owned());
        }
        let credentials = Credentials { headers, key, webhook_secret, secrets, store };
        let ca_file = self.ca_file.as_deref().map(expanded).transpose()?;
        if MailServer::is_named_by(&url) {
            let server = self.mail_server(&url, ca_file.as_deref())?;
            let limits =
                DestinationLimits { concurrency: self.concurrency.unwrap_or(smtp::CONCURRENCY), ..self.limits()? };
            return Ok(Destination::smtp(url, credentials, limits, server));
        }
        if self.user.is_some() || self.password_file.is_some() {
            return Err("user and password_file are for a mail server; HTTP has header_files".to_owned());
        }
        Destination::new(url, credentials, self.limits()?, ca_file.as_deref())
    }

    /// The error is a message fragment.
    fn mail_server(&self, url: &Uri, ca_file: Option<&Path>) -> Result<MailServer, String> {
        let is_signed = self.signing_key_file.is_some() || self.webhook_secret.is_some() || self.s3.is_some();
        if is_signed || !self.header_files.is_empty() {
            return Err("a mail server has no header_files, signing_key_file, webhook_secret or s3".to_owned());
        }
        if !matches!(url.path(), "" | "/") || url.query().is_some() {
            return Err("the url of a mail server has no path and no query".to_owned());
        }

        let login = match (&self.user, &self.password_file) {
            (Some(user), Some(path)) => Some(Login { user: user.clone(), password: read_password(path)? }),
            (None, None) => None,
            _ => return Err("set both user and password_file, or neither".to_owned()),
        };
        let mut server = MailServer::new(url, login, ca_file)?;
        if self.private_network {
            server.keep_private();
        }
        Ok(server)
    }

    fn url(&self) -> Result<Uri, &'static str> {
        // A name is checked whenever it is resolved.
        let may_be_private = |host: &str| host.trim_matches(['[', ']']).parse().ok().is_none_or(is_private);
        let is_plain = |url: &Uri| url.scheme_str() == Some("http") && url.host().is_some_and(may_be_private);
        let url: Uri = (self.url.parse().ok())
            .filter(|url| {
                https::is_confidential(url) || MailServer::is_named_by(url) || self.private_network && is_plain(url)
            })
            .ok_or(
                "url must be an https URL, an http URL of localhost, or with private_network = true one of a private \
                 address; for a mail server it begins with smtps:// or smtp://",
            )?;
        if url.authority().is_some_and(|authority| authority.as_str().contains('@')) {
            return Err(if MailServer::is_named_by(&url) {
                "url must not have a user or a password; set user and password_file"
            } else {
                "url must not have a user or a password; put them into a file of header_files"
            });
        }
        Ok(url)
    }

    fn limits(&self) -> Result<DestinationLimits, String> {
        let within = |name: &str, given: Option<usize>, max: usize| match given {
            Some(value) if !(1..=max).contains(&value) => Err(format!("{name} must be from 1 to {max}")),
            given => Ok(given),
        };
        let usual = DestinationLimits::default();
        let timeout_ms = within("timeout_ms", self.timeout_ms, TIMEOUT_MS_MAX)?;
        let answer_bytes_max = within("answer_bytes_max", self.answer_bytes_max, ANSWER_BYTES_MAX)?;
        Ok(DestinationLimits {
            timeout: timeout_ms.map_or(usual.timeout, |ms| Duration::from_millis(ms as u64)),
            answer_bytes_max: answer_bytes_max.unwrap_or(usual.answer_bytes_max),
            concurrency: within("concurrency", self.concurrency, CONCURRENCY_MAX)?.unwrap_or(usual.concurrency),
            counts_actions: self.concurrency.is_some(),
            secrets: self.secrets.clone(),
        })
    }
}

/// The current value of a secret that is sent or read. The error is a message fragment.
pub(super) fn secret_text(secrets: &BTreeMap<String, NamedSecret>, name: &str) -> Result<String, String> {
    // What is no name may be the secret itself.
    let secret = secrets.get(name).ok_or("it lists a secret that is not a key of secret_files")?;
    let texts: Result<Vec<_>, _> = secret.values.iter().cloned().map(String::from_utf8).collect();
    Ok(texts.map_err(|_| format!("the secret {name} is not UTF-8"))?.swap_remove(0))
}

/// The error is a message fragment.
fn webhook_secret(secrets: &BTreeMap<String, NamedSecret>, name: &str) -> Result<NamedSecret, String> {
    // What is no name may be the secret itself.
    let secret = secrets.get(name).ok_or("webhook_secret is not a key of secret_files")?;
    if secret.webhook_signature("").is_none() {
        return Err(format!(
            "the secret {name} is not whsec_ and at least 16 bytes in base64; `echo whsec_$(openssl rand -base64 32)` \
             generates one"
        ));
    }
    Ok(secret.clone())
}

/// Reads the key with which this node signs its requests.
pub(crate) fn read_signing_key(path: &Path) -> Result<hmac::Key, String> {
    let key = read_secret(path)?;
    if key.len() < SIGNING_KEY_BYTES_MIN {
        let file = path.display();
        return Err(format!(
            "{file} has fewer than {SIGNING_KEY_BYTES_MIN} bytes; `openssl rand -hex 32` generates a secret"
        ));
    }
    Ok(hmac::Key::new(hmac::HMAC_SHA256, &key))
}

/// Reads the secret with which a provider signs its requests.
pub(super) fn read_hook_secret(path: &Path) -> Result<Vec<u8>, String> {
    let secret = read_secret(path)?;
    if secret.len() < HOOK_SECRET_BYTES_MIN {
        return Err(format!("{} has fewer than {HOOK_SECRET_BYTES_MIN} bytes", path.display()));
    }
    Ok(secret)
}

fn read_password(path: &Path) -> Result<String, String> {
    let password = String::from_utf8(read_secret(path)?).ok().filter(|password| !password.is_empty());
    password.ok_or_else(|| format!("{} is empty, or is not UTF-8", path.display()))
}

fn header_name(name: &str) -> Result<HeaderName, String> {
    match HeaderName::try_from(name) {
        Ok(name) if is_reserved(&name) => Err(format!("the server sets the header {name} itself")),
        Ok(name) => Ok(name),
        // A whole header, with its value, may have been written here.
        Err(_) => Err("a key of header_files is not the name of a header".to_owned()),
    }
}

fn read_header(path: &Path) -> Result<HeaderValue, String> {
    let (content, file) = (read_secret(path)?, path.display());
    if content.is_empty() {
        return Err(format!("{file} is empty"));
    }
    let mut value = HeaderValue::from_bytes(&content)
        .map_err(|_| format!("{file} has a line break or a control character; a header's value is one line"))?;
    value.set_sensitive(true);
    Ok(value)
}

/// The trimmed content of a file. It is decoded if it has a byte order mark, and otherwise may be any bytes.
/// Reads a secret, without the white space around it.
pub(crate) fn read_secret(path: &Path) -> Result<Vec<u8>, String> {
    let mut bytes = Vec::new();
    let read = File::open(expanded(path)?).and_then(|file| file.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes));
    match read {
        // What is no path may be the secret itself.
        Err(error) if path.components().count() == 1 && path.extension().is_none() => {
            return Err(format!("cannot read its file: {error}; the setting takes a path, not a secret"));
        }
        Err(error) => return Err(format!("cannot read {}: {error}", path.display())),
        Ok(length) if length as u64 > FILE_BYTES_MAX => {
            return Err(format!("{} is larger than {FILE_BYTES_MAX} bytes", path.display()));
        }
        Ok(_) => {}
    }
    if encoding_rs::Encoding::for_bom(&bytes).is_some() {
        bytes = text_file::decode(&bytes).into_bytes();
    }
    Ok(bytes.trim_ascii().to_vec())
}

pub(super) fn expanded(path: &Path) -> Result<PathBuf, String> {
    expand_home(path.to_owned()).map_err(|_| format!("cannot expand {} because HOME is not set", path.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn refusal(url: &str, header: &str, content: &str) -> Option<String> {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, content).unwrap();
        let header_files = [(header.to_owned(), file.path().to_owned())].into();
        DestinationSettings { url: url.into(), header_files, ..Default::default() }.load(&BTreeMap::new()).err()
    }

    #[test]
    fn bad_settings_are_refused_without_their_secrets() {
        assert_eq!(refusal("http://localhost:1/v1", "Authorization", "Bearer hush\r\n"), None);
        for (url, header, content, reason) in [
            ("http://example.test/hush", "A", "a", "must be an https URL"),
            ("hush", "A", "a", "must be an https URL"),
            ("https://ada:hush@example.test", "A", "a", "must not have a user"),
            ("https://example.test", "A: hush", "a", "not the name of a header"),
            ("https://example.test", "Host", "hush", "sets the header host itself"),
            ("https://example.test", "A", "hush\nB: b", "has a line break"),
            ("https://example.test", "A", " \n", "is empty"),
        ] {
            let message = refusal(url, header, content).unwrap();
            assert!(message.contains(reason) && !message.contains("hush"), "{message}");
        }
        assert!(!read_hook_secret(Path::new("whsec_hush")).unwrap_err().contains("hush"));
    }

    #[test]
    fn a_mail_server_takes_only_its_own_settings() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, "hush\n").unwrap();
        let refusal = |text: &str| {
            let text = text.replace("FILE", &format!("{:?}", file.path()));
            toml::from_str::<DestinationSettings>(&text).unwrap().load(&BTreeMap::new()).err()
        };
        assert_eq!(refusal("url = 'smtp://localhost:1025'\nuser = 'a@example.test'\npassword_file = FILE"), None);
        for (text, reason) in [
            ("url = 'smtps://ada:hush@example.test'", "set user and password_file"),
            ("url = 'smtps://example.test/hush'", "no path"),
            ("url = 'smtps://example.test'\nuser = 'ada'", "set both"),
            ("url = 'smtps://example.test'\nheader_files = { A = FILE }", "no header_files"),
            ("url = 'https://example.test'\nuser = 'ada'\npassword_file = FILE", "for a mail server"),
        ] {
            let message = refusal(text).unwrap();
            assert!(message.contains(reason) && !message.contains("hush"), "{message}");
        }
    }

    #[test]
    fn a_webhook_secret_must_have_the_standard_form() {
        let secret = |value: &str| NamedSecret { values: vec![value.into()], is_readable: false };
        let secrets = [("a", "whsec_hushhushhushhushhushhush"), ("b", "hushhushhushhushhushhush"), ("c", "whsec_hush")];
        let secrets = BTreeMap::from(secrets.map(|(name, value)| (name.to_owned(), secret(value))));
        assert!(webhook_secret(&secrets, "a").is_ok());
        for (name, reason) in [("b", "is not whsec_"), ("c", "at least 16 bytes"), ("whsec_hush", "not a key of")] {
            let message = webhook_secret(&secrets, name).err().unwrap();
            assert!(message.contains(reason) && !message.contains("hush"), "{message}");
        }
    }

    #[test]
    fn a_secret_is_read_as_editors_save_it() {
        let utf16 = Vec::from_iter("\u{feff}0123456789abcdef\r\n".encode_utf16().flat_map(u16::to_le_bytes));
        let file = tempfile::NamedTempFile::new().unwrap();
        for content in [&b"0123456789abcdef\n"[..], b"\xef\xbb\xbf0123456789abcdef\r\n", &utf16] {
            std::fs::write(&file, content).unwrap();
            assert_eq!(read_hook_secret(file.path()).unwrap(), b"0123456789abcdef");
        }
        assert!(read_signing_key(file.path()).unwrap_err().contains("fewer than 32 bytes"));
    }
}
