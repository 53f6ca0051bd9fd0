//! The net changes of a transaction's records, as triggers get them.

use crate::catalog::{Catalog, ChangeKind, Collection, Field, FieldKind};
use crate::database::schema_change::written_records;
use crate::view::{Record, UNCOMMITTED, View};
use crate::{Database, GlobalId, TransactionError, scalar};
use std::collections::BTreeMap;
use vivarium_consensus::Transaction;
use vivarium_storage::runtime::mutant;
use vivarium_storage::{CollectionId, DocumentId, FieldId, ValueRef};

/// The written records as triggers have last seen them. All others are as in the transaction's snapshot.
#[derive(Clone, Default)]
pub(crate) struct Reported(BTreeMap<(CollectionId, DocumentId), Option<Record>>);

/// What has happened to one record.
pub(super) struct Change {
    pub(super) kind: ChangeKind,
    id: DocumentId,
    fields: Vec<FieldId>,
    before: Option<Record>,
    after: Option<Record>,
    is_erased: bool,
}

impl Reported {
    /// Takes all writes so far as reported.
    pub(crate) async fn all_written(
        database: &Database,
        catalog: &Catalog,
        transaction: &mut Transaction,
    ) -> Result<Reported, TransactionError> {
        let mut reported = Reported::default();
        reported.advance(database, catalog, transaction).await.map(|_| reported)
    }

    /// The changes since the last call, in the collections that have a trigger, each in id order.
    pub(super) async fn advance(
        &mut self,
        database: &Database,
        catalog: &Catalog,
        transaction: &mut Transaction,
    ) -> Result<BTreeMap<CollectionId, Vec<Change>>, TransactionError> {
        let mut written = written_records(transaction, database.id(), catalog);
        let deletes_alone = written.len() == 1 || !mutant("triggers-miss-cascades");
        written.retain(|id, _| catalog.logic.triggers.iter().any(|trigger| trigger.collection == *id));
        let mut view = View::new(database.node(), database.id(), catalog, transaction).including_expired();
        let mut changes = BTreeMap::new();
        for (collection, ids) in written {
            let (ids, mut snapshot) = (Vec::from_iter(ids), view.fork(view.version())?);
            let unseen = Vec::from_iter(ids.iter().copied().filter(|id| !self.0.contains_key(&(collection, *id))));
            // The writer has read these records, so they are in the read set.
            let stored = view.through(&mut snapshot).records(collection, &unseen).await?;
            self.0.extend(unseen.into_iter().map(|id| (collection, id)).zip(stored));
            let mut found = Vec::new();
            for (id, after) in ids.iter().copied().zip(view.records(collection, &ids).await?) {
                let before = self.0.insert((collection, id), after.clone()).flatten();
                let is_erased =
                    before.is_some() && after.is_none() && view.is_erased_since(collection, id, UNCOMMITTED)?;
                let change = Change::between(view.collection(collection), id, [before, after]);
                let change = change.filter(|change| deletes_alone || change.kind != ChangeKind::Deleted);
                found.extend(change.map(|change| Change { is_erased, ..change }));
            }
            changes.insert(collection, found);
        }
        Ok(changes)
    }
}

impl Change {
    fn between(collection: &Collection, id: DocumentId, [mut before, after]: [Option<Record>; 2]) -> Option<Change> {
        let (kind, fields) = match (&before, &after) {
            (None, None) => return None,
            (None, Some(_)) => (ChangeKind::Created, Vec::new()),
            (Some(_), None) => (ChangeKind::Deleted, Vec::new()),
            (Some(old), Some(new)) => {
                let differs =
                    |id: &FieldId| old.document().field(*id).to_value() != new.document().field(*id).to_value();
                let stored = collection.fields.iter().filter(|field| field.is_stored());
                let fields = Vec::from_iter(stored.map(|field| field.id).filter(differs));
                (ChangeKind::Updated, Some(fields).filter(|fields| !fields.is_empty())?)
            }
        };
        if kind == ChangeKind::Updated && mutant("trigger-before-is-current") {
            before.clone_from(&after);
        }
        Some(Change { kind, id, fields, before, after, is_erased: false })
    }

    /// Appends `{ kind, id, changedFields, before, after }`.
    pub(super) fn write_json(&self, catalog: &Catalog, collection: &Collection, out: &mut Vec<u8>) {
        let id = GlobalId { collection: collection.id, document: self.id };
        let names = Vec::from_iter(self.fields.iter().filter_map(|field| Some(&collection.field(*field)?.name)));
        let head =
            format!(r#"{{"kind":"{}","id":"{id}","changedFields":{}"#, self.kind.name(), serde_json::json!(names));
        out.extend(head.bytes());
        for (name, record) in [("before", &self.before), ("after", &self.after)] {
            out.extend(format!(",\"{name}\":").bytes());
            match record {
                Some(record) => {
                    out.extend(format!(r#"{{"id":"{id}""#).bytes());
                    write_members(catalog, &collection.fields, &|field| record.document().field(field), out);
                }
                None => out.extend(b"null"),
            }
        }
        out.extend(if self.is_erased { &br#","erased":true}"#[..] } else { b"}" });
    }
}

/// Appends the fields that REST shows by default, and closes the object.
fn write_members<'v>(catalog: &Catalog, fields: &[Field], value: &dyn Fn(FieldId) -> ValueRef<'v>, out: &mut Vec<u8>) {
    for field in fields.iter().filter(|field| field.is_shown_by_default()) {
        out.extend((out.last() != Some(&b'{')).then_some(b','));
        scalar::write_string(&field.name, out);
        out.push(b':');
        write_field(catalog, field, value(field.id), out);
    }
    out.push(b'}');
}

/// Appends the value of a field. A reference is `{ id }`.
pub(in crate::database) fn write_field(catalog: &Catalog, field: &Field, value: ValueRef<'_>, out: &mut Vec<u8>) {
    match value {
        ValueRef::List(elements) if field.list.is_some() => {
            out.push(b'[');
            for (at, element) in elements.iter().enumerate() {
                out.extend((at > 0).then_some(b','));
                write_value(catalog, field.kind, element, out);
            }
            out.push(b']');
        }
        one => write_value(catalog, field.kind, one, out),
    }
}

fn write_value(catalog: &Catalog, kind: FieldKind, value: ValueRef<'_>, out: &mut Vec<u8>) {
    match (kind, value) {
        (FieldKind::Scalar(kind), value) => scalar::write_json(kind, value, out),
        (FieldKind::Enum(id), ValueRef::Int(number)) => {
            let values = &catalog.enum_type(id).expect("a catalog resolves its own types").values;
            out.extend(
                serde_json::json!(values.iter().find(|each| each.number == number).map(|each| &each.name))
                    .to_string()
                    .bytes(),
            );
        }
        (FieldKind::Embedded(id), ValueRef::Record(record)) => {
            out.push(b'{');
            let fields = &catalog.embedded(id).expect("a catalog resolves its own types").fields;
            write_members(catalog, fields, &|field| record.field(field), out);
        }
        (FieldKind::ToOne { target, .. }, ValueRef::Uuid(document)) => {
            out.extend(format!(r#"{{"id":"{}"}}"#, GlobalId { collection: target, document }).bytes());
        }
        _ => out.extend(b"null"),
    }
}
