//! The data keys of databases: their replicated cell, and what a node's master keys open of it.

mod node_keys;
mod opened;
mod stored;

pub use node_keys::NeededMasters;
pub(crate) use node_keys::NodeKeys;
pub use opened::Keyring;
pub use stored::{KEYRING_PREFIX, StoredKeyring};
