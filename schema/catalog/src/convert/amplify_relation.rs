//! Amplify's relations, which are made of fields that hold keys. Such a field becomes the relation itself.

use super::draft::{Draft, FieldAt, argument};
use super::foreign_key::{self, ForeignKey};
use crate::catalog::capitalize;
use crate::sdl::root_fields;
use std::collections::BTreeMap;

const DIRECTIVES: [&str; 5] = ["hasMany", "hasOne", "belongsTo", "manyToMany", "connection"];
const ARGUMENTS: [&str; 8] =
    ["fields", "references", "indexName", "keyName", "keyField", "name", "relationName", "limit"];

/// What the directive of one side says.
struct Side {
    directive: &'static str,
    /// The name that both sides give.
    name: Option<String>,
    /// This type's fields that hold the other record's key.
    own_key: Vec<String>,
    /// The other type's fields that hold this record's key.
    far_key: Vec<String>,
    /// The other records are found by fields that are not this record's key.
    is_join: bool,
}

/// The keys that the sides name or imply.
#[derive(Default)]
struct Keys {
    held: Vec<ForeignKey>,
    /// The columns of a side whose relation has a key already.
    second: Vec<(FieldAt, Vec<String>)>,
}

pub(super) fn apply(draft: &mut Draft<'_>) {
    let mut sides = BTreeMap::new();
    for at in draft.places() {
        sides.extend(side(draft, at).map(|side| (at, side)));
    }
    let mut pair = |fit: fn(&Side, &Side) -> bool| {
        draft.pair(|_, one, other| sides.get(&one).zip(sides.get(&other)).is_some_and(|(one, other)| fit(one, other)));
    };
    pair(|one, other| one.name.is_some() && one.name == other.name);
    pair(|one, other| !one.far_key.is_empty() && !one.is_join && one.far_key == other.own_key);
    pair(|one, other| {
        let has_keys = !one.far_key.is_empty() && !other.own_key.is_empty();
        one.directive.starts_with("has") && other.directive == "belongsTo" && !has_keys && !one.is_join
    });

    // A key that the side that holds it names comes before one that the other side implies.
    let mut keys = Keys::default();
    for (at, side) in sides.iter().filter(|(_, side)| !side.own_key.is_empty()) {
        add_key(draft, &mut keys, *at, &side.own_key);
    }
    for (at, side) in sides.iter().filter(|(_, side)| side.own_key.is_empty()) {
        if let Some((holder, columns)) = complete(draft, *at, side, &sides) {
            add_key(draft, &mut keys, holder, &columns);
        }
    }

    for (at, columns) in &keys.second {
        drop_second_key(draft, &keys.held, *at, columns);
    }
    foreign_key::declare(draft, keys.held);
}

fn side(draft: &mut Draft<'_>, at: FieldAt) -> Option<Side> {
    let target = draft.target(at)?;
    let name = DIRECTIVES.into_iter().find(|name| draft.field(at).head.get(name).is_some())?;
    let directive = draft.field_mut(at).head.take(name, &ARGUMENTS).pop()?;
    let given = |names: [&str; 2]| names.map(|name| argument(&directive, name)).concat();
    let (fields, references) = (argument(&directive, "fields"), given(["references", "keyField"]));
    let is_list = draft.field(at).list.is_some();
    let (mut own_key, mut far_key, mut is_join) = (Vec::new(), Vec::new(), false);
    if !references.is_empty() && (is_list || name == "hasOne") {
        far_key = references;
    } else if name == "hasOne" && !is_list && fields == ["id"] {
        // Both records have one id. A record may exist without the other one, which therefore holds the reference.
        far_key.clone_from(&draft.types[target].primary_key);
    } else if !is_list {
        own_key = [fields, references].concat();
    } else if let Some(index) = {
        let (wanted, indexes) = (given(["indexName", "keyName"]).pop(), &draft.types[target].indexes);
        indexes.iter().find(|index| index.name == wanted).filter(|_| wanted.is_some() || !fields.is_empty())
    } {
        let primary_key = &draft.types[at.0].primary_key;
        let length = if fields.is_empty() { primary_key.len() } else { fields.len() };
        far_key = index.fields.iter().take(length).cloned().collect();
        is_join = !fields.is_empty() && fields != *primary_key;
    }
    Some(Side { directive: name, name: given(["name", "relationName"]).pop(), own_key, far_key, is_join })
}

