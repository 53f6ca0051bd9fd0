//! The one part of a user's account that writes of its record change: the mark of an unproved address.

use super::View;
use crate::auth::unproved::Unproved;
use crate::{GlobalId, TransactionError};

impl View<'_> {
    pub(crate) fn unproved(&self, user: GlobalId) -> Result<Option<Unproved>, TransactionError> {
        Ok(Unproved::of(self.transaction, self.database, user)?)
    }

    pub(crate) async fn set_unproved(
        &mut self,
        user: GlobalId,
        mark: Option<Unproved>,
    ) -> Result<(), TransactionError> {
        Ok(Unproved::set(self.transaction, self.database, user, mark).await?)
    }
}
