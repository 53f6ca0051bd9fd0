//! The users who get the role of an invariant after the setup. They send nothing, but the invariant must hold for them.
//!
//! A user with a further role, which none of the setup's users has, is left out: rules may rightly show that user more.

use super::past::{Answer, Past};
use crate::application::file::{Operation, Users};
use crate::application::run::{Log, Sender};
use crate::check::Violation;
use serde_json::Value;
use vivarium_schema::{Request, Session};

/// The most later users at one version. Each costs a query after every commit.
pub const LATER_USERS_MAX: usize = 3;

/// The later users of one operation's caller.
#[derive(Default)]
pub(super) struct LaterUsers {
    /// In the order in which they appear.
    pub(super) senders: Vec<Sender>,
    /// For each version that was asked for, the indexes of the newest senders who hold the role at it.
    present: Vec<Vec<usize>>,
}

impl LaterUsers {
    /// There are none if the caller is no user.
    pub(super) async fn find(
        past: &Past<'_>,
        log: &Log,
        operation: &Operation,
        versions: &[u64],
    ) -> Result<LaterUsers, Violation> {
        let users = log.workload.users.iter().find(|users| users.caller == operation.caller);
        let Some(query) = users.and_then(|users| users.newest.as_ref()) else { return Ok(LaterUsers::default()) };
        let is_of_setup = |record: &&Value| log.users[&operation.caller].iter().any(|id| record["id"] == *id);
        let first = records(past, query, log.first_version).await?;
        let usual_roles = Vec::from_iter(first.iter().filter(is_of_setup).flat_map(Users::roles));
        let has_usual_roles = |record: &&Value| Users::roles(record).iter().all(|role| usual_roles.contains(&role));

        let mut later = LaterUsers::default();
        let mut ids: Vec<Value> = Vec::new();
        for version in versions {
            let listed = records(past, query, *version).await?;
            let newest = listed.iter().rev().filter(|record| !is_of_setup(record)).filter(has_usual_roles);
            let mut present = Vec::new();
            for record in newest.take(LATER_USERS_MAX) {
                let nth = ids.iter().position(|id| *id == record["id"]).unwrap_or(ids.len());
                if nth == ids.len() {
                    ids.push(record["id"].clone());
                    later.senders.push(log.later_sender(operation, nth, record));
                }
                present.push(nth);
            }
            later.present.push(present);
        }
        Ok(later)
    }

    /// Whether a sender is checked at a version. Both are given by their indexes.
    pub(super) fn is_present(&self, sender: usize, version: usize) -> bool {
        self.present[version].contains(&sender)
    }
}

async fn records(past: &Past<'_>, query: &Operation, version: u64) -> Result<Vec<Value>, Violation> {
    let request = Request { query: query.text.clone(), ..Request::default() };
    Ok(match past.answer(version, &request, &Session::admin()).await? {
        Answer::Data(data) => data["users"]["nodes"].as_array().cloned().unwrap_or_default(),
        // A migration has changed the collection of the users.
        Answer::Refused { .. } | Answer::Unknown => Vec::new(),
    })
}
