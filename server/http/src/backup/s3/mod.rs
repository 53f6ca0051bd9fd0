//! An S3-compatible store for backups. Its calls block.

mod connection;
mod download;
mod failure;
mod key;
mod retries;
mod xml;

pub use key::StoreKey;

use crate::config::BackupSettings;
use base64::prelude::{BASE64_STANDARD, Engine};
use connection::{Call, Connection};
use download::Download;
use failure::Failure;
use std::io::Read;
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;
use vivarium_backup::store::{Existing, ObjectStore, Outcome, Sizes};
use vivarium_backup::{Error, ErrorKind, Location, Result};

/// The limits of S3 for a part that is not the last.
const PART_BYTES_MIN: usize = 5 << 20;
/// The last parts of a very large upload are 32 times as large, and S3 takes 5 GiB.
const PART_BYTES_MAX: usize = 160 << 20;
/// The most names that S3 lists at once.
const PAGE_NAMES_MAX: usize = 1_000;
/// Few enough that the frames after the last bundle are read in seconds.
const BUNDLE_FRAMES: u64 = 256;

/// A store and its credentials.
pub struct S3Store {
    connection: Connection,
    /// For an upload in parts, which begins again from nothing if a request is given up.
    uploads: Connection,
    /// The headers that ask the store to encrypt a new object.
    encryption: Vec<(&'static str, String)>,
    part_bytes: usize,
}

impl S3Store {
    /// Reads the credentials from the settings, or else from the variables `AWS_…`. Sends nothing.
    ///
    /// # Errors
    /// `Usage`, when one is missing or a setting is invalid.
    pub fn new(settings: &BackupSettings) -> Result<S3Store> {
        S3Store::with_key(settings, &StoreKey::new(settings))
    }

    /// As [`S3Store::new`], for a node's own backup, whose key a reload may replace. It waits long only within an upload:
    /// the node repeats other requests itself, and must report their failures soon.
    ///
    /// # Errors
    /// As [`S3Store::new`].
    pub fn for_node(settings: &BackupSettings, key: &StoreKey) -> Result<S3Store> {
        let store = S3Store::with_key(settings, key)?;
        Ok(S3Store { connection: store.connection.impatient(), ..store })
    }

    /// A warning if the network can read what is sent.
    pub fn warning(&self) -> Option<String> {
        let url = self.connection.exposed_endpoint()?;
        Some(format!("Warning: backups travel to and from {url} without TLS. Use https."))
    }

    /// The place `s3://BUCKET/KEY` in this store.
    ///
    /// # Errors
    /// As [`Location::in_store`].
    pub fn at(self, url: &Path) -> Result<Location> {
        Location::in_store(url, Arc::new(self))
    }

    fn with_key(settings: &BackupSettings, key: &StoreKey) -> Result<S3Store> {
        let unusable = |reason: String| Error::new(ErrorKind::Usage, format!("Cannot use the object store: {reason}."));
        if !(PART_BYTES_MIN..=PART_BYTES_MAX).contains(&settings.part_bytes) {
            return Err(unusable(format!("backup.part_bytes must be from {PART_BYTES_MIN} to {PART_BYTES_MAX}")));
        }
        let encryption = encryption_headers(settings).map_err(|reason| unusable(reason.to_owned()))?;
        let connection = Connection::new(settings, key, &key::variable).map_err(unusable)?;
        Ok(S3Store { uploads: connection.clone(), connection, encryption, part_bytes: settings.part_bytes })
    }
}

impl ObjectStore for S3Store {
    fn sizes(&self) -> Sizes {
        Sizes { part_bytes: self.part_bytes, bundle_frames: BUNDLE_FRAMES }
    }

    fn get(&self, key: &str) -> Result<Option<Box<dyn Read + Send>>> {
        self.get_range(key, 0..u64::MAX)
    }

    fn get_range(&self, key: &str, range: Range<u64>) -> Result<Option<Box<dyn Read + Send>>> {
        Download::begin(&self.connection, key, range).map_err(|failure| self.connection.error("read", key, &failure))
    }

    fn put(&self, key: &str, bytes: &[u8], existing: Existing) -> Result<Outcome> {
        let mut call = Call { headers: self.encryption.clone(), body: bytes, ..Call::new("PUT", key) };
        call.headers.push(checksum_header(bytes));
        write(&self.connection, call, existing, |answer| answer.tag.is_some())
    }

