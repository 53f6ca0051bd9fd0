//! Raft messages and their wire encoding.

use super::feed::{PAGE, PAGE_REQUEST};
use crate::transport::Channel;
use protobuf::Message as _;
use raft::eraftpb::MessageType;

/// A Raft message.
#[derive(Debug)]
pub(crate) struct Message(pub(super) raft::eraftpb::Message);

impl Message {
    /// The recipient.
    pub fn to(&self) -> u64 {
        self.0.to
    }

    /// True for a leader's message with entries or the commit index.
    #[cfg(all(test, not(madsim)))]
    pub fn is_append(&self) -> bool {
        self.0.get_msg_type() == MessageType::MsgAppend
    }

    /// True if the message depends on durable state: votes, vote requests and append acknowledgements. Heartbeat
    /// responses, rejections and the messages of feeds do not.
    pub(super) fn requires_sync(&self) -> bool {
        match self.0.get_msg_type() {
            MessageType::MsgHeartbeatResponse | MessageType::MsgReadIndex | PAGE | PAGE_REQUEST => false,
            MessageType::MsgAppendResponse => !self.0.reject,
            _ => true,
        }
    }

    /// The connection that it travels on. Raft needs no order among its messages. The acknowledgements of entries stay
    /// with the data, where they share their writes with forwarded commits.
    pub fn channel(&self) -> Channel {
        match self.0.get_msg_type() {
            MessageType::MsgAppend | MessageType::MsgAppendResponse | MessageType::MsgSnapshot => Channel::Data,
            PAGE | PAGE_REQUEST => Channel::Data,
            _ => Channel::Control,
        }
    }

    /// Encodes it for the wire.
    pub fn encode(&self) -> Vec<u8> {
        self.0.write_to_bytes().expect("a message is encoded in memory")
    }

    /// Decodes the output of [`Message::encode`], and checks that its sender is `from` and its recipient `to`.
    ///
    /// # Errors
    /// The bytes are malformed.
    pub fn decode(bytes: &[u8], from: u64, to: u64) -> Result<Message, String> {
        let message = raft::eraftpb::Message::parse_from_bytes(bytes).map_err(|error| error.to_string())?;
        // A follower forwards a read index request to its leader with the original sender.
        let has_valid_sender = message.from == from || message.get_msg_type() == MessageType::MsgReadIndex;
        if message.to != to || !has_valid_sender {
            return Err(format!("a message of node {} to node {} came from node {from}", message.from, message.to));
        }
        Ok(Message(message))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_read_index_requests_may_be_forwarded() {
        let kinds = [
            (MessageType::MsgReadIndex, true),
            (MessageType::MsgAppendResponse, false),
            (MessageType::MsgRequestVoteResponse, false),
        ];
        for (kind, is_forwardable) in kinds {
            let mut message = raft::eraftpb::Message { from: 2, to: 1, ..Default::default() };
            message.set_msg_type(kind);
            let bytes = Message(message).encode();
            assert!(Message::decode(&bytes, 2, 1).is_ok());
            assert!(Message::decode(&bytes, 2, 4).is_err(), "{kind:?} is for another node");
            assert_eq!(Message::decode(&bytes, 3, 1).is_ok(), is_forwardable, "{kind:?} of node 2 came from node 3");
        }
    }

    /// Protobuf's own reader would leave the default, and so take an entry of a newer kind for an ordinary one.
    #[test]
    fn a_message_with_an_unknown_value_of_an_enum_is_refused() {
        // Field 1 is the type of a message or of an entry. Fields 2, 3 and 7 of a message are `to`, `from` and an entry.
        let parses = |message_type: u8, entry_type: u8| {
            Message::decode(&[0x08, message_type, 0x10, 1, 0x18, 2, 0x3a, 2, 0x08, entry_type], 2, 1).is_ok()
        };
        let append = MessageType::MsgAppend as u8;
        let change = raft::eraftpb::EntryType::EntryConfChangeV2 as u8;
        let unknown = 99;

        assert!(parses(append, change));
        assert!(!parses(unknown, change));
        assert!(!parses(append, unknown));
    }
}
