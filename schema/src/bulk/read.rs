//! Every record of a collection as a line of JSON, at one version: hidden and read-only fields, references and links
//! included. Expired records, and references and links to them, are omitted as if their deletion had committed.
//!
//! Memory does not grow with the data: lines are written in chunks, even for a record with a million links.

use super::order::in_import_order;
use super::{Bulk, accounts, sql_texts};
use crate::auth::user::User;
use crate::catalog::{Catalog, Collection, Field, FieldKind, Scalar, foreign_keys, natural_key};
use crate::commit::OpenTransaction;
use crate::database::request::response;
use crate::field_path::referenced_ids;
use crate::file::{Content, File};
use crate::stored_catalog::read_catalog;
use crate::view::{View, relation_prefix};
use crate::{ApiError, Code, GlobalId, TransactionError, commit, scalar, spelling};
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use serde_json::{Map, Value};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;
use vivarium_consensus::{Consistency, Node, RangeCursor};
use vivarium_storage::engine::catalog_key;
use vivarium_storage::key;
use vivarium_storage::runtime::BoxFuture;
use vivarium_storage::{
    Cell, CollectionId, DatabaseId, Document, DocumentId, FieldId, IndexId, Key, KeyRange, Space, ValueRef, Version,
    runtime,
};

/// Maximum records per read.
const ROWS_MAX: usize = 512;
/// The bytes after which a chunk ends.
const BYTES_WANTED: usize = 1 << 20;
/// Maximum links per read.
const LINKS_MAX: usize = 1_000;
/// How long an export waits for the node to begin.
const BEGIN_TIMEOUT: Duration = Duration::from_secs(30);

type Expired = BTreeSet<(CollectionId, DocumentId)>;
type Files = BTreeMap<FieldId, (File, Content)>;

/// Export options.
#[derive(Clone, Copy, Debug, Default)]
pub struct BulkReadOptions {
    /// Include ids even if nothing refers to a record by id.
    pub with_ids: bool,
    /// The version to read. Default: the newest.
    pub version: Option<Version>,
    /// Write many-to-many links only at one end, when both collections are exported.
    pub links_once: bool,
}

/// An export in progress.
pub struct BulkRead {
    node: Node,
    database: DatabaseId,
    catalog: Arc<Catalog>,
    collection: CollectionId,
    transaction: OpenTransaction,
    /// For users: where their accounts are read. Those have no history, so it is this node's newest version.
    present: Option<OpenTransaction>,
    warning: Option<String>,
    with_ids: bool,
    links: Vec<Links>,
    /// The records that remain to be read.
    records: RangeCursor,
    /// Records that were read and are not written yet, with the keys of the records that they refer to.
    rows: VecDeque<(DocumentId, Cell)>,
    keys: BTreeMap<(CollectionId, DocumentId), Vec<u8>>,
    /// The expired records that `rows` refer to.
    expired: Expired,
    /// The record whose links are being written.
    linking: Option<LinkCursor>,
}

/// A relation whose records are written as a list of keys.
struct Links {
    name: String,
    index: IndexId,
    target: CollectionId,
}

/// The position in a record's links.
struct LinkCursor {
    record: DocumentId,
    /// An index into [`BulkRead::links`].
    at: usize,
    rest: RangeCursor,
    /// Whether the field's name has been written.
    is_open: bool,
    is_first: bool,
}

