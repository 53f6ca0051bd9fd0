//! Counts the memory of lists and copies that grow with the data, and refuses an operation that needs too much of it.
//!
//! `held` is what one piece of work has counted so far, in bytes. It is checked once for each portion of the meter.

use super::View;
use super::gate::Evaluation;
use crate::{ApiError, Code, TransactionError};
use vivarium_storage::DocumentId;
use vivarium_storage::meter::{self, Holding};

/// What the meter is charged for one id in a list.
pub(super) const ID_STEPS: usize = 32;

impl View<'_> {
    /// Charges the meter for so many more ids, and waits for their memory.
    pub(super) async fn hold_ids(&mut self, held: &mut usize, more: usize) -> Result<(), TransactionError> {
        self.hold_bytes(held, more * size_of::<DocumentId>()).await?;
        self.charge(more * ID_STEPS).await
    }

    /// As [`View::repeat`], for work that keeps copies. `each` returns the bytes that it has kept. The work goes on
    /// after a portion of them only when they are granted.
    pub(crate) async fn repeat_holding(
        &mut self,
        count: usize,
        held: &mut usize,
        mut each: impl FnMut(usize) -> usize + Send,
    ) -> Result<(), TransactionError> {
        let mut next = 0;
        while next < count {
            let mut more = 0;
            self.compute(|| {
                while next < count && more < meter::UNCOUNTED_BYTES && !meter::is_due() {
                    let kept = each(next);
                    meter::charge(kept);
                    more += kept;
                    next += 1;
                }
            })?;
            self.hold_bytes(held, more).await?;
            self.pause().await?;
        }
        Ok(())
    }

    /// Waits for the memory of so many more bytes.
    pub(crate) async fn hold_bytes(&mut self, held: &mut usize, more: usize) -> Result<(), TransactionError> {
        let portions = *held / meter::UNCOUNTED_BYTES;
        *held += more;
        if *held / meter::UNCOUNTED_BYTES > portions { self.hold_all(*held).await } else { Ok(()) }
    }

    fn hold_all(&mut self, bytes: usize) -> Evaluation<'_, ()> {
        Box::pin(async move {
            let claim = self.transaction.claim();
            if claim.exceeds_limit(bytes) {
                let message = "The related records, computed values and sort keys that the operation holds at the same \
                               time need more memory than limits.memory_bytes_max allows: read fewer records, follow \
                               fewer relations, or sort by shorter values.";
                return Err(ApiError::new(Code::QueryTooComplex, message).into());
            }
            Ok(claim.hold(Holding::Relations, bytes).await?)
        })
    }
}
