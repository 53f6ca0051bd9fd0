//! What a database reports about its collections and indexes.

mod index_usage;
mod sizes;
