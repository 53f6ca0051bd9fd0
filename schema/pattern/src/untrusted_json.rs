//! Parses JSON that a caller has written.
//!
//! `serde_json` reserves two member names. It reads an object that begins with one as another value, and parses that
//! value's text with a new limit on nesting, so a small input can overflow the stack. Invariant: no such name passes.

use serde::Deserialize;
use serde::de::Error as _;
use serde_json::{Error, Result};

/// The only member of the object as which `serde_json` hands the digits of a number to a visitor.
pub const NUMBER_MEMBER: &str = "$serde_json::private::Number";
const RESERVED_NAMES: [&str; 2] = [NUMBER_MEMBER, "$serde_json::private::RawValue"];
/// What a parsed object takes, a list with the least room that it gets, and each further value in either.
const OBJECT_BYTES: usize = 256;
const LIST_BYTES: usize = 320;
const VALUE_BYTES: usize = 96;

/// As [`serde_json::from_str`].
///
/// # Errors
/// Also for a reserved member name, in any position: a later change of the object could make it the first.
pub fn from_str<'a, T: Deserialize<'a>>(text: &'a str) -> Result<T> {
    check_names(text.as_bytes())?;
    serde_json::from_str(text)
}

/// As [`from_str`], for bytes.
///
/// # Errors
/// As [`from_str`].
pub fn from_slice<'a, T: Deserialize<'a>>(text: &'a [u8]) -> Result<T> {
    check_names(text)?;
    serde_json::from_slice(text)
}

/// An estimate of the memory of a text once it is parsed, which can be 160 times its length. It also fits GraphQL.
pub fn parsed_bytes(text: &[u8]) -> usize {
    let of_byte = |byte: &u8| match byte {
        b'{' => OBJECT_BYTES,
        b'[' => LIST_BYTES,
        b',' | b':' => VALUE_BYTES,
        _ => 2,
    };
    text.iter().map(of_byte).sum()
}

fn check_names(text: &[u8]) -> Result<()> {
    if !text.contains(&b'$') && !text.contains(&b'\\') {
        return Ok(());
    }
    let mut rest = text;
    while let Some(start) = rest.iter().position(|byte| *byte == b'"') {
        let (string, after) = split_string(&rest[start..]);
        let may_be_reserved = matches!(string.get(1), Some(b'$' | b'\\')) && after.trim_ascii_start().starts_with(b":");
        if may_be_reserved
            && let Ok(name) = serde_json::from_slice::<String>(string)
            && RESERVED_NAMES.contains(&name.as_str())
        {
            return Err(Error::custom(format!("the member name \"{name}\" is reserved, so use another")));
        }
        rest = after;
    }
    Ok(())
}

/// The string at the start of `text`, with its quotes, and what follows it.
fn split_string(text: &[u8]) -> (&[u8], &[u8]) {
    let mut at = 1;
    while let Some(byte) = text.get(at) {
        at += if *byte == b'\\' { 2 } else { 1 };
        if *byte == b'"' {
            break;
        }
    }
    text.split_at(at.min(text.len()))
}
