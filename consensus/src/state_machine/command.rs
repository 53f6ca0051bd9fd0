//! State machine commands and their encoding: docs/internals/format.md, "Commands".
//!
//! The version has a fixed offset, so the leader can fill it in without re-encoding the writes.

use super::idempotency::IdempotencyKey;
use super::prepared_writes::{Decision, PreparedTransaction};
use crate::conflict_check::deletion_mark;
use crate::encoding;
use serde::de::{self, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::fmt;
use vivarium_storage::{Key, Mutation, Space, Version};

/// The format byte of commands. It shares its values with the payload tags in `raft/entry.rs`.
const FORMAT: u8 = 1;
const COMMIT: u8 = 1;
const WATERMARK: u8 = 2;
const DECISION: u8 = 3;
/// The prefix of a decision's writes: `[id u128][expires u64]`.
const PREPARED_BYTES: usize = 24;
/// Format, kind, version.
const HEADER_BYTES: usize = 10;

/// A command for the state machine.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Command {
    /// Apply these writes unconditionally.
    Commit(Commit),
    /// A commit whose values were sent to the replicas beforehand.
    Decision(Decision),
    /// Allow history below a version to be garbage-collected.
    Watermark {
        /// The newest version before this entry.
        version: Version,
        /// The oldest version that stays readable.
        oldest: Version,
    },
}

/// The writes of one transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Commit {
    /// The commit version, assigned by the leader.
    pub version: Version,
    /// The version at which the transaction read.
    pub snapshot: Version,
    /// Its writes, each key at most once.
    pub mutations: Vec<Mutation>,
    /// The idempotency key, and the answer to store under it.
    pub idempotency: Option<(IdempotencyKey, Vec<u8>)>,
}

/// One write of a transaction, as it is encoded.
pub(crate) struct Write<'a> {
    pub space: Space,
    pub key: &'a [u8],
    pub value: Option<&'a [u8]>,
}

/// An encoded commit whose version the leader has yet to assign.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct EncodedCommit(Vec<u8>);

