//! The `attestationObject` of a new passkey, which holds its id and its key. Its attestation statement is not verified.

use super::cbor::Item;
use super::key;

/// The hash of the relying party's id comes before the flags.
const FLAGS_AT: usize = 32;
/// The counter and the authenticator's model come between the flags and the length of the id.
const ID_LENGTH_AT: usize = FLAGS_AT + 1 + 4 + 16;
const HAS_CREDENTIAL: u8 = 1 << 6;
const HAS_EXTENSIONS: u8 = 1 << 7;

/// What an authenticator says about a passkey that it has made.
pub(super) struct Attestation {
    pub authenticator_data: Vec<u8>,
    pub id: Vec<u8>,
    /// A SubjectPublicKeyInfo.
    pub key: Vec<u8>,
}

impl Attestation {
    /// `None` unless all of `object` is well-formed, and has a key for ES256 or RS256.
    pub(super) fn parse(mut object: &[u8]) -> Option<Attestation> {
        let members = Item::read(&mut object)?;
        let Item::Bytes(data) = *members.get(&Item::Text("authData"))? else { return None };
        let (before, rest) = data.split_first_chunk::<ID_LENGTH_AT>()?;
        let flags = before[FLAGS_AT];
        let (id_length, rest) = rest.split_first_chunk::<2>()?;
        let (id, mut rest) = rest.split_at_checked(usize::from(u16::from_be_bytes(*id_length)))?;
        let key = key::from_cose(&Item::read(&mut rest)?)?;
        if flags & HAS_EXTENSIONS != 0 && !matches!(Item::read(&mut rest)?, Item::Map(_)) {
            return None;
        }
        if flags & HAS_CREDENTIAL == 0 || !rest.is_empty() || !object.is_empty() {
            return None;
        }
        Some(Attestation { authenticator_data: data.to_vec(), id: id.to_vec(), key })
    }
}
