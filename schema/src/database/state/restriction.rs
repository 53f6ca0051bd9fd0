//! What the cache of callers keeps of each.

use super::compiled_api::CompiledApi;
use crate::access::{Principal, Roles};
use crate::database::hash::{Fingerprint, hash};
use crate::view::Policy;
use std::sync::{Arc, Weak};
use vivarium_storage::Version;

/// The policy of a caller other than an admin, with what it was derived from.
pub(in crate::database) struct Restriction {
    pub(in crate::database) principal: Arc<Principal>,
    pub(in crate::database) user_version: Option<Version>,
    /// Weak, so that cached callers do not keep evicted APIs in memory.
    pub(in crate::database) api: Weak<CompiledApi>,
    pub(in crate::database) policy: Arc<Policy>,
    /// Covers the caller's identity, roles and values.
    pub(in crate::database) fingerprint: Fingerprint,
    /// Covers only its roles and values.
    pub(in crate::database) policy_fingerprint: Fingerprint,
    pub(in crate::database) roles: Roles,
    /// `tx.user` as JSON, if the schema has a module.
    pub(in crate::database) identity: Option<String>,
}

impl Restriction {
    /// An estimate of its memory, with the rules that are compiled so far.
    pub(in crate::database) fn bytes(&self) -> usize {
        size_of::<Restriction>() + self.policy.bytes() + self.identity.as_ref().map_or(0, String::len)
    }

    /// Covers only the caller's roles.
    pub(in crate::database) fn roles_fingerprint(&self) -> Fingerprint {
        let roles = postcard::to_vec(&self.roles).expect("plain inputs can be serialized");
        hash([b"roles".as_slice(), roles.as_slice()].into_iter())
    }
}
