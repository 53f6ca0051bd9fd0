//! Compares texts by the Unicode Collation Algorithm, as ICU does: first their letters, then their accents, then their case.

mod order;
mod reader;

use order::{Order, Weights};
use reader::Reader;
use std::cmp::Ordering;

/// The bits of the options, as collator.js sets them.
const BY_ACCENT: u8 = 1;
const BY_CASE: u8 = 2;
const BY_VARIANT: u8 = 4;
const NUMERIC: u8 = 8;
const CAPITALS_FIRST: u8 = 16;
const WITHOUT_PUNCTUATION: u8 = 32;
const CAPITALS_LAST: u8 = 64;

/// The bits of a tertiary weight that say whether its letter is small, mixed or a capital.
const CASE: u16 = 0xc000;
const MIXED_CASE: u16 = 0x4000;

/// An order with options.
pub(super) struct Collator {
    order: &'static Order,
    options: u8,
}

impl Collator {
    /// `None` if no order has this name.
    pub(super) fn new(order: &str, options: u8) -> Option<Collator> {
        Some(Collator { order: Order::named(order)?, options })
    }

    pub(super) fn compare(&self, one: &str, other: &str) -> Ordering {
        let order = self.order;
        if self.has(NUMERIC) {
            return self.compare_levels(|| [one, other].map(|text| Reader::new(order, text).with_numbers()));
        }
        if order.is_plain(one) && order.is_plain(other) {
            return self.compare_levels(|| [one, other].map(|text| order.plain_weights(text)));
        }
        self.compare_levels(|| [one, other].map(|text| Reader::new(order, text)))
    }

    fn compare_levels<W: Iterator<Item = Weights>>(&self, weights: impl Fn() -> [W; 2]) -> Ordering {
        let kept = || weights().map(|each| self.without_ignored(each));
        let by = |key: &dyn Fn(Weights) -> Option<u64>| {
            let [one, other] = kept();
            one.filter_map(key).cmp(other.filter_map(key))
        };
        let accent = |each: Weights| (each.secondary > 0).then_some(u64::from(each.secondary));
        let mut order = by(&|each| (each.primary > 0).then(|| self.order.place(each.primary)));
        if order.is_eq() && self.has(BY_ACCENT) {
            let accents = || kept().map(|each| each.filter_map(accent));
            order = if self.order.is_backwards { compare_backwards(accents) } else { by(&accent) };
        }
        if order.is_eq() && self.has(BY_CASE) {
            let flipped = if self.has(CAPITALS_FIRST) { CASE } else { 0 };
            order = by(&|each| (each.primary > 0).then_some(u64::from((each.tertiary & CASE) ^ flipped)));
        }
        if order.is_eq() && self.has(BY_VARIANT) {
            order = by(&|each| (each.tertiary > 0).then(|| self.variant(each).into()));
        }
        order
    }

    fn has(&self, option: u8) -> bool {
        self.options & option != 0
    }

    /// Marks go with the punctuation that they follow.
    fn without_ignored(&self, weights: impl Iterator<Item = Weights>) -> impl Iterator<Item = Weights> {
        let ignored = if self.has(WITHOUT_PUNCTUATION) { order::common().punctuation.clone() } else { 0..0 };
        let mut is_kept = true;
        weights.filter(move |each| {
            if each.primary > 0 {
                is_kept = !ignored.contains(&each.primary);
            }
            is_kept
        })
    }

    fn variant(&self, Weights { secondary, tertiary, .. }: Weights) -> u16 {
        if self.has(CAPITALS_FIRST) {
            // What is neither a letter nor an accent counts as a capital, and stays last.
            return if secondary > 0 { tertiary ^ CASE } else { tertiary | MIXED_CASE };
        }
        if self.has(CAPITALS_LAST) { tertiary } else { tertiary & !CASE }
    }
}

/// Compares from the end, as Canadian French does with accents.
fn compare_backwards<K: Iterator<Item = u64>>(keys: impl Fn() -> [K; 2]) -> Ordering {
    let [one_count, other_count] = keys().map(Iterator::count);
    let shared = one_count.min(other_count);
    let [one, other] = keys();
    let pairs = one.skip(one_count - shared).zip(other.skip(other_count - shared));
    pairs.fold(one_count.cmp(&other_count), |earlier, (one, other)| one.cmp(&other).then(earlier))
}
