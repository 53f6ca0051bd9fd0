//! Keys, users, databases, audit logs and backups, managed through the real command line and control plane.

mod addresses;
mod backups;
mod clocks;
mod cluster;
mod databases;
mod keys;
mod privileges;
mod routes;
mod shards;
mod users;
