//! What to use in place of a feature that is left out. The parser and the host each refuse some of its spellings.

/// For users and roles.
pub const USERS: &str = "Users are API keys: see `vivarium key create`.";
/// For grants, policies and row level security.
pub const RIGHTS: &str = "Rights are @access rules in the SDL, which also apply to SQL.";
/// For partitions.
pub const PLACEMENT: &str = "Leave partitions out: the cluster places the rows.";
