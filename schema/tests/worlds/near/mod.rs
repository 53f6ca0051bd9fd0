//! Regions and orders by distance against the oracle, for an admin and for a user who reads only open spots.

mod hybrid;
mod places;
mod spots;
mod vectors;

use vivarium_storage::runtime::mutation_testing::assert_killed;

#[test]
#[ignore = "make mutants"]
fn planted_bugs_are_killed() {
    for (bug, test) in [
        ("circle-ends-at-the-antimeridian", "places::regions_hold_what_the_oracle_finds"),
        ("nearest-stops-at-the-cover", "places::the_nearest_are_those_of_the_oracle"),
    ] {
        assert_killed(bug, &format!("near::{test}"));
    }
}
