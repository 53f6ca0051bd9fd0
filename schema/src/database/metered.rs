//! Bounds the work of preparing and binding an operation.

use super::failure::failure;
use crate::ApiError;
use vivarium_storage::meter::Meter;

/// Prepares a document, or binds arguments, in a section of the meter.
pub(super) fn metered<T>(
    meter: &mut Meter,
    bind: impl FnOnce() -> Result<T, Vec<ApiError>>,
) -> Result<T, Vec<ApiError>> {
    meter.run(bind).unwrap_or_else(|exceeded| Err(vec![failure(exceeded.into())]))
}
