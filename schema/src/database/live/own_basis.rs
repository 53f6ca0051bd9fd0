//! A subscriber's check that the basis of a shared result is its own too.

use super::message::Interruption;
use super::subscriber::{Subscriber, retrying};
use crate::database::authorize::Rights;
use crate::view::{Basis, BasisDigest};
use vivarium_storage::Version;

/// The basis that was last found to hold for a subscriber.
pub(super) struct OwnBasis {
    digest: Option<BasisDigest>,
}

impl OwnBasis {
    /// Begins with the basis of the subscriber's first result.
    pub(super) fn new(digest: Option<BasisDigest>) -> OwnBasis {
        OwnBasis { digest }
    }

    /// Whether the basis holds for the subscriber, whose rights must still be `rights`.
    pub(super) async fn is(
        &mut self,
        basis: &Basis,
        subscriber: &Subscriber,
        rights: &Rights,
    ) -> Result<bool, Interruption> {
        if self.digest != Some(basis.digest) {
            let (caller, _) = Box::pin(retrying(|| subscriber.authorize(Version(0)))).await?;
            let policy = caller.policy().filter(|_| caller.rights() == *rights);
            self.digest = policy.map(|policy| basis.digest_for(policy));
        }
        Ok(self.digest == Some(basis.digest))
    }
}
