//! Marks drawn fields of a schema with `@encrypted`. No result of the model depends on which.

/// What follows the type of a drawn field.
pub const MARK: &str = " @encrypted";
/// Types that can be encrypted whatever index they are in.
const TYPES: [&str; 10] = ["String", "Email", "Int", "BigInt", "Float", "Decimal", "Date", "Duration", "UUID", "JSON"];

/// Marks about half of the fields, by `seed` and their names, so that all revisions of a schema agree. Seed 0 marks none.
pub fn with_drawn_fields(sdl: &str, seed: u64) -> String {
    let (mut marked, mut copied, mut keyword) = (String::new(), 0, "");
    let (tokens, mut is_inside) = (tokens(sdl), false);
    for (at, (_, token)) in tokens.iter().enumerate() {
        match *token {
            "{" | "}" => is_inside = *token == "{",
            "type" | "interface" | "enum" if !is_inside => keyword = token,
            ":" if is_inside && keyword == "type" && is_drawn(tokens[at - 1].1, seed) => {
                let (end, written) = tokens[at + 1];
                let mut directives = tokens[at + 2..].iter().map(|(_, it)| *it).take_while(|it| it.starts_with('@'));
                if TYPES.contains(&written.trim_matches(['[', ']', '!']))
                    && !directives.any(|it| it == "@autoIncrement")
                {
                    marked.extend([&sdl[copied..end], MARK]);
                    copied = end;
                }
            }
            _ => {}
        }
    }
    marked + &sdl[copied..]
}

fn is_drawn(name: &str, seed: u64) -> bool {
    let mix = |hash: u64, byte| (hash.rotate_left(23) ^ u64::from(byte)).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    seed != 0 && name.bytes().fold(seed, mix) >> 63 == 1
}

/// The words, braces and colons outside of strings, comments and arguments, each with its end.
fn tokens(sdl: &str) -> Vec<(usize, &str)> {
    let is_word = |letter: char| letter.is_ascii_alphanumeric() || "_[]!".contains(letter);
    let (mut tokens, mut at, mut depth) = (Vec::new(), 0, 0);
    while let Some(first) = sdl[at..].chars().next() {
        let (rest, mut is_escaped) = (&sdl[at + first.len_utf8()..], false);
        let closes = |letter| !std::mem::replace(&mut is_escaped, letter == '\\') && letter == '"';
        let length = match first {
            '"' => rest.find(closes).map(|end| end + 1),
            '#' => rest.find('\n'),
            _ if first == '@' || is_word(first) => rest.find(|letter| !is_word(letter)),
            _ => Some(0),
        };
        let end = at + first.len_utf8() + length.unwrap_or(rest.len());
        depth += i32::from(first == '(') - i32::from(first == ')');
        if depth == 0 && (is_word(first) || "@{}:".contains(first)) {
            tokens.push((end, &sdl[at..end]));
        }
        at = end;
    }
    tokens
}
