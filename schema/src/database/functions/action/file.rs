//! The files that an action reads or sends: uploads of its request, and stored files.
//!
//! Invariant: a stored file is a download of the action's caller, whoever has given the code its URL. A file has its
//! memory in the node's budget before its bytes are read.

use super::{Action, Asked};
use crate::database::files::Download;
use crate::database::functions::meter::exceeded;
use crate::database::functions::payload::Payload;
use crate::database::functions::{Attachment, Outgoing};
use crate::file::{Content, File, FileAddress, Upload, chunks};
use crate::memory::Reservation;
use crate::{ApiError, Code, Input, Session, TransactionError, untrusted_json};
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use serde_json::Value;
use vivarium_consensus::Error;
use vivarium_storage::Version;
use vivarium_storage::runtime::{self, mutant};

/// A file counts this many times: as its bytes, and twice more as a body or as base64.
const WEIGHT: usize = 3;
/// A file that the code reads may take one such part of the heap, which leaves room to encode it and to send it.
const HEAP_PARTS: usize = 4;

/// The files of a request, with their memory.
pub(super) struct Attached {
    pub(super) files: Vec<Attachment>,
    _memory: Reservation,
}

/// A file that the caller may read.
struct Found {
    file: File,
    origin: Origin,
}

enum Origin {
    Request(Content),
    Store(Box<Download>),
}

impl Action {
    /// The bytes of a file in base64, for `ctx.readFile`. `given` is JSON.
    pub(super) async fn read_file(&self, given: String) -> Result<String, TransactionError> {
        let Found { file, origin } = self.in_time(|asked| asked.find_file(given)).await?;
        let limit = self.asked.database.limits().function_heap_bytes_max / HEAP_PARTS;
        if file.size > limit {
            let what = format!(
                "reads a file of more than {limit} bytes, a quarter of limits.function_heap_bytes_max. As the body of \
                 a request, or in multipart, a file needs no heap"
            );
            return Err(exceeded(&what, limit).into());
        }

        let _memory = self.reserve_for_files(file.size)?;
        let content = self.in_time(|_| origin.read()).await?;
        Ok(BASE64_STANDARD.encode(content.bytes()))
    }

    /// Reads the files of `payload`, and makes that the body of `request`.
    pub(super) async fn attach(&self, request: &mut Outgoing, payload: Payload) -> Result<Attached, TransactionError> {
        let mut found = Vec::new();
        let mut bytes = 0;
        for given in payload.files() {
            let each: Found = self.in_time(|asked| asked.find_file(given)).await?;
            bytes += each.file.size;
            found.push(each);
        }

        let memory = self.reserve_for_files(bytes)?;
        let mut files = Vec::new();
        for Found { file, origin } in found {
            let content = self.in_time(|_| origin.read()).await?;
            files.push((file, content));
        }
        Ok(Attached { files: payload.write(request, &files), _memory: memory })
    }

    fn reserve_for_files(&self, file_bytes: usize) -> Result<Reservation, ApiError> {
        let database = &self.asked.database;
        let engines = &database.inner.shared.engines;
        let mut memory = engines.memory_of(&self.caller.party(database.id())).reserve();
        engines.pool.yield_to(file_bytes * WEIGHT);
        memory.resize(file_bytes * WEIGHT).map_err(|short| {
            let message = format!("There is no memory left for the files of an action in {}.", short.name);
            ApiError::new(Code::Unavailable, message).with("limit", short.bytes_max)
        })?;
        Ok(memory)
    }

    /// As [`Asked::bounded`], for work that knows no deadline.
    async fn in_time<T, F>(&self, work: impl FnOnce(Asked) -> F) -> Result<T, TransactionError>
    where
        T: Send + 'static,
        F: Future<Output = Result<T, TransactionError>> + Send + 'static,
    {
        let until = self.next_deadline();
        let left = until.saturating_duration_since(runtime::now());
        let done = runtime::timeout(left, self.asked.bounded(until, |asked, _| work(asked))).await;
        done.map_err(|_| Error::DeadlineExceeded)?
    }
}

impl Asked {
    async fn find_file(self, given: String) -> Result<Found, TransactionError> {
        let upload = parse(&given)?;
        let Some(url) = upload.stored_url() else {
            if upload.content(&self.request.uploads).is_none() {
                return Err(bad_file(
                    "It is not an upload of this request, and does not have the url of a stored file.",
                )
                .into());
            }
            let (file, content) = upload.resolve(&self.request.uploads).map_err(|reason| bad_file(&reason))?;
            return Ok(Found { file, origin: Origin::Request(content) });
        };

        let (address, at) = locate(url)?;
        let session = if mutant("action-reads-file-as-admin") { Session::admin() } else { self.session.clone() };
        let download = self.database.download(&session, address, at).await?;
        // The code may have allowed the file for the type and the size that it saw.
        let Some(file) = upload.renamed(&download.file) else {
            return Err(bad_file("Its type, size or sha256 is not that of the stored file.").into());
        };
        Ok(Found { file, origin: Origin::Store(Box::new(download)) })
    }
}

impl Origin {
    async fn read(self) -> Result<Content, TransactionError> {
        let download = match self {
            Origin::Request(content) => return Ok(content),
            Origin::Store(download) => download,
        };
        let mut bytes = Vec::with_capacity(download.file.size);
        for number in 0..chunks::count(download.file.size) {
            let chunk = download.chunk(number).await?;
            bytes.extend(chunk);
        }
        Ok(Content::new(bytes))
    }
}

fn parse(given: &str) -> Result<Upload, ApiError> {
    let mut json: Value = untrusted_json::from_str(given).map_err(|error| bad_file(&error.to_string()))?;
    Upload::parse(&Input::from_json(&mut json)).map_err(|reason| bad_file(&reason))
}

/// The address in a file's URL, and the version that a history adds to it.
fn locate(url: &str) -> Result<(FileAddress, Option<Version>), ApiError> {
    let (path, query) = url.split_once('?').unwrap_or((url, ""));
    let address = FileAddress::of_url(path).ok_or_else(|| bad_file("Its url is not one that a File field gives."))?;
    let at = query.split('&').find_map(|pair| pair.strip_prefix("at=")?.parse::<u64>().ok());
    Ok((address, at.map(Version)))
}

/// The value of an `Upload` comes from the client, and nothing has checked it before.
fn bad_file(reason: &str) -> ApiError {
    ApiError::new(Code::BadUserInput, format!("The action cannot read a file. {reason}"))
}
