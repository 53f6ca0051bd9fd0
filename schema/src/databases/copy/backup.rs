//! Reads one database of a restored backup as the steps of an upload.
//!
//! Invariant: it holds one page at a time, and nothing else writes to its node.

use super::moment::is_declared;
use super::omissions::{self, Queue};
use super::upload::{Identity, Row, Section, UploadPage, UploadQuota, UploadRequest, UploadStep};
use crate::auth::account::Account;
use crate::commit::{self, OpenTransaction};
use crate::database::jobs::transfer;
use crate::database::registry::{self, DatabaseInfo};
use crate::database::schema_change::copied;
use crate::horizon::Horizons;
use crate::{ApiError, Catalog, Code, TransactionError, reinstate};
use std::time::Duration;
use vivarium_consensus::{Consistency, Error, Node, RangeCursor};
use vivarium_storage::runtime::{self, BoxFuture};
use vivarium_storage::{DatabaseId, Key, KeyRange, Space, Version};

/// The bytes of values, and the rows, at which a page ends.
const PAGE_BYTES: usize = 1 << 20;
const PAGE_ROWS_MAX: usize = 4_096;
/// How long a read waits for the node.
const BEGIN_TIMEOUT: Duration = Duration::from_secs(30);

/// A database of a node that was opened on a restored backup.
pub struct BackupDatabase {
    node: Node,
    info: DatabaseInfo,
    catalog: Catalog,
    queue: Queue,
    /// The index of the section that is being read, and the rest of it once it is begun.
    section: usize,
    cursor: Option<RangeCursor>,
    /// Those of all pages so far.
    rows: u64,
}

impl BackupDatabase {
    /// Reads the schema of a database.
    ///
    /// # Errors
    /// `PRECONDITION_FAILED` if its state cannot be copied; `KeyMissing`, and other node errors.
    pub fn open<'f>(node: &'f Node, info: &'f DatabaseInfo) -> BoxFuture<'f, Result<BackupDatabase, TransactionError>> {
        Box::pin(async move {
            let mut transaction = read(node).await?;
            let newest = transaction.version();
            let catalog = copied::catalog(&mut transaction, info.id, newest).await?;
            let refusal = |reason: &str| {
                let message = format!("{} {reason} at that moment: restore a later one.", info.name);
                Err(ApiError::new(Code::PreconditionFailed, message).into())
            };
            if catalog.version == 0 {
                return refusal("had no schema");
            }
            if reinstate::is_unfinished(&transaction, info.id)? {
                return refusal("had an unfinished undrop or restore");
            }
            copied::check_readable(&transaction, info.id, &catalog, newest)?;
            Ok(BackupDatabase {
                node: node.clone(),
                info: info.clone(),
                catalog,
                queue: Queue::LeftOut,
                section: 0,
                cursor: None,
                rows: 0,
            })
        })
    }

    /// Measures the database, and returns the step that begins a copy `name` of it. `version` is the moment of the backup.
    ///
    /// # Errors
    /// Node errors.
    pub fn first_step<'f>(
        &'f self,
        name: &'f str,
        version: Version,
        quota: UploadQuota,
    ) -> BoxFuture<'f, Result<UploadStep, TransactionError>> {
        Box::pin(async move {
            let mut bytes = 0;
            for (space, range) in registry::quota_ranges(self.info.id) {
                bytes += if space == Space::Meta { 0 } else { self.node.measure(space, range).await? };
            }
            let mut transaction = read(&self.node).await?;
            let mut ancestors = Vec::new();
            for id in self.info.origin.iter().flat_map(|origin| &origin.ancestors) {
                if let Some(ancestor) = registry::get(&mut transaction, *id)? {
                    ancestors.push(Identity::of(&mut transaction, &ancestor).await?);
                }
            }
            Ok(UploadStep::Begin(Box::new(UploadRequest {
                name: name.to_owned(),
                quota,
                source: Identity::of(&mut transaction, &self.info).await?,
                ancestors,
                source_quotas: self.info.quotas,
                is_source_closed: true,
                version,
                level: transaction.required_level()?.0,
                catalog: self.catalog.clone(),
                horizons: Horizons::read(&mut transaction, self.info.id).await?,
                bytes,
            })))
        })
    }

    /// Adds its jobs and requests to the pages, if the answer to the first step asks for them.
    pub fn include_queue(&mut self) {
        self.queue = Queue::Sent;
    }

    /// What it has and its pages lack, as noun phrases.
    ///
    /// # Errors
    /// Node errors.
    pub fn omissions(&self) -> BoxFuture<'_, Result<Vec<String>, TransactionError>> {
        Box::pin(async move {
            let mut transaction = read(&self.node).await?;
            Ok(omissions::list(&mut transaction, self.info.id, &self.catalog, self.queue).await?)
        })
    }

    /// The number of rows in its pages so far.
    pub fn rows(&self) -> u64 {
        self.rows
    }

    /// The next page for a copy, or after the last one the step that finishes it.
    ///
    /// # Errors
    /// Node errors.
    pub fn next_step(&mut self, copy: DatabaseId) -> BoxFuture<'_, Result<UploadStep, TransactionError>> {
        Box::pin(async move {
            let mut transaction = read(&self.node).await?;
            let mut sections = Section::all(&self.catalog);
            sections.retain(|section| self.queue == Queue::Sent || !matches!(section, Section::Queue(_)));
            while let Some(&section) = sections.get(self.section) {
                let prefix = section.prefix(self.info.id);
                let cursor = self.cursor.get_or_insert_with(|| {
                    RangeCursor::new(section.space(), KeyRange::prefix(&prefix)).with_bytes_max(PAGE_BYTES)
                });
                let Some(cells) = cursor.next(&mut transaction, PAGE_ROWS_MAX).await? else {
                    self.section += 1;
                    self.cursor = None;
                    continue;
                };
                let mut rows = Vec::with_capacity(cells.len());
                for (key, cell) in &cells {
                    let rest = &key[prefix.len()..];
                    let value = if let Section::Queue(_) = section {
                        transfer::export(&transaction, &self.catalog.logic, &Key::from(&**key))?
                    } else if !section.has_accounts() {
                        Some(cell.value.to_vec())
                    } else if is_declared(&self.catalog, rest) {
                        Account::copied_cell(&transaction, &Key::from(&**key))?
                    } else {
                        None
                    };
                    rows.extend(value.map(|value| Row { key: rest.to_vec(), value, written: cell.version }));
                }
                let first = self.rows;
                self.rows += rows.len() as u64;
                let page = UploadPage { copy, first, space: section.space(), prefix: section.prefix(copy), rows };
                return Ok(UploadStep::Page(page));
            }
            Ok(UploadStep::Finish { copy, rows: self.rows })
        })
    }
}

async fn read(node: &Node) -> Result<OpenTransaction, Error> {
    let mut transaction = commit::begin(node, Consistency::Strong, runtime::now() + BEGIN_TIMEOUT).await?;
    transaction.read_only();
    Ok(transaction)
}
