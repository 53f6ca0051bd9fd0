//! Key-value requests without GraphQL: each is one linearizable transaction, which is retried on conflict.

use super::Database;
use super::access::authorize::Authorization;
use super::hash::{Fingerprint, hash};
use super::request::mutate;
use super::transact::{Attempt, Committed};
use crate::auth::Scope;
use crate::commit::TransactOptions;
use crate::kv::{self, Change, Operation, Outcome, Request, Response, Write, Written};
use crate::{ApiError, Code, Session, TransactionError};
use vivarium_consensus::{self as consensus, Error, IdempotencyKey, ReadLimit};
use vivarium_storage::engine::Scan;
use vivarium_storage::runtime::{self, BoxFuture, Instant};
use vivarium_storage::{Space, Version};

/// Separates these idempotency keys from those of mutations, whose stored responses have a different format.
const KEY_SUFFIX: u8 = b'k';
/// The buckets that one call lists. Each takes a seek.
const BUCKETS_MAX: usize = 1_000;

impl Database {
    /// Runs one key-value operation under the caller's bucket rules.
    ///
    /// # Errors
    /// `UNAUTHENTICATED`, `FORBIDDEN`, `BAD_USER_INPUT`, `PAGE_TOO_LARGE`, `PRECONDITION_FAILED`; node errors.
    pub fn kv<'f>(
        &'f self,
        request: &'f Request,
        session: &'f Session,
    ) -> BoxFuture<'f, Result<Response, TransactionError>> {
        Box::pin(async move {
            let latest = self.default_deadline();
            let asked = request.timeout.and_then(|timeout| runtime::now().checked_add(timeout));
            let deadline = asked.map_or(latest, |asked| asked.min(latest));
            let call = Call { database: self, request, session, deadline };
            match &request.operation {
                Operation::Write(write) => Box::pin(call.write(write)).await,
                _ => loop {
                    match call.read().await {
                        Err(TransactionError::Consensus(Error::Conflict | Error::Reopened))
                            if runtime::now() < deadline => {}
                        result => return result,
                    }
                },
            }
        })
    }

    /// The names of the buckets that have a key, ascending: the first 1,000 that follow `after`. A key that has expired
    /// counts until it is deleted.
    ///
    /// # Errors
    /// The caller is no admin; node errors.
    pub fn buckets<'f>(
        &'f self,
        session: &'f Session,
        after: &'f str,
    ) -> BoxFuture<'f, Result<Vec<String>, TransactionError>> {
        Box::pin(async move {
            if !after.is_empty() {
                kv::check_bucket(after)?;
            }
            let mut attempt = self.begin_admin_read(session, Scope::Database).await?;
            attempt.transaction.read_only();
            let mut names: Vec<String> = Vec::new();
            while names.len() < BUCKETS_MAX {
                let range = kv::layout::buckets_after(self.id(), names.last().map_or(after, String::as_str));
                let scan = Scan { range, reverse: false, limit: 1 };
                let first = attempt.transaction.scan_rows(Space::KeyValue, &scan).await?.pop();
                let Some((pair, _)) = first else { break };
                names.push(kv::layout::bucket_of(&pair)?);
            }
            Ok(names)
        })
    }
}

struct Call<'a> {
    database: &'a Database,
    request: &'a Request,
    session: &'a Session,
    deadline: Instant,
}

impl Call<'_> {
    async fn read(&self) -> Result<Response, TransactionError> {
        let (database, Request { bucket, operation, .. }) = (self.database, self.request);
        let (caller, mut transaction) = database.authorize_newest(self.session, self.deadline).await?;
        transaction.read_only();
        transaction.limit_reads(self.read_limit());
        let mut view = caller.view(database, &mut transaction);
        let outcome = match operation {
            Operation::Get { key } => Outcome::Entry(kv::get(&mut view, bucket, key).await?),
            Operation::List(list) => Outcome::Page(kv::list(&mut view, bucket, list).await?),
            Operation::Write(_) => unreachable!("a write is not run as a read"),
        };
        Ok(Response { outcome, version: transaction.version() })
    }

    async fn write(&self, write: &Write) -> Result<Response, TransactionError> {
        let options = TransactOptions::until(self.deadline);
        match self.database.transact_request(options, None, |attempt| Box::pin(self.attempt(attempt, write))).await? {
            Committed::Now(Some(written), outcome) => Ok(committed(written, outcome.version)),
            Committed::Now(None, outcome) | Committed::Earlier(outcome) => self.replay(write, &outcome),
        }
    }

    /// Returns what was written, or `None` if that is stored under the idempotency key.
    async fn attempt(&self, attempt: &mut Attempt<'_>, write: &Write) -> Result<Option<Written>, TransactionError> {
        let database = self.database;
        let caller = database.authorize_under(attempt.schema.clone(), self.session, &mut attempt.transaction).await?;
        attempt.transaction.limit_reads(self.read_limit());
        if let Some(key) = self.idempotency_key(&caller)? {
            attempt.use_key(key)?;
        }
        let now_micros = i64::try_from(attempt.now).unwrap_or(i64::MAX);
        let bucket = &self.request.bucket;
        let mut written =
            kv::write(&mut caller.view(database, &mut attempt.transaction), bucket, write, now_micros).await?;
        if self.request.idempotency_key.is_none() {
            return Ok(Some(written));
        }
        // A retried put carries its value again, so the value is not stored twice.
        if let (Change::Put { .. }, Some(entry)) = (&write.change, &mut written.entry) {
            entry.value.clear();
        }
        let answer = postcard::to_vec(&(self.fingerprint(write), written)).expect("plain data can be serialized");
        attempt.store_answer(answer);
        Ok(None)
    }

    fn read_limit(&self) -> ReadLimit {
        self.database.inner.limits.read_limit(self.deadline)
    }

    fn idempotency_key(&self, caller: &Authorization) -> Result<Option<IdempotencyKey>, ApiError> {
        let Some(text) = &self.request.idempotency_key else { return Ok(None) };
        let mut key = mutate::scoped(self.database, caller, text)?;
        key.0.push(KEY_SUFFIX);
        Ok(Some(key))
    }

    fn fingerprint(&self, write: &Write) -> Fingerprint {
        let write = postcard::to_vec(write).expect("plain data can be serialized");
        hash([self.request.bucket.as_bytes(), &write].into_iter())
    }

    /// The response to the first request under an idempotency key.
    fn replay(&self, write: &Write, outcome: &consensus::CommitOutcome) -> Result<Response, TransactionError> {
        mutate::check_not_erased(outcome)?;
        let (fingerprint, mut written): (Fingerprint, Written) =
            postcard::from_bytes(&outcome.answer).map_err(|error| mutate::unreadable(&error))?;
        if fingerprint != self.fingerprint(write) {
            let message = "The idempotency key was used with another request: choose a new key for each.";
            return Err(ApiError::new(Code::BadUserInput, message).into());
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
