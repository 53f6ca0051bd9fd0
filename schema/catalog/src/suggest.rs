//! Advice in error messages: the name that was probably meant, and the nodes to upgrade.

use vivarium_storage::meter;

/// The minimum similarity for a suggestion, from 0 (nothing in common) to 1 (equal).
const SIMILARITY_MIN: f64 = 0.8;
/// A longer name gets no suggestion and is none: a comparison takes the product of both lengths, and cannot be interrupted.
const NAME_BYTES_MAX: usize = 1 << 10;

/// Terms of other APIs, with our equivalents.
const SYNONYMS: [(&str, &str); 16] = [
    ("all", "every"),
    ("any", "some"),
    ("contains", "has"),
    ("equals", "eq"),
    ("filter", "where"),
    ("greaterthan", "gt"),
    ("is", "eq"),
    ("lessthan", "lt"),
    ("like", "contains"),
    ("limit", "first"),
    ("matches", "regex"),
    ("not", "ne"),
    ("order", "orderBy"),
    ("skip", "offset"),
    ("sort", "orderBy"),
    ("take", "first"),
];

/// ` Did you mean email?`, or nothing when no name resembles `given`.
pub fn did_you_mean<'k>(given: &str, known: impl IntoIterator<Item = &'k str>) -> String {
    nearest(given, known).map_or_else(String::new, |name| format!(" Did you mean {name}?"))
}

/// The name that resembles `given` most, if one does.
pub fn nearest<'k>(given: &str, known: impl IntoIterator<Item = &'k str>) -> Option<&'k str> {
    if given.len() > NAME_BYTES_MAX {
        return None;
    }
    let given = given.to_lowercase();
    let known = known.into_iter().filter(|name| name.len() <= NAME_BYTES_MAX);
    let alike = |name: &'k str| (similarity(&given, name), name);
    // Ties go to the name declared first.
    let nearer = |best: (f64, &'k str), next: (f64, &'k str)| if next.0 > best.0 { next } else { best };
    known.map(alike).reduce(nearer).filter(|(alike, _)| *alike >= SIMILARITY_MIN).map(|(_, name)| name)
}

fn similarity(given: &str, name: &str) -> f64 {
    if SYNONYMS.contains(&(given, name)) {
        return 1.0;
    }
    let name = name.to_lowercase();
    meter::charge(256 + given.len().saturating_mul(name.len()));
    let alike = strsim::jaro_winkler(given, &name);
    if is_short_for(given, &name) { alike.max(SIMILARITY_MIN) } else { alike }
}

/// Whether `given` abbreviates `name` by dropping letters other than the first, as `cnt` does `count`.
fn is_short_for(given: &str, name: &str) -> bool {
    let mut rest = name.chars();
    let begins = given.chars().count() > 1 && given.chars().next() == name.chars().next();
    begins && name.len() <= 2 * given.len() && given.chars().all(|letter| rest.any(|next| next == letter))
}

/// The advice for a feature that needs a newer release on these nodes.
pub fn upgrade_advice(outdated: &[u64]) -> String {
    let nodes: Vec<String> = outdated.iter().map(|node| format!("node {node}")).collect();
    format!("Finish the upgrade first: this release is not known to run on {}.", nodes.join(", "))
}
#[cfg(test)]
mod tests {
    use super::did_you_mean;

    #[test]
    fn typos_are_recognised_and_unrelated_words_are_not() {
        let known = ["name", "email", "loyaltyPoints", "IN_STOCK", "key", "first"];
        for (given, meant) in [
            ("nmae", " Did you mean name?"),
            ("eMail", " Did you mean email?"),
            ("loyalty_points", " Did you mean loyaltyPoints?"),
            ("in-stock", " Did you mean IN_STOCK?"),
            ("ky", " Did you mean key?"),
            ("limit", " Did you mean first?"),
            ("country", ""),
            ("n", ""),
            ("", ""),
        ] {
            assert_eq!(did_you_mean(given, known), meant, "{given}");
        }
        assert_eq!(did_you_mean("contains", ["containedIn", "has"]), " Did you mean has?");
        assert_eq!(did_you_mean("name", []), "");
        let long = "a".repeat(500_000);
        assert_eq!(did_you_mean(&long, [&long[1..]]), "");
    }
}
