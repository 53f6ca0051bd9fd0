//! Changed copies of segments. A patch edits codes and decodes no unchanged row; an unchanged column is shared.
//!
//! Invariant: a patched column keeps nothing of the values that its rows no longer have, not even as a bound.

use super::column::{Column, EncodedValues, Unit, Values};
use super::segment::{IdRange, Segment};
use super::{Document, view};
use crate::DocumentId;
use std::ops::Range;
use std::sync::Arc;

/// Makes a changed copy of a segment. It keeps only the columns' values of the documents that it is given.
pub struct SegmentPatch<'a> {
    original: &'a Segment,
    range: IdRange,
    /// The first row of the original that is neither kept nor replaced.
    row: usize,
    rows: Arrangement,
    new_ids: Vec<DocumentId>,
    /// For each column, the values of the new rows.
    new_values: Vec<EncodedValues>,
    /// Whether each new row has the place of an old one, and no other is gone.
    has_same_ids: bool,
}

/// The rows of a copy.
#[derive(Default)]
struct Arrangement {
    /// The runs of the original's rows between the changes.
    kept: Vec<Range<usize>>,
    /// The positions of the new rows. They ascend.
    new: Vec<usize>,
    count: usize,
}

impl Segment {
    /// Begins a copy in which some ids have another document or none.
    pub fn patch(&self) -> SegmentPatch<'_> {
        SegmentPatch {
            original: self,
            range: self.range(),
            row: 0,
            rows: Arrangement::default(),
            new_ids: Vec::new(),
            new_values: self.fields().map(|_| EncodedValues::default()).collect(),
            has_same_ids: true,
        }
    }
}

impl SegmentPatch<'_> {
    /// Gives an id another document or none. The ids must ascend.
    pub fn change(&mut self, id: DocumentId, document: Option<Document<'_>>) {
        if !self.range.covers(id) {
            return;
        }
        if self.new_values.iter().map(EncodedValues::size).sum::<usize>() >= Segment::BYTES_MAX {
            self.range.end = Some(id);
            return;
        }
        self.keep_until(self.original.rows_before(id));
        let existed = self.original.ids().get(self.row) == Some(&id);
        self.row += usize::from(existed);
        self.has_same_ids &= existed == document.is_some();
        let Some(table) = document.map(|document| document.table()) else { return };
        self.rows.new.push(self.rows.count);
        self.rows.count += 1;
        self.new_ids.push(id);
        for (field, values) in self.original.fields().zip(&mut self.new_values) {
            values.push(table.encoded(field).0);
        }
    }

    /// The copy. Long values may have shortened its range.
    pub fn finish(mut self) -> Segment {
        let original = self.original;
        self.keep_until(self.range.end.map_or(original.rows(), |end| original.rows_before(end)));
        let has_same_ids = self.has_same_ids && self.row == original.rows();
        let ids = if has_same_ids {
            original.ids.clone()
        } else {
            let mut ids = self.rows.kept_of(original.ids(), DocumentId::MIN);
            self.rows.fill(&mut ids, self.new_ids.iter().copied());
            Some(ids.into())
        };
        let columns = original.columns.iter().zip(&self.new_values).map(|((field, column), new)| {
            let is_same = has_same_ids && column.has_values(&self.rows.new, new);
            (*field, if is_same { column.clone() } else { Arc::new(column.patched(&self.rows, new)) })
        });
        Segment { range: self.range, rows: self.rows.count, ids, columns: columns.collect() }
    }

    fn keep_until(&mut self, end: usize) {
        self.rows.kept.push(self.row..end);
        self.rows.count += end - self.row;
        self.row = end;
    }
}

impl Arrangement {
    /// The kept items of `old` in their new places, with `gap` for each new row.
    fn kept_of<T: Copy>(&self, old: &[T], gap: T) -> Vec<T> {
        let (mut items, mut new) = (Vec::with_capacity(self.count), self.new.iter().peekable());
        for kept in &self.kept {
            items.extend_from_slice(&old[kept.clone()]);
            items.extend(new.next_if(|position| **position == items.len()).map(|_| gap));
        }
        debug_assert_eq!(items.len(), self.count, "each new row follows a run of kept ones");
        items
    }

    /// Writes the items of the new rows into the gaps.
    fn fill<T>(&self, items: &mut [T], new: impl Iterator<Item = T>) {
        self.new.iter().zip(new).for_each(|(position, item)| items[*position] = item);
    }
}

impl Column {
    fn has_values(&self, rows: &[usize], values: &EncodedValues) -> bool {
        let mut own = EncodedValues::default();
        rows.iter().for_each(|row| self.copy(self.codes[*row], &mut own));
        own == *values
    }

