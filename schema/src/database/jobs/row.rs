//! The rows of the queue: `[1e][database][state][lane][00][time][id]`, then the digest of the job's key if it has one.
//!
//! The value is the job as JSON. They are in the meta space, which every node has, and are sealed if any collection of
//! their database is.

use super::key_index::KeyDigest;
use super::mail::MAIL_LANE;
use super::retries::Retries;
use super::schedule::{Done, schedule_id};
use crate::auth::MailOrder;
use crate::catalog::{Logic, Schedule};
use crate::database::{Outgoing, TraceContext};
use crate::meta;
use serde::{Deserialize, Serialize};
use vivarium_consensus::{Error, RangeCursor, Result, Transaction};
use vivarium_storage::runtime::mutant;
use vivarium_storage::{DatabaseId, DocumentId, Key, KeyRange, MetaKind, Space, ValueRef};

/// The two parts of the queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JobState {
    /// It is due, or will be.
    Waiting = 1,
    /// It was given up.
    Failed = 2,
}

/// The value of a row.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Job {
    pub(super) work: Work,
    pub(super) created_micros: i64,
    /// When it was first due. Retries end some time after that.
    pub(super) since_micros: i64,
    /// How many attempts have begun.
    pub attempts: u32,
    /// Why the last attempt failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) error: Option<String>,
    /// Of a schedule, the cluster that planned its first run. Of an email, the cluster and the database that queued it.
    /// A restored copy keeps it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) cluster: Option<String>,
    /// Of a schedule, see [`crate::catalog::Run`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) local_seconds: Option<i64>,
    /// Of a schedule, its earlier runs.
    #[serde(default, skip_serializing_if = "Done::is_empty")]
    pub(super) done: Done,
    /// The time that a call was given in place of a delay.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) at_micros: Option<i64>,
    /// By which a call can be replaced or cancelled.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) key: Option<String>,
    /// Of the request that it goes back to. An earlier release ignores it, and passes no trace on.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) trace: Option<Box<TraceContext>>,
    /// When the node started whose attempt at this call has no outcome yet: see [`super::unfinished`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) attempted_by: Option<i64>,
    /// That of its [`Place`].
    #[serde(skip)]
    pub(super) digest: Option<KeyDigest>,
}

/// What a job does. Arguments and contexts are JSON.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(in crate::database) enum Work {
    Call {
        run: String,
        argument: String,
    },
    /// A call that also writes the row of its next run.
    Schedule(Schedule),
    Delivery {
        request: Outgoing,
        then: Option<String>,
        context: String,
        #[serde(default, skip_serializing_if = "Retries::is_default")]
        retries: Retries,
    },
    /// An account email.
    Mail {
        order: MailOrder,
        retries: Retries,
    },
}

/// The key of a row.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Place {
    pub(super) state: JobState,
    /// The destination of a waiting request, or [`MAIL_LANE`]; otherwise empty.
    pub(super) lane: String,
    /// When it is due, or was given up.
    pub(super) time_micros: i64,
    /// It stays the same when the row moves.
    pub(super) id: DocumentId,
    /// Of the job's key. So a row that cannot be opened is deleted with its entry in the index.
    pub(super) digest: Option<KeyDigest>,
}

impl JobState {
    pub(super) fn range(self, database: DatabaseId) -> KeyRange {
        KeyRange::prefix(&meta::key(MetaKind::Job, database, &[self as u8]))
    }
}

impl Work {
    /// The export, or the destination.
    pub(in crate::database) fn name(&self) -> &str {
        match self {
            Work::Call { run, .. } | Work::Schedule(Schedule { run, .. }) => run,
            Work::Delivery { request, .. } => &request.destination,
            Work::Mail { .. } => MAIL_LANE,
        }
    }

    /// `None` for a call, which does not leave this node.
    pub(super) fn retries(&self) -> Option<&Retries> {
        match self {
            Work::Delivery { retries, .. } | Work::Mail { retries, .. } => Some(retries),
            Work::Call { .. } | Work::Schedule(_) => None,
        }
    }

    pub(super) fn retries_mut(&mut self) -> Option<&mut Retries> {
        match self {
            Work::Delivery { retries, .. } | Work::Mail { retries, .. } => Some(retries),
            Work::Call { .. } | Work::Schedule(_) => None,
        }
    }

    /// The exports that it may call.
    pub(super) fn exports(&self) -> impl Iterator<Item = &String> {
        let (first, second) = match self {
            Work::Call { run, .. } => (Some(run), None),
            Work::Schedule(_) | Work::Mail { .. } => (None, None),
            Work::Delivery { then, retries, .. } => (then.as_ref(), retries.on_give_up.as_ref()),
        };
        first.into_iter().chain(second.filter(|_| second != first))
    }

    pub(in crate::database) fn payload_bytes(&self) -> usize {
        match self {
            Work::Call { argument, .. } => argument.len(),
            Work::Schedule(_) | Work::Mail { .. } => 0,
            Work::Delivery { request, context, .. } => {
                let headers: usize = request.headers.iter().map(|(name, value)| name.len() + value.len()).sum();
                request.path.len() + headers + request.body.as_ref().map_or(0, String::len) + context.len()
            }
        }
    }
}

impl Job {
    pub(super) fn new(work: Work, created_micros: i64, due_micros: i64) -> Job {
        Job {
            work,
            created_micros,
            since_micros: due_micros,
            attempts: 0,
            error: None,
            cluster: None,
            local_seconds: None,
            done: Done::default(),
            at_micros: None,
            key: None,
            trace: None,
            attempted_by: None,
            digest: None,
        }
    }

