//! Removes secrets from logs and error messages, which quote a token that was typed in place of a path or a name.

use std::borrow::Cow;
use std::ops::Range;

const PREFIXES: [&str; 4] = ["vivk_", "vivs_", "vivr_", "AGE-SECRET-KEY-"];
/// Shorter text after a prefix is a name or a placeholder.
const SECRET_BYTES_MIN: usize = 20;

/// Replaces tokens and age identities, including mistyped ones, and passwords in URLs with `[redacted]`.
pub fn secrets(text: &str) -> Cow<'_, str> {
    let (mut redacted, mut done) = (String::new(), 0);
    let mut found: Vec<_> = PREFIXES.iter().flat_map(|prefix| find(text, prefix)).chain(passwords(text)).collect();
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
    PREFIXES.iter().any(|prefix| find(text, prefix).next().is_some()) || passwords(text).next().is_some()
}

/// The passwords in PostgreSQL URLs: after the user name, or in a parameter.
fn passwords(text: &str) -> impl Iterator<Item = Range<usize>> {
    let urls = ["postgres://", "postgresql://"].into_iter().flat_map(|scheme| text.match_indices(scheme));
    urls.flat_map(|(at, scheme)| {
        let start = at + scheme.len();
        let url = text[start..].split(char::is_whitespace).next().unwrap_or_default();
        let of_user = url.rfind('@').and_then(|end| Some(url[..end].find(':')? + 1..end));
        let of_parameter = url.find("password=").map(|name| name + "password=".len()..url.len());
        of_user.into_iter().chain(of_parameter).map(move |range| start + range.start..start + range.end)
    })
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
        let urls = "postgres://ann:a@b@host:5/db postgresql:///db?password=x postgres://ann@host:5/db";
        assert_eq!(secrets(urls), urls.replace("a@b@", "[redacted]@").replace("=x", "=[redacted]"));
    }
}
