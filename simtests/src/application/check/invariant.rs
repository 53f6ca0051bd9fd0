//! The checker `invariant`: each invariant is true after every commit, or at the end, for each user of its role.
//!
//! An invariant that is refused is not true.

use super::blindness::HidingFilters;
use super::buckets::reads_bucket;
use super::cause;
use super::later_users::LaterUsers;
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
    /// Whether any of its answers was judged.
    is_checked: bool,
    hiding_filters: HidingFilters,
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
            let message = "Buckets keep no history, so an invariant can read one only without expiry, jobs, \
                           .jsonl files and --migrate.";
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
                return Err(input(operation, &format!("The invariant {} was rejected: {answer}", operation.name)));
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
    let operation = &invariant.operation;
    let mut viewers = viewers(log, invariant);
    let first_later = viewers.len();
    let versions = Vec::from_iter(moments.iter().map(|(version, ..)| *version));
    let later = LaterUsers::find(past, log, operation, &versions).await?;
    viewers.extend(later.senders.iter().map(|sender| Viewer::new(log, invariant, sender.clone())));

    let mut findings = Vec::new();
    for (nth, &(version, step, micros)) in moments.iter().enumerate() {
        let (held, mut changed) = (viewers.iter().all(|viewer| viewer.failure.is_none()), Vec::new());
        let mut is_checked = false;
        for (index, viewer) in viewers.iter_mut().enumerate() {
            if index >= first_later && !later.is_present(index - first_later, nth) {
                viewer.excuse();
                continue;
            }
            let Some(answer) = viewer.ask(past, log, invariant, version).await? else { continue };
            is_checked = true;
            if matches!(&answer, Answer::Data(data) if *data == viewer.answer) {
                continue;
            }
            match viewer.see(invariant, answer) {
                Ok(before) => changed.push((index, before)),
                Err(finding) => return Ok([findings, vec![(version, *finding)]].concat()),
            }
            record.has_matched |= !operation.is_empty(&viewer.answer);
        }
        if record.blindness.is_none() {
            record.blindness = blindness(past, invariant, &viewers, version).await?;
        }

        let is_background = past.background.contains(&version) && nth > 0 && moments[nth - 1].0 != version;
        record.commits += u64::from(is_checked && (step.is_some() || is_background || invariant.is_final));
        let holds = viewers.iter().all(|viewer| viewer.failure.is_none());
        let cause = changed.into_iter().find(|(index, _)| viewers[*index].failure.is_none() == holds);
        let Some((index, before)) = cause.filter(|_| holds != held) else { continue };
        let viewer = &viewers[index];
        let step = step.filter(|_| !invariant.is_final);
        let (version, (cause, micros)) = match step {
            _ if invariant.is_final => (past.last_version, (Cause::End, trace::micros())),
            Some(step) => (version, (Cause::Step(step), micros)),
            None => {
                let (since, _, earliest) = moments[nth.saturating_sub(1)];
                // A user who has just come had no verdict before.
                let is_new = index >= first_later && before.is_null();
                let version = if is_new { version } else { viewer.changed_at(past, invariant, since, version).await? };
                (version, cause::of(past, log, version, (earliest, micros)).await?)
            }
        };
        if let Some(failure) = &viewer.failure {
            let mut finding = Finding { step, ..finding(log, invariant, failure) };
            if index >= first_later {
                finding.message += &format!("; {} got the role after the setup", viewer.name);
            }
            findings.push((version, finding));
        }
        if record.verdicts.len() < VERDICTS_MAX {
            let (caller, after) = (viewer.name.clone(), viewer.answer.clone());
            record.verdicts.push(InvariantVerdict { holds, version, micros, cause, caller, before, after });
        }
    }

    record.saw_data = record.has_matched;
    record.users = viewers.iter().filter(|viewer| viewer.is_checked && operation.caller.is_user()).count();
    Ok(findings)
}

