//! One record of a response with its version and id, for front ends that translate their requests to GraphQL.
//!
//! The version travels in the data, because a response that is replayed under an idempotency key has nothing else.

use crate::database::Response;
use crate::scalar;
use serde::de::{Deserializer, MapAccess, Visitor};
use serde_json::value::RawValue;
use vivarium_storage::Version;

/// The response key of [`VersionedRecord::SELECTION`]. Stored responses contain it.
const VERSION_KEY: &str = "_version";

/// A record that was selected with [`VersionedRecord::SELECTION`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VersionedRecord {
    /// The commit that last wrote it.
    pub version: Version,
    /// Its global id, if that was selected.
    pub id: Option<String>,
    /// Its other fields as a JSON object, byte for byte as the database wrote them.
    pub json: String,
}

impl VersionedRecord {
    /// What an operation selects in the record, before its other fields.
    pub const SELECTION: &str = "_version: _meta { version }";
}

impl Response {
    /// The record at a path of response keys below `data`. `None` if it is absent or null, or has no version.
    pub fn record(&self, path: &[&str]) -> Option<VersionedRecord> {
        record(std::str::from_utf8(&self.body).ok()?, path)
    }
}

fn record(body: &str, path: &[&str]) -> Option<VersionedRecord> {
    let record = path.iter().try_fold(member(body, "data")?, |object, key| member(object, key))?;
    let (mut version, mut id, mut fields) = (None, None, Vec::new());
    for (key, value) in members(record)? {
        match key {
            VERSION_KEY => {
                version = scalar::parse_version(serde_json::from_str(member(value, "version")?).ok()?);
                continue;
            }
            "id" => id = serde_json::from_str(value).ok(),
            _ => {}
        }
        fields.push(format!("\"{key}\":{value}"));
    }
    Some(VersionedRecord { version: version?, id, json: format!("{{{}}}", fields.join(",")) })
}

fn member<'a>(object: &'a str, key: &str) -> Option<&'a str> {
    members(object)?.into_iter().find_map(|(name, value)| (name == key).then_some(value))
}

/// The members of a JSON object in their order, with each value as text.
fn members(object: &str) -> Option<Vec<(&str, &str)>> {
    serde_json::Deserializer::from_str(object).deserialize_map(Members).ok()
}

struct Members;

impl<'a> Visitor<'a> for Members {
    type Value = Vec<(&'a str, &'a str)>;

    fn expecting(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.write_str("an object")
    }

    fn visit_map<A: MapAccess<'a>>(self, mut map: A) -> Result<Self::Value, A::Error> {
        let mut members = Vec::new();
        while let Some((key, value)) = map.next_entry::<&str, &RawValue>()? {
            members.push((key, value.get()));
        }
        Ok(members)
    }
}
