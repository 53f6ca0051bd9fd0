//! The private items that the unit tests in `tests/` reach. They are no part of the API.
//!
//! A test in `src/` would have the whole crate compiled a second time.

pub use crate::auth::scram::ScramKeys;
pub use crate::bulk::source::SourceKeys;
pub use crate::commit::options::{OnUnknownOutcome, TransactOptions};
pub use crate::commit::retry::RetryCause;
pub use crate::commit::transact_internal;
pub use crate::database::background::backoff;
pub use crate::database::functions::outgoing::{SendQuestion, checked_path};
pub use crate::database::functions::scheduler::Scheduler;
pub use crate::database::jobs::lease::{Claim, claim_in};
pub use crate::database::jobs::row::{Job, Place};
pub use crate::database::request::fingerprint::{is_of as is_fingerprint_of, of as fingerprint};
pub use crate::database::request::response::{failure, write_failure};
pub use crate::database::schema_change::transition::{tightened, transitional};
pub use crate::database::state::index_usage::{INDEXES_MAX, IndexUsage};
pub use crate::database::transact::Committed;
pub use crate::databases::copy::job::{Job as CopyJob, key as copy_job_key};
pub use crate::exact_sum::{DecimalSum, FloatSum};
pub use crate::kv::layout::{entry as pair_entry, pair_key, pair_value, queue_key, split_queue_key};
pub use crate::name_pattern::matches as name_matches;
pub use crate::plan::lines::Lines;
pub use crate::query::planner::cost::sampled_rows;
pub use crate::query::read::memory::MemoryBudget;
pub use crate::surrogate::find as find_lone_surrogate;
pub use crate::view::statistics::Sample;
pub use crate::view::write::LinkIndexes;
pub use crate::write::deferred::KeyRelease;
pub use crate::write::links::{LINKS_EACH_MAX, LINKS_MAX, Removal, RemovalPlanner};
pub use crate::write::violation::a as with_article;
