//! The reads that a replica runs on its shards for a transaction, here or on another node.
//!
//! The results for disjoint sets of shards combine into the full result. Each result is bounded, and includes the
//! remaining read.

use serde::{Deserialize, Serialize};
use vivarium_storage::engine::{Bytes, ChangePage, CommitChanges, Scan, Shard, ShardReader, ShardSet};
use vivarium_storage::runtime::buggify;
use vivarium_storage::{Cell, CollectionId, DatabaseId, Key, KeyRange, Result, Space, Version};

/// The size at which a result is cut off: a few milliseconds of work.
const ANSWER_BYTES: usize = 1 << 20;

/// One batch of reads. Keys and scans carry their index in the batch.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum ShardRead {
    Get {
        space: Space,
        keys: Vec<(usize, Key)>,
    },
    Scan {
        space: Space,
        scans: Vec<(usize, Scan)>,
        values: ScanValues,
    },
    Changes {
        collection: (DatabaseId, CollectionId),
        after: Version,
        limit: usize,
    },
    /// The changes of one document.
    Versions {
        key: Key,
        limit: usize,
    },
    /// Keep the shards readable for an export with this random id.
    Pin {
        id: u64,
    },
    /// The writes of the links in a range. Releases before level 5 do not answer it.
    Links {
        range: KeyRange,
        after: Version,
        limit: usize,
    },
}

/// How a scan returns values.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum ScanValues {
    Whole,
    /// Their lengths, as four big-endian bytes.
    Lengths,
}

impl ScanValues {
    pub(crate) fn apply(self, cell: &mut Cell) {
        if self == ScanValues::Lengths {
            cell.value = (cell.value.len() as u32).to_be_bytes()[..].into();
        }
    }
}

/// The rows that a replica has read, and the remaining read.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct ReadPage {
    pub found: ReadResult,
    pub rest: Option<ShardRead>,
}

/// The result of a [`ShardRead`].
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum ReadResult {
    Rows(Vec<Row>),
    Changes(ChangePage),
    Versions(Vec<CommitChanges>),
    Pin(u64),
    /// Index entries, and some of their documents.
    Entries {
        rows: Vec<Row>,
        documents: Vec<(Key, Cell)>,
    },
    /// The reader has not asked a replica for its rows after this one. The router adds it, and no node sends it.
    #[serde(skip)]
    Stop {
        nth: usize,
        key: Bytes,
    },
}

impl ReadResult {
    /// The index and the key of the row at which the reader has stopped a replica.
    pub fn stop(&self) -> Option<(usize, &Bytes)> {
        match self {
            ReadResult::Stop { nth, key } => Some((*nth, key)),
            _ => None,
        }
    }
}

/// A row that was found for the `nth` key or scan of a batch.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Row {
    pub nth: usize,
    /// Empty for [`ShardRead::Get`].
    pub key: Bytes,
    pub cell: Cell,
}

impl ShardRead {
    /// The shards that it may find rows in.
    pub fn shards(&self) -> ShardSet {
        match self {
            ShardRead::Get { space, keys } => keys.iter().filter_map(|(_, key)| Shard::of_key(*space, key)).collect(),
            ShardRead::Scan { space, scans, .. } => {
                scans.iter().fold(ShardSet::EMPTY, |all, (_, scan)| all | ShardSet::of_range(*space, &scan.range))
            }
            ShardRead::Versions { key, .. } => Shard::of_key(Space::Document, key).into_iter().collect(),
            ShardRead::Links { range, .. } => ShardSet::of_range(Space::Index, range),
            ShardRead::Changes { .. } | ShardRead::Pin { .. } => ShardSet::ALL,
        }
    }

