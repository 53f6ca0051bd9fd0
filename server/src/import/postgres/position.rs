//! A follower's position, stored in the target database.
//!
//! Invariant: the position advances in the same commit as the steps it covers, and only from the value that this
//! follower last saw.

use super::history::History;
use super::layout::Layout;
use crate::client::Client;
use crate::import::send::{CancelFlag, SendError, with_retries};
use crate::terminal::{CliError, Exit};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use vivarium_schema::bulk::{Action, ChangeBatch, ChangesWritten, Position, Step};
use vivarium_sql::dump::{Lsn, Plan, Selection};

/// The step and byte limits of one commit. A larger source transaction is split into several.
const BATCH_STEPS: usize = 5_000;
const BATCH_BYTES: usize = 8 << 20;

/// A follower's stored progress. Members that earlier releases lack are omitted while they are empty, because an entry is
/// replaced only if it equals what was read.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct FollowState {
    /// The name of its replication slot.
    pub slot: String,
    /// The current stage.
    pub stage: FollowStage,
    /// Its `--time-zone`.
    pub time_zone: Option<String>,
    /// Every transaction that ends here or before is applied.
    pub lsn: Lsn,
    /// How many steps of the next transaction are applied, of how many.
    pub steps: Option<(usize, usize)>,
    /// Its `--schema`, `--table` and `--exclude-table`.
    #[serde(default, skip_serializing_if = "Selection::is_all")]
    pub selection: Selection,
    /// The log that `lsn` is in.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub history: Option<History>,
}

/// The stages, in order. A follower interrupted before the last one starts over, because its snapshot is gone.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum FollowStage {
    /// It reads a snapshot.
    Reading,
    /// It deletes the records of an earlier snapshot, and writes the rows of this one.
    Copying,
    /// It applies changes.
    Following,
}

/// An entry of the followers' bucket, as this process has last seen it.
pub struct Entry<'c, T> {
    client: &'c Client,
    key: String,
    /// `None` if there is no entry.
    pub value: Option<T>,
}

/// The entries of one source.
pub type Entries<'c> = (Entry<'c, FollowState>, Entry<'c, Layout>);

/// Reads the entries of a source, by the name of its database.
///
/// # Errors
/// When the request fails.
pub fn read<'c>(client: &'c Client, database: &str) -> Result<Entries<'c>, CliError> {
    Ok((Entry::read(client, format!("position/{database}"))?, Entry::read(client, format!("tables/{database}"))?))
}

impl<'c, T: Serialize + DeserializeOwned> Entry<'c, T> {
    fn read(client: &'c Client, key: String) -> Result<Entry<'c, T>, CliError> {
        let position = Some(Position { key: key.clone(), expected: Value::Null, next: Value::Null });
        let found = send(client, &ChangeBatch { position, steps: Vec::new() }).map_err(failure)?.position;
        let value = serde_json::from_value(found).map_err(|error| {
            CliError::new(
                Exit::Refused,
                format!("The entry {key} of the bucket vivarium.import cannot be read: {error}."),
            )
        })?;
        Ok(Entry { client, key, value })
    }

    /// Replaces the value.
    ///
    /// # Errors
    /// When another process has changed it, or the request fails.
    pub fn set(&mut self, next: Option<T>) -> Result<(), CliError> {
        self.commit(Vec::new(), next).map_err(failure)
    }

    /// Commits steps together with the next value.
    pub fn commit(&mut self, steps: Vec<Step>, next: Option<T>) -> Result<(), SendError> {
        send(self.client, &ChangeBatch { position: Some(self.change_to(&next)), steps })
            .and_then(|written| check(written, &json!(next)))?;
        self.value = next;
        Ok(())
    }

    fn change_to(&self, next: &Option<T>) -> Position {
        Position { key: self.key.clone(), expected: json!(self.value), next: json!(next) }
    }
}

impl Entry<'_, FollowState> {
    /// The state, once there is one.
    pub fn state(&self) -> FollowState {
        self.value.clone().expect("a follower has written its state")
    }