    fn list(&self, folder: &str, after: &str, count_max: usize) -> Result<Vec<String>> {
        let failed = |failure: Failure| self.connection.error("list", folder, &failure);
        let (bucket, prefix) =
            folder.split_once('/').map_or((folder, String::new()), |(it, path)| (it, format!("{path}/")));
        let mut position = (!after.is_empty()).then(|| ("start-after", format!("{prefix}{after}")));
        let mut names = Vec::new();
        while names.len() < count_max {
            let mut query =
                vec![("list-type", "2".to_owned()), ("delimiter", "/".to_owned()), ("prefix", prefix.clone())];
            query.push(("max-keys", (count_max - names.len()).min(PAGE_NAMES_MAX).to_string()));
            query.extend(position.clone());
            let page = self.connection.exchange(&Call { query, ..Call::new("GET", bucket) }).map_err(failed)?.text;
            let page = xml::parse(&page, "ListBucketResult").ok_or_else(|| failed(Failure::Foreign))?;
            let page = page.root_element();
            // Objects have a `Key`, and folders a `Prefix`.
            let keys =
                page.children().filter_map(|entry| xml::child(entry, "Key").or_else(|| xml::child(entry, "Prefix")));
            names
                .extend(keys.filter_map(|key| Some(key.strip_prefix(&prefix).filter(|it| !it.is_empty())?.to_owned())));
            if xml::child(page, "IsTruncated") != Some("true") {
                break;
            }
            let next = xml::child(page, "NextContinuationToken").map(|it| ("continuation-token", it.to_owned()));
            if next.is_none() || next == position {
                return Err(failed(Failure::Foreign));
            }
            position = next;
        }
        names.sort();
        names.dedup();
        Ok(names)
    }

    fn delete(&self, key: &str) -> Result<()> {
        match self.connection.exchange(&Call::new("DELETE", key)) {
            Err(failure) if !failure.has_code("NoSuchKey") => Err(self.connection.error("delete", key, &failure)),
            _ => Ok(()),
        }
    }

    fn begin_upload(&self, key: &str) -> Result<String> {
        let query = vec![("uploads", String::new())];
        let answer = self.uploads.exchange(&Call { query, headers: self.encryption.clone(), ..Call::new("POST", key) });
        let id = answer.and_then(|answer| {
            let begun = xml::parse(&answer.text, "InitiateMultipartUploadResult").ok_or(Failure::Foreign)?;
            xml::child(begun.root_element(), "UploadId").map(str::to_owned).ok_or(Failure::Foreign)
        });
        id.map_err(|failure| self.connection.error("write", key, &failure))
    }

    fn put_part(&self, key: &str, upload: &str, number: usize, bytes: &[u8]) -> Result<String> {
        let query = vec![("partNumber", number.to_string()), ("uploadId", upload.to_owned())];
        let headers = vec![checksum_header(bytes)];
        let answer = self.uploads.exchange(&Call { query, headers, body: bytes, ..Call::new("PUT", key) });
        let tag = answer.and_then(|answer| answer.tag.ok_or(Failure::Foreign));
        tag.map_err(|failure| self.connection.error("write", key, &failure))
    }

    fn complete_upload(&self, key: &str, upload: &str, tags: &[String], existing: Existing) -> Result<Outcome> {
        let part = |(number, tag): (usize, &String)| {
            format!("<Part><PartNumber>{number}</PartNumber><ETag>{}</ETag></Part>", xml::escape(tag))
        };
        let parts = String::from_iter((1..).zip(tags).map(part));
        let body = format!("<CompleteMultipartUpload>{parts}</CompleteMultipartUpload>");
        let call = Call {
            query: vec![("uploadId", upload.to_owned())],
            headers: vec![("content-type", "application/xml".to_owned())],
            body: body.as_bytes(),
            ..Call::new("POST", key)
        };
        write(&self.uploads, call, existing, |answer| {
            xml::parse(&answer.text, "CompleteMultipartUploadResult").is_some()
        })
    }

