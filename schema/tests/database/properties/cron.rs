//! A cron line runs when a watch that is read every minute says so, in any zone, and whichever zone data plans a run.

use crate::fixtures::rng::Rng;
use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::{Offset, TimeZone, TimeZoneDatabase};
use std::collections::BTreeSet;
use std::iter::successors;
use std::ops::Range;
use vivarium_schema::catalog::{Run, Schedule};
use vivarium_schema::sdl;
use vivarium_storage::runtime::mutation_testing::law_seeds;

const MICROS: i64 = 1_000_000;
const HOUR: i64 = 3_600;
const DAY: i64 = 24 * HOUR;
/// Their clocks change at midnight, by half an hour, by two hours, or by a day.
const ODD_ZONES: [&str; 7] = [
    "Europe/Berlin",
    "America/Santiago",
    "America/Havana",
    "Australia/Lord_Howe",
    "Antarctica/Troll",
    "Pacific/Chatham",
    "Pacific/Apia",
];
const MONTHS: [&str; 12] = ["jan", "Feb", "MAR", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec"];
const WEEKDAYS: [&str; 7] = ["sun", "Mon", "TUE", "wed", "thu", "fri", "sat"];

/// One field of a drawn line.
struct Field {
    text: String,
    values: BTreeSet<usize>,
}

/// Minute, hour, day of the month, month, and day of the week.
struct Line([Field; 5]);

impl Field {
    /// It is `*` in `star_percent` of the cases. Otherwise its first range begins at `likely` in half of them.
    fn draw(
        rng: &mut Rng,
        (low, high): (usize, usize),
        names: &[&str],
        (likely, star_percent): (usize, usize),
    ) -> Field {
        if rng.percent(star_percent) {
            let step = *rng.pick(&[1, 1, 1, 2, 5]);
            let text = if step == 1 { "*".to_owned() } else { format!("*/{step}") };
            return Field { text, values: (low..=high).step_by(step).collect() };
        }
        let (mut items, mut values) = (Vec::new(), BTreeSet::new());
        for nth in 0..rng.between(1, 3) {
            let first = if nth == 0 && rng.percent(50) { likely } else { rng.between(low, high) };
            let last = if rng.percent(50) { first } else { rng.between(first, high) };
            let step = rng.between(1, 3);
            let [from, to] = [first, last].map(|value| match names.get(value - low) {
                Some(name) if rng.percent(50) => (*name).to_owned(),
                _ => value.to_string(),
            });
            items.push(match (first == last, step) {
                (true, _) => from,
                (false, 1) => format!("{from}-{to}"),
                (false, _) => format!("{from}-{to}/{step}"),
            });
            values.extend((first..=last).step_by(step));
        }
        Field { text: items.join(","), values }
    }

    fn has(&self, value: i8) -> bool {
        self.values.contains(&(value as usize))
    }
}

impl Line {
    /// A line that is likely to name a time around `near`.
    fn draw(rng: &mut Rng, near: DateTime) -> Line {
        Line([
            Field::draw(rng, (0, 59), &[], (0, 20)),
            Field::draw(rng, (0, 23), &[], (near.hour() as usize, 30)),
            Field::draw(rng, (1, 31), &[], (near.day().min(28) as usize, 65)),
            Field::draw(rng, (1, 12), &MONTHS, (near.month() as usize, 80)),
            Field::draw(rng, (0, 7), &WEEKDAYS, (7, 65)),
        ])
    }

    fn text(&self) -> String {
        Vec::from_iter(self.0.iter().map(|field| field.text.as_str())).join(" ")
    }

    fn names(&self, local: i64) -> bool {
        let ([minute, hour, day, month, weekday], time) = (&self.0, civil(local));
        let by_date = day.has(time.day());
        let number = time.weekday().to_monday_one_offset();
        let by_weekday = weekday.has(number) || weekday.has(number % 7);
        let has_star = day.text.contains('*') || weekday.text.contains('*');
        let is_day = if has_star { by_date && by_weekday } else { by_date || by_weekday };
        is_day && month.has(time.month()) && hour.has(time.hour()) && minute.has(time.minute())
    }

    fn has_all_hours(&self) -> bool {
        self.0[1].values.len() == 24
    }

    /// Reads the watch every minute, from a day earlier on.
    fn runs(&self, zone: &TimeZone, times: Range<i64>) -> Vec<i64> {
        let (mut runs, mut latest) = (Vec::new(), local(zone, times.start - DAY));
        for time in (times.start - DAY..times.end).step_by(60) {
            let shown = local(zone, time);
            let mut reached = (latest + 60..=shown).step_by(60);
            let is_due = if self.has_all_hours() { self.names(shown) } else { reached.any(|it| self.names(it)) };
            runs.extend((is_due && times.contains(&time)).then_some(time));
            latest = latest.max(shown);
        }
        runs
    }
}

fn timestamp(seconds: i64) -> Timestamp {
    Timestamp::from_second(seconds).unwrap()
}

fn civil(local: i64) -> DateTime {
    Offset::UTC.to_datetime(timestamp(local))
}

fn local(zone: &TimeZone, time: i64) -> i64 {
    time + i64::from(zone.to_offset(timestamp(time)).seconds())
}

fn declare(arguments: &str) -> Result<Schedule, String> {
    let text = format!(r#"extend schema @schedule(run: "a", {arguments})"#);
    let declared = sdl::declare(&text, None).map_err(|errors| errors[0].message.clone());
    Ok(declared?.logic.schedules.remove(0))
}

/// `None` if it never runs.
fn schedule(line: &str, zone: &str) -> Option<Schedule> {
    let declared = declare(&format!(r#"cron: "{line}", timeZone: "{zone}""#));
    declared.map_err(|message| assert!(message.contains("never run"), "{line}: {message}")).ok()
}

/// The runs after a time, if these nodes take turns at planning them.
fn runs(nodes: &[Schedule], after: i64) -> impl Iterator<Item = Run> {
    let mut turns = nodes.iter().cycle();
    let first = turns.next().map(|node| node.first_run(after * MICROS));
    successors(first, move |run| Some(turns.next()?.run_after(*run, run.due_micros + 1_000)))
}

#[test]
fn a_line_runs_as_by_a_watch() {
    let zones = TimeZoneDatabase::bundled();
    let names = Vec::from_iter(zones.available().map(|name| name.as_str().to_owned()));
    for seed in law_seeds(120, 1) {
        let rng = &mut Rng::new(seed);
        let name = if rng.percent(50) { *rng.pick(&ODD_ZONES) } else { rng.pick(&names).as_str() };
        let zone = zones.get(name).unwrap();
        // From 1980 to 2060.
        let drawn = rng.between(3_653, 32_872) as i64 * DAY;
        let change = zone.following(timestamp(drawn)).next().map_or(drawn, |change| change.timestamp().as_second());
        let near = civil(local(&zone, change - 60) + rng.below(2) as i64 * 60);
        let line = Line::draw(rng, near);
        let start = change - rng.below(1_500) as i64 * 60 + HOUR;
        let (expected, text) = (line.runs(&zone, start..change + DAY), line.text());
        let schedule = Vec::from_iter(schedule(&text, name));
        let actual = runs(&schedule, start - 1).map(|run| run.due_micros / MICROS);
        let actual = Vec::from_iter(actual.take_while(|time| *time < change + DAY));
        assert_eq!(actual, expected, "seed {seed}: {text} in {name} from {}", timestamp(start));
    }
}

/// Another zone stands in for other data of the same one.
#[test]
fn other_zone_data_doubles_and_loses_no_time_of_day() {
    const ZONES: [&str; 4] = ["Europe/Berlin", "Africa/Lagos", "Europe/Athens", "Asia/Tehran"];
    let july = "2031-07-10T00:00Z".parse::<Timestamp>().unwrap().as_second();
    for seed in law_seeds(40, 1) {
        let rng = &mut Rng::new(seed);
        let line = Line::draw(rng, civil(july + DAY));
        let nodes = Vec::from_iter((0..3).filter_map(|_| schedule(&line.text(), ZONES[rng.below(ZONES.len())])));
        if line.has_all_hours() {
            continue;
        }
        let locals = runs(&nodes, july).map(|run| run.local_seconds.unwrap());
        let locals = Vec::from_iter(locals.take_while(|local| *local < july + 3 * DAY));
        let Some(first) = locals.first() else { continue };
        let expected = Vec::from_iter((*first..july + 3 * DAY).step_by(60).filter(|local| line.names(*local)));
        assert_eq!(locals, expected, "seed {seed}: {}", line.text());
    }
}

#[test]
fn some_lines_run_at_these_times() {
    let (berlin, spring, autumn) = (&["Europe/Berlin"][..], "2027-03-28T00:20Z", "2027-10-31T00:20Z");
    let cases: [(&str, &[&str], &str, &str); 9] = [
        ("30 2 * * *", berlin, spring, "2027-03-28T03:00:00+02:00 2027-03-29T02:30:00+02:00"),
        ("30 2 * * *", berlin, autumn, "2027-10-31T02:30:00+02:00 2027-11-01T02:30:00+01:00"),
        ("30 * * * *", berlin, spring, "2027-03-28T01:30:00+01:00 2027-03-28T03:30:00+02:00"),
        ("30 * * * *", berlin, autumn, "2027-10-31T02:30:00+02:00 2027-10-31T02:30:00+01:00"),
        // The second node has summer time, and the first has not.
        (
            "30 2 * * *",
            &["Africa/Lagos", "Europe/Berlin"],
            spring,
            "2027-03-28T02:30:00+01:00 2027-03-29T02:30:00+02:00",
        ),
        ("@monthly", &["utc"], spring, "2027-04-01T00:00:00Z 2027-05-01T00:00:00Z"),
        ("0 0 * * sat-sun", &["UTC"], spring, "2027-04-03T00:00:00Z 2027-04-04T00:00:00Z"),
        ("0 0 30 2 mon", &["UTC"], spring, "2028-02-07T00:00:00Z 2028-02-14T00:00:00Z"),
        ("0 0 29 2 */7", &["UTC"], "2061-01-01T00:00Z", "2088-02-29T00:00:00Z 2128-02-29T00:00:00Z"),
    ];
    for (line, zones, after, expected) in cases {
        let nodes = Vec::from_iter(zones.iter().filter_map(|zone| schedule(line, zone)));
        let runs = runs(&nodes, after.parse::<Timestamp>().unwrap().as_second());
        assert_eq!(Vec::from_iter(runs.take(2).map(|run| run.to_string())).join(" "), expected, "{line}");
    }
}

#[test]
fn a_wrong_schedule_is_refused_with_its_reason() {
    for (arguments, words) in [
        (r#"cron: "0 0 30,31 feb *""#, "It would never run, because none of its months has a day 30."),
        (r#"cron: "0 0 31 4,6 */2""#, "never run"),
        (r#"cron: "0 0 3 * * *""#, "It needs five fields"),
        (r#"cron: "@reboot""#, "Or write @hourly"),
        (r#"cron: "0 24 * * *""#, r#"The hour is a number from 0 to 23, not "24"."#),
        (r#"cron: "0 0 L * *""#, r#"from 1 to 31, not "L"."#),
        (r#"cron: "0 0 * * monday""#, r#"or a name like "mon""#),
        (r#"cron: "0, 0 * * *""#, r#"not """#),
        (r#"cron: "0 22-2 * * *""#, r#"write "22-23,0-2""#),
        (r#"cron: "5/15 * * * *""#, r#"write "5-59/15""#),
        (r#"cron: "*/0 * * * *""#, "from 1 to 60"),
        (r#"cron: "*/90 * * * *""#, r#"use "every""#),
        (r#"cron: "@daily", timeZone: "Europe/Berln""#, "Did you mean Europe/Berlin?"),
        (r#"cron: "@daily", timeZone: "Etc/Unknown""#, "There is no time zone"),
        (r#"cron: "@daily", offset: "PT1H""#, r#"It belongs to "every""#),
        (r#"cron: "@daily", every: "P1D""#, r#"either "every" or "cron""#),
        (r#"every: "P1D", timeZone: "Europe/Berlin""#, "counts in UTC"),
        ("", r#"either "every" or "cron""#),
    ] {
        let message = declare(arguments).unwrap_err();
        assert!(message.contains(words), "{arguments}: {message}");
    }
}

mod planted_bugs {
    crate::fixtures::planted_bugs::killed_by! {
        in "properties::cron::";
        cron_follows_the_wall_clock: "a_line_runs_as_by_a_watch",
        cron_trusts_other_zone_data: "other_zone_data_doubles_and_loses_no_time_of_day",
    }
}
