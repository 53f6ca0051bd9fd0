//! Removes secrets from logs and error messages, which quote a token that was typed in place of a path or a name.

use std::borrow::Cow;
use std::ops::Range;

const PREFIXES: [&str; 4] = ["vivk_", "vivs_", "vivr_", "AGE-SECRET-KEY-"];
/// Shorter text after a prefix is a name or a placeholder.
const SECRET_BYTES_MIN: usize = 20;

/// Replaces tokens and age identities, including mistyped ones, with `[redacted]`.
pub fn secrets(text: &str) -> Cow<'_, str> {
    let (mut redacted, mut done) = (String::new(), 0);
    let mut found: Vec<_> = PREFIXES.iter().flat_map(|prefix| find(text, prefix)).collect();
    found.sort_by_key(|secret| secret.start);
    for secret in found {
        if secret.start >= done {
            redacted.extend([&text[done..secret.start], "[redacted]"]);
        }
        done = done.max(secret.end);
    }
    if done == 0 { text.into() } else { (redacted + &text[done..]).into() }
}

/// Whether [`secrets`] would change the text.
pub fn has_secret(text: &str) -> bool {
    PREFIXES.iter().any(|prefix| find(text, prefix).next().is_some())
}

fn find(text: &str, prefix: &str) -> impl Iterator<Item = Range<usize>> {
    text.match_indices(prefix).filter_map(move |(start, _)| {
        let rest = &text[start + prefix.len()..];
        // Post-quantum age identities have a longer prefix.
        let rest = rest.strip_prefix("PQ-").unwrap_or(rest);
        let length = rest.bytes().take_while(u8::is_ascii_alphanumeric).count();
        (length >= SECRET_BYTES_MIN).then(|| start..text.len() - rest.len() + length)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secrets_are_replaced_and_placeholders_are_kept() {
        let text = "é AGE-SECRET-KEY-PQ-#, (vivk_...) vivs_#vivk_#.".replace('#', &"A1".repeat(20));
        assert_eq!(secrets(&text), "é [redacted], (vivk_...) [redacted].");
    }
}