    fn abort_upload(&self, key: &str, upload: &str) -> Result<()> {
        // Once, since a failure has been waited for already.
        let call = Call { query: vec![("uploadId", upload.to_owned())], ..Call::new("DELETE", key) };
        match self.connection.exchange_once(&call) {
            Err(failure) if !failure.has_code("NoSuchUpload") => {
                Err(self.connection.error("discard the parts of", key, &failure))
            }
            _ => Ok(()),
        }
    }
}

/// Sends a request that may have a condition. `is_stored` recognizes the answer of a store.
fn write(
    connection: &Connection,
    mut call: Call<'_>,
    existing: Existing,
    is_stored: fn(&connection::Answer) -> bool,
) -> Result<Outcome> {
    if existing == Existing::Keep {
        call.headers.push(("if-none-match", "*".to_owned()));
    }
    let failure = match connection.exchange(&call) {
        Ok(answer) if is_stored(&answer) => return Ok(Outcome::Stored),
        Ok(_) => Failure::Foreign,
        Err(Failure::Refused { status: 412, .. }) if existing == Existing::Keep => return Ok(Outcome::Taken),
        Err(failure) => failure,
    };
    let mut error = connection.error("write", call.key, &failure);
    // An earlier attempt has completed the upload, or the store has given it up. A new one may succeed.
    if failure.has_code("NoSuchUpload") {
        error.kind = ErrorKind::StoreUnavailable;
    }
    if existing == Existing::Keep && matches!(failure, Failure::Refused { status: 501, .. }) {
        error.message += " A continuous backup needs a store with conditional writes (If-None-Match). In this one, \
                          take single backups with `vivarium backup --keep`.";
    }
    Err(error)
}

/// A bucket with Object Lock takes no bytes without a checksum. More stores know this one than any of the newer ones.
fn checksum_header(bytes: &[u8]) -> (&'static str, String) {
    ("content-md5", BASE64_STANDARD.encode(md5::compute(bytes).0))
}

fn encryption_headers(settings: &BackupSettings) -> std::result::Result<Vec<(&'static str, String)>, &'static str> {
    let mut headers = Vec::new();
    match settings.server_side_encryption.as_deref() {
        None => {}
        Some(method @ ("AES256" | "aws:kms" | "aws:kms:dsse")) => {
            headers.push(("x-amz-server-side-encryption", method.to_owned()));
        }
        Some(_) => return Err("backup.server_side_encryption must be AES256, aws:kms or aws:kms:dsse"),
    }
    if let Some(id) = &settings.kms_key_id {
        if !key::is_word(id) || settings.server_side_encryption.as_deref().is_none_or(|method| method == "AES256") {
            return Err("backup.kms_key_id is one word, and needs backup.server_side_encryption = \"aws:kms\"");
        }
        headers.push(("x-amz-server-side-encryption-aws-kms-key-id", id.clone()));
    }
    Ok(headers)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Nothing is sent.
    fn connect(variables: &[(&str, &str)]) -> std::result::Result<Connection, String> {
        let secret = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&secret, "secret").unwrap();
        let settings = BackupSettings {
            access_key_id: Some("id".to_owned()),
            secret_file: Some(secret.path().into()),
            ..BackupSettings::default()
        };
        let variable = |name: &str| variables.iter().find(|it| it.0 == name).map(|it| it.1.to_owned());
        Connection::new(&settings, &StoreKey::new(&settings), &variable)
    }

    #[test]
    fn a_region_that_a_store_names_leads_only_to_a_regional_host_of_amazon() {
        let amazon = connect(&[]).unwrap();
        for other in ["s3", "s3-us-west-2", "s3-website-us-east-1", "compute-1", "eu-west-", "us-east-1"] {
            assert!(!amazon.follow_region(other), "{other}");
        }
        for region in ["ap-southeast-2", "us-gov-west-1"] {
            assert!(amazon.follow_region(region));
            assert_eq!(amazon.address("shop").1, format!("shop.s3.{region}.amazonaws.com"));
        }
        let own = connect(&[("AWS_ENDPOINT_URL", "http://127.0.0.1:1")]).unwrap();
        assert!(own.follow_region("cellar"));
        assert_eq!(own.address("shop").1, "127.0.0.1:1");
    }

    #[test]
    fn a_key_has_the_address_that_its_store_expects() {
        let address = |connection: &Connection, key| {
            let (scheme, host, path) = connection.address(key);
            format!("{scheme}://{host}{path}")
        };
        let amazon = connect(&[("AWS_DEFAULT_REGION", "eu-west-1")]).unwrap();
        assert_eq!(address(&amazon, "shop/a b/c"), "https://shop.s3.eu-west-1.amazonaws.com/a%20b/c");
        assert_eq!(address(&amazon, "my.shop/c"), "https://s3.eu-west-1.amazonaws.com/my.shop/c");
        let own = connect(&[("AWS_ENDPOINT_URL", "http://127.0.0.1:1"), ("AWS_ENDPOINT_URL_S3", "http://[::1]:2/s3/")]);
        assert_eq!(address(&own.unwrap(), "shop"), "http://[::1]:2/s3/shop");
        for wrong in [("AWS_ENDPOINT_URL", "http://me:hidden@127.0.0.1"), ("AWS_REGION", "hidden/x")] {
            assert!(!connect(&[wrong]).err().unwrap().contains("hidden"));
        }
    }

    #[test]
    fn a_response_is_read_only_if_it_is_whole_and_has_the_expected_root() {
        let text = r#"  <?xml version="1.0"?> <R xmlns="urn:s3"><K a="1">a&amp;lt;&#34;<![CDATA[&]]></K></R>"#;
        let document = xml::parse(text, "R").unwrap();
        assert_eq!(xml::child(document.root_element(), "K"), Some("a&lt;\"&"));
        assert!(xml::parse(text, "K").is_none() && xml::parse("<R><K>a</K>", "R").is_none());
    }
}
