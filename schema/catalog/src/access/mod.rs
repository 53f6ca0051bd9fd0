//! The part of authorization that depends only on the catalog: which rules apply to a set of roles, the resulting API,
//! and the caller values that the rules read. `view/` and `write/` enforce the rules on records.

mod grant;
mod link_opening;
mod obstacle;
mod parameter;
mod principal;
mod reads;
mod role_catalog;
mod roles;
mod warning;

pub use grant::{Grant, grants};
pub use link_opening::{LinkOpening, link_openings};
pub use obstacle::{Obstacle, RuleOperation};
pub use parameter::{Arguments, Parameter, USER_ID, field_input, parameters, substitute};
pub use principal::{ADMIN, BACKUP, Claims, FORWARD, MONITOR, PUBLIC, Principal, USER};
pub use reads::{FieldTests, RuleReads};
pub use role_catalog::role_catalog;
pub use roles::{Coverage, Roles, all_roles};
pub(crate) use warning::warnings;
