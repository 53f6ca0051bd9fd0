//! Reads the parts of a JSON text one by one, without keeping the text.

use super::lines::Lines;
use std::io;

/// Bytes that are kept of a name.
pub const NAME_BYTES_MAX: usize = 1_000;

/// What comes next in an object.
pub enum Member {
    /// The value of this name.
    Named(String),
    /// The closing brace, which has been read.
    End,
    /// Something that is not JSON.
    Broken,
}

/// The first byte of the next value or bracket, which is not consumed.
pub fn token(lines: &mut Lines) -> io::Result<Option<u8>> {
    // Each of several concatenated files may have a byte order mark.
    while let Some(b' ' | b'\t' | b'\n' | b'\r' | b',' | b':' | 0xef | 0xbb | 0xbf) = lines.peek()? {
        lines.byte()?;
    }
    lines.peek()
}

/// Reads the name of an object's next member.
pub fn member(lines: &mut Lines) -> io::Result<Member> {
    let mut text = Vec::new();
    Ok(match token(lines)? {
        Some(b'}') => {
            lines.byte()?;
            Member::End
        }
        Some(b'"') if value(lines, &mut text, NAME_BYTES_MAX)? => {
            Member::Named(serde_json::from_slice(&text).unwrap_or_else(|_| String::from_utf8_lossy(&text).into()))
        }
        _ => Member::Broken,
    })
}

/// Reads one value, of which it keeps at most `bytes_max` in `text`. Returns whether the value is complete.
pub fn value(lines: &mut Lines, text: &mut Vec<u8>, bytes_max: usize) -> io::Result<bool> {
    let mut depth = 0_u64;
    let mut in_text = false;
    let mut escaped = false;
    token(lines)?;
    while let Some(byte) = lines.byte()? {
        if text.len() < bytes_max {
            text.push(byte);
        }
        match byte {
            _ if escaped => escaped = false,
            b'\\' => escaped = in_text,
            b'"' => in_text = !in_text,
            b'{' | b'[' if !in_text => depth += 1,
            b'}' | b']' if !in_text && depth == 0 => return Ok(false),
            b'}' | b']' if !in_text => depth -= 1,
            _ => {}
        }
        if depth == 0 && !in_text {
            let is_word = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'+' | b'-');
            if !is_word(byte) || !lines.peek()?.is_some_and(is_word) {
                return Ok(true);
            }
        }
    }
    Ok(false)
}
