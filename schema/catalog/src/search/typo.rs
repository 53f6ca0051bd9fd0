//! The words that a misspelt word may stand for. They need no dictionary: the index is asked for each.

/// A shorter word has too many neighbours that mean something else.
const LETTERS_MIN: usize = 4;

/// Latin, Cyrillic, Greek, Arabic and Hebrew, as far as the normal form of words has their letters.
const ALPHABETS: [&str; 5] = [
    "abcdefghijklmnopqrstuvwxyz",
    "абвгдежзиклмнопрстуфхцчшщъыьэюя",
    "αβγδεζηθικλμνξοπρστυφχψω",
    "ءآأؤإئابةتثجحخدذرزسشصضطظعغفقكلمنهوىي",
    "אבגדהוזחטיךכלםמןנסעףפץצקרשת",
];

/// The words at one edit or swap, ascending; `None` for a word that is short or has a digit. Letters are added and
/// replaced from the alphabet of its first letter, or else from its own.
pub(super) fn variants(word: &str) -> Option<Vec<String>> {
    let letters = Vec::from_iter(word.chars());
    if letters.len() < LETTERS_MIN || letters.iter().any(|letter| letter.is_numeric()) {
        return None;
    }
    let alphabet = ALPHABETS.into_iter().find(|alphabet| alphabet.contains(letters[0])).unwrap_or(word);
    let mut variants = Vec::new();
    for at in 0..=letters.len() {
        let mut splice = |removed: usize, added: &[char]| {
            let rest = letters.get(at + removed..);
            variants.extend(rest.map(|rest| String::from_iter(letters[..at].iter().chain(added).chain(rest))));
        };
        splice(1, &[]);
        for letter in alphabet.chars() {
            splice(0, &[letter]);
            splice(1, &[letter]);
        }
        if let [one, next, ..] = letters[at..] {
            splice(2, &[next, one]);
        }
    }
    variants.sort_unstable();
    variants.dedup();
    variants.retain(|variant| variant != word);
    Some(variants)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn variants_are_one_edit_or_swap_away() {
        let has = |word: &str, variant: &str| variants(word).unwrap().contains(&variant.to_owned());
        assert!(["wve", "waves", "awave", "cave", "wvae", "waev"].into_iter().all(|variant| has("wave", variant)));
        assert!(!has("wave", "wave") && !has("wave", "cafe") && has("волна", "волны"));
        assert_eq!([variants("cat"), variants("x2000")], [None, None]);
    }
}
