//! Prepares rows for batches: assigns source keys and splits rows with many links.

use super::source::SourceIdentity;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use sha2::{Digest, Sha256};
use std::collections::HashMap;
use std::hash::{BuildHasherDefault, DefaultHasher};
use vivarium_import::read::Row;
use vivarium_schema::bulk::has_identity;
use vivarium_schema::catalog::Collection;
use vivarium_schema::{Catalog, hex};

/// Rows per batch: enough to amortize an fsync, few enough that a small file still has concurrent batches.
pub const BATCH_ROWS: usize = 500;
/// Bytes per batch, unless a single row is larger.
pub const BATCH_BYTES: usize = 1 << 20;
/// Links that are written together; a row with more is written in parts.
const LINKS_MAX: usize = 5_000;

/// A row ready to be sent.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct BatchRow {
    /// The index of its file.
    pub file: usize,
    /// The line that it begins on.
    pub line: u64,
    /// Its index among the rows of its file, invalid ones included.
    pub place: u64,
    /// Its source keys, if it has no id or unique key.
    pub source: Option<SourceKeys>,
    /// The record exists; some of its relations remain to be written.
    pub begun: bool,
    /// The part number within a split row, from 1; 0 for an unsplit row.
    pub part: u32,
    /// The record as JSON.
    pub record: String,
}

/// The keys that deduplicate a row across imports: see [`SourceIdentity`].
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct SourceKeys {
    /// The primary source key.
    pub source: String,
    /// The key that an earlier import by the other route (command line or upload) would have stored.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub seen_as: Option<String>,
    /// The key to store for a later import by the other route.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub kept_as: Option<String>,
}

/// Derives source keys from a row's file, its raw content and its occurrence number among equal rows.
///
/// Memory grows by about twenty bytes per line, and only for records without a key of their own.
pub struct SourceKeyBuilder<'c> {
    collection: &'c Collection,
    file: usize,
    /// The hashed identity of the file.
    known: SourceKeys,
    seen: HashMap<u64, u32, BuildHasherDefault<DefaultHasher>>,
}

