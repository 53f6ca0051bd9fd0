//! Turns the foreign keys of Prisma and Amplify into relations, by the same rules as the SQL port.
//!
//! Invariant: an import fills every relation that remains. One that it could not fill is left out with a "To do" comment.

use super::advice;
use super::draft::{Draft, Field, FieldAt, Head, Kind, Type};
use crate::catalog::{KeyLayout, Scalar, yields_to_narrower};
use std::collections::BTreeSet;
use vivarium_storage::runtime::mutant;

/// A to-one relation whose key is in other fields of its type.
pub(super) struct ForeignKey {
    pub(super) at: FieldAt,
    name: String,
    target: usize,
    /// The fields that hold the key, and for each of them the field of the target.
    columns: Vec<String>,
    references: Vec<String>,
}

/// The foreign keys of a schema, by the form that they get.
#[derive(Default)]
struct Forms {
    /// A reference replaces their columns. Following them from column to column never leads in a circle.
    references: Vec<ForeignKey>,
    /// Each with what prevents a reference.
    by_value: Vec<(ForeignKey, &'static str)>,
}

/// The names that a foreign key has once all references have replaced their columns.
struct Resolved {
    /// Its columns, in the order of `references`.
    columns: Vec<String>,
    /// The fields of the target.
    references: Vec<String>,
}

pub(super) fn declare(draft: &mut Draft<'_>, mut keys: Vec<ForeignKey>) {
    keys.retain(|key| !draft.field(key.at).is_left_out);
    let (valid, invalid): (Vec<_>, Vec<_>) = keys.into_iter().partition(|key| key.is_valid(draft));
    for key in invalid {
        leave_out(draft, key.at, &format!("{} is not a unique key of its target", key.columns.join(", ")));
    }

    let forms = Forms::of(draft, valid);
    for (key, obstacle) in &forms.by_value {
        enforce_by_value(draft, &forms, key, obstacle);
    }
    // This reads the targets' fields, so it precedes any replacement.
    for key in &forms.references {
        if forms.needs_key_name(draft, key) {
            draft.field_mut(key.at).references = forms.resolve(key).references;
        }
    }
    for key in &forms.references {
        replace_indexed(draft, &forms, key);
        replace_columns(draft, key.at, &forms.resolve(key).columns);
    }
}

/// Leaves out both sides of a relation.
pub(super) fn leave_out(draft: &mut Draft<'_>, at: FieldAt, reason: &str) {
    for side in draft.field(at).inverse.into_iter().chain([at]) {
        let field = draft.field_mut(side);
        field.is_left_out = true;
        field.head.notes.task(&format!("the relation {} was left out, because {reason}.", field.head.name));
    }
}

impl ForeignKey {
    /// Without `references`, the columns refer to the target's primary key. Returns `None` unless `at` is a relation.
    pub(super) fn new(draft: &Draft<'_>, at: FieldAt, columns: &[String], references: &[String]) -> Option<ForeignKey> {
        let target = draft.target(at)?;
        let references = if references.is_empty() { &draft.types[target].primary_key[..] } else { references };
        let name = draft.field(at).head.name.clone();
        Some(ForeignKey { at, name, target, columns: columns.to_vec(), references: references.to_vec() })
    }

    /// Whether a field of the type `owner` holds a part of it.
    pub(super) fn has_column(&self, owner: usize, column: &String) -> bool {
        self.at.0 == owner && self.columns.contains(column)
    }

    fn is_valid(&self, draft: &Draft<'_>) -> bool {
        let is_value =
            |owner: usize, name: &String| named(&draft.types[owner], name).is_some_and(|it| can_be_key(draft, it));
        let references = BTreeSet::from_iter(&self.references);
        let mut keys = draft.types[self.target].indexes.iter().filter(|index| index.unique);

        !self.columns.is_empty()
            && [self.references.len(), references.len(), BTreeSet::from_iter(&self.columns).len()]
                == [self.columns.len(); 3]
            && self.columns.iter().all(|name| is_value(self.at.0, name))
            && self.references.iter().all(|name| is_value(self.target, name))
            && keys.any(|index| BTreeSet::from_iter(&index.fields) == references)
    }

