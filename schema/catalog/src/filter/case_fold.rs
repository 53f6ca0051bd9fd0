//! Simple case folding: what `ignoreCase` compares. One character always folds to one.

/// The text with every character folded.
pub(super) fn fold(text: &str) -> String {
    if text.is_ascii() { text.to_ascii_lowercase() } else { text.chars().map(fold_char).collect() }
}

/// The canonical character for all that differ from it only in case.
pub(crate) fn fold_char(character: char) -> char {
    match character {
        // Only Turkish folds these to "i", and folding is locale-independent.
        '\u{130}' | '\u{131}' => character,
        _ => lower(upper(character)),
    }
}

fn upper(character: char) -> char {
    let mut mapped = character.to_uppercase();
    match (mapped.next(), mapped.next()) {
        (Some(one), None) => one,
        _ => character,
    }
}

fn lower(character: char) -> char {
    let mut mapped = character.to_lowercase();
    match (mapped.next(), mapped.next()) {
        (Some(one), None) => one,
        _ => character,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn folds_beyond_ascii() {
        assert_eq!(fold("MÖTLEY CRÜE"), fold("mötley crüe"));
        assert_eq!(fold("ΣΊΣΥΦΟΣ"), fold("σίσυφος"));
        assert_eq!(fold("\u{212A}elvin"), "kelvin");
        assert_ne!(fold("straße"), fold("strasse"), "simple folding keeps the length");
    }

    /// SQL's `ILIKE` compares lower case, and narrows its scan by folded texts.
    #[test]
    fn only_the_dotted_capital_i_folds_unlike_its_lower_case() {
        let differs = |each: &char| fold(&each.to_string()) != fold(&each.to_lowercase().to_string());
        assert_eq!(String::from_iter(('\0'..='\u{1FFFF}').filter(differs)), "İ");
    }

    #[test]
    fn agrees_with_the_regex_crate() {
        for character in ('\u{0}'..='\u{24FF}').filter(|character| character.is_alphabetic()) {
            let pattern = format!("^(?i:{})$", regex::escape(&character.to_string()));
            let regex = regex::Regex::new(&pattern).expect("an escaped character is a pattern");
            assert!(regex.is_match(&fold_char(character).to_string()), "{character:?} folds to another letter");
        }
    }
}
