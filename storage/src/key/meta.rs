//! The first byte of every key in the meta space, and what each guard does to the cell.
//!
//! Invariant: a byte is never reused. Purges, the reserve, quotas, sealing, backups and restores read this table, and a
//! row does not compile without an answer for each.

/// Who owns the cells of a kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MetaOwner {
    /// The cluster, or the store itself.
    Cluster,
    /// The database whose id follows the first byte.
    Database(Purge),
}

/// When the purge of a database deletes its cells of a kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purge {
    /// Before its records, which stops the work that would write or retain those.
    BeforeData,
    /// After its records.
    AfterData,
    /// In the commit that ends the purge.
    AtTheEnd,
    /// Never.
    Never,
}

/// What a lack of disk space does to the writes of a kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum InReserve {
    /// They count as data, like records.
    Counted,
    /// They go on below the reserve. Those that a caller can repeat at will end when deletes do.
    Margin,
    /// They go on. For cells that are bounded, that only admins add, or that are written only with records.
    Exempt,
}

/// Whether the cells of a kind count towards the byte quota of their database.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum InQuota {
    /// They do, and the database's admin can delete them.
    Counted,
    /// They do not.
    Exempt,
}

/// What the loss of a master key does to the cells of a kind. Each can still be deleted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AfterLostKey {
    /// Nothing: they are never sealed.
    Unaffected,
    /// Reading a sealed one fails. It is kept, in case the key is found.
    Unreadable,
    /// Once the database seals nothing more under that key, a sealed one reads as absent.
    Absent,
}

/// Which backups have the cells of a kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum InBackup {
    /// All, also those of one database.
    Always,
    /// Those of the cluster, and of the database that owns them.
    WithOwner,
    /// The same, but for sessions and mailed tokens, so that a restore cannot revive one that was ended since.
    WithoutTokens,
    /// None has them as cells.
    Never,
}

/// What becomes of the cells of a kind in a restored copy. A copied folder is not told from a moved one, and keeps all.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum InCopy {
    /// They stay as they are.
    Same,
    /// They stay, and the work that they describe waits for an admin.
    Paused,
    /// The restore deletes them.
    Deleted,
    /// The restore changes them to describe the new cluster.
    Replaced,
}

/// What the guards do to the cells of a kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MetaGuards {
    /// The reserve of a disk.
    pub reserve: InReserve,
    /// The byte quota.
    pub quota: InQuota,
    /// A lost master key.
    pub lost_key: AfterLostKey,
    /// A backup.
    pub backup: InBackup,
    /// A restore.
    pub copy: InCopy,
}

