//! Amplify: a type with `@model` is a collection, with the fields that Amplify adds by itself.

use super::draft::{Draft, Index, Kind, Type, argument};
use super::{Product, amplify_relation, amplify_rule};

pub(super) fn apply(draft: &mut Draft<'_>) {
    for each in draft.types.iter_mut().filter(|each| each.kind == Kind::Embedded) {
        let Some(model) = each.head.take("model", &[]).pop() else { continue };
        each.kind = Kind::Collection;
        keys(each);
        if model.specified_argument_by_name("timestamps").is_none() {
            timestamps(each);
        }
        for owner in amplify_rule::owner_fields(each) {
            if each.find(&owner).is_none() {
                each.add(&owner, "String");
            }
        }
        defaults(each);
    }
    amplify_relation::apply(draft);
    draft.types.iter_mut().filter(|each| each.is_collection()).for_each(search);
}

/// `@searchable` finds the words of every text.
fn search(each: &mut Type) {
    if each.head.take("searchable", &["queries"]).is_empty() {
        return;
    }
    let owners = amplify_rule::owner_fields(each);
    let texts = each.fields.iter_mut().filter(|it| it.of == "String" && !it.is_source_id && !it.is_left_out);
    texts.filter(|it| !owners.contains(&it.head.name)).for_each(|it| it.head.ours.push("@search".to_owned()));
    each.head.notes.say("In place of @searchable, texts have @search, and every list has filters and groups.");
}

/// The primary key becomes the first index.
fn keys(each: &mut Type) {
    for key in each.head.take("key", &["name", "fields", "queryField"]) {
        let name = argument(&key, "name").pop();
        each.indexes.push(Index { unique: name.is_none(), name, fields: argument(&key, "fields") });
    }
    for field in &mut each.fields {
        let primary = field.head.take("primaryKey", &["sortKeyFields"]);
        for key in primary.into_iter().chain(field.head.take("index", &["name", "sortKeyFields", "queryField"])) {
            let fields = [vec![field.head.name.clone()], argument(&key, "sortKeyFields")].concat();
            each.indexes.push(Index { name: argument(&key, "name").pop(), fields, unique: key.name == "primaryKey" });
        }
    }
    if !each.indexes.iter().any(|index| index.unique) {
        each.add_unique("id");
    }
    each.indexes.sort_by_key(|index| !index.unique);
    each.primary_key = each.indexes[0].fields.clone();
    if each.primary_key.iter().any(|name| name == "id") {
        let at = each.find("id").unwrap_or_else(|| each.add("id", "ID"));
        each.keep_ids(at, Product::Amplify);
    }
}

fn timestamps(each: &mut Type) {
    for (name, directive) in [("createdAt", "@default(now: true)"), ("updatedAt", "@updatedAt")] {
        let at = each.find(name).unwrap_or_else(|| {
            let at = each.add(name, "AWSDateTime");
            each.fields[at].required = true;
            at
        });
        let field = &mut each.fields[at];
        if field.of == "AWSDateTime" {
            field.head.ours.push(directive.to_owned());
        } else {
            field.head.notes.task(&format!("nothing fills {name}. Make it a DateTime with {directive}."));
        }
    }
}

fn defaults(each: &mut Type) {
    for field in each.fields.iter_mut().filter(|field| field.of != "AWSJSON") {
        if let Some(text) = field.head.get("default").and_then(|it| argument(it, "value").pop()) {
            field.head.take("default", &["value"]);
            field.default_to(&text);
        }
    }
}
