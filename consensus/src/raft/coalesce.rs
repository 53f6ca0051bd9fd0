//! Merges the messages of one `Ready`. raft-rs sends every new commit index to every follower on its own, answers an
//! acknowledgement with the entries that the open batch has so far, and acknowledges each append.
//!
//! Only consecutive messages to one node are merged, into one that raft-rs could have sent itself.

use super::message::Message;
use raft::eraftpb::{self, MessageType};
use std::collections::BTreeMap;

/// Merges appends that continue one another, up to `entry_bytes_max`, and acknowledgements that a later one includes.
pub(super) fn coalesce(messages: Vec<Message>, entry_bytes_max: u64) -> Vec<Message> {
    if messages.len() < 2 {
        return messages;
    }
    let mut merged: Vec<Message> = Vec::new();
    // For each recipient: the index of its last message, and the bytes of that message's entries.
    let mut last = BTreeMap::<u64, (usize, u64)>::new();
    for Message(mut message) in messages {
        let bytes: u64 = message.entries.iter().map(|entry| entry.data.len() as u64).sum();
        match last.get_mut(&message.to).map(|(at, total)| (&mut merged[*at].0, total)) {
            Some((previous, total)) if continues(previous, &message) && *total + bytes < entry_bytes_max => {
                message.take_entries().into_iter().for_each(|entry| previous.entries.push(entry));
                previous.commit = message.commit;
                *total += bytes;
            }
            Some((previous, _)) if includes(&message, previous) => *previous = message,
            _ => {
                last.insert(message.to, (merged.len(), bytes));
                merged.push(Message(message));
            }
        }
    }
    merged
}

/// True for two appends of one term, where `next` begins where `previous` ends.
fn continues(previous: &eraftpb::Message, next: &eraftpb::Message) -> bool {
    let end = previous.entries.last().map_or((previous.index, previous.log_term), |entry| (entry.index, entry.term));
    are_both(previous, next, MessageType::MsgAppend) && (next.index, next.log_term) == end
}

/// True for two acknowledgements of one term, where `next` covers `previous`.
fn includes(next: &eraftpb::Message, previous: &eraftpb::Message) -> bool {
    let accept = !previous.reject && !next.reject;
    are_both(previous, next, MessageType::MsgAppendResponse) && accept && next.index >= previous.index
}

fn are_both(one: &eraftpb::Message, other: &eraftpb::Message, kind: MessageType) -> bool {
    one.get_msg_type() == kind && other.get_msg_type() == kind && one.term == other.term
}

#[cfg(test)]
mod tests {
    use super::*;

    /// An append to node 2 in term 1, with `count` entries of ten bytes after `index`.
    fn append(index: u64, count: u64, commit: u64) -> eraftpb::Message {
        let entry = |index| eraftpb::Entry { index, term: 1, data: vec![0; 10].into(), ..Default::default() };
        let entries = (index + 1..=index + count).map(entry).collect();
        let msg_type = MessageType::MsgAppend;
        eraftpb::Message { msg_type, to: 2, term: 1, log_term: 1, index, commit, entries, ..Default::default() }
    }

    fn acknowledgement(index: u64) -> eraftpb::Message {
        eraftpb::Message { msg_type: MessageType::MsgAppendResponse, to: 2, term: 1, index, ..Default::default() }
    }

    fn coalesced(messages: &[eraftpb::Message]) -> Vec<eraftpb::Message> {
        coalesce(messages.iter().cloned().map(Message).collect(), 50).into_iter().map(|message| message.0).collect()
    }

    #[test]
    fn appends_that_continue_are_merged_for_each_follower() {
        let to_other = |message| eraftpb::Message { to: 3, ..message };
        let sent = [append(4, 0, 3), append(4, 1, 3), to_other(append(4, 1, 3)), append(5, 2, 3), append(7, 0, 4)];
        assert_eq!(coalesced(&sent), [append(4, 3, 4), to_other(append(4, 1, 3))]);
        assert_eq!(coalesced(&[4, 5, 5, 7].map(acknowledgement)), [acknowledgement(7)]);
    }

    #[test]
    fn everything_else_is_sent_as_it_is() {
        let heartbeat = eraftpb::Message { msg_type: MessageType::MsgHeartbeat, ..append(0, 0, 0) };
        let rejection = eraftpb::Message { reject: true, ..acknowledgement(5) };
        for sent in [
            vec![append(4, 1, 0), append(6, 1, 0), append(6, 1, 0)],
            vec![append(4, 3, 0), append(7, 2, 0)],
            vec![append(4, 1, 0), heartbeat, append(5, 1, 0)],
            vec![append(4, 1, 0), eraftpb::Message { term: 2, ..append(5, 1, 0) }],
            vec![append(4, 1, 0), eraftpb::Message { log_term: 0, ..append(5, 1, 0) }],
            vec![acknowledgement(4), rejection, acknowledgement(6), acknowledgement(5)],
            vec![acknowledgement(4), eraftpb::Message { term: 2, ..acknowledgement(5) }],
        ] {
            assert_eq!(coalesced(&sent), sent);
        }
    }
}
