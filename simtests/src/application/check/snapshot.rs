//! Vivarium's side of an application's answers. `durability`: an acknowledged mutation has committed, and a refused one
//! has not. `snapshot`: an answer or a message is that of its version, and the version is as new as was asked.

use super::past::{Answer, Past};
use crate::application::record::{Finding, Outcome, StepKind};
use crate::application::run::{Log, LoggedStep, data_of};
use crate::check::Violation;
use serde_json::Value;
use vivarium_schema::Request;
use vivarium_storage::runtime::sometimes;

/// The first finding of each step.
pub(super) async fn check(past: &Past<'_>, log: &Log) -> Result<Vec<Finding>, Violation> {
    let acknowledged = acknowledged(log);
    let mut findings = Vec::new();
    // An action is no transaction, and a repeat gets the version of the first. A hook tells no version.
    for (index, step) in log.steps.iter().enumerate().filter(|(index, _)| !log.commits_by_calls(*index)) {
        let (checker, message) = match step.record.kind {
            StepKind::Mutation => ("durability", misreported(past, step)),
            _ if step.calls.iter().any(|call| call.token.is_some()) => {
                ("snapshot", wrong_changes(past, log, step).await)
            }
            _ => ("snapshot", wrong_answer(past, step).await?),
        };
        findings.extend(message.map(|message| log.finding(checker, index, message)));
        findings.extend(too_old(&acknowledged, step).map(|message| log.finding("snapshot", index, message)));
    }
    Ok(findings)
}

fn misreported(past: &Past<'_>, step: &LoggedStep) -> Option<String> {
    let is_commit = |version: &u64| past.commits.binary_search_by_key(version, |commit| commit.version).is_ok();
    step.record.attempts.iter().find_map(|attempt| match (&attempt.outcome, attempt.committed) {
        (Outcome::Succeeded { version }, committed)
            if !is_commit(version) || committed.is_some_and(|it| it != *version) =>
        {
            Some(format!("it was acknowledged at version {version}, but its commit is {committed:?}"))
        }
        (Outcome::Refused { code, .. }, Some(version)) => {
            Some(format!("it was rejected with {code}, but committed at version {version}"))
        }
        _ => None,
    })
}

async fn wrong_answer(past: &Past<'_>, step: &LoggedStep) -> Result<Option<String>, Violation> {
    let answers: Vec<_> = step.answers().collect();
    for (call, version) in answers {
        let right = past.answer(version, &call.request, &step.session).await?;
        let is_comparable = match &right {
            Answer::Unknown => false,
            // A later page of a pinned snapshot obeys the caller's newest rights.
            _ => !call.request.query.contains("SNAPSHOT"),
        };
        if is_comparable && right != Answer::Data(call.data.clone()) {
            return Ok(Some(format!("it returned {}, but version {version} has {right}", call.data)));
        }
    }
    Ok(None)
}

/// Reads a change stream again from its first token. The client must have received the same changes, across all cuts.
async fn wrong_changes(past: &Past<'_>, log: &Log, step: &LoggedStep) -> Option<String> {
    // A stream shows old changes in today's schema, and refuses the tokens of lost commits.
    if log.migration.is_some() || log.has_lost_commits {
        return None;
    }
    let ((first, mut position), (_, last)) = (step.answers().next()?, step.answers().last()?);
    let received: Vec<Value> = step.answers().skip(1).flat_map(|(call, _)| changes(&call.data)).collect();
    let request = Request { resume_after: first.token, ..Request::clone(&first.request) };
    // A caller whose rights have changed is refused.
    let mut stream = past.database.subscribe(request, &step.session).await.ok()?;
    let (mut right, mut due) = (Vec::new(), 0);
    while position < last {
        let message = stream.next().await.ok()?;
        right.extend(changes(&data_of(serde_json::from_slice(&message.body).ok()?)));
        position = message.version.0;
        due = if position <= last { right.len() } else { due };
    }
    sometimes("an application's change stream is read again");
    let is_right = right.starts_with(&received) && received.len() >= due;
    (!is_right).then(|| format!("it received {}, but the stream has {}", Value::from(received), Value::from(right)))
}

/// The list in the one root field of a stream's message.
fn changes(data: &Value) -> Vec<Value> {
    let lists = data.as_object().into_iter().flat_map(|fields| fields.values()).filter_map(Value::as_array);
    lists.flatten().cloned().collect()
}

/// When each answer arrived, with the newest version that any had by then.
fn acknowledged(log: &Log) -> Vec<(u64, u64)> {
    let steps = log.steps.iter().filter(|step| step.record.kind != StepKind::Subscription);
    let attempts = steps.flat_map(|step| &step.record.attempts);
    let mut all: Vec<_> = attempts.filter_map(|each| Some((each.ended_micros, each.outcome.version()?))).collect();
    all.sort_unstable();
    let mut newest = 0;
    for (_, version) in &mut all {
        newest = newest.max(*version);
        *version = newest;
    }
    all
}

/// Real-time order: a commit or a strong read is no older than any answer before it began.
fn too_old(acknowledged: &[(u64, u64)], step: &LoggedStep) -> Option<String> {
    step.calls.iter().zip(&step.record.attempts).find_map(|(call, attempt)| {
        let is_strong = !call.request.query.contains("@consistency") && !call.request.query.contains("@asOf");
        let version = match step.record.kind {
            StepKind::Mutation => attempt.committed? - 1,
            StepKind::Query if is_strong => attempt.outcome.version()?,
            StepKind::Query | StepKind::Subscription => return None,
        };
        let before = acknowledged.partition_point(|(ended, _)| *ended < attempt.begun_micros);
        let (_, newest) = acknowledged[..before].last().filter(|(_, newest)| *newest > version)?;
        Some(format!("it saw version {version}, although {newest} was acknowledged before it began"))
    })
}
