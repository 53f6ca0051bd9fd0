//! The GraphQL front end: an operation becomes a tree of batched reads, whose arguments are bound to selects for each
//! request.
//!
//! A plan depends on the document, the catalog and the variables of `@skip` and `@include`, and on nothing else.

mod abstract_type;
pub(crate) mod aggregate;
pub(crate) mod as_of;
pub(crate) mod bind;
pub(crate) mod bind_write;
pub(crate) mod bound;
mod build;
mod cached_select;
pub(crate) mod call;
mod cardinality;
pub(crate) mod change;
mod collect;
pub(crate) mod cost_counter;
mod derived;
mod did_you_mean;
pub(crate) mod document;
pub(crate) mod explain;
pub(crate) mod groups;
pub(crate) mod hints;
pub(crate) mod index_usage;
pub(crate) mod kv;
mod limits;
pub(crate) mod lines;
mod literals;
mod mutation;
mod normal_form;
mod order_by;
mod paging;
mod plan_node;
mod release;
mod rules;
mod search;
mod selection;
mod source_documents;
pub(crate) mod unset;
pub(crate) mod unsized_list;
mod warnings;

pub(crate) mod template;
pub(crate) mod tree;
pub(crate) mod variables;

pub use document::validate;
pub use limits::Limits;
pub use release::{Finding, Release, ReleaseChecker, SavedOperation, Severity, app_catalog};
pub use rules::without_commas;
pub use source_documents::{AppReport, AppSource, SourceChecker, passes_user_id_as_text};

pub(crate) use release::{implies, mentions};
pub(crate) use tree::Plan;
