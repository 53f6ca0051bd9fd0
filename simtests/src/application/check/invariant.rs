//! The checker `invariant`: each invariant is true after every commit, for each user of its role.

use super::buckets::reads_bucket;
use super::cause;
use super::past::{Answer, Past, epoch};
use super::replay::is_replayable;
use crate::application::file::{Invariant, Position, Variables};
use crate::application::record::{Cause, Finding, INPUT, InvariantRecord, InvariantVerdict};
use crate::application::run::{Log, Sender, input};
use crate::application::values::Values;
use crate::check::Violation;
use crate::rng::Rng;
use crate::trace;
use serde_json::Value;
use vivarium_schema::{Database, Request, Session};

/// The most changes of one invariant's verdict that a record keeps: each has two answers.
const VERDICTS_MAX: usize = 8;
/// The errors of a user who is gone, or has lost the role.
const NO_LONGER_A_CALLER: [&str; 4] = ["NOT_FOUND", "UNAUTHENTICATED", "FORBIDDEN", "GRAPHQL_VALIDATION_FAILED"];

/// An invariant as one user sees it.
struct Viewer {
    name: String,
    session: Session,
    request: Request,
    scope: Variables,
    /// Its last answer, and why the invariant is false of that.
    answer: Value,
    failure: Option<String>,
}

/// A version to check, with its step and its time.
type Moment = (u64, Option<usize>, u64);

/// Refuses an invariant that does not hold after the setup.
pub async fn first_state(database: &Database, log: &Log) -> Result<(), Violation> {
    for invariant in &log.workload.invariants {
        let operation = &invariant.operation;
        if operation.text.contains("@asOf") {
            return Err(input(operation, "An invariant is read after every commit: leave out @asOf."));
        }
        if reads_bucket(operation) && !is_replayable(log) {
            let message =
                "Buckets keep no history, so an invariant can read one only without expiry, jobs and --migrate.";
            return Err(input(operation, message));
        }
        if log.module.as_ref().is_some_and(|module| module.is_action(operation)) {
            return Err(input(operation, "An invariant is read after every commit, so it cannot call an action."));
        }
        if log.module.as_ref().is_some_and(|module| module.hides_past_of(operation)) {
            let message = "Buckets and the clock keep no history, so an invariant cannot call a function that has a clock, \
                           or one of a module that uses buckets.";
            return Err(input(operation, message));
        }
        for mut viewer in viewers(log, invariant) {
            let answer = Answer::of(&database.execute(viewer.request.clone().into(), &viewer.session).await);
            viewer.see(invariant, answer).map_err(|finding| finding.violation())?;
            if let Some(reason) = viewer.failure {
                let is_one_of_several = viewer.name != operation.caller.role();
                let whom = if is_one_of_several { format!(" for {}", viewer.name) } else { String::new() };
                let message = format!("The invariant {} is false{whom} before any step: {reason}.", operation.name);
                return Err(input(operation, &message));
            }
        }
    }
    Ok(())
}

/// Fills in the log's invariants. The findings are in the order of their commits.
pub(super) async fn check(past: &Past<'_>, log: &mut Log) -> Result<Vec<Finding>, Violation> {
    let moments = moments(past, log);
    let mut findings = Vec::new();
    for (index, invariant) in log.workload.clone().invariants.iter().enumerate() {
        let mut record = log.invariants[index].clone();
        findings.extend(follow(past, log, (invariant, &mut record), &moments).await?);
        log.invariants[index] = record;
    }
    findings.sort_by_key(|(version, _)| *version);
    Ok(findings.into_iter().map(|(_, finding)| finding).collect())
}

/// Each commit of a step or a job. Where a migration, an expiry or a job commits too, also the versions just before those and the last
/// one, so that no step is blamed for them.
fn moments(past: &Past<'_>, log: &Log) -> Vec<Moment> {
    let mut moments = vec![(log.first_version, None, log.began_micros)];
    let has_other_commits = !is_replayable(log);
    for (commit, step) in past.step_commits() {
        moments.extend(has_other_commits.then_some((commit.version - 1, None, commit.micros)));
        moments.push((commit.version, Some(step), commit.micros));
    }
    let (epoch, end) = (epoch(), trace::micros());
    let of_job = |version: &u64| (*version, None, version.saturating_sub(epoch).clamp(log.began_micros, end));
    moments.extend(past.background.iter().map(of_job));
    moments[1..].sort_by_key(|(version, step, _)| (*version, step.is_none()));
    moments.extend(has_other_commits.then(|| (past.last_version, None, trace::micros())));
    moments
}

