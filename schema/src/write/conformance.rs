//! Type checks of whole documents, for those that were not coerced from an input.

use crate::catalog::{Catalog, Collection, Field, FieldKind, TypeId};
use crate::compute;
use vivarium_storage::value::RecordRef;
use vivarium_storage::{Document, ValueRef};

/// Type-checks a document against its collection.
pub(crate) fn fits(catalog: &Catalog, collection: &Collection, document: Document<'_>) -> Result<(), String> {
    // A document written under an earlier schema may lack fields that a later one requires.
    let complete = document.schema() == catalog.version;
    fields_fit(catalog, &collection.fields, |field| document.field(field.id), complete)?;
    match compute::stored(collection, document) {
        Ok(differing) if differing.is_empty() || !complete => Ok(()),
        Ok(differing) => {
            let names = differing.iter().filter_map(|(id, _)| collection.field(*id)).map(|field| field.name.as_str());
            Err(format!("holds a value that differs from the computed one in {}", names.collect::<Vec<_>>().join(", ")))
        }
        Err((field, fragment)) => Err(format!("has no {}, which cannot be computed: {fragment}", field.name)),
    }
}

fn fields_fit<'a>(
    catalog: &Catalog,
    fields: &[Field],
    value: impl Fn(&Field) -> ValueRef<'a>,
    complete: bool,
) -> Result<(), String> {
    for field in fields.iter().filter(|field| field.is_stored()) {
        let of = |reason: String| format!("holds {} {reason}", field.name);
        match (value(field), field.list) {
            (ValueRef::Null, _) if field.required && complete => return Err(of("as null, which is required".into())),
            (ValueRef::Null, _) => {}
            (ValueRef::List(items), Some(list)) => {
                for item in items.iter() {
                    match item {
                        ValueRef::Null if list.element_required && complete => {
                            return Err(of("with a null among its elements".into()));
                        }
                        ValueRef::Null => {}
                        item => value_fits(catalog, field.kind, item, complete).map_err(of)?,
                    }
                }
            }
            (_, Some(_)) => return Err(of("not as a list".into())),
            (value, None) => value_fits(catalog, field.kind, value, complete).map_err(of)?,
        }
    }
    Ok(())
}

/// Checks a value that is not null against the type of its field.
fn value_fits(catalog: &Catalog, kind: FieldKind, value: ValueRef<'_>, complete: bool) -> Result<(), String> {
    let fits = match kind {
        FieldKind::Scalar(scalar) => scalar.representation().admits(value),
        FieldKind::Enum(id) => return enum_fits(catalog, id, value),
        FieldKind::Embedded(id) => match value {
            ValueRef::Record(record) => return record_fits(catalog, id, record, complete),
            _ => false,
        },
        FieldKind::ToOne { .. } => matches!(value, ValueRef::Uuid(_)),
        FieldKind::OneToOne { .. } | FieldKind::OneToMany { .. } | FieldKind::ManyToMany { .. } => false,
    };
    if fits { Ok(()) } else { Err("as a value of another type".to_owned()) }
}

fn enum_fits(catalog: &Catalog, id: TypeId, value: ValueRef<'_>) -> Result<(), String> {
    match value {
        ValueRef::Int(number) => {
            let known = catalog.enum_type(id).is_some_and(|each| each.value(number).is_some());
            if known { Ok(()) } else { Err(format!("as the number {number}, which no value of its enum has")) }
        }
        _ => Err("as a value of another type".to_owned()),
    }
}

fn record_fits(catalog: &Catalog, id: TypeId, record: RecordRef<'_>, complete: bool) -> Result<(), String> {
    let embedded = catalog.embedded(id).ok_or("of a type that is not in the catalog")?;
    fields_fit(catalog, &embedded.fields, |field| record.field(field.id), complete)
        .map_err(|reason| format!("whose value {reason}"))
}
