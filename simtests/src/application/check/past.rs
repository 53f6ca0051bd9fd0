//! The past of a run: which requests committed, in which order, and what a query answered at any version.

use super::buckets::{BucketReads, reads_bucket};
use super::entries::Entries;
use crate::application::record::Outcome;
use crate::application::run::{Log, data_of, outcome_of};
use crate::check::Violation;
use crate::trace;
use madsim::time::sleep;
use serde_json::Value;
use std::collections::BTreeSet;
use std::fmt::Debug;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;
use vivarium_consensus::{Consistency, Transaction};
use vivarium_schema::catalog::Collection;
use vivarium_schema::database::{WitnessedCall, WitnessedCommit};
use vivarium_schema::{Database, Request, Response, Session};
use vivarium_storage::runtime::{Runtime, now};
use vivarium_storage::{Cell, DocumentId, Space, Version, key};

/// A healed node begins a transaction within this time.
const BEGIN_TIME_MAX: Duration = Duration::from_secs(30);
/// Attempts of a read. One fails while its node reopens, which it does when it meets a rotten table.
const ATTEMPTS_MAX: usize = 20;
const RETRY_DELAY: Duration = Duration::from_millis(500);
/// The changes that are read at once.
const CHANGES_PAGE: usize = 1_000;

/// A database whose clients have finished.
pub(super) struct Past<'d> {
    pub(super) database: &'d Database,
    /// Those of the setup and of the steps, by version.
    pub(super) commits: Vec<Commit>,
    /// If jobs run: the versions after the setup at which anything but a step wrote records.
    pub(super) background: BTreeSet<u64>,
    /// The queries that have no past, because their functions may read buckets.
    opaque: BTreeSet<String>,
    /// The newest version that is checked.
    pub(super) last_version: u64,
    pub(super) buckets: BucketReads,
    pub(super) entries: Entries,
}

/// A request that committed.
#[derive(Clone)]
pub(super) struct Commit {
    pub(super) version: u64,
    /// None for the setup.
    pub(super) step: Option<usize>,
    /// When, as nearly as the leader's clock and the client's tell.
    pub(super) micros: u64,
    pub(super) request: Arc<Request>,
    pub(super) session: Session,
    pub(super) made: Made,
}

/// How a request has made a commit.
#[derive(Clone)]
pub(super) enum Made {
    /// As its one transaction.
    Whole(WitnessedCommit),
    /// As a call of its action, after so many commits of the same export, or as the function of its hook.
    Call(WitnessedCall, usize),
}

/// What a query answers at a version.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Answer {
    Data(Value),
    Refused {
        code: String,
        message: String,
    },
    /// It has no past, or the node could not tell.
    Unknown,
}