fn finding(log: &Log, invariant: &Invariant, failure: &str) -> Finding {
    let mut message = failure.to_owned();
    if invariant.is_final {
        message += " at the end";
        message.extend(log.unfinished_jobs.iter().map(|(name, why)| format!("; a job of {name} is left: {why}")));
    }
    Finding::about("invariant", &invariant.operation, message)
}

/// Says for whom the invariant holds at `version` only because its filters miss records.
async fn blindness(
    past: &Past<'_>,
    invariant: &Invariant,
    viewers: &[Viewer],
    version: u64,
) -> Result<Option<String>, Violation> {
    for viewer in viewers.iter().filter(|viewer| viewer.failure.is_none() && !viewer.answer.is_null()) {
        let Viewer { name, hiding_filters, request, session, scope, .. } = viewer;
        let Some(whole) = hiding_filters.whole_answer(past, version, request, session).await? else { continue };
        if let Err(failure) = invariant.expression.check(&whole, scope) {
            return Ok(Some(format!(
                "{name} can read records that its filter misses, because rules hide their {}. With them, {failure}",
                hiding_filters.references()
            )));
        }
    }
    Ok(None)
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

/// Those that exist after the setup.
fn viewers(log: &Log, invariant: &Invariant) -> Vec<Viewer> {
    log.senders(&invariant.operation).into_iter().map(|sender| Viewer::new(log, invariant, sender)).collect()
}

/// The query of an invariant. Its variables are those of its caller or have defaults, so nothing is drawn.
pub(super) fn request(log: &Log, invariant: &Invariant, scope: &mut Variables) -> Request {
    let sent = Values::new(&log.workload, 0).bind(&invariant.operation, scope, &mut Rng::stream(0, "invariant"));
    let variables = sent.map(|sent| Value::Object(sent).to_string());
    Request { query: invariant.operation.text.clone(), variables, ..Request::default() }
}

impl Viewer {
    fn new(log: &Log, invariant: &Invariant, Sender { name, session, mut scope }: Sender) -> Viewer {
        let request = request(log, invariant, &mut scope);
        let hiding_filters = HidingFilters::of(&log.workload.catalog, invariant, &scope);
        Viewer { name, session, request, scope, answer: Value::Null, failure: None, is_checked: false, hiding_filters }
    }

    /// Its answer at a version, unless that is not to be judged.
    async fn ask(
        &mut self,
        past: &Past<'_>,
        log: &Log,
        invariant: &Invariant,
        version: u64,
    ) -> Result<Option<Answer>, Violation> {
        let answer = past.answer(version, &self.request, &self.session).await?;
        if let Answer::Refused { code, .. } = &answer
            && is_excused(past, log, invariant, self, version, code).await?
        {
            self.excuse();
            return Ok(None);
        }
        // The replay has ended early, and a bucket has no other past.
        if answer == Answer::Unknown {
            return Ok(None);
        }

        self.is_checked = true;
        Ok(Some(answer))
    }

    /// The invariant need not hold for it at the current version.
    fn excuse(&mut self) {
        self.answer = Value::Null;
        self.failure = None;
    }

    /// The first version after `since` with the verdict that it has at `version`.
    async fn changed_at(
        &self,
        past: &Past<'_>,
        invariant: &Invariant,
        since: u64,
        version: u64,
    ) -> Result<u64, Violation> {
        let holds = self.failure.is_none();
        let has_changed = |answer: Answer| match answer {
            Answer::Data(data) => invariant.expression.check(&data, &self.scope).is_ok() == holds,
            Answer::Refused { .. } => !holds,
            Answer::Unknown => false,
        };
        cause::first_version(past, (&self.request, &self.session), (since, version), &has_changed).await
    }

    /// Judges an answer, and returns the one before.
    ///
    /// # Errors
    /// Bad input: the answer does not show what the invariant is about.
    fn see(&mut self, invariant: &Invariant, answer: Answer) -> Result<Value, Box<Finding>> {
        let operation = &invariant.operation;
        let Answer::Data(data) = answer else {
            self.failure = Some(format!("it was rejected with {answer}"));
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
