//! The sequences of `@autoIncrement` fields, for a caller that uses them directly.
//!
//! Invariant: only an admin sets or reads one, because its position tells how many records there have been.

use super::{Interactive, SequenceState};
use crate::sequence::{SequenceAt, Sequences};
use crate::{ApiError, Code, TransactionError};
use vivarium_storage::runtime::BoxFuture;
use vivarium_storage::{CollectionId, FieldId};

/// A field that has a sequence.
type Place = (CollectionId, FieldId);

impl Interactive {
    /// Takes the next number, for good. `None` at the end of 64 bits.
    ///
    /// # Errors
    /// `FORBIDDEN` unless the caller may create records of the collection.
    pub fn next_number(&mut self, place: Place) -> BoxFuture<'_, Result<Option<i64>, TransactionError>> {
        Box::pin(async move {
            self.offering(place.0, "create", |collection| collection.operations.create)?;
            let (sequences, at) = self.sequence(place);
            self.has_moved_own_sequence |= sequences.is_uncommitted(place.0, place.1);
            Ok(sequences.draw(&mut self.transaction, at, 1).await?.pop())
        })
    }

    /// Sets a sequence at once. A rollback does not undo that, unless this transaction has created or restarted it.
    ///
    /// # Errors
    /// `FORBIDDEN`; `PRECONDITION_FAILED` while a member runs an older release.
    pub fn set_sequence(&mut self, place: Place, state: SequenceState) -> BoxFuture<'_, Result<(), TransactionError>> {
        Box::pin(async move {
            let (sequences, at) = self.admins_sequence(place)?;
            self.has_moved_own_sequence |= sequences.is_uncommitted(place.0, place.1);
            sequences.set(&mut self.transaction, at, state).await
        })
    }

    /// Makes `next` the next number of a sequence, for this transaction and with its commit for all.
    ///
    /// # Errors
    /// As [`Interactive::set_sequence`].
    pub fn restart_sequence(&mut self, place: Place, next: i64) -> BoxFuture<'_, Result<(), TransactionError>> {
        Box::pin(async move {
            let (sequences, at) = self.admins_sequence(place)?;
            self.has_moved_own_sequence |= sequences.is_uncommitted(place.0, place.1);
            sequences.restart(&mut self.transaction, at, SequenceState { last: next, is_called: false }).await
        })
    }

    /// Where a sequence is now, which may be ahead of the snapshot.
    ///
    /// # Errors
    /// `FORBIDDEN`.
    pub fn sequence_state(&mut self, place: Place) -> BoxFuture<'_, Result<SequenceState, TransactionError>> {
        Box::pin(async move {
            let (sequences, at) = self.admins_sequence(place)?;
            Ok(sequences.state(&self.transaction, at).await?)
        })
    }

    /// The last number that each field was given by the last create, unless it was returned already.
    pub fn take_drawn(&mut self) -> Vec<(Place, i64)> {
        std::mem::take(&mut self.drawn)
    }

    fn admins_sequence(&self, place: Place) -> Result<(Sequences, SequenceAt), ApiError> {
        match self.admin() {
            Some(_) => Ok(self.sequence(place)),
            None => Err(ApiError::new(Code::Forbidden, "Only admins may read or set a sequence.")),
        }
    }

    fn sequence(&self, (collection, field): Place) -> (Sequences, SequenceAt) {
        let field = self.whole_catalog().collection(collection).and_then(|collection| collection.field(field));
        let at = SequenceAt::of(self.whole_catalog(), collection, field.expect("the field is one of this catalog"));
        (self.change.as_ref().map_or(self.database.sequences(), |change| &change.sequences).clone(), at)
    }
}
