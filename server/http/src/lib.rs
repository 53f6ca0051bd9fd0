//! The HTTP server of a node: its routes, authentication, settings and metrics.
//!
//! The admin API and the importer of uploads are in other crates, and are passed in as [`Handlers`].

pub mod admin_key;
mod auth;
pub mod backup;
pub mod certificate;
pub mod config;
pub mod functions;
mod http;
pub mod https;
pub mod import_preview;
pub mod master_keys;
mod metrics;
mod query_stats;
pub mod redact;
mod running;
mod schema_proposal;
mod sentence;
pub mod simulator;
mod state;
pub mod text_file;

pub use auth::{AuthServices, Caller, OutsideServices, Privilege, hash_password};
pub use http::handlers::{
    AdminError, AdminHandler, AdminOperation, AdminResponse, Handlers, Upload, UploadHandler, UploadReject,
    UploadSummary,
};
pub use http::{BindError, HttpService, Listener, ServiceOptions, SqlGuard, Tls, bind, keep_alive, serve};
pub use metrics::{Metrics, OwnBackupStatus};
pub use query_stats::{OperationStats, QueryStats};
pub use running::{Description, Protocol, RunningOperations, SessionDescription, SqlSessions};
pub use sentence::sentence;
pub use state::AppState;
pub use vivarium_schema::auth::check_password_hash;