impl<'f> Bulk<'f> {
    /// Begins to read a collection.
    ///
    /// # Errors
    /// An unknown collection, a version that is too old, or an error of the node.
    pub fn read(self, collection: &'f str, options: BulkReadOptions) -> BoxFuture<'f, Result<BulkRead, ApiError>> {
        Box::pin(async move { self.try_bulk_read(collection, options).await.map_err(response::failure) })
    }

    async fn try_bulk_read(self, collection: &str, options: BulkReadOptions) -> Result<BulkRead, TransactionError> {
        let consistency = options.version.map_or(Consistency::Strong, Consistency::At);
        let mut transaction = commit::begin(self.database.node(), consistency, runtime::now() + BEGIN_TIMEOUT).await?;
        transaction.read_only();
        // The catalog at the exported version, which may be older than the current one.
        let cell = transaction.get_many(Space::Meta, &[catalog_key(self.database.id())]).await?.pop().flatten();
        let catalog = cell.map(|cell| read_catalog(&transaction, self.database.id(), cell)).transpose()?;
        let catalog: Arc<Catalog> = Arc::new(catalog.unwrap_or_default());
        let Some(found) = catalog.collection_named(collection) else {
            let message = format!("There is no collection {collection}.");
            return Err(ApiError::new(Code::BadUserInput, message).into());
        };
        let (mut present, mut warning) = (None, None);
        if catalog.has_users_in(found) {
            let deadline = runtime::now() + BEGIN_TIMEOUT;
            let newest = Consistency::AtLeast(transaction.version());
            let mut newest = commit::begin(self.database.node(), newest, deadline).await?;
            newest.read_only();
            match accounts::missing_key(&mut newest, self.database.id()).await? {
                None => present = Some(newest),
                Some(master) => {
                    warning = Some(format!(
                        "The export of {collection} does not show which users are blocked, and has no identities: the \
                         node is missing the master key {master} of the accounts."
                    ));
                }
            }
        }
        Ok(BulkRead {
            node: self.database.node().clone(),
            expired: Expired::new(),
            database: self.database.id(),
            collection: found.id,
            transaction,
            present,
            warning,
            with_ids: options.with_ids || is_named_by_id(&catalog, found),
            links: links(&catalog, found, options),
            records: RangeCursor::new(Space::Document, key::documents(self.database.id(), found.id)),
            rows: VecDeque::new(),
            keys: BTreeMap::new(),
            linking: None,
            catalog,
        })
    }
}

impl BulkRead {
    /// The version at which all lines are read.
    pub fn version(&self) -> Version {
        self.transaction.version()
    }

    /// What the lines leave out, and why.
    pub fn warning(&self) -> Option<&str> {
        self.warning.as_deref()
    }

    /// Writes the next chunk to `out`, and returns whether there may be more. A chunk may end within a line.
    ///
    /// # Errors
    /// Node errors.
    pub fn next<'f>(&'f mut self, out: &'f mut Vec<u8>) -> BoxFuture<'f, Result<bool, ApiError>> {
        Box::pin(async move { self.try_next(out).await.map_err(response::failure) })
    }