    /// Orders the columns as the first index that has all of them does.
    fn sort_by_index(&mut self, owner: &Type) {
        let has_all = |fields: &&Vec<String>| self.columns.iter().all(|column| fields.contains(column));
        let Some(fields) = owner.indexes.iter().map(|index| &index.fields).find(has_all) else { return };

        let mut pairs = Vec::from_iter(self.columns.drain(..).zip(self.references.drain(..)));
        pairs.sort_by_key(|(column, _)| fields.iter().position(|name| name == column));
        (self.columns, self.references) = pairs.into_iter().unzip();
    }
}

impl Forms {
    fn of(draft: &Draft<'_>, keys: Vec<ForeignKey>) -> Forms {
        let yields = |key: &ForeignKey| {
            let of_owner = keys.iter().filter(|other| other.at.0 == key.at.0);
            yields_to_narrower(&key.columns, of_owner.map(|other| other.columns.as_slice()))
        };
        let wide = BTreeSet::from_iter(keys.iter().filter(|key| yields(key)).map(|key| key.at));
        let (wide, narrow): (Vec<_>, Vec<_>) = keys.into_iter().partition(|key| wide.contains(&key.at));

        let mut forms = Forms::default();
        for mut key in narrow.into_iter().chain(wide) {
            key.sort_by_index(&draft.types[key.at.0]);
            match forms.obstacle(draft, &key) {
                None => forms.references.push(key),
                Some(obstacle) => forms.by_value.push((key, obstacle)),
            }
        }
        forms
    }

    fn obstacle(&self, draft: &Draft<'_>, key: &ForeignKey) -> Option<&'static str> {
        let owner = &draft.types[key.at.0];
        if self.leads_to((key.target, &key.references), (key.at.0, &key.columns)) {
            return Some("the columns that it refers to");
        }

        // An import finds the ends of a link by a plain field.
        let is_linked =
            |field: &Field| field.list.is_some() && field.inverse.is_some_and(|it| draft.field(it).list.is_some());
        if owner.fields.iter().any(is_linked) && owner.primary_key == key.columns {
            return Some("a primary key that a many-to-many relation uses");
        }

        let fields = || key.columns.iter().filter_map(|name| named(owner, name));
        let layout = KeyLayout {
            columns: &key.columns,
            required: fields().map(|field| field.required).collect(),
            has_default: fields().any(|field| field.head.ours.iter().any(|it| it.starts_with("@default"))),
            references: self.references_of(key.at.0).map(|other| other.columns.as_slice()).collect(),
            indexes: owner.indexes.iter().map(|index| index.fields.as_slice()).collect(),
        };
        layout.obstacle()
    }

    fn references_of(&self, owner: usize) -> impl Iterator<Item = &ForeignKey> {
        self.references.iter().filter(move |key| key.at.0 == owner)
    }

    /// The reference that replaces a column.
    fn holder(&self, owner: usize, column: &String) -> Option<&ForeignKey> {
        self.references_of(owner).find(|key| key.columns.contains(column))
    }

    /// Whether some columns are among `to`, directly or through references.
    fn leads_to(&self, (owner, columns): (usize, &[String]), to: (usize, &[String])) -> bool {
        let mut holders = columns.iter().filter_map(|column| self.holder(owner, column));
        owner == to.0 && columns.iter().any(|column| to.1.contains(column))
            || holders.any(|key| self.leads_to((key.target, &key.references), to))
    }

    fn resolve(&self, key: &ForeignKey) -> Resolved {
        let mut references = Vec::new();
        let mut theirs: Vec<String> = Vec::new();
        for name in &key.references {
            match self.holder(key.target, name) {
                _ if theirs.contains(name) => {}
                Some(inner) => {
                    references.push(inner.name.clone());
                    theirs.extend(self.resolve(inner).columns);
                }
                None => {
                    references.push(name.clone());
                    theirs.push(name.clone());
                }
            }
        }

        let own = |name: &String| Some(key.columns[key.references.iter().position(|other| other == name)?].clone());
        Resolved { columns: theirs.iter().filter_map(own).collect(), references }
    }

    /// Whether another foreign key refers to a column of this one, or reads it by value.
    fn is_read(&self, key: &ForeignKey) -> bool {
        let overlaps = |names: &[String]| names.iter().any(|name| key.columns.contains(name));
        let by_value = || self.by_value.iter().map(|(other, _)| other);
        self.references.iter().chain(by_value()).any(|other| other.target == key.at.0 && overlaps(&other.references))
            || by_value().any(|other| other.at.0 == key.at.0 && overlaps(&other.columns))
    }

    /// An import looks a column such as `userId` up in the former ids of its target, without `references`.
    fn needs_key_name(&self, draft: &Draft<'_>, key: &ForeignKey) -> bool {
        let ([column], [reference]) = (&key.columns[..], &key.references[..]) else { return true };
        let title =
            |owner: usize, name: &String| named(&draft.types[owner], name).map(column_title).unwrap_or_default();
        let is_former_id = title(key.target, reference) == "id" && self.holder(key.target, reference).is_none();
        let is_conventional = ["Id", "ID", "_id"].iter().any(|ending| title(key.at.0, column).ends_with(ending));
        !is_former_id || !is_conventional || self.is_read(key)
    }
}

fn named<'t>(owner: &'t Type, name: &str) -> Option<&'t Field> {
    owner.find(name).map(|at| &owner.fields[at])
}

