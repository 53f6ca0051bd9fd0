//! The backup file format: a text header, then a checkpoint's chunks, each compressed separately.
//!
//! Invariant: chained checksums cover every byte, so corruption is located precisely and a length is verified before it
//! is used. See docs/internals/format.md.

use std::collections::BTreeMap;
use std::fmt;
use std::io::{self, BufReader, Read};
use zstd::bulk::{Compressor, Decompressor};
use zstd::zstd_safe::get_frame_content_size;

/// The magic line, the same in every release.
const FIRST_LINE: &str = "vivarium backup\n";
const FORMAT_VERSION: &str = "1";
const CHECKSUM: &str = "crc32c ";
/// Magic bytes of compressed or encrypted files, with a description and the command that unwraps them.
const WRAPPED: [(&[u8], &str, &str); 9] = [
    (b"\xfd7zXZ", "packed with xz", "xz -dc"),
    (b"BZh", "packed with bzip2", "bzip2 -dc"),
    (b"PK\x03\x04", "packed with zip", "unzip -p"),
    (b"7z\xbc\xaf", "packed with 7-Zip", "7z x -so"),
    (b"\x04\x22\x4d\x18", "packed with lz4", "lz4 -dc"),
    (b"age-encryption", "encrypted with age", "age -d"),
    (b"-----BEGIN AGE", "encrypted with age and armored", "age -d"),
    (b"-----BEGIN PGP", "encrypted with gpg", "gpg -d"),
    (b"Salted__", "encrypted with openssl", "openssl enc -d"),
];
/// The header is a few short lines.
const HEAD_BYTES_MAX: usize = 4096;
/// `[bytes u32][kind u8][crc32c u32]`
const PART_HEADER: usize = 9;
const CHECKSUM_BYTES: usize = 4;
/// A chunk of the checkpoint, compressed.
const KIND_CHUNK: u8 = 1;
/// The final chunk, compressed.
const KIND_LAST: u8 = 2;
/// The maximum size of a checkpoint chunk. Compression barely enlarges incompressible data.
const CHUNK_BYTES_MAX: usize = 32 << 20;
const PART_BYTES_MAX: usize = CHUNK_BYTES_MAX + (1 << 20);
/// The fastest regular zstd level: disk and network should be the bottleneck.
const LEVEL: i32 = 1;

/// Header fields by name: `made`, `release`, `cluster`, and the `database` id in a backup of one. A release may add more.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Header(pub BTreeMap<String, String>);

impl Header {
    fn text(&self) -> String {
        let lines: String = self.0.iter().map(|(name, value)| format!("{name} {value}\n")).collect();
        let text = format!("{FIRST_LINE}format {FORMAT_VERSION}\n{lines}");
        let checksum = crc32c::crc32c(text.as_bytes());
        format!("{text}{CHECKSUM}{checksum:08x}\n")
    }
    /// The value of a header field.
    pub fn get(&self, name: &str) -> &str {
        self.0.get(name).map_or("", String::as_str)
    }
}

/// Encodes a backup part by part.
pub struct Encoder {
    chain: u32,
    compressor: Compressor<'static>,
}

impl Encoder {
    /// Returns the header's bytes and an encoder for the rest.
    ///
    /// # Errors
    /// When the compressor cannot allocate.
    pub fn begin(head: &Header) -> io::Result<(Vec<u8>, Encoder)> {
        let text = head.text().into_bytes();
        let encoder = Encoder { chain: crc32c::crc32c(&text), compressor: Compressor::new(LEVEL)? };
        Ok((text, encoder))
    }
    /// The bytes of the next chunk of the checkpoint.
    ///
    /// # Errors
    /// When the compressor cannot allocate.
    pub fn part(&mut self, chunk: &[u8], is_last: bool) -> io::Result<Vec<u8>> {
        let body = self.compressor.compress(chunk)?;
        let bytes = u32::try_from(body.len()).expect("a chunk is far below 4 GiB");
        let mut part = Vec::with_capacity(PART_HEADER + body.len() + CHECKSUM_BYTES);
        part.extend_from_slice(&bytes.to_le_bytes());
        part.push(if is_last { KIND_LAST } else { KIND_CHUNK });
        self.chain = crc32c::crc32c_append(self.chain, &part);
        part.extend_from_slice(&self.chain.to_le_bytes());
        self.chain = crc32c::crc32c_append(self.chain, &body);
        part.extend_from_slice(&body);
        part.extend_from_slice(&self.chain.to_le_bytes());
        Ok(part)
    }
}

