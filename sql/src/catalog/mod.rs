//! `pg_catalog` and `information_schema`, and the functions that describe their objects.
//!
//! Invariant: everything here is derived from one role's [`Tables`], so nothing is listed that the role may not read.

mod built_in;
mod extension;
mod functions;
mod information_schema;
mod layout;
mod lookup;
mod objects;
mod operator_class;
mod pg_catalog;
mod pg_depend;
mod pg_index;
mod pg_proc;
mod pg_type;
mod state;

pub(crate) use extension::extension_version;
pub use state::{Cursor, LockEntry, SessionEntry, SessionState};

use crate::tables::{PG_CATALOG, SearchPath, Tables};
use layout::{Layout, Rows};
use objects::Objects;
use std::sync::{Arc, OnceLock};
use vivarium_sql_engine::{self as engine, Result, Row, Scan, Scanned};

/// The user and database of the session that reads the catalogs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SessionUser {
    /// The session's database, which is the only one that is listed.
    pub database: String,
    /// The session's user, who is the only role, and is shown as the owner of everything.
    pub name: String,
    /// Whether no access rule applies to it.
    pub is_admin: bool,
}

/// The system catalogs of one session, one search path and one schema version. Each part is built on first use.
pub struct SystemCatalog {
    tables: Arc<Tables>,
    session_user: SessionUser,
    search_path: SearchPath,
    objects: OnceLock<Objects>,
    has_vectors: OnceLock<bool>,
    /// One for each of [`Layout::all`].
    rows: Vec<OnceLock<Vec<Row>>>,
}

impl SystemCatalog {
    /// The catalogs of a role's tables.
    pub fn new(tables: Arc<Tables>, session_user: SessionUser, search_path: SearchPath) -> SystemCatalog {
        let rows = Layout::all().iter().map(|_| OnceLock::new()).collect();
        SystemCatalog {
            tables,
            session_user,
            search_path,
            objects: OnceLock::new(),
            has_vectors: OnceLock::new(),
            rows,
        }
    }

    /// A table of the catalogs.
    pub fn table(&self, schema: &str, name: &str) -> Option<engine::Table> {
        let at = Layout::position(schema, name)?;
        let rows = u64::try_from(self.rows(at).len()).ok();
        Some(engine::Table { rows, ..Layout::all()[at].table.clone() })
    }

    /// Reads a table that [`SystemCatalog::table`] has returned.
    ///
    /// # Errors
    /// Those of `state`.
    pub fn scan(&self, table: &engine::Table, scan: &Scan, state: &dyn SessionState) -> Result<Scanned> {
        let at = Layout::position(&table.schema, &table.name).expect("the table is one of the catalogs");
        let mut current = Rows::new(&Layout::all()[at]);
        let current = state::fill(self, &table.name, state, &mut current)?.then(|| current.finish());
        let matches = |row: &&Row| scan.filter.as_ref().is_none_or(|filter| filter.matches(&|column| &row[column]));
        let rows = current.as_deref().unwrap_or_else(|| self.rows(at));
        let alias = self.vector_alias(&Layout::all()[at], rows, scan);
        let rows = rows.iter().chain(&alias).filter(matches);
        let batch = rows.map(|row| scan.columns.iter().map(|column| row[*column].clone()).collect()).collect();
        Ok(Scanned { ordered: scan.order.is_empty(), batches: Box::new([Ok(batch)].into_iter()) })
    }

    fn objects(&self) -> &Objects {
        self.objects.get_or_init(|| Objects::new(&self.tables))
    }

    fn rows(&self, at: usize) -> &[Row] {
        self.rows[at].get_or_init(|| {
            let layout = &Layout::all()[at];
            let mut rows = Rows::new(layout);
            if layout.table.schema == PG_CATALOG {
                pg_catalog::fill(self, &layout.table.name, &mut rows);
            } else {
                information_schema::fill(self, &layout.table.name, &mut rows);
            }
            rows.finish()
        })
    }
}
