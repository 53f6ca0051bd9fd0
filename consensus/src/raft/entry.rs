//! Converts entry payloads between the types of raft-rs, this crate's types and the log's bytes.
//!
//! The first byte of a payload is its tag: docs/internals/format.md.

use bytes::Bytes;
use raft::eraftpb::{Entry, EntryType};

/// The content of a log entry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Payload {
    /// The no-op that a new leader appends.
    Nothing,
    /// An encoded state machine command.
    Command(Bytes),
    /// The voters from now on, as [`super::Group`] encodes them.
    Configuration(Vec<u8>),
}

/// An entry that a majority has, so that it can be applied.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Committed {
    pub index: u64,
    pub term: u64,
    pub payload: Payload,
}

impl Payload {
    /// The encoding in the log.
    pub fn to_log(&self) -> Vec<u8> {
        match self {
            Payload::Nothing => Vec::new(),
            Payload::Command(bytes) => bytes.to_vec(),
            Payload::Configuration(change) => [&[CONFIGURATION], &change[..]].concat(),
        }
    }
}

/// The tag of a configuration change. Commands begin with their format byte, which differs.
const CONFIGURATION: u8 = 2;

/// The encoding in the log.
pub(super) fn to_log(entry: &Entry) -> Bytes {
    match entry.get_entry_type() {
        EntryType::EntryNormal => entry.data.clone(),
        EntryType::EntryConfChangeV2 => {
            let mut payload = Vec::with_capacity(1 + entry.data.len());
            payload.push(CONFIGURATION);
            payload.extend_from_slice(&entry.data);
            payload.into()
        }
        EntryType::EntryConfChange => unreachable!("configuration changes are proposed only as ConfChangeV2"),
    }
}

/// Decodes the output of [`to_log`].
pub(super) fn from_log(index: u64, term: u64, mut payload: Bytes) -> Entry {
    let mut entry = Entry { index, term, ..Entry::default() };
    if payload.first() == Some(&CONFIGURATION) {
        entry.set_entry_type(EntryType::EntryConfChangeV2);
        payload = payload.slice(1..);
    }
    entry.data = payload;
    entry
}

/// True if the encoded entry is a configuration change.
pub(crate) fn changes_configuration(bytes: &[u8]) -> bool {
    bytes.first() == Some(&CONFIGURATION)
}

/// Decodes the payload of an entry in the log.
pub(crate) fn payload(bytes: Bytes) -> Payload {
    match bytes.first() {
        None => Payload::Nothing,
        Some(&CONFIGURATION) => Payload::Configuration(bytes[1..].to_vec()),
        Some(_) => Payload::Command(bytes),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_command_is_not_copied_to_or_from_the_log() {
        let entry = Entry { data: vec![1, 0, 7].into(), ..Entry::default() };
        assert_eq!(from_log(1, 1, to_log(&entry)).data.as_ptr(), entry.data.as_ptr());
    }

    #[test]
    fn the_first_byte_tags_the_payload() {
        assert_eq!(payload(vec![].into()), Payload::Nothing);
        assert_eq!(payload(vec![1, 0, 7].into()), Payload::Command(vec![1, 0, 7].into()));
        assert_eq!(payload(vec![CONFIGURATION, 9].into()), Payload::Configuration(vec![9]));
        for bytes in [vec![], vec![1, 0, 7], vec![CONFIGURATION, 9]] {
            assert_eq!(payload(bytes.clone().into()).to_log(), bytes);
        }
    }

    #[test]
    fn entries_round_trip() {
        let mut change = Entry { index: 3, term: 2, data: vec![9, 9].into(), ..Entry::default() };
        change.set_entry_type(EntryType::EntryConfChangeV2);
        let entries = [
            Entry { index: 1, term: 1, ..Entry::default() },
            Entry { index: 2, term: 1, data: vec![1, 0, 7].into(), ..Entry::default() },
            change,
        ];
        for entry in entries {
            assert_eq!(from_log(entry.index, entry.term, to_log(&entry)), entry);
        }
    }
}