impl EncodedCommit {
    /// Encodes a commit.
    pub fn commit(
        snapshot: Version,
        writes: &[Write<'_>],
        idempotency: Option<(&IdempotencyKey, &[u8])>,
    ) -> EncodedCommit {
        let body = Body {
            snapshot: snapshot.0,
            writes: writes.iter().map(|write| (write.space as u8, Raw(write.key), write.value.map(Raw))).collect(),
            idempotency: idempotency.map(|(key, answer)| (Raw(&key.0), Raw(answer))),
        };
        // Sized exactly: growing would copy the values again, and the log's cache retains this allocation.
        let size = postcard::serialized_size(&body);
        let mut bytes = header(COMMIT, Version(0));
        bytes.reserve_exact(size.expect("bytes in memory can always be encoded"));
        EncodedCommit(encoding::append(bytes, &body))
    }

    /// Validates a forwarded commit and extracts the keys that it writes, in one pass that copies no value.
    ///
    /// # Errors
    /// The bytes are malformed.
    pub fn parse(bytes: Vec<u8>) -> Result<(EncodedCommit, Vec<(Space, Key)>), String> {
        let body = match bytes.split_at_checked(HEADER_BYTES) {
            Some(([FORMAT, COMMIT, ..], body)) => Body::decode(body)?,
            Some(([FORMAT, DECISION, ..], body)) => Body::decode(split_prepared(body)?.1)?,
            Some(([FORMAT, WATERMARK, ..], _)) => return Err("only a leader moves the watermark".into()),
            _ => return Err(format!("{} bytes are not a valid commit", bytes.len())),
        };
        let mut written: Vec<(Space, Key)> = Vec::with_capacity(body.writes.len());
        let mut marks = Vec::new();
        for (tag, key, value) in body.writes {
            let (space, key): (_, Key) = (space(tag)?, key.0.into());
            if space == Space::Document && value.is_none() {
                marks.push((space, deletion_mark(&key)));
            }
            written.push((space, key));
        }
        written.extend(marks);
        Ok((EncodedCommit(bytes), written))
    }

    /// Makes it the decision of a two-phase commit.
    pub fn into_decision(mut self, PreparedTransaction { id, expires }: PreparedTransaction) -> EncodedCommit {
        self.0[1] = DECISION;
        self.0.splice(HEADER_BYTES..HEADER_BYTES, id.to_le_bytes().into_iter().chain(expires.0.to_le_bytes()));
        self
    }

    /// The version from which a decision must be refused.
    pub fn expires(&self) -> Option<Version> {
        let body = (self.0[1] == DECISION).then(|| &self.0[HEADER_BYTES..])?;
        split_prepared(body).ok().map(|(prepared, _)| prepared.expires)
    }

    /// False if it is known to carry no idempotency key. A decision is not examined.
    pub fn may_have_key(&self) -> bool {
        self.0[1] != COMMIT || !Body::decode(&self.0[HEADER_BYTES..]).is_ok_and(|body| body.idempotency.is_none())
    }

    /// The encoding, with a placeholder version.
    pub fn bytes(&self) -> &[u8] {
        &self.0
    }

    /// The command's bytes, with the version that the leader chose.
    pub fn finish(mut self, version: Version) -> Vec<u8> {
        self.0[2..HEADER_BYTES].copy_from_slice(&version.0.to_le_bytes());
        self.0
    }
}

/// The bytes of a [`Command::Watermark`].
pub(crate) fn watermark(version: Version, oldest: Version) -> Vec<u8> {
    let mut bytes = header(WATERMARK, version);
    bytes.extend_from_slice(&oldest.0.to_le_bytes());
    bytes
}

/// The version that a payload of the log carries, without decoding the rest.
pub(crate) fn version(payload: &[u8]) -> Option<Version> {
    let header = payload.get(..HEADER_BYTES)?;
    (header[0] == FORMAT).then(|| Version(read(&header[2..])))
}

/// The decision in a payload of the log, if it is a well-formed one. Costs nothing for other payloads.
pub(crate) fn decision(payload: &[u8]) -> Option<Decision> {
    let command = payload.starts_with(&[FORMAT, DECISION]).then(|| Command::decode(payload))?;
    if let Ok(Command::Decision(decision)) = command { Some(decision) } else { None }
}

impl Command {
    /// Decodes the output of [`EncodedCommit::finish`] or [`watermark`].
    ///
    /// # Errors
    /// The bytes are malformed.
    pub fn decode(bytes: &[u8]) -> Result<Command, String> {
        let version = version(bytes).ok_or_else(|| format!("{} bytes are not a valid command", bytes.len()))?;
        let body = &bytes[HEADER_BYTES..];
        match bytes[1] {
            COMMIT => Commit::decode(version, body).map(Command::Commit),
            DECISION => {
                let (prepared, body) = split_prepared(body)?;
                Ok(Command::Decision(Decision { prepared, commit: Commit::decode(version, body)? }))
            }
            WATERMARK if body.len() == 8 => Ok(Command::Watermark { version, oldest: Version(read(body)) }),
            WATERMARK => Err(format!("a watermark of {} bytes", body.len())),
            kind => Err(format!("a command of the unknown kind {kind}")),
        }
    }
}

impl Commit {
    fn decode(version: Version, bytes: &[u8]) -> Result<Commit, String> {
        let body = Body::decode(bytes)?;
        let mut mutations = Vec::with_capacity(body.writes.len());
        for (tag, key, value) in body.writes {
            let space = space(tag)?;
            mutations.push(Mutation { space, key: key.0.into(), value: value.map(|value| value.0.into()) });
        }
        let idempotency = body.idempotency.map(|(key, answer)| (IdempotencyKey(key.0.to_vec()), answer.0.to_vec()));
        Ok(Commit { version, snapshot: Version(body.snapshot), mutations, idempotency })
    }
}

fn split_prepared(body: &[u8]) -> Result<(PreparedTransaction, &[u8]), String> {
    let (head, rest) = body.split_at_checked(PREPARED_BYTES).ok_or("a decision is truncated")?;
    let id = u128::from_le_bytes(*head.first_chunk().expect("it has more than 16 bytes"));
    Ok((PreparedTransaction { id, expires: Version(read(&head[16..])) }, rest))
}

fn header(kind: u8, version: Version) -> Vec<u8> {
    let mut bytes = vec![FORMAT, kind];
    bytes.extend_from_slice(&version.0.to_le_bytes());
    bytes
}

fn read(bytes: &[u8]) -> u64 {
    u64::from_le_bytes(bytes[..8].try_into().expect("eight bytes"))
}

fn space(tag: u8) -> Result<Space, String> {
    [Space::Meta, Space::Document, Space::Index, Space::KeyValue]
        .into_iter()
        .find(|space| *space as u8 == tag)
        .ok_or_else(|| format!("a write to the unknown space {tag}"))
}

/// The body of a commit, after its header, encoded with postcard.
#[derive(Serialize, Deserialize)]
struct Body<'a> {
    snapshot: u64,
    #[serde(borrow)]
    writes: Vec<(u8, Raw<'a>, Option<Raw<'a>>)>,
    idempotency: Option<(Raw<'a>, Raw<'a>)>,
}

impl Body<'_> {
    fn decode(bytes: &[u8]) -> Result<Body<'_>, String> {
        let (body, rest) = postcard::take_from_bytes(bytes).map_err(|error| error.to_string())?;
        if !rest.is_empty() {
            return Err(format!("{} bytes follow the command", rest.len()));
        }
        Ok(body)
    }
}

