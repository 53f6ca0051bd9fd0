//! Copies of databases in the control plane.

use super::big_int::BigInt;
use super::context::{database_of, session_of};
use super::databases::{DatabaseInfo, QuotasInput, registry};
use super::error::{coded, refused};
use async_graphql::{ComplexObject, Context, Enum, InputObject, Object, Result, SimpleObject};
use vivarium_http::Metrics;
use vivarium_schema::database::{self, Moment};
use vivarium_schema::{Code, CopyOptions};
use vivarium_storage::{DatabaseId, Version};

/// Where a copy comes from, and how far it is.
#[derive(SimpleObject)]
#[graphql(complex)]
pub struct DatabaseCopy {
    /// The name of its source.
    source: String,
    /// Only a whole copy is served.
    state: CopyState,
    /// The version of the source that it began with; null unless it is whole.
    version: Option<BigInt>,
    /// Why it has failed.
    failure: Option<String>,
    /// It serves only admins and its own API keys, until `openDatabase`.
    closed: bool,
    /// The fields that it received in plaintext, although its source encrypted them by then.
    unencrypted_fields: Vec<String>,
    #[graphql(skip)]
    id: DatabaseId,
}

/// How far a copy is.
#[derive(Clone, Copy, Enum, PartialEq, Eq)]
pub enum CopyState {
    /// It is being filled, unless it was dropped.
    Unfinished,
    /// It is a database like any other.
    Whole,
    /// It has no data, and its name is free.
    Failed,
}

/// The bytes of an unfinished copy, before compression.
#[derive(SimpleObject)]
pub struct CopyProgress {
    /// So far.
    copied_bytes: BigInt,
    /// An estimate.
    total_bytes: BigInt,
}

/// What to copy.
#[derive(InputObject)]
pub struct CopySource {
    /// The name of a database.
    database: String,
    /// Its schema and records as of this time, in microseconds since 1970. Buckets and accounts keep no history.
    at_micros: Option<BigInt>,
    /// The same as of this commit.
    at_version: Option<BigInt>,
    /// Only its schema and its functions.
    #[graphql(default)]
    schema_only: bool,
}

/// A database that may have records of this one.
#[derive(SimpleObject)]
pub struct CopyName {
    /// Its name.
    name: String,
    /// It can still be undropped.
    dropped: bool,
    /// It is still being filled.
    unfinished: bool,
}

/// Tells the free space of this node's disk above its reserve, once that is measured.
pub struct SpareBytes(Box<dyn Fn() -> Option<u64> + Send + Sync>);

impl SpareBytes {
    pub fn new(metrics: &Metrics) -> SpareBytes {
        let disk = metrics.disk.clone();
        SpareBytes(Box::new(move || disk.spare_bytes()))
    }
}

impl DatabaseCopy {
    pub(super) fn of(info: &database::DatabaseInfo) -> Option<DatabaseCopy> {
        let origin = info.origin.clone()?;
        let (state, version, failure) = match origin.state {
            database::CopyState::Unfinished => (CopyState::Unfinished, None, None),
            database::CopyState::Whole(version) => (CopyState::Whole, Some(BigInt(version.0)), None),
            database::CopyState::Failed(reason) => (CopyState::Failed, None, Some(reason)),
        };
        Some(DatabaseCopy {
            source: origin.source,
            state,
            version,
            failure,
            closed: origin.is_closed,
            unencrypted_fields: origin.unencrypted_fields,
            id: info.id,
        })
    }
}

#[ComplexObject]
impl DatabaseCopy {
    /// Null once it has finished.
    async fn progress(&self, context: &Context<'_>) -> Result<Option<CopyProgress>> {
        if self.state != CopyState::Unfinished {
            return Ok(None);
        }
        let progress = registry(context)?.copy_progress(self.id).await.map_err(refused)?;
        Ok(progress.map(|it| CopyProgress { copied_bytes: it.copied_bytes.into(), total_bytes: it.total_bytes.into() }))
    }
}

#[derive(Default)]
pub struct CopyQuery;

#[Object]
impl CopyQuery {
    /// What has become of the last copy that was begun under a name; null once it is purged.
    async fn database_copy(&self, context: &Context<'_>, name: String) -> Result<Option<DatabaseInfo>> {
        let all = registry(context)?.named(session_of(context)?, &name).await.map_err(refused)?;
        Ok(all.into_iter().rfind(|info| info.origin.is_some()).map(DatabaseInfo::from))
    }

    /// The copies of this database that have data, and their copies. An erasure or a block here does not reach them.
    async fn copies(
        &self,
        context: &Context<'_>,
        #[graphql(desc = "Only those that may have this user unblocked: an id, a login or a JWT subject.")]
        user: Option<String>,
    ) -> Result<Vec<CopyName>> {
        let databases = registry(context)?;
        let copies = match &user {
            Some(user) => databases.copies_with_user(session_of(context)?, database_of(context)?, user).await,
            None => databases.copies_of(session_of(context)?, database_of(context)?).await,
        };
        let name = |info: database::DatabaseInfo| CopyName {
            dropped: info.dropped_at.is_some(),
            unfinished: !info.is_whole(),
            name: info.name,
        };
        Ok(copies.map_err(refused)?.into_iter().map(name).collect())
    }
}

#[derive(Default)]
pub struct CopyMutation;

#[Object]
impl CopyMutation {
    /// Begins a copy of a database. `databaseCopy` follows it, and `dropDatabase` cancels it.
    async fn copy_database(
        &self,
        context: &Context<'_>,
        #[graphql(desc = "The name of the copy.")] name: String,
        from: CopySource,
        #[graphql(desc = "Changes to the quotas of the source.")] quotas: Option<QuotasInput>,
        #[graphql(desc = "Also close a copy of only the schema. A copy with data is always closed.", default)]
        closed: bool,
    ) -> Result<DatabaseInfo> {
        let at = match (from.at_micros, from.at_version) {
            (Some(_), Some(_)) => {
                return Err(coded("Give atMicros or atVersion, not both.".into(), Code::BadUserInput));
            }
            (Some(time), None) => Some(Moment::Time(Version(time.0))),
            (None, version) => version.map(|version| Moment::Commit(Version(version.0))),
        };
        let spare_bytes = context.data::<SpareBytes>()?.0();
        let options = CopyOptions {
            source: &from.database,
            at,
            is_schema_only: from.schema_only,
            is_closed: closed,
            spare_bytes,
        };
        let quotas = |of_source| quotas.unwrap_or_default().apply_to(of_source);
        Ok(registry(context)?.copy(session_of(context)?, &name, options, &quotas).await.map_err(refused)?.into())
    }

    /// Lets a closed copy serve every caller that its rules admit. It cannot be closed again.
    async fn open_database(&self, context: &Context<'_>, name: String) -> Result<DatabaseInfo> {
        Ok(registry(context)?.open_copy(session_of(context)?, &name).await.map_err(refused)?.into())
    }
}
