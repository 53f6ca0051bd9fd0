//! Dgraph: every type is a collection, and two fields are one relation only if one of them says so.

use super::Product;
use super::draft::{Draft, Field, Index, Kind, Type, argument, member};

/// The kinds of `@search` that find words or parts of a text, or neighbours. An ordered index serves all others.
const UNORDERED: [&str; 8] = ["term", "fulltext", "trigram", "regexp", "ngram", "geo", "point", "hnsw"];

pub(super) fn apply(draft: &mut Draft<'_>) {
    if draft.source.contains("Dgraph.Authorization") {
        draft.notes.task("the settings of Dgraph.Authorization were not copied. Configure the server for these JWTs.");
    }
    for each in draft.types.iter_mut().filter(|each| each.kind == Kind::Embedded) {
        if each.head.get("remote").is_none() {
            collection(each);
        }
    }
    let inverse = |field: &Field| field.head.get("hasInverse").and_then(|it| argument(it, "field").pop());
    let predicate = |field: &Field| field.head.get("dgraph").and_then(|it| argument(it, "pred").pop());
    draft.pair(|draft, at, other_at| {
        let (one, other) = (draft.field(at), draft.field(other_at));
        let own =
            predicate(other).unwrap_or_else(|| format!("{}.{}", draft.types[other_at.0].head.name, other.head.name));
        inverse(one).is_some_and(|name| name == other.head.name) || predicate(one) == Some(format!("~{own}"))
    });
    for at in draft.places() {
        let field = draft.field_mut(at);
        if field.inverse.is_some() {
            field.head.take("hasInverse", &["field"]);
        }
        if field.inverse.is_some() || predicate(field).is_none_or(|name| !name.starts_with('~')) {
            field.head.take("dgraph", &["pred"]);
        }
    }
}

fn collection(each: &mut Type) {
    each.kind = Kind::Collection;
    each.head.take("withSubscription", &[]);
    each.head.take("dgraph", &["type"]);
    if let Some(at) = each.fields.iter().position(|field| field.of == "ID" && field.list.is_none()) {
        each.keep_ids(at, Product::Dgraph);
        let name = each.fields[at].head.name.clone();
        each.add_unique(&name);
    }
    for field in &mut each.fields {
        let unique = !field.head.take("id", &[]).is_empty();
        if search(field) || unique {
            each.indexes.push(Index { name: None, fields: vec![field.head.name.clone()], unique });
        }
        default(field);
    }
}

/// Returns whether the field needs an index.
fn search(field: &mut Field) -> bool {
    let Some(directive) = field.head.take("search", &["by"]).pop() else { return false };
    let mut kinds = argument(&directive, "by");
    if kinds.is_empty() {
        kinds.push(match field.of.as_str() {
            "String" => "term".to_owned(),
            "Point" | "Polygon" | "MultiPolygon" => "geo".to_owned(),
            _ => "exact".to_owned(),
        });
    }
    let (unordered, ordered): (Vec<_>, Vec<_>) =
        kinds.into_iter().partition(|kind| UNORDERED.iter().any(|name| kind.starts_with(name)));
    if !unordered.is_empty() {
        let instead = if field.of == "String" { " contains and regex work without one." } else { "" };
        field.head.notes.task(&format!("there is no index for @search by {}.{instead}", unordered.join(", ")));
    }
    !ordered.is_empty()
}

fn default(field: &mut Field) {
    let Some(directive) = field.head.get("default").cloned() else { return };
    let value = |name: &str| member(directive.specified_argument_by_name(name)?, "value")?.as_str();
    match (value("add"), value("update")) {
        (Some("$now"), Some("$now")) => field.head.ours.push("@updatedAt".to_owned()),
        (Some("$now"), None) => field.head.ours.push("@default(now: true)".to_owned()),
        (Some(text), None) => field.default_to(text),
        _ => return,
    }
    field.head.take("default", &["add", "update"]);
}
