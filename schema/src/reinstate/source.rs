//! The earlier state that a restore reads: stored documents and links as they are, one page at a time.
//!
//! A source decides nothing. The database that is restored to says which page it wants.

use crate::auth::account::Account;
use crate::auth::user::User;
use crate::commit::OpenTransaction;
use crate::database::schema_change::{Archived, schema_version};
use crate::file::chunks::Chunks;
use crate::file::{FILE_BYTES_MAX, File};
use crate::horizon::Horizons;
use crate::stored_catalog::read_catalog;
use crate::view::View;
use crate::{ApiError, Catalog, Code, GlobalId, TransactionError, commit, sdl};
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::time::Duration;
use vivarium_consensus::{Consistency, Error, Node, RangeCursor, Transaction};
use vivarium_storage::engine::catalog_key;
use vivarium_storage::runtime::{self, BoxFuture};
use vivarium_storage::{
    Cell, CollectionId, DatabaseId, Document, DocumentId, FieldId, IndexId, KeyRange, Space, Version, key,
};

/// Records or links per page. A page is one transaction, which concurrent writes to its records make retry.
pub(super) const ROWS_MAX: usize = 256;
/// The bytes of documents after which a page ends.
const BYTES_WANTED: usize = 1 << 20;
/// How long opening waits for the node.
const BEGIN_TIMEOUT: Duration = Duration::from_secs(30);

/// One database at one earlier version.
pub struct Source {
    node: Node,
    database: DatabaseId,
    version: Version,
    newest: OpenTransaction,
    /// The fork at `version`. `None` in a backup, whose newest state is the source.
    past: Option<Transaction>,
    /// The most rows of the next page. It follows the sizes of the last records with their files, which no cursor sees.
    limit: usize,
}

/// Which state a source is.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Origin {
    pub(super) version: Version,
    pub(super) catalog: Catalog,
    /// When that schema was applied. Only a database with the same past has the same time.
    pub(super) applied_micros: i64,
    #[serde(skip)]
    pub(super) is_history: bool,
}

/// The request for a page.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Cursor {
    pub(super) job: u64,
    pub(super) step: u64,
    pub(super) range: Range,
    /// The last key of the previous page, without the range's prefix.
    pub(super) after: Option<Vec<u8>>,
    /// The keys descend.
    pub(super) reverse: bool,
    /// The fields whose files the records bring along.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) files: Vec<FieldId>,
}

/// The rows that one task reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Range {
    Records(CollectionId),
    /// The records of the collection with `@account`, and which of them are blocked.
    Users(CollectionId),
    Links(IndexId),
}

/// Consecutive rows of a range.
#[derive(Debug, Serialize, Deserialize)]
pub struct Page {
    pub(super) cursor: Cursor,
    pub(super) records: Vec<Row>,
    /// The near and the far end of each link.
    pub(super) links: Vec<(DocumentId, DocumentId)>,
    pub(super) rest: Rest,
}

/// What follows a page.
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Rest {
    /// The rows after this key.
    After(Vec<u8>),
    Nothing,
    /// The history of the range has ended.
    NotRetained,
}

/// A record.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Row {
    pub(super) id: DocumentId,
    pub(super) written: Version,
    #[serde(serialize_with = "to_base64", deserialize_with = "from_base64")]
    pub(super) document: Vec<u8>,
    pub(super) is_blocked: bool,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) files: Vec<FileBytes>,
}

/// The bytes of one of a record's files. Their digest tells which.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct FileBytes(
    #[serde(serialize_with = "to_base64", deserialize_with = "from_base64")] pub(super) Vec<u8>,
);