/// Why a backup cannot be read to its end.
#[derive(Debug)]
pub enum DecodeError {
    /// The file is not a backup.
    Foreign,
    /// Another program packed or encrypted it.
    Wrapped {
        /// A description of the wrapping.
        how: &'static str,
        /// The command that undoes it.
        undo: &'static str,
    },
    /// It is encrypted with age, and no identity decrypts it. Holds the advice.
    Encrypted(&'static str),
    /// Only a later release reads it.
    Newer(String),
    /// The file is truncated.
    Truncated {
        /// The number of bytes present.
        bytes: u64,
    },
    /// The file is corrupt.
    Damaged {
        /// The offset of the corrupt part.
        at: u64,
        /// A description of the damage.
        detail: String,
    },
    /// An I/O error of the file or the connection.
    Unreadable(io::Error),
}

impl DecodeError {
    /// Classifies an error that occurred after `read` bytes of the part at offset `at`.
    pub fn of_read(error: io::Error, at: u64, read: usize) -> DecodeError {
        match error.kind() {
            io::ErrorKind::UnexpectedEof => DecodeError::Truncated { bytes: at + read as u64 },
            io::ErrorKind::InvalidData => DecodeError::Damaged { at, detail: error.to_string() },
            _ => DecodeError::Unreadable(error),
        }
    }
}

impl fmt::Display for DecodeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            DecodeError::Foreign => f.write_str("it is not a Vivarium backup"),
            DecodeError::Wrapped { how, undo } => {
                write!(f, "it is {how}. Undo that first, as in `{undo} FILE > shop.backup`")
            }
            DecodeError::Encrypted(advice) => write!(f, "it is encrypted with age. {advice}"),
            DecodeError::Newer(what) => {
                write!(f, "it was made by a newer release ({what}): restore it with that release")
            }
            DecodeError::Truncated { bytes } => {
                write!(f, "it is truncated after {bytes} bytes")
            }
            DecodeError::Damaged { at, detail } => write!(f, "it is corrupt at byte {at}: {detail}"),
            DecodeError::Unreadable(error) => write!(f, "it cannot be read: {error}"),
        }
    }
}

/// Reads a backup, verifying it as it goes.
pub struct Decoder<R> {
    from: BufReader<R>,
    chain: u32,
    /// The offset of the current part.
    at: u64,
    /// The raw bytes of the last header or part.
    raw: Vec<u8>,
    ended: bool,
    decompressor: Decompressor<'static>,
}

impl<R: Read> Decoder<R> {
    /// Reads the header.
    ///
    /// # Errors
    /// [`DecodeError`].
    pub fn begin(from: R) -> Result<(Header, Decoder<R>), DecodeError> {
        let mut decoder = Decoder {
            from: BufReader::new(from),
            chain: 0,
            at: 0,
            raw: Vec::new(),
            ended: false,
            decompressor: Decompressor::new().map_err(DecodeError::Unreadable)?,
        };
        let head = decoder.head()?;
        Ok((head, decoder))
    }
    /// The raw bytes that were read last: first the header, then each part.
    pub fn raw(&self) -> &[u8] {
        &self.raw
    }
    /// The next chunk of the checkpoint; `None` after a clean end.
    ///
    /// # Errors
    /// [`DecodeError`]. Nothing more can be read then.
    pub fn next_chunk(&mut self) -> Result<Option<Vec<u8>>, DecodeError> {
        self.at += self.raw.len() as u64;
        self.raw.clear();
        if self.ended {
            self.fill(1)?;
            return if self.raw.is_empty() { Ok(None) } else { Err(self.damaged("it has trailing data")) };
        }
        self.take(PART_HEADER)?;
        let (bytes, kind) = (number(&self.raw, 0) as usize, self.raw[4]);
        self.check(0, PART_HEADER - CHECKSUM_BYTES)?;
        if bytes > PART_BYTES_MAX {
            return Err(self.damaged("a part exceeds the size limit"));
        }
        self.take(bytes + CHECKSUM_BYTES)?;
        self.check(PART_HEADER, PART_HEADER + bytes)?;
        match kind {
            KIND_CHUNK => {}
            KIND_LAST => self.ended = true,
            _ => return Err(DecodeError::Newer(format!("unknown part kind {kind}"))),
        }
        self.decompress(PART_HEADER..PART_HEADER + bytes).map(Some)
    }

