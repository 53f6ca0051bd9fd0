//! The engine's source of rows: a role's tables, read through one interactive transaction.
//!
//! Invariant: every record comes from the transaction, so the caller's rules have been applied to it.

mod batches;
mod distance;
mod encrypted;
mod expression_keys;
mod id_walk;
mod keys;
mod locking;
mod nearest;
mod number_log;
mod omitted;
mod pushdown;
mod rows;
mod sequence;
mod source;
mod summary;
mod text;

pub(crate) use locking::UsedKeys;
pub(crate) use number_log::NumberLog;
pub(crate) use pushdown::document_id;
pub(crate) use rows::TableScan;
pub(crate) use sequence::{Place, SessionNumbers, is_sequence_function};
pub(crate) use source::TableSource;

use crate::port::lock;
use crate::tables::{SearchPath, Table, Tables};
use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;
use vivarium_schema::Catalog;
use vivarium_schema::interactive::Interactive;
use vivarium_sql_engine::{Binder, Error, Result, SqlState};
use vivarium_storage::CollectionId;
use vivarium_storage::runtime::{self, Instant, mutant};

/// The number of cached schemas, across all databases and roles.
const CACHED_MAX: usize = 64;
/// How long a table's size is cached, for each of its rows. The store cannot keep all counts, and counting again then
/// takes less than a hundredth of the time.
const SIZE_AGE_PER_ROW: Duration = Duration::from_micros(100);

/// What one role sees of one version of a database's schema, through one search path.
pub(crate) struct Schema {
    pub catalog: Arc<Catalog>,
    pub tables: Arc<Tables>,
    /// Only schemas that exist.
    pub search_path: SearchPath,
    sizes: Mutex<BTreeMap<CollectionId, (Instant, u64)>>,
}

/// The schema that a session has used last, and the value of its search path then.
#[derive(Default)]
pub(crate) struct LastSchema(Option<(Arc<SearchPath>, Weak<Schema>)>);

/// The most recently used schemas.
#[derive(Default)]
pub(crate) struct SchemaCache(Mutex<VecDeque<Arc<Schema>>>);

impl SchemaCache {
    pub fn count(&self) -> usize {
        lock(&self.0).len()
    }

    /// The schema of a transaction's caller. Plans stay valid as long as it is the same `Arc`.
    ///
    /// A new one takes its unchanged tables from `last`, or else from the one that was used most recently.
    fn of(&self, transaction: &Interactive, search_path: SearchPath, last: Option<Arc<Schema>>) -> Arc<Schema> {
        let catalog = transaction.catalog();
        let search_path = search_path.existing(&transaction.whole_catalog().sql_schemas);
        let mut cached = lock(&self.0);
        let found = cached.iter().position(|it| Arc::ptr_eq(&it.catalog, catalog) && it.search_path == search_path);
        let schema = match found.and_then(|at| cached.remove(at)) {
            Some(schema) => schema,
            None => {
                let earlier = last.iter().chain(cached.iter()).find(|each| !each.catalog.is_restricted).cloned();
                drop(cached);
                let tables = Arc::new(match earlier.filter(|_| Arc::ptr_eq(catalog, transaction.whole_catalog())) {
                    Some(earlier) => earlier.tables.updated(&earlier.catalog, catalog),
                    None => Tables::new(transaction.whole_catalog(), catalog),
                });
                cached = lock(&self.0);
                Arc::new(Schema { catalog: catalog.clone(), tables, search_path, sizes: Mutex::default() })
            }
        };
        // No other transaction has an uncommitted schema.
        if !transaction.has_changed_schema() {
            cached.push_front(schema.clone());
            cached.truncate(CACHED_MAX);
        }
        schema
    }
}

impl LastSchema {
    /// Its tables, while the cache has them.
    pub fn tables(&self) -> Option<Arc<Tables>> {
        Some(self.0.as_ref()?.1.upgrade()?.tables.clone())
    }

    /// As [`SchemaCache::of`], without its lock while the catalog and the setting stay the same.
    pub fn follow(&mut self, cache: &SchemaCache, transaction: &Interactive, setting: Arc<SearchPath>) -> Arc<Schema> {
        let last = self.0.as_ref().and_then(|(path, schema)| Some((path, schema.upgrade()?)));
        let is_current =
            |schema: &Schema| Arc::ptr_eq(&schema.catalog, transaction.catalog()) || mutant("session-keeps-its-schema");
        let schema = match last.filter(|(_, schema)| is_current(schema)) {
            Some((path, schema)) if Arc::ptr_eq(path, &setting) => return schema,
            Some((path, schema)) if *path == setting => schema,
            _ => {
                let last = self.0.as_ref().and_then(|(_, schema)| schema.upgrade());
                cache.of(transaction, SearchPath::clone(&setting), last)
            }
        };
        self.0 = Some((setting, Arc::downgrade(&schema)));
        schema
    }
}

impl Schema {
    /// Finds a collection's table or a link table by the parts of its name.
    pub fn table(&self, name: &[impl AsRef<str>]) -> Result<&Table> {
        let parts: Vec<&str> = name.iter().map(AsRef::as_ref).collect();
        let found = match parts[..] {
            [name] => self.search_path.find(None, |schema| self.tables.table_in(schema, name)),
            [schema, name] => self.tables.table_in(schema, name),
            _ => None,
        };
        found.ok_or_else(|| {
            Error::new(SqlState::UNDEFINED_TABLE, format!("relation \"{}\" does not exist", parts.join(".")))
        })
    }

    /// The tables that the parts of a statement read, as far as they are bound.
    pub fn tables_of<'a>(&'a self, binder: &'a Binder<'_>) -> impl Iterator<Item = &'a Table> {
        binder.tables().filter_map(|[schema, name]| self.tables.table_in(schema, name))
    }

    fn size(&self, collection: CollectionId, estimate: impl FnOnce() -> Option<u64>) -> Option<u64> {
        let (now, known) = (runtime::now(), lock(&self.sizes).get(&collection).copied());
        let is_fresh = |(at, size): &(Instant, u64)| now - *at < SIZE_AGE_PER_ROW.mul_f64(*size as f64);
        let (at, size) = known.filter(is_fresh).or_else(|| Some((now, estimate()?)))?;
        lock(&self.sizes).insert(collection, (at, size));
        Some(size)
    }
}
