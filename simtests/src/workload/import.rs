//! Files that are imported a batch at a time, by several clients and again, while others write and delete the same records.
//!
//! Each town has two files, and nothing of one town leads to another: stations have a unique name, rides have no key at all.

use super::Reply;
use super::action::word;
use crate::defaults::is_default;
use crate::rng::Rng;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::borrow::Cow;

/// The schema of towns.
pub const SCHEMA: &str = include_str!("towns.graphql");
/// Towns that are worked on at the same time: few, so that clients meet.
const TOWNS: u64 = 2;
/// Steps of each client after which other towns are worked on.
const TOWN_STEPS: u64 = 6;
/// Zones and fares: few, so that rows are equal and records differ from their rows now and then.
const VALUES: u64 = 3;
/// Above all towns that steps work on.
const PROBE_TOWN: u64 = 1_000_000;
/// Above the numbers of all rows: rides that no file has.
const OWN_RIDES: u64 = 1_000_000;
/// More than the steps of a client.
const STEPS_MAX: u64 = 1000;
/// A station that no file has.
const NOWHERE: u64 = 99;

/// The two collections.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Sort {
    /// Stations, known by their names.
    Station,
    /// Rides, known by their source.
    Ride,
}

/// A row of a file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Row {
    /// The number of the station, or of the ride in its file.
    pub number: u64,
    /// The zone or the fare. Without one the row says something that is no number.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub value: Option<i64>,
    /// The station that it refers to: the next one, or the first of the ride.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub to: Option<u64>,
    /// An earlier answer said that its record is there without that.
    #[serde(default, skip_serializing_if = "is_default")]
    pub begun: bool,
}

/// How far an import is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
#[allow(missing_docs, reason = "the product says what each does")]
pub enum Stage {
    #[default]
    Whole,
    Partial,
    Last,
}

/// What becomes of a record that differs from its row.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
#[allow(missing_docs, reason = "the product says what each does")]
pub enum OnConflict {
    #[default]
    Refuse,
    Ignore,
    Update,
}

/// Rows that are written together.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Batch {
    /// What they become.
    pub sort: Sort,
    /// How far the import is.
    #[serde(default, skip_serializing_if = "is_default")]
    pub stage: Stage,
    /// What becomes of records that differ.
    #[serde(default, skip_serializing_if = "is_default")]
    pub on_conflict: OnConflict,
    /// Under which key the rows are sent that have to wait.
    pub then: String,
    /// The rows.
    pub rows: Vec<Row>,
}

/// One thing that a client does.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[allow(missing_docs, reason = "the documents below say what each does")]
pub enum ImportAction {
    Import(Batch),
    OpenStation {
        number: u64,
        zone: i64,
    },
    CloseStation {
        number: u64,
    },
    MoveStation {
        number: u64,
        zone: i64,
    },
    /// Its number is known to clients only.
    AddRide {
        number: u64,
        fare: i64,
    },
    DeleteRides {
        fare: i64,
    },
    Read,
}

/// An action and its town.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Task {
    /// Which town.
    pub town: u64,
    /// What is done.
    pub deed: ImportAction,
}

impl Task {
    /// A write that no step makes.
    pub(super) fn probe(number: u64) -> Task {
        Task { town: PROBE_TOWN + number, deed: ImportAction::OpenStation { number, zone: 0 } }
    }

    /// A read that no step makes.
    pub(super) fn look() -> Task {
        Task { town: PROBE_TOWN, deed: ImportAction::Read }
    }

    /// True when it writes.
    pub fn writes(&self) -> bool {
        self.deed != ImportAction::Read
    }

    /// What it does, without values.
    pub fn kind(&self) -> String {
        match &self.deed {
            ImportAction::Import(batch) => format!("Import {:?} {:?} {:?}", batch.sort, batch.stage, batch.on_conflict),
            deed => word(deed),
        }
    }

    /// The body that `/admin/import` takes for it, if it is an import.
    pub fn body(&self) -> Option<Value> {
        let ImportAction::Import(batch) = &self.deed else { return None };
        let rows: Vec<Value> = batch.rows.iter().map(|row| self.row(batch.sort, row)).collect();
        let (stage, on_conflict) = (batch.stage, batch.on_conflict);
        Some(json!({ "collection": word(&batch.sort), "stage": stage, "onConflict": on_conflict, "rows": rows }))
    }

    fn row(&self, sort: Sort, row: &Row) -> Value {
        let value = row.value.map_or_else(|| json!("far"), |value| json!(value));
        let mut record = json!({ "town": self.town });
        let (value_name, to_name) = match sort {
            Sort::Station => ("zone", "next"),
            Sort::Ride => ("fare", "start"),
        };
        record[value_name] = value;
        if let Some(to) = row.to {
            record[to_name] = json!({ "name": self.station(to) });
        }
        match sort {
            Sort::Station => {
                record["name"] = json!(self.station(row.number));
                json!({ "begun": row.begun, "record": record })
            }
            Sort::Ride => {
                let source = format!("town {} line {}", self.town, row.number);
                json!({ "source": source, "begun": row.begun, "record": record })
            }
        }
    }

    fn station(&self, number: u64) -> String {
        format!("{}/{number}", self.town)
    }