impl<'d> Past<'d> {
    /// Finds the commits, and notes them in the attempts of the log.
    pub(super) async fn new(database: &'d Database, log: &mut Log) -> Result<Past<'d>, Violation> {
        let last_version = newest_version(database).await?;
        let epoch = epoch();
        let commit_of = |request: &Arc<Request>, session: &Session, step| {
            let witnessed = database.commit_of(request).map_err(unreadable)?;
            let commit = witnessed.and_then(|witnessed| {
                let version = witnessed.response.version?.0;
                let (micros, request, session) = (version.saturating_sub(epoch), request.clone(), session.clone());
                Some(Commit { version, step, micros, request, session, made: Made::Whole(witnessed) })
            });
            Ok::<_, Violation>(commit.filter(|commit| commit.version <= last_version))
        };
        let mut commits = Vec::new();
        for request in &log.setup {
            commits.extend(commit_of(request, &Session::admin(), None)?);
        }
        for (index, step) in log.steps.iter_mut().enumerate() {
            for (call, attempt) in step.calls.iter().zip(&mut step.record.attempts) {
                let Some(commit) = commit_of(&call.request, &step.session, Some(index))? else { continue };
                attempt.committed = Some(commit.version);
                let latest = attempt.outcome.version().map_or(u64::MAX, |_| attempt.ended_micros);
                commits.push(Commit { micros: commit.micros.clamp(attempt.begun_micros, latest), ..commit });
            }
        }
        commits.extend(calls_of_actions(database, log, last_version).await?);
        commits.sort_by_key(|commit| commit.version);
        let entries = Entries::new(log, &commits);
        let operations = log.workload.steps().map(|step| &step.operation);
        let opaque = operations.filter(|it| log.module.as_ref().is_some_and(|module| module.hides_past_of(it)));
        let (opaque, buckets) = (opaque.map(|operation| operation.text.clone()).collect(), BucketReads::default());
        let mut past = Past { database, commits, background: BTreeSet::new(), opaque, last_version, buckets, entries };
        if log.has_jobs() {
            past.background = past.background_versions(log).await?;
        }
        Ok(past)
    }

    async fn background_versions(&self, log: &Log) -> Result<BTreeSet<u64>, Violation> {
        let mut versions = BTreeSet::new();
        for collection in &log.workload.catalog.collections {
            let (mut transaction, mut after) = (self.begin(self.last_version).await?, Version(log.first_version));
            while after.0 < self.last_version {
                let page = transaction.changes(self.database.id(), collection.id, after, CHANGES_PAGE).await;
                let page = page.map_err(unreadable)?;
                versions.extend(page.commits.iter().map(|commit| commit.version.0));
                after = page.through;
            }
        }
        Ok(&versions - &self.commits.iter().map(|commit| commit.version).collect())
    }

    /// The versions in a range at which a step or a job committed, in no order.
    pub(super) fn versions(&self, range: Range<u64>) -> impl Iterator<Item = u64> {
        let all = self.commits.iter().map(|commit| commit.version).chain(self.background.iter().copied());
        all.filter(move |version| range.contains(version))
    }

    /// The commits of steps, each with its step.
    pub(super) fn step_commits(&self) -> impl DoubleEndedIterator<Item = (&Commit, usize)> {
        self.commits.iter().filter_map(|commit| Some((commit, commit.step?)))
    }

    pub(super) async fn answer(&self, version: u64, request: &Request, session: &Session) -> Result<Answer, Violation> {
        if self.opaque.contains(&request.query) {
            return Ok(Answer::Unknown);
        }
        let mut attempts = 0;
        loop {
            let Some(response) = self.database.execute_at(Version(version), request, session).await else {
                return Ok(self.buckets.answer(version, request, session));
            };
            match Answer::of(&response) {
                Answer::Unknown => {}
                Answer::Refused { code, .. } if code == "TRANSACTION_CONFLICT" => {}
                answer => return Ok(answer),
            }
            attempts += 1;
            if attempts == ATTEMPTS_MAX {
                let body = String::from_utf8_lossy(&response.body);
                return Err(unreadable(format!("{} at version {version}: {body}", request.query)));
            }
            sleep(RETRY_DELAY).await;
        }
    }

    /// What the query of a step answers at a version, to see what a commit changed for it. See [`Entries`].
    pub(super) async fn step_answer(&self, log: &Log, step: usize, version: u64) -> Result<Answer, Violation> {
        let (logged, operation) = (&log.steps[step], &log.declared(step).operation);
        let Some(call) = logged.calls.first() else { return Ok(Answer::Unknown) };
        match self.answer(version, &call.request, &logged.session).await? {
            // The entries know nothing of what functions write.
            Answer::Unknown if reads_bucket(operation) && !log.module.as_ref().is_some_and(|it| it.uses_buckets) => {
                self.entries.answer(self, version, (operation, &call.request, &logged.session)).await
            }
            answer => Ok(answer),
        }
    }

    /// The records of a collection that the commit of `version` wrote or deleted.
    pub(super) async fn written(&self, of: &Collection, version: u64) -> Result<Vec<DocumentId>, Violation> {
        let mut transaction = self.begin(version).await?;
        let page = transaction.changes(self.database.id(), of.id, Version(version - 1), 1).await;
        let changes = page.map_err(unreadable)?.commits.into_iter().flat_map(|commit| commit.changes);
        Ok(changes.map(|change| change.id).collect())
    }

    /// A record as it was at `version`.
    pub(super) async fn stored(
        &self,
        of: &Collection,
        id: DocumentId,
        version: u64,
    ) -> Result<Option<Cell>, Violation> {
        let keys = [key::document(self.database.id(), of.id, id)];
        Ok(self.begin(version).await?.get_many(Space::Document, &keys).await.map_err(unreadable)?.pop().flatten())
    }

    /// A transaction that reads `version`.
    pub(super) async fn begin(&self, version: u64) -> Result<Transaction, Violation> {
        let begun = self.database.node().begin(Consistency::At(Version(version)), now() + BEGIN_TIME_MAX).await;
        let mut transaction = begun.map_err(unreadable)?;
        transaction.read_only();
        Ok(transaction)
    }
}

/// The commits of all calls that the actions and the webhooks of steps have made.
async fn calls_of_actions(database: &Database, log: &Log, last_version: u64) -> Result<Vec<Commit>, Violation> {
    let mut commits = Vec::new();
    for (index, step) in log.steps.iter().enumerate().filter(|(index, _)| log.commits_by_calls(*index)) {
        for (sent, attempt) in step.calls.iter().zip(&step.record.attempts) {
            let begun = database.node().begin(Consistency::At(Version(last_version)), now() + BEGIN_TIME_MAX).await;
            let mut snapshot = begun.map_err(unreadable)?;
            let calls = database.calls_of(&sent.request, &mut snapshot).await.map_err(unreadable)?;
            for (at, (Version(version), call)) in calls.iter().enumerate() {
                let earlier = calls[..at].iter().filter(|(_, other)| other.export == call.export).count();
                let latest = attempt.outcome.version().map_or(u64::MAX, |_| attempt.ended_micros);
                commits.push(Commit {
                    version: *version,
                    step: Some(index),
                    micros: version.saturating_sub(epoch()).clamp(attempt.begun_micros, latest),
                    request: sent.request.clone(),
                    session: step.session.clone(),
                    made: Made::Call(call.clone(), earlier),
                });
            }
        }
    }
    Ok(commits)
}

impl Commit {
    /// `None` for a call of an action.
    pub(super) fn witnessed(&self) -> Option<&WitnessedCommit> {
        if let Made::Whole(witnessed) = &self.made { Some(witnessed) } else { None }
    }

