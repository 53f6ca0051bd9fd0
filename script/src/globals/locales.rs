//! The data of locales and time zones. Both are part of the binary, so that no answer depends on the machine.

use jiff::Timestamp;
use jiff::tz::{TimeZone, TimeZoneDatabase};
use std::collections::BTreeMap;
use std::sync::LazyLock;

/// The Gregorian calendar repeats after 400 years, and so do the rules of a zone.
const CYCLE_SECONDS: i64 = 146_097 * 86_400;
/// Some 8,000 years. A `Date` reaches further than a `Timestamp`.
const SECONDS_MAX: i64 = 20 * CYCLE_SECONDS;

/// The JSON of a key such as `de-CH/decimal`. The scripts in `script/locales/` describe the entries.
pub(super) fn entry(key: &str) -> Option<&'static str> {
    static ENTRIES: LazyLock<BTreeMap<&str, &str>> = LazyLock::new(|| {
        let files = [include_str!("locales.txt"), include_str!("collation/collators.txt")];
        files.into_iter().flat_map(|file| file.lines().skip(1)).filter_map(|line| line.split_once(' ')).collect()
    });
    ENTRIES.get(key).copied()
}

/// The name of a zone as the database spells it.
pub(super) fn zone_name(name: &str) -> Option<String> {
    zone(name)?.iana_name().map(str::to_owned)
}

/// The seconds that a zone is ahead of UTC, at a time in seconds since 1970.
pub(super) fn zone_offset(name: &str, seconds: f64) -> Option<i32> {
    let seconds = (seconds as i64).max(-SECONDS_MAX);
    let seconds = if seconds > SECONDS_MAX { SECONDS_MAX - CYCLE_SECONDS + seconds % CYCLE_SECONDS } else { seconds };
    Some(zone(name)?.to_offset(Timestamp::from_second(seconds).ok()?).seconds())
}

fn zone(name: &str) -> Option<TimeZone> {
    static ZONES: LazyLock<TimeZoneDatabase> = LazyLock::new(TimeZoneDatabase::bundled);
    ZONES.get(name).ok()
}
