//! Downloads: finds a file under the caller's rules, and then reads one chunk at a time.
//!
//! Invariant: a download holds no snapshot between two chunks, however slow its client is.

use crate::catalog::Field;
use crate::database::past::authorize_as_of;
use crate::file::chunks::Chunks;
use crate::file::{File, FileAddress};
use crate::{ApiError, Code, Database, Session, TransactionError, commit};
use vivarium_consensus::{Consistency, Error};
use vivarium_storage::Version;
use vivarium_storage::runtime::{BoxFuture, mutant};

/// A file that a caller may read.
pub struct Download {
    /// What its record says of it.
    pub file: File,
    database: Database,
    chunks: Chunks,
    /// The snapshot in which the caller was authorized.
    newest: Version,
    /// The version at which the record had the file.
    version: Version,
}

impl Database {
    /// Reads the field of a file under the caller's rules: now, or as of `at`.
    ///
    /// # Errors
    /// `NOT_FOUND` alike for a file that is absent, replaced or hidden; `UNAUTHENTICATED`; those of `@asOf`.
    pub fn download<'f>(
        &'f self,
        session: &'f Session,
        address: FileAddress,
        at: Option<Version>,
    ) -> BoxFuture<'f, Result<Download, TransactionError>> {
        Box::pin(async move {
            let (caller, mut transaction) = match at {
                Some(version) => authorize_as_of(self, session, version, self.default_deadline()).await?,
                None => self.authorize_newest(session, self.default_deadline()).await?,
            };
            transaction.read_only();
            let (id, newest) = (address.record.document, transaction.version());
            let collection = caller.api.catalog.collection(address.record.collection).ok_or_else(no_file)?;
            let mut present = caller.view(self, &mut transaction);
            let mut old = at.map(|version| present.fork(version)).transpose()?;
            let mut view = match &mut old {
                Some(old) => present.past(old),
                None => present.reborrow(),
            };
            let mut record = view.records(collection.id, &[id]).await?.pop().flatten();
            if record.is_some() && mutant("download-skips-field-rule") {
                record = view.without_rules().records(collection.id, &[id]).await?.pop().flatten();
            }
            let record = record.ok_or_else(no_file)?;
            let held = |field: &Field| {
                let file = File::of(record.document().field(field.id))?;
                (!field.hidden && FileAddress::of_url(&file.url) == Some(address)).then_some((field.id, file))
            };
            let (field, file) = collection.file_fields().find_map(held).ok_or_else(no_file)?;
            let chunks = Chunks { database: self.id(), collection: collection.id, field, id };
            Ok(Download { file, database: self.clone(), chunks, newest, version: at.unwrap_or(newest) })
        })
    }
}

impl Download {
    /// The bytes from `number` times [`vivarium_storage::key::CHUNK_BYTES`] on, at most that many.
    ///
    /// # Errors
    /// `NOT_FOUND` if the file was erased meanwhile, or has left the history; node errors.
    pub fn chunk(&self, number: usize) -> BoxFuture<'_, Result<Vec<u8>, TransactionError>> {
        Box::pin(async move {
            let deadline = self.database.default_deadline();
            let mut transaction =
                commit::begin(self.database.node(), Consistency::AtLeast(self.newest), deadline).await?;
            transaction.read_only();
            if let Some(bytes) = self.chunks.read_one(&mut transaction, &self.file, number).await? {
                return Ok(bytes);
            }
            let earlier = async { self.chunks.read_one(&mut transaction.at(self.version)?, &self.file, number).await };
            match earlier.await {
                Ok(Some(bytes)) => Ok(bytes),
                Ok(None) | Err(Error::NotRetained { .. } | Error::VersionGone { .. }) => Err(no_file().into()),
                Err(error) => Err(error.into()),
            }
        })
    }
}

fn no_file() -> ApiError {
    let message = "There is no such file, or the access rules hide it. Read its url from the record again, and send a \
                   credential or a token of /auth/file-token.";
    ApiError::new(Code::NotFound, message)
}
