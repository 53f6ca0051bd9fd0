//! Transactions that know no database: beginning one, retrying it, and handing it to the leader.
//!
//! Invariant: only `transaction.rs` owns a transaction that can commit. All other code holds an [`OpenTransaction`].
//! A user's data commits through `Database::transact`, which adds the checks that this module does not know.

pub(crate) mod options;
pub(crate) mod retry;
mod transaction;

pub(crate) use options::{OnUnknownOutcome, TransactOptions};
pub use retry::Attempts;
pub(crate) use retry::{Retry, RetryCause};
pub(crate) use transaction::{OpenTransaction, begin, commit_internal, submit};

use vivarium_consensus::{Consistency, Error, Node};
use vivarium_storage::runtime::BoxFuture;

/// One attempt of [`transact_internal`].
pub struct InternalAttempt<'a> {
    pub(crate) node: &'a Node,
    pub(crate) transaction: OpenTransaction,
}

/// As `Database::transact`, but **without the dual write and the quota**. Only for writes that are no changes of a
/// user's data: catalogs, sequences, and the removal of rows that are already invisible.
///
/// # Errors
/// Those of `body` and of the node.
#[expect(clippy::disallowed_methods, reason = "it needs no checks")]
pub async fn transact_internal<'a, T>(
    node: &'a Node,
    options: TransactOptions,
    body: impl for<'t> Fn(&'t mut InternalAttempt<'a>) -> BoxFuture<'t, Result<T, Error>>,
) -> Result<T, Error> {
    let mut retry = Retry::new(node, options);
    loop {
        let mut attempt =
            InternalAttempt { node, transaction: begin(node, Consistency::Strong, retry.deadline).await? };
        let error = match body(&mut attempt).await {
            Ok(value) => match retry.submit(attempt.transaction, Default::default()).await {
                Ok(_) => return Ok(value),
                Err(error) => error,
            },
            Err(error) => {
                drop(attempt);
                error
            }
        };
        retry.after_error(error).await?;
    }
}
