//! The messages of the snapshot transfer protocol: docs/internals/wire.md.
//!
//! The first byte is the protocol version. An unknown version or trailing bytes yield `Unknown`.

use crate::encoding;
use crate::raft::SnapshotMeta;
use serde::{Deserialize, Serialize};

const VERSION: u8 = 1;
/// The second byte of a response: a raw chunk follows, or a status in postcard.
const CHUNK: u8 = 1;
const STATUS: u8 = 2;

/// A request from the fetching node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum TransferRequest {
    /// Begin or resume a transfer.
    Begin {
        /// The requesting node, which has one transfer at a time.
        node: u64,
        /// The snapshot must include this entry.
        at_least: u64,
        /// The id of an interrupted transfer, and its next chunk.
        resume: Option<(u64, u32)>,
    },
    /// Fetch a chunk, possibly again.
    Chunk { transfer_id: u64, number: u32 },
}

/// A response other than a chunk.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum TransferStatus {
    /// Request chunk `next`.
    Begun {
        transfer_id: u64,
        meta: SnapshotMeta,
        next: u32,
        /// The term in which the sender knew all of the snapshot to be committed.
        term: u64,
    },
    /// The transfer has expired or has no such chunk: start over.
    Gone,
    /// The sender is at its limit of transfers: retry.
    Busy,
    /// The sender has not applied the required entry: retry, or try another peer.
    Behind,
    /// The message could not be decoded: it is from another release.
    Unknown,
}

/// The sender's response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum TransferResponse {
    Status(TransferStatus),
    Chunk(Vec<u8>),
}

impl TransferRequest {
    pub fn encode(&self) -> Vec<u8> {
        encoding::append(vec![VERSION], self)
    }

    pub fn decode(bytes: &[u8]) -> Option<TransferRequest> {
        match bytes.split_first() {
            Some((&VERSION, body)) => decode_exact(body),
            _ => None,
        }
    }
}

impl TransferResponse {
    pub fn encode(self) -> Vec<u8> {
        match self {
            TransferResponse::Chunk(chunk) => {
                let mut bytes = Vec::with_capacity(2 + chunk.len());
                bytes.extend([VERSION, CHUNK]);
                bytes.extend(chunk);
                bytes
            }
            TransferResponse::Status(status) => encoding::append(vec![VERSION, STATUS], &status),
        }
    }

    /// An undecodable response becomes [`TransferStatus::Unknown`].
    pub fn decode(bytes: &[u8]) -> TransferResponse {
        match bytes {
            [VERSION, CHUNK, chunk @ ..] => TransferResponse::Chunk(chunk.to_vec()),
            [VERSION, STATUS, body @ ..] => {
                TransferResponse::Status(decode_exact(body).unwrap_or(TransferStatus::Unknown))
            }
            _ => TransferResponse::Status(TransferStatus::Unknown),
        }
    }
}

fn decode_exact<'a, T: Deserialize<'a>>(body: &'a [u8]) -> Option<T> {
    let (value, rest) = postcard::take_from_bytes(body).ok()?;
    rest.is_empty().then_some(value)
}

#[cfg(test)]
mod tests {
    use super::*;
    use vivarium_storage::Version;
    use vivarium_storage::engine::Position;

    #[test]
    fn request_and_response_encodings_are_stable() {
        let requests = [
            (TransferRequest::Begin { node: 3, at_least: 300, resume: None }, &[1, 0, 3, 0xac, 2, 0][..]),
            (TransferRequest::Begin { node: 3, at_least: 1, resume: Some((9, 4)) }, &[1, 0, 3, 1, 1, 9, 4]),
            (TransferRequest::Chunk { transfer_id: 9, number: 4 }, &[1, 1, 9, 4]),
        ];
        for (request, bytes) in requests {
            assert_eq!(request.encode(), bytes);
            assert_eq!(TransferRequest::decode(bytes), Some(request));
        }
        let position = Position { index: 7, term: 2, version: Version(5) };
        let meta = SnapshotMeta { position, configuration: vec![8, 1] };
        let answers = [
            (
                TransferResponse::Status(TransferStatus::Begun { transfer_id: 9, meta, next: 4, term: 3 }),
                &[1, 2, 0, 9, 7, 2, 5, 2, 8, 1, 4, 3][..],
            ),
            (TransferResponse::Status(TransferStatus::Gone), &[1, 2, 1]),
            (TransferResponse::Status(TransferStatus::Busy), &[1, 2, 2]),
            (TransferResponse::Status(TransferStatus::Behind), &[1, 2, 3]),
            (TransferResponse::Status(TransferStatus::Unknown), &[1, 2, 4]),
            (TransferResponse::Chunk(vec![6, 6]), &[1, 1, 6, 6]),
        ];
        for (answer, bytes) in answers {
            assert_eq!(answer.clone().encode(), bytes);
            assert_eq!(TransferResponse::decode(bytes), answer);
        }
    }

    #[test]
    fn malformed_messages_decode_as_unknown() {
        for bytes in [&[][..], &[2, 0], &[1], &[1, 9], &[1, 0, 3], &[1, 1, 9, 4, 0]] {
            assert_eq!(TransferRequest::decode(bytes), None, "{bytes:?}");
        }
        for bytes in [&[][..], &[2, 1, 6], &[1], &[1, 2], &[1, 2, 77], &[1, 2, 1, 0], &[1, 3]] {
            assert_eq!(TransferResponse::decode(bytes), TransferResponse::Status(TransferStatus::Unknown), "{bytes:?}");
        }
    }
}
