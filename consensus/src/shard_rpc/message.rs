//! The requests and responses about shards, and their encoding: docs/internals/wire.md, "Shards".

use super::hint::ReadHint;
use super::read::{ReadPage, ShardRead};
use super::replica_poll::ShardReport;
use crate::state_machine::{PreparedTransaction, PreparedWrites};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use vivarium_storage::Version;
use vivarium_storage::engine::{ChunkRequest, ExportCursor, ExportPage, ShardChunk, ShardRefusal, ShardSet};

/// The size of a read of about eight keys. The reads of a batch wait for the disk one after the other.
const FEW_KEYS_BYTES_MAX: usize = 256;
/// The positions of the reads in [`ShardRequest`], and of [`ShardRead::Get`], among their variants.
const READ: u8 = 1;
const HINTED_READ: u8 = 7;
const GET: u8 = 0;

/// A request about the receiver's shards. All are safe to retry.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum ShardRequest {
    /// Report, once this entry is applied or a second has passed.
    Report { index: u64 },
    /// Read these shards as of a version.
    Read { shards: ShardSet, at: Version, read: ShardRead },
    /// The next chunk of a copy.
    Chunk(ChunkRequest),
    /// Store this part durably: the vote of a two-phase commit.
    Prepare(PreparedWrites),
    /// Return the stored part of a transaction for these shards.
    Part { prepared: PreparedTransaction, shards: ShardSet },
    /// A page of the shards that [`ShardRead::Pin`] has pinned.
    Page { pin: u64, cursor: ExportCursor },
    /// Release a pin.
    Unpin(u64),
    /// As `Read`, with a hint.
    HintedRead { shards: ShardSet, at: Version, read: ShardRead, hint: ReadHint },
    /// As `Read`, without the records that were erased after `at` and up to `erased`. From feature level 6.
    ErasingRead { shards: ShardSet, at: Version, read: ShardRead, hint: Option<ReadHint>, erased: Version },
}

/// The response to a [`ShardRequest`].
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum ShardResponse {
    Done,
    Refused(ShardRefusal),
    /// The version is older than the history that the receiver keeps.
    Gone {
        oldest: Version,
    },
    Report(ShardReport),
    Answer(ReadPage),
    Chunk(ShardChunk),
    Part(PreparedWrites),
    Page(ExportPage),
    /// The receiver may have dropped rows of an erasure that the reader does not know.
    Erased {
        last: Version,
    },
}

impl ShardRequest {
    pub fn encode(&self) -> Vec<u8> {
        encode(self)
    }

    pub fn decode(bytes: &[u8]) -> Option<ShardRequest> {
        decode(bytes)
    }

    /// True if an encoded request is a short read by key.
    pub fn reads_few_keys(bytes: &[u8]) -> bool {
        let head = postcard::from_bytes::<(u8, ShardSet, Version, u8)>(bytes);
        bytes.len() <= FEW_KEYS_BYTES_MAX && matches!(head, Ok((READ | HINTED_READ, _, _, GET)))
    }

    /// True for the requests whose responses count against the bandwidth of snapshots.
    pub fn is_bulk(&self) -> bool {
        matches!(self, ShardRequest::Chunk(_) | ShardRequest::Page { .. })
    }
}

impl ShardResponse {
    pub fn encode(&self) -> Vec<u8> {
        encode(self)
    }

    pub fn decode(bytes: &[u8]) -> Option<ShardResponse> {
        decode(bytes)
    }
}

fn encode(message: &impl Serialize) -> Vec<u8> {
    postcard::to_vec(message).expect("bytes in memory can always be encoded")
}

fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Option<T> {
    let (message, rest) = postcard::take_from_bytes(bytes).ok()?;
    rest.is_empty().then_some(message)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state_machine::PreparedValue;
    use proptest::prelude::*;
    use vivarium_storage::{CollectionId, DatabaseId, FieldId, Space};

    #[test]
    fn the_encodings_are_stable() {
        let (shards, prepared) = (ShardSet(6), PreparedTransaction { id: 300, expires: Version(9) });
        let read = ShardRead::Get { space: Space::Document, keys: vec![(1, [7, 8].into())] };
        let part = PreparedWrites {
            prepared,
            shards,
            values: vec![PreparedValue { nth: 3, shard: 2, value: [5][..].into() }],
        };
        let hinted = |hint| ShardRequest::HintedRead { shards, at: Version(4), read: read.clone(), hint };
        let documents = hinted(ReadHint::Documents { of: (DatabaseId(1), CollectionId(2)), shards });
        assert!(ShardRequest::reads_few_keys(&documents.encode()));
        let requests = [
            (ShardRequest::Report { index: 5 }, &[0, 5][..]),
            (documents, &[7, 6, 4, 0, 1, 1, 1, 2, 7, 8, 0, 1, 2, 6]),
            (hinted(ReadHint::Fields(vec![FieldId(3)])), &[7, 6, 4, 0, 1, 1, 1, 2, 7, 8, 1, 1, 3]),
            (
                ShardRequest::ErasingRead {
                    shards,
                    at: Version(4),
                    read: read.clone(),
                    hint: None,
                    erased: Version(9),
                },
                &[8, 6, 4, 0, 1, 1, 1, 2, 7, 8, 0, 9],
            ),
            (ShardRequest::Read { shards, at: Version(4), read }, &[1, 6, 4, 0, 1, 1, 1, 2, 7, 8]),
            (ShardRequest::Prepare(part), &[3, 0xAC, 2, 9, 6, 1, 3, 2, 1, 5]),
            (ShardRequest::Part { prepared, shards }, &[4, 0xAC, 2, 9, 6]),
            (ShardRequest::Unpin(2), &[6, 2]),
        ];
        for (request, bytes) in requests {
            assert_eq!(request.encode(), bytes);
            assert_eq!(ShardRequest::decode(bytes).unwrap().encode(), bytes);
        }
        assert_eq!(ShardResponse::Refused(ShardRefusal::NotHeld(shards)).encode(), [1, 0, 6]);
        assert_eq!(ShardResponse::Gone { oldest: Version(3) }.encode(), [2, 3]);
    }

    proptest! {
        #[test]
        fn any_bytes_are_decoded_or_refused(kind in 0..9u8, bytes: Vec<u8>) {
            let bytes = [&[kind][..], &bytes].concat();
            let _ = (ShardRequest::decode(&bytes), ShardResponse::decode(&bytes));
        }
    }
}
