//! The bytes of a key. Most keys are short and are held in place, so they are copied and compared without the heap.
//!
//! Invariant: a key is inline exactly if it fits, and its unused bytes are zero.

use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::borrow::Borrow;
use std::cmp::Ordering;
use std::fmt;
use std::hash::{Hash, Hasher};
use std::ops::Deref;

/// Enough for a document, a link, and an index entry with a number, a time or a reference. A key then takes 48 bytes.
const INLINE_BYTES_MAX: usize = 46;

/// The bytes of a key. They compare as the values they encode do.
#[derive(Clone, PartialEq, Eq)]
pub struct Key(Storage);

#[derive(Clone, PartialEq, Eq)]
enum Storage {
    Inline { length: u8, bytes: [u8; INLINE_BYTES_MAX] },
    Heap(Box<[u8]>),
}

impl Key {
    /// The memory that it takes beside its own size.
    pub fn heap_bytes(&self) -> usize {
        if let Storage::Heap(bytes) = &self.0 { bytes.len() } else { 0 }
    }

    /// Its bytes, to be extended.
    pub fn into_vec(self) -> Vec<u8> {
        if let Storage::Heap(bytes) = self.0 { bytes.into_vec() } else { self.to_vec() }
    }
}

impl Deref for Key {
    type Target = [u8];

    #[inline]
    fn deref(&self) -> &[u8] {
        match &self.0 {
            Storage::Inline { length, bytes } => &bytes[..usize::from(*length)],
            Storage::Heap(bytes) => bytes,
        }
    }
}

impl Ord for Key {
    #[inline]
    fn cmp(&self, other: &Key) -> Ordering {
        let (Storage::Inline { length, bytes }, Storage::Inline { length: other_length, bytes: other_bytes }) =
            (&self.0, &other.0)
        else {
            return (**self).cmp(&**other);
        };

        // The last word overlaps the one before it. Keys that are equal with their padding differ only in length.
        for start in [0, 8, 16, 24, 32, INLINE_BYTES_MAX - 8] {
            let word = |bytes: &[u8]| u64::from_be_bytes(*bytes[start..].first_chunk().expect("a word fits"));
            if word(bytes) != word(other_bytes) {
                return word(bytes).cmp(&word(other_bytes));
            }
        }
        length.cmp(other_length)
    }
}

impl PartialOrd for Key {
    #[inline]
    fn partial_cmp(&self, other: &Key) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Hash for Key {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        (**self).hash(hasher);
    }
}

impl Default for Key {
    fn default() -> Key {
        Key::from([])
    }
}

impl fmt::Debug for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        (**self).fmt(f)
    }
}

impl AsRef<[u8]> for Key {
    #[inline]
    fn as_ref(&self) -> &[u8] {
        self
    }
}

impl Borrow<[u8]> for Key {
    #[inline]
    fn borrow(&self) -> &[u8] {
        self
    }
}

impl From<&[u8]> for Key {
    #[inline]
    fn from(key: &[u8]) -> Key {
        let mut bytes = [0; INLINE_BYTES_MAX];
        let Some(used) = bytes.get_mut(..key.len()) else { return Key(Storage::Heap(key.into())) };
        used.copy_from_slice(key);
        Key(Storage::Inline { length: key.len() as u8, bytes })
    }
}

impl<const N: usize> From<[u8; N]> for Key {
    #[inline]
    fn from(key: [u8; N]) -> Key {
        Key::from(&key[..])
    }
}

impl From<Vec<u8>> for Key {
    #[inline]
    fn from(key: Vec<u8>) -> Key {
        if key.len() <= INLINE_BYTES_MAX { Key::from(&key[..]) } else { Key(Storage::Heap(key.into())) }
    }
}

impl From<Key> for Vec<u8> {
    fn from(key: Key) -> Vec<u8> {
        key.into_vec()
    }
}

impl FromIterator<u8> for Key {
    fn from_iter<I: IntoIterator<Item = u8>>(bytes: I) -> Key {
        Vec::from_iter(bytes).into()
    }
}

impl Serialize for Key {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        (**self).serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Key {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Key, D::Error> {
        Vec::<u8>::deserialize(deserializer).map(Key::from)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn bytes(length_max: usize) -> impl Strategy<Value = Vec<u8>> {
        prop::collection::vec(prop::sample::select(vec![0u8, 1, 0xFF]), 0..=length_max)
    }

    proptest! {
        /// The keys share a prefix, so that they differ in every word, in their padding, and across the inline limit.
        #[test]
        fn keys_compare_as_their_bytes(shared in bytes(INLINE_BYTES_MAX + 2), one in bytes(3), other in bytes(3)) {
            let one = [&shared[..], &one].concat();
            let other = [&shared[..], &other].concat();
            let key = Key::from(&one[..]);
            let other_key = Key::from(other.clone());

            prop_assert_eq!(key.cmp(&other_key), one.cmp(&other));
            prop_assert_eq!(key == other_key, one == other);
            prop_assert_eq!(key.into_vec(), one);
        }

        #[test]
        fn a_key_is_encoded_as_its_bytes(bytes in bytes(2 * INLINE_BYTES_MAX)) {
            let key = Key::from(&bytes[..]);
            let encoded = postcard::to_vec(&key).unwrap();

            prop_assert_eq!(&encoded, &postcard::to_vec(&bytes).unwrap());
            prop_assert_eq!(postcard::from_bytes::<Key>(&encoded).unwrap(), key);
        }
    }
}