impl Source {
    /// A database of a node that was opened on a restored backup of `version`.
    ///
    /// # Errors
    /// Node errors.
    pub fn of_backup(
        node: &Node,
        database: DatabaseId,
        version: Version,
    ) -> BoxFuture<'_, Result<Source, TransactionError>> {
        Box::pin(async move {
            let mut newest = commit::begin(node, Consistency::Strong, runtime::now() + BEGIN_TIMEOUT).await?;
            newest.read_only();
            Ok(Source { node: node.clone(), database, version, newest, past: None, limit: 1 })
        })
    }

    pub(super) fn of_history(
        node: &Node,
        database: DatabaseId,
        newest: OpenTransaction,
        version: Version,
    ) -> Result<Source, Error> {
        Ok(Source { node: node.clone(), database, version, past: Some(newest.at(version)?), newest, limit: 1 })
    }

    /// Describes it for [`super::RestoreStep::Begin`].
    ///
    /// # Errors
    /// `NOT_FOUND` if it has no schema; node errors.
    pub fn origin(&mut self) -> BoxFuture<'_, Result<Origin, TransactionError>> {
        Box::pin(async move {
            let (database, version, is_history) = (self.database, self.version, self.past.is_some());
            let catalog = if is_history {
                let archived = Archived::at(&mut self.newest, database, version).await?;
                archived.map(|archived| archived.catalog().map(sdl::with_sql_names))
            } else {
                self.newest.peek(&catalog_key(database))?.map(|cell| read_catalog(&self.newest, database, cell))
            };
            let missing = || ApiError::new(Code::NotFound, "Nothing was restored. There is no schema of that time.");
            let catalog = Catalog { pending: None, ..catalog.transpose()?.ok_or_else(missing)? };
            let applied = schema_version(&mut self.newest, database, catalog.version).await?.ok_or_else(missing)?;
            Ok(Origin { version, catalog, applied_micros: applied.applied_micros, is_history })
        })
    }

    /// Fails if a chosen collection cannot be read, before a restore begins that could not go on.
    ///
    /// # Errors
    /// `KeyMissing`.
    pub fn check_key(&self, origin: &Origin, choice: &super::Choice) -> Result<(), TransactionError> {
        let chosen = choice.names.iter().filter_map(|name| origin.catalog.collection_named(name.split('.').next()?));
        for generation in chosen.filter_map(|collection| collection.sealed) {
            self.newest.keyring(self.database)?.unwrap_or_default().key(generation)?;
        }
        Ok(())
    }

    /// Reads the page that a restore wants.
    ///
    /// # Errors
    /// Node errors.
    pub fn read(&mut self, cursor: Cursor) -> BoxFuture<'_, Result<Page, TransactionError>> {
        Box::pin(async move {
            let mut page = Page { cursor, records: Vec::new(), links: Vec::new(), rest: Rest::Nothing };
            match self.fill(&mut page).await {
                Ok(()) => self.drop_deleted(&mut page).await.map(|()| page),
                Err(Error::NotRetained { .. } | Error::VersionGone { .. }) => {
                    Ok(Page { rest: Rest::NotRetained, ..page })
                }
                Err(error) => Err(error.into()),
            }
        })
    }

    async fn fill(&mut self, page: &mut Page) -> Result<(), Error> {
        let database = self.database;
        let (space, range) = match page.cursor.range {
            Range::Records(id) | Range::Users(id) => (Space::Document, key::documents(database, id)),
            Range::Links(id) => (Space::Index, KeyRange::prefix(&key::index(database, id))),
        };
        let prefix = range.start.clone();
        let mut cursor = RangeCursor::new(space, range).with_bytes_max(BYTES_WANTED);
        if page.cursor.reverse {
            cursor = cursor.descending();
        }
        match &page.cursor.after {
            Some(after) => cursor.skip_through(&[&*prefix, after.as_slice()].concat()),
            // Nothing is known about the sizes of these documents.
            None => self.limit = if space == Space::Index { ROWS_MAX } else { 4 },
        }
        let limit = self.limit;
        let rows = cursor.next(self.transaction(), limit).await?.unwrap_or_default();
        let (mut bytes, mut taken) = (0, 0);
        for (key, cell) in &rows {
            let id = key::document_id(key)?;
            match page.cursor.range {
                // The element of the near end closes with its id.
                Range::Links(_) => page.links.push((key::document_id(&key[..key.len() - id.0.len()])?, id)),
                Range::Records(_) => page.records.push(row(id, cell, false)),
                Range::Users(collection) => {
                    let user = User { database, id: GlobalId { collection, document: id }, cell: cell.clone() };
                    page.records.push(row(id, cell, Account::of(&mut self.newest, user)?.state.blocked));
                }
            }
            if let (Range::Records(collection) | Range::Users(collection), Some(row)) =
                (page.cursor.range, page.records.last_mut())
            {
                bytes += self.add_files(collection, &page.cursor.files, row).await?;
            }
            (bytes, taken) = (bytes + cell.value.len(), taken + 1);
            if bytes >= BYTES_WANTED || taken == rows.len() && !cursor.has_ended() {
                page.rest = Rest::After(key[prefix.len()..].to_vec());
                break;
            }
        }
        self.limit = (BYTES_WANTED * taken / bytes.max(1)).min(self.limit * 4).clamp(1, ROWS_MAX);
        Ok(())
    }

    /// Drops the records of large cascades that were deleted, but not removed yet.
    async fn drop_deleted(&mut self, page: &mut Page) -> Result<(), TransactionError> {
        let (Range::Records(collection) | Range::Users(collection)) = page.cursor.range else { return Ok(()) };
        let database = self.database;
        let horizons = Horizons::read(self.transaction(), database).await?.of_deleted();
        if horizons.is_empty() {
            return Ok(());
        }

        let (node, catalog) = (self.node.clone(), self.origin().await?.catalog);
        let ids = Vec::from_iter(page.records.iter().map(|row| row.id));
        let mut view = View::new(&node, database, &catalog, self.transaction());
        let deleted = view.expired_under(&horizons, collection, &ids).await?;
        page.records.retain(|row| !deleted.contains(&row.id));
        Ok(())
    }

    /// Adds as many of a record's files as one commit can take, and returns their size.
    async fn add_files(&mut self, collection: CollectionId, fields: &[FieldId], row: &mut Row) -> Result<usize, Error> {
        let mut bytes = 0;
        for &field in fields {
            let file = File::of(Document::trusted(&row.document).field(field));
            let Some(file) = file.filter(|file| bytes + file.size <= FILE_BYTES_MAX) else { continue };
            let chunks = Chunks { database: self.database, collection, field, id: row.id };
            let content = chunks.read(self.transaction(), &file).await?;
            row.files.extend(content.map(|content| FileBytes(content.bytes().to_vec())));
            bytes += file.size;
        }
        Ok(bytes)
    }

    fn transaction(&mut self) -> &mut Transaction {
        match &mut self.past {
            Some(past) => past,
            None => &mut self.newest,
        }
    }
}

fn row(id: DocumentId, cell: &Cell, is_blocked: bool) -> Row {
    Row { id, written: cell.version, document: cell.value.to_vec(), is_blocked, files: Vec::new() }
}

pub(crate) fn to_base64<S: Serializer>(bytes: &[u8], serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_str(&BASE64_STANDARD.encode(bytes))
}

pub(crate) fn from_base64<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<u8>, D::Error> {
    BASE64_STANDARD.decode(String::deserialize(deserializer)?).map_err(serde::de::Error::custom)
}