macro_rules! kinds {
    ($(
        $(#[$doc:meta])*
        $name:ident = $byte:literal, $owner:expr,
        $reserve:ident, $quota:ident, $lost_key:ident, $backup:ident, $copy:ident;
    )*) => {
        /// What a cell of the meta space holds. Its number is the first byte of the key.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        #[repr(u8)]
        pub enum MetaKind {
            $($(#[$doc])* $name = $byte,)*
        }

        impl MetaKind {
            /// All kinds. Within each step, a purge deletes them in this order.
            pub const ALL: &[MetaKind] = &[$(MetaKind::$name),*];

            /// Who owns the cells of this kind.
            pub const fn owner(self) -> MetaOwner {
                use MetaOwner::{Cluster, Database};
                use Purge::{AfterData, AtTheEnd, BeforeData, Never};
                match self {
                    $(MetaKind::$name => $owner,)*
                }
            }

            /// What the guards do to the cells of this kind.
            pub const fn guards(self) -> MetaGuards {
                match self {
                    $(MetaKind::$name => MetaGuards {
                        reserve: InReserve::$reserve,
                        quota: InQuota::$quota,
                        lost_key: AfterLostKey::$lost_key,
                        backup: InBackup::$backup,
                        copy: InCopy::$copy,
                    },)*
                }
            }

            /// The kind of a key; `None` for a kind of a later release.
            pub const fn of(key: &[u8]) -> Option<MetaKind> {
                match key {
                    $([$byte, ..] => Some(MetaKind::$name),)*
                    _ => None,
                }
            }
        }
    };
}

// The columns: byte, owner, reserve, quota, lost key, backup, copy.
kinds! {
    /// The store's own rows, which no commit writes.
    Store = 0x00, Cluster, Exempt, Exempt, Unaffected, Never, Same;
    /// The answer under an idempotency key. The key is hashed, so it does not show its database.
    Outcome = 0x02, Cluster, Margin, Exempt, Unreadable, WithOwner, Same;
    /// The voters and the learners.
    Configuration = 0x03, Cluster, Exempt, Exempt, Unaffected, WithOwner, Replaced;
    /// A member of the cluster.
    Member = 0x07, Cluster, Exempt, Exempt, Unaffected, WithOwner, Deleted;
    /// Which nodes hold each shard.
    ShardMap = 0x0f, Cluster, Exempt, Exempt, Unaffected, WithOwner, Deleted;
    /// The level that the data requires, and that of each member.
    FeatureLevel = 0x10, Cluster, Exempt, Exempt, Unaffected, WithOwner, Replaced;
    /// Versions that a forced recovery or a restore has lost.
    LostVersions = 0x13, Cluster, Exempt, Exempt, Unaffected, Always, Replaced;
    /// Times that do not name their moments, because the clock was set back.
    AmbiguousTimes = 0x20, Cluster, Exempt, Exempt, Unaffected, Always, Same;

    /// The remaining work of a schema change.
    PendingChange = 0x06, Database(BeforeData), Exempt, Exempt, Unaffected, WithOwner, Same;
    /// Where that work goes on.
    ResumePoint = 0x0a, Database(BeforeData), Exempt, Exempt, Unaffected, WithOwner, Same;
    /// A catalog. Under a reserved id, a marker.
    Catalog = 0x01, Database(BeforeData), Exempt, Exempt, Unaffected, WithOwner, Same;
    /// The next number of an `@autoIncrement`.
    Sequence = 0x04, Database(BeforeData), Exempt, Exempt, Unaffected, WithOwner, Same;
    /// A schema that was applied.
    SchemaHistory = 0x05, Database(BeforeData), Exempt, Exempt, Unaffected, WithOwner, Same;
    /// The record that a row of an import has become.
    ImportSource = 0x08, Database(BeforeData), Exempt, Exempt, Unaffected, WithOwner, Same;
    /// What an import, an undrop, a restore or a copy has begun.
    UnfinishedImport = 0x09, Database(BeforeData), Exempt, Exempt, Absent, WithOwner, Same;
    /// API keys, accounts and tokens.
    Credential = 0x0b, Database(BeforeData), Margin, Exempt, Unreadable, WithoutTokens, Same;
    /// An entry of an audit log.
    Audit = 0x0c, Database(BeforeData), Exempt, Exempt, Unaffected, WithOwner, Same;
    /// How long the history of a collection is kept, and the history that an unfinished copy holds.
    Retention = 0x11, Database(BeforeData), Exempt, Exempt, Unaffected, WithOwner, Same;
    /// The horizons of expiry, and its last trusted time.
    Expiry = 0x12, Database(BeforeData), Exempt, Exempt, Unaffected, WithOwner, Same;
    /// A catalog that was replaced.
    CatalogHistory = 0x18, Database(BeforeData), Exempt, Exempt, Unaffected, WithOwner, Same;
    /// The grants of advisory locks.
    AdvisoryLock = 0x19, Database(BeforeData), Exempt, Exempt, Unaffected, WithOwner, Same;
    /// The queue of jobs and requests.
    Job = 0x1e, Database(BeforeData), Counted, Counted, Unreadable, WithOwner, Paused;
    /// The data keys.
    Keyring = 0x1d, Database(BeforeData), Exempt, Exempt, Unaffected, WithOwner, Same;
    /// The marker of an erased record, which hides its old versions for as long as they exist.
    Erasure = 0x1b, Database(AfterData), Exempt, Exempt, Unaffected, WithOwner, Same;
    /// The defaults that the older documents of a collection get as they are read.
    AddedDefaults = 0x25, Database(AfterData), Exempt, Exempt, Unaffected, WithOwner, Same;
    /// The marker that has deleted all older rows of a collection or an index, which may still be on disk.
    Retirement = 0x24, Database(Never), Exempt, Exempt, Unaffected, WithOwner, Same;
    /// The entry in the registry, from which an interrupted purge resumes.
    Registry = 0x0d, Database(AtTheEnd), Exempt, Exempt, Unaffected, WithOwner, Same;
    /// The number of erasures.
    ErasureCount = 0x1a, Database(Never), Exempt, Exempt, Unaffected, WithOwner, Same;
}

#[cfg(test)]
mod tests {
    use super::*;

    fn bytes(owner: MetaOwner) -> Vec<u8> {
        MetaKind::ALL.iter().filter(|kind| kind.owner() == owner).map(|kind| *kind as u8).collect()
    }

    #[test]
    fn the_bytes_and_the_order_of_a_purge_are_on_record() {
        assert_eq!(bytes(MetaOwner::Cluster), [0x00, 0x02, 0x03, 0x07, 0x0f, 0x10, 0x13, 0x20]);
        assert_eq!(
            bytes(MetaOwner::Database(Purge::BeforeData)),
            [0x06, 0x0a, 0x01, 0x04, 0x05, 0x08, 0x09, 0x0b, 0x0c, 0x11, 0x12, 0x18, 0x19, 0x1e, 0x1d]
        );
        assert_eq!(bytes(MetaOwner::Database(Purge::AfterData)), [0x1b, 0x25]);
        assert_eq!(bytes(MetaOwner::Database(Purge::AtTheEnd)), [0x0d]);
        assert_eq!(bytes(MetaOwner::Database(Purge::Never)), [0x24, 0x1a]);
    }

    #[test]
    fn only_cells_that_name_their_database_count_towards_a_quota() {
        for kind in MetaKind::ALL {
            assert_eq!(MetaKind::of(&[*kind as u8, 7]), Some(*kind));
            assert!(kind.guards().quota == InQuota::Exempt || kind.owner() != MetaOwner::Cluster, "{kind:?}");
        }
    }
}