impl<'c> SourceKeyBuilder<'c> {
    /// For the lines of one file.
    pub fn new(collection: &'c Collection, file: usize, identity: SourceIdentity) -> SourceKeyBuilder<'c> {
        let hash = |name: String| hex(&Sha256::digest(name)[..16]);
        let SourceIdentity { source, seen_as, kept_as } = identity;
        let known = SourceKeys { source: hash(source), seen_as: seen_as.map(hash), kept_as: kept_as.map(hash) };
        SourceKeyBuilder { collection, file, known, seen: HashMap::default() }
    }

    /// Serializes a row and assigns its source keys.
    pub fn sent(&mut self, row: Row, place: u64) -> BatchRow {
        let is_known = has_identity(self.collection, &row.record);
        let record = serde_json::to_string(&row.record).expect("a record is JSON");
        let source = (!is_known).then(|| {
            let short = u64::from_le_bytes(row.content[..8].try_into().expect("eight bytes of sixteen"));
            let nth = self.seen.entry(short).or_default();
            *nth += 1;
            let content = hex(&row.content);
            let line = |file: &String| format!("line {nth} {file}{content}");
            let SourceKeys { source, seen_as, kept_as } = &self.known;
            SourceKeys {
                source: line(source),
                seen_as: seen_as.as_ref().map(line),
                kept_as: kept_as.as_ref().map(line),
            }
        });
        BatchRow { file: self.file, line: row.line, place, source, begun: false, part: 0, record }
    }
}

/// Splits a row with many links: the record with the first links, then the remaining links.
pub fn parts(sent: BatchRow, catalog: &Catalog, collection: &Collection) -> Vec<BatchRow> {
    if sent.record.len() < BATCH_BYTES {
        return vec![sent];
    }
    let Ok(Value::Object(mut record)) = serde_json::from_str::<Value>(&sent.record) else { return vec![sent] };
    let mut rest: Vec<(String, Vec<Value>)> = Vec::new();
    for (name, value) in &mut record {
        let is_links = collection.field_named(name).is_some_and(|field| field.is_to_many());
        if let (true, Value::Array(links)) = (is_links, value)
            && links.len() > LINKS_MAX
        {
            rest.push((name.clone(), links.split_off(LINKS_MAX)));
        }
    }
    // Later parts carry only identifying fields; the others are already written.
    let names = |(name, _): &(&String, &Value)| {
        *name == "id" || collection.keys().any(|index| collection.key_parts(catalog, index).contains(name))
    };
    let key: Map<String, Value> =
        record.iter().filter(names).map(|(name, value)| (name.clone(), value.clone())).collect();
    let first = u32::from(!rest.is_empty());
    let mut parts = vec![BatchRow { record: Value::Object(record).to_string(), part: first, ..sent.clone() }];
    for (name, links) in rest {
        for links in links.chunks(LINKS_MAX) {
            let mut part = key.clone();
            part.insert(name.clone(), Value::Array(links.to_vec()));
            let number = parts.len() as u32 + 1;
            parts.push(BatchRow { record: Value::Object(part).to_string(), begun: true, part: number, ..sent.clone() });
        }
    }
    parts
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn row(record: Value) -> Row {
        let mut content = [0; 16];
        content[..8].copy_from_slice(&(record.to_string().len() as u64).to_le_bytes());
        let Value::Object(record) = record else { panic!("a record is an object") };
        Row { line: 1, record, content }
    }

    #[test]
    fn equal_lines_get_distinct_stable_source_keys() {
        let catalog = vivarium_schema::sdl::declare(
            "type Change @collection { id: ID! by: Int } type Tag @collection { id: ID! slug: String! @unique }",
            None,
        )
        .unwrap();
        let change = catalog.collection_named("Change").unwrap();
        let sources = |file: &str| {
            let mut identities = SourceKeyBuilder::new(change, 0, SourceIdentity::of(file));
            [1, 1, 22].map(|by| identities.sent(row(json!({ "by": by })), 0).source.unwrap().source)
        };
        let (first, other) = (sources("monday"), sources("tuesday"));
        assert_eq!(first, sources("monday"));
        assert!(first[0] != first[1] && first[1] != first[2] && first.iter().all(|source| !other.contains(source)));
        let mut identities = SourceKeyBuilder::new(catalog.collection_named("Tag").unwrap(), 0, SourceIdentity::of(""));
        assert!(identities.sent(row(json!({ "slug": "a" })), 0).source.is_none(), "its key names it");
    }

    #[test]
    fn a_row_with_many_links_is_sent_in_parts() {
        let catalog = vivarium_schema::sdl::declare(
            r#"type Tag @collection { id: ID! slug: String! @unique text: String posts: [Post!]! @relation(inverse: "tags") }
               type Post @collection { id: ID! tags: [Tag!]! @relation(inverse: "posts") }"#,
            None,
        )
        .unwrap();
        let tag = catalog.collection_named("Tag").unwrap();
        let links: Vec<Value> = (0..12_000).map(|n| json!(format!("{n:0100}"))).collect();
        let mut identities = SourceKeyBuilder::new(tag, 0, SourceIdentity::of(""));
        let sent = identities.sent(row(json!({ "slug": "a", "text": "t", "posts": links })), 0);
        let parts = parts(sent, &catalog, tag);
        let order: Vec<_> = parts.iter().map(|part| (part.part, part.begun)).collect();
        assert_eq!(order, [(1, false), (2, true), (3, true)]);
        let found = parts.iter().map(|part| serde_json::from_str::<Value>(&part.record).unwrap());
        let found: Vec<Value> = found.flat_map(|part| part["posts"].as_array().unwrap().clone()).collect();
        assert_eq!(found, links);
        assert!(parts[1].record.starts_with(r#"{"slug":"a","posts":["#));
    }
}
