//! Protocol messages: decoding the client's, and encoding the server's.

use super::encoding::Encoding;
use std::borrow::Cow;
use vivarium_sql_engine::{Column, Error, Object, Result, Session, SqlState, Type, Value};

/// The capacity that the output keeps after it has been sent.
const KEPT_BYTES_MAX: usize = 256 << 10;
/// The maximum size of an error's text, which may quote client input.
const REPORT_BYTES_MAX: usize = 8 << 10;

/// The maximum size of a row: one shared value may appear in every column.
pub(crate) const ROW_BYTES_MAX: usize = 256 << 20;

/// A message of a client.
pub(crate) struct Message {
    pub tag: u8,
    pub body: Vec<u8>,
}

/// The fields of a message that have not been read yet.
pub(crate) struct Fields<'a>(pub &'a [u8]);

/// How a value is written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Format {
    Text,
    Binary,
}

/// The formats of parameters or columns: none for text, one for all, or one for each.
#[derive(Clone, Debug, Default)]
pub(crate) struct Formats(pub Vec<Format>);

/// What a report means for the session.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Severity {
    Fatal,
    Error,
    Warning,
    Notice,
}

/// Complete, encoded messages for a client.
#[derive(Default)]
pub(crate) struct Output {
    pub encoding: Encoding,
    bytes: Vec<u8>,
    /// Where the last message begins, while it is whole.
    last: Option<usize>,
}

impl<'a> Fields<'a> {
    pub fn bytes(&mut self, count: usize) -> Result<&'a [u8]> {
        self.0.split_off(..count).ok_or_else(malformed)
    }

    pub fn byte(&mut self) -> Result<u8> {
        Ok(self.bytes(1)?[0])
    }

    pub fn count(&mut self) -> Result<usize> {
        Ok(usize::from(u16::from_be_bytes([self.byte()?, self.byte()?])))
    }

    pub fn int(&mut self) -> Result<i32> {
        Ok(i32::from_be_bytes(self.bytes(4)?.try_into().expect("four bytes were taken")))
    }

    /// A NUL-terminated string.
    pub fn text(&mut self) -> Result<&'a str> {
        let length = self.0.iter().position(|byte| *byte == 0).ok_or_else(malformed)?;
        utf8(&self.bytes(length + 1)?[..length])
    }

    /// Length-prefixed bytes; a length of -1 is null.
    pub fn value(&mut self) -> Result<Option<&'a [u8]>> {
        match self.int()? {
            -1 => Ok(None),
            length => self.bytes(usize::try_from(length).map_err(|_| malformed())?).map(Some),
        }
    }

    pub fn formats(&mut self) -> Result<Formats> {
        let count = self.count()?;
        let format = |_| match self.count()? {
            0 => Ok(Format::Text),
            1 => Ok(Format::Binary),
            other => Err(Error::new(SqlState::INVALID_PARAMETER_VALUE, format!("unsupported format code: {other}"))),
        };
        (0..count).map(format).collect::<Result<_>>().map(Formats)
    }

    pub fn end(self) -> Result<()> {
        if self.0.is_empty() { Ok(()) } else { Err(malformed()) }
    }
}

impl Formats {
    pub fn of(&self, at: usize) -> Format {
        self.0.get(at).or(self.0.first()).copied().unwrap_or(Format::Text)
    }

    pub fn check(&self, count: usize, what: &str) -> Result<()> {
        if self.0.len() <= 1 || self.0.len() == count {
            return Ok(());
        }
        Err(Error::new(
            SqlState::PROTOCOL_VIOLATION,
            format!("bind message has {} formats for {count} {what}", self.0.len()),
        ))
    }
}

impl Output {
    pub fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    pub fn len(&self) -> usize {
        self.bytes.len()
    }

    /// Discards everything after this length.
    pub fn truncate(&mut self, length: usize) {
        self.bytes.truncate(length);
        self.bytes.shrink_to(KEPT_BYTES_MAX);
        self.last = None;
    }

