//! Migrates documents from one catalog to another: for a backfill, and for reads of their old versions.

mod convert;
mod document;
mod upgrades;

pub(crate) use document::{DocumentMigrator, LostValues, Migration, record_name};
pub(crate) use upgrades::{Upgrade, Upgrades};