    fn patched(&self, rows: &Arrangement, new: &EncodedValues) -> Column {
        // The new rows are null at first.
        let mut codes = rows.kept_of(&self.codes, 0);
        let patched = match &self.values {
            Values::Span { unit, first, .. } => {
                integers(new, *unit).and_then(|new| patch_span(&mut codes, *unit, *first, &new))
            }
            Values::Sorted(unit, old) => integers(new, *unit).map(|new| patch_sorted(&mut codes, *unit, old, &new)),
            Values::Encoded(old) => Some(patch_encoded(&mut codes, old, new)),
        };
        let Some((values, new_codes)) = patched else { return self.encoded_again(&codes, rows, new) };
        rows.fill(&mut codes, new_codes.into_iter());
        Column { codes, values }
    }

    /// For new values of another type, or too far from the old ones.
    fn encoded_again(&self, codes: &[u32], rows: &Arrangement, new: &EncodedValues) -> Column {
        let (mut all, mut new) = (EncodedValues::default(), rows.new.iter().zip(new.iter()).peekable());
        for (row, code) in codes.iter().enumerate() {
            match new.next_if(|(position, _)| **position == row) {
                Some((_, bytes)) => all.push(bytes),
                None => self.copy(*code, &mut all),
            }
        }
        Column::of(&all)
    }
}

/// The values of a patched column, and the codes of its new rows.
type Patched = (Values, Vec<u32>);

/// `None` unless all values are null or have this unit.
fn integers(values: &EncodedValues, unit: Unit) -> Option<Vec<Option<i64>>> {
    let integer = |bytes: &[u8]| match bytes {
        [] => Some(None),
        _ => Unit::of(view::value(bytes)).filter(|(own, _)| *own == unit).map(|(_, integer)| Some(integer)),
    };
    values.iter().map(integer).collect()
}

/// Moves the codes to the new least value. `None`, with the codes as they were, if the values are no span.
fn patch_span(codes: &mut [u32], unit: Unit, old_first: i64, new: &[Option<i64>]) -> Option<Patched> {
    // Null wraps to the greatest number.
    let least = codes.iter().fold(u32::MAX, |least, code| least.min(code.wrapping_sub(1)));
    let greatest = codes.iter().fold(0, |greatest, code| greatest.max(*code));
    let kept = greatest.checked_sub(1).map(|greatest| [least, greatest].map(|nth| old_first + i64::from(nth)));
    let bounds = kept.into_iter().flatten().chain(new.iter().flatten().copied());
    let (first, last) = (bounds.clone().min()?, bounds.max()?);
    let count = i32::try_from(last.abs_diff(first)).ok()?.cast_unsigned() + 1;
    if first != old_first {
        let shift = old_first.wrapping_sub(first) as u32;
        codes.iter_mut().for_each(|code| *code = if *code == 0 { 0 } else { code.wrapping_add(shift) });
    }
    let new_codes = new.iter().map(|integer| integer.map_or(0, |integer| (integer - first) as u32 + 1));
    Some((Values::Span { unit, first, count }, new_codes.collect()))
}

fn patch_sorted(codes: &mut [u32], unit: Unit, old: &[i64], new: &[Option<i64>]) -> Patched {
    let mut added = Vec::from_iter(new.iter().flatten().copied());
    added.sort_unstable();
    added.dedup();
    let (mut sorted, mut recoded) = (Vec::with_capacity(old.len() + added.len()), vec![0; old.len() + 1]);
    let mut added = added.into_iter().peekable();
    for code in used_codes(codes, old.len()) {
        let integer = old[code - 1];
        while let Some(other) = added.next_if(|other| *other <= integer) {
            sorted.extend((other < integer).then_some(other));
        }
        sorted.push(integer);
        recoded[code] = sorted.len() as u32;
    }
    sorted.extend(added);
    sorted.shrink_to_fit();
    codes.iter_mut().for_each(|code| *code = recoded[*code as usize]);
    let code = |integer| sorted.partition_point(|other| *other <= integer) as u32;
    let new_codes = new.iter().map(|integer| integer.map_or(0, code)).collect();
    // Readers take the unit of a column from its first value.
    let values =
        if sorted.is_empty() { Values::Encoded(EncodedValues::default()) } else { Values::Sorted(unit, sorted) };
    (values, new_codes)
}

/// Encodes each distinct value once, and not each row.
fn patch_encoded(codes: &mut [u32], old: &EncodedValues, new: &EncodedValues) -> Patched {
    let (used, mut distinct) = (used_codes(codes, old.ends.len()), EncodedValues::default());
    used.iter().map(|code| old.get(code - 1)).chain(new.iter()).for_each(|bytes| distinct.push(bytes));
    let (column, mut recoded) = (Column::of(&distinct), vec![0; old.ends.len() + 1]);
    used.iter().zip(&column.codes).for_each(|(old, new)| recoded[*old] = *new);
    codes.iter_mut().for_each(|code| *code = recoded[*code as usize]);
    (column.values, column.codes[used.len()..].to_vec())
}

/// The codes from 1 to `last` that a row has, ascending.
fn used_codes(codes: &[u32], last: usize) -> Vec<usize> {
    let mut is_used = vec![false; last + 1];
    codes.iter().for_each(|code| is_used[*code as usize] = true);
    (1..=last).filter(|code| is_used[*code]).collect()
}