    /// Discards the bytes that have been sent.
    pub fn consume(&mut self, length: usize) {
        self.bytes.drain(..length);
        self.truncate(self.len());
    }

    /// Discards the last message if it is a row, also of a `COPY`. Returns whether it was.
    pub fn discard_last_row(&mut self) -> bool {
        let start = self.last.filter(|start| matches!(self.bytes[*start], b'D' | b'd'));
        start.map(|start| self.truncate(start)).is_some()
    }

    /// The single-byte reply to an encryption request, which is not framed as a message.
    pub fn byte(&mut self, byte: u8) {
        self.bytes.push(byte);
    }

    /// A message whose body is the parts, one after the other.
    pub fn message(&mut self, tag: u8, parts: &[&[u8]]) {
        let start = self.begin(tag);
        parts.iter().for_each(|part| self.bytes.extend_from_slice(part));
        self.end(start);
    }

    /// A message of texts.
    pub fn texts(&mut self, tag: u8, texts: &[&str]) {
        let start = self.begin(tag);
        texts.iter().for_each(|text| self.text(text));
        self.end(start);
    }

    /// `CommandComplete`, with a number of rows.
    pub fn counted_tag(&mut self, verb: &str, rows: usize) {
        let start = self.begin(b'C');
        for part in [verb, " ", itoa::Buffer::new().format(rows), "\0"] {
            self.bytes.extend_from_slice(part.as_bytes());
        }
        self.end(start);
    }

    /// `Authentication...`, by its number.
    pub fn authentication(&mut self, kind: u32, data: &[u8]) {
        self.message(b'R', &[&kind.to_be_bytes(), data]);
    }

    /// `ErrorResponse` or `NoticeResponse`.
    pub fn report(&mut self, severity: Severity, error: &Error) {
        let (tag, name) = match severity {
            Severity::Fatal => (b'E', "FATAL"),
            Severity::Error => (b'E', "ERROR"),
            Severity::Warning => (b'N', "WARNING"),
            Severity::Notice => (b'N', "NOTICE"),
        };
        let start = self.begin(tag);
        let required = [(b'S', name), (b'V', name), (b'C', error.code.as_str()), (b'M', &error.message)];
        let optional = [(b'D', &error.detail), (b'H', &error.hint)];
        let optional = optional.into_iter().filter_map(|(field, text)| Some((field, text.as_deref()?)));
        let names = error.names.iter().map(|(object, name)| match object {
            Object::Schema => (b's', name.as_str()),
            Object::Table => (b't', name.as_str()),
            Object::Column => (b'c', name.as_str()),
            Object::Constraint => (b'n', name.as_str()),
        });
        for (field, text) in required.into_iter().chain(optional).chain(names) {
            self.bytes.push(field);
            self.text(&text[..text.floor_char_boundary(REPORT_BYTES_MAX)]);
        }
        self.bytes.push(0);
        self.end(start);
    }

    pub fn parameter_description(&mut self, types: &[Type]) {
        let oids: Vec<u8> = types.iter().flat_map(|ty| ty.oid().to_be_bytes()).collect();
        self.message(b't', &[&count(types.len()), &oids]);
    }

    pub fn row_description(&mut self, columns: &[Column], formats: &Formats) {
        let start = self.begin(b'T');
        self.bytes.extend(count(columns.len()));
        for (at, column) in columns.iter().enumerate() {
            self.text(&column.name);
            // The table and the column that it comes from are not known.
            let mut field = [0; 18];
            field[6..10].copy_from_slice(&column.ty.oid().to_be_bytes());
            field[10..12].copy_from_slice(&column.ty.length().to_be_bytes());
            field[12..16].copy_from_slice(&column.modifier.to_be_bytes());
            field[17] = u8::from(formats.of(at) == Format::Binary);
            self.bytes.extend_from_slice(&field);
        }
        self.end(start);
    }

