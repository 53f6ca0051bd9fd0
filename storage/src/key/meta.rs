//! The first byte of every key in the meta space, and who owns the cell.
//!
//! Invariant: a byte is never reused. Purges and the backups of one database follow from this table alone.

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

macro_rules! kinds {
    ($($(#[$doc:meta])* $name:ident = $byte:literal, $owner:expr;)*) => {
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
        }
    };
}

kinds! {
    /// The store's own rows, which no commit writes.
    Store = 0x00, Cluster;
    /// The answer under an idempotency key. The key is hashed, so it does not show its database.
    Outcome = 0x02, Cluster;
    /// The voters and the learners.
    Configuration = 0x03, Cluster;
    /// A member of the cluster.
    Member = 0x07, Cluster;
    /// Which nodes hold each shard.
    ShardMap = 0x0f, Cluster;
    /// The level that the data requires, and that of each member.
    FeatureLevel = 0x10, Cluster;
    /// Versions that a forced recovery or a restore has lost.
    LostVersions = 0x13, Cluster;
    /// Times that do not name their moments, because the clock was set back.
    AmbiguousTimes = 0x20, Cluster;

    /// The remaining work of a schema change.
    PendingChange = 0x06, Database(BeforeData);
    /// Where that work goes on.
    ResumePoint = 0x0a, Database(BeforeData);
    /// A catalog. Under a reserved id, a marker.
    Catalog = 0x01, Database(BeforeData);
    /// The next number of an `@autoIncrement`.
    Sequence = 0x04, Database(BeforeData);
    /// A schema that was applied.
    SchemaHistory = 0x05, Database(BeforeData);
    /// The record that a row of an import has become.
    ImportSource = 0x08, Database(BeforeData);
    /// What an import, an undrop or a restore has begun.
    UnfinishedImport = 0x09, Database(BeforeData);
    /// API keys, accounts and tokens.
    Credential = 0x0b, Database(BeforeData);
    /// An entry of an audit log.
    Audit = 0x0c, Database(BeforeData);
    /// How long the history of a collection is kept.
    Retention = 0x11, Database(BeforeData);
    /// The horizons of expiry, and its last trusted time.
    Expiry = 0x12, Database(BeforeData);
    /// A catalog that was replaced.
    CatalogHistory = 0x18, Database(BeforeData);
    /// The grants of advisory locks.
    AdvisoryLock = 0x19, Database(BeforeData);
    /// The queue of jobs and requests.
    Job = 0x1e, Database(BeforeData);
    /// The data keys.
    Keyring = 0x1d, Database(BeforeData);
    /// The marker of an erased record, which hides its old versions for as long as they exist.
    Erasure = 0x1b, Database(AfterData);
    /// The entry in the registry, from which an interrupted purge resumes.
    Registry = 0x0d, Database(AtTheEnd);
    /// The number of erasures.
    ErasureCount = 0x1a, Database(Never);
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
        assert_eq!(bytes(MetaOwner::Database(Purge::AfterData)), [0x1b]);
        assert_eq!(bytes(MetaOwner::Database(Purge::AtTheEnd)), [0x0d]);
        assert_eq!(bytes(MetaOwner::Database(Purge::Never)), [0x1a]);
    }
}
