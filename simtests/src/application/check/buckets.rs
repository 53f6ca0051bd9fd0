//! The past of queries that read a bucket. Buckets keep no history, so the replay answers these queries as it goes.

use super::entries::READS;
use super::invariant;
use super::past::{Answer, Commit};
use crate::application::file::Operation;
use crate::application::record::StepKind;
use crate::application::run::Log;
use std::collections::BTreeMap;
use std::ops::{Range, RangeInclusive};
use std::sync::Arc;
use vivarium_schema::{Database, Request, Session};

/// What the checkers will ask, and the answers so far.
#[derive(Default)]
pub(super) struct BucketReads {
    questions: Vec<Question>,
    /// By the query's name and by the first version, each with the version at which it ends.
    answers: BTreeMap<String, BTreeMap<u64, (u64, Answer)>>,
}

struct Question {
    name: String,
    request: Arc<Request>,
    session: Session,
    versions: RangeInclusive<u64>,
}

impl BucketReads {
    /// Invariants are asked at all versions. A step is asked from its own to the newest write that it could miss or
    /// that could rest on it.
    pub(super) fn new(log: &Log, commits: &[Commit]) -> BucketReads {
        let mut questions = Vec::new();
        for declared in log.workload.invariants.iter().filter(|declared| reads_bucket(&declared.operation)) {
            for mut sender in log.senders(&declared.operation) {
                let request = invariant::request(log, declared, &mut sender.scope);
                questions.push(Question::new(&request, sender.session, log.first_version..=u64::MAX));
            }
        }
        for (index, step) in log.steps.iter().enumerate() {
            let Some((call, first)) = step.answers().next() else { continue };
            // A cursor holds the version of its read, which the replay need not have.
            let has_cursor = call.request.query.contains("ursor");
            if step.record.kind == StepKind::Mutation || has_cursor || !reads_bucket(&log.declared(index).operation) {
                continue;
            }
            let matters = |other: usize| {
                let record = &log.steps[other].record;
                record.flow == step.record.flow || other < index && record.client == step.record.client
            };
            let writes = commits.iter().filter(|commit| commit.step.is_some_and(matters)).map(|commit| commit.version);
            let last = writes.chain(step.answers().map(|(_, version)| version)).fold(first, u64::max);
            questions.push(Question::new(&call.request, step.session.clone(), first..=last));
        }
        BucketReads { questions, answers: BTreeMap::new() }
    }

    /// Asks a database that holds the state of `versions`.
    pub(super) async fn ask(&mut self, database: &Database, versions: Range<u64>) {
        for Question { name, request, session, versions: asked } in &self.questions {
            let answers = self.answers.entry(name.clone()).or_default();
            let is_asked = *asked.start() < versions.end && versions.start <= *asked.end();
            if is_asked && !answers.contains_key(&versions.start) {
                let answer = Answer::of(&database.execute(request.clone(), session).await);
                answers.insert(versions.start, (versions.end, answer));
            }
        }
    }

    pub(super) fn answer(&self, version: u64, request: &Request, session: &Session) -> Answer {
        let latest =
            self.answers.get(&name(request, session)).and_then(|answers| answers.range(..=version).next_back());
        latest.filter(|(_, (end, _))| version < *end).map_or(Answer::Unknown, |(_, (_, answer))| answer.clone())
    }
}

impl Question {
    fn new(request: &Request, session: Session, versions: RangeInclusive<u64>) -> Question {
        let query = request.query.strip_prefix("subscription").map(|rest| format!("query{rest}"));
        let asked = Request { query: query.unwrap_or_else(|| request.query.clone()), ..request.clone() };
        Question { name: name(request, &session), request: Arc::new(asked), session, versions }
    }
}

pub(super) fn reads_bucket(operation: &Operation) -> bool {
    operation.selected.iter().any(|root| READS.contains(&root.field.as_str()))
}

/// Equal for equal questions.
fn name(request: &Request, session: &Session) -> String {
    format!("{} {:?} {session:?}", request.query, request.variables)
}
