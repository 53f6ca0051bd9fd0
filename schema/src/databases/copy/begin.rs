//! The request for a copy: refuses what cannot succeed, takes the name, and stores the job.

use super::guard::{Contents, guard};
use super::job::{Job, Stage, present_moment};
use crate::auth::Scope;
use crate::database::Moment;
use crate::database::registry::{self, CopyOrigin, CopyState, DatabaseInfo, Quotas};
use crate::database::schema_change::{copied, full_disk};
use crate::database::transact::Attempt;
use crate::databases::changes::live;
use crate::databases::{Databases, Hosted};
use crate::{ApiError, Catalog, Code, Session, TransactionError};
use vivarium_consensus::{DiskSpace, Error, Transaction};
use vivarium_storage::engine::Shard;
use vivarium_storage::runtime::BoxFuture;
use vivarium_storage::{DatabaseId, Space, Version};

/// What to copy.
#[derive(Clone, Copy, Debug, Default)]
pub struct CopyOptions<'a> {
    /// The name of the source.
    pub source: &'a str,
    /// The moment of the schema and the records; by default one soon after the request. Buckets and accounts have no
    /// history, and are always of that one.
    pub at: Option<Moment>,
    /// Only the schema and the functions.
    pub is_schema_only: bool,
    /// It serves only admins and its own API keys until it is opened. A copy with data is always closed.
    pub is_closed: bool,
    /// The free space of this node's disk above its reserve, if that is known.
    pub spare_bytes: Option<u64>,
}

struct CopyRequest<'a> {
    hosted: &'a Hosted,
    session: &'a Session,
    name: &'a str,
    options: CopyOptions<'a>,
    quotas: &'a (dyn Fn(Quotas) -> Quotas + Sync),
}

impl Databases {
    /// Measures a database and begins a copy of it, whose quotas are the result of `quotas` on those of the source.
    /// The newest entry with this name and time of creation tells how it ends: its id may change until then.
    ///
    /// # Errors
    /// As [`Databases::create`]; `NOT_FOUND`; `INVALID_CURSOR` if the moment is not kept; `FORBIDDEN` beyond the quota;
    /// `DISK_FULL`.
    pub fn copy<'f>(
        &'f self,
        session: &'f Session,
        name: &'f str,
        options: CopyOptions<'f>,
        quotas: &'f (dyn Fn(Quotas) -> Quotas + Sync),
    ) -> BoxFuture<'f, Result<DatabaseInfo, TransactionError>> {
        Box::pin(async move {
            let (main, request) = (self.main(), &CopyRequest { hosted: &self.hosted, session, name, options, quotas });
            if let Some(Moment::Time(version) | Moment::Commit(version)) = options.at {
                drop(main.begin_admin_read(session, Scope::Cluster).await?);
                match main.node().close_version(version, main.default_deadline()).await {
                    Err(Error::VersionGone { .. }) => {
                        let message = "That moment is in the future by the leader's clock.";
                        return Err(ApiError::new(Code::BadUserInput, message).into());
                    }
                    closed => closed?,
                }
            }
            let mut bytes = 0;
            if !options.is_schema_only {
                // Measuring takes long, so the other refusals come first.
                let trial =
                    main.transact(main.control_options().dry_run(), |attempt| Box::pin(request.store(attempt, 0)));
                for (space, range) in registry::quota_ranges(trial.await?.0) {
                    bytes += if space == Space::Meta { 0 } else { main.node().measure(space, range).await? };
                }
            }
            Ok(main.transact(main.control_options(), |attempt| Box::pin(request.store(attempt, bytes))).await?.1)
        })
    }
}

