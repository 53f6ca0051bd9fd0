//! Strips literals from a document, so that similar requests group together and operators see no user data. Follows
//! GraphQL's lexical grammar (September 2025, section 2.1).

/// Replaces numbers with `0` and strings with `""`, and removes comments. Invalid syntax is otherwise left unchanged.
pub fn strip_literals(document: &str) -> String {
    let mut shape = String::with_capacity(document.len());
    let mut rest = document;
    while let Some(first) = rest.chars().next() {
        let (length, stands) = match first {
            '#' => (rest.find(['\n', '\r']).unwrap_or(rest.len()), Some("")),
            '"' => (string(rest), Some("\"\"")),
            '0'..='9' | '-' => (token(rest, |next| matches!(next, '.' | '+' | '-')), Some("0")),
            _ if is_of_name(first) => (token(rest, |_| false), None),
            _ => (first.len_utf8(), None),
        };
        let (read, left) = rest.split_at(length);
        shape.push_str(stands.unwrap_or(read));
        rest = left;
    }
    shape
}

/// Replaces all between parentheses with `...`: enum values, Booleans and the members of objects are there too.
/// `stripped` has passed [`strip_literals`].
pub fn strip_arguments(stripped: &str) -> String {
    let (mut shape, mut depth) = (String::new(), 0_usize);
    for letter in stripped.chars() {
        match (letter, depth) {
            ('(', 0) => shape.push_str("(...)"),
            (_, 0) => shape.push(letter),
            _ => {}
        }
        depth = (depth + usize::from(letter == '(')).saturating_sub(usize::from(letter == ')'));
    }
    shape
}

fn is_of_name(letter: char) -> bool {
    letter.is_ascii_alphanumeric() || letter == '_'
}

/// The length of the leading name or number.
fn token(text: &str, also: impl Fn(char) -> bool) -> usize {
    text.find(|next| !is_of_name(next) && !also(next)).unwrap_or(text.len())
}

/// The length of the leading string, with quotes. An unterminated string extends to the end of the line, a block string
/// to the end of the text.
fn string(text: &str) -> usize {
    if let Some(block) = text.strip_prefix("\"\"\"") {
        let ends = block.match_indices("\"\"\"").map(|(at, _)| at);
        let end = ends.into_iter().find(|at| !block[..*at].ends_with('\\'));
        return end.map_or(text.len(), |at| at + 6);
    }
    let mut escaped = false;
    for (at, letter) in text.char_indices().skip(1) {
        match letter {
            '\n' | '\r' => return at,
            '"' if !escaped => return at + 1,
            _ => escaped = letter == '\\' && !escaped,
        }
    }
    text.len()
}

#[cfg(test)]
mod tests {
    use super::strip_literals;

    #[test]
    fn values_are_left_out_and_names_are_not() {
        let document = "query Q($a: Int = -12) {\n  # the password is hunter2\n  album2(title: \"It's \\\"over\\\"\", n: 1.5e-3, f: [1,2]) { _id4 }\n}";
        let shape = "query Q($a: Int = 0) {\n  \n  album2(title: \"\", n: 0, f: [0,0]) { _id4 }\n}";
        assert_eq!(strip_literals(document), shape);
        assert_eq!(strip_literals(&strip_literals(document)), shape, "a shape is its own shape");
    }

    #[test]
    fn blocks_end_at_three_quotes() {
        assert_eq!(strip_literals("{ a(b: \"\"\"one \"two\" \\\"\"\" three\n\"\"\", c: 1) }"), "{ a(b: \"\", c: 0) }");
        assert_eq!(strip_literals("{ a(b: \"\", c: \"\"\"\"\"\") }"), "{ a(b: \"\", c: \"\") }");
    }

    #[test]
    fn unterminated_strings_are_stripped() {
        assert_eq!(strip_literals("{ a(b: \"secret) }\n"), "{ a(b: \"\"\n");
        assert_eq!(strip_literals("{ a(b: \"\"\"secret) }\n"), "{ a(b: \"\"");
        assert_eq!(strip_literals("{ a(b: \"secret\\"), "{ a(b: \"\"");
        assert_eq!(strip_literals("{ ä # ö"), "{ ä ");
    }
}