    /// Writes its row among the waiting ones, and returns where.
    pub fn put_waiting(
        &self,
        transaction: &mut Transaction,
        database: DatabaseId,
        id: DocumentId,
        due_micros: i64,
    ) -> Place {
        let lane = if self.work.retries().is_some() { self.work.name() } else { "" };
        self.put(transaction, database, Place::waiting(lane, due_micros, id))
    }

    pub(super) fn put_failed(
        &self,
        transaction: &mut Transaction,
        database: DatabaseId,
        id: DocumentId,
        now_micros: i64,
    ) {
        self.put(transaction, database, Place::failed(now_micros, id));
    }

    pub(super) fn put(&self, transaction: &mut Transaction, database: DatabaseId, place: Place) -> Place {
        let place = Place { digest: self.digest, ..place };
        meta::put_confidential(transaction, place.key(database), self);
        if let Some(digest) = self.digest {
            transaction.put(Space::Meta, digest.entry(database), place.key(database).to_vec());
        }
        place
    }
}

impl Place {
    /// The place of a waiting job without a key.
    pub fn waiting(lane: &str, time_micros: i64, id: DocumentId) -> Place {
        Place { state: JobState::Waiting, lane: lane.to_owned(), time_micros, id, digest: None }
    }

    pub(super) fn failed(time_micros: i64, id: DocumentId) -> Place {
        Place { state: JobState::Failed, lane: String::new(), time_micros, id, digest: None }
    }

    /// Its bytes in the meta space.
    pub fn key(&self, database: DatabaseId) -> Key {
        let time = self.time_micros.max(0).to_be_bytes();
        let digest = self.digest.as_ref().map_or(&[][..], |digest| &digest.0[..]);
        meta::key(
            MetaKind::Job,
            database,
            &[&[self.state as u8], self.lane.as_bytes(), &[0], &time, &self.id.0, digest].concat(),
        )
    }

    /// The inverse of [`Place::key`].
    pub fn parse(key: &[u8]) -> Option<Place> {
        let (state, rest) = meta::split(MetaKind::Job, key)?.1.split_first()?;
        let (lane, rest) = rest.split_at(rest.iter().position(|byte| *byte == 0)?);
        let (time, rest) = rest[1..].split_first_chunk()?;
        let (id, digest) = rest.split_first_chunk()?;
        Some(Place {
            state: [JobState::Waiting, JobState::Failed].into_iter().find(|each| *each as u8 == *state)?,
            lane: String::from_utf8(lane.to_vec()).ok()?,
            time_micros: i64::from_be_bytes(*time),
            id: DocumentId(*id),
            digest: digest.try_into().ok().map(KeyDigest),
        })
    }

    /// The job, if it is still here. The row joins the read set.
    pub(super) fn read(&self, transaction: &mut Transaction, database: DatabaseId) -> Result<Option<Job>> {
        Ok(meta::get(transaction, &self.key(database))?.map(|job: Job| Job { digest: self.digest, ..job }))
    }

    /// As [`Place::read`], but a schedule needs no key: its row follows from its declaration and its time.
    pub(super) fn open(
        &self,
        transaction: &mut Transaction,
        database: DatabaseId,
        logic: &Logic,
    ) -> Result<Option<Job>> {
        match self.read(transaction, database) {
            Err(missing @ Error::KeyMissing(_)) if !mutant("schedule-needs-its-lost-key") => {
                let schedule = logic.schedules.iter().find(|each| schedule_id(each) == self.id).ok_or(missing)?;
                Ok(Some(Job::at_place(schedule, self.time_micros)))
            }
            read => read,
        }
    }

    /// As [`Place::open`], and deletes the row.
    pub(super) fn take(
        &self,
        transaction: &mut Transaction,
        database: DatabaseId,
        logic: &Logic,
    ) -> Result<Option<Job>> {
        Ok(self.open(transaction, database, logic)?.inspect(|_| self.delete(transaction, database)))
    }

    /// Deletes the row, and frees the job's key.
    pub(super) fn delete(&self, transaction: &mut Transaction, database: DatabaseId) {
        transaction.delete(Space::Meta, self.key(database));
        if let Some(digest) = self.digest {
            transaction.delete(Space::Meta, digest.entry(database));
        }
    }
}

/// The keys of the first `limit` rows of a range. No row is opened.
pub(super) async fn places(transaction: &mut Transaction, range: KeyRange, limit: usize) -> Result<Vec<Place>> {
    next_places(transaction, &mut RangeCursor::new(Space::Meta, range), limit).await
}

/// The keys of the next `limit` rows of a cursor. No row is opened.
pub(super) async fn next_places(
    transaction: &mut Transaction,
    cursor: &mut RangeCursor,
    limit: usize,
) -> Result<Vec<Place>> {
    let mut places = Vec::new();
    cursor.visit_keys(transaction, limit, &mut |key| places.extend(Place::parse(key))).await?;
    Ok(places)
}

/// The ranges of waiting rows after each of these lanes, up to the next. The lanes are ascending.
pub(super) fn between_lanes(database: DatabaseId, lanes: &[&String]) -> Vec<KeyRange> {
    let key = |lane: &str, end: u8| {
        meta::key(MetaKind::Job, database, &[&[JobState::Waiting as u8], lane.as_bytes(), &[end]].concat())
    };
    let ends = lanes.iter().skip(1).map(|next| key(next, 0)).chain([JobState::Waiting.range(database).end]);
    lanes.iter().zip(ends).map(|(lane, end)| KeyRange { start: key(lane, 1), end }).collect()
}

/// A job's id as a UUID.
pub(in crate::database) fn id_text(id: DocumentId) -> String {
    let mut quoted = Vec::new();
    crate::scalar::write_json(crate::scalar::Scalar::Uuid, ValueRef::Uuid(id), &mut quoted);
    String::from_utf8_lossy(&quoted).trim_matches('"').to_owned()
}