impl CopyRequest<'_> {
    /// Returns the source, and the entry of the copy.
    async fn store(
        &self,
        attempt: &mut Attempt<'_>,
        bytes: u64,
    ) -> Result<(DatabaseId, DatabaseInfo), TransactionError> {
        attempt.require_admin(self.session, Scope::Cluster).await?;
        let transaction = &mut *attempt.transaction;
        let source = live(&self.hosted.named(transaction, self.options.source)?, self.options.source)?;
        if !source.is_whole() {
            let message = format!("{} is still being copied: wait until it is whole.", source.name);
            return Err(ApiError::new(Code::PreconditionFailed, message).into());
        }
        let mut info = self.hosted.new_entry(transaction, self.name, (self.quotas)(source.quotas))?;
        let (version, catalog) = self.check_moment(transaction, source.id).await?;
        check_quota(&info, bytes)?;
        check_room(self.hosted, transaction, bytes, self.options.spare_bytes)?;
        let mut ancestors = source.origin.map_or_else(Vec::new, |origin| origin.ancestors);
        ancestors.push(source.id);
        ancestors.retain(|id| !self.options.is_schema_only && self.hosted.known().entries.contains_key(id));
        let mut origin = CopyOrigin {
            source: source.name,
            ancestors,
            state: CopyState::Unfinished,
            is_closed: self.options.is_closed,
            unencrypted_fields: Vec::new(),
            incidental_erasures: None,
        };
        if !self.options.is_schema_only {
            let contents =
                Contents { source: source.id, same_tenant: &[], catalog: &catalog, is_past: self.options.at.is_some() };
            guard(transaction, &mut origin, contents).await?;
        }
        info.origin = Some(origin);
        info.save(transaction)?;
        let job = Job {
            source: source.id,
            same_tenant: Vec::new(),
            version,
            is_chosen: self.options.at.is_some(),
            is_schema_only: self.options.is_schema_only,
            actor: attempt.actor.clone(),
            restarts: 0,
            step: 0,
            stage: Stage::Finish,
            copied_bytes: 0,
            total_bytes: bytes,
            upload: None,
        };
        job.start(transaction, info.id);
        let of = if self.options.is_schema_only { "the schema of " } else { "" };
        let detail = format!("{} from {of}{}", self.name, self.options.source);
        attempt.audit("database.copy", &detail)?;
        attempt.owner = source.id;
        attempt.audit("database.copy", &detail)?;
        Ok((source.id, info))
    }

    /// The version to hold and its catalog, if the source can be read at it.
    async fn check_moment(
        &self,
        transaction: &mut Transaction,
        source: DatabaseId,
    ) -> Result<(Version, Catalog), TransactionError> {
        let version = match self.options.at {
            Some(Moment::Time(time)) if transaction.ambiguity_of(time)?.is_some() => {
                let message = "That time does not identify a state, because the server's clock was set back: specify a \
                               commit version.";
                return Err(ApiError::new(Code::BadUserInput, message).into());
            }
            Some(Moment::Time(version) | Moment::Commit(version)) => version,
            None => present_moment(transaction, source)?,
        };
        let catalog = copied::catalog(transaction, source, version).await?;
        if catalog.version == 0 && self.options.at.is_some() {
            let message = format!("{} had no schema at that moment: copy a later one.", self.options.source);
            return Err(ApiError::new(Code::InvalidCursor, message).into());
        }
        if !self.options.is_schema_only {
            copied::check_readable(transaction, source, &catalog, version)?;
        }
        Ok((version, catalog))
    }
}

/// Refuses a copy whose shards on this node, with those of the unfinished copies, would reach into the reserve.
pub(super) fn check_room(
    hosted: &Hosted,
    transaction: &Transaction,
    bytes: u64,
    spare_bytes: Option<u64>,
) -> Result<(), TransactionError> {
    let node = hosted.main.node();
    full_disk(node, DiskSpace::BelowReserve).map_or(Ok(()), Err)?;
    let Some(spare) = spare_bytes.filter(|_| bytes > 0) else { return Ok(()) };
    // Outside the read set, since running jobs change all the time.
    let mut jobs = transaction.at(transaction.version())?;
    let mut total = bytes;
    for unfinished in hosted.select(|info| !info.is_whole() && info.dropped_at.is_none())? {
        let job = Job::read(&mut jobs, unfinished.id)?;
        total += job.map_or(0, |job| job.total_bytes.saturating_sub(job.copied_bytes));
    }
    let needed = total * node.store()?.snapshot().holdings().held.len() as u64 / Shard::COUNT as u64;
    if needed <= spare {
        return Ok(());
    }
    let message = format!(
        "{} about {needed} bytes on node {}, whose disk has {spare} above its reserve. Nothing was copied: free up \
         disk space.",
        if total > bytes { "This copy and the unfinished ones need" } else { "The copy needs" },
        node.status().node
    );
    Err(ApiError::new(Code::DiskFull, message).into())
}

pub(super) fn check_quota(copy: &DatabaseInfo, bytes: u64) -> Result<(), ApiError> {
    let Some(quota) = copy.quotas.bytes.filter(|quota| bytes > *quota) else { return Ok(()) };
    let message =
        format!("The copy needs {bytes} bytes, and its quota is {quota}. Nothing was copied: give it a larger one.");
    Err(ApiError::new(Code::Forbidden, message).with("quota", "bytes"))
}
