//! Tests of single units of the crate. They reach its private items through `internals`.

mod background;
mod bulk;
mod cancellation;
mod databases;
mod deferred;
mod exact_sum;
mod fingerprint;
mod index_usage;
mod jobs;
mod kv;
mod links;
mod messages;
mod outgoing;
mod query;
mod request_text;
mod resume_token;
mod scheduler;
mod scram;
mod trace_context;
mod transact;
mod transition;
mod versioned_record;
