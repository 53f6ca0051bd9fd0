//! The defaults and limits that a schema or its generated API names.

/// The words of a highlight if `words` is omitted: about two lines.
pub const HIGHLIGHT_WORDS_DEFAULT: usize = 30;
use crate::ApiError;
use crate::error::bad_argument;

/// The default size of a page of records.
pub const PAGE_DEFAULT: usize = 20;
/// The default size of a page of a bucket's entries.
pub const BUCKET_PAGE_DEFAULT: usize = 100;
/// The most entries in a page of a bucket.
pub const BUCKET_PAGE_MAX: usize = 1_000;
/// The longest name of a bucket.
pub const BUCKET_BYTES_MAX: usize = 64;

/// Checks the name of a bucket.
///
/// # Errors
/// `BAD_USER_INPUT`.
pub fn check_bucket(name: &str) -> Result<(), ApiError> {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"_.-".contains(&byte);
    if (1..=BUCKET_BYTES_MAX).contains(&name.len()) && name.bytes().all(is_allowed) {
        return Ok(());
    }
    Err(bad_argument(
        "bucket",
        &format!("A bucket's name has 1 to {BUCKET_BYTES_MAX} ASCII letters, digits, '_', '.' or '-'."),
    ))
}
