//! The options of `COPY`, and its text and CSV formats.
//!
//! Invariant: what [`CopyFormat::write`] wrote, [`CopyFormat::read`] reads as the same fields.

use crate::port::message::utf8;
use sqlparser::ast::{CopyLegacyCsvOption, CopyLegacyOption, CopyOption, Ident};
use vivarium_catalog::copy_escape;
use vivarium_sql_engine::{Error, Result, SqlState, identifier};

/// The options of one `COPY`.
#[derive(Clone, Debug)]
pub struct CopyFormat {
    pub(super) has_header: bool,
    pub(super) is_binary: bool,
    is_csv: bool,
    delimiter: u8,
    null: String,
    quote: u8,
    escape: u8,
    /// Positions of columns.
    force_quote: Vec<usize>,
    force_not_null: Vec<usize>,
    force_null: Vec<usize>,
}

impl CopyFormat {
    /// Reads the options of a `COPY` of these columns.
    pub fn of(options: &[CopyOption], legacy: &[CopyLegacyOption], columns: &[&str]) -> Result<CopyFormat> {
        let options = [options, &modernized(legacy)?].concat();
        let is_format = |wanted: &str| {
            options.iter().any(|option| matches!(option, CopyOption::Format(name) if identifier(name) == wanted))
        };
        let (is_csv, is_binary) = (is_format("csv"), is_format("binary"));
        let (delimiter, null) = if is_csv { (b',', "") } else { (b'\t', "\\N") };
        let mut format = CopyFormat {
            has_header: false,
            is_binary,
            is_csv,
            delimiter,
            null: null.to_owned(),
            quote: b'"',
            escape: 0,
            force_quote: Vec::new(),
            force_not_null: Vec::new(),
            force_null: Vec::new(),
        };
        for option in &options {
            match option {
                CopyOption::Format(name) if ["text", "csv", "binary"].contains(&identifier(name).as_str()) => {}
                CopyOption::Encoding(name) if name.replace('-', "").eq_ignore_ascii_case("utf8") => {}
                CopyOption::Freeze(_) => {}
                other if is_binary => return Err(Error::syntax(format!("cannot specify {other} in BINARY mode"))),
                CopyOption::Header(has_header) => format.has_header = *has_header,
                CopyOption::Delimiter(delimiter) => format.delimiter = byte(*delimiter)?,
                CopyOption::Null(null) => null.clone_into(&mut format.null),
                CopyOption::Quote(quote) if is_csv => format.quote = byte(*quote)?,
                CopyOption::Escape(escape) if is_csv => format.escape = byte(*escape)?,
                CopyOption::ForceQuote(names) if is_csv => format.force_quote = positions(names, columns)?,
                CopyOption::ForceNotNull(names) if is_csv => format.force_not_null = positions(names, columns)?,
                CopyOption::ForceNull(names) if is_csv => format.force_null = positions(names, columns)?,
                other => return Err(unsupported(other)),
            }
        }
        format.escape = if format.escape == 0 { format.quote } else { format.escape };
        let is_reserved = match format.delimiter {
            delimiter if is_csv => delimiter == format.quote,
            delimiter => matches!(delimiter, b'\\' | b'.' | b'a'..=b'z' | b'0'..=b'9'),
        };
        if is_reserved || format.null.bytes().any(|byte| [format.delimiter, b'\n', b'\r'].contains(&byte)) {
            return Err(Error::new(
                SqlState::INVALID_PARAMETER_VALUE,
                "COPY cannot distinguish this delimiter from quotes, escapes or nulls",
            ));
        }
        Ok(format)
    }

    /// Appends one line.
    pub fn write(&self, fields: &[Option<String>], line: &mut Vec<u8>) {
        for (at, field) in fields.iter().enumerate() {
            line.extend((at > 0).then_some(self.delimiter));
            match field {
                None => line.extend(self.null.bytes()),
                Some(text) if self.is_csv => self.write_csv(text, at, line),
                Some(text) => copy_escape::escape(text, self.delimiter, line),
            }
        }
        line.push(b'\n');
    }

    /// Takes the next line off `data`, and at most `fields_max` fields of it; `None` at the end.
    pub fn read(&self, data: &mut &[u8], fields_max: usize) -> Result<Option<Vec<Option<String>>>> {
        if let Some(rest @ ([] | [b'\n' | b'\r', ..])) = data.strip_prefix(b"\\.") {
            return if rest.trim_ascii().is_empty() {
                Ok(None)
            } else {
                Err(bad("data follows the end-of-copy marker"))
            };
        }
        if data.is_empty() {
            return Ok(None);
        }
        let mut fields = Vec::new();
        while fields.len() < fields_max {
            let before = *data;
            let bytes = if self.is_csv { self.read_csv(data)? } else { self.read_text(data) };
            let (is_bare_null, at) = (before[..before.len() - data.len()] == *self.null.as_bytes(), fields.len());
            let is_null = is_bare_null && !self.force_not_null.contains(&at)
                || !is_bare_null && self.force_null.contains(&at) && bytes == self.null.as_bytes();
            fields.push(if is_null { None } else { Some(utf8(&bytes)?.to_owned()) });
            match data.split_off_first() {
                Some(&byte) if byte == self.delimiter => continue,
                Some(b'\r') => *data = data.strip_prefix(b"\n").unwrap_or(data),
                _ => {}
            }
            return Ok(Some(fields));
        }
        Err(bad("extra data after last expected column"))
    }

