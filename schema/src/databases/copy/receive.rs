//! Fills a copy with the rows of a backup, which a client sends. It ends as any other copy does.
//!
//! Invariant: such a copy holds no history, so the leader leaves its job to the node that gets the next step.

use super::begin::{check_quota, check_room};
use super::guard::{Contents, guard};
use super::job::{Copier, Job, Stage, Upload, catalog_key, lasting_failure};
use super::pace::Pace;
use super::records::Batch;
use super::upload::{Identity, Row, Section, UploadPage, UploadQuota, UploadRequest, UploadState, UploadStep};
use crate::auth::Scope;
use crate::auth::time::HOUR;
use crate::database::jobs::transfer;
use crate::database::registry::{self, CopyOrigin, CopyState, DatabaseInfo};
use crate::database::schema_change::copied;
use crate::database::transact::Attempt;
use crate::databases::{Databases, Hosted};
use crate::{ApiError, Catalog, Code, Session, TransactionError, feature_level, meta};
use std::time::Duration;
use vivarium_consensus::{Consistency, FeatureLevel, Transaction};
use vivarium_storage::runtime::BoxFuture;
use vivarium_storage::{Cell, DatabaseId, Document, DocumentId, Key, Space, Version};

/// After so long without a step, the client counts as gone. A client gives up a step after a minute.
const SILENCE_MICROS_MAX: u64 = HOUR;

impl Databases {
    /// Takes one step of a copy from a backup. `spare_bytes` is as in [`super::CopyOptions`].
    ///
    /// # Errors
    /// As [`Databases::copy`]; `PRECONDITION_FAILED` if the copy has ended. A failure that would recur deletes the copy.
    pub fn upload<'f>(
        &'f self,
        session: &'f Session,
        step: &'f UploadStep,
        spare_bytes: Option<u64>,
    ) -> BoxFuture<'f, Result<UploadState, TransactionError>> {
        Box::pin(async move {
            let copy = match step {
                UploadStep::Begin(request) => return self.begin_upload(session, request, spare_bytes).await,
                UploadStep::Page(UploadPage { copy, .. }) | UploadStep::Finish { copy, .. } => *copy,
            };
            drop(self.main().begin_admin_read(session, Scope::Cluster).await?);
            let copier = Copier::load(self.main().node(), copy).await?;
            if let Some(mut copier) = copier.filter(|copier| copier.job.upload.is_some())
                && let Err(error) = copier.take(step).await
            {
                let failure = lasting_failure(error)?;
                copier.replace(failure.clone()).await?;
                let message = format!("The copy has failed, and is deleted. {}", failure.message);
                return Err(ApiError { message, ..failure }.into());
            }
            // A repeated last step finds the copy whole.
            let info = registry::get(&mut *self.hosted.read(Consistency::Strong).await?, copy)?;
            let ended = "The copy was dropped, replaced or given up before it was whole.";
            Ok(info.and_then(state_of).ok_or_else(|| ApiError::new(Code::PreconditionFailed, ended))?)
        })
    }

    async fn begin_upload(
        &self,
        session: &Session,
        request: &UploadRequest,
        spare_bytes: Option<u64>,
    ) -> Result<UploadState, TransactionError> {
        let main = self.main();
        let hosted = &*self.hosted;
        // In a commit of its own, because the check of the name sees no write of its transaction.
        main.transact(main.control_options(), |attempt| Box::pin(request.drop_predecessor(hosted, session, attempt)))
            .await?;
        let stored = main.transact(main.control_options(), |attempt| {
            Box::pin(async move {
                attempt.require_admin(session, Scope::Cluster).await?;
                check_room(hosted, &attempt.transaction, request.bytes, spare_bytes)?;
                request.store(hosted, attempt).await
            })
        });
        stored.await
    }
}

impl Hosted {
    /// Gives up the copies whose clients had long been silent at `time`.
    pub(in crate::databases) async fn end_abandoned_uploads(&self, time: u64) -> Result<(), TransactionError> {
        for info in self.select(|info| !info.is_whole() && info.dropped_at.is_none())? {
            let Some(copier) = Copier::load(self.main.node(), info.id).await? else { continue };
            if copier.job.upload.is_some_and(|upload| upload.heard_micros + SILENCE_MICROS_MAX < time) {
                let failure = ApiError::new(Code::Cancelled, "The restore that filled it has stopped.");
                copier.replace(failure).await?;
            }
        }
        Ok(())
    }

