//! The sequences of `@autoIncrement` fields and those of no field, for a caller that uses them directly.
//!
//! Invariant: only an admin sets or reads one, because its position tells how many records there have been.

use super::{Interactive, SequenceState};
use crate::sequence::{SequenceAt, Sequences};
use crate::{ApiError, Code, TransactionError};
use sha2::{Digest, Sha256};
use vivarium_storage::runtime::BoxFuture;
use vivarium_storage::{CollectionId, FieldId};

/// Set in the place of a sequence that no field owns. No collection has so high a number.
const UNOWNED: u32 = 1 << 31;

/// Where the position of a sequence is stored: under its field, if it has one.
type Place = (CollectionId, FieldId);

/// A sequence.
#[derive(Clone, Copy, Debug)]
pub enum SequenceId {
    /// That of a field.
    Field(Place),
    /// One that no field owns. No rule can allow it, so only admins use it.
    Unowned {
        /// See [`SequenceId::place_of_name`].
        place: Place,
        /// Its first number.
        start: i64,
        /// Its least and its last number, if it cycles.
        cycle: Option<(i64, i64)>,
    },
}

impl SequenceId {
    /// The place of a sequence that no field owns. It follows from the name, so it outlives the sequence.
    pub fn place_of_name(schema: &str, name: &str) -> Place {
        let digest = Sha256::new().chain_update(schema).chain_update([0]).chain_update(name).finalize();
        let collection = u32::from_be_bytes([digest[0], digest[1], digest[2], digest[3]]);
        (CollectionId(collection | UNOWNED), FieldId(u16::from_be_bytes([digest[4], digest[5]])))
    }

    /// Where its position is stored.
    pub fn place(self) -> Place {
        let (SequenceId::Field(place) | SequenceId::Unowned { place, .. }) = self;
        place
    }
}

impl From<Place> for SequenceId {
    fn from(place: Place) -> SequenceId {
        SequenceId::Field(place)
    }
}

impl Interactive {
    /// Takes the next number, for good. `None` at the end of 64 bits.
    ///
    /// # Errors
    /// `FORBIDDEN` unless the caller may create records of the field's collection.
    pub fn next_number(&mut self, id: SequenceId) -> BoxFuture<'_, Result<Option<i64>, TransactionError>> {
        Box::pin(async move {
            let (sequences, at) = match id {
                SequenceId::Field((collection, _)) => {
                    self.offering(collection, "create", |collection| collection.operations.create)?;
                    self.sequence(id)
                }
                SequenceId::Unowned { .. } => self.admins_sequence(id)?,
            };
            self.has_moved_own_sequence |= sequences.is_uncommitted(id.place().0, id.place().1);
            Ok(sequences.draw(&mut self.transaction, at, 1).await?.pop())
        })
    }

    /// Sets a sequence at once. A rollback does not undo that, unless this transaction has created or restarted it.
    ///
    /// # Errors
    /// `FORBIDDEN`.
    pub fn set_sequence(
        &mut self,
        id: SequenceId,
        state: SequenceState,
    ) -> BoxFuture<'_, Result<(), TransactionError>> {
        Box::pin(async move {
            let (sequences, at) = self.admins_sequence(id)?;
            self.has_moved_own_sequence |= sequences.is_uncommitted(id.place().0, id.place().1);
            sequences.set(&mut self.transaction, at, state).await
        })
    }

    /// Makes `next` the next number of a sequence, for this transaction and with its commit for all.
    ///
    /// # Errors
    /// As [`Interactive::set_sequence`].
    pub fn restart_sequence(
        &mut self,
        id: impl Into<SequenceId>,
        next: i64,
    ) -> BoxFuture<'_, Result<(), TransactionError>> {
        self.restart_in_state(id.into(), SequenceState { last: next, is_called: false })
    }

    /// Lets a sequence go on where it was at the place of its former name, or else restarts it. The commit conflicts
    /// with those that take further numbers from that place.
    ///
    /// # Errors
    /// As [`Interactive::set_sequence`].
    pub fn move_sequence(&mut self, from: Place, to: SequenceId) -> BoxFuture<'_, Result<(), TransactionError>> {
        Box::pin(async move {
            let (sequences, at) = self.admins_sequence(to)?;
            let state = sequences.give_up(&mut self.transaction, at.with_place(from)).await?;
            self.has_moved_own_sequence = true;
            self.restart_in_state(to, state).await
        })
    }

    /// Whether a sequence has ever given a number or been set at the place of a name.
    ///
    /// # Errors
    /// `FORBIDDEN`.
    pub fn is_sequence_used(&mut self, place: Place) -> BoxFuture<'_, Result<bool, TransactionError>> {
        Box::pin(async move {
            let (sequences, at) = self.admins_sequence(SequenceId::Unowned { place, start: 1, cycle: None })?;
            Ok(sequences.is_used(&self.transaction, at).await?)
        })
    }

    /// Where a sequence is now, which may be ahead of the snapshot.
    ///
    /// # Errors
    /// `FORBIDDEN`.
    pub fn sequence_state(&mut self, id: SequenceId) -> BoxFuture<'_, Result<SequenceState, TransactionError>> {
        Box::pin(async move {
            let (sequences, at) = self.admins_sequence(id)?;
            Ok(sequences.state(&self.transaction, at).await?)
        })
    }

    /// Has the next new records take these results of [`Interactive::next_number`], in this order, for the fields that
    /// they omit. They replace those of an earlier call.
    pub fn number_with(&mut self, numbers: impl IntoIterator<Item = (Place, i64)>) {
        self.drawn_ahead.clear();
        for (place, number) in numbers {
            self.drawn_ahead.entry(place).or_default().push_back(number);
        }
    }

    /// The last number that the last create has drawn for each field, also if it failed, unless it was returned already.
    pub fn take_drawn(&mut self) -> Vec<(Place, i64)> {
        std::mem::take(&mut self.drawn)
    }

    fn restart_in_state(
        &mut self,
        id: SequenceId,
        state: SequenceState,
    ) -> BoxFuture<'_, Result<(), TransactionError>> {
        Box::pin(async move {
            let (sequences, at) = self.admins_sequence(id)?;
            // An online schema change would keep only the writes of collections.
            self.has_moved_own_sequence |= match id {
                SequenceId::Field((collection, field)) => sequences.is_uncommitted(collection, field),
                SequenceId::Unowned { .. } => true,
            };
            sequences.restart(&mut self.transaction, at, state).await
        })
    }

    fn admins_sequence(&self, id: SequenceId) -> Result<(Sequences, SequenceAt), ApiError> {
        match self.admin() {
            Some(_) => Ok(self.sequence(id)),
            None => Err(ApiError::new(Code::Forbidden, "Only admins may read or set a sequence.")),
        }
    }

    fn sequence(&self, id: SequenceId) -> (Sequences, SequenceAt) {
        let catalog = self.whole_catalog();
        let at = match id {
            SequenceId::Field((collection, field)) => {
                let field = catalog.collection(collection).and_then(|collection| collection.field(field));
                SequenceAt::of(catalog, collection, field.expect("the field is one of this catalog"))
            }
            SequenceId::Unowned { place, start, cycle } => SequenceAt::unowned(catalog, place, start, cycle),
        };
        (self.change.as_ref().map_or(self.database.sequences(), |change| &change.sequences).clone(), at)
    }
}
