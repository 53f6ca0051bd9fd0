//! Trigrams: three consecutive characters of a text, after case folding.
//!
//! Invariant: a text that contains a pattern, with or without `ignoreCase`, has all trigrams of that pattern.

use super::characters::ASSIGNED;
use crate::filter::fold_char;
use vivarium_storage::meter;

/// The trigrams that one pattern looks up. A further one usually costs more than it saves.
const LOOKUPS_MAX: usize = 4;

/// The bits of a character. Three of them fit into a `u64`.
const CHARACTER_BITS: usize = 21;
/// Repeated trigrams are removed whenever there are this many, or twice the distinct ones.
const REDUCED_AT_MIN: usize = 1 << 16;

/// The distinct trigrams of stored texts, ascending.
pub fn of_texts<'t>(texts: impl IntoIterator<Item = &'t str>) -> impl Iterator<Item = String> {
    let reduce = |trigrams: &mut Vec<u64>| {
        trigrams.sort_unstable();
        trigrams.dedup();
    };
    let mut trigrams = Vec::new();
    let mut reduced_at = REDUCED_AT_MIN;
    for text in texts {
        let mut window = 0_u64;
        for (at, character) in text.chars().map(stored).enumerate() {
            window = ((window << CHARACTER_BITS) | u64::from(character)) % (1 << (3 * CHARACTER_BITS));
            if at >= 2 {
                meter::push(&mut trigrams, window);
            }
            if trigrams.len() == reduced_at {
                reduce(&mut trigrams);
                reduced_at = reduced_at.max(2 * trigrams.len());
            }
        }
    }
    reduce(&mut trigrams);

    trigrams.into_iter().map(|trigram| {
        let bits = [2, 1, 0].map(|place| (trigram >> (place * CHARACTER_BITS)) % (1 << CHARACTER_BITS));
        String::from_iter(bits.map(|bits| char::from_u32(bits as u32).expect("the bits are those of a character")))
    })
}

/// Some trigrams, spread over a pattern, that each text with the pattern has. None if it is too short.
pub fn of_pattern(pattern: &str) -> Vec<String> {
    // What a younger character folds to depends on the toolchain.
    let is_stable = |character: &char| ASSIGNED.has(*character) && character.to_uppercase().all(|it| ASSIGNED.has(it));
    let characters = Vec::from_iter(pattern.chars());
    let all = Vec::from_iter(characters.windows(3).filter(|trigram| trigram.iter().all(is_stable)));
    let mut chosen = Vec::new();
    for step in 0..LOOKUPS_MAX {
        let Some(trigram) = all.get(step * all.len().saturating_sub(1) / (LOOKUPS_MAX - 1)) else { break };
        let trigram = String::from_iter(trigram.iter().copied().map(fold_char));
        if !chosen.contains(&trigram) {
            chosen.push(trigram);
        }
    }
    chosen
}

/// A character as entries hold it.
pub(super) fn stored(character: char) -> char {
    if ASSIGNED.has(character) { fold_char(character) } else { char::REPLACEMENT_CHARACTER }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of_text(text: &str) -> Vec<String> {
        of_texts([text]).collect()
    }

    #[test]
    fn long_and_several_texts_have_each_trigram_once() {
        let long = "ab".repeat(REDUCED_AT_MIN) + "c";
        assert_eq!(Vec::from_iter(of_texts([&*long, "xy", "bab"])), ["aba", "abc", "bab"]);
        assert_eq!(of_text("😀😀東😀"), ["😀東😀", "😀😀東"]);
    }

    #[test]
    fn a_text_has_each_folded_trigram_once() {
        assert_eq!(of_text("BANana"), ["ana", "ban", "nan"]);
        assert_eq!(of_text("KÖLN"), ["köl", "öln"]);
        assert_eq!(of_text("ab"), [""; 0]);
        assert_eq!(of_text("ab\u{378}"), ["ab\u{FFFD}"]);
    }

    #[test]
    fn a_pattern_looks_up_at_most_four() {
        assert_eq!(of_pattern("Abcdefghijkl"), ["abc", "def", "ghi", "jkl"]);
        assert_eq!(of_pattern("aaaa"), ["aaa"]);
        assert_eq!(of_pattern("ab"), [""; 0]);
        assert_eq!(of_pattern("abc\u{378}"), ["abc"]);
    }

    #[test]
    fn a_folded_pattern_folds_to_itself() {
        for character in ('\0'..='\u{1FFFF}').map(fold_char) {
            assert_eq!(fold_char(character), character);
        }
    }
}
