//! `Accept-Encoding` negotiation and response compression with brotli or gzip.

use brotli::enc::BrotliEncoderParams;
use flate2::Compression;
use flate2::write::GzEncoder;
use poem::http::{HeaderMap, HeaderValue, header};
use poem::{Body, Response};
use std::io::Write;

/// Compression does not speed up a response that fits one packet.
const BYTES_MIN: usize = 1_400;
/// Larger bodies take milliseconds to compress, so that is done off the request threads.
const BYTES_AT_ONCE_MAX: usize = 128 * 1024;

/// A content encoding.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Encoding {
    /// Uncompressed.
    Plain,
    /// `gzip`.
    Gzip,
    /// `br`.
    Brotli,
}

/// The trade-off between compression time and size.
#[derive(Clone, Copy, Debug)]
pub enum CompressionLevel {
    /// For a response that is sent once.
    Fast,
    /// For a file that is served repeatedly.
    Thorough,
}

impl Encoding {
    /// The client's preferred encoding; brotli on a tie. An unlisted one has the quality of `*`, or 0.
    pub fn choose(headers: &HeaderMap) -> Encoding {
        let mut brotli = None;
        let mut gzip = None;
        let mut any = 0;
        for value in headers.get_all(header::ACCEPT_ENCODING) {
            for entry in value.as_bytes().split(|byte| *byte == b',') {
                let name = entry.split(|byte| *byte == b';').next().unwrap_or_default().trim_ascii();
                if name.eq_ignore_ascii_case(b"br") {
                    brotli.get_or_insert_with(|| quality(entry));
                } else if name.eq_ignore_ascii_case(b"gzip") {
                    gzip.get_or_insert_with(|| quality(entry));
                } else if name == b"*" {
                    any = quality(entry);
                }
            }
        }
        match (brotli.unwrap_or(any), gzip.unwrap_or(any)) {
            (0, 0) => Encoding::Plain,
            (brotli, gzip) if brotli >= gzip => Encoding::Brotli,
            _ => Encoding::Gzip,
        }
    }

    /// This encoding, or `Plain` when the body is too small to benefit.
    pub fn for_bytes(self, bytes: usize) -> Encoding {
        if bytes < BYTES_MIN { Encoding::Plain } else { self }
    }

    /// The `Content-Encoding` value; `None` for `Plain`.
    pub fn name(self) -> Option<&'static str> {
        match self {
            Encoding::Plain => None,
            Encoding::Gzip => Some("gzip"),
            Encoding::Brotli => Some("br"),
        }
    }

    /// Compresses `bytes`.
    pub fn encode(self, bytes: &[u8], effort: CompressionLevel) -> Vec<u8> {
        let written = "memory takes every byte";
        match self {
            Encoding::Plain => bytes.to_vec(),
            Encoding::Gzip => {
                let level = match effort {
                    CompressionLevel::Fast => Compression::fast(),
                    CompressionLevel::Thorough => Compression::best(),
                };
                let mut encoder = GzEncoder::new(Vec::new(), level);
                encoder.write_all(bytes).expect(written);
                encoder.finish().expect(written)
            }
            Encoding::Brotli => {
                // Gets most of brotli's gain; its highest quality takes twenty times as long.
                let quality = match effort {
                    CompressionLevel::Fast => 2,
                    CompressionLevel::Thorough => 5,
                };
                let mut out = Vec::new();
                let parameters = BrotliEncoderParams { quality, ..BrotliEncoderParams::default() };
                brotli::BrotliCompress(&mut &bytes[..], &mut out, &parameters).expect(written);
                out
            }
        }
    }
}

/// The quality of one entry of `Accept-Encoding`, in thousandths.
fn quality(entry: &[u8]) -> u16 {
    let mut parameters = str::from_utf8(entry).unwrap_or_default().split(';').skip(1).map(str::trim);
    let quality = parameters.find_map(|part| part.strip_prefix("q=").or_else(|| part.strip_prefix("Q=")));
    quality.map_or(1000, super::accept::thousandths)
}

/// A response extension that marks a body which must not be buffered.
#[derive(Clone)]
pub struct Streamed;

/// Compresses a fully buffered response.
pub async fn encoded(encoding: Encoding, mut response: Response) -> Response {
    if encoding == Encoding::Plain || response.extensions().get::<Streamed>().is_some() {
        return response;
    }
    let plain = response.take_body().into_bytes().await.expect("what is in memory can be read");
    let encoding = encoding.for_bytes(plain.len());
    let Some(name) = encoding.name() else {
        response.set_body(plain);
        return response;
    };
    response.headers_mut().insert(header::CONTENT_ENCODING, HeaderValue::from_static(name));
    let smaller = if plain.len() <= BYTES_AT_ONCE_MAX {
        encoding.encode(&plain, CompressionLevel::Fast)
    } else {
        let work = tokio::task::spawn_blocking(move || encoding.encode(&plain, CompressionLevel::Fast));
        work.await.expect("compressing does not panic")
    };
    response.set_body(Body::from(smaller));
    response
}

#[cfg(test)]
mod tests {
    use super::*;

    fn choice(accepted: &[&'static str]) -> Encoding {
        let mut headers = HeaderMap::new();
        for one in accepted {
            headers.append(header::ACCEPT_ENCODING, HeaderValue::from_static(one));
        }
        Encoding::choose(&headers)
    }

    #[test]
    fn the_preferred_encoding_is_chosen() {
        for (accepted, expected) in [
            (&["gzip, deflate, br, zstd"][..], Encoding::Brotli),
            (&["gzip;q=1.0, br;q=0"], Encoding::Gzip),
            (&["gzip;q=1.0, br;q=0.5"], Encoding::Gzip),
            (&["deflate", "GZIP"], Encoding::Gzip),
            (&["*"], Encoding::Brotli),
            (&["*;q=0, gzip"], Encoding::Gzip),
            (&["identity"], Encoding::Plain),
            (&["brotli"], Encoding::Plain),
            (&[""], Encoding::Plain),
            (&[], Encoding::Plain),
        ] {
            assert_eq!(choice(accepted), expected, "{accepted:?}");
        }
    }
}
