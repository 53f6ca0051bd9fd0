//! Copies what has no history: key-value pairs, accounts and sequences. The snapshot that they come from is the moment
//! of the copy.
//!
//! The pairs are copied roughly first, so that the pass which holds that snapshot writes only what has changed since.

use super::job::{Copier, Position, Stage, present_moment};
use super::pace::{BatchSize, FIRST_ROWS, Pace};
use crate::auth::account::Account;
use crate::auth::cells::CellKind;
use crate::database::schema_change::copied;
use crate::horizon::{CLOCK, Expiring, Horizons};
use crate::{Catalog, GlobalId, TransactionError, meta};
use std::collections::BTreeMap;
use vivarium_consensus::{Error, RangeCursor, Transaction};
use vivarium_storage::engine::Bytes;
use vivarium_storage::runtime::mutant;
use vivarium_storage::{Cell, DatabaseId, Key, KeyRange, MetaKind, Space};

/// A pass that makes the copy's cells under a prefix equal to the source's.
struct Mirror<'a> {
    space: Space,
    source: Key,
    copy: Key,
    /// The rest of the first key that is still to do; `None` at the end.
    next: Option<Key>,
    rows: usize,
    /// Set if the cells are accounts.
    accounts_of: Option<&'a Catalog>,
}

/// The next cells of one side of a mirror.
struct Side {
    rows: Vec<(Bytes, Cell)>,
    has_more: bool,
}

impl Copier<'_> {
    pub(super) async fn copy_pairs(&mut self, next: Key, pace: &mut Pace<'_>) -> Result<(), TransactionError> {
        let mut mirror = Mirror { next: Some(next), ..self.pairs() };
        loop {
            let mut transaction = self.begin().await?;
            let mut snapshot = transaction.at(transaction.version())?;
            let bytes = mirror.step(&mut snapshot, &mut transaction, pace.batch_size()).await?;
            drop(snapshot);
            let stage = mirror.next.clone().map_or(Stage::Moment, |next| Stage::Pairs { next });
            self.save(transaction, |job| (job.stage, job.copied_bytes) = (stage, job.copied_bytes + bytes)).await?;
            pace.after_commit().await;
            if mirror.next.is_none() || pace.is_over() {
                return Ok(());
            }
        }
    }

    /// It outlasts its turn, since no snapshot is kept between turns.
    pub(super) async fn fix_moment(&mut self, pace: &mut Pace<'_>) -> Result<(), TransactionError> {
        let (mut snapshot, source) = (self.read().await?, self.job.source);
        let version = if self.job.is_chosen { self.job.version } else { present_moment(&snapshot, source)? };
        let catalog = copied::catalog(&mut snapshot, source, version).await?;
        let mut horizons = Horizons::read(&mut snapshot.at(version)?, source).await?;
        horizons.set(Expiring::Buckets, Horizons::read(&mut snapshot, source).await?.get(Expiring::Buckets));
        let mut transaction = self.begin().await?;
        copied::seal((self.node, self.id), &mut transaction, Some(source), &catalog).await?;
        if Horizons::read(&mut transaction, self.id).await? != horizons {
            horizons.write(&mut transaction, self.id, version).await?;
        }
        for mut mirror in self.mirrors(&catalog) {
            while mirror.next.is_some() {
                mirror.step(&mut snapshot, &mut transaction, pace.batch_size()).await?;
                if !transaction.is_read_only() {
                    self.save(transaction, |_| ()).await?;
                    pace.after_commit().await;
                    transaction = self.begin().await?;
                } else if mirror.next.is_some() {
                    // An old transaction would conflict.
                    drop(transaction);
                    tokio::task::yield_now().await;
                    transaction = self.begin().await?;
                }
            }
        }
        drop(snapshot);
        Ok(self
            .save(transaction, |job| (job.version, job.stage) = (version, Stage::Records(Position::default())))
            .await?)
    }

    fn pairs(&self) -> Mirror<'static> {
        self.mirror(Space::KeyValue, |database| database.0.to_be_bytes().into())
    }

    /// The pairs come first: the replicas of other shards keep their old values only briefly.
    fn mirrors<'c>(&self, catalog: &'c Catalog) -> Vec<Mirror<'c>> {
        // A planted bug: the pairs stay as the rough pass has found them.
        let mut mirrors = if mutant("copy-keeps-rough-pairs") { Vec::new() } else { vec![self.pairs()] };
        for kind in MetaKind::ALL {
            for prefix in copied_prefixes(*kind) {
                let mirror = self.mirror(Space::Meta, |database| meta::key(*kind, database, prefix));
                let has_accounts = mirror.copy == CellKind::Account.key(self.id, &[]);
                mirrors.push(Mirror { accounts_of: has_accounts.then_some(catalog), ..mirror });
            }
        }
        mirrors
    }

    fn mirror(&self, space: Space, prefix: impl Fn(DatabaseId) -> Key) -> Mirror<'static> {
        let (source, copy) = (prefix(self.job.source), prefix(self.id));
        Mirror { space, source, copy, next: Some(Key::default()), rows: FIRST_ROWS, accounts_of: None }
    }
}

