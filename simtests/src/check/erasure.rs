//! Seeks the values of erased records, and those of the others, which show that the search finds what is there.

use super::Violation;
use crate::rng::Rng;

const LETTERS: usize = 24;
/// Compression may replace a few letters with a reference to earlier bytes, so any part of this length counts.
const PART: usize = 8;

/// Values of [`Canaries::draw`].
pub struct Canaries {
    /// Those that must be absent.
    pub erased: Vec<String>,
    /// Those that must be present.
    pub kept: Vec<String>,
}

impl Canaries {
    /// A value that occurs nowhere else.
    pub fn draw(rng: &mut Rng) -> String {
        (0..LETTERS).map(|_| char::from(b'A' + rng.below(26) as u8)).collect()
    }

    /// Searches the bytes of `place`.
    ///
    /// # Errors
    /// The first value that is wrongly present or absent.
    pub fn check(&self, place: &str, bytes: &[u8]) -> Result<(), Violation> {
        let words = Vec::from_iter(bytes.split(|byte| !byte.is_ascii_uppercase()).filter(|word| word.len() >= PART));
        let text = String::from_utf8(words.join(&b' ')).expect("letters are text");
        let is_found = |value: &&String| (0..=LETTERS - PART).any(|at| text.contains(&value[at..at + PART]));
        if let Some(value) = self.erased.iter().find(is_found) {
            return Err(violation("canary", format!("{place} has the erased value {value}")));
        }
        let lost = self.kept.iter().find(|value| !is_found(value));
        lost.map_or(Ok(()), |value| Err(violation("lost", format!("{place} lacks {value}, which was not erased"))))
    }
}

/// A finding of this checker.
pub fn violation(class: &'static str, detail: String) -> Violation {
    Violation::new("erasure", class, detail)
}
