//! `extensions.preview`: the effects of a mutation as JSON.
//!
//! Invariant: a changed record that the caller can see is either listed or counted in `omitted`. The token covers both.

use super::effects::{Effect, Effects, Facts, Provisional};
use crate::catalog::ChangeKind;
use crate::database::hash::Fingerprint;
use crate::view::Record;
use crate::write::violation::global;
use crate::{GlobalId, scalar};
use serde_json::{Map, Value, json};
use std::collections::{BTreeMap, BTreeSet};
use vivarium_storage::CollectionId;

/// A page of edited records, and as many that they take along.
const CHANGES_MAX: usize = 2_000;
/// No further change is listed once the list has this size.
const BYTES_MAX: usize = 4 << 20;

/// The runs of a preview.
pub(super) struct Preview<'p, 'c> {
    pub(super) effects: &'p Effects<'c>,
    /// Those of another run of the same mutation.
    pub(super) rehearsed: &'p Facts<'c>,
    /// Those of this run before its triggers; `None` if none can fire.
    pub(super) own: Option<&'p Facts<'c>>,
}

/// The values that a run gives to each field of a collection, in any record.
type Values<'c> = BTreeSet<(CollectionId, &'c str, Fingerprint)>;

impl<'c> Preview<'_, 'c> {
    pub(super) fn to_json(&self) -> String {
        let mut repeated = Values::new();
        for ((collection, _), facts) in self.rehearsed {
            repeated.extend(facts.iter().map(|(field, fact)| (*collection, *field, *fact)));
        }
        let (mut out, mut provisional) = (br#"{"changes":["#.to_vec(), Provisional::default());
        let mut omitted: BTreeMap<(&str, &str), usize> = BTreeMap::new();
        for (at, effect) in self.effects.records.iter().enumerate() {
            let fields = self.provisional_fields(effect, &repeated);
            provisional.0.extend(fields.iter().map(|field| Provisional::name(effect.collection, field)));
            if at < CHANGES_MAX && out.len() < BYTES_MAX {
                out.extend((at > 0).then_some(b','));
                self.write_change(effect, fields, &mut out);
            } else {
                *omitted.entry((effect.collection.name.as_str(), effect.kind.name())).or_default() += 1;
            }
        }
        let omitted =
            omitted.iter().map(|((name, kind), count)| json!({ "collection": name, "kind": kind, "count": count }));
        let jobs = self.effects.jobs.iter().map(|(kind, name)| json!({ "kind": kind, "name": name }));
        let rest = json!({
            "omitted": Value::from_iter(omitted),
            "jobs": Value::from_iter(jobs),
            "writesBuckets": self.effects.writes_buckets,
            "token": self.effects.token(&provisional),
        });
        out.extend(b"],");
        out.extend(rest.to_string().bytes().skip(1));
        String::from_utf8(out).expect("JSON is text")
    }

    /// The fields of a record to which the rehearsal gave other values. New records have other ids there.
    fn provisional_fields(&self, effect: &Effect<'c>, repeated: &Values<'c>) -> Vec<&'c str> {
        let collection = effect.collection.id;
        match self.rehearsed.get(&(collection, effect.id)) {
            Some(other) => {
                let all = BTreeSet::from_iter(effect.facts.keys().chain(other.keys()).copied());
                all.into_iter().filter(|field| effect.facts.get(field) != other.get(field)).collect()
            }
            None => {
                let is_new =
                    |(field, fact): &(&&'c str, &Fingerprint)| !repeated.contains(&(collection, **field, **fact));
                effect.facts.iter().filter(is_new).map(|(field, _)| *field).collect()
            }
        }
    }

    fn write_change(&self, effect: &Effect<'c>, mut provisional: Vec<&str>, out: &mut Vec<u8>) {
        let key = (effect.collection.id, effect.id);
        if effect.kind == ChangeKind::Created && !self.rehearsed.contains_key(&key) {
            provisional.insert(0, "id");
        }
        let is_changed = |name: &str| effect.before.is_some() && effect.facts.contains_key(name);
        let changed = effect.fields.iter().filter(|field| field.is_stored() && is_changed(&field.name));
        let links = effect.links.iter().map(|links| {
            let [added, removed] = [&links.added, &links.removed].map(|ids| {
                Vec::from_iter(ids.iter().map(|id| GlobalId { collection: links.target, document: *id }.to_string()))
            });
            (links.field.name.clone(), json!({ "added": added, "removed": removed }))
        });
        let head = json!({
            "collection": effect.collection.name,
            "id": global(effect.collection, effect.id),
            "kind": effect.kind.name(),
            "changedFields": Vec::from_iter(changed.map(|field| &field.name)),
            "links": Map::from_iter(links),
            "provisional": provisional,
            "byTrigger": self.own.is_some_and(|own| own.get(&key) != Some(&effect.facts)),
        });
        out.extend(head.to_string().bytes());
        out.pop();
        for (name, record) in [("before", &effect.before), ("after", &effect.after)] {
            out.extend(format!(",\"{name}\":").bytes());
            self.write_record(effect, record.as_ref(), out);
        }
        out.push(b'}');
    }

    fn write_record(&self, effect: &Effect<'_>, record: Option<&Record>, out: &mut Vec<u8>) {
        if record.is_none() {
            return out.extend(b"null");
        }
        out.extend(format!(r#"{{"id":"{}""#, global(effect.collection, effect.id)).bytes());
        for field in &effect.fields {
            out.push(b',');
            scalar::write_string(&field.name, out);
            out.push(b':');
            out.extend(Effect::value(self.effects.catalog, record, field));
        }
        out.push(b'}');
    }
}
