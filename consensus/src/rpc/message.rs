//! RPC requests and responses, and their encoding: docs/internals/wire.md.
//!
//! A request carries a timeout rather than a deadline, because clocks differ.

use crate::conflict_check::{AccessMode, ContendedRange, Granted, LockClaim, LockRequest, ReadSet};
use crate::disk_health::DiskState;
use crate::encoding;
use crate::progress::{RETRY_WHILE_REOPENING, RETRY_WITHOUT_LEADER};
use crate::raft_loop::LogEnd;
use crate::shard_rpc::ShardRequest;
use crate::state_machine::{EncodedCommit, FeatureLevel};
use crate::transport::Lane;
use crate::{Error, LockFailure, Result};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::time::Duration;
use vivarium_storage::cipher::Fingerprint;
use vivarium_storage::{Key, Space, Version};

const FORMAT: u8 = 1;
/// A larger commit gains nothing from a batch, and decoding it would delay Raft's messages.
const BATCHED_COMMIT_BYTES_MAX: usize = 16 << 10;
/// The positions of variants in [`RequestKind`].
const QUEUED_COMMIT: u8 = 8;
const SHARDS: u8 = 12;
const CLAIMING_COMMIT: u8 = 19;

/// A request to a peer. A large payload follows the encoded header verbatim.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Request {
    /// Commit a transaction (leader only).
    Commit {
        snapshot: Version,
        read_set: ReadSet,
        encoded: EncodedCommit,
        /// The keys in `encoded`, extracted on decoding.
        written: Vec<(Space, Key)>,
        queue_position: QueuePosition,
        claim: Option<LockClaim>,
    },
    /// A request about row locks (leader only).
    Locks(LockRequest),
    /// Ensure that no future commit gets this version or a lower one (leader only).
    CloseVersion(Version),
    /// Assign a node id to the sender.
    Join { join_id: [u8; 16], address: String, level: FeatureLevel },
    /// Check that this node can be removed (leader only).
    Remove(u64),
    /// Transfer leadership to this voter, or to the most up-to-date one (leader only).
    Transfer(Option<u64>),
    /// A request of the snapshot transfer protocol.
    Snapshot(Vec<u8>),
    /// Record the sender's current address.
    Announce(String),
    /// Assign a new id in place of `node`, whose log is lost.
    Replace { node: u64, join_id: [u8; 16], address: String, level: FeatureLevel },
    /// Report the feature level of the receiver.
    FeatureLevel,
    /// Report the wall clock of the receiver.
    Clock,
    /// Report whether the receiver is new or a member, and which member has this address.
    Probe(String),
    /// A request about the receiver's shards.
    Shards(Vec<u8>),
    /// Record the state of the sender's disk.
    Disk(DiskState),
    /// Report the epoch, and whether this node was removed.
    Standing(u64),
    /// Report the end of the log and the time (leader only).
    LogEnd,
    /// Report how many members vote while the receiver leads.
    VotersMax,
    /// Report the fingerprints of the receiver's master keys.
    MasterKeys,
    /// Report the round trips to the peers that the receiver is connected to.
    RoundTrips,
    /// Report the state of the cluster's own backup, as the receiver knows it.
    BackupStatus,
}

/// The position of a forwarded commit in its sender's retry queues.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum QueuePosition {
    /// A first attempt: the leader reports a conflict immediately.
    NotQueued,
    /// At the front: the leader reports a conflict once the sender reaches the front of its queue too.
    Front,
}

/// The response to a [`Request`].
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Response {
    Done,
    Committed {
        version: u64,
        answer: Vec<u8>,
    },
    /// An assigned node id, the cluster's epoch and the peers' addresses.
    Assigned {
        node: u64,
        epoch: u64,
        peers: Vec<(u64, String)>,
    },
    Bytes(Vec<u8>),
    Failed(RpcError),
    /// The conflicting commit's version, and the contended range if known. Version 0 says that the range is a locked row.
    Conflict {
        version: u64,
        contended: Option<ContendedRange>,
        mode: AccessMode,
    },
    FeatureLevel(u8),
    /// Microseconds since 1970.
    Clock(u64),
    LogEnd(LogEnd),
    VotersMax(usize),
    MasterKeys(Vec<Fingerprint>),
    RoundTrips(BTreeMap<u64, Duration>),
    /// The rows that were granted, if that was asked for and the request waits no longer.
    Locks(Option<Granted>),
}

