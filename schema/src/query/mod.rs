//! The query core: a [`Select`] is built from values, planned against the catalog and read through a view.
//!
//! `Select` -> [`Planner::plan`] (`planner/`) -> [`SelectPlan`] -> [`Reader::read`] (`read/`) -> [`Selection`].
//! Nothing here knows a GraphQL document: `plan/` binds arguments to selects, and `execute/` turns selections into JSON.

pub(crate) mod aggregate;
mod cursor;
pub(crate) mod order;
pub(crate) mod planner;
pub(crate) mod read;
mod select;
mod window;

pub use aggregate::{Aggregate, RequiredStatistics};
pub use cursor::Cursor;
pub(crate) use cursor::Signature;
pub use order::Order;
pub use planner::{Planner, SelectPlan};
pub use read::{AggregateRow, AggregationResult, Page, Reader, Selection};
pub use select::{Outputs, RelationPath, Select};
pub use window::Window;
