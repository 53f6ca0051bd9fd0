//! The share of seeds that kill a planted bug, measured with as few seeds as its verdict needs
//! (docs/decisions/simulation.md#mutants).

/// Each planted bug must die in this percentage of its seeds.
const PERCENT_MIN: u64 = 10;
/// A rate may fall to this part of the recorded one.
const FALL_MAX: u64 = 4;
/// With fewer kills, too many rare bugs would pass by luck.
const KILLS_MIN: u64 = 4;

/// The kills among the first seeds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct KillRate {
    pub kills: u64,
    pub seeds: u64,
}

impl KillRate {
    /// The percentage that a bug with this recorded rate must reach.
    pub fn required(recorded: Option<u64>) -> u64 {
        PERCENT_MIN.max(recorded.unwrap_or(0) / FALL_MAX)
    }

    /// Takes the outcomes of seeds until enough kills show the `required` percentage, or to their end.
    pub fn measure(required: u64, outcomes: impl Iterator<Item = bool>) -> KillRate {
        let mut rate = KillRate::default();
        for is_killed in outcomes {
            rate.kills += u64::from(is_killed);
            rate.seeds += 1;
            if rate.kills >= KILLS_MIN && rate.percent() >= required {
                break;
            }
        }
        rate
    }

    pub fn percent(self) -> u64 {
        self.kills * 100 / self.seeds.max(1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::mutants::SEEDS_MAX;
    use crate::rng::Rng;

    /// How many of 1,000 measurements fail for a bug that dies in so many of 1,000 seeds.
    fn failures(recorded: Option<u64>, per_thousand: u64) -> usize {
        let mut rng = Rng::stream(1, "kills");
        let required = KillRate::required(recorded);
        let mut measure = || KillRate::measure(required, (0..SEEDS_MAX).map(|_| rng.chance(per_thousand, 1000)));
        (0..1000).filter(|_| measure().percent() < required).count()
    }

    #[test]
    fn a_bug_that_always_dies_takes_four_seeds() {
        assert_eq!(KillRate::measure(25, std::iter::repeat(true)), KillRate { kills: 4, seeds: 4 });
    }

    #[test]
    fn a_rare_bug_fails_with_or_without_a_recorded_rate() {
        for recorded in [None, Some(10)] {
            assert!(failures(recorded, 25) > 950);
            assert!(failures(recorded, 50) > 750);
            assert!(failures(recorded, 200) < 10);
        }
    }

    #[test]
    fn a_rate_fails_far_below_the_recorded_one() {
        assert!(failures(Some(100), 120) > 750);
        assert!(failures(Some(100), 400) < 10);
    }
}
