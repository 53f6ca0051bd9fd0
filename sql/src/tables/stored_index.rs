//! The stored indexes of a table, as far as a scan can find rows in them by the values of columns.

use super::{Content, Start, Table};
use vivarium_schema::Catalog;
use vivarium_schema::catalog::Index;
use vivarium_storage::IndexId;

/// An index that is ready, whether it was declared or belongs to a reference.
#[derive(Clone, Debug)]
pub struct StoredIndex {
    /// Its ID in the catalog.
    pub id: IndexId,
    /// The columns of its first elements, in the stored order. A reference may have several.
    pub columns: Vec<usize>,
    /// Whether the columns are all its elements, and it is unique.
    pub is_unique: bool,
    /// How many of the first columns have their very values in its keys, not the ids that they lead to.
    pub own_columns: usize,
}

impl StoredIndex {
    /// Whether the values of its columns are a whole unique key.
    pub fn is_key(&self) -> bool {
        self.is_unique && self.own_columns == self.columns.len()
    }

    /// Those of a table of the role whose catalog this is.
    pub(super) fn all(catalog: &Catalog, table: &Table) -> Vec<StoredIndex> {
        let collection = catalog.collection(table.collection).filter(|_| table.links.is_none());
        let indexes = collection.into_iter().flat_map(|collection| &collection.indexes);
        indexes.filter_map(|index| StoredIndex::of(table, index)).collect()
    }

    fn of(table: &Table, index: &Index) -> Option<StoredIndex> {
        if !index.ready || index.elements.iter().any(|element| element.each) {
            return None;
        }
        let values = index.elements.iter().take_while(|element| element.kind.is_value() && element.json.is_empty());
        let elements = Vec::from_iter(values.map_while(|element| {
            let shows = |at: &usize| matches!(&table.columns[*at].start, Start::Field(path) if *path == element.path);
            let columns = Vec::from_iter((0..table.columns.len()).filter(shows));
            (!columns.is_empty() && columns.iter().all(|at| table.columns[*at].is_queryable)).then_some(columns)
        }));
        let (columns, is_unique) = (elements.concat(), index.unique && elements.len() == index.elements.len());
        let is_own = |at: &usize| {
            let column = &table.columns[*at];
            column.steps.is_empty() && matches!(column.content, Content::Value(_))
        };
        let own_columns = elements.iter().take_while(|columns| matches!(&columns[..], [at] if is_own(at))).count();
        (!columns.is_empty()).then_some(StoredIndex { id: index.id, columns, is_unique, own_columns })
    }
}
