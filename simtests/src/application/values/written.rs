//! The values that each field is known to have had, from the arguments of mutations and from answers.
//!
//! The oldest three of a field are hot: most lookups take one of them, so that flows meet.

use super::place::Place;
use crate::rng::Rng;
use serde_json::Value as Json;
use std::collections::{BTreeMap, BTreeSet};

const HOT: usize = 3;
/// The most values that are kept for a field. Each is compared with every new one.
const VALUES_MAX: usize = 200;

#[derive(Clone, Debug, Default)]
pub(super) struct Written(BTreeMap<(String, String), Vec<Entry>>);

#[derive(Clone, Debug)]
struct Entry {
    value: Json,
    /// The users who have written or read it. Rules are likely to let them find it.
    users: BTreeSet<String>,
}

impl Written {
    pub(super) fn add(&mut self, place: &Place, value: &Json, user: Option<&str>) {
        let entries = self.entries(place);
        let at = entries.iter().position(|entry| entry.value == *value).unwrap_or_else(|| {
            if entries.len() == VALUES_MAX {
                entries.remove(HOT);
            }
            entries.push(Entry { value: value.clone(), users: BTreeSet::new() });
            entries.len() - 1
        });
        entries[at].users.extend(user.map(str::to_owned));
    }

    pub(super) fn remove(&mut self, place: &Place, value: &Json) {
        self.entries(place).retain(|entry| entry.value != *value);
    }

    /// Notes that a caller under rules did not find a value. Rules hide most values, but one that this user has met
    /// is probably deleted, and becomes the least hot.
    pub(super) fn miss(&mut self, place: &Place, value: &Json, user: Option<&str>) {
        let entries = self.entries(place);
        if let Some(at) = entries.iter().position(|entry| entry.value == *value)
            && user.is_none_or(|user| entries[at].users.remove(user))
        {
            entries[at..].rotate_left(1);
        }
    }

    /// Goes round the values in the order in which they were written.
    pub(super) fn nth(&mut self, place: &Place, turn: usize) -> Option<Json> {
        let entries = self.entries(place);
        Some(entries[turn.checked_rem(entries.len())?].value.clone())
    }

    pub(super) fn contains(&mut self, place: &Place, value: &Json) -> bool {
        self.entries(place).iter().any(|entry| entry.value == *value)
    }

    /// Mostly a hot value. Half of the time, a user chooses among those that it has met.
    pub(super) fn pick(&mut self, place: &Place, user: Option<&str>, rng: &mut Rng) -> Option<Json> {
        let mut entries: Vec<&Entry> = self.entries(place).iter().collect();
        let is_met = |entry: &&Entry| user.is_some_and(|user| entry.users.contains(user));
        if rng.chance(1, 2) && entries.iter().any(is_met) {
            entries.retain(is_met);
        }
        if rng.chance(3, 4) {
            entries.truncate(HOT);
        }
        (!entries.is_empty()).then(|| rng.pick(&entries).value.clone())
    }

    fn entries(&mut self, place: &Place) -> &mut Vec<Entry> {
        self.0.entry((place.owner.clone(), place.field.clone())).or_default()
    }
}