/// The wire form of an [`Error`].
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum RpcError {
    Conflict,
    Unavailable { millis: u64 },
    UnknownOutcome,
    DeadlineExceeded,
    TooLarge { bytes: u64, limit: u64 },
    VersionGone { version: u64, oldest: u64 },
    Refused(String),
    Broken(String),
    Lock(LockFailure),
}

#[derive(Serialize, Deserialize)]
struct RequestHeader {
    millis: u64,
    kind: RequestKind,
}

#[derive(Serialize, Deserialize)]
enum RequestKind {
    // Keeps the numbers of the others.
    Retired,
    CloseVersion(u64),
    Join { join_id: [u8; 16], address: String },
    Remove(u64),
    Transfer(Option<u64>),
    Snapshot,
    Announce(String),
    Replace { node: u64, join_id: [u8; 16], address: String },
    QueuedCommit { snapshot: u64, read_set: ReadSet, queue_position: QueuePosition },
    FeatureLevel,
    Clock,
    Probe(String),
    Shards,
    Disk(DiskState),
    Standing(u64),
    LogEnd,
    VotersMax,
    MasterKeys,
    RoundTrips,
    ClaimingCommit { snapshot: u64, read_set: ReadSet, queue_position: QueuePosition, claim: Option<LockClaim> },
    Locks(LockRequest),
    BackupStatus,
}

/// The bytes of a [`Request::Commit`].
pub(crate) fn encode_commit(
    snapshot: Version,
    read_set: &ReadSet,
    encoded: &EncodedCommit,
    queue_position: QueuePosition,
    wait: Duration,
) -> Vec<u8> {
    let (snapshot, read_set) = (snapshot.0, read_set.clone());
    encode(RequestKind::QueuedCommit { snapshot, read_set, queue_position }, encoded.bytes(), wait)
}

/// The bytes of a commit with a claim or with deletion marks.
pub(crate) fn encode_claiming_commit(
    snapshot: Version,
    read_set: &ReadSet,
    encoded: &EncodedCommit,
    (queue_position, claim): (QueuePosition, Option<LockClaim>),
    wait: Duration,
) -> Vec<u8> {
    let (snapshot, read_set) = (snapshot.0, read_set.clone());
    encode(RequestKind::ClaimingCommit { snapshot, read_set, queue_position, claim }, encoded.bytes(), wait)
}

fn encode(kind: RequestKind, tail: &[u8], wait: Duration) -> Vec<u8> {
    let head = RequestHeader { millis: u64::try_from(wait.as_millis()).unwrap_or(u64::MAX), kind };
    let mut bytes = encoding::append(vec![FORMAT], &head);
    bytes.extend_from_slice(tail);
    bytes
}

