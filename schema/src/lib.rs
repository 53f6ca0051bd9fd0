//! The meaning of a request: SDL to catalog, catalog to API, operation to plan, plan to response, input to writes.
//!
//! A request goes one way: `database` -> `plan` -> `execute` -> `query` (reads) and `write` (mutations) -> `view` -> a
//! transaction. `bulk`, `control`, `databases`, `interactive` and `reinstate` only use a [`Database`].
//! The catalog, the SDL and the API are in `vivarium-catalog`, and are re-exported here.

pub mod auth;
mod blind_keys;
pub mod bulk;
mod cache;
mod commit;
pub mod control;
pub mod database;
mod databases;
mod erasure;
mod exact_sum;
pub mod execute;
mod feature_level;
pub mod file;
mod horizon;
pub mod interactive;
#[doc(hidden)]
pub mod internals;
pub mod kv;
mod login;
mod meta;
pub mod name_pattern;
mod percent_encode;
pub mod plan;
pub mod query;
mod record_key;
pub mod reinstate;
mod resume_token;
mod running_sum;
pub mod s3;
mod sequence;
pub mod shared_pool;
mod stored_catalog;
pub mod surrogate;
mod transaction_error;
pub mod view;
pub mod write;

pub use auth::Session;
pub use database::{
    ConnectedSession, Database, EndReason, Explain, LiveMetrics, Message, OperationKind, Request, Response,
    Subscription, SubscriptionEnd, Timing,
};
pub use databases::{
    BackupDatabase, CopyOptions, CopyProgress, DatabasePage, DatabaseSelection, DatabaseStatus, Databases, UploadPage,
    UploadQuota, UploadRequest, UploadState, UploadStep,
};
pub use percent_encode::{percent_decode, percent_encode};
pub use resume_token::ResumeToken;
pub use transaction_error::TransactionError;
pub use vivarium_catalog::{
    ApiError, Catalog, Code, CoercedScalar, ErrorKind, GlobalId, Input, PathItem, did_you_mean, value_at,
};
pub use vivarium_catalog::{access, api, catalog, compute, convert, filter, javascript, scalar, sdl, search, spelling};
pub use vivarium_catalog::{counted, sample, untrusted_json};
pub use vivarium_storage::hex;

use vivarium_catalog::{enum_value, error, field_path, function, input_path, migrate, suggest};

#[doc(hidden)]
pub use ApiError as Failure;
#[doc(hidden)]
pub use TransactionError as Abort;
pub use vivarium_storage::memory;