/// For a side that names none of its own fields: the side that holds the reference, with its columns. That side is added
/// if the other type does not declare it.
fn complete(
    draft: &mut Draft<'_>,
    at: FieldAt,
    side: &Side,
    sides: &BTreeMap<FieldAt, Side>,
) -> Option<(FieldAt, Vec<String>)> {
    let target = draft.target(at)?;
    let owner = draft.types[at.0].head.name.clone();
    let is_list = draft.field(at).list.is_some();
    let inverse = draft.field(at).inverse;
    let far_key = if side.far_key.is_empty() { implied_key(draft, at, at.0) } else { side.far_key.clone() };

    match inverse {
        _ if side.is_join => {
            let reason = format!("Amplify found its records by their {}. Use a filter instead", far_key.join(", "));
            foreign_key::leave_out(draft, at, &reason);
            None
        }
        Some(other) if is_list && draft.field(other).list.is_some() => {
            if at < other {
                draft.link_table(at, side.name.as_deref());
            }
            None
        }
        _ if side.directive == "manyToMany" || side.directive == "belongsTo" && inverse.is_some() => None,
        _ if !is_list && side.far_key.is_empty() => Some((at, implied_key(draft, at, target))),
        Some(other) if !sides[&other].own_key.is_empty() => None,
        // With `@connection`, the side that holds the reference implies its name.
        Some(_) if side.directive == "connection" && side.far_key.is_empty() => None,
        Some(other) => Some((other, far_key)),
        None => {
            let stem = side.far_key.first().and_then(|first| first.strip_suffix("ID").or(first.strip_suffix("Id")));
            let singular = root_fields(&owner).0;
            let name = draft.types[target].free_name(stem.filter(|stem| !stem.is_empty()).unwrap_or(&singular));
            let other = (target, draft.types[target].add(&name, &owner));
            draft.link(at, other);
            Some((other, far_key))
        }
    }
}

/// The columns that Amplify adds for the relation `at`, to hold the primary key of the type `keyed`.
fn implied_key(draft: &Draft<'_>, at: FieldAt, keyed: usize) -> Vec<String> {
    let stem = root_fields(&draft.types[at.0].head.name).0 + &capitalize(&draft.field(at).head.name);
    match &draft.types[keyed].primary_key[..] {
        [_] => vec![format!("{stem}Id")],
        fields => fields.iter().map(|name| format!("{stem}{}", capitalize(name))).collect(),
    }
}

/// Adds the foreign key of the side `at`, and the columns that the schema only implies.
///
/// Amplify stores a one-to-one relation in both tables. Here the first side holds it, and an import reads both columns.
fn add_key(draft: &mut Draft<'_>, keys: &mut Keys, at: FieldAt, columns: &[String]) {
    let Some(target) = draft.target(at) else { return };
    let inverse = draft.field(at).inverse;
    if keys.held.iter().any(|key| key.at == at || Some(key.at) == inverse) {
        return keys.second.push((at, columns.to_vec()));
    }

    let is_required = draft.field(at).required;
    for (column, reference) in columns.iter().zip(draft.types[target].primary_key.clone()) {
        let theirs = draft.types[target].find(&reference).map(|place| draft.field((target, place)).of.clone());
        let owner = &mut draft.types[at.0];
        if let Some(of) = theirs.filter(|_| owner.fields.iter().all(|field| field.head.name != *column)) {
            let place = owner.add(column, &of);
            owner.fields[place].required = is_required;
        }
    }
    keys.held.extend(ForeignKey::new(draft, at, columns, &[]));
}

/// Leaves out a column such as `deskId` beside `desk`, so that an import fills the relation from it, or else stops at it.
fn drop_second_key(draft: &mut Draft<'_>, held: &[ForeignKey], at: FieldAt, columns: &[String]) {
    let Some(column) = columns.first() else { return };
    let Some(place) = draft.types[at.0].find(column).filter(|place| draft.target((at.0, *place)).is_none()) else {
        return;
    };
    if held.iter().any(|key| key.at == at && key.has_column(at.0, column)) {
        return;
    }

    let name = draft.field(at).head.name.clone();
    let owner = &mut draft.types[at.0];
    let is_needed = owner.indexes.iter().any(|index| index.unique && index.fields.contains(column))
        || held.iter().any(|key| key.has_column(at.0, column));
    if columns.len() > 1 || is_needed {
        let columns = columns.join(", ");
        let text = format!("the other side holds this relation. Links that only {columns} has are not imported.");
        return owner.fields[at.1].head.notes.task(&text);
    }

    owner.fields[place].is_left_out = true;
    for index in &mut owner.indexes {
        if let Some(position) = index.fields.iter().position(|field| field == column) {
            index.fields.truncate(position);
        }
    }
    owner.indexes.retain(|index| !index.fields.is_empty());

    if !column.eq_ignore_ascii_case(&format!("{name}id")) {
        let text = format!("this takes the place of {column}. Import with --columns \"{column}={name}\".");
        owner.fields[at.1].head.notes.task(&text);
    }
}