    /// The entry of a database of a backup, unless this cluster never had it or has purged it.
    async fn find(
        &self,
        transaction: &mut Transaction,
        wanted: &Identity,
    ) -> Result<Option<DatabaseInfo>, TransactionError> {
        for info in self.named(transaction, &wanted.name)? {
            if info.is_whole() && !info.purging && Identity::of(transaction, &info).await? == *wanted {
                return Ok(Some(info));
            }
        }
        Ok(None)
    }
}

impl UploadRequest {
    /// Drops what an interrupted restore of the same database has left under the name.
    async fn drop_predecessor(
        &self,
        hosted: &Hosted,
        session: &Session,
        attempt: &mut Attempt<'_>,
    ) -> Result<(), TransactionError> {
        attempt.require_admin(session, Scope::Cluster).await?;
        for info in hosted.named(&mut attempt.transaction, &self.name)? {
            let has_same_source = info.origin.as_ref().is_some_and(|origin| origin.source == self.source.name);
            let is_upload = Job::read(&mut attempt.transaction, info.id)?.is_some_and(|job| job.upload.is_some());
            if has_same_source && is_upload && info.dropped_at.is_none() {
                DatabaseInfo { dropped_at: Some(attempt.now), purging: true, ..info }.save(&mut attempt.transaction)?;
                attempt.audit("database.drop", &self.name)?;
            }
        }
        Ok(())
    }

    /// Takes the name, and stores the job and the catalog.
    async fn store(&self, hosted: &Hosted, attempt: &mut Attempt<'_>) -> Result<UploadState, TransactionError> {
        let node = hosted.main.node();
        let transaction = &mut *attempt.transaction;
        if self.level > FeatureLevel::running().0 {
            let message = "The backup is of a newer release than this node: upgrade the cluster first.";
            return Err(ApiError::new(Code::PreconditionFailed, message).into());
        }
        let level = FeatureLevel(self.level);
        feature_level::require(node, transaction, level, "Older releases would misread this copy.").await?;
        let source = hosted.find(transaction, &self.source).await?;
        let mut quotas = source.as_ref().map_or(self.source_quotas, |source| source.quotas);
        if let UploadQuota::Given(bytes) = self.quota {
            quotas.bytes = bytes;
        }
        let same_tenant = self.same_tenant(hosted, transaction, source.as_ref())?;
        let mut info = hosted.new_entry(transaction, &self.name, quotas)?;
        check_quota(&info, self.bytes)?;
        let origin = self.origin(hosted, transaction, source.as_ref(), &same_tenant).await?;
        info.origin = Some(origin.clone());
        info.save(transaction)?;
        copied::seal((node, info.id), transaction, None, &self.catalog).await?;
        if !self.horizons.is_empty() {
            self.horizons.write(transaction, info.id, Version(0)).await?;
        }
        let job = Job {
            source: source.as_ref().map_or(info.id, |source| source.id),
            same_tenant,
            version: self.version,
            is_chosen: true,
            is_schema_only: false,
            actor: attempt.actor.clone(),
            restarts: 0,
            step: 0,
            stage: Stage::Finish,
            copied_bytes: 0,
            total_bytes: self.bytes,
            upload: Some(Upload { rows: 0, newest_write: Version(0), heard_micros: attempt.now }),
        };
        job.write(transaction, info.id);
        meta::put(transaction, catalog_key(info.id), &self.catalog);
        let detail = format!("{} from a backup of {} at version {}", self.name, self.source.name, self.version);
        attempt.audit("database.copy", &detail)?;
        if let Some(source) = &source {
            attempt.owner = source.id;
            attempt.audit("database.copy", &detail)?;
        }
        Ok(UploadState {
            copy: info.id,
            lacks_source: source.is_none(),
            takes_queue: self.name == self.source.name,
            origin,
        })
    }

    /// The other databases that have been the source's tenant. Without the source, the replacements under its name.
    fn same_tenant(
        &self,
        hosted: &Hosted,
        transaction: &mut Transaction,
        source: Option<&DatabaseInfo>,
    ) -> Result<Vec<DatabaseId>, TransactionError> {
        let mut named = hosted.named(transaction, &self.source.name)?;
        named.retain(|info| source.map_or(info.is_replacement(), |source| source.is_same_tenant(info)));
        Ok(named.iter().filter(|info| info.is_whole()).map(|info| info.id).collect())
    }

