//! Counts what a run exercised, so that it cannot pass by testing nothing.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

#[derive(Debug, Default)]
pub(super) struct Coverage(BTreeMap<&'static str, usize>);

impl Coverage {
    pub(super) fn add(&mut self, event: &'static str, count: impl Into<usize>) {
        *self.0.entry(event).or_default() += count.into();
    }

    /// Prints the counts, and returns whether the run is the default one or long enough for typical proportions.
    pub(super) fn report(&self, default_rounds: u64) -> bool {
        println!("{self:#?}");
        let seeds = crate::seeds(default_rounds);
        seeds == (1..1 + default_rounds) || seeds.count() >= 5
    }

    /// Asserts how often `part` happened for each hundred of `whole`.
    #[track_caller]
    pub(super) fn assert_percent(&self, part: &str, whole: &str, expected: RangeInclusive<usize>) {
        let percent = (self.0.get(part).unwrap_or(&0) * 100).div_ceil(self.0[whole]);
        assert!(expected.contains(&percent), "{part}: {percent} % of {whole}, expected {expected:?}\n{self:#?}");
    }
}