impl Request {
    /// Encodes it for the wire.
    pub fn encode(&self, wait: Duration) -> Vec<u8> {
        let (kind, tail): (RequestKind, &[u8]) = match self {
            Request::Commit { snapshot, read_set, encoded, queue_position, claim: claim @ Some(_), .. } => {
                return encode_claiming_commit(*snapshot, read_set, encoded, (*queue_position, *claim), wait);
            }
            Request::Locks(request) => (RequestKind::Locks(request.clone()), &[]),
            Request::Commit { snapshot, read_set, encoded, queue_position, .. } => {
                return encode_commit(*snapshot, read_set, encoded, *queue_position, wait);
            }
            Request::CloseVersion(version) => (RequestKind::CloseVersion(version.0), &[]),
            Request::Join { join_id, address, level } => {
                (RequestKind::Join { join_id: *join_id, address: address.clone() }, std::slice::from_ref(&level.0))
            }
            Request::FeatureLevel => (RequestKind::FeatureLevel, &[]),
            Request::Disk(state) => (RequestKind::Disk(*state), &[]),
            Request::LogEnd => (RequestKind::LogEnd, &[]),
            Request::BackupStatus => (RequestKind::BackupStatus, &[]),
            Request::VotersMax => (RequestKind::VotersMax, &[]),
            Request::MasterKeys => (RequestKind::MasterKeys, &[]),
            Request::RoundTrips => (RequestKind::RoundTrips, &[]),
            Request::Clock => (RequestKind::Clock, &[]),
            Request::Probe(address) => (RequestKind::Probe(address.clone()), &[]),
            Request::Standing(node) => (RequestKind::Standing(*node), &[]),
            Request::Remove(node) => (RequestKind::Remove(*node), &[]),
            Request::Transfer(to) => (RequestKind::Transfer(*to), &[]),
            Request::Snapshot(bytes) => (RequestKind::Snapshot, bytes),
            Request::Shards(bytes) => (RequestKind::Shards, bytes),
            Request::Announce(address) => (RequestKind::Announce(address.clone()), &[]),
            Request::Replace { node, join_id, address, level } => (
                RequestKind::Replace { node: *node, join_id: *join_id, address: address.clone() },
                std::slice::from_ref(&level.0),
            ),
        };
        encode(kind, tail, wait)
    }

    /// The lane of an encoded request, from its first bytes.
    pub fn lane(bytes: &[u8]) -> Lane {
        match postcard::take_from_bytes::<(u8, u64, u8)>(bytes) {
            Ok(((FORMAT, _, QUEUED_COMMIT | CLAIMING_COMMIT), _)) if bytes.len() <= BATCHED_COMMIT_BYTES_MAX => {
                Lane::Commits
            }
            Ok(((FORMAT, _, SHARDS), request)) if ShardRequest::reads_few_keys(request) => Lane::Reads,
            _ => Lane::Single,
        }
    }

    /// Decodes a request and its timeout.
    ///
    /// # Errors
    /// The bytes are malformed.
    pub fn decode(bytes: &[u8]) -> std::result::Result<(Request, Duration), String> {
        let rest = strip_format(bytes)?;
        let (head, tail): (RequestHeader, _) = postcard::take_from_bytes(rest).map_err(|error| error.to_string())?;
        let commit = |snapshot, read_set, queue_position, claim| {
            let (encoded, written) = EncodedCommit::parse(tail.to_vec())?;
            Ok::<_, String>(Request::Commit {
                snapshot: Version(snapshot),
                read_set,
                encoded,
                written,
                queue_position,
                claim,
            })
        };
        let level = || tail.first().copied().map(FeatureLevel).ok_or("a join without a feature level");
        let request = match head.kind {
            RequestKind::FeatureLevel => Request::FeatureLevel,
            RequestKind::Disk(state) => Request::Disk(state),
            RequestKind::LogEnd => Request::LogEnd,
            RequestKind::BackupStatus => Request::BackupStatus,
            RequestKind::VotersMax => Request::VotersMax,
            RequestKind::MasterKeys => Request::MasterKeys,
            RequestKind::RoundTrips => Request::RoundTrips,
            RequestKind::Clock => Request::Clock,
            RequestKind::Probe(address) => Request::Probe(address),
            RequestKind::Retired => return Err("a request that is no longer supported".to_owned()),
            RequestKind::QueuedCommit { snapshot, read_set, queue_position } => {
                commit(snapshot, read_set, queue_position, None)?
            }
            RequestKind::ClaimingCommit { snapshot, read_set, queue_position, claim } => {
                commit(snapshot, read_set, queue_position, claim)?
            }
            RequestKind::Locks(request) => Request::Locks(request),
            RequestKind::CloseVersion(version) => Request::CloseVersion(Version(version)),
            RequestKind::Join { join_id, address } => Request::Join { join_id, address, level: level()? },
            RequestKind::Standing(node) => Request::Standing(node),
            RequestKind::Remove(node) => Request::Remove(node),
            RequestKind::Transfer(to) => Request::Transfer(to),
            RequestKind::Snapshot => Request::Snapshot(tail.to_vec()),
            RequestKind::Shards => Request::Shards(tail.to_vec()),
            RequestKind::Announce(address) => Request::Announce(address),
            RequestKind::Replace { node, join_id, address } => {
                Request::Replace { node, join_id, address, level: level()? }
            }
        };
        Ok((request, Duration::from_millis(head.millis)))
    }
}

