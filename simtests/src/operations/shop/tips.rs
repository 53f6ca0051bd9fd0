//! An action of the shop, which is asked for several times under one key.

use super::super::request::{execute, on_database};
use super::{CUSTOMERS, NAME, RETRY_DELAY, Shop, session};
use crate::check::Violation;
use crate::check::shop::ensure;
use crate::node::NodeHandle;
use madsim::time::sleep;
use serde_json::Value;
use std::time::Duration;
use vivarium_schema::{Database, Request, Session};
use vivarium_storage::runtime::sometimes;

/// Of the action, and of each wait for it. It allows for both ways of a request.
const TIMEOUT: Duration = Duration::from_secs(8);
/// A key whose node went down has no response for long, so its customer gives up.
const ATTEMPTS_MAX: usize = 3;

impl Shop {
    /// Two copies of the request go to nodes at once, as after a lost answer.
    pub(super) async fn tip(&self) -> Result<(), Violation> {
        let (key, session) = (self.new_key(), session(self.pick(&CUSTOMERS)));
        let query = format!(r#"mutation {{ giveTip(key: "{key}") }}"#);
        let request =
            Request { query, idempotency_key: Some(key.clone()), timeout: Some(TIMEOUT), ..Request::default() };
        let answers = tokio::join!(self.result_of(&request, &session), self.result_of(&request, &session));
        if let (Some(one), Some(other)) = &answers {
            sometimes("two requests get the result of one action");
            ensure(one == other, "action-twice", || format!("the tip {key} is answered {one} and {other}"))?;
        }
        if answers.0.is_some() || answers.1.is_some() {
            self.state.books.borrow_mut().tips.insert(key);
        }
        Ok(())
    }

    /// `None` if a fault has ended the action, or hides its result.
    async fn result_of(&self, request: &Request, session: &Session) -> Option<Value> {
        for _ in 0..ATTEMPTS_MAX {
            let (request, session) = (request.clone(), session.clone());
            let ask = |database: Database| async move { Some(execute(&database, request, &session).await.0) };
            let attempt = async |handle: NodeHandle| Some(on_database(&handle, NAME, ask.clone()).await);
            let answer = self.nodes.insist(attempt).await.unwrap_or_default();
            if let Some(data) = answer.get("data") {
                return data.get("giveTip").cloned();
            }
            sleep(RETRY_DELAY).await;
        }
        None
    }
}
