//! Percent-encoding, as URLs, forms and signatures have it.

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC};

/// All of ASCII but the unreserved characters of RFC 3986.
const ENCODED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

/// Encodes every byte but the unreserved characters of RFC 3986.
pub fn percent_encode(bytes: &[u8]) -> String {
    percent_encoding::percent_encode(bytes, ENCODED).to_string()
}

/// A `%` without two hexadecimal digits stands for itself.
pub fn percent_decode(text: &str) -> Vec<u8> {
    percent_encoding::percent_decode_str(text).collect()
}
