//! Amplify's relations, which are made of fields that hold keys. Such a field becomes the relation itself.

use super::draft::{Draft, FieldAt, argument};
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
    for (at, side) in sides.iter().filter(|(_, side)| !side.own_key.is_empty()) {
        absorb(draft, *at, &side.own_key);
    }
    for (at, side) in sides.iter().filter(|(_, side)| side.own_key.is_empty()) {
        complete(draft, *at, side, &sides);
    }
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
    } else if !is_list {
        own_key = [fields, references].concat();
    } else if let Some(index) = {
        let (wanted, indexes) = (given(["indexName", "keyName"]).pop(), &draft.types[target].indexes);
        indexes.iter().find(|index| index.name == wanted).filter(|_| wanted.is_some() || !fields.is_empty())
    } {
        far_key = index.fields.iter().take(fields.len().max(1)).cloned().collect();
        is_join = !fields.is_empty() && fields != draft.types[at.0].indexes[0].fields;
    }
    Some(Side { directive: name, name: given(["name", "relationName"]).pop(), own_key, far_key, is_join })
}

/// Finds the reference for a side that names none of its own fields, and adds it if the other type lacks it.
fn complete(draft: &mut Draft<'_>, at: FieldAt, side: &Side, sides: &BTreeMap<FieldAt, Side>) {
    let (field, owner) = (draft.field(at), &draft.types[at.0].head.name);
    let singular = root_fields(owner).0;
    let implied = vec![format!("{singular}{}Id", capitalize(&field.head.name))];
    let key = if side.far_key.is_empty() { &implied } else { &side.far_key };
    let (inverse, is_list, owner) = (field.inverse, field.list.is_some(), owner.clone());
    let Some(target) = draft.target(at) else { return };
    match inverse {
        _ if side.is_join => draft.field_mut(at).head.notes.task(&format!(
            "Amplify found these records by their {}. Here they must be connected, or found with a filter.",
            key.join(", ")
        )),
        Some(other) if is_list && draft.field(other).list.is_some() => {
            if at < other {
                draft.link_table(at, side.name.as_deref());
            }
        }
        _ if side.directive == "manyToMany" || side.directive == "belongsTo" && inverse.is_some() => {}
        _ if !is_list && side.far_key.is_empty() => absorb(draft, at, &implied),
        Some(other) if !sides[&other].own_key.is_empty() => {}
        // With `@connection`, the side that holds the reference implies its name.
        Some(_) if side.directive == "connection" && side.far_key.is_empty() => {}
        Some(other) => absorb(draft, other, key),
        None => {
            let stem = key[0].strip_suffix("ID").or(key[0].strip_suffix("Id")).filter(|stem| !stem.is_empty());
            let name = draft.types[target].free_name(stem.filter(|_| !side.far_key.is_empty()).unwrap_or(&singular));
            let other = (target, draft.types[target].add(&name, &owner));
            draft.link(at, other);
            absorb(draft, other, key);
        }
    }
}

/// Lets the reference `at` take the place of the field that holds its key, in indexes and in imported files too.
fn absorb(draft: &mut Draft<'_>, at: FieldAt, key: &[String]) {
    let owner = &draft.types[at.0];
    let holder = owner.find(&key[0]);
    let is_taken = owner.fields.iter().any(|field| field.column.as_ref() == Some(&key[0]));
    let is_plain = holder.is_none_or(|holder| draft.find(&owner.fields[holder].of).is_none());
    let owner = &mut draft.types[at.0];
    if key.len() > 1 || is_taken || !is_plain || owner.indexes[0].fields == key {
        let text = format!("Amplify derived this relation from {}. Here it must be connected.", key.join(", "));
        owner.fields[at.1].head.notes.task(&text);
        owner.fields[at.1].required = false;
        return;
    }
    let name = owner.fields[at.1].head.name.clone();
    for indexed in owner.indexes.iter_mut().flat_map(|index| &mut index.fields).filter(|it| **it == key[0]) {
        indexed.clone_from(&name);
    }
    owner.fields[at.1].column = Some(key[0].clone());
    let Some(holder) = holder else { return };
    owner.fields[holder].is_left_out = true;
    let required = owner.fields[holder].required;
    let head = &mut owner.fields[holder].head;
    let (notes, theirs, ours) =
        (std::mem::take(&mut head.notes), std::mem::take(&mut head.theirs), std::mem::take(&mut head.ours));
    let field = &mut owner.fields[at.1];
    field.required = required;
    field.head.notes.append(notes);
    field.head.theirs.extend(theirs);
    field.head.ours.extend(ours);
}