    /// `DataRow`. Adds nothing if a value cannot be written.
    pub fn row(&mut self, row: &[Value], columns: &[Column], formats: &Formats, session: &dyn Session) -> Result<()> {
        let start = self.begin(b'D');
        self.bytes.extend(count(row.len()));
        let written = row.iter().zip(columns).enumerate().try_for_each(|(at, (value, column))| {
            self.bytes.extend([0xff; 4]);
            let begins = self.bytes.len();
            match formats.of(at) {
                _ if value.is_null() => return Ok(()),
                Format::Text => self.value_text(value, column.ty, session)?,
                Format::Binary => {
                    value.to_binary(column.ty, &mut self.bytes)?;
                    if let Cow::Owned(encoded) = self.encoding.of_binary(column.ty)?.encode(&self.bytes[begins..])? {
                        self.bytes.truncate(begins);
                        self.bytes.extend(encoded);
                    }
                }
            }
            if self.bytes.len() - start > ROW_BYTES_MAX {
                return Err(Error::new(
                    SqlState::PROGRAM_LIMIT_EXCEEDED,
                    format!("a row is longer than {ROW_BYTES_MAX} bytes"),
                ));
            }
            let length = length(self.bytes.len() - begins);
            self.bytes[begins - 4..begins].copy_from_slice(&length);
            Ok(())
        });
        self.end(start);
        written.inspect_err(|_| self.truncate(start - 1))
    }

    /// `CopyInResponse` or `CopyOutResponse`, for text.
    pub fn copy_response(&mut self, tag: u8, columns: usize, format: Format) {
        let code = u8::from(matches!(format, Format::Binary));
        self.message(tag, &[&[code], &count(columns), &[0, code].repeat(columns)]);
    }

    /// The text form of a value. Texts and integers, which most values are, need no string of their own.
    fn value_text(&mut self, value: &Value, ty: Type, session: &dyn Session) -> Result<()> {
        match (value, ty) {
            (Value::Text(text) | Value::Padded(text), _) => {
                self.bytes.extend_from_slice(&self.encoding.encode(text.as_bytes())?)
            }
            (Value::Int(int), Type::Int2 | Type::Int4 | Type::Int8) => {
                self.bytes.extend_from_slice(itoa::Buffer::new().format(*int).as_bytes());
            }
            _ => self.bytes.extend_from_slice(&self.encoding.encode(value.to_text(ty, session)?.as_bytes())?),
        }
        Ok(())
    }

    /// Returns the offset of the length field.
    fn begin(&mut self, tag: u8) -> usize {
        self.last = Some(self.bytes.len());
        self.bytes.extend([tag, 0, 0, 0, 0]);
        self.bytes.len() - 4
    }

    fn end(&mut self, start: usize) {
        let length = length(self.bytes.len() - start);
        self.bytes[start..start + 4].copy_from_slice(&length);
    }

    /// A NUL would end the string early and start another field, so it is replaced.
    fn text(&mut self, text: &str) {
        let start = self.bytes.len();
        self.encoding.encode_lossy(text, &mut self.bytes);
        self.bytes[start..].iter_mut().filter(|byte| **byte == 0).for_each(|byte| *byte = b'?');
        self.bytes.push(0);
    }
}

/// Reads a client's text.
pub(crate) fn utf8(bytes: &[u8]) -> Result<&str> {
    let text = str::from_utf8(bytes).ok().filter(|text| !text.contains('\0'));
    text.ok_or_else(|| Error::new(SqlState::CHARACTER_NOT_IN_REPERTOIRE, "invalid byte sequence for encoding \"UTF8\""))
}

fn malformed() -> Error {
    Error::new(SqlState::PROTOCOL_VIOLATION, "invalid message format")
}

fn count(count: usize) -> [u8; 2] {
    u16::try_from(count).expect("columns and parameters are counted when a statement is planned").to_be_bytes()
}

fn length(bytes: usize) -> [u8; 4] {
    u32::try_from(bytes).expect("rows and values are bounded").to_be_bytes()
}
