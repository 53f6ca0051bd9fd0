//! Laws: seeded property tests, each with a planted bug. `make laws` runs them for long.

mod caches;
mod changing_schema;
mod convert;
mod refused_changes;
mod stream_copies;