/// What follows the database in the keys of a kind that a copy takes over.
pub(super) fn copied_prefixes(kind: MetaKind) -> &'static [&'static [u8]] {
    use MetaKind::*;
    match kind {
        Sequence => &[&[]],
        Credential => &[&[CellKind::Account as u8], &[CellKind::Identity as u8], &[CellKind::NotBefore as u8]],
        Expiry => &[&[CLOCK]],
        // The copy writes its own.
        Catalog | CatalogHistory | SchemaHistory | Retention | Keyring | Audit | Erasure | ErasureCount | Registry => {
            &[]
        }
        // The copy has the records as they are read.
        Retirement | AddedDefaults => &[],
        // The work of the source.
        PendingChange | ResumePoint | ImportSource | UnfinishedImport | AdvisoryLock | Job => &[],
        // The cluster's.
        Store | Outcome | Configuration | Member | ShardMap | FeatureLevel | LostVersions | AmbiguousTimes => &[],
    }
}

impl Mirror<'_> {
    /// Writes the differences among the next keys. Returns the bytes of the source's cells that it has passed.
    async fn step(&mut self, source: &mut Transaction, copy: &mut Transaction, size: BatchSize) -> Result<u64, Error> {
        let limit = self.rows.min(size.rows);
        let wanted = self.read(source, &self.source, limit).await?;
        // Only steps write these cells, and all steps conflict through the job.
        let found = self.read(&mut copy.at(copy.version())?, &self.copy, limit).await?;
        let mut both = BTreeMap::<&[u8], [Option<&Cell>; 2]>::new();
        for (side, read) in [&wanted, &found].into_iter().enumerate() {
            read.rows
                .iter()
                .for_each(|(key, cell)| both.entry(&key[self.copy.len()..]).or_default()[side] = Some(cell));
        }
        // Both reads cover the keys up to the first at which one of them has stopped.
        let stops = [&wanted, &found].into_iter().filter(|side| side.has_more).filter_map(|side| side.rows.last());
        let stop = stops.map(|(key, _)| &key[self.copy.len()..]).min();
        let mut done = self.cursor(&self.copy);
        let (mut rows, mut bytes) = (0, 0);
        for (rest, [wanted, found]) in both.iter().take(limit) {
            let key = Key::from([&self.copy[..], rest].concat());
            done.skip_through(&key);
            bytes += wanted.map_or(0, |cell| key.len() + cell.value.len());
            match wanted.filter(|_| self.accounts_of.is_none_or(|catalog| is_declared(catalog, rest))) {
                Some(_) if self.accounts_of.is_some() => {
                    if let Some(account) = Account::copied_cell(source, &[&self.source[..], rest].concat().into())? {
                        copy.put_confidential(key, account);
                    }
                }
                Some(cell) if found.is_some_and(|found| found.value == cell.value) => {}
                Some(cell) => copy.put(self.space, key, cell.value.to_vec()),
                None if found.is_some() => copy.delete(self.space, key),
                None => {}
            }
            rows += 1;
            if bytes >= size.bytes || stop == Some(*rest) {
                break;
            }
        }
        let has_ended = stop.is_none() && rows == both.len() && rows < limit;
        self.next = if has_ended { None } else { done.rest().map(|rest| Key::from(&rest.start[self.copy.len()..])) };
        self.rows = 2 * rows;
        Ok(bytes as u64)
    }

    /// The keys under a prefix that are still to do.
    fn cursor(&self, prefix: &[u8]) -> RangeCursor {
        let start = [prefix, self.next.as_deref().unwrap_or_default()].concat().into();
        RangeCursor::new(self.space, KeyRange { start, ..KeyRange::prefix(prefix) }).recording_rows()
    }

    async fn read(&self, snapshot: &mut Transaction, prefix: &[u8], limit: usize) -> Result<Side, Error> {
        let mut cursor = self.cursor(prefix);
        let rows = match cursor.next(snapshot, limit).await {
            // A replica has forgotten the pairs of this snapshot. A newer one will do.
            Err(Error::VersionGone { .. }) => return Err(Error::Reopened),
            rows => rows?.unwrap_or_default(),
        };
        Ok(Side { rows, has_more: !cursor.has_ended() })
    }
}

/// False for the account of a dropped collection, whose key may be lost.
pub(super) fn is_declared(catalog: &Catalog, user: &[u8]) -> bool {
    GlobalId::parse(&String::from_utf8_lossy(user)).is_some_and(|user| catalog.collection(user.collection).is_some())
}
