//! Message fragments as sentences.

/// Turns a lowercase message fragment into a sentence.
pub fn sentence(fragment: &str) -> String {
    let mut letters = fragment.trim().chars();
    let first = letters.next().map(|letter| letter.to_ascii_uppercase());
    let end = if fragment.ends_with(['.', '!', '?']) { "" } else { "." };
    first.into_iter().chain(letters).chain(end.chars()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fragment_becomes_a_sentence() {
        assert_eq!(sentence("the cluster has no node 9"), "The cluster has no node 9.");
        assert_eq!(sentence("No."), "No.");
        assert_eq!(sentence(""), ".");
    }
}
