//! The pauses of a background task that fails.

use std::time::Duration;
use vivarium_schema::internals::backoff;

#[test]
fn the_backoff_grows_with_the_failure_and_is_never_below_the_interval() {
    let seconds = |interval, lasted| backoff(Duration::from_secs(interval), Duration::from_secs(lasted)).as_secs();
    assert_eq!([0, 10, 50, 3_600].map(|lasted| seconds(1, lasted)), [1, 1, 5, 10]);
    assert_eq!(seconds(60, 3_600), 60);
}
