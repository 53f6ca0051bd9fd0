//! Why a node sends no backup.

use vivarium_consensus::LogGap;
use vivarium_storage::engine::ShardSet;

/// Concurrent backups: each pins its snapshot's files on disk.
pub const BACKUPS_MAX: usize = 2;

/// Why no backup is sent.
#[derive(Debug, thiserror::Error)]
pub enum BackupRefusal {
    /// The limit of concurrent backups is reached.
    #[error("{BACKUPS_MAX} backups of this node are already running. Retry when one finishes, or use another node.")]
    Busy,
    /// The node cannot serve a linearizable read now.
    #[error("This node cannot be backed up now: {0}. Try another node, or retry later.")]
    Unavailable(vivarium_consensus::Error),
    /// The backup would lack these shards.
    #[error(
        "A backup needs all shards, and no replica of {0} is reachable. Start one: `vivarium cluster shards` lists the nodes."
    )]
    ShardsUnavailable(ShardSet),
    /// A continuous backup connected to the wrong server, or with a key of another scope.
    #[error(
        "The backup was started for another cluster or database. Use the same server, --database and kind of key, or a \
         new directory."
    )]
    OtherSource,
    /// The log does not continue a continuous backup.
    #[error("The backup cannot be continued: {0}.")]
    Gap(#[from] LogGap),
}

impl From<vivarium_consensus::Error> for BackupRefusal {
    fn from(error: vivarium_consensus::Error) -> BackupRefusal {
        match error {
            vivarium_consensus::Error::ShardsUnavailable(shards) => BackupRefusal::ShardsUnavailable(shards),
            error => BackupRefusal::Unavailable(error),
        }
    }
}
