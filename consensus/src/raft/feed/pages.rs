//! The followers' side of feeds: a learner asks its source for the next page, which answers once it has one.
//!
//! A learner asks when its last page is durable. So pages grow with the load, and none overruns a slow disk.

use super::{PAGE, PAGE_REQUEST};
use crate::raft::group::Group;
use crate::raft::message::Message;
use crate::raft::role::Role;
use raft::GetEntriesContext;
use raft::eraftpb::{self, MessageType};
use vivarium_storage::runtime::{mutant, sometimes};

/// A request is repeated after so many heartbeats have shown that its page is due. Only once: a large page may still be
/// under way, and the leader takes over if both are lost.
const HEARTBEATS_UNTIL_REPEAT: u64 = 3;

/// The feed that the leader of `term` has assigned to this learner.
#[derive(Clone, Copy, Default)]
pub(super) struct Intake {
    term: u64,
    pub source: u64,
    pub lag_entries: u64,
    /// The entry after which a page was last requested.
    requested: Option<u64>,
    /// The heartbeats since then that were ahead of this node.
    overdue_heartbeats: u64,
}

impl Group {
    /// Steps a heartbeat, and follows the source that it names. The answer acknowledges the pages.
    pub(in crate::raft) fn receive_heartbeat(&mut self, heartbeat: eraftpb::Message) {
        let eraftpb::Message { term, log_term: source, index: leaders_committed, .. } = heartbeat;
        let earlier = self.raw.raft.msgs.len();
        self.receive(Message(heartbeat));
        if term != self.term() {
            return;
        }
        let (is_fed, log) = (source != raft::INVALID_ID, &self.raw.raft.raft_log);
        let lag_entries = leaders_committed.saturating_sub(log.committed);
        // Entries beyond the commit index may differ from the leader's.
        let durable =
            log.committed.min(if mutant("page-acknowledged-before-fsync") { u64::MAX } else { log.persisted });
        for response in &mut self.raw.raft.msgs[earlier..] {
            if response.msg_type == MessageType::MsgHeartbeatResponse {
                // A leader of release 0.5.0 feeds only followers that name the term.
                (response.log_term, response.index) = (term, if is_fed { durable } else { 0 });
            }
        }
        let before = self.intake().filter(|intake| intake.source == source).unwrap_or_default();
        let overdue_heartbeats = before.overdue_heartbeats + u64::from(lag_entries > 0);
        self.feeds.intake = is_fed.then_some(Intake { term, source, lag_entries, overdue_heartbeats, ..before });
        if is_fed && lag_entries > 0 && overdue_heartbeats == HEARTBEATS_UNTIL_REPEAT {
            let after = self.committed_index();
            if before.requested == Some(after) {
                sometimes("a page is requested again");
                self.send_request(source, after);
            }
        }
    }

    /// Notes a request, which replaces its sender's earlier one.
    pub(in crate::raft) fn receive_page_request(&mut self, request: &eraftpb::Message) {
        self.feeds.requests.insert(request.from, request.index);
        self.feeds.purges.prolong();
    }

    /// Appends and commits a page that follows the commit index. Raft replaces an uncommitted tail that differs.
    pub(in crate::raft) fn receive_page(&mut self, mut page: eraftpb::Message) {
        // Entries of a later term must not be acknowledged to the leader of this one, which may have others there.
        let is_of_this_term = page.term == self.term();
        if self.intake().is_none() || !is_of_this_term || page.index != self.committed_index() {
            return;
        }
        page.msg_type = MessageType::MsgAppend;
        self.truncate_append(&mut page);
        let end = page.index + page.entries.len() as u64;
        // If the logs have diverged, the feed stalls, and the leader's append then stops this node with advice.
        if self.raw.raft.raft_log.maybe_append(page.index, page.log_term, end, &page.entries).is_some() {
            sometimes("a learner takes a page");
        }
    }

    pub(super) fn intake(&self) -> Option<Intake> {
        self.feeds.intake.filter(|intake| intake.term == self.term() && self.role() == Role::Follower)
    }

    pub(super) fn request_page(&mut self) {
        let after = self.committed_index();
        if let Some(intake) = self.intake()
            && intake.requested != Some(after)
            && self.raw.raft.raft_log.persisted >= after
        {
            self.feeds.intake = Some(Intake { requested: Some(after), overdue_heartbeats: 0, ..intake });
            self.send_request(intake.source, after);
        }
    }

    /// Answers the requests for which there are committed entries. One for purged entries is dropped.
    pub(super) fn send_pages(&mut self) {
        if self.role() == Role::Leader {
            return self.feeds.requests.clear();
        }
        let end = self.committed_index();
        let due = Vec::from_iter(
            self.feeds.requests.iter().map(|(to, after)| (*to, *after)).filter(|(_, after)| *after < end),
        );
        for (to, after) in due {
            self.feeds.requests.remove(&to);
            let raft = &self.raw.raft;
            // As a read for replication, which goes on while the applier is paused.
            let entries = raft.raft_log.slice(after + 1, end + 1, raft.max_msg_size, GetEntriesContext::empty(true));
            let (Ok(entries), Ok(log_term)) = (entries, raft.raft_log.term(after)) else { continue };
            if self.intake().is_some() {
                sometimes("a fed learner is a source");
            }
            let page = eraftpb::Message { log_term, entries: entries.into(), ..self.feed_message(PAGE, to, after) };
            self.raw.raft.msgs.push(page);
        }
    }

    fn send_request(&mut self, source: u64, after: u64) {
        let request = self.feed_message(PAGE_REQUEST, source, after);
        self.raw.raft.msgs.push(request);
    }

    fn feed_message(&self, msg_type: MessageType, to: u64, index: u64) -> eraftpb::Message {
        eraftpb::Message { msg_type, from: self.node(), to, term: self.term(), index, ..Default::default() }
    }
}
