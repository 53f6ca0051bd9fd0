//! Migrates documents from one catalog to another: for a backfill, and for reads of their old versions.

mod alteration;
pub(crate) mod convert;
mod document;
mod sealing;
mod upgrades;
mod violation;

pub use alteration::{converted_time, is_altered};
pub use document::{DocumentMigrator, LostValues, Migration, record_name};
pub use sealing::declared_fields;
pub use upgrades::{Upgrade, Upgrades};
pub use violation::Violation;
