//! Pages of the registry, and what can be known of databases without opening them.

use super::Databases;
use crate::auth::Scope;
use crate::database::lasting::Lasting;
use crate::database::maintenance::agenda::{Agenda, stored_catalog};
use crate::database::{Counters, DatabaseInfo, JobStatus, MAIN, MAIN_NAME};
use crate::meta::Marker;
use crate::name_pattern::matches;
use crate::{ApiError, Catalog, Code, Session, TransactionError};
use std::sync::Arc;
use std::time::Duration;
use vivarium_consensus::Consistency;
use vivarium_storage::DatabaseId;
use vivarium_storage::runtime::BoxFuture;

/// A name with a `*` around each of its letters is shorter.
const PATTERN_BYTES_MAX: usize = 128;

/// Which databases a page has.
#[derive(Clone, Copy, Debug)]
pub struct DatabaseSelection<'a> {
    /// A pattern of names, in which `*` stands for any text.
    pub matching: &'a str,
    /// Only those that are served, or only the others.
    pub is_live: Option<bool>,
    /// The [`DatabasePage::next`] of the page before.
    pub after: Option<&'a str>,
    /// The size of the page.
    pub first: usize,
}

/// Some databases, the oldest first.
#[derive(Clone, Debug)]
pub struct DatabasePage {
    /// Their entries.
    pub databases: Vec<DatabaseInfo>,
    /// The cursor of the next page, if there is one.
    pub next: Option<String>,
    /// The databases on all pages.
    pub total: usize,
}

impl DatabasePage {
    /// The largest size that a client may ask for, as for records.
    pub const SIZE_MAX: usize = 1_000;
}

/// A live database as this node sees it, open or not.
pub struct DatabaseStatus {
    /// Its name.
    pub name: String,
    /// `None` if its queue cannot be read.
    pub jobs: Option<JobStatus>,
    lasting: Arc<Lasting>,
}

impl DatabaseStatus {
    /// Its counters on this node.
    pub fn counters(&self) -> &Counters {
        &self.lasting.counters
    }
}

impl Databases {
    /// A page of [`Databases::list`].
    ///
    /// # Errors
    /// As [`Databases::list`]; `BAD_USER_INPUT` for a malformed pattern or cursor.
    pub fn page<'f>(
        &'f self,
        session: &'f Session,
        selection: DatabaseSelection<'f>,
    ) -> BoxFuture<'f, Result<DatabasePage, TransactionError>> {
        Box::pin(async move {
            let attempt = self.main().begin_admin_read(session, Scope::Cluster).await?;
            let DatabaseSelection { matching, is_live, after, first } = selection;
            check_pattern(matching)?;
            let invalid = |_| ApiError::new(Code::BadUserInput, "`after` is not the cursor of a page of databases.");
            let after = DatabaseId(after.map_or(Ok(0), str::parse).map_err(invalid)?);
            let directory = self.hosted.at_least(Marker::Registry.version(&attempt.transaction))?;
            let in_state = directory.entries.values().filter(|info| is_live.is_none_or(|is| is == info.is_live()));
            let all = Vec::from_iter(in_state.filter(|info| matches(matching, &info.name)));
            let rest = &all[all.partition_point(|info| info.id <= after)..];
            let databases = Vec::from_iter(rest.iter().take(first).copied().cloned());
            let next = databases.last().filter(|_| rest.len() > first).map(|last| last.id.0.to_string());
            Ok(DatabasePage { databases, next, total: all.len() })
        })
    }

    /// The entries of [`Databases::list`] that have this name.
    ///
    /// # Errors
    /// As [`Databases::list`].
    pub fn named<'f>(
        &'f self,
        session: &'f Session,
        name: &'f str,
    ) -> BoxFuture<'f, Result<Vec<DatabaseInfo>, TransactionError>> {
        Box::pin(async move {
            let mut attempt = self.main().begin_admin_read(session, Scope::Cluster).await?;
            self.hosted.named(&mut attempt.transaction, name)
        })
    }

    /// One entry of [`Databases::list_local`].
    ///
    /// # Errors
    /// Node errors.
    pub fn entry(&self, database: DatabaseId) -> Result<Option<DatabaseInfo>, TransactionError> {
        Ok(self.hosted.current()?.entries.get(&database).cloned())
    }

    /// The catalog of a database in the local store.
    ///
    /// # Errors
    /// Node errors.
    pub fn local_catalog(&self, database: DatabaseId) -> BoxFuture<'_, Result<Catalog, TransactionError>> {
        Box::pin(async move { Ok(stored_catalog(&*self.hosted.read(Consistency::Stale).await?, database)?) })
    }

    /// All live databases, the oldest first. The queue of a closed one is read only after a change.
    pub fn statuses(&self) -> BoxFuture<'_, Vec<DatabaseStatus>> {
        Box::pin(async move {
            let mut all = vec![(MAIN, MAIN_NAME.to_owned(), self.main().lasting().clone(), None)];
            {
                let directory = self.hosted.current().unwrap_or_else(|_| self.hosted.known());
                for (id, slot) in &directory.slots {
                    let survey = slot.survey.clone().filter(|_| !directory.open.contains_key(id));
                    all.push((*id, directory.entries[id].name.clone(), slot.lasting.clone(), survey));
                }
            }
            let mut statuses = Vec::with_capacity(all.len());
            for (id, name, lasting, survey) in all {
                let (survey, blank) = (survey.filter(|survey| !survey.alarm.has_fired()), Agenda::default());
                let jobs = survey.as_ref().map_or(&blank, |survey| &survey.agenda).job_status(self.main(), id).await;
                statuses.push(DatabaseStatus { name, jobs: jobs.ok(), lasting });
            }
            statuses
        })
    }

    /// The greatest [`crate::Database::expiry_lag`] of all databases.
    pub fn expiry_lag(&self) -> Duration {
        let first = self.hosted.known().closed().filter_map(|(_, agenda)| agenda.first_expiry).min();
        let overdue = first.filter(|_| self.hosted.leads()).map_or(0, |first| self.hosted.time().saturating_sub(first));
        let closed = Duration::from_micros(overdue.try_into().unwrap_or(0));
        self.opened().iter().map(|(_, database)| database.expiry_lag()).fold(closed, Ord::max)
    }
}

fn check_pattern(pattern: &str) -> Result<(), ApiError> {
    let is_allowed = |byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'_' | b'-' | b'*');
    if (1..=PATTERN_BYTES_MAX).contains(&pattern.len()) && pattern.bytes().all(is_allowed) {
        return Ok(());
    }
    let message = format!(
        "A pattern of databases has 1 to {PATTERN_BYTES_MAX} lowercase letters, digits, `_`, `-`, or `*` for any text."
    );
    Err(ApiError::new(Code::BadUserInput, message))
}
