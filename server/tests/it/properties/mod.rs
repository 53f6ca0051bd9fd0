//! Laws: seeded property tests, each with a planted bug. `make explore` gives them fresh seeds.

mod bounded_plans;
mod erased;
mod import;
mod import_proxy;
mod one_account;
mod optional_paths;
mod reports;
mod schema_gate;
mod writeback;

/// The settings of a server that can encrypt.
const WITH_KEY: &str = "[encryption]\nkey_command = 'printf %064d 1'\n";

/// Every second seed encrypts drawn fields, which must change no result.
fn with_drawn_encryption(sdl: &str, seed: u64) -> String {
    vivarium_oracle::encrypted::with_drawn_fields(sdl, if seed.is_multiple_of(2) { seed } else { 0 })
}
