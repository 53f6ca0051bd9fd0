//! The errors for a version that is no longer kept.

use crate::{ApiError, Code};
use vivarium_storage::Version;

/// The error for a read of `what` at a version that is no longer kept.
pub(super) fn not_retained(what: &str, version: Version, oldest: Version) -> ApiError {
    let version = describe(version);
    let since = describe(oldest);
    too_old(
        format!("{what} is kept since {since}, and {version} is older. @history(retain:) keeps a collection longer."),
        oldest,
    )
}

/// `INVALID_CURSOR`, with the oldest version that works.
pub(super) fn too_old(message: String, oldest: Version) -> ApiError {
    ApiError::new(Code::InvalidCursor, message).with("oldest", format!("{:016}", oldest.0))
}

/// A version with its time, for messages.
pub(super) fn describe(version: Version) -> String {
    match i64::try_from(version.0).ok().and_then(|micros| jiff::Timestamp::from_microsecond(micros).ok()) {
        Some(time) => format!("{version} ({time})"),
        None => version.to_string(),
    }
}
