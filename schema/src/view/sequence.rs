//! The numbers of `@autoIncrement` fields, as the view's transaction sees their sequences.

use super::View;
use crate::TransactionError;
use crate::catalog::Field;
use crate::sequence::{SequenceAt, Sequences};
use vivarium_storage::CollectionId;

impl View<'_> {
    /// The next `count` numbers of a field.
    pub(crate) async fn draw_numbers(
        &mut self,
        sequences: &Sequences,
        (collection, field): (CollectionId, &Field),
        count: usize,
    ) -> Result<Vec<i64>, TransactionError> {
        #[cfg(madsim)]
        if let Some(numbers) = sequences.replay(count) {
            return Ok(numbers);
        }
        let numbers = sequences.draw(self.transaction, SequenceAt::of(self.catalog, collection, field), count).await?;
        #[cfg(madsim)]
        sequences.record(&numbers);
        Ok(numbers)
    }

    /// Advances the sequence of a field past a number that a client chose.
    pub(crate) async fn skip_number(
        &mut self,
        sequences: &Sequences,
        (collection, field): (CollectionId, &Field),
        number: i64,
    ) -> Result<(), TransactionError> {
        #[cfg(madsim)]
        if sequences.replay(0).is_some() {
            return Ok(());
        }
        sequences.skip(self.transaction, SequenceAt::of(self.catalog, collection, field), number).await
    }
}
