//! The number of a shard, and sets of shards.

use serde::{Deserialize, Serialize};
use std::fmt;
use std::ops::{BitAnd, BitOr, Sub};

/// One of the [`Shard::COUNT`] parts of the data.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Shard(u8);

/// A set of shards: bit `n` stands for shard `n`.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ShardSet(pub u64);

impl Shard {
    /// How many shards there are.
    pub const COUNT: usize = 64;

    /// The shard with this number, if there is one.
    pub fn new(number: u8) -> Option<Shard> {
        (usize::from(number) < Shard::COUNT).then_some(Shard(number))
    }

    /// The shard of a home: its highest six bits, so that a larger shard count would only split existing shards.
    pub(super) fn of_home(home: u16) -> Shard {
        Shard((home >> 10) as u8)
    }

    /// Its number, from 0.
    pub fn number(self) -> u8 {
        self.0
    }
}

impl ShardSet {
    /// No shard.
    pub const EMPTY: ShardSet = ShardSet(0);
    /// Every shard.
    pub const ALL: ShardSet = ShardSet(u64::MAX);

    /// True if it has `shard`.
    pub fn contains(self, shard: Shard) -> bool {
        self.0 >> shard.0 & 1 == 1
    }

    /// True if it has no shard.
    pub fn is_empty(self) -> bool {
        self.0 == 0
    }

    /// How many shards it has.
    pub fn len(self) -> usize {
        self.0.count_ones() as usize
    }

    /// Its shards, ascending.
    pub fn iter(self) -> impl Iterator<Item = Shard> {
        (0..Shard::COUNT as u8).map(Shard).filter(move |shard| self.contains(*shard))
    }
}

impl From<Shard> for ShardSet {
    fn from(shard: Shard) -> ShardSet {
        ShardSet(1 << shard.0)
    }
}

impl FromIterator<Shard> for ShardSet {
    fn from_iter<I: IntoIterator<Item = Shard>>(shards: I) -> ShardSet {
        shards.into_iter().fold(ShardSet::EMPTY, |set, shard| set | shard.into())
    }
}

impl BitOr for ShardSet {
    type Output = ShardSet;
    fn bitor(self, other: ShardSet) -> ShardSet {
        ShardSet(self.0 | other.0)
    }
}

impl BitAnd for ShardSet {
    type Output = ShardSet;
    fn bitand(self, other: ShardSet) -> ShardSet {
        ShardSet(self.0 & other.0)
    }
}

impl Sub for ShardSet {
    type Output = ShardSet;
    fn sub(self, other: ShardSet) -> ShardSet {
        ShardSet(self.0 & !other.0)
    }
}

/// Formats as "shard 3" or "shards 0-15, 20".
impl fmt::Display for ShardSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let numbers: Vec<u8> = self.iter().map(Shard::number).collect();
        let run = |run: &[u8]| match run {
            [first, .., last] => format!("{first}-{last}"),
            _ => run[0].to_string(),
        };
        let runs: Vec<String> = numbers.chunk_by(|one, next| one + 1 == *next).map(run).collect();
        match numbers.len() {
            0 => f.write_str("no shard"),
            1 => write!(f, "shard {}", runs[0]),
            _ => write!(f, "shards {}", runs.join(", ")),
        }
    }
}

impl fmt::Debug for ShardSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.iter().map(Shard::number)).finish()
    }
}
