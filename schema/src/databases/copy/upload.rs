//! The steps in which a client sends one database of a backup to a cluster, where it becomes a copy.
//!
//! Invariant: the rows are numbered, so a page that arrives twice is stored once, and a copy that lacks one is never served.

use super::moment::copied_prefixes;
use super::records::{Part, parts};
use crate::auth::cells::CellKind;
use crate::database::JobState;
use crate::database::registry::{CopyOrigin, DatabaseInfo, MAIN, Quotas};
use crate::database::schema_change::schema_version;
use crate::horizon::Horizons;
use crate::reinstate::{from_base64, to_base64};
use crate::{Catalog, meta};
use serde::{Deserialize, Serialize};
use vivarium_consensus::{Error, Transaction};
use vivarium_storage::{DatabaseId, Key, MetaKind, Space, Version};

/// One request. Each may be repeated if its outcome is unknown.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum UploadStep {
    /// Takes the name of the copy.
    Begin(Box<UploadRequest>),
    /// Stores the next rows.
    Page(UploadPage),
    /// Repeats the erasures of the source, and publishes the copy.
    Finish {
        /// From the answer to `Begin`.
        copy: DatabaseId,
        /// The number of rows in all pages.
        rows: u64,
    },
}

/// The answer to a step.
#[derive(Debug, Serialize, Deserialize)]
pub struct UploadState {
    /// The id of the copy.
    pub copy: DatabaseId,
    /// Set in the answer to `Begin` if the cluster does not have the source, and so knows none of its erasures.
    pub lacks_source: bool,
    /// Set in the answer to `Begin` if the copy takes the name of its source, and so its jobs and requests too.
    #[serde(default)]
    pub takes_queue: bool,
    /// How far the copy is, and how it is guarded.
    pub origin: CopyOrigin,
}

/// The byte quota of the copy.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum UploadQuota {
    /// That of the source today, or else in the backup.
    OfSource,
    /// This one; `None` is unlimited.
    Given(Option<u64>),
}

/// All of a database but its rows.
#[derive(Debug, Serialize, Deserialize)]
pub struct UploadRequest {
    /// The name of the copy.
    pub(super) name: String,
    pub(super) quota: UploadQuota,
    pub(super) source: Identity,
    /// The databases that the source is a copy of.
    pub(super) ancestors: Vec<Identity>,
    pub(super) source_quotas: Quotas,
    /// Only the servers of releases up to 0.5 read it, which leave some copies open otherwise.
    pub(super) is_source_closed: bool,
    /// The moment of the backup.
    pub(super) version: Version,
    /// The feature level that the backup requires.
    pub(super) level: u8,
    pub(super) catalog: Catalog,
    pub(super) horizons: Horizons,
    pub(super) bytes: u64,
}

/// Tells a database from every other, also from those of other clusters.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Identity {
    pub name: String,
    /// When it was created. For `main`, which has no such time, when it got its first schema.
    since_micros: Option<u64>,
}

/// Consecutive rows of one [`Section`].
#[derive(Debug, Serialize, Deserialize)]
pub struct UploadPage {
    pub(super) copy: DatabaseId,
    /// The number of rows in the earlier pages.
    pub(super) first: u64,
    pub(super) space: Space,
    /// That of the section in the copy.
    pub(super) prefix: Key,
    pub(super) rows: Vec<Row>,
}

/// A cell of the source, decrypted.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Row {
    /// Without the prefix of its section.
    #[serde(serialize_with = "to_base64", deserialize_with = "from_base64")]
    pub key: Vec<u8>,
    #[serde(serialize_with = "to_base64", deserialize_with = "from_base64")]
    pub value: Vec<u8>,
    pub written: Version,
}

/// A range of cells that a copy takes over.
#[derive(Clone, Copy)]
pub(super) enum Section<'c> {
    Pairs,
    /// The cells of a kind whose keys go on with these bytes.
    Metadata(MetaKind, &'static [u8]),
    Part(Part<'c>),
    /// Only for a copy that replaces its source. Beside its source, it would do the same work a second time.
    Queue(JobState),
}

impl Identity {
    pub async fn of(transaction: &mut Transaction, info: &DatabaseInfo) -> Result<Identity, Error> {
        let since_micros = match info.id {
            MAIN => schema_version(transaction, MAIN, 1).await?.map(|first| first.applied_micros.cast_unsigned()),
            _ => Some(info.created_at),
        };
        Ok(Identity { name: info.name.clone(), since_micros })
    }
}

impl<'c> Section<'c> {
    /// The sequences come before the records, which move them on.
    pub fn all(catalog: &'c Catalog) -> Vec<Section<'c>> {
        let mut sections = vec![Section::Pairs];
        for kind in MetaKind::ALL {
            sections.extend(copied_prefixes(*kind).iter().map(|prefix| Section::Metadata(*kind, prefix)));
        }
        sections.extend(parts(catalog).into_iter().map(Section::Part));
        sections.extend([JobState::Waiting, JobState::Failed].map(Section::Queue));
        sections
    }

    pub fn space(self) -> Space {
        match self {
            Section::Pairs => Space::KeyValue,
            Section::Metadata(..) | Section::Queue(_) => Space::Meta,
            Section::Part(Part::Links { .. }) => Space::Index,
            Section::Part(Part::Records(_) | Part::Chunks(_)) => Space::Document,
        }
    }

    /// The first bytes of its keys in a database.
    pub fn prefix(self, database: DatabaseId) -> Key {
        match self {
            Section::Pairs => database.0.to_be_bytes().into(),
            Section::Metadata(kind, prefix) => meta::key(kind, database, prefix),
            Section::Part(part) => part.range(database).start,
            Section::Queue(state) => meta::key(MetaKind::Job, database, &[state as u8]),
        }
    }

    /// Accounts are sealed, and lose their sessions.
    pub fn has_accounts(self) -> bool {
        matches!(self, Section::Metadata(MetaKind::Credential, prefix) if prefix == [CellKind::Account as u8])
    }
}
