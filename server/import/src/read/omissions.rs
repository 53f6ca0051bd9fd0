//! What the reader leaves out of a file by itself, counted for the summary.

use serde_json::{Map, Value};
use vivarium_catalog::counted;

/// Names that are counted one by one. The others share [`OTHERS`].
const NAMES_MAX: usize = 20;
const OTHERS: &str = "others";

/// The members and the records that were left out.
#[derive(Clone, Debug, Default)]
pub struct Omissions {
    /// Each name with the number of its values, in the order of the file.
    members: Vec<(String, u64)>,
    /// Records that their database had deleted.
    pub deleted: u64,
}

impl Omissions {
    /// Counts values of a member or a column.
    pub fn add(&mut self, name: &str, count: u64) {
        let is_new = self.members.iter().all(|(known, _)| known != name);
        let name = if is_new && self.members.len() >= NAMES_MAX { OTHERS } else { name };
        match self.members.iter_mut().find(|(known, _)| known == name) {
            Some((_, total)) => *total += count,
            None if count > 0 => self.members.push((name.to_owned(), count)),
            None => {}
        }
    }

    /// Removes a member, if the record has it.
    pub fn remove(&mut self, record: &mut Map<String, Value>, name: &str) {
        if record.shift_remove(name).is_some() {
            self.add(name, 1);
        }
    }

    /// What was left out, without the numbers.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.members.iter().map(|(name, _)| name.as_str()).chain((self.deleted > 0).then_some("deleted items"))
    }

    /// The phrases for a summary.
    pub fn phrases(&self) -> Vec<String> {
        let members = Vec::from_iter(self.members.iter().map(|(name, count)| format!("{name} ({count})")));
        let members = (!members.is_empty()).then(|| format!("left out: {}", members.join(", ")));
        let deleted = (self.deleted > 0).then(|| format!("{} left out", counted(self.deleted, "deleted item")));
        deleted.into_iter().chain(members).collect()
    }
}
