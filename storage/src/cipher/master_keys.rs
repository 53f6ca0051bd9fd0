//! The operator's keys, which wrap data keys and are never stored.

use super::data_key::{DataKey, KEY_BYTES};
use super::sealed::{Generation, Sealed};
use crate::runtime::Runtime;
use crate::{Error, Result};
use serde::{Deserialize, Serialize};
use std::fmt;

/// Master keys. The first wraps, and all unwrap.
#[derive(Clone, Default)]
pub struct MasterKeys {
    keys: Vec<(Fingerprint, DataKey)>,
    /// How many of them were parsed. The adopted ones follow.
    configured: usize,
}

/// Names a master key, and reveals nothing of it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Fingerprint([u8; 8]);

/// A data key in its stored form.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WrappedKey {
    /// The master key that unwraps it.
    pub master: Fingerprint,
    sealed: Vec<u8>,
}

impl MasterKeys {
    /// Reads lines of 64 hexadecimal digits. Blank lines, and comments from `#` on, are ignored.
    ///
    /// # Errors
    /// A sentence fragment, which quotes nothing of `text`.
    pub fn parse(text: &str) -> std::result::Result<MasterKeys, String> {
        let lines = text.split('\n').flat_map(|line| line.trim_end().split('\r'));
        let lines = lines.map(|line| line.split('#').next().unwrap_or_default().trim());
        let mut keys = MasterKeys::default();
        for (number, line) in (1..).zip(lines).filter(|(_, line)| !line.is_empty()) {
            let key = from_hex(line).ok_or_else(|| format!("line {number} is not a key of 64 hexadecimal digits"))?;
            let digest = key.blinder(b"fingerprint").digest(&[]);
            keys.add(Fingerprint(*digest.first_chunk().expect("a digest has 16 bytes")), &key);
        }
        keys.configured = keys.keys.len();
        if keys.keys.is_empty() { Err("it has no key".to_owned()) } else { Ok(keys) }
    }

    /// Their fingerprints, in their order.
    pub fn fingerprints(&self) -> Vec<Fingerprint> {
        self.keys.iter().map(|(fingerprint, _)| *fingerprint).collect()
    }

    /// The fingerprints of those that were not adopted: a restarted node would have only these.
    pub fn configured(&self) -> Vec<Fingerprint> {
        self.keys[..self.configured].iter().map(|(fingerprint, _)| *fingerprint).collect()
    }

    /// Appends one of `others`. False if that lacks it, or this has it.
    pub fn adopt(&mut self, others: &MasterKeys, fingerprint: Fingerprint) -> bool {
        others.find(fingerprint).is_some_and(|key| self.add(fingerprint, key))
    }

    /// Wraps the key of a generation for the cell `place`; `None` if there is no master key.
    pub fn wrap(&self, key: &DataKey, generation: Generation, place: &[u8], runtime: &Runtime) -> Option<WrappedKey> {
        let (master, wrapping) = self.keys.first()?;
        Some(WrappedKey { master: *master, sealed: wrapping.seal_value(generation, place, &key.bytes, runtime) })
    }

    /// The data key; `None` if its master key is not among these.
    ///
    /// # Errors
    /// [`Error::Corrupt`] if its own master key does not open it.
    pub fn unwrap(&self, wrapped: &WrappedKey, place: &[u8]) -> Result<Option<DataKey>> {
        let Some(master) = self.find(wrapped.master) else { return Ok(None) };
        let malformed = || Error::corrupt("data key", "it is malformed");
        let bytes = Sealed::value(&wrapped.sealed).ok_or_else(malformed)?.open_value(master, place)?;
        Ok(Some(DataKey::new(bytes.try_into().map_err(|_| malformed())?)))
    }

    fn find(&self, fingerprint: Fingerprint) -> Option<&DataKey> {
        self.keys.iter().find(|(own, _)| *own == fingerprint).map(|(_, key)| key)
    }

    fn add(&mut self, fingerprint: Fingerprint, key: &DataKey) -> bool {
        let is_new = self.find(fingerprint).is_none();
        self.keys.extend(is_new.then(|| (fingerprint, key.clone())));
        is_new
    }
}

impl fmt::Display for Fingerprint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", u64::from_be_bytes(self.0))
    }
}

fn from_hex(line: &str) -> Option<DataKey> {
    let digits: Vec<u8> = line.chars().map(|digit| Some(digit.to_digit(16)? as u8)).collect::<Option<_>>()?;
    let digits: [u8; 2 * KEY_BYTES] = digits.try_into().ok()?;
    Some(DataKey::new(std::array::from_fn(|at| digits[2 * at] << 4 | digits[2 * at + 1])))
}
