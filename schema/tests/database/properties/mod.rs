//! Laws: seeded property tests, each with a planted bug. `make explore` gives them fresh seeds.

mod addresses;
mod backups;
mod bounded_plans;
mod bounded_requests;
mod caches;
mod changing_schema;
mod clocks;
mod conditions;
mod convert;
mod costs;
mod cron;
mod data_and_guards;
mod engine_turns;
mod fair_queue;
mod named_losses;
mod optional_paths;
mod previews;
mod rejected_changes;
mod reused_engines;
mod rules_on_columns;
mod search_pages;
mod shared_results;
mod sign_ins;
mod stored_kinds;
mod stream_copies;
mod verified_sign_ups;
