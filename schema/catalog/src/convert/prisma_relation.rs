//! Prisma's relations. One takes the place of the field that holds its foreign key.

use super::draft::{Draft, FieldAt, Head, Kind, quoted};
use super::prisma_attribute::{Attribute, names};
use std::collections::BTreeMap;
use vivarium_storage::runtime::mutant;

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
            (Some(side), _) => reference(draft, at, side),
            (None, Some(other)) => link_table(draft, (at, other), name(at)),
            (None, None) => {}
        }
    }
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

fn reference(draft: &mut Draft<'_>, at: FieldAt, side: &Side) {
    let field = draft.field_mut(at);
    field.holds_reference = !mutant("converted-relation-is-held-by-its-first-side");
    field.on_delete = match side.on_delete.as_deref() {
        Some("Cascade") => Some("CASCADE"),
        Some("SetNull") | None if !field.required => Some("SET_NULL"),
        Some("Restrict" | "NoAction") | None => None,
        Some(other) => {
            field.head.notes.task(&format!("onDelete: {other} was left out, so the delete is refused."));
            None
        }
    };
    let owner = &draft.types[at.0];
    let holder = match (&side.fields[..], &side.references[..]) {
        ([key], [_]) => owner.find(key).filter(|holder| *holder != at.1 && !owner.fields[*holder].is_source_id),
        _ => None,
    };
    let Some(holder) = holder else {
        let text = format!("Prisma derived this relation from {}. Here it must be connected.", side.fields.join(", "));
        let field = draft.field_mut(at);
        field.head.notes.task(&text);
        field.required = false;
        return;
    };
    take_over(draft, at, holder);
    name_column(draft, at, &side.references[0]);
}

/// Lets the reference `at` take the place of the field that holds its key, in indexes and in imported files too.
fn take_over(draft: &mut Draft<'_>, at: FieldAt, holder: usize) {
    let is_one_to_one = draft.field(at).inverse.is_some_and(|other| draft.field(other).list.is_none());
    let owner = &mut draft.types[at.0];
    let (name, key) = (owner.fields[at.1].head.name.clone(), owner.fields[holder].clone());
    // A relation has its own index, which is unique only if both sides are to-one.
    owner.indexes.retain(|index| index.fields != [key.head.name.as_str()] || index.unique && !is_one_to_one);
    for indexed in owner.indexes.iter_mut().flat_map(|index| &mut index.fields).filter(|it| **it == key.head.name) {
        indexed.clone_from(&name);
    }
    owner.fields[holder].is_left_out = true;
    owner.fields[holder].head = Head::named(&key.head.name);
    let head = &mut owner.fields[at.1].head;
    head.notes.append(key.head.notes);
    head.description = head.description.take().or(key.head.description);
    for default in key.head.ours.iter().filter(|it| it.starts_with("@default")) {
        head.notes.task(&format!("{default} of {} was left out. A reference takes @default(key:).", key.head.name));
    }
    owner.fields[at.1].column = Some(key.column.unwrap_or(key.head.name));
}

/// Says which key the column of a reference holds, unless an import finds that by itself.
fn name_column(draft: &mut Draft<'_>, at: FieldAt, key: &str) {
    let Some(target) = draft.target(at).map(|target| &draft.types[target]) else { return };
    let is_id = target.find(key).is_some_and(|key| target.fields[key].column.as_deref() == Some("id"));
    let field = draft.field_mut(at);
    let column = field.column.clone().unwrap_or_default();
    if !is_id || !["Id", "ID", "_id"].iter().any(|ending| column.ends_with(ending)) {
        field.references = Some(key.to_owned());
    }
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
