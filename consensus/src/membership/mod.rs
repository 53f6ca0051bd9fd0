//! Cluster membership: founding, joining, removal, replacement, feature negotiation, forced recovery and restore.
//!
//! The member table in the store is authoritative; the leader reconciles the Raft configuration with it.

mod changes;
mod discovery;
mod feature_negotiation;
#[cfg(test)]
#[cfg(not(madsim))]
#[path = "../../tests/nodes/cluster/fixture.rs"]
#[allow(dead_code, unreachable_pub, reason = "shared with the integration tests")]
mod fixture;
mod forced_recovery;
mod founding;
mod join;
mod lost_majority;
mod members;
mod preferred_leader;
mod regions;
mod replace;
mod restore;
mod standing;
mod token;

pub use changes::{NODES_MAX, REMOVED};
pub(crate) use changes::{admit_member, check_not_removed, mark_removed, read_table, replace_member, update_address};
pub(crate) use discovery::{discover_peers, find_duplicate};
pub(crate) use feature_negotiation::{FeatureLevelNegotiator, members_below, raise_to_floor, require_floor};
pub use forced_recovery::{RecoveryReport, SurvivorReport, recover, recover_with};
pub(crate) use founding::answer_probe;
pub use founding::{found_or_join, is_replicated};
pub(crate) use join::prepare;
pub use join::{initialise, join, token};
pub use lost_majority::LostMajority;
pub(crate) use lost_majority::MajorityWatch;
pub use members::{Connection, Member, MemberState};
pub(crate) use members::{cancel_drain, members, remove};
pub(crate) use preferred_leader::PreferredLeader;
pub(crate) use regions::{prefer_regions, record_region};
pub(crate) use replace::{begin_replacement, replace};
pub use restore::{LoggedCommit, Restored, restore, restore_and_replay};
pub(crate) use standing::answer_standing;
pub use standing::confirm_membership;
pub use token::Token;
