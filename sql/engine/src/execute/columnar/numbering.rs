//! Numbers the different combinations of values in the rows of a batch, so that each is looked up or computed once.
//!
//! Invariant: rows with one number have identical values, and numbers ascend with their first rows.

use crate::{ColumnValues, batch::Form};

/// Up to so many possible combinations for each row, a table has an entry for every one.
const TABLE_FACTOR: u128 = 8;
const UNSEEN: u32 = u32::MAX;
/// An odd number with well-mixed bits: 2^64 divided by the golden ratio.
const MULTIPLIER: u64 = 0x9e37_79b9_7f4a_7c15;

pub(super) struct Numbering {
    /// The number of each row.
    pub of_rows: Vec<u32>,
    /// The first row of each number.
    pub firsts: Vec<u32>,
}

impl Numbering {
    /// There is at least one row. A `seed` that writers cannot know keeps them from choosing values that collide.
    pub fn of<'c>(rows: usize, columns: impl IntoIterator<Item = &'c ColumnValues>, seed: u64) -> Self {
        let mut numbering = Self { of_rows: vec![0; rows], firsts: vec![0] };
        for column in columns {
            match &column.0 {
                Form::Constant(_) => {}
                Form::Coded(codes, _) => numbering.split(codes, seed),
                Form::Packed(packed) => {
                    numbering.split(&packed.numbers, seed);
                    numbering.split(&packed.nulls, seed);
                    numbering.split(&packed.scales, seed);
                }
            }
        }
        numbering
    }

    /// Gives different numbers to rows with different keys. Without keys, nothing changes.
    pub fn split<T: Copy + Ord + Into<i64>>(&mut self, keys: &[T], seed: u64) {
        let Some(first) = keys.first() else { return };
        let (least, greatest) = keys.iter().fold((*first, *first), |(low, high), key| (low.min(*key), high.max(*key)));
        let (least, greatest): (i64, i64) = (least.into(), greatest.into());
        let span = u128::from(greatest.abs_diff(least)) + 1;
        if span == 1 {
            return;
        }
        if span * self.firsts.len() as u128 > TABLE_FACTOR * keys.len() as u128 {
            return self.split_by_hash(keys, seed);
        }
        let mut table = vec![UNSEEN; span as usize * self.firsts.len()];
        self.firsts.clear();
        for ((row, number), key) in (0..).zip(&mut self.of_rows).zip(keys) {
            let entry = &mut table[*number as usize * span as usize + (Into::<i64>::into(*key) - least) as usize];
            if *entry == UNSEEN {
                *entry = self.firsts.len() as u32;
                self.firsts.push(row);
            }
            *number = *entry;
        }
    }

    fn split_by_hash<T: Copy + Into<i64>>(&mut self, keys: &[T], seed: u64) {
        let mut table = vec![UNSEEN; (4 * keys.len()).next_power_of_two()];
        let (mask, mut pairs) = (table.len() - 1, Vec::<(u32, i64)>::new());
        self.firsts.clear();
        for ((row, number), key) in (0..).zip(&mut self.of_rows).zip(keys) {
            let pair: (u32, i64) = (*number, (*key).into());
            let mut slot = mix(mix(pair.1.cast_unsigned() ^ seed) ^ u64::from(pair.0)) as usize & mask;
            while table[slot] != UNSEEN && pairs[table[slot] as usize] != pair {
                slot = (slot + 1) & mask;
            }
            if table[slot] == UNSEEN {
                table[slot] = pairs.len() as u32;
                pairs.push(pair);
                self.firsts.push(row);
            }
            *number = table[slot];
        }
    }
}

#[inline]
fn mix(number: u64) -> u64 {
    let product = u128::from(number) * u128::from(MULTIPLIER);
    product as u64 ^ (product >> 64) as u64
}
