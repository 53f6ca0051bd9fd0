//! The hash table of a join. Its rows lie side by side and are linked once, when all are there, so that a table which
//! exceeds the processor's caches costs little more for each row than a small one.
//! Invariant: the rows of a key are found in the order of their insertion, whatever their hashes.

use std::hash::{DefaultHasher, Hash, Hasher};

use crate::Value;

/// The end of a chain.
const END: usize = usize::MAX;

#[derive(Default)]
pub(super) struct HashTable {
    key_width: usize,
    /// The length of a key and its values together.
    width: usize,
    /// The key and then the values, row after row.
    cells: Vec<Value>,
    links: Vec<Link>,
    /// The first row of each chain. Their number is a power of two, or 0 before [`HashTable::link`].
    heads: Vec<usize>,
    seed: i64,
}

struct Link {
    hash: u64,
    next: usize,
}

impl HashTable {
    /// A `seed` that the writers of the keys could not know keeps them from choosing keys that collide.
    pub fn new(key_width: usize, values_width: usize, seed: i64) -> Self {
        let width = key_width + values_width;
        Self { key_width, width, cells: Vec::new(), links: Vec::new(), heads: Vec::new(), seed }
    }

    pub fn count(&self) -> usize {
        self.links.len()
    }

    /// Adds a row, and returns its key and values. It is not found before [`HashTable::link`].
    pub fn push(&mut self, key: &[Value], values: impl Iterator<Item = Value>) -> &[Value] {
        let start = self.cells.len();
        self.links.push(Link { hash: self.hash(key), next: END });
        self.cells.extend_from_slice(key);
        self.cells.extend(values);
        &self.cells[start..]
    }

    pub fn link(&mut self) {
        self.heads = vec![END; self.links.len().next_power_of_two()];
        let mask = self.heads.len() - 1;
        for (at, link) in self.links.iter_mut().enumerate().rev() {
            link.next = std::mem::replace(&mut self.heads[link.hash as usize & mask], at);
        }
    }

    /// Returns the first row with this key. A key with a null equals none.
    pub fn first(&self, key: &[Value]) -> Option<usize> {
        if self.heads.is_empty() || key.iter().any(Value::is_null) {
            return None;
        }
        let hash = self.hash(key);
        self.find(self.heads[hash as usize & (self.heads.len() - 1)], hash, key)
    }

    /// Returns the next row with the same key as this one.
    pub fn after(&self, at: usize) -> Option<usize> {
        self.find(self.links[at].next, self.links[at].hash, self.key(at))
    }

    pub fn values(&self, at: usize) -> &[Value] {
        &self.cells[at * self.width..][self.key_width..self.width]
    }

    fn hash(&self, key: &[Value]) -> u64 {
        let mut hasher = DefaultHasher::new();
        hasher.write_i64(self.seed);
        Value::hash_slice(key, &mut hasher);
        hasher.finish()
    }

    fn key(&self, at: usize) -> &[Value] {
        &self.cells[at * self.width..][..self.key_width]
    }

    fn find(&self, mut at: usize, hash: u64, key: &[Value]) -> Option<usize> {
        while let Some(link) = self.links.get(at) {
            if link.hash == hash && self.key(at) == key {
                return Some(at);
            }
            at = link.next;
        }
        None
    }
}
