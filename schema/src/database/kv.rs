//! Key-value requests without GraphQL: each is one linearizable transaction, which runs again when it conflicts.

use super::authorize::Authorization;
use super::fingerprint::{Fingerprint, hash};
use super::{Database, mutate};
use crate::kv::{self, Change, Operation, Outcome, Request, Response, Write, Written};
use crate::{Abort, Code, Failure, Session};
use vivarium_consensus::{
    self as consensus, CommitOptions, Error, IdempotencyKey, ReadLimit, RetryTicket, Transaction,
};
use vivarium_storage::Version;
use vivarium_storage::runtime::{self, BoxFuture, Instant};

/// Sets these idempotency keys apart from those of mutations, whose stored answers have another format.
const KEY_SUFFIX: u8 = b'k';

impl Database {
    /// Runs one key-value operation under the caller's bucket rules.
    ///
    /// # Errors
    /// `UNAUTHENTICATED`, `FORBIDDEN`, `BAD_USER_INPUT`, `PAGE_TOO_LARGE`, `PRECONDITION_FAILED`; those of the node.
    pub fn kv<'f>(&'f self, request: &'f Request, session: &'f Session) -> BoxFuture<'f, Result<Response, Abort>> {
        Box::pin(async move {
            let latest = self.default_deadline();
            let asked = request.timeout.and_then(|timeout| runtime::now().checked_add(timeout));
            let deadline = asked.map_or(latest, |asked| asked.min(latest));
            let mut call = Call { database: self, request, deadline, ticket: RetryTicket::default() };
            loop {
                match call.attempt(session).await {
                    Err(Abort::Consensus(Error::Conflict | Error::Reopened)) if runtime::now() < deadline => {}
                    result => return result,
                }
            }
        })
    }
}

struct Call<'a> {
    database: &'a Database,
    request: &'a Request,
    deadline: Instant,
    ticket: RetryTicket,
}

impl Call<'_> {
    async fn attempt(&mut self, session: &Session) -> Result<Response, Abort> {
        let (database, Request { bucket, operation, .. }) = (self.database, self.request);
        let (caller, mut transaction) = database.authorize_newest(session, self.deadline).await?;
        if !matches!(operation, Operation::Write(_)) {
            transaction.read_only();
        }
        transaction.limit_reads(ReadLimit { rows_max: database.inner.limits.rows_read_max, deadline: self.deadline });
        let mut view = caller.view(database, &mut transaction);
        let outcome = match operation {
            Operation::Get { key } => Outcome::Entry(kv::get(&mut view, bucket, key).await?),
            Operation::List(list) => Outcome::Page(kv::list(&mut view, bucket, list).await?),
            Operation::Write(write) => return Box::pin(self.write(&caller, transaction, write)).await,
        };
        Ok(Response { outcome, version: transaction.version() })
    }

    async fn write(
        &mut self,
        caller: &Authorization,
        mut transaction: Transaction,
        write: &Write,
    ) -> Result<Response, Abort> {
        let (database, key) = (self.database, self.idempotency_key(caller)?);
        // Looked up after the snapshot was taken: if that has the effects of a duplicate, its outcome is found.
        if let Some(key) = &key
            && let Some(earlier) = database.node().local_outcome(key)?
        {
            return self.replay(write, &earlier);
        }
        let now_micros = i64::try_from(database.node().runtime().now_micros()).unwrap_or(i64::MAX);
        let mut written =
            kv::write(&mut caller.view(database, &mut transaction), &self.request.bucket, write, now_micros).await?;
        database.check_write(&mut transaction).await?;
        if key.is_none() {
            let outcome =
                transaction.commit_with_ticket(CommitOptions::default(), &mut self.ticket, self.deadline).await?;
            return Ok(committed(written, outcome.version));
        }
        // A repeated request brings the value of a put again, so that is not stored twice.
        if let (Change::Put { .. }, Some(entry)) = (&write.change, &mut written.entry) {
            entry.value.clear();
        }
        let answer = postcard::to_stdvec(&(self.fingerprint(write), written)).expect("plain data can be serialized");
        let options = CommitOptions { idempotency: key, answer };
        let outcome = transaction.commit_with_ticket(options, &mut self.ticket, self.deadline).await?;
        self.replay(write, &outcome)
    }

    fn idempotency_key(&self, caller: &Authorization) -> Result<Option<IdempotencyKey>, Failure> {
        let Some(text) = &self.request.idempotency_key else { return Ok(None) };
        let mut key = mutate::scoped(self.database, caller, text)?;
        key.0.push(KEY_SUFFIX);
        Ok(Some(key))
    }

    fn fingerprint(&self, write: &Write) -> Fingerprint {
        let write = postcard::to_stdvec(write).expect("plain data can be serialized");
        hash([self.request.bucket.as_bytes(), &write].into_iter())
    }

    /// The response to the first request under an idempotency key.
    fn replay(&self, write: &Write, outcome: &consensus::Outcome) -> Result<Response, Abort> {
        let (fingerprint, mut written): (Fingerprint, Written) =
            postcard::from_bytes(&outcome.answer).map_err(|error| mutate::unreadable(&error))?;
        if fingerprint != self.fingerprint(write) {
            let message = "The idempotency key was used with another request: choose a new key for each.";
            return Err(Failure::new(Code::BadUserInput, message).into());
        }
        if let (Change::Put { value, .. }, Some(entry)) = (&write.change, &mut written.entry) {
            entry.value.clone_from(value);
        }
        Ok(committed(written, outcome.version))
    }
}

fn committed(mut written: Written, version: Version) -> Response {
    if let Some(entry) = &mut written.entry {
        entry.version = version;
    }
    Response { outcome: Outcome::Written(written), version }
}
