//! An S3-compatible store for backups. Its calls block.

mod connection;
mod xml;

use crate::config::BackupSettings;
use connection::{Call, Connection, Failure, entity_tag};
use std::io::{self, Read};
use std::path::Path;
use std::sync::Arc;
use ureq::BodyReader;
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
/// SeaweedFS answers a read of a folder with an empty body under this tag, which no object has.
const FOLDER_TAG: &str = "\"\"";

/// A store and its credentials.
pub struct S3Store {
    connection: Connection,
    part_bytes: usize,
}

/// The body of an object. It asks for the rest when the connection breaks.
struct Download {
    connection: Connection,
    key: String,
    tag: String,
    body: BodyReader<'static>,
    offset: u64,
    /// The offset at which this body began.
    began: u64,
}

impl S3Store {
    /// Reads the credentials from the settings, or else from the variables `AWS_…`. Sends nothing.
    ///
    /// # Errors
    /// `Usage`, when one is missing or a setting is invalid.
    pub fn new(settings: &BackupSettings) -> Result<S3Store> {
        let unusable = |reason: String| Error::new(ErrorKind::Usage, format!("Cannot use the object store: {reason}."));
        if !(PART_BYTES_MIN..=PART_BYTES_MAX).contains(&settings.part_bytes) {
            return Err(unusable(format!("backup.part_bytes must be from {PART_BYTES_MIN} to {PART_BYTES_MAX}")));
        }
        let variable = |name: &str| std::env::var(name).ok().filter(|value| !value.is_empty());
        let connection = Connection::new(settings, &variable).map_err(unusable)?;
        Ok(S3Store { connection, part_bytes: settings.part_bytes })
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

    /// Sends a request that may have a condition. `is_stored` recognizes the answer of a store.
    fn write(
        &self,
        mut call: Call<'_>,
        existing: Existing,
        is_stored: fn(&connection::Answer) -> bool,
    ) -> Result<Outcome> {
        call.headers.extend((existing == Existing::Keep).then(|| ("if-none-match", "*".to_owned())));
        let failure = match self.connection.exchange(&call) {
            Ok(answer) if is_stored(&answer) => return Ok(Outcome::Stored),
            Ok(_) => Failure::Foreign,
            Err(Failure::Refused { status: 412, .. }) if existing == Existing::Keep => return Ok(Outcome::Taken),
            Err(failure) => failure,
        };
        let error = self.connection.error("write", call.key, &failure);
        // An earlier attempt has completed the upload, or the store has given it up. A new one may succeed.
        Err(if failure.has_code("NoSuchUpload") { Error { kind: ErrorKind::StoreUnavailable, ..error } } else { error })
    }
}

impl ObjectStore for S3Store {
    fn sizes(&self) -> Sizes {
        Sizes { part_bytes: self.part_bytes, bundle_frames: BUNDLE_FRAMES }
    }

    fn get(&self, key: &str) -> Result<Option<Box<dyn Read + Send>>> {
        let failed = |failure: &Failure| self.connection.error("read", key, failure);
        let response = match self.connection.open(&Call::new("GET", key)) {
            Err(failure) if failure.has_code("NoSuchKey") => return Ok(None),
            opened => opened.map_err(|failure| failed(&failure))?,
        };
        let tag = entity_tag(&response).ok_or_else(|| failed(&Failure::Foreign))?;
        if tag == FOLDER_TAG {
            return Ok(None);
        }
        let (connection, body) = (self.connection.clone(), response.into_body().into_reader());
        Ok(Some(Box::new(Download { connection, key: key.to_owned(), tag, body, offset: 0, began: 0 })))
    }

    fn put(&self, key: &str, bytes: &[u8], existing: Existing) -> Result<Outcome> {
        self.write(Call { body: bytes, ..Call::new("PUT", key) }, existing, |answer| answer.tag.is_some())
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
            if !xml::has_root(&page, "ListBucketResult") {
                return Err(failed(Failure::Foreign));
            }
            let folders = xml::all(&page, "CommonPrefixes").into_iter().filter_map(|it| xml::first(it, "Prefix"));
            let keys = xml::all(&page, "Key").into_iter().chain(folders).map(xml::unescape);
            names
                .extend(keys.filter_map(|key| Some(key.strip_prefix(&prefix).filter(|it| !it.is_empty())?.to_owned())));
            if xml::first(&page, "IsTruncated") != Some("true") {
                break;
            }
            let next = xml::first(&page, "NextContinuationToken").map(|it| ("continuation-token", xml::unescape(it)));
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
        let answer =
            self.connection.exchange(&Call { query: vec![("uploads", String::new())], ..Call::new("POST", key) });
        let id =
            answer.and_then(|answer| xml::first(&answer.text, "UploadId").map(xml::unescape).ok_or(Failure::Foreign));
        id.map_err(|failure| self.connection.error("write", key, &failure))
    }

    fn put_part(&self, key: &str, upload: &str, number: usize, bytes: &[u8]) -> Result<String> {
        let query = vec![("partNumber", number.to_string()), ("uploadId", upload.to_owned())];
        let answer = self.connection.exchange(&Call { query, body: bytes, ..Call::new("PUT", key) });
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
        self.write(call, existing, |answer| xml::has_root(&answer.text, "CompleteMultipartUploadResult"))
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

impl Read for Download {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        loop {
            match self.body.read(into) {
                Ok(bytes) => {
                    self.offset += bytes as u64;
                    return Ok(bytes);
                }
                // Not the error itself, whose kind would pass for the end of a truncated backup.
                Err(error) => self
                    .resume(&error)
                    .map_err(|failure| io::Error::other(self.connection.error("read", &self.key, &failure)))?,
            }
        }
    }
}

impl Download {
    fn resume(&mut self, error: &io::Error) -> std::result::Result<(), Failure> {
        if self.offset == self.began {
            return Err(Failure::Silent(error.to_string()));
        }
        let headers = vec![("range", format!("bytes={}-", self.offset)), ("if-match", self.tag.clone())];
        let response = self.connection.open(&Call { headers, ..Call::new("GET", &self.key) })?;
        if response.status() != 206 {
            return Err(Failure::Foreign);
        }
        (self.body, self.began) = (response.into_body().into_reader(), self.offset);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Nothing is sent.
    fn connect(variables: &[(&str, &str)]) -> std::result::Result<Connection, String> {
        let key = [("AWS_ACCESS_KEY_ID", "id"), ("AWS_SECRET_ACCESS_KEY", "secret")];
        let variable = |name: &str| variables.iter().chain(&key).find(|it| it.0 == name).map(|it| it.1.to_owned());
        Connection::new(&BackupSettings::default(), &variable)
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
    fn entities_are_read_once() {
        assert_eq!(xml::unescape("a&amp;lt;&#34;&#x26;&other;&"), "a&lt;\"&&other;&");
        assert_eq!(xml::all("<R><K>a</K><Keys>x</Keys><K></K><K>cut", "K"), ["a", ""]);
    }
}
