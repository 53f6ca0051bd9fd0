//! The part of CBOR (RFC 8949) that authenticators write.
//!
//! Invariant: nothing is allocated for a length that the input only claims.

/// An attestation statement with certificates has three levels, and a compound one has five.
const DEPTH_MAX: usize = 8;
/// Of one array or map. Each key of a map is compared with the earlier ones.
const ENTRIES_MAX: u64 = 32;

/// A data item, which borrows its strings from the input.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Item<'a> {
    Integer(i128),
    Bytes(&'a [u8]),
    Text(&'a str),
    Array(Vec<Item<'a>>),
    Map(Vec<(Item<'a>, Item<'a>)>),
    Boolean(bool),
    Null,
}

impl<'a> Item<'a> {
    /// Takes one item from the start of `input`. It refuses tags, floats, indefinite lengths, numbers that are longer
    /// than they need to be, and a key that a map has twice.
    pub(super) fn read(input: &mut &'a [u8]) -> Option<Item<'a>> {
        Item::read_nested(input, DEPTH_MAX)
    }

    /// The value of a key, if this is a map that has it.
    pub(super) fn get(&self, key: &Item<'a>) -> Option<&Item<'a>> {
        let Item::Map(entries) = self else { return None };
        entries.iter().find(|(known, _)| known == key).map(|(_, value)| value)
    }

    fn read_nested(input: &mut &'a [u8], levels: usize) -> Option<Item<'a>> {
        let levels = levels.checked_sub(1)?;
        let (major_type, argument) = head(input)?;
        Some(match (major_type, argument) {
            (0, _) => Item::Integer(i128::from(argument)),
            (1, _) => Item::Integer(-1 - i128::from(argument)),
            (2, _) => Item::Bytes(take(input, argument)?),
            (3, _) => Item::Text(str::from_utf8(take(input, argument)?).ok()?),
            (4, 0..=ENTRIES_MAX) => {
                let mut items = Vec::new();
                for _ in 0..argument {
                    items.push(Item::read_nested(input, levels)?);
                }
                Item::Array(items)
            }
            (5, 0..=ENTRIES_MAX) => {
                let mut entries: Vec<(Item<'a>, Item<'a>)> = Vec::new();
                for _ in 0..argument {
                    let key = Item::read_nested(input, levels)?;
                    if entries.iter().any(|(known, _)| *known == key) {
                        return None;
                    }
                    entries.push((key, Item::read_nested(input, levels)?));
                }
                Item::Map(entries)
            }
            (7, 20) => Item::Boolean(false),
            (7, 21) => Item::Boolean(true),
            (7, 22) => Item::Null,
            _ => return None,
        })
    }
}

/// The major type of an item, and its value, length or count.
fn head(input: &mut &[u8]) -> Option<(u8, u64)> {
    let first = take(input, 1)?[0];
    let major_type = first >> 5;
    let (length, least) = match first & 0x1f {
        small @ 0..24 => return Some((major_type, u64::from(small))),
        24 => (1, 24),
        25 => (2, 1 << 8),
        26 => (4, 1 << 16),
        27 => (8, 1 << 32),
        _ => return None,
    };
    let argument = take(input, length)?.iter().fold(0_u64, |number, byte| (number << 8) | u64::from(*byte));
    (argument >= least).then_some((major_type, argument))
}

fn take<'a>(input: &mut &'a [u8], length: u64) -> Option<&'a [u8]> {
    let (taken, rest) = input.split_at_checked(usize::try_from(length).ok()?)?;
    *input = rest;
    Some(taken)
}
