//! Writing a pair together with its row in the expiry queue. An expired pair counts as absent, and is replaced.

use super::{Change, Condition, Entry, Write, Written, access, layout, read, validate};
use crate::catalog::AccessOperation::{Create, Delete, Read, Update};
use crate::error::bad_argument;
use crate::view::{UNCOMMITTED, View};
use crate::{ApiError, Code, TransactionError};
use vivarium_storage::runtime::mutant;

/// Applies one write. Lifetimes begin at `now_micros`.
///
/// # Errors
/// `BAD_USER_INPUT`, `FORBIDDEN`, `PRECONDITION_FAILED`; transaction errors.
pub(crate) async fn write(
    view: &mut View<'_>,
    bucket: &str,
    write: &Write,
    now_micros: i64,
) -> Result<Written, TransactionError> {
    let pair = read::locate(view, bucket, &write.key)?;
    // Before the read, so that a caller without rights cannot tell whether the key exists.
    let any_of: &[_] = if matches!(write.change, Change::Delete) { &[Delete] } else { &[Create, Update] };
    access::require(view, bucket, &pair, any_of)?;
    if matches!(write.change, Change::Increment { .. }) {
        access::require(view, bucket, &pair, &[Read])?;
    }
    let stored = read::stored(view, &pair).await?;
    let current = match &stored {
        Some(entry) if !read::is_expired(view, entry).await? => Some(entry),
        _ => None,
    };
    check_condition(write.condition, current)?;
    let entry = next_entry(write, current, now_micros)?;
    if entry.is_some() {
        access::require(view, bucket, &pair, &[if current.is_some() { Update } else { Create }])?;
    }
    let [old_expiry, new_expiry] = [&stored, &entry].map(|entry| entry.as_ref()?.expires_at);
    if let Some(expiry) = old_expiry.filter(|_| old_expiry != new_expiry) {
        view.delete_kv(layout::queue_key(&pair, expiry));
    }
    if let Some(expiry) = new_expiry.filter(|_| old_expiry != new_expiry) {
        view.put_kv(layout::queue_key(&pair, expiry), Vec::new());
    }
    match &entry {
        Some(entry) => view.put_kv(pair, layout::pair_value(entry)),
        None if stored.is_some() => view.delete_kv(pair),
        None => {}
    }
    Ok(Written { entry, existed: current.is_some() })
}

fn check_condition(condition: Condition, current: Option<&Entry>) -> Result<(), ApiError> {
    let version = current.map(|entry| entry.version).filter(|version| *version != UNCOMMITTED);
    let message = match (condition, current) {
        (Condition::Absent, Some(_)) => "The key has an entry already.",
        (Condition::Present | Condition::Version(_), None) => "The key has no entry.",
        (Condition::Version(wanted), _) if version != Some(wanted) && !mutant("compare-and-set-does-not-compare") => {
            "The entry is at another version: read it again."
        }
        _ => return Ok(()),
    };
    Err(ApiError::new(Code::PreconditionFailed, message)
        .with("currentVersion", version.map(|version| version.to_string())))
}

fn next_entry(write: &Write, current: Option<&Entry>, now_micros: i64) -> Result<Option<Entry>, ApiError> {
    let expiry = |ttl: &Option<_>| ttl.map(|ttl| validate::expiry(ttl, now_micros)).transpose();
    let (value, expires_at) = match &write.change {
        Change::Put { value, ttl } => {
            validate::check_value(value)?;
            (value.clone(), expiry(ttl)?)
        }
        Change::Increment { by, ttl } => {
            let count = current.map_or(Ok(0), |entry| serde_json::from_slice::<i64>(&entry.value));
            let count = count
                .map_err(|_| bad_argument("key", "The value is not a 64-bit integer, so it cannot be incremented."))?;
            let sum = count
                .checked_add(*by)
                .ok_or_else(|| bad_argument("by", "The sum does not fit into a 64-bit integer."))?;
            (sum.to_string().into_bytes(), current.map_or(expiry(ttl)?, |entry| entry.expires_at))
        }
        Change::Delete => return Ok(None),
    };
    Ok(Some(Entry { key: write.key.clone(), value, version: UNCOMMITTED, expires_at }))
}
