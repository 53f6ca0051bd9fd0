//! Adds the cause and the way out to the errors of a node that has lost the majority.

use super::response;
use crate::database::Database;
use crate::{ApiError, Code, TransactionError};

impl Database {
    /// Extends the message of an outage if this node reaches too few voters.
    pub fn explain_outage(&self, code: Code, message: &mut String) {
        if matches!(code, Code::Unavailable | Code::DeadlineExceeded)
            && let Some(lost) = self.node().lost_majority().map(|lost| lost.to_string())
            && !message.contains(&lost)
        {
            message.push_str(&format!(" Cause: {lost}."));
        }
    }

    /// The client's error for an operation that could not begin.
    pub(in crate::database) fn failure_to_begin(&self, abort: TransactionError) -> ApiError {
        let mut failure = response::failure(abort);
        self.explain_outage(failure.code, &mut failure.message);
        failure
    }
}