    fn decompress(&mut self, range: std::ops::Range<usize>) -> Result<Vec<u8>, DecodeError> {
        let body = &self.raw[range];
        let bytes = get_frame_content_size(body).ok().flatten().and_then(|bytes| usize::try_from(bytes).ok());
        let Some(bytes) = bytes.filter(|bytes| *bytes <= CHUNK_BYTES_MAX) else {
            return Err(self.damaged("a part is missing its uncompressed length"));
        };
        let chunk = self.decompressor.decompress(body, bytes);
        chunk.map_err(|error| self.damaged(&format!("a part cannot be decompressed: {error}")))
    }
    /// Reads the header lines, the last of which is their checksum.
    fn head(&mut self) -> Result<Header, DecodeError> {
        self.fill(FIRST_LINE.len())?;
        if self.raw != FIRST_LINE.as_bytes() {
            let wrapped = WRAPPED.iter().find(|(mark, ..)| self.raw.starts_with(mark));
            return Err(match wrapped {
                _ if FIRST_LINE.as_bytes().starts_with(&self.raw) => self.truncated(),
                Some((_, how, undo)) => DecodeError::Wrapped { how, undo },
                None => DecodeError::Foreign,
            });
        }
        let lines = loop {
            let begin = self.raw.len();
            while self.raw.last() != Some(&b'\n') || self.raw.len() == begin {
                if self.raw.len() == HEAD_BYTES_MAX {
                    return Err(self.damaged("its header is not terminated"));
                }
                self.take(1)?;
                // Otherwise a corrupt last line would make the parser run on into binary data.
                if !matches!(self.raw.last(), Some(b' '..=b'~' | b'\n')) {
                    return Err(self.damaged("its header is invalid"));
                }
            }
            if self.raw[begin..].starts_with(CHECKSUM.as_bytes()) {
                break begin;
            }
        };
        let checksum = format!("{CHECKSUM}{:08x}\n", crc32c::crc32c(&self.raw[..lines]));
        let text = std::str::from_utf8(&self.raw[FIRST_LINE.len()..lines]).ok();
        let Some(text) = text.filter(|_| self.raw[lines..] == *checksum.as_bytes()) else {
            return Err(self.damaged("header checksum mismatch"));
        };
        let said = text.lines().map(|line| line.split_once(' ').unwrap_or((line, "")));
        let mut said: BTreeMap<String, String> =
            said.map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
        match said.remove("format") {
            Some(format) if format == FORMAT_VERSION => {}
            format => return Err(DecodeError::Newer(format!("format {}", format.unwrap_or_default()))),
        }
        self.chain = crc32c::crc32c(&self.raw);
        Ok(Header(said))
    }
    /// Verifies the chained checksum stored at `end`, which covers `begin..end`.
    fn check(&mut self, begin: usize, end: usize) -> Result<(), DecodeError> {
        self.chain = crc32c::crc32c_append(self.chain, &self.raw[begin..end]);
        if number(&self.raw, end) == self.chain { Ok(()) } else { Err(self.damaged("checksum mismatch")) }
    }
    /// Reads exactly `bytes` more.
    fn take(&mut self, bytes: usize) -> Result<(), DecodeError> {
        let end = self.raw.len() + bytes;
        self.fill(bytes)?;
        if self.raw.len() == end { Ok(()) } else { Err(self.truncated()) }
    }
    /// Reads up to `bytes` more.
    fn fill(&mut self, bytes: usize) -> Result<(), DecodeError> {
        let read = self.from.by_ref().take(bytes as u64).read_to_end(&mut self.raw);
        read.map(drop).map_err(|error| DecodeError::of_read(error, self.at, self.raw.len()))
    }
    fn truncated(&self) -> DecodeError {
        DecodeError::Truncated { bytes: self.at + self.raw.len() as u64 }
    }
    fn damaged(&self, detail: &str) -> DecodeError {
        DecodeError::Damaged { at: self.at, detail: detail.to_owned() }
    }
}

fn number(bytes: &[u8], at: usize) -> u32 {
    u32::from_le_bytes(bytes[at..at + CHECKSUM_BYTES].try_into().expect("four bytes"))
}

#[cfg(test)]
mod tests;
