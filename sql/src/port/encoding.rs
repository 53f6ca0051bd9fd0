//! The encodings in which a client may write and read. The server's own is UTF-8.
//!
//! Invariant: a character of a value that the other side lacks is an error, never replaced.

use super::message::Message;
use std::borrow::Cow;
use vivarium_sql_engine::{Error, Result, SqlState, Type};

/// The characters of the bytes 0x80 to 0x9F in Windows-1252, with a space for none. Its other bytes are as in Latin-1.
const WINDOWS: &str = "€ ‚ƒ„…†‡ˆ‰Š‹Œ Ž  ‘’“”•–—˜™š›œ žŸ";

/// The setting `client_encoding`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Encoding {
    /// Also `SQL_ASCII`, which asks for no conversion.
    #[default]
    Utf8,
    Latin1,
    Win1252,
}

impl Encoding {
    /// The encoding of a name as `SHOW` spells it.
    pub fn named(name: &str) -> Encoding {
        [Encoding::Latin1, Encoding::Win1252].into_iter().find(|each| each.name() == name).unwrap_or_default()
    }

    /// Converts a client's bytes to UTF-8.
    pub fn decode(self, bytes: &[u8]) -> Result<Cow<'_, [u8]>> {
        if self == Encoding::Utf8 || bytes.is_ascii() {
            return Ok(Cow::Borrowed(bytes));
        }
        let character = |byte: &u8| self.character(*byte).ok_or_else(|| untranslatable(&[*byte], self, Encoding::Utf8));
        Ok(Cow::Owned(bytes.iter().map(character).collect::<Result<String>>()?.into_bytes()))
    }

    /// Converts UTF-8 to the client's bytes.
    pub fn encode(self, utf8: &[u8]) -> Result<Cow<'_, [u8]>> {
        if self == Encoding::Utf8 || utf8.is_ascii() {
            return Ok(Cow::Borrowed(utf8));
        }
        let byte = |character: char| {
            self.byte(character).ok_or_else(|| untranslatable(character.to_string().as_bytes(), Encoding::Utf8, self))
        };
        String::from_utf8_lossy(utf8).chars().map(byte).collect::<Result<Vec<u8>>>().map(Cow::Owned)
    }

    /// Appends a name or a message, with `?` for a character that the client lacks.
    pub fn encode_lossy(self, text: &str, bytes: &mut Vec<u8>) {
        match self {
            Encoding::Utf8 => bytes.extend_from_slice(text.as_bytes()),
            _ => bytes.extend(text.chars().map(|character| self.byte(character).unwrap_or(b'?'))),
        }
    }

    /// The encoding to apply to the binary form of a type: none, unless that form is text.
    pub fn of_binary(self, ty: Type) -> Result<Encoding> {
        let is_text =
            |ty: Type| ty.is_string() || matches!(ty, Type::Enum(_) | Type::Json | Type::Jsonb | Type::Unknown);
        let has_texts = |ty: Type| is_text(ty) || matches!(ty, Type::Record | Type::Numbered(_));
        if self == Encoding::Utf8 || is_text(ty) {
            Ok(self)
        } else if has_texts(ty.element().unwrap_or(ty)) {
            Err(Error::unsupported(format_args!("the binary form of {ty} with the client_encoding {}", self.name())))
        } else {
            Ok(Encoding::Utf8)
        }
    }

    /// The body of a message, with the names and the statement at its start converted to UTF-8.
    pub fn decode_message(self, Message { tag, body }: &Message) -> Result<Cow<'_, [u8]>> {
        let texts = match tag {
            b'Q' | b'D' | b'E' | b'C' if self != Encoding::Utf8 => 1,
            b'P' | b'B' if self != Encoding::Utf8 => 2,
            _ => return Ok(Cow::Borrowed(body)),
        };
        let (start, rest) = body.split_at(body.split_inclusive(|byte| *byte == 0).take(texts).map(<[u8]>::len).sum());
        Ok(Cow::Owned([&*self.decode(start)?, rest].concat()))
    }

    fn name(self) -> &'static str {
        match self {
            Encoding::Utf8 => "UTF8",
            Encoding::Latin1 => "LATIN1",
            Encoding::Win1252 => "WIN1252",
        }
    }

    fn character(self, byte: u8) -> Option<char> {
        match (self, byte) {
            (Encoding::Win1252, 0x80..0xa0) => WINDOWS.chars().nth(usize::from(byte - 0x80)).filter(|it| *it != ' '),
            _ => Some(char::from(byte)),
        }
    }

    fn byte(self, character: char) -> Option<u8> {
        u8::try_from(character).into_iter().chain(0x80..0xa0).find(|byte| self.character(*byte) == Some(character))
    }
}

fn untranslatable(bytes: &[u8], from: Encoding, to: Encoding) -> Error {
    let (bytes, from, to) =
        (Vec::from_iter(bytes.iter().map(|byte| format!("0x{byte:02x}"))).join(" "), from.name(), to.name());
    Error::new(
        SqlState::UNTRANSLATABLE_CHARACTER,
        format!("character with byte sequence {bytes} in encoding \"{from}\" has no equivalent in encoding \"{to}\""),
    )
}
