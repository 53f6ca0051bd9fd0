//! The targets of an SQL transaction's new references and links. It depends on their existence and their keys only.

use super::coerce::Draft;
use super::entries;
use super::working_set::WorkingSet;
use crate::TransactionError;
use crate::catalog::{Collection, Index};
use crate::record_key::RecordKey;
use crate::view::View;
use std::collections::BTreeMap;
use vivarium_storage::runtime::BoxFuture;
use vivarium_storage::{Cell, CollectionId, Document, DocumentId, FieldId};

/// As [`View::referenced_documents`], which cannot compute entries itself.
pub(crate) async fn referenced_documents(
    view: &mut View<'_>,
    key: (CollectionId, &[FieldId]),
    ids: &[DocumentId],
) -> Result<Vec<Option<Cell>>, TransactionError> {
    let (catalog, database) = (view.catalog(), view.database());
    let entry_of = |collection: &Collection, index: &Index, id: DocumentId, document: Document<'_>| {
        Some(entries::of_document(catalog, database, collection, index, id, document).ok()?.last()?.0)
    };
    view.referenced_documents(key, ids, &entry_of).await
}

/// Loads the records that drafts connect to by their ids, before [`WorkingSet::load_targets`] would.
pub(super) fn load_connected<'f>(
    working_set: &'f mut WorkingSet<'_>,
    drafts: Vec<(&'f Collection, &'f Draft)>,
) -> BoxFuture<'f, Result<(), TransactionError>> {
    Box::pin(async move {
        let mut wanted: BTreeMap<(CollectionId, &[FieldId]), Vec<DocumentId>> = BTreeMap::new();
        for (holder, draft) in drafts {
            // SQL changes only links in this way. It has looked up the keys of their ends itself.
            for target in draft.changes.iter().flat_map(|change| change.action.targets()) {
                if let RecordKey::Id(id) = target.record {
                    wanted.entry((target.collection, &[])).or_default().push(id);
                }
            }
            for (field, target) in &draft.connects {
                if let (Some(field), RecordKey::Id(id)) = (holder.field(*field), &target.record) {
                    let key = field.referenced_key(working_set.catalog);
                    wanted.entry((target.collection, key)).or_default().push(*id);
                }
            }
        }
        for ((collection, key), mut ids) in wanted {
            if !working_set.view.shows_as_stored(collection).await? {
                continue;
            }
            ids.sort_unstable();
            ids.dedup();
            let cells = referenced_documents(&mut working_set.view, (collection, key), &ids).await?;
            ids.into_iter().zip(cells).for_each(|(id, cell)| working_set.cache_referenced((collection, id), cell));
        }
        Ok(())
    })
}
