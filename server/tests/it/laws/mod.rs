//! Laws: seeded property tests, each with a planted bug. `make laws` runs them for long.

mod import;
mod import_proxy;
mod one_account;
mod writeback;