    /// Restricts the read to the keys and scans that overlap `shards`.
    pub(super) fn only(&self, shards: ShardSet) -> ShardRead {
        match *self {
            ShardRead::Get { space, ref keys } => {
                let is_wanted =
                    |(_, key): &&(usize, Key)| Shard::of_key(space, key).is_some_and(|of| shards.contains(of));
                ShardRead::Get { space, keys: keys.iter().filter(is_wanted).cloned().collect() }
            }
            ShardRead::Scan { space, ref scans, values } => {
                let is_wanted =
                    |(_, scan): &&(usize, Scan)| !(ShardSet::of_range(space, &scan.range) & shards).is_empty();
                ShardRead::Scan { space, scans: scans.iter().filter(is_wanted).cloned().collect(), values }
            }
            ShardRead::Versions { ref key, .. } if (self.shards() & shards).is_empty() => {
                ShardRead::Versions { key: key.clone(), limit: 0 }
            }
            _ => self.clone(),
        }
    }

    /// True if it reads key-value pairs.
    pub(super) fn is_of_pairs(&self) -> bool {
        match self {
            ShardRead::Get { space, .. } | ShardRead::Scan { space, .. } => *space == Space::KeyValue,
            ShardRead::Changes { .. } | ShardRead::Versions { .. } | ShardRead::Links { .. } => false,
            ShardRead::Pin { .. } => true,
        }
    }

    /// Runs the result of [`ShardRead::only`].
    pub(super) fn run(self, reader: &ShardReader<'_>) -> Result<ReadPage> {
        let bytes_max = if buggify("buggify: a replica answers with a few rows") { 256 } else { ANSWER_BYTES };
        let whole = |found| ReadPage { found, rest: None };
        match self {
            ShardRead::Get { space, keys } => get(reader, space, keys, bytes_max),
            ShardRead::Scan { space, scans, values } => {
                let (mut rows, scans) = scan(reader, space, scans, bytes_max)?;
                rows.iter_mut().for_each(|row| values.apply(&mut row.cell));
                let rest = (!scans.is_empty()).then_some(ShardRead::Scan { space, scans, values });
                Ok(ReadPage { found: ReadResult::Rows(rows), rest })
            }
            ShardRead::Changes { collection, after, limit } => {
                Ok(whole(ReadResult::Changes(reader.changes(collection, after, limit)?)))
            }
            ShardRead::Links { range, after, limit } => {
                let (page, rest) = reader.link_changes(&range, after, limit)?;
                let rest = rest.map(|range| ShardRead::Links { range, after, limit });
                Ok(ReadPage { found: ReadResult::Changes(page), rest })
            }
            ShardRead::Versions { limit: 0, .. } => Ok(whole(ReadResult::Versions(Vec::new()))),
            ShardRead::Versions { key, limit } => Ok(whole(ReadResult::Versions(reader.versions(&key, limit)?))),
            ShardRead::Pin { .. } => unreachable!("only shards that the reader's snapshot lacks are pinned"),
        }
    }
}

fn get(reader: &ShardReader<'_>, space: Space, keys: Vec<(usize, Key)>, bytes_max: usize) -> Result<ReadPage> {
    let (mut keys, mut rows, mut bytes) = (keys.into_iter(), Vec::new(), 0);
    while bytes < bytes_max
        && let Some((nth, key)) = keys.next()
    {
        let cell = reader.get_many(space, std::slice::from_ref(&key))?.pop().flatten();
        bytes += key.len() + cell.as_ref().map_or(0, |cell| cell.value.len());
        rows.extend(cell.map(|cell| Row { nth, key: Bytes::default(), cell }));
    }
    let rest = (keys.len() > 0).then(|| ShardRead::Get { space, keys: keys.collect() });
    Ok(ReadPage { found: ReadResult::Rows(rows), rest })
}

type Scans = Vec<(usize, Scan)>;

/// The first rows, and the remaining scans.
fn scan(reader: &ShardReader<'_>, space: Space, scans: Scans, bytes_max: usize) -> Result<(Vec<Row>, Scans)> {
    let (mut scans, mut rows, mut rest, mut bytes) = (scans.into_iter(), Vec::new(), Vec::new(), 0);
    while bytes < bytes_max
        && let Some((nth, scan)) = scans.next()
    {
        let page = reader.scan(space, &scan, bytes_max - bytes)?;
        bytes += page.bytes_read;
        rows.extend(page.rows.into_iter().map(|(key, cell)| Row { nth, key, cell }));
        rest.extend(page.rest.map(|scan| (nth, scan)));
    }
    rest.extend(scans);
    Ok((rows, rest))
}