    /// The GraphQL document, or where an import goes.
    pub fn document(&self) -> Cow<'static, str> {
        Cow::Borrowed(match &self.deed {
            ImportAction::Import(_) => "POST /admin/import",
            ImportAction::OpenStation { .. } => {
                "mutation($data: StationCreate!) { createStation(data: $data) { station { name } commit { version } } }"
            }
            ImportAction::CloseStation { .. } => {
                "mutation($name: String!) { deleteStation(by: { name: $name }) { station { name } commit { version } } }"
            }
            ImportAction::MoveStation { .. } => {
                "mutation($name: String!, $zone: Int!) { updateStation(by: { name: $name }, data: { zone: $zone }) \
                 { station { name } commit { version } } }"
            }
            ImportAction::AddRide { .. } => {
                "mutation($data: RideCreate!) { createRide(data: $data) { ride { fare } commit { version } } }"
            }
            ImportAction::DeleteRides { .. } => {
                "mutation($town: Int!, $fare: Int!) { deleteRides(where: { town: { eq: $town }, fare: { eq: $fare } }) \
                 { affectedCount commit { version } } }"
            }
            ImportAction::Read => {
                "query($town: Int!) { \
                 stations(where: { town: { eq: $town } }, first: 100) { totalCount nodes { name zone next { name } previous { name } } } \
                 rides(where: { town: { eq: $town } }, first: 200) { totalCount nodes { fare start { name } } } }"
            }
        })
    }

    /// The variables of the document, or what is imported.
    pub fn variables(&self) -> Value {
        let town = self.town;
        match &self.deed {
            ImportAction::Import(_) => self.body().unwrap_or_default(),
            ImportAction::OpenStation { number, zone } => {
                json!({ "data": { "name": self.station(*number), "town": town, "zone": zone } })
            }
            ImportAction::CloseStation { number } => json!({ "name": self.station(*number) }),
            ImportAction::MoveStation { number, zone } => json!({ "name": self.station(*number), "zone": zone }),
            ImportAction::AddRide { fare, .. } => json!({ "data": { "town": town, "fare": fare } }),
            ImportAction::DeleteRides { fare } => json!({ "town": town, "fare": fare }),
            ImportAction::Read => json!({ "town": town }),
        }
    }

    /// What is left to be sent when an import was answered so: the rows that wait, until nothing more comes of it.
    pub fn next(&self, reply: &Reply) -> Option<(String, Task)> {
        let ImportAction::Import(batch) = &self.deed else { return None };
        let left = |refusal: &Value| {
            let row = batch.rows.get(usize::try_from(refusal["row"].as_u64()?).ok()?)?;
            Some(Row { begun: row.begun || refusal["begun"] == true, ..row.clone() })
        };
        let rows: Vec<Row> = reply.data["waiting"].as_array()?.iter().filter_map(left).collect();
        if rows.is_empty() {
            return None;
        }
        let stage = if batch.stage == Stage::Whole || rows != batch.rows { Stage::Partial } else { Stage::Last };
        let next = Batch { stage, rows, then: format!("{}+", batch.then), ..batch.clone() };
        Some((batch.then.clone(), Task { town: self.town, deed: ImportAction::Import(next) }))
    }
}

/// One step.
pub(super) fn draw(client: u64, number: u64, rng: &mut Rng) -> Task {
    let town = number / TOWN_STEPS * TOWNS + rng.below(TOWNS);
    let stations = file(town, Sort::Station);
    let station = rng.pick(&stations).number;
    let value = rng.below(VALUES) as i64;
    let deed = match rng.below(20) {
        0..=10 => {
            let sort = *rng.pick(&[Sort::Station, Sort::Station, Sort::Ride]);
            let mut rows = if sort == Sort::Station { stations } else { file(town, sort) };
            // A file is sent in two batches now and then, and its end may come first.
            if rng.chance(1, 2) {
                let rest = rows.split_off(rows.len() / 2);
                rows = if rng.chance(1, 2) { rest } else { rows };
            }
            let often = [OnConflict::Refuse, OnConflict::Refuse, OnConflict::Refuse, OnConflict::Update];
            let on_conflict = if rng.chance(1, 10) { OnConflict::Ignore } else { *rng.pick(&often) };
            let then = format!("c{client}-{number}-then");
            ImportAction::Import(Batch { sort, stage: Stage::Whole, on_conflict, then, rows })
        }
        11 => ImportAction::OpenStation { number: station, zone: value },
        12 => ImportAction::CloseStation { number: station },
        13 => ImportAction::MoveStation { number: station, zone: value },
        14 => ImportAction::AddRide { number: OWN_RIDES + client * STEPS_MAX + number, fare: value },
        15 => ImportAction::DeleteRides { fare: value },
        _ => ImportAction::Read,
    };
    Task { town, deed }
}

/// A file of a town, the same for each client. Its rows refer to stations before them, behind them and nowhere, and some repeat.
fn file(town: u64, sort: Sort) -> Vec<Row> {
    let mut rng = Rng::stream(town, &word(&sort));
    let stations = Rng::stream(town, "stations").between(2, 5);
    let count = if sort == Sort::Station { stations } else { rng.between(2, 6) };
    let mut rows: Vec<Row> = Vec::new();
    for number in 0..count {
        let value = (!rng.chance(1, 10)).then(|| rng.below(VALUES) as i64);
        let to = match rng.below(8) {
            0..=2 => None,
            3 if rng.chance(1, 2) => Some(NOWHERE),
            _ => Some(rng.below(stations)),
        };
        rows.push(Row { number, value, to: to.filter(|_| value.is_some()), begun: false });
    }
    if rng.chance(1, 3) {
        let again = rng.pick(&rows).clone();
        // A ride that is as another one is a ride of its own.
        let number = if sort == Sort::Ride { count } else { again.number };
        rows.push(Row { number, ..again });
    }
    rows
}
