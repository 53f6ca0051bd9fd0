//! Request ids: the client's if it is valid, otherwise one that is unique within the process.

use std::fmt::Write;
use std::sync::atomic::{AtomicU64, Ordering};

/// Longer ids are replaced, because ids appear in log lines.
const ID_BYTES_MAX: usize = 128;

/// Generates ids from a per-process prefix and a counter.
pub struct RequestIds {
    prefix: String,
    next: AtomicU64,
}

impl RequestIds {
    /// Ids that begin with `process`, which should differ between starts.
    pub fn new(process: u32) -> RequestIds {
        RequestIds { prefix: format!("{process:08x}-"), next: AtomicU64::new(1) }
    }

    /// The client's id, if it is safe in a header and a log line; otherwise a new one.
    pub fn take(&self, given: Option<&str>) -> String {
        match given {
            Some(id) if is_valid(id) => id.to_owned(),
            _ => {
                let mut id = String::with_capacity(self.prefix.len() + 16);
                id.push_str(&self.prefix);
                write!(id, "{:x}", self.next.fetch_add(1, Ordering::Relaxed)).expect("a String takes every write");
                id
            }
        }
    }
}

fn is_valid(id: &str) -> bool {
    (1..=ID_BYTES_MAX).contains(&id.len())
        && id
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_' | b'.' | b':' | b'/' | b'+' | b'='))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sane_id_is_kept_and_any_other_is_replaced() {
        let ids = RequestIds::new(0xbeef);
        assert_eq!(ids.take(Some("trace-1:2")), "trace-1:2");
        assert_eq!(ids.take(None), "0000beef-1");
        assert_eq!(ids.take(Some("a b")), "0000beef-2");
        assert_eq!(ids.take(Some("")), "0000beef-3");
        assert_eq!(ids.take(Some(&"x".repeat(129))), "0000beef-4");
    }
}
