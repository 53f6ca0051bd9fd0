//! The relations that the lines of a file have taken from other records, as `connect` does. The summary names them.

use std::collections::{BTreeMap, BTreeSet};

/// The lines that are named for each reference. The count tells whether there are more.
const LINES_MAX: usize = 5;

/// By the reference that was cleared or pointed elsewhere.
#[derive(Default)]
pub struct Displacements(BTreeMap<String, Taken>);

#[derive(Default)]
struct Taken {
    count: u64,
    first_lines: BTreeSet<u64>,
}

impl Displacements {
    /// Counts one that a line has caused.
    pub fn add(&mut self, reference: String, line: u64) {
        let taken = self.0.entry(reference).or_default();
        taken.count += 1;
        taken.first_lines.insert(line);
        if taken.first_lines.len() > LINES_MAX {
            taken.first_lines.pop_last();
        }
    }

    /// Whether no other record has lost a relation.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// A phrase for the summary about each reference.
    pub fn phrases(&self) -> impl Iterator<Item = String> {
        self.0.iter().map(|(reference, Taken { count, first_lines })| {
            let noun = if first_lines.len() == 1 { "line" } else { "lines" };
            let lines = Vec::from_iter(first_lines.iter().map(u64::to_string)).join(", ");
            format!("earlier links of {reference} removed ({count}), first by {noun} {lines}")
        })
    }
}
