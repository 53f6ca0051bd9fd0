//! A number with its noun, for messages.

use std::fmt::Display;

/// "1 record", "0 records", "2 index entries". The noun is singular, and has a regular plural.
pub fn counted(count: impl Display, noun: &str) -> String {
    let count = count.to_string();
    match noun.strip_suffix('y') {
        _ if count == "1" => format!("1 {noun}"),
        Some(stem) if !stem.ends_with(['a', 'e', 'o', 'u']) => format!("{count} {stem}ies"),
        _ => format!("{count} {noun}s"),
    }
}

#[cfg(test)]
mod tests {
    use super::counted;

    #[test]
    fn only_one_is_singular() {
        let all = [counted(0, "problem"), counted(1, "problem"), counted(11, "key"), counted(2, "index entry")];
        assert_eq!(all, ["0 problems", "1 problem", "11 keys", "2 index entries"]);
    }
}