    /// What tells it from the other commits of one run of an action.
    pub(super) fn part(&self) -> Option<(&str, usize)> {
        if let Made::Call(call, earlier) = &self.made { Some((&call.export, *earlier)) } else { None }
    }
}

/// The version that a right clock gives to the beginning of the run.
pub(super) fn epoch() -> u64 {
    Runtime::seeded(0).now_micros() - trace::micros()
}

/// A version that is no older than any acknowledged commit.
pub async fn newest_version(database: &Database) -> Result<u64, Violation> {
    let begun = database.node().begin(Consistency::Strong, now() + BEGIN_TIME_MAX).await;
    Ok(begun.map_err(unreadable)?.version().0)
}

/// A read that a healed cluster must answer has failed.
pub(super) fn unreadable(error: impl Debug) -> Violation {
    Violation::new("recovery", "unreadable", format!("a read of the past fails: {error:?}"))
}

impl Answer {
    pub(super) fn of(response: &Response) -> Answer {
        match outcome_of(response) {
            (Outcome::Succeeded { .. }, body) => Answer::Data(data_of(body)),
            (Outcome::Refused { code, message }, _) => Answer::Refused { code, message },
            (Outcome::Unknown { .. } | Outcome::Skipped, _) => Answer::Unknown,
        }
    }
}

impl std::fmt::Display for Answer {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Answer::Data(data) => write!(f, "{data}"),
            Answer::Refused { code, message } => write!(f, "{code}: {message}"),
            Answer::Unknown => f.write_str("unknown"),
        }
    }
}
