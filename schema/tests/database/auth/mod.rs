//! Authentication, the audit log and the registry of databases.

mod audit;
mod backups;
mod cluster;
mod cost;
mod databases;
pub mod fixture;
mod jwt;
mod keys;
mod mail;
mod sessions;
