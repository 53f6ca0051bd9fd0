//! Fauna: a type is a collection unless it is `@embedded`, and fields that lead to each other are one relation.

use super::Product;
use super::draft::{Draft, Field, Index, Kind, Type, argument};
use crate::sdl::root_fields;

pub(super) fn apply(draft: &mut Draft<'_>) {
    draft.notes.task("Fauna's roles and functions are not in its GraphQL schema. Write the roles as @access rules.");
    for each in draft.types.iter_mut().filter(|each| each.kind == Kind::Embedded) {
        if each.head.take("embedded", &[]).is_empty() {
            collection(each);
        }
    }
    pair(draft);
    for at in draft.places() {
        let is_linked = |other: &Field| other.list.is_some() && draft.field(at).list.is_some();
        let is_many_to_many = draft.field(at).inverse.is_some_and(|other| at < other && is_linked(draft.field(other)));
        let name =
            draft.field_mut(at).head.take("relation", &["name"]).iter().flat_map(|it| argument(it, "name")).next();
        if is_many_to_many {
            draft.link_table(at, name.as_deref());
        }
    }
    queries(draft);
}

fn collection(each: &mut Type) {
    each.kind = Kind::Collection;
    each.table = each.head.take("collection", &["name"]).iter().flat_map(|it| argument(it, "name")).next();
    for field in each.fields.iter_mut().filter(|field| field.head.name == "_id" || field.head.name == "_ts") {
        field.is_left_out = true;
        field.head.notes.say(if field.head.name == "_id" { "_id is id." } else { "_ts is _meta { updatedAt }." });
    }
    // In an export, a document's id is in `id`, unless its data has a field of that name.
    let column = if each.find("id").is_some() { "@ref" } else { "id" };
    let key = each.add(column, "String");
    each.keep_ids(key, Product::Fauna);
    each.add_unique(column);
    for at in 0..each.fields.len() {
        if !each.fields[at].head.take("unique", &["index"]).is_empty() {
            let name = each.fields[at].head.name.clone();
            each.add_unique(&name);
        }
    }
}

fn pair(draft: &mut Draft<'_>) {
    let name = |field: &Field| field.head.get("relation").and_then(|it| argument(it, "name").pop());
    draft.pair(|draft, one, other| name(draft.field(one)).is_some_and(|own| Some(own) == name(draft.field(other))));
    // Without `@relation`, a list is an array of references, which nothing leads back to.
    let may_pair = |field: &Field| field.list.is_none() || field.head.get("relation").is_some();
    draft.pair(|draft, at, other_at| {
        let (one, other) = (draft.field(at), draft.field(other_at));
        // `previous` and `next` of one type are two references.
        let is_ambiguous = at.0 == other_at.0 && one.list.is_some() == other.list.is_some();
        may_pair(one) && may_pair(other) && name(other).is_none() && !is_ambiguous
    });
}

/// A query without a resolver finds the records whose fields equal its arguments, through an index.
fn queries(draft: &mut Draft<'_>) {
    for (root, field) in std::mem::take(&mut draft.roots) {
        let arguments = Vec::from_iter(field.arguments.iter().map(|argument| argument.name.to_string()));
        let target = draft.find(field.ty.inner_named_type()).filter(|at| {
            let target = &draft.types[*at];
            root == "Query" && target.is_collection() && arguments.iter().all(|name| target.find(name).is_some())
        });
        let Some(target) = target.filter(|_| field.directives.iter().all(|each| each.name == "index")) else {
            draft.roots.push((root, field));
            continue;
        };
        let target = &mut draft.types[target];
        let filter =
            if arguments.is_empty() { String::new() } else { format!(", filtered by {}", arguments.join(", ")) };
        let list = root_fields(&target.head.name).1;
        target.head.notes.say(&format!("The query {} is the list of {list}{filter}.", field.name));
        if !arguments.is_empty() {
            target.indexes.push(Index { name: None, fields: arguments, unique: false });
        }
    }
}
