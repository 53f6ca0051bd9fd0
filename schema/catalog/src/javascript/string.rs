//! The value of a JavaScript string literal.

/// The characters of a literal, which is given with its quotes, each with the offset at which it is written. `None`
/// if it is not closed, has an invalid escape, or has half of a surrogate pair.
pub(super) fn decode(literal: &str) -> Option<Vec<(usize, char)>> {
    let (quote, inside) = literal.split_at_checked(1)?;
    let inside = inside.strip_suffix(quote)?;
    let mut rest = inside;
    let mut letters = Vec::new();
    while !rest.is_empty() {
        let offset = 1 + inside.len() - rest.len();
        let letter = match next(&mut rest)? {
            '\\' => match next(&mut rest)? {
                '\n' | '\u{2028}' | '\u{2029}' => continue,
                'n' => '\n',
                'r' => '\r',
                't' => '\t',
                'b' => '\u{8}',
                'f' => '\u{c}',
                'v' => '\u{b}',
                '0' => '\0',
                'x' => char::from_u32(hexadecimal(&mut rest, 2)?)?,
                'u' => unicode(&mut rest)?,
                plain => plain,
            },
            plain => plain,
        };
        letters.push((offset, letter));
    }
    Some(letters)
}

/// The text of a literal, which is given with its quotes. `None` as for [`decode`].
pub(super) fn value(literal: &str) -> Option<String> {
    Some(decode(literal)?.into_iter().map(|(_, letter)| letter).collect())
}

/// CR LF and CR are read as LF.
fn next(rest: &mut &str) -> Option<char> {
    let letter = rest.chars().next()?;
    *rest = rest.strip_prefix("\r\n").unwrap_or(&rest[letter.len_utf8()..]);
    Some(if letter == '\r' { '\n' } else { letter })
}

/// What follows `\u`.
fn unicode(rest: &mut &str) -> Option<char> {
    if let Some(braced) = rest.strip_prefix('{') {
        let (digits, after) = braced.split_once('}')?;
        *rest = after;
        return char::from_u32(u32::from_str_radix(digits, 16).ok()?);
    }
    let first = hexadecimal(rest, 4)?;
    char::from_u32(first).or_else(|| {
        *rest = rest.strip_prefix("\\u")?;
        char::decode_utf16([first as u16, hexadecimal(rest, 4)? as u16]).next()?.ok()
    })
}

fn hexadecimal(rest: &mut &str, length: usize) -> Option<u32> {
    let (digits, after) = rest.split_at_checked(length)?;
    *rest = after;
    u32::from_str_radix(digits, 16).ok()
}