    async fn try_next(&mut self, out: &mut Vec<u8>) -> Result<bool, TransactionError> {
        while out.len() < BYTES_WANTED {
            if let Some(linking) = self.linking.take() {
                self.link(linking, out).await?;
            } else if let Some((id, cell)) = self.rows.pop_front() {
                let files = self.files(id, &cell).await?;
                let account = self.account(id, &cell)?;
                self.record(id, &cell, &files, account, out);
            } else if !self.read().await? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    fn collection(&self) -> &Collection {
        self.catalog.collection(self.collection).expect("it was found in this catalog")
    }

    /// Reads the next records. Returns false at the end.
    async fn read(&mut self) -> Result<bool, TransactionError> {
        let Some(rows) = self.records.next(&mut self.transaction, ROWS_MAX).await? else { return Ok(false) };
        let mut referred: Vec<(CollectionId, DocumentId)> = Vec::new();
        let references: Vec<(CollectionId, &Field)> = self.collection().fields.iter().filter_map(reference).collect();
        for (_, cell) in &rows {
            let document = Document::open(&cell.value)?;
            referred.extend(references.iter().filter_map(|(target, field)| match document.field(field.id) {
                ValueRef::Uuid(id) => Some((*target, id)),
                _ => None,
            }));
        }
        for (key, cell) in rows {
            self.rows.push_back((key::document_id(&key)?, cell));
        }
        self.skip_expired().await?;
        referred.retain(|record| !self.expired.contains(record));
        self.keys = self.keys_of(referred).await?;
        Ok(true)
    }

    /// Drops the expired rows, and finds the expired records that the others refer to.
    async fn skip_expired(&mut self) -> Result<(), TransactionError> {
        let mut view = View::new(&self.node, self.database, &self.catalog, &mut self.transaction);
        let ids: Vec<DocumentId> = self.rows.iter().map(|(id, _)| *id).collect();
        let expired = view.expired(self.collection, &ids).await?;
        self.rows.retain(|(id, _)| !expired.contains(id));
        self.expired.clear();
        for reference in foreign_keys(&self.catalog) {
            if reference.collection.id == self.collection && view.may_hide_expired(reference.target) {
                let ids = Vec::from_iter(
                    self.rows
                        .iter()
                        .flat_map(|(_, cell)| referenced_ids(Document::trusted(&cell.value), &reference.path)),
                );
                let expired = view.expired(reference.target, &ids).await?;
                self.expired.extend(expired.into_iter().map(|id| (reference.target, id)));
            }
        }
        Ok(())
    }

    /// The keys that identify records, as JSON.
    async fn keys_of(
        &mut self,
        mut records: Vec<(CollectionId, DocumentId)>,
    ) -> Result<BTreeMap<(CollectionId, DocumentId), Vec<u8>>, TransactionError> {
        records.sort_unstable();
        records.dedup();
        let database = self.database;
        let keys: Vec<Key> = records.iter().map(|(target, id)| key::document(database, *target, *id)).collect();
        let mut named = BTreeMap::new();
        let mut add = |nth: usize, cell: Option<&Cell>| {
            let (target, id) = records[nth];
            let collection = self.catalog.collection(target).expect("a relation leads to a collection");
            let mut out = vec![b'{'];
            let natural = natural_key(&self.catalog, collection).zip(cell);
            match natural.map(|(field, cell)| (field, Document::trusted(&cell.value).field(field.id))) {
                Some((field, value)) if !value.is_null() => {
                    name(&field.name, &mut out);
                    write_value(&self.catalog, &self.expired, field, value, &mut out);
                }
                _ => {
                    name("id", &mut out);
                    write_id(target, id, &mut out);
                }
            }
            out.push(b'}');
            named.insert((target, id), out);
        };
        self.transaction.visit_documents(&keys, &mut add).await?;
        Ok(named)
    }

    /// The files of a record, with their bytes.
    async fn files(&mut self, id: DocumentId, cell: &Cell) -> Result<Files, TransactionError> {
        let mut view = View::new(&self.node, self.database, &self.catalog, &mut self.transaction);
        let (collection, mut files) = (view.collection(self.collection), Files::new());
        for field in &collection.fields {
            let stored = field.is_file().then(|| File::of(Document::trusted(&cell.value).field(field.id)));
            let Some(file) = stored.flatten() else { continue };
            let missing = || {
                ApiError::new(
                    Code::InternalServerError,
                    format!("the content of a file of {} is missing", collection.name),
                )
            };
            let content = view.file((collection.id, id, field.id), &file).await?.ok_or_else(missing)?;
            files.insert(field.id, (file, content));
        }
        Ok(files)
    }

    /// What a user's line has of its account.
    fn account(&mut self, document: DocumentId, cell: &Cell) -> Result<Map<String, Value>, TransactionError> {
        let Some(present) = &mut self.present else { return Ok(Map::new()) };
        let id = GlobalId { collection: self.collection, document };
        Ok(accounts::members(present, &self.catalog, User { database: self.database, id, cell: cell.clone() })?)
    }

    /// Writes a record up to its links. `extra` has members that are no fields.
    fn record(&mut self, id: DocumentId, cell: &Cell, files: &Files, mut extra: Map<String, Value>, out: &mut Vec<u8>) {
        let document = Document::trusted(&cell.value);
        let begin = out.len();
        if self.with_ids {
            comma(begin, out);
            name("id", out);
            write_id(self.collection, id, out);
        }
        let mut texts = Map::new();
        for field in self.collection().fields.iter().filter(|field| field.is_stored() && field.computed.is_none()) {
            sql_texts::of_field(&self.catalog, (self.collection(), field), document, &mut texts);
            comma(begin, out);
            name(&field.name, out);
            match (document.field(field.id), reference(field)) {
                (ValueRef::Uuid(id), Some((target, _))) => {
                    out.extend_from_slice(self.keys.get(&(target, id)).map_or(b"null", Vec::as_slice));
                }
                (value, _) => match files.get(&field.id) {
                    Some((file, content)) => write_file(file, content, out),
                    None => write_value(&self.catalog, &self.expired, field, value, out),
                },
            }
        }
        if !texts.is_empty() {
            extra.insert(spelling::MEMBER.to_owned(), texts.into());
        }
        for (member, value) in &extra {
            comma(begin, out);
            name(member, out);
            serde_json::to_writer(&mut *out, value).expect("a Vec takes every write");
        }
        if begin == out.len() {
            out.push(b'{');
        }
        if self.links.is_empty() {
            out.extend_from_slice(b"}\n");
        } else {
            self.linking = Some(self.linking_of(id, 0));
        }
    }

    fn linking_of(&self, record: DocumentId, at: usize) -> LinkCursor {
        let under = relation_prefix(self.database, self.links[at].index, record);
        let rest = RangeCursor::new(Space::Index, KeyRange::prefix(&under));
        LinkCursor { record, at, rest, is_open: false, is_first: true }
    }

    /// Writes some links of a record, and ends its line after the last.
    async fn link(&mut self, mut linking: LinkCursor, out: &mut Vec<u8>) -> Result<(), TransactionError> {
        let rows = linking.rest.next(&mut self.transaction, LINKS_MAX).await?.unwrap_or_default();
        let target = self.links[linking.at].target;
        let ids = rows.iter().map(|(key, _)| key::document_id(key)).collect::<Result<Vec<_>, _>>()?;
        let expired =
            View::new(&self.node, self.database, &self.catalog, &mut self.transaction).expired(target, &ids).await?;
        let others: Vec<_> = ids.into_iter().filter(|id| !expired.contains(id)).map(|id| (target, id)).collect();
        let keys = self.keys_of(others.clone()).await?;
        if !std::mem::replace(&mut linking.is_open, true) {
            if out.last() != Some(&b'{') {
                out.push(b',');
            }
            name(&self.links[linking.at].name, out);
            out.push(b'[');
        }
        for other in &others {
            if !linking.is_first {
                out.push(b',');
            }
            linking.is_first = false;
            out.extend_from_slice(&keys[other]);
        }
        if !linking.rest.has_ended() {
            self.linking = Some(linking);
            return Ok(());
        }
        out.push(b']');
        if linking.at + 1 < self.links.len() {
            self.linking = Some(self.linking_of(linking.record, linking.at + 1));
        } else {
            out.extend_from_slice(b"}\n");
        }
        Ok(())
    }
}

/// A field that refers to another record, and that record's collection.
fn reference(field: &Field) -> Option<(CollectionId, &Field)> {
    match field.kind {
        FieldKind::ToOne { target, .. } => Some((target, field)),
        _ => None,
    }
}

/// The links included in this collection's lines. If exported only once, they go with the end that is imported later.
fn links(catalog: &Catalog, collection: &Collection, options: BulkReadOptions) -> Vec<Links> {
    let order = in_import_order(catalog);
    let place = |id: CollectionId| order.iter().position(|one| one.id == id);
    let links = |field: &Field| match field.kind {
        FieldKind::ManyToMany { target, inverse, links, .. } => {
            let is_here = match inverse {
                // For a self-relation, use the field that was declared first.
                Some(inverse) if target == collection.id => field.id <= inverse,
                Some(_) => !options.links_once || place(collection.id) > place(target),
                None => true,
            };
            is_here.then(|| Links { name: field.name.clone(), index: links, target })
        }
        _ => None,
    };
    collection.fields.iter().filter_map(links).collect()
}

/// Whether lines of other collections refer to these records by id, so that they must keep it.
fn is_named_by_id(catalog: &Catalog, collection: &Collection) -> bool {
    let in_embedded = catalog.embedded.iter().flat_map(|embedded| &embedded.fields).filter_map(reference);
    natural_key(catalog, collection).is_none() || in_embedded.into_iter().any(|(target, _)| target == collection.id)
}

/// A stored value in its exported form.
pub(super) fn value(catalog: &Catalog, field: &Field, value: ValueRef<'_>) -> Value {
    let mut text = Vec::new();
    write_value(catalog, &Expired::new(), field, value, &mut text);
    serde_json::from_slice(&text).expect("what an export writes is JSON")
}

fn write_value(catalog: &Catalog, expired: &Expired, field: &Field, value: ValueRef<'_>, out: &mut Vec<u8>) {
    match (field.kind, value) {
        (FieldKind::Scalar(Scalar::Json), value) if field.list.is_none() => {
            scalar::write_json(Scalar::Json, value, out)
        }
        (_, ValueRef::Null) => out.extend_from_slice(b"null"),
        (_, ValueRef::List(items)) if field.list.is_some() => {
            out.push(b'[');
            for (at, item) in items.iter().enumerate() {
                if at > 0 {
                    out.push(b',');
                }
                write_one(catalog, expired, field, item, out);
            }
            out.push(b']');
        }
        (_, value) => write_one(catalog, expired, field, value, out),
    }
}

fn write_one(catalog: &Catalog, expired: &Expired, field: &Field, value: ValueRef<'_>, out: &mut Vec<u8>) {
    match (field.kind, value) {
        (_, ValueRef::Null) => out.extend_from_slice(b"null"),
        (FieldKind::Scalar(scalar), value) => scalar::write_json(scalar, value, out),
        (FieldKind::Enum(id), ValueRef::Int(number)) => {
            let found = catalog.enum_type(id).and_then(|declared| declared.value(number));
            match found {
                Some(value) => scalar::write_string(&value.name, out),
                None => out.extend_from_slice(b"null"),
            }
        }
        (FieldKind::Embedded(id), ValueRef::Record(record)) => {
            let embedded = catalog.embedded(id).expect("a field's type is in the catalog");
            out.push(b'{');
            for (at, field) in embedded.fields.iter().enumerate() {
                if at > 0 {
                    out.push(b',');
                }
                name(&field.name, out);
                write_value(catalog, expired, field, record.field(field.id), out);
            }
            out.push(b'}');
        }
        // A reference inside an embedded value.
        (FieldKind::ToOne { target, .. }, ValueRef::Uuid(id)) if !expired.contains(&(target, id)) => {
            write_id(target, id, out)
        }
        _ => out.extend_from_slice(b"null"),
    }
}

/// Writes a file as the upload that brings it back.
fn write_file(file: &File, content: &Content, out: &mut Vec<u8>) {
    let upload = serde_json::json!({ "name": file.name, "type": file.media_type, "base64": BASE64_STANDARD.encode(content.bytes()) });
    serde_json::to_writer(out, &upload).expect("a Vec takes every write");
}

fn comma(begin: usize, out: &mut Vec<u8>) {
    out.push(if out.len() == begin { b'{' } else { b',' });
}

fn name(name: &str, out: &mut Vec<u8>) {
    scalar::write_string(name, out);
    out.push(b':');
}

fn write_id(collection: CollectionId, document: DocumentId, out: &mut Vec<u8>) {
    out.push(b'"');
    GlobalId { collection, document }.write(out);
    out.push(b'"');
}
