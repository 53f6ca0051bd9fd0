//! `@schedule`: an interval, or a cron line in a time zone.

use super::directive::DirectiveUse;
use super::lifetime;
use super::report::Report;
use crate::catalog::{Cron, Times, time_zone};
use crate::suggest::did_you_mean;
use crate::{Input, scalar};
use jiff::tz::TimeZoneDatabase;
use vivarium_storage::Value;

const RULE: &str = "schedule";
/// Each run is a commit.
const EVERY_MICROS_MIN: i64 = 1_000_000;

/// An argument, and why it cannot be used.
type Refusal = (&'static str, String);

/// The times of one `@schedule`.
pub(super) fn times(each: DirectiveUse<'_>, report: &mut Report<'_>) -> Option<Times> {
    let times = match (each.text("cron"), each.text("every")) {
        (Some(line), None) => cron(each, line),
        (None, Some(_)) => every(each, lifetime::duration(each, RULE, "every", report)?),
        _ => {
            let message =
                "@schedule needs either \"every\" or \"cron\": write every: \"PT1H\", or cron: \"0 3 * * *\".";
            report.add(each.place(""), RULE, message);
            return None;
        }
    };
    let refuse = |(argument, reason): Refusal| {
        report.add(each.place(argument), RULE, format!("\"{argument}\" of @schedule cannot be used. {reason}"));
    };
    times.map_err(refuse).ok()
}

fn every(each: DirectiveUse<'_>, every_micros: i64) -> Result<Times, Refusal> {
    if each.text("timeZone").is_some() {
        return Err(("timeZone", "\"every\" counts in UTC. For a local time write cron: \"0 3 * * *\".".to_owned()));
    }
    let offset =
        each.text("offset").map(|text| scalar::coerce(scalar::Scalar::Duration, None, &Input::String(text.into())));
    match offset.unwrap_or(Ok(Value::Duration(0))) {
        _ if every_micros < EVERY_MICROS_MIN => Err(("every", "It must be at least \"PT1S\".".to_owned())),
        Ok(Value::Duration(offset_micros)) if (0..every_micros).contains(&offset_micros) => {
            Ok(Times::Every { every_micros, offset_micros })
        }
        Ok(_) => Err(("offset", "It must not be negative, and must be less than \"every\".".to_owned())),
        Err(reason) => Err(("offset", reason)),
    }
}

fn cron(each: DirectiveUse<'_>, line: &str) -> Result<Times, Refusal> {
    if each.text("offset").is_some() {
        return Err(("offset", "It belongs to \"every\": a cron line has the minute and the hour itself.".to_owned()));
    }
    let cron = Vec::from_iter(line.split_whitespace()).join(" ");
    Cron::parse(&cron).map_err(|reason| ("cron", reason))?;
    let name = each.text("timeZone").unwrap_or("UTC");
    let zone = time_zone(name).ok_or_else(|| ("timeZone", unknown_zone(name)))?;
    Ok(Times::Cron { cron, time_zone: zone.iana_name().unwrap_or(name).to_owned() })
}

fn unknown_zone(name: &str) -> String {
    let zones = TimeZoneDatabase::bundled();
    let known = Vec::from_iter(zones.available().map(|known| known.as_str().to_owned()));
    let meant = did_you_mean(name, known.iter().map(String::as_str));
    format!("There is no time zone {name:?}: write a name like \"America/New_York\" or \"UTC\".{meant}")
}