/// Whether a field becomes an enum or a scalar that an index can hold.
fn can_be_key(draft: &Draft<'_>, field: &Field) -> bool {
    let is_ordered = match draft.find(&field.of) {
        Some(declared) => draft.types[declared].kind == Kind::Enum,
        None => Scalar::named(advice::scalar(&field.of).unwrap_or(&field.of))
            .is_some_and(|scalar| scalar != Scalar::Json && !scalar.is_spatial()),
    };
    is_ordered && field.list.is_none() && !field.is_list_of_lists
}

/// A field's name in exported files.
fn column_title(field: &Field) -> String {
    field.column.clone().unwrap_or_else(|| field.head.name.clone())
}

/// Keeps the columns, and makes the relation a hidden reference that the server looks up by their values.
fn enforce_by_value(draft: &mut Draft<'_>, forms: &Forms, key: &ForeignKey, obstacle: &str) {
    let stored = |owner: usize, name: &String| {
        named(&draft.types[owner], name).map(|field| if field.of == "ID" { "String" } else { field.of.as_str() })
    };
    let mut pairs = key.columns.iter().zip(&key.references);
    if pairs.any(|(own, other)| stored(key.at.0, own) != stored(key.target, other)) {
        return leave_out(draft, key.at, "its fields do not have the types of its target's key");
    }

    let columns = key.columns.join(", ");
    if let Some(inverse) = draft.field_mut(key.at).inverse.take() {
        let owner = draft.types[key.at.0].head.name.clone();
        let other = draft.field_mut(inverse);
        other.is_left_out = true;
        other.head.notes.task(&format!("{} was left out. Filter {owner} by {columns} instead.", other.head.name));
    }

    let resolved = forms.resolve(key);
    let source = |column: &String| match forms.holder(key.at.0, column) {
        Some(holder) => {
            let position = forms.resolve(holder).columns.iter().position(|other| other == column);
            (holder.name.clone(), position.unwrap_or_default() + 1)
        }
        None => (column.clone(), 1),
    };
    let field = draft.field_mut(key.at);
    field.required = false;
    field.sources = resolved.columns.iter().map(source).collect();
    field.references = resolved.references;
    field.head.ours.extend(["@hidden", "@readOnly"].map(str::to_owned));
    field.head.notes.task(&format!(
        "{} is a foreign key over {obstacle}. It is enforced by the values of {columns}, but queries cannot follow it.",
        field.head.name
    ));
    if field.on_delete.take_if(|action| *action == "SET_NULL").is_some() {
        field.head.notes.task("a foreign key by value cannot be set to null, so the delete of its target is rejected.");
    }
}

/// Puts a reference in the place of its columns in the indexes of its type.
fn replace_indexed(draft: &mut Draft<'_>, forms: &Forms, key: &ForeignKey) {
    let is_one_to_one = draft.field(key.at).inverse.is_some_and(|other| draft.field(other).list.is_none());
    let owner = &mut draft.types[key.at.0];

    // A relation has its own index, which is unique if both sides are to-one. Only a declared one can be a key.
    let needs_unique = !is_one_to_one || forms.is_read(key) || owner.primary_key == key.columns;
    owner.indexes.retain(|index| index.fields != key.columns || index.unique && needs_unique);
    for fields in owner.indexes.iter_mut().map(|index| &mut index.fields) {
        if let Some(first) = fields.iter().position(|name| key.columns.contains(name)) {
            fields.retain(|name| !key.columns.contains(name));
            fields.insert(first, key.name.clone());
        }
    }
}

/// Lets the reference `at` take the place of the fields that hold its key, also in imported files.
fn replace_columns(draft: &mut Draft<'_>, at: FieldAt, columns: &[String]) {
    let owner = &mut draft.types[at.0];
    let mut titles = Vec::with_capacity(columns.len());
    for name in columns {
        let place = owner.find(name).expect("a valid foreign key has its columns");
        let left_out = Field { head: Head::named(name), is_left_out: true, ..Field::default() };
        let column = std::mem::replace(&mut owner.fields[place], left_out);
        titles.push(column_title(&column));

        let field = &mut owner.fields[at.1];
        field.required = column.required;
        field.head.notes.append(column.head.notes);
        field.head.theirs.extend(column.head.theirs);
        field.head.description = field.head.description.take().or(column.head.description);
        for default in column.head.ours.iter().filter(|it| it.starts_with("@default")) {
            field.head.notes.task(&format!("{default} of {name} was left out. A reference takes @default(key:)."));
        }
    }

    let field = &mut owner.fields[at.1];
    field.holds_reference = !mutant("converted-relation-is-held-by-its-first-side");
    field.further_columns = titles.split_off(1);
    field.column = titles.pop();

    let Some(inverse) = field.inverse else { return };
    let other = draft.field_mut(inverse);
    if other.required && other.list.is_none() {
        other.required = false;
        other.head.notes.say("This is optional now, because the other side holds the reference.");
    }
}
