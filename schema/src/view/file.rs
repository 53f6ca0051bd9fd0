//! The view's operations on the bytes of files. They follow no rules: their callers have read the record.

use super::View;
use crate::TransactionError;
use crate::file::chunks::Chunks;
use crate::file::{Content, File};
use vivarium_storage::{CollectionId, DocumentId, FieldId};

/// A field of a record.
pub(crate) type FilePlace = (CollectionId, DocumentId, FieldId);

impl View<'_> {
    /// The bytes of a file; `None` if this view has another one there, or none.
    pub(crate) async fn file(&mut self, place: FilePlace, file: &File) -> Result<Option<Content>, TransactionError> {
        Ok(self.chunks(place).read(self.transaction, file).await?)
    }

    /// Replaces the bytes of a file of `old_size`.
    ///
    /// # Errors
    /// `TooLarge` as soon as the transaction is: one upload may be written to any number of records.
    pub(crate) fn put_file(
        &mut self,
        place: FilePlace,
        old_size: usize,
        new: Option<&Content>,
    ) -> Result<(), TransactionError> {
        self.chunks(place).replace(self.transaction, old_size, new)?;
        if new.is_some() {
            self.transaction.check_size()?;
        }
        Ok(())
    }

    fn chunks(&self, (collection, id, field): FilePlace) -> Chunks {
        Chunks { database: self.database, collection, field, id }
    }
}