/// Evaluates one invariant at every moment.
async fn follow(
    past: &Past<'_>,
    log: &Log,
    (invariant, record): (&Invariant, &mut InvariantRecord),
    moments: &[Moment],
) -> Result<Vec<(u64, Finding)>, Violation> {
    let (operation, mut viewers, mut findings) = (&invariant.operation, viewers(log, invariant), Vec::new());
    for (nth, &(version, step, micros)) in moments.iter().enumerate() {
        let (held, mut changed) = (viewers.iter().all(|viewer| viewer.failure.is_none()), Vec::new());
        for (index, viewer) in viewers.iter_mut().enumerate() {
            let before = match past.answer(version, &viewer.request, &viewer.session).await? {
                Answer::Refused { code, .. } if is_excused(log, invariant, &code) => {
                    viewer.failure = None;
                    continue;
                }
                Answer::Data(data) if data == viewer.answer => continue,
                // The replay has ended early, and a bucket has no other past.
                Answer::Unknown => continue,
                answer => viewer.see(invariant, answer),
            };
            match before {
                Ok(before) => changed.push((index, before)),
                Err(finding) => return Ok([findings, vec![(version, *finding)]].concat()),
            }
            record.saw_data |= !operation.is_empty(&viewer.answer);
        }
        let is_background = past.background.contains(&version) && nth > 0 && moments[nth - 1].0 != version;
        record.commits += u64::from(step.is_some() || is_background);
        let holds = viewers.iter().all(|viewer| viewer.failure.is_none());
        let cause = changed.into_iter().find(|(index, _)| viewers[*index].failure.is_none() == holds);
        let Some((index, before)) = cause.filter(|_| holds != held) else { continue };
        let Viewer { name, answer, failure, request, session, scope } = &viewers[index];
        let (version, (cause, micros)) = match step {
            Some(step) => (version, (Cause::Step(step), micros)),
            None => {
                let (since, _, earliest) = moments[nth.saturating_sub(1)];
                let has_changed = |answer: Answer| matches!(answer, Answer::Data(data) if invariant.expression.check(&data, scope).is_ok() == holds);
                let version = cause::first_version(past, (request, session), (since, version), &has_changed).await?;
                (version, cause::of(past, log, version, (earliest, micros)).await?)
            }
        };
        if let Some(message) = failure.clone() {
            findings.push((version, Finding { step, ..Finding::about("invariant", operation, message) }));
        }
        if record.verdicts.len() < VERDICTS_MAX {
            let (caller, after) = (name.clone(), answer.clone());
            record.verdicts.push(InvariantVerdict { holds, version, micros, cause, caller, before, after });
        }
    }
    Ok(findings)
}

/// True for a user who no longer has the role, and for a query that a migration made invalid, which `migration` reports.
fn is_excused(log: &Log, invariant: &Invariant, code: &str) -> bool {
    invariant.operation.caller.is_user() && NO_LONGER_A_CALLER.contains(&code)
        || log.migration.is_some() && super::migration::INVALID.contains(&code)
}

fn viewers(log: &Log, invariant: &Invariant) -> Vec<Viewer> {
    let viewer = |Sender { name, session, mut scope }: Sender| {
        let request = request(log, invariant, &mut scope);
        Viewer { name, session, request, scope, answer: Value::Null, failure: None }
    };
    log.senders(&invariant.operation).into_iter().map(viewer).collect()
}

/// The query of an invariant. Its variables are those of its caller or have defaults, so nothing is drawn.
pub(super) fn request(log: &Log, invariant: &Invariant, scope: &mut Variables) -> Request {
    let sent = Values::new(&log.workload, 0).bind(&invariant.operation, scope, &mut Rng::stream(0, "invariant"));
    let variables = sent.map(|sent| Value::Object(sent).to_string());
    Request { query: invariant.operation.text.clone(), variables, ..Request::default() }
}

impl Viewer {
    /// Judges an answer, and returns the one before.
    ///
    /// # Errors
    /// Bad input: the answer does not show what the invariant is about.
    fn see(&mut self, invariant: &Invariant, answer: Answer) -> Result<Value, Box<Finding>> {
        let operation = &invariant.operation;
        let bad = |position: &Position, message: String| {
            Box::new(Finding { location: position.to_string(), ..Finding::about(INPUT, operation, message) })
        };
        let Answer::Data(data) = answer else {
            return Err(bad(&operation.position, format!("The invariant {} is refused: {answer}", operation.name)));
        };
        if let Some(error) = operation.full_page(&data) {
            return Err(bad(&error.position, error.message));
        }
        self.failure = invariant.expression.check(&data, &self.scope).err();
        Ok(std::mem::replace(&mut self.answer, data))
    }
}
