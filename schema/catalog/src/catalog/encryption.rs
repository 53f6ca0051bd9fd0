//! What `@encrypted` makes of a catalog: sealed collections, and index elements that hold keyed hashes.
//!
//! Invariant: without its key, a blind element encodes nothing.

use super::{Catalog, Collection, Field, FieldKind, IndexElement, Scalar};
use crate::{ApiError, Code};
use serde::{Deserialize, Serialize};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use vivarium_storage::cipher::{Blinder, Fingerprint, Generation};
use vivarium_storage::key::{self, Direction};
use vivarium_storage::{Value, ValueRef};

/// The key of an index element over an encrypted value. A catalog is read without it, and its copies share it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct BlindKey {
    /// The data key that it is derived from.
    pub generation: Generation,
    #[serde(skip)]
    pub(super) blinder: Arc<OnceLock<Blinder>>,
    #[serde(skip)]
    pub(super) missing: Arc<Mutex<Option<Fingerprint>>>,
}

/// Writes the values of one index element into keys.
#[derive(Clone, Debug)]
pub struct ElementEncoder {
    /// The sort direction.
    pub direction: Direction,
    blinder: Option<Blinder>,
}

impl BlindKey {
    pub(crate) fn new(generation: Generation) -> BlindKey {
        BlindKey { generation, blinder: Arc::default(), missing: Arc::default() }
    }

    /// Whether it has yet to be given its key.
    pub fn is_locked(&self) -> bool {
        self.blinder.get().is_none()
    }

    /// Gives it its key, unless it has one.
    pub fn unlock(&self, blinder: Blinder) {
        self.blinder.get_or_init(|| blinder);
    }

    /// Notes why it stays locked.
    pub fn lacks(&self, master: Fingerprint) {
        *self.missing.lock().unwrap_or_else(PoisonError::into_inner) = Some(master);
    }

    fn blinder(&self) -> Result<Blinder, ApiError> {
        self.blinder.get().cloned().ok_or_else(|| match *self.missing.lock().unwrap_or_else(PoisonError::into_inner) {
            Some(master) => ApiError::key_missing(master),
            None => ApiError::new(Code::InternalServerError, "a blind index is used before its key is loaded"),
        })
    }
}

impl PartialEq for BlindKey {
    fn eq(&self, other: &BlindKey) -> bool {
        self.generation == other.generation
    }
}

impl IndexElement {
    /// How its values enter a key.
    ///
    /// # Errors
    /// `UNAVAILABLE` if it is blind, and this node lacks the master key.
    #[inline]
    pub fn encoder(&self) -> Result<ElementEncoder, ApiError> {
        Ok(ElementEncoder {
            direction: self.direction,
            blinder: self.blind.as_ref().map(BlindKey::blinder).transpose()?,
        })
    }
}

impl ElementEncoder {
    /// Appends a value, or its hash. Null stays null.
    #[inline]
    pub fn encode(&self, value: ValueRef<'_>, out: &mut Vec<u8>) {
        let start = out.len();
        key::encode(value, self.direction, out);
        if !value.is_null() {
            self.blind(out, start);
        }
    }

    /// As [`ElementEncoder::encode`], for an owned value.
    #[inline]
    pub fn encode_value(&self, value: &Value, out: &mut Vec<u8>) {
        let start = out.len();
        key::encode_value(value, self.direction, out);
        if !value.is_null() {
            self.blind(out, start);
        }
    }

    #[inline]
    fn blind(&self, out: &mut Vec<u8>, start: usize) {
        let Some(blinder) = &self.blinder else { return };
        let digest = blinder.digest(&out[start..]);
        out.truncate(start);
        key::encode(ValueRef::Bytes(&digest), self.direction, out);
    }
}

impl Catalog {
    /// Whether any collection is sealed.
    pub fn is_sealed(&self) -> bool {
        self.collections.iter().any(|collection| collection.sealed.is_some())
    }

    /// The same catalog for a database with a new keyring, whose first data key serves all of it.
    #[must_use]
    pub fn with_first_key(mut self) -> Catalog {
        let first = Generation::default();
        self.key_generation = self.key_generation.map(|_| first);
        for collection in &mut self.collections {
            collection.sealed = collection.sealed.map(|_| first);
            for element in collection.indexes.iter_mut().flat_map(|index| &mut index.elements) {
                element.blind = element.blind.as_ref().map(|_| BlindKey::new(first));
            }
        }
        self
    }

    /// Whether one of these fields, or one inside them, is encrypted.
    pub fn has_encrypted(&self, fields: &[Field]) -> bool {
        fields.iter().any(|field| match field.kind {
            FieldKind::Embedded(id) if !field.encrypted => {
                self.embedded(id).is_some_and(|it| self.has_encrypted(&it.fields))
            }
            _ => field.encrypted,
        })
    }

    /// The field that users sign in with, if it is an encrypted one of this collection.
    pub fn encrypted_login<'c>(&self, collection: &'c Collection) -> Option<&'c Field> {
        collection.field(self.login_of(collection.id)?).filter(|field| field.encrypted)
    }
}

impl Field {
    /// Whether the frequencies of its hashes would reveal its values.
    pub fn has_few_values(&self) -> bool {
        matches!(self.kind, FieldKind::Enum(_) | FieldKind::Scalar(Scalar::Boolean))
    }
}

impl ApiError {
    /// The error of an operation that needs a master key.
    pub fn key_missing(master: Fingerprint) -> ApiError {
        let message = format!("This node is missing the master key {master}, under which this data is encrypted.");
        ApiError::new(Code::Unavailable, message).with("fingerprint", master.to_string())
    }
}
