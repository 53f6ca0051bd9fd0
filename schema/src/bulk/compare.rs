//! Compares an imported row with an existing record. Omitted fields are ignored; a list of related records must be
//! complete.

use super::sql_texts;
use crate::catalog::{Catalog, Collection, Embedded, Field, FieldKind};
use crate::enum_value::enum_value;
use crate::file::{File, Upload};
use crate::input_path::InputPath;
use crate::login::normalize_login;
use crate::view::{IndexRef, LinkIndexes, View};
use crate::{Input, TransactionError};
use std::cmp::Ordering;
use vivarium_storage::{Document, DocumentId, ValueRef};

/// Compares one row.
pub(super) struct Comparison<'a> {
    pub(super) view: View<'a>,
    /// Its lists of related records continue in other rows.
    pub(super) continues: bool,
}

impl Comparison<'_> {
    /// The fields in which a record differs from an input of its collection's Create type. The last update time is
    /// ignored.
    pub(super) async fn differences(
        &mut self,
        collection: &Collection,
        id: DocumentId,
        document: Document<'_>,
        input: &Input,
    ) -> Result<Vec<String>, TransactionError> {
        let Input::Object(fields) = input else { return Ok(Vec::new()) };
        let mut different = Vec::new();
        for (name, given) in fields {
            let Some(field) = collection.field_named(name).filter(|field| !field.updated_at) else { continue };
            let same = match field.relation() {
                None if self.view.catalog().login_of(collection.id) == Some(field.id) => {
                    is_same_login(document.field(field.id), given)
                }
                None => is_same(self.view.catalog(), field, document.field(field.id), given),
                Some(_) => self.leads_to(collection, field, (id, document), given).await?,
            };
            if !same || sql_texts::differ(self.view.catalog(), (collection, field), document, input) {
                different.push(name.clone());
            }
        }
        Ok(different)
    }

    /// Whether a relation contains exactly the records that the input connects.
    async fn leads_to(
        &mut self,
        collection: &Collection,
        field: &Field,
        (id, document): (DocumentId, Document<'_>),
        given: &Input,
    ) -> Result<bool, TransactionError> {
        let stored = document.field(field.id);
        let Some(keys) = given.field("connect") else {
            let FieldKind::OneToOne { target, index, .. } = field.kind else { return Ok(stored.is_null()) };
            let there = self.view.relatives(IndexRef::new(index, target), &[id], 1).await?;
            return Ok(there.iter().all(Vec::is_empty));
        };
        let keys = if let Input::List(keys) = keys { keys.as_slice() } else { std::slice::from_ref(keys) };
        let (target, _) = field.relation().expect("only relations come here");
        let target = self.view.catalog().collection(target).expect("a relation leads to a collection");
        let mut others = Vec::with_capacity(keys.len());
        for key in keys {
            match self.view.find(target, key, &[]).await? {
                Some(other) => others.push(other),
                None => return Ok(false),
            }
        }
        others.sort_unstable();
        others.dedup();
        if let FieldKind::OneToMany { index, .. } | FieldKind::ManyToMany { links: index, .. } = field.kind
            && !self.continues
        {
            let there = self.view.relatives(IndexRef::new(index, target.id), &[id], others.len() + 1).await?;
            if there.iter().map(Vec::len).sum::<usize>() != others.len() {
                return Ok(false);
            }
        }
        Ok(match field.kind {
            FieldKind::ToOne { .. } => others.first().is_some_and(|other| refers(stored, *other)),
            FieldKind::ManyToMany { .. } => {
                let indexes = LinkIndexes::of(collection.id, field);
                let keys = others
                    .iter()
                    .map(|other| indexes.entries(self.view.database(), id, *other))
                    .map(|[forward, _]| forward)
                    .collect();
                self.view.probe_entries(keys).await?.iter().all(|(_, linked)| linked.is_some())
            }
            FieldKind::OneToOne { field: holder, .. } | FieldKind::OneToMany { field: holder, .. } => {
                let records = self.view.records(target.id, &others).await?;
                records
                    .iter()
                    .all(|record| record.as_ref().is_some_and(|record| refers(record.document().field(holder), id)))
            }
            _ => unreachable!("{} of {} is a relation", field.name, collection.name),
        })
    }
}

/// Whether writing a login would leave the stored one as it is.
fn is_same_login(stored: ValueRef<'_>, given: &Input) -> bool {
    match (stored, given) {
        (ValueRef::String(stored), Input::String(given)) => stored == given || stored == normalize_login(given),
        (stored, given) => stored.is_null() && *given == Input::Null,
    }
}

fn refers(value: ValueRef<'_>, to: DocumentId) -> bool {
    matches!(value, ValueRef::Uuid(id) if id == to)
}

/// Whether a stored value equals the stored form of an input.
pub(super) fn is_same(catalog: &Catalog, field: &Field, stored: ValueRef<'_>, given: &Input) -> bool {
    match (field.list, given, stored) {
        (_, Input::Null, stored) => stored.is_null(),
        (Some(_), Input::List(given), ValueRef::List(stored)) => {
            given.len() == stored.len()
                && given.iter().zip(stored.iter()).all(|(given, stored)| match given {
                    Input::Null => stored.is_null(),
                    given => is_same_one(catalog, field, stored, given),
                })
        }
        (Some(_), Input::List(_), _) => false,
        (Some(_), given, ValueRef::List(stored)) => {
            stored.len() == 1 && stored.iter().all(|stored| is_same_one(catalog, field, stored, given))
        }
        (_, given, stored) => is_same_one(catalog, field, stored, given),
    }
}

fn is_same_one(catalog: &Catalog, field: &Field, stored: ValueRef<'_>, given: &Input) -> bool {
    match field.kind {
        FieldKind::Scalar(scalar) => {
            // As in an index, decimals that differ only in trailing zeros are equal.
            let given = field.coerce(scalar, given).and_then(|given| field.fit(given));
            given.is_ok_and(|given| given.compare_ref(&stored) == Ordering::Equal)
        }
        FieldKind::Enum(id) => enum_value(catalog, id, given, &InputPath::Root(&[]))
            .is_ok_and(|given| given.compare_ref(&stored) == Ordering::Equal),
        FieldKind::Embedded(_) if field.is_file() => {
            File::of(stored).is_some_and(|stored| Upload::parse(given).is_ok_and(|given| given.is(&stored)))
        }
        FieldKind::Embedded(id) => {
            let embedded = catalog.embedded(id).expect("a field's type is in the catalog");
            is_same_record(catalog, embedded, stored, given)
        }
        // A reference inside an embedded value.
        _ => match given {
            Input::String(id) => crate::GlobalId::parse(id).is_some_and(|id| refers(stored, id.document)),
            _ => false,
        },
    }
}

fn is_same_record(catalog: &Catalog, embedded: &Embedded, stored: ValueRef<'_>, given: &Input) -> bool {
    let (Input::Object(members), ValueRef::Record(stored)) = (given, stored) else { return false };
    members.iter().all(|(name, given)| {
        embedded.field_named(name).is_some_and(|field| is_same(catalog, field, stored.field(field.id), given))
    })
}
