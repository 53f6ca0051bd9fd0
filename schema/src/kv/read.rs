//! Reading pairs by key and by prefix, without those behind the expiry horizon.

use super::{Entry, List, Page, access, layout, validate};
use crate::catalog::AccessOperation;
use crate::horizon::Expiring;
use crate::view::{UNCOMMITTED, View};
use crate::{ApiError, Code, TransactionError};
use vivarium_consensus::RangeCursor;
use vivarium_storage::runtime::mutant;
use vivarium_storage::{Key, KeyRange, Space};

/// A page ends once its values have this size.
const PAGE_BYTES_MAX: usize = 8 << 20;
/// The most pairs per read.
const BATCH: usize = 32;

/// The entry under a key.
///
/// # Errors
/// `BAD_USER_INPUT`, `FORBIDDEN`; transaction errors.
pub(crate) async fn get(view: &mut View<'_>, bucket: &str, key: &str) -> Result<Option<Entry>, TransactionError> {
    let pair = locate(view, bucket, key)?;
    access::require(view, bucket, &pair, &[AccessOperation::Read])?;
    match stored(view, &pair).await? {
        Some(entry) if !is_expired(view, &entry).await? => Ok(Some(entry)),
        _ => Ok(None),
    }
}

/// A page of the entries that the caller may read.
///
/// # Errors
/// As [`get`]; `PAGE_TOO_LARGE`.
pub(crate) async fn list(view: &mut View<'_>, bucket: &str, list: &List) -> Result<Page, TransactionError> {
    let (mut page, mut bytes) = (Page::default(), 0);
    for range in ranges(view, bucket, list)? {
        let mut cursor = RangeCursor::new(Space::KeyValue, range);
        if let Some(after) = &list.after {
            cursor.skip_through(&layout::pair_key(view.database(), bucket, after));
        }
        while let Some(rows) = view.next_pairs(&mut cursor, BATCH.min(list.first + 1 - page.entries.len())).await? {
            for (pair, cell) in &rows {
                let entry = layout::entry(pair, cell)?;
                if is_expired(view, &entry).await? {
                    continue;
                }
                if page.entries.len() == list.first || bytes >= PAGE_BYTES_MAX {
                    return Ok(Page { has_more: true, ..page });
                }
                bytes += entry.value.len();
                page.entries.push(entry);
            }
        }
    }
    Ok(page)
}

/// Validates a bucket and a key, and returns the key of their pair.
pub(super) fn locate(view: &mut View<'_>, bucket: &str, key: &str) -> Result<Key, ApiError> {
    check_readable(view, bucket)?;
    validate::check_key(key)?;
    Ok(layout::pair_key(view.database(), bucket, key))
}

/// The entry of a pair, even if it has expired.
pub(super) async fn stored(view: &mut View<'_>, pair: &Key) -> Result<Option<Entry>, TransactionError> {
    let cell = view.get_kv(pair).await?;
    Ok(cell.map(|cell| layout::entry(pair, &cell)).transpose()?)
}

pub(super) async fn is_expired(view: &mut View<'_>, entry: &Entry) -> Result<bool, TransactionError> {
    let may_be = entry.expires_at.is_some() && entry.version != UNCOMMITTED;
    Ok(may_be && view.horizons().await?.hides(Expiring::Buckets, entry.expires_at))
}

fn check_readable(view: &mut View<'_>, bucket: &str) -> Result<(), ApiError> {
    if view.is_historical() {
        let message = "Buckets keep no history: read them without @asOf or a SNAPSHOT cursor.";
        return Err(ApiError::new(Code::BadUserInput, message));
    }
    super::check_bucket(bucket)
}

/// The parts of the requested prefix that the caller may read, ascending.
fn ranges(view: &mut View<'_>, bucket: &str, list: &List) -> Result<Vec<KeyRange>, ApiError> {
    check_readable(view, bucket)?;
    validate::check_length("prefix", &list.prefix)?;
    validate::check_page(list.first)?;
    let mut wanted = KeyRange::prefix(&layout::pair_key(view.database(), bucket, &list.prefix));
    if list.prefix.is_empty() && mutant("prefix-scan-overruns-bucket") {
        wanted.end = KeyRange::prefix(&view.database().0.to_be_bytes()).end;
    }
    if let Some(after) = &list.after {
        validate::check_length("after", after)?;
    }
    let clip = |range: KeyRange| KeyRange {
        start: range.start.max(wanted.start.clone()),
        end: range.end.min(wanted.end.clone()),
    };
    match access::ranges(view, bucket, AccessOperation::Read) {
        None => Ok(vec![wanted]),
        Some(permitted) if permitted.is_empty() => Err(access::forbidden(bucket, "any key", &[AccessOperation::Read])),
        Some(permitted) => Ok(permitted.into_iter().map(clip).collect()),
    }
}
