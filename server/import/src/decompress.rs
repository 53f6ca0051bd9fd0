//! Transparent gzip and zstd decompression.

use std::io::{self, Cursor, ErrorKind, Read};

/// More than the longest magic number.
const MAGIC_BYTES: u64 = 8;
const GZIP: &[u8] = &[0x1f, 0x8b];
const ZSTD: &[u8] = &[0x28, 0xb5, 0x2f, 0xfd];

/// Decompresses the input if it is compressed. Truncation yields [`ErrorKind::UnexpectedEof`], corruption
/// [`ErrorKind::InvalidData`].
///
/// # Errors
/// When the first read fails.
pub fn decompress(mut bytes: Box<dyn Read + Send>) -> io::Result<Box<dyn Read + Send>> {
    let mut mark = Vec::new();
    bytes.by_ref().take(MAGIC_BYTES).read_to_end(&mut mark)?;
    let (is_gzip, is_zstd) = (mark.starts_with(GZIP), mark.starts_with(ZSTD));
    let bytes = Cursor::new(mark).chain(bytes);
    Ok(match () {
        () if is_gzip => Box::new(Decompressor(flate2::read::MultiGzDecoder::new(bytes))),
        () if is_zstd => Box::new(Decompressor(zstd::Decoder::new(bytes)?)),
        () => Box::new(bytes),
    })
}

/// Whether [`decompress`] would change these bytes.
pub(crate) fn is_compressed(bytes: &[u8]) -> bool {
    bytes.starts_with(GZIP) || bytes.starts_with(ZSTD)
}

struct Decompressor<R>(R);

impl<R: Read> Read for Decompressor<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.0.read(buffer).map_err(|error| match error.kind() {
            ErrorKind::UnexpectedEof | ErrorKind::Interrupted => error,
            // I/O errors have an OS code; decompression errors do not.
            _ if error.raw_os_error().is_some() => error,
            _ => io::Error::new(ErrorKind::InvalidData, error),
        })
    }
}
