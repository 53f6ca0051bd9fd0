//! What an operator sees and can do: the slow log, running operations, metrics and alerts.

mod alerts;
mod background;
mod memory;
mod prometheus;
mod running;
pub mod slow_log;

use vivarium_storage::runtime::mutation_testing::assert_killed;

#[test]
#[ignore = "make mutants"]
fn the_planted_bugs_are_detected() {
    let bug = "operations-of-all-databases";
    let test = "observe::running::an_admin_sees_and_cancels_only_its_own_database";
    assert_killed(bug, test);
}