    fn write_csv(&self, text: &str, at: usize, line: &mut Vec<u8>) {
        let is_special = |byte: u8| [self.delimiter, self.quote, b'\n', b'\r'].contains(&byte);
        if !(self.force_quote.contains(&at) || text == self.null || text == "\\." || text.bytes().any(is_special)) {
            return line.extend(text.bytes());
        }
        line.push(self.quote);
        for byte in text.bytes() {
            line.extend((byte == self.quote || byte == self.escape).then_some(self.escape));
            line.push(byte);
        }
        line.push(self.quote);
    }

    /// The next byte of a field, unless the field ends here.
    fn next_unquoted(&self, data: &mut &[u8]) -> Option<u8> {
        data.first().filter(|byte| ![self.delimiter, b'\n', b'\r'].contains(byte))?;
        data.split_off_first().copied()
    }

    fn read_text(&self, data: &mut &[u8]) -> Vec<u8> {
        let mut bytes = Vec::new();
        while let Some(byte) = self.next_unquoted(data) {
            let escape = if byte == b'\\' { copy_escape::decode(data) } else { None };
            let (byte, length) = escape.unwrap_or((byte, 0));
            bytes.push(byte);
            *data = &data[length..];
        }
        bytes
    }

    fn read_csv(&self, data: &mut &[u8]) -> Result<Vec<u8>> {
        let mut bytes = Vec::new();
        while let Some(byte) = self.next_unquoted(data) {
            if byte != self.quote {
                bytes.push(byte);
                continue;
            }
            loop {
                let byte = *data.split_off_first().ok_or_else(|| bad("unterminated CSV quoted field"))?;
                if byte == self.escape && data.first().is_some_and(|next| [self.quote, self.escape].contains(next)) {
                    bytes.extend(data.split_off_first());
                } else if byte == self.quote {
                    break;
                } else {
                    bytes.push(byte);
                }
            }
        }
        Ok(bytes)
    }
}

/// The options of the syntax without parentheses, in today's form.
fn modernized(legacy: &[CopyLegacyOption]) -> Result<Vec<CopyOption>> {
    let mut options = Vec::new();
    for option in legacy {
        match option {
            CopyLegacyOption::Delimiter(delimiter) => options.push(CopyOption::Delimiter(*delimiter)),
            CopyLegacyOption::Null(null) => options.push(CopyOption::Null(null.clone())),
            CopyLegacyOption::Binary => options.push(CopyOption::Format(Ident::new("binary"))),
            CopyLegacyOption::Header => options.push(CopyOption::Header(true)),
            CopyLegacyOption::Csv(more) => {
                options.push(CopyOption::Format(Ident::new("csv")));
                options.extend(more.iter().map(|option| match option {
                    CopyLegacyCsvOption::Header => CopyOption::Header(true),
                    CopyLegacyCsvOption::Quote(quote) => CopyOption::Quote(*quote),
                    CopyLegacyCsvOption::Escape(escape) => CopyOption::Escape(*escape),
                    CopyLegacyCsvOption::ForceQuote(names) => CopyOption::ForceQuote(names.clone()),
                    CopyLegacyCsvOption::ForceNotNull(names) => CopyOption::ForceNotNull(names.clone()),
                }));
            }
            other => return Err(unsupported(other)),
        }
    }
    Ok(options)
}

fn byte(character: char) -> Result<u8> {
    let byte = u8::try_from(character).ok().filter(|byte| byte.is_ascii() && !b"\0\n\r".contains(byte));
    byte.ok_or_else(|| {
        Error::new(
            SqlState::INVALID_PARAMETER_VALUE,
            "a delimiter, quote or escape of COPY must be one ASCII character other than a line break",
        )
    })
}

fn positions(names: &[Ident], columns: &[&str]) -> Result<Vec<usize>> {
    let position = |name: String| {
        let at = columns.iter().position(|column| *column == name);
        at.ok_or_else(|| {
            Error::new(SqlState::INVALID_COLUMN_REFERENCE, format!("column \"{name}\" is not referenced by COPY"))
        })
    };
    names.iter().map(identifier).map(position).collect()
}

fn unsupported(option: impl std::fmt::Display) -> Error {
    Error::unsupported(format_args!("COPY with {option}")).with_hint("The formats are text, csv and binary, in UTF-8.")
}

pub(super) fn bad(message: impl Into<String>) -> Error {
    Error::new(SqlState::BAD_COPY_FILE_FORMAT, message)
}