/// Serializes bytes in one copy; serde would treat a plain slice as a sequence.
struct Raw<'a>(&'a [u8]);

impl Serialize for Raw<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_bytes(self.0)
    }
}

impl<'de: 'a, 'a> Deserialize<'de> for Raw<'a> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Raw<'a>, D::Error> {
        struct Borrowed;
        impl<'de> Visitor<'de> for Borrowed {
            type Value = &'de [u8];
            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("bytes")
            }
            fn visit_borrowed_bytes<E: de::Error>(self, bytes: &'de [u8]) -> Result<&'de [u8], E> {
                Ok(bytes)
            }
        }
        deserializer.deserialize_bytes(Borrowed).map(Raw)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn encode(commit: &Commit) -> Vec<u8> {
        let writes: Vec<Write<'_>> = commit
            .mutations
            .iter()
            .map(|write| Write { space: write.space, key: &write.key, value: write.value.as_deref() })
            .collect();
        let idempotency = commit.idempotency.as_ref().map(|(key, answer)| (key, &answer[..]));
        EncodedCommit::commit(commit.snapshot, &writes, idempotency).finish(commit.version)
    }

    #[test]
    fn the_command_encoding_is_stable() {
        let commit = Commit {
            version: Version(0x0102),
            snapshot: Version(0x80),
            mutations: vec![
                Mutation { space: Space::Document, key: (*b"k").into(), value: Some((*b"vw").into()) },
                Mutation { space: Space::Index, key: (*b"i").into(), value: None },
            ],
            idempotency: Some((IdempotencyKey(b"once".to_vec()), b"yes".to_vec())),
        };
        let expected = [
            &[1, 1, 2, 1, 0, 0, 0, 0, 0, 0][..],
            &[0x80, 1, 2],
            &[2, 1, b'k', 1, 2, b'v', b'w'],
            &[3, 1, b'i', 0],
            &[1, 4, b'o', b'n', b'c', b'e', 3, b'y', b'e', b's'],
        ];
        assert_eq!(encode(&commit), expected.concat());
        assert_eq!(watermark(Version(2), Version(1)), [1, 2, 2, 0, 0, 0, 0, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0]);
    }

    #[test]
    fn malformed_commands_are_rejected() {
        let whole = watermark(Version(2), Version(1));
        for bytes in [&whole[..9], &whole[..17], &[1, 9, 0, 0, 0, 0, 0, 0, 0, 0], &[7; 20]] {
            assert!(Command::decode(bytes).is_err(), "{bytes:?}");
            assert!(EncodedCommit::parse(bytes.to_vec()).is_err(), "{bytes:?}");
        }
        assert!(EncodedCommit::parse(whole).is_err(), "a watermark cannot be forwarded");
        for body in [&[0, 1, 9, 1, b'k', 0, 0][..], &[0, 0, 0, 7]] {
            let bytes = [&header(COMMIT, Version(0)), body].concat();
            assert!(Command::decode(&bytes).is_err() && EncodedCommit::parse(bytes).is_err(), "{body:?}");
        }
    }

    fn mutations() -> impl Strategy<Value = Vec<Mutation>> {
        let space = prop::sample::select(vec![Space::Meta, Space::Document, Space::Index, Space::KeyValue]);
        let bytes = || prop::collection::vec(any::<u8>(), 0..200);
        let mutation = (space, bytes(), prop::option::of(bytes())).prop_map(|(space, key, value)| Mutation {
            space,
            key: key.into(),
            value: value.map(Into::into),
        });
        prop::collection::vec(mutation, 0..20)
    }

    proptest! {
        #[test]
        fn commits_round_trip(
            version: u64,
            snapshot: u64,
            mutations in mutations(),
            idempotency in prop::option::of((any::<Vec<u8>>(), any::<Vec<u8>>())),
        ) {
            let idempotency = idempotency.map(|(key, answer)| (IdempotencyKey(key), answer));
            let commit = Commit { version: Version(version), snapshot: Version(snapshot), mutations, idempotency };
            let bytes = encode(&commit);
            prop_assert_eq!(super::version(&bytes), Some(commit.version));
            let deleted = commit.mutations.iter().filter(|write| write.space == Space::Document && write.value.is_none());
            let marks = deleted.map(|write| (write.space, deletion_mark(&write.key)));
            let written: Vec<_> = commit.mutations.iter().map(|write| (write.space, write.key.clone())).chain(marks).collect();
            prop_assert_eq!(EncodedCommit::parse(bytes.clone()).unwrap().1, written);
            prop_assert_eq!(Command::decode(&bytes), Ok(Command::Commit(commit)));
        }

        #[test]
        fn any_bytes_are_decoded_or_refused(bytes: Vec<u8>) {
            let _ = Command::decode(&bytes);
        }
    }
}
