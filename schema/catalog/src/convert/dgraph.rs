//! Dgraph: every type is a collection, and two fields are one relation only if one of them says so.

use super::Product;
use super::draft::{Draft, Field, Index, Kind, Type, argument, member};

/// The metrics of `hnsw`, and ours.
const METRICS: [(&str, &str); 3] = [("euclid", "EUCLIDEAN"), ("cosine", "COSINE"), ("dotproduct", "DOT")];

pub(super) fn apply(draft: &mut Draft<'_>) {
    if draft.source.contains("Dgraph.Authorization") {
        draft.notes.task("the settings of Dgraph.Authorization were not copied. Configure the server for these JWTs.");
    }
    if draft.find("Point").is_none() {
        let fields = draft.types.iter_mut().flat_map(|each| &mut each.fields);
        fields.filter(|field| field.of == "Point").for_each(|field| field.of = "GeoPoint".to_owned());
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
        embedding(field);
        if search(field) || unique {
            each.indexes.push(Index { name: None, fields: vec![field.head.name.clone()], unique });
        }
        default(field);
    }
}

/// Dgraph's schema does not say how many dimensions a vector has.
fn embedding(field: &mut Field) {
    if field.of != "Float" || field.list.is_none() || field.head.take("embedding", &[]).is_empty() {
        return;
    }
    (field.of, field.list) = ("Vector".to_owned(), None);
    let by = field.head.take("search", &["by"]).iter().flat_map(|it| argument(it, "by")).collect::<String>();
    let metric = METRICS.iter().find(|(theirs, _)| by.contains(theirs)).map_or("EUCLIDEAN", |(_, ours)| ours);
    field.head.notes.task(&format!(
        "to sort by distance, add @vector(dimensions: N, metric: {metric}), with the length of the vectors as N."
    ));
}

/// Carries `@search` over, and returns whether the field needs an ordered index.
fn search(field: &mut Field) -> bool {
    let Some(directive) = field.head.take("search", &["by"]).pop() else { return false };
    let mut kinds = argument(&directive, "by");
    if kinds.is_empty() {
        kinds.push(match field.of.as_str() {
            "String" => "term".to_owned(),
            "GeoPoint" | "Polygon" | "MultiPolygon" => "geo".to_owned(),
            _ => "exact".to_owned(),
        });
    }
    let mut take =
        |names: &[&str]| kinds.extract_if(.., |kind| names.iter().any(|it| kind.starts_with(it))).count() > 0;
    match (take(&["fulltext"]), take(&["term", "ngram"])) {
        // Dgraph stems a text without a language as English.
        (true, _) => field.head.ours.push("@search(language: \"en\")".to_owned()),
        (false, true) => field.head.ours.push("@search".to_owned()),
        (false, false) => {}
    }
    if take(&["trigram", "regexp"]) {
        field.head.ours.push("@index(kind: TRIGRAM)".to_owned());
        field.head.notes.say("The trigrams serve contains and endsWith. regex works, and reads all records.");
    }
    match take(&["geo", "point", "polygon", "multiPolygon", "hnsw"]) {
        true if field.of == "GeoPoint" => field.head.ours.push("@index(kind: GEO)".to_owned()),
        true => field.head.notes.task("its @search was left out: only points and vectors are searched by distance."),
        false => {}
    }
    !kinds.is_empty()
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
