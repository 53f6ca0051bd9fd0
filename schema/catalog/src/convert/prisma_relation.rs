//! Prisma's relations: pairs their sides, and reads their foreign keys and their tables of links.

use super::draft::{Draft, FieldAt, Head, Kind, quoted};
use super::foreign_key::{self, ForeignKey};
use super::prisma_attribute::{Attribute, names};
use std::collections::BTreeMap;

/// What `@relation` says on one side.
#[derive(Default)]
pub(super) struct Side {
    name: Option<String>,
    /// The foreign key, and the fields of the other model that it holds.
    fields: Vec<String>,
    references: Vec<String>,
    on_delete: Option<String>,
}

impl Side {
    /// Reads the attribute. What has no counterpart is noted in `head`.
    pub(super) fn of(attribute: &Attribute<'_>, head: &mut Head) -> Side {
        let action = |name: &str| Some(attribute.named(name)?.first()?.word()?.to_owned());
        let list = |name: &str| attribute.named(name).map(names).unwrap_or_default();
        if let Some(action) = action("onUpdate").filter(|action| action != "Cascade") {
            head.notes.say(&format!("onUpdate: {action} was left out: a reference follows a change of its key."));
        }
        let name = attribute.text("name").map(str::to_owned);
        Side { name, fields: list("fields"), references: list("references"), on_delete: action("onDelete") }
    }
}

pub(super) fn apply(draft: &mut Draft<'_>, sides: &BTreeMap<FieldAt, Side>) {
    let name = |at: FieldAt| sides.get(&at).and_then(|side| side.name.as_deref());
    draft.pair(|_, one, other| name(one) == name(other));

    let mut keys = Vec::new();
    for at in draft.places() {
        let side = sides.get(&at).filter(|side| !side.fields.is_empty());
        let (is_list, is_relation) = (draft.field(at).list.is_some(), draft.target(at).is_some());
        let other = draft.field(at).inverse.filter(|other| is_list && draft.field(*other).list.is_some());
        match (side, other) {
            _ if !is_relation => optional_list(draft, at),
            (Some(side), _) if is_list => {
                let (ids, field) = (side.fields.join(", "), draft.field_mut(at));
                let option = format!("--columns \"{ids}={}\"", field.head.name);
                field.head.notes.task(&format!("this takes the place of {ids}. Import with {option}."));
                let owner = &mut draft.types[at.0];
                owner.fields.iter_mut().filter(|it| it.head.name == ids).for_each(|it| it.is_left_out = true);
            }
            (Some(side), _) => {
                set_delete_rule(draft, at, side);
                keys.extend(ForeignKey::new(draft, at, &side.fields, &side.references));
            }
            (None, Some(other)) => link_table(draft, (at, other), name(at)),
            (None, None) => {}
        }
    }
    foreign_key::declare(draft, keys);

    for each in draft.types.iter_mut().filter(|each| each.kind == Kind::Embedded) {
        for field in &mut each.fields {
            if let Some(column) = field.column.take() {
                field.head.notes.task(&format!("the documents call this {column}. Rename it before the import."));
            }
        }
    }
}

/// Prisma creates a record without its lists of values.
fn optional_list(draft: &mut Draft<'_>, at: FieldAt) {
    let field = draft.field_mut(at);
    if field.list.is_some() && !field.head.ours.iter().any(|it| it.starts_with("@default")) {
        field.head.ours.push("@default(value: [])".to_owned());
    }
}

/// Prisma's default is `SetNull` only if no field of the key is required.
fn set_delete_rule(draft: &mut Draft<'_>, at: FieldAt, side: &Side) {
    let mut fields = draft.types[at.0].fields.iter();
    let is_required = fields.any(|field| field.required && side.fields.contains(&field.head.name));

    let field = draft.field_mut(at);
    field.on_delete = match side.on_delete.as_deref() {
        Some("Cascade") => Some("CASCADE"),
        Some("SetNull") | None if !is_required => Some("SET_NULL"),
        Some("Restrict" | "NoAction") | None => None,
        Some(other) => {
            field.head.notes.task(&format!("onDelete: {other} was left out, so the delete is rejected."));
            None
        }
    };
}

/// Names the table of an implicit many-to-many relation. Its column `A` has the record of the side that sorts first, by
/// its model and then by its field.
fn link_table(draft: &mut Draft<'_>, (at, other): (FieldAt, FieldAt), name: Option<&str>) {
    let [own, far] = [at, other].map(|side| (&draft.types[side.0].head.name, &draft.field(side).head.name));
    if own < far {
        let table = format!("_{}", name.map_or_else(|| format!("{}To{}", own.0, far.0), str::to_owned));
        let directives = [format!("@table(name: {})", quoted(&table)), "@column(name: [\"A\", \"B\"])".to_owned()];
        draft.field_mut(at).head.ours.extend(directives);
    }
}
