//! What one node says to another about a group, as raft-rs words it and as the wire carries it.

use protobuf::Message as _;
use raft::eraftpb::MessageType;

/// What one node says to another.
#[derive(Debug)]
pub(crate) struct Message(pub(super) raft::eraftpb::Message);

impl Message {
    /// The node that it is for.
    pub fn to(&self) -> u64 {
        self.0.to
    }

    /// True when it counts on what its sender has on disk: votes, the wish for some, and what was appended. That a node follows
    /// and where its log ends is true without that.
    pub(super) fn requires_sync(&self) -> bool {
        match self.0.get_msg_type() {
            MessageType::MsgHeartbeatResponse | MessageType::MsgReadIndex => false,
            MessageType::MsgAppendResponse => !self.0.reject,
            _ => true,
        }
    }

    /// Its bytes for the wire.
    pub fn encode(&self) -> Vec<u8> {
        self.0.write_to_bytes().expect("a message is encoded in memory")
    }

    /// Reads what [`Message::encode`] wrote, when it is from `from` and for `to`.
    ///
    /// # Errors
    /// What is wrong with the bytes.
    pub fn decode(bytes: &[u8], from: u64, to: u64) -> Result<Message, String> {
        let message = raft::eraftpb::Message::parse_from_bytes(bytes).map_err(|error| error.to_string())?;
        // A follower hands a question for an index on to its leader, in the name of the node that asked.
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
    fn a_node_speaks_for_itself_except_where_it_hands_a_question_on() {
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
}
