//! An SDL text as its difference from an earlier one.
//!
//! Invariant: applied to the earlier text, it gives the later one. Only its size depends on their being SDL.

use serde::{Deserialize, Serialize};

/// A difference of fewer bytes is not searched for an unchanged definition.
const SPLIT_BYTES_MIN: usize = 512;
/// How often a difference is halved. Each time searches the texts once more.
const SPLITS_MAX: u32 = 6;
/// The bytes that one call of `memcmp` compares.
const CHUNK_BYTES: usize = 512;
const DEFINITION_END: &str = "\n}";

/// What turns one text into another.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct TextDelta {
    /// The bytes of the earlier text.
    length: usize,
    /// The start and the end of a range of those bytes, and what replaces it. Ascending.
    splices: Vec<(usize, usize, String)>,
}

impl TextDelta {
    /// The delta from `old` to `new`.
    pub fn between(old: &str, new: &str) -> TextDelta {
        let mut delta = TextDelta { length: old.len(), splices: Vec::new() };
        delta.add(0, (old, new), SPLITS_MAX);
        delta
    }

    /// The later text; `None` if this cannot be the earlier one.
    pub fn apply(&self, mut text: String) -> Option<String> {
        if text.len() != self.length {
            return None;
        }
        // Otherwise the text doubles its capacity.
        text.reserve_exact(self.splices.iter().map(|(.., new)| new.len()).sum());
        for (start, end, new) in self.splices.iter().rev() {
            text.get(*start..*end)?;
            text.replace_range(*start..*end, new);
        }
        Some(text)
    }

    /// `old` begins at `offset` of the earlier text.
    fn add(&mut self, offset: usize, (old, new): (&str, &str), splits: u32) {
        let start = old.floor_char_boundary(common_start(old.as_bytes(), new.as_bytes()));
        let (offset, old, new) = (offset + start, &old[start..], &new[start..]);
        let end = old.len() - old.ceil_char_boundary(old.len() - common_end(old.as_bytes(), new.as_bytes()));
        let (old, new) = (&old[..old.len() - end], &new[..new.len() - end]);
        let anchor = if splits > 0 && new.len() >= SPLIT_BYTES_MIN { anchor(old, new) } else { None };
        match anchor {
            Some((in_old, in_new)) => {
                self.add(offset, (&old[..in_old], &new[..in_new]), splits - 1);
                self.add(offset + in_old, (&old[in_old..], &new[in_new..]), splits - 1);
            }
            None if old.is_empty() && new.is_empty() => {}
            None => self.splices.push((offset, offset + old.len(), new.to_owned())),
        }
    }
}

/// Where each text has the first whole definition after the middle of `new`.
fn anchor(old: &str, new: &str) -> Option<(usize, usize)> {
    let middle = new.floor_char_boundary(new.len() / 2);
    let start = middle + new[middle..].find(DEFINITION_END)? + DEFINITION_END.len();
    let end = start + new[start..].find(DEFINITION_END)?;
    Some((old.find(&new[start..end])?, start))
}

fn common_start(one: &[u8], other: &[u8]) -> usize {
    let chunks = one.as_chunks::<CHUNK_BYTES>().0.iter().zip(other.as_chunks::<CHUNK_BYTES>().0);
    let whole = chunks.take_while(|(one, other)| one == other).count() * CHUNK_BYTES;
    whole + one[whole..].iter().zip(&other[whole..]).take_while(|(one, other)| one == other).count()
}

fn common_end(one: &[u8], other: &[u8]) -> usize {
    let chunks = one.rchunks_exact(CHUNK_BYTES).zip(other.rchunks_exact(CHUNK_BYTES));
    let whole = chunks.take_while(|(one, other)| one == other).count() * CHUNK_BYTES;
    let [one, other] = [one, other].map(|bytes| bytes[..bytes.len() - whole].iter().rev());
    whole + one.zip(other).take_while(|(one, other)| one == other).count()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn text(fields: impl Fn(usize) -> &'static str) -> String {
        Vec::from_iter((0..60).map(|at| format!("type T{at} {{\n  id: ID!\n{}}}\n\n", fields(at)))).concat()
    }

    #[test]
    fn a_delta_turns_each_text_into_each_other() {
        let texts = [
            String::new(),
            "é".to_owned(),
            "è".to_owned(),
            "©".to_owned(),
            "éé\n}é".to_owned(),
            "\n}".repeat(700),
            "aé\n}".repeat(300),
            text(|_| ""),
            text(|_| "  # é\n"),
            text(|at| if at % 7 == 0 { "  # è\n" } else { "" }),
        ];
        for old in &texts {
            for new in &texts {
                assert_eq!(TextDelta::between(old, new).apply(old.clone()).as_ref(), Some(new));
            }
        }
    }

    #[test]
    fn distant_edits_leave_out_what_lies_between_them() {
        let (old, new) = (text(|_| ""), text(|at| if at == 0 || at == 59 { "  a: Int\n" } else { "" }));
        let delta = serde_json::to_string(&TextDelta::between(&old, &new)).expect("it has a JSON form");
        assert_eq!(delta, r#"{"length":1430,"splices":[[20,20,"  a: Int\n"],[1426,1426,"\n  a: Int"]]}"#);
    }

    #[test]
    fn a_delta_refuses_another_text() {
        let delta = TextDelta::between("abc", "aXc");
        assert_eq!((delta.apply("ab".to_owned()), delta.apply("éc".to_owned())), (None, None));
    }
}