    /// Applies the rest of a plan, in one commit if possible. The last commit sets the state to `end`.
    ///
    /// # Errors
    /// When a step is invalid, or the request fails.
    pub fn apply(&mut self, plan: &Plan<'_>, end: &FollowState) -> Result<(), CliError> {
        let refused = |message: String| CliError::new(Exit::Refused, message);
        let (mut done, count) = self.state().steps.unwrap_or((0, plan.count()));
        if count != plan.count() {
            return Err(refused(
                "The relations of the schema were changed in the middle of a long transaction.".to_owned(),
            ));
        }
        let mut limit = BATCH_STEPS;
        loop {
            let steps = batch(plan, done, limit).map_err(refused)?;
            let (taken, first) = (steps.len(), steps.first().cloned());
            let begun = FollowState { steps: Some((done, count)), history: end.history.clone(), ..self.state() };
            let next = if done + taken == count {
                end.clone()
            } else {
                FollowState { steps: Some((done + taken, count)), ..begun.clone() }
            };
            match (self.commit(steps, Some(next.clone())), first) {
                (Ok(()), _) => limit = BATCH_STEPS.min(2 * limit),
                (Err(SendError::TooLarge(_)), _) if limit > 1 => {
                    limit = (limit.min(taken) / 2).max(1);
                    continue;
                }
                (Err(SendError::TooLarge(_)), Some(step @ Step { action: Action::Clear { .. }, .. })) => {
                    // Clearing is idempotent, so the position is unchanged meanwhile.
                    self.set(Some(begun))?;
                    pages(self.client, Some(&self.change_to(&self.value)), step, drop)?;
                    self.set(Some(next))?;
                }
                (Err(error), _) => return Err(failure(error)),
            }
            done += taken;
            if done == count {
                return Ok(());
            }
        }
    }
}

/// The steps starting at `from`, up to the first valid commit boundary past the limits.
fn batch(plan: &Plan<'_>, from: usize, limit: usize) -> Result<Vec<Step>, String> {
    let (mut steps, mut bytes) = (Vec::new(), 0);
    for number in from..plan.count() {
        if (steps.len() >= limit || bytes >= BATCH_BYTES) && plan.may_cut(number) {
            break;
        }
        let step = plan.step(number)?;
        bytes += serde_json::to_vec(&step).expect("a step has a JSON form").len();
        steps.push(step);
    }
    Ok(steps)
}

/// Repeats a step that takes one page of a collection, up to the collection's end and while `guard` holds.
///
/// # Errors
/// When the step is invalid, or the request fails.
pub fn pages(
    client: &Client,
    guard: Option<&Position>,
    mut step: Step,
    mut take: impl FnMut(ChangesWritten),
) -> Result<(), CliError> {
    let expected = guard.map(|guard| guard.next.clone()).unwrap_or_default();
    loop {
        let sent = send(client, &ChangeBatch { position: guard.cloned(), steps: vec![step.clone()] });
        let (Action::Clear { after, first, .. }
        | Action::Sweep { after, first, .. }
        | Action::Count { after, first, .. }) = &mut step.action
        else {
            return sent.map(take).map_err(failure);
        };
        match sent.and_then(|written| check(written, &expected)) {
            Ok(written) => {
                after.clone_from(&written.after);
                take(written);
                if after.is_none() {
                    return Ok(());
                }
            }
            Err(SendError::TooLarge(_)) if *first > 1 => *first /= 2,
            Err(error) => return Err(failure(error)),
        }
    }
}

/// Checks that a batch has left the position at `next`. If the response to an earlier attempt was lost, this one finds it there.
fn check(written: ChangesWritten, next: &Value) -> Result<ChangesWritten, SendError> {
    if written.position == *next {
        return Ok(written);
    }
    let message = "The follower's position was changed by another follower, or by a restore. Run the command again.";
    Err(SendError::Fatal(CliError::new(Exit::Refused, message)))
}

/// Sends a batch, with retries.
pub fn send(client: &Client, batch: &ChangeBatch) -> Result<ChangesWritten, SendError> {
    let body = serde_json::to_vec(batch).expect("a batch has a JSON form");
    with_retries(client, &CancelFlag::default(), || client.import_changes(&body))
}

/// The failure of a batch that is not sent again.
pub fn failure(error: SendError) -> CliError {
    match error {
        SendError::TooLarge(reason) => CliError::new(Exit::Refused, reason),
        SendError::Fatal(failure) => failure,
    }
}
