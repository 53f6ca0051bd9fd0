//! A stand-in: the policy under which one evaluation of a live query serves many callers.
//!
//! Invariant: it has no values of a caller. All that it learns of one passes through this file, and is noted in the
//! [`Basis`] of the result. When it is asked for anything else it gives up, and the result must be discarded.

use super::Policy;
use super::outline::Outlines;
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use vivarium_storage::CollectionId;
use vivarium_storage::runtime::mutant;

/// What the compiled rules of a collection take, roughly.
const RULES_BYTES: usize = 1 << 10;

/// What a stand-in has learned of the caller that it began with.
#[derive(Debug)]
pub(crate) struct StandIn {
    caller: Arc<Policy>,
    notes: Mutex<Notes>,
}

#[derive(Debug, Default)]
struct Notes {
    /// The digest of the rules of each collection that has been reached.
    rules: BTreeMap<CollectionId, [u8; 32]>,
    has_given_up: bool,
}

/// All that a result depends on of its caller, besides the roles.
#[derive(Debug)]
pub(crate) struct Basis {
    pub(crate) digest: BasisDigest,
    collections: Vec<CollectionId>,
}

/// A result is right for every caller with the same roles and the same digest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct BasisDigest([u8; 32]);

impl StandIn {
    pub(super) fn new(caller: Arc<Policy>) -> StandIn {
        StandIn { caller, notes: Mutex::default() }
    }

    /// The caller's rules for reading a collection, on which every later result depends.
    pub(super) fn outlines(&self, collection: CollectionId) -> Outlines {
        let outlines = Outlines::of(&self.caller, collection);
        let mut notes = self.notes();
        if notes.rules.is_empty() || !mutant("shared-result-skips-a-collection") {
            notes.rules.insert(collection, digest(&outlines));
        }
        outlines
    }

    /// Notes that the evaluation needs more of its caller than a basis can tell.
    pub(crate) fn give_up(&self) {
        self.notes().has_given_up = true;
    }

    pub(crate) fn has_given_up(&self) -> bool {
        self.notes().has_given_up
    }

    /// The basis of the evaluation that has just ended; `None` if the stand-in has given up.
    pub(crate) fn conclude(&self) -> Option<Basis> {
        let notes = self.notes();
        let collections = notes.rules.keys().copied().collect();
        (!notes.has_given_up).then(|| Basis { digest: BasisDigest(digest(&notes.rules)), collections })
    }

    fn notes(&self) -> MutexGuard<'_, Notes> {
        // Poisoning is harmless: every update is a single call.
        self.notes.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Basis {
    /// The digest that the same collections have under another caller's policy.
    pub(crate) fn digest_for(&self, policy: &Policy) -> BasisDigest {
        let rules = self.collections.iter().map(|id| (*id, digest(&Outlines::of(policy, *id))));
        BasisDigest(digest(&BTreeMap::from_iter(rules)))
    }

    /// The memory of the basis and of its stand-in.
    pub(crate) fn bytes(&self) -> usize {
        self.collections.len() * RULES_BYTES
    }
}

fn digest(value: &impl serde::Serialize) -> [u8; 32] {
    Sha256::digest(postcard::to_stdvec(value).expect("plain inputs can be serialized")).into()
}
