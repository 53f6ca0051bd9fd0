//! Imports from PostgreSQL. The ignored tests start one of their own: `make test-postgres`.

mod changes;
mod dumps;
mod follow;
mod source;
mod target;
