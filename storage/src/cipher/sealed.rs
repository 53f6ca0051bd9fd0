//! Sealed documents and values: `[02][00][generation u16][12 bytes][salt][ciphertext][tag][crc32c]`.
//!
//! The 12 bytes are a document's schema and creation, or [`VALUE_LABEL`]. The checksum finds damage without a key.

use super::data_key::{DataKey, SALT_BYTES};
use crate::document::{CHECKSUM_BYTES, FORMAT as PLAIN_FORMAT, HEADER_BYTES};
use crate::runtime::{Runtime, mutant};
use crate::{Document, Error, Result};
use ring::aead::{Aad, MAX_TAG_LEN};
use serde::{Deserialize, Serialize};

const FORMAT: [u8; 2] = [2, 0];
/// Long enough that no JSON and no hash begins like a sealed value.
const VALUE_LABEL: &[u8] = b"sealed value";
/// In a document's header, the generation takes the place of the count of fields, which is encrypted.
const COUNT: std::ops::Range<usize> = 2..4;
const CIPHERTEXT_START: usize = HEADER_BYTES + SALT_BYTES;
const FRAME_BYTES: usize = CIPHERTEXT_START + MAX_TAG_LEN + CHECKSUM_BYTES;

/// How many bytes sealing adds to a document.
pub const SEALED_DOCUMENT_OVERHEAD: usize = SALT_BYTES + MAX_TAG_LEN + size_of::<u16>();
/// How many bytes sealing adds to any other value.
pub const SEALED_VALUE_OVERHEAD: usize = FRAME_BYTES;

/// The number of one of a database's data keys, from 0.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Generation(pub u16);

/// Stored bytes that only a key opens.
#[derive(Clone, Copy)]
pub struct Sealed<'a>(&'a [u8]);

impl<'a> Sealed<'a> {
    /// A stored document, unless it is plain.
    #[inline]
    pub fn document(bytes: &'a [u8]) -> Option<Sealed<'a>> {
        matches!(bytes, [first, ..] if *first == FORMAT[0] && bytes.len() >= FRAME_BYTES).then_some(Sealed(bytes))
    }

    /// Any other stored value, unless it is plain.
    pub fn value(bytes: &'a [u8]) -> Option<Sealed<'a>> {
        Sealed::document(bytes).filter(|_| bytes[COUNT.end..].starts_with(VALUE_LABEL))
    }

    /// The generation of its key.
    pub fn generation(self) -> Generation {
        Generation(u16::from_le_bytes([self.0[COUNT.start], self.0[COUNT.start + 1]]))
    }

    /// The random bytes of its write.
    pub fn salt(self) -> &'a [u8; SALT_BYTES] {
        self.0[HEADER_BYTES..].first_chunk().expect("a sealed value has a whole frame")
    }

    /// The document that was sealed for the cell `place`.
    ///
    /// # Errors
    /// [`Error::Corrupt`] if it was changed, or belongs to another cell or key.
    pub fn open_document(self, key: &DataKey, place: &[u8]) -> Result<Vec<u8>> {
        let mut bytes = self.open_value(key, place)?;
        let count = *bytes.first_chunk::<2>().ok_or_else(|| Error::corrupt("document", "it is truncated"))?;
        let mut header = *self.0.first_chunk::<HEADER_BYTES>().expect("a sealed value has a whole frame");
        header[0] = PLAIN_FORMAT;
        header[COUNT].copy_from_slice(&count);
        bytes.splice(..count.len(), header);
        Ok(with_checksum(bytes))
    }

    /// The value that was sealed for the cell `place`.
    ///
    /// # Errors
    /// As [`Sealed::open_document`].
    pub fn open_value(self, key: &DataKey, place: &[u8]) -> Result<Vec<u8>> {
        let (cipher, nonce) = key.cipher(self.salt(), place);
        let mut bytes = Vec::with_capacity(self.0.len());
        bytes.extend_from_slice(&self.0[CIPHERTEXT_START..self.0.len() - CHECKSUM_BYTES]);
        let opened = cipher.open_in_place(nonce, Aad::from(&self.0[..HEADER_BYTES]), &mut bytes);
        let length = opened.map_err(|_| Error::corrupt("encrypted value", "its authentication fails"))?.len();
        bytes.truncate(length);
        Ok(bytes)
    }
}

impl DataKey {
    /// Seals a document for the cell `place`, as the key of `generation`.
    pub fn seal_document(
        &self,
        generation: Generation,
        place: &[u8],
        plain: Document<'_>,
        runtime: &Runtime,
    ) -> Vec<u8> {
        let (header, rest) = plain.bytes().split_at(HEADER_BYTES);
        let parts = [&header[COUNT], &rest[..rest.len() - CHECKSUM_BYTES]];
        self.seal((generation, &header[COUNT.end..]), place, &parts, random_salt(runtime))
    }

    /// As [`DataKey::seal_document`], for any bytes.
    pub fn seal_value(&self, generation: Generation, place: &[u8], plain: &[u8], runtime: &Runtime) -> Vec<u8> {
        self.seal((generation, VALUE_LABEL), place, &[plain], random_salt(runtime))
    }

    /// As [`DataKey::seal_value`], but equal values get equal bytes, which whoever sees them can tell. The salt is a keyed
    /// hash of the value, so different values still share no key stream.
    pub fn seal_repeatably(&self, plain: &[u8]) -> Vec<u8> {
        self.seal((Generation::default(), VALUE_LABEL), &[], &[plain], self.blinder(b"salt").digest(plain))
    }

    fn seal(
        &self,
        (generation, label): (Generation, &[u8]),
        place: &[u8],
        parts: &[&[u8]],
        salt: [u8; SALT_BYTES],
    ) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(FRAME_BYTES + parts.iter().map(|part| part.len()).sum::<usize>());
        for part in [&FORMAT[..], &generation.0.to_le_bytes(), label, &salt].iter().chain(parts) {
            bytes.extend_from_slice(part);
        }
        let ((front, plain), (cipher, nonce)) = (bytes.split_at_mut(CIPHERTEXT_START), self.cipher(&salt, place));
        let tag = cipher.seal_in_place_separate_tag(nonce, Aad::from(&front[..HEADER_BYTES]), plain);
        bytes.extend_from_slice(tag.expect("a value is far shorter than the 64 GiB of GCM").as_ref());
        with_checksum(bytes)
    }
}

fn random_salt(runtime: &Runtime) -> [u8; SALT_BYTES] {
    // A planted bug: two writes to one cell share their key stream.
    if mutant("seal-repeats-its-salt") { [0; SALT_BYTES] } else { runtime.random_bytes() }
}

fn with_checksum(mut bytes: Vec<u8>) -> Vec<u8> {
    bytes.extend_from_slice(&crc32c::crc32c(&bytes).to_le_bytes());
    bytes
}
