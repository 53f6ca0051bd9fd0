//! The write path below GraphQL, and what it leaves in storage.

mod create_update;
mod delete;
mod encoding;
mod relations;
mod verify;
