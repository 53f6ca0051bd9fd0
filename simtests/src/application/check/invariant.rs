//! The checker `invariant`: each invariant is true after every commit, or at the end, for each user of its role.
//!
//! An invariant that is refused is not true.

use super::buckets::reads_bucket;
use super::cause;
use super::past::{Answer, Past, epoch};
use super::replay::is_replayable;
use crate::application::file::{Invariant, ME, Users, Variables};
use crate::application::record::{Cause, Finding, INPUT, InvariantRecord, InvariantVerdict};
use crate::application::run::{Log, Sender, input};
use crate::application::values::Values;
use crate::check::Violation;
use crate::rng::Rng;
use crate::trace;
use serde_json::{Value, json};
use vivarium_schema::{Database, Request, Session};

/// The most changes of one invariant's verdict that a record keeps: each has two answers.
const VERDICTS_MAX: usize = 8;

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
            if !matches!(answer, Answer::Data(_)) {
                return Err(input(operation, &format!("The invariant {} is refused: {answer}", operation.name)));
            }
            viewer.see(invariant, answer).map_err(|finding| finding.violation())?;
            if let Some(reason) = viewer.failure.filter(|_| !invariant.is_final) {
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
        let moments = if invariant.is_final { &moments[moments.len() - 1..] } else { &moments[..] };
        findings.extend(follow(past, log, (invariant, &mut record), moments).await?);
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
        let mut is_checked = false;
        for (index, viewer) in viewers.iter_mut().enumerate() {
            let answer = past.answer(version, &viewer.request, &viewer.session).await?;
            let is_judged = match &answer {
                Answer::Data(_) => true,
                Answer::Refused { code, .. } => !is_excused(past, log, invariant, viewer, version, code).await?,
                // The replay has ended early, and a bucket has no other past.
                Answer::Unknown => continue,
            };
            is_checked |= is_judged;
            let before = match answer {
                _ if !is_judged => {
                    viewer.answer = Value::Null;
                    viewer.failure = None;
                    continue;
                }
                Answer::Data(data) if data == viewer.answer => continue,
                answer => viewer.see(invariant, answer),
            };
            match before {
                Ok(before) => changed.push((index, before)),
                Err(finding) => return Ok([findings, vec![(version, *finding)]].concat()),
            }
            record.saw_data |= !operation.is_empty(&viewer.answer);
        }
        let is_background = past.background.contains(&version) && nth > 0 && moments[nth - 1].0 != version;
        record.commits += u64::from(is_checked && (step.is_some() || is_background || invariant.is_final));
        let holds = viewers.iter().all(|viewer| viewer.failure.is_none());
        let cause = changed.into_iter().find(|(index, _)| viewers[*index].failure.is_none() == holds);
        let Some((index, before)) = cause.filter(|_| holds != held) else { continue };
        let Viewer { name, answer, failure, request, session, scope } = &viewers[index];
        let step = step.filter(|_| !invariant.is_final);
        let (version, (cause, micros)) = match step {
            _ if invariant.is_final => (past.last_version, (Cause::End, trace::micros())),
            Some(step) => (version, (Cause::Step(step), micros)),
            None => {
                let (since, _, earliest) = moments[nth.saturating_sub(1)];
                let has_changed = |answer: Answer| match answer {
                    Answer::Data(data) => invariant.expression.check(&data, scope).is_ok() == holds,
                    Answer::Refused { .. } => !holds,
                    Answer::Unknown => false,
                };
                let version = cause::first_version(past, (request, session), (since, version), &has_changed).await?;
                (version, cause::of(past, log, version, (earliest, micros)).await?)
            }
        };
        if let Some(mut message) = failure.clone() {
            if invariant.is_final {
                message += " at the end";
                message
                    .extend(log.unfinished_jobs.iter().map(|(name, why)| format!("; a job of {name} is left: {why}")));
            }
            findings.push((version, Finding { step, ..Finding::about("invariant", operation, message) }));
        }
        if record.verdicts.len() < VERDICTS_MAX {
            let (caller, after) = (name.clone(), answer.clone());
            record.verdicts.push(InvariantVerdict { holds, version, micros, cause, caller, before, after });
        }
    }
    Ok(findings)
}

/// True for a user who is gone at that version or has lost the role, and for a query that a migration made invalid, which
/// `migration` reports.
async fn is_excused(
    past: &Past<'_>,
    log: &Log,
    invariant: &Invariant,
    viewer: &Viewer,
    version: u64,
    code: &str,
) -> Result<bool, Violation> {
    if log.migration.is_some() && super::migration::INVALID.contains(&code) {
        return Ok(true);
    }
    let Some(users) = log.workload.users.iter().find(|users| users.caller == invariant.operation.caller) else {
        return Ok(false);
    };
    let list = Request { query: users.list.text.clone(), ..Request::default() };
    Ok(match past.answer(version, &list, &Session::admin()).await? {
        Answer::Data(listed) => Users::ids(&listed).iter().all(|id| viewer.scope[ME] != *id),
        // A migration has changed the collection of the users.
        Answer::Refused { .. } | Answer::Unknown => log.migration.is_some(),
    })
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
        let Answer::Data(data) = answer else {
            self.failure = Some(format!("it is refused with {answer}"));
            return Ok(std::mem::replace(&mut self.answer, json!({ "refused": true })));
        };
        if let Some(error) = operation.full_page(&data) {
            let location = error.position.to_string();
            return Err(Box::new(Finding { location, ..Finding::about(INPUT, operation, error.message) }));
        }
        self.failure = invariant.expression.check(&data, &self.scope).err();
        Ok(std::mem::replace(&mut self.answer, data))
    }
}