impl Response {
    /// Encodes it for the wire.
    pub fn encode(&self) -> Vec<u8> {
        encoding::append(vec![FORMAT], self)
    }

    /// Decodes the output of [`Response::encode`].
    ///
    /// # Errors
    /// The bytes are malformed.
    pub fn decode(bytes: &[u8]) -> std::result::Result<Response, String> {
        postcard::from_bytes(strip_format(bytes)?).map_err(|error| error.to_string())
    }

    /// Converts a `Failed` response into an error.
    ///
    /// # Errors
    /// The peer's error.
    pub fn into_result(self) -> Result<Response> {
        match self {
            Response::Failed(failure) => Err(failure.into()),
            response => Ok(response),
        }
    }
}

fn strip_format(bytes: &[u8]) -> std::result::Result<&[u8], String> {
    match bytes.split_first() {
        Some((&FORMAT, rest)) => Ok(rest),
        Some((format, _)) => Err(format!("format {format}, this release knows {FORMAT}")),
        None => Err("nothing".to_owned()),
    }
}

impl From<Error> for RpcError {
    fn from(error: Error) -> RpcError {
        match error {
            Error::Conflict => RpcError::Conflict,
            Error::Unavailable { retry_after } => {
                RpcError::Unavailable { millis: u64::try_from(retry_after.as_millis()).unwrap_or(u64::MAX) }
            }
            Error::Reopened => RpcError::from(Error::Unavailable { retry_after: RETRY_WHILE_REOPENING }),
            Error::UnknownOutcome => RpcError::UnknownOutcome,
            Error::DeadlineExceeded => RpcError::DeadlineExceeded,
            Error::TooLarge { bytes, limit } => RpcError::TooLarge { bytes: bytes as u64, limit: limit as u64 },
            Error::VersionGone { version, oldest } => RpcError::VersionGone { version: version.0, oldest: oldest.0 },
            Error::Refused(reason) => RpcError::Refused(reason),
            Error::Lock(failure) => RpcError::Lock(failure),
            Error::Stopped(reason) => RpcError::Broken(reason),
            error @ (Error::Listen { .. }
            | Error::Peer { .. }
            | Error::ShardsUnavailable(_)
            | Error::DiskFull { .. }
            | Error::KeyMissing(_)
            | Error::ReadsTooMuch { .. }
            | Error::HoldsTooMuch
            | Error::NotRetained { .. }
            | Error::VersionLost { .. }) => RpcError::Broken(error.to_string()),
            Error::Storage(error) => RpcError::Broken(error.to_string()),
        }
    }
}