    /// Where the copy comes from, and how it is guarded.
    async fn origin(
        &self,
        hosted: &Hosted,
        transaction: &mut Transaction,
        source: Option<&DatabaseInfo>,
        same_tenant: &[DatabaseId],
    ) -> Result<CopyOrigin, TransactionError> {
        let mut origin = CopyOrigin {
            source: self.source.name.clone(),
            ancestors: Vec::new(),
            state: CopyState::Unfinished,
            is_closed: false,
            unencrypted_fields: Vec::new(),
            incidental_erasures: None,
        };
        for ancestor in &self.ancestors {
            origin.ancestors.extend(hosted.find(transaction, ancestor).await?.map(|info| info.id));
        }
        if let Some(source) = source {
            origin.ancestors.push(source.id);
            let contents = Contents { source: source.id, same_tenant, catalog: &self.catalog, is_past: true };
            guard(transaction, &mut origin, contents).await?;
        } else {
            origin.is_closed = true;
        }
        Ok(origin)
    }
}

impl Copier<'_> {
    async fn take(&mut self, step: &UploadStep) -> Result<(), TransactionError> {
        match step {
            UploadStep::Page(page) if page.first <= self.uploaded().rows => self.store_page(page).await,
            UploadStep::Finish { rows, .. } if *rows == self.uploaded().rows => self.finish().await,
            _ => Err(ApiError::new(Code::BadUserInput, "A page of the backup is missing.").into()),
        }
    }

    /// Stores the rows that the copy lacks, at the pace of any other copy.
    async fn store_page(&mut self, page: &UploadPage) -> Result<(), TransactionError> {
        let catalog = &self.catalog().await?;
        let is_sent = |section: &Section<'_>| section.space() == page.space && section.prefix(self.id) == page.prefix;
        let section = Section::all(catalog).into_iter().find(is_sent).ok_or_else(misfit)?;
        let stored = usize::try_from(self.uploaded().rows - page.first).unwrap_or(usize::MAX);
        let mut rest = page.rows.get(stored..).unwrap_or_default();
        let mut pace = Pace::new(self.node, Duration::ZERO);
        while !rest.is_empty() {
            let size = pace.batch_size();
            let mut upload = Upload { heard_micros: self.node.runtime().now_micros(), ..self.uploaded() };
            let mut batch = Batch::default();
            while let Some((row, later)) = rest.split_first() {
                self.add_row(catalog, section, row, &mut batch)?;
                upload.rows += 1;
                if page.space == Space::Document {
                    upload.newest_write = upload.newest_write.max(row.written);
                }
                rest = later;
                if batch.rows >= size.rows || batch.bytes >= size.bytes {
                    break;
                }
            }
            // A quota counts no credentials and no sequences.
            let copied_bytes = self.job.copied_bytes + if page.space == Space::Meta { 0 } else { batch.bytes as u64 };
            let mut transaction = self.begin().await?;
            if let Section::Queue(_) = section {
                for (_, key, value) in &batch.writes {
                    transfer::import(&mut transaction, self.id, key, value).await?;
                }
            } else if section.has_accounts() {
                batch.writes.into_iter().for_each(|(_, key, value)| transaction.put_confidential(key, value));
            } else {
                batch.apply(&mut transaction)?;
            }
            let advance = |job: &mut Job| {
                job.upload = Some(upload);
                job.copied_bytes = copied_bytes;
            };
            self.save(transaction, advance).await?;
            pace.after_commit().await;
        }
        Ok(())
    }

    fn add_row(
        &self,
        catalog: &Catalog,
        section: Section<'_>,
        row: &Row,
        batch: &mut Batch,
    ) -> Result<(), TransactionError> {
        let key = Key::from([&section.prefix(self.id)[..], &row.key].concat());
        let before = batch.writes.len();
        if let Section::Part(part) = section {
            let is_document = section.space() == Space::Document;
            if row.key.len() < size_of::<DocumentId>() || (is_document && Document::open(&row.value).is_err()) {
                return Err(misfit().into());
            }
            batch.add(self, catalog, part, &key, &Cell { version: row.written, value: row.value[..].into() })?;
        } else {
            batch.writes.push((section.space(), key, row.value.clone()));
        }
        batch.rows += 1;
        batch.bytes += batch.bytes_from(before);
        Ok(())
    }

    fn uploaded(&self) -> Upload {
        self.job.upload.expect("only the job of an upload takes its steps")
    }
}

/// `None` for a database that is dropped, or no copy.
fn state_of(info: DatabaseInfo) -> Option<UploadState> {
    let origin = info.origin.filter(|_| info.dropped_at.is_none())?;
    Some(UploadState { copy: info.id, lacks_source: false, takes_queue: false, origin })
}

fn misfit() -> ApiError {
    ApiError::new(Code::BadUserInput, "A page does not fit the schema of the backup.")
}
