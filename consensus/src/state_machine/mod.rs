//! The replicated state: commands, and the rows that consensus keeps in the store.

pub(crate) mod command;
mod configuration;
mod feature_level;
pub(crate) mod idempotency;
mod member_table;

pub(crate) use command::{Command, Commit, EncodedCommit, Write, watermark};
pub(crate) use configuration::{CONFIGURATION_KEY, configuration_mutation, stored_configuration};
pub(crate) use feature_level::FeatureLevel;
pub(crate) use idempotency::Deduplication;
pub use idempotency::{IDEMPOTENCY_MINUTES, IdempotencyKey, Outcome};
pub(crate) use member_table::{JoinId, MEMBER_PREFIX, MemberRecord, MemberTable, PriorJoin, member_key, member_scan};