impl From<RpcError> for Error {
    fn from(failure: RpcError) -> Error {
        let size = |bytes: u64| usize::try_from(bytes).unwrap_or(usize::MAX);
        match failure {
            RpcError::Conflict => Error::Conflict,
            RpcError::Unavailable { millis } => Error::Unavailable { retry_after: Duration::from_millis(millis) },
            RpcError::UnknownOutcome => Error::UnknownOutcome,
            RpcError::DeadlineExceeded => Error::DeadlineExceeded,
            RpcError::TooLarge { bytes, limit } => Error::TooLarge { bytes: size(bytes), limit: size(limit) },
            RpcError::VersionGone { version, oldest } => {
                Error::VersionGone { version: Version(version), oldest: Version(oldest) }
            }
            RpcError::Refused(reason) => Error::Refused(reason),
            RpcError::Lock(failure) => Error::Lock(failure),
            // The peer failed before accepting the request; a later failure is reported as an unknown outcome.
            RpcError::Broken(reason) => {
                tracing::warn!(reason, "a request failed on another node");
                Error::Unavailable { retry_after: RETRY_WITHOUT_LEADER }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::shard_rpc::ShardRead;
    use crate::state_machine::command::Write;
    use proptest::prelude::*;
    use vivarium_storage::KeyRange;
    use vivarium_storage::engine::ShardSet;

    #[test]
    fn a_commit_request_round_trips() {
        let mut read_set = ReadSet::default();
        let key: Key = [1, 2].into();
        read_set.key(Space::Document, &key);
        read_set.range(Space::Index, KeyRange { start: [3].into(), end: [4].into() });
        let claim = LockClaim { holder: crate::conflict_check::HolderId { node: 2, number: 3 }, tenure: None };
        let positions = [QueuePosition::NotQueued, QueuePosition::Front];
        for (queue_position, claim) in positions.map(|it| (it, None)).into_iter().chain([(positions[0], Some(claim))]) {
            let (read_set, encoded) = (read_set.clone(), encoded());
            let written = vec![(Space::Document, key.clone())];
            let sent = Request::Commit { snapshot: Version(7), read_set, encoded, written, queue_position, claim };
            let bytes = sent.encode(Duration::from_millis(9));
            let (received, wait) = Request::decode(&bytes).unwrap();
            assert_eq!(wait, Duration::from_millis(9));
            assert_eq!(received, sent);
            assert_eq!(Request::lane(&bytes), Lane::Commits);
        }
    }

    #[test]
    fn only_reads_of_a_few_keys_share_a_lane() {
        let lane = |read| {
            let request = ShardRequest::Read { shards: ShardSet::ALL, at: Version(1 << 50), read };
            Request::lane(&Request::Shards(request.encode()).encode(Duration::from_secs(30)))
        };
        let get = |count| ShardRead::Get { space: Space::Document, keys: vec![(0, [7; 24].into()); count] };
        assert_eq!([get(2), get(100), ShardRead::Pin { id: 0 }].map(lane), [Lane::Reads, Lane::Single, Lane::Single]);
    }

    fn encoded() -> EncodedCommit {
        EncodedCommit::commit(Version(7), &[Write { space: Space::Document, key: &[1, 2], value: Some(b"v") }], None)
    }

    #[test]
    fn request_and_response_encodings_are_stable() {
        let join = Request::Join { join_id: [9; 16], address: "h:1".into(), level: FeatureLevel(1) };
        let expected = [&[1, 0xE8, 7, 2][..], &[9; 16], &[3, b'h', b':', b'1'], &[1]].concat();
        assert_eq!(join.encode(Duration::from_secs(1)), expected);
        assert_eq!(Request::CloseVersion(Version(5)).encode(Duration::ZERO), [1, 0, 1, 5]);
        assert_eq!(Request::Remove(3).encode(Duration::ZERO), [1, 0, 3, 3]);
        assert_eq!(Request::Transfer(Some(2)).encode(Duration::ZERO), [1, 0, 4, 1, 2]);
        assert_eq!(Request::Snapshot(vec![8]).encode(Duration::ZERO), [1, 0, 5, 8]);
        assert_eq!(Request::Announce("h:1".into()).encode(Duration::ZERO), [1, 0, 6, 3, b'h', b':', b'1']);
        let replace = Request::Replace { node: 3, join_id: [9; 16], address: "h:1".into(), level: FeatureLevel(1) };
        let expected = [&[1, 0, 7, 3][..], &[9; 16], &[3, b'h', b':', b'1'], &[1]].concat();
        assert_eq!(replace.encode(Duration::ZERO), expected);
        assert_eq!(Request::FeatureLevel.encode(Duration::ZERO), [1, 0, 9]);
        assert_eq!(Response::FeatureLevel(1).encode(), [1, 6, 1]);
        assert_eq!(Request::Shards(vec![8]).encode(Duration::ZERO), [1, 0, 12, 8]);
        let disk = DiskState { is_log_stalled: true, is_store_stalled: false, space: crate::DiskSpace::Exhausted };
        assert_eq!(Request::Disk(disk).encode(Duration::ZERO), [1, 0, 13, 1, 0, 2]);
        assert_eq!(Request::Standing(3).encode(Duration::ZERO), [1, 0, 14, 3]);
        assert_eq!(Request::LogEnd.encode(Duration::ZERO), [1, 0, 15]);
        assert_eq!(Request::VotersMax.encode(Duration::ZERO), [1, 0, 16]);
        assert_eq!(Response::VotersMax(5).encode(), [1, 9, 5]);
        assert_eq!(Request::MasterKeys.encode(Duration::ZERO), [1, 0, 17]);
        assert_eq!(Response::MasterKeys(Vec::new()).encode(), [1, 10, 0]);
        assert_eq!(Request::RoundTrips.encode(Duration::ZERO), [1, 0, 18]);
        assert_eq!(Response::RoundTrips([(2, Duration::from_nanos(5))].into()).encode(), [1, 11, 1, 2, 0, 5]);
        assert_eq!(Response::LogEnd(LogEnd { index: 5, term: 2, micros: 300 }).encode(), [1, 8, 5, 2, 0xAC, 2]);
        let end = LockRequest::End(crate::conflict_check::HolderId { node: 2, number: 3 });
        assert_eq!(Request::Locks(end).encode(Duration::ZERO), [1, 0, 20, 4, 2, 3]);
        assert_eq!(Response::Locks(None).encode(), [1, 12, 0]);
        assert_eq!(Request::BackupStatus.encode(Duration::ZERO), [1, 0, 21]);
        assert_eq!(Response::Failed(RpcError::Lock(LockFailure::Lost)).encode(), [1, 4, 8, 1]);
        assert_eq!(Request::Clock.encode(Duration::ZERO), [1, 0, 10]);
        assert_eq!(Response::Clock(300).encode(), [1, 7, 0xAC, 2]);
        assert_eq!(Response::Done.encode(), [1, 0]);
        assert_eq!(Response::Committed { version: 300, answer: vec![1] }.encode(), [1, 1, 0xAC, 2, 1, 1]);
        assert_eq!(
            Response::Assigned { node: 2, epoch: 6, peers: vec![(1, "a".into())] }.encode(),
            [1, 2, 2, 6, 1, 1, 1, b'a']
        );
        assert_eq!(Response::Failed(RpcError::Conflict).encode(), [1, 4, 0]);
        let contended =
            ContendedRange { space: Space::Document, range: KeyRange { start: [7].into(), end: [7, 0].into() } };
        let conflict = Response::Conflict { version: 300, contended: Some(contended), mode: AccessMode::Writes };
        assert_eq!(conflict.encode(), [1, 5, 0xAC, 2, 1, 1, 1, 7, 2, 7, 0, 1]);
        let bytes = encode_commit(Version(5), &ReadSet::default(), &encoded(), QueuePosition::Front, Duration::ZERO);
        assert_eq!(bytes[..12], [1, 0, 8, 5, 0, 0, 0, 0, 0, 0, 0, 0]);
        assert_eq!((bytes[12], &bytes[13..]), (1, encoded().bytes()));
    }

    proptest! {
        #[test]
        fn any_bytes_are_decoded_or_refused(bytes: Vec<u8>) {
            let strip_format = [&[FORMAT][..], &bytes].concat();
            let _ = (Request::decode(&bytes), Request::decode(&strip_format), Response::decode(&strip_format));
        }
    }
}
