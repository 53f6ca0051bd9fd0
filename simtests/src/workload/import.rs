//! Concurrent and repeated batch imports, while other clients write and delete the same records.
//!
//! Each tenant has two files, and no reference crosses tenants. Stations have a unique name; rides have no key.

use super::Reply;
use super::action::word;
use crate::defaults::is_default;
use crate::rng::Rng;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::borrow::Cow;

/// The workload's schema.
pub const SCHEMA: &str = include_str!("import.graphql");
/// Tenants in use at the same time: few, for contention.
const TENANTS: u64 = 2;
/// Steps of each client after which the tenants change.
const TENANT_STEPS: u64 = 6;
/// Zones and fares: few, so that rows are equal and records differ from their rows now and then.
const VALUES: u64 = 3;
/// Above all tenants that steps work on.
const PROBE_TENANT: u64 = 1_000_000;
/// Above the numbers of all rows: rides that no file has.
const OWN_RIDES: u64 = 1_000_000;
/// More than the steps of a client.
const STEPS_MAX: u64 = 1000;
/// A station that no file has.
const MISSING_STATION: u64 = 99;

/// The two collections.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Collection {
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
    /// The zone or the fare. `None` puts a non-numeric value in the row.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub value: Option<i64>,
    /// The station that it refers to: the next one, or the first of the ride.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub to: Option<u64>,
    /// An earlier response said that its record exists without that reference.
    #[serde(default, skip_serializing_if = "is_default")]
    pub begun: bool,
}

/// The stage of an import.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
#[allow(missing_docs, reason = "the product says what each does")]
pub enum Stage {
    #[default]
    Whole,
    Partial,
    Last,
}

/// What to do with a record that differs from its row.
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
    /// The target collection.
    #[serde(rename = "sort")]
    pub collection: Collection,
    /// The stage of the import.
    #[serde(default, skip_serializing_if = "is_default")]
    pub stage: Stage,
    /// What to do with records that differ.
    #[serde(default, skip_serializing_if = "is_default")]
    pub on_conflict: OnConflict,
    /// The key under which deferred rows are resent.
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

/// An action and its tenant.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Task {
    /// Which tenant.
    #[serde(rename = "town")]
    pub tenant: u64,
    /// What is done.
    #[serde(rename = "deed")]
    pub action: ImportAction,
}

impl Task {
    /// A write that no step makes.
    pub(super) fn probe(number: u64) -> Task {
        Task { tenant: PROBE_TENANT + number, action: ImportAction::OpenStation { number, zone: 0 } }
    }

    /// A read that no step makes.
    pub(super) fn read_probe() -> Task {
        Task { tenant: PROBE_TENANT, action: ImportAction::Read }
    }

    /// True when it writes.
    pub fn writes(&self) -> bool {
        self.action != ImportAction::Read
    }

    /// What it does, without values.
    pub fn kind(&self) -> String {
        match &self.action {
            ImportAction::Import(batch) => {
                format!("Import {:?} {:?} {:?}", batch.collection, batch.stage, batch.on_conflict)
            }
            action => word(action),
        }
    }

    /// The body that `/admin/import` takes for it, if it is an import.
    pub fn body(&self) -> Option<Value> {
        let ImportAction::Import(batch) = &self.action else { return None };
        let rows: Vec<Value> = batch.rows.iter().map(|row| self.row(batch.collection, row)).collect();
        let (stage, on_conflict) = (batch.stage, batch.on_conflict);
        Some(json!({ "collection": word(&batch.collection), "stage": stage, "onConflict": on_conflict, "rows": rows }))
    }

    fn row(&self, collection: Collection, row: &Row) -> Value {
        let value = row.value.map_or_else(|| json!("far"), |value| json!(value));
        let mut record = json!({ "tenant": self.tenant });
        let (value_name, to_name) = match collection {
            Collection::Station => ("zone", "next"),
            Collection::Ride => ("fare", "start"),
        };
        record[value_name] = value;
        if let Some(to) = row.to {
            record[to_name] = json!({ "name": self.station(to) });
        }
        match collection {
            Collection::Station => {
                record["name"] = json!(self.station(row.number));
                json!({ "begun": row.begun, "record": record })
            }
            Collection::Ride => {
                let source = format!("tenant {} line {}", self.tenant, row.number);
                json!({ "source": source, "begun": row.begun, "record": record })
            }
        }
    }

    fn station(&self, number: u64) -> String {
        format!("{}/{number}", self.tenant)
    }

    /// The GraphQL document, or where an import goes.
    pub fn document(&self) -> Cow<'static, str> {
        Cow::Borrowed(match &self.action {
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
                "mutation($tenant: Int!, $fare: Int!) { deleteRides(where: { tenant: { eq: $tenant }, fare: { eq: $fare } }) \
                 { affectedCount commit { version } } }"
            }
            ImportAction::Read => {
                "query($tenant: Int!) { \
                 stations(where: { tenant: { eq: $tenant } }, first: 100) { totalCount nodes { name zone next { name } previous { name } } } \
                 rides(where: { tenant: { eq: $tenant } }, first: 200) { totalCount nodes { fare start { name } } } }"
            }
        })
    }

    /// The variables of the document, or what is imported.
    pub fn variables(&self) -> Value {
        let tenant = self.tenant;
        match &self.action {
            ImportAction::Import(_) => self.body().unwrap_or_default(),
            ImportAction::OpenStation { number, zone } => {
                json!({ "data": { "name": self.station(*number), "tenant": tenant, "zone": zone } })
            }
            ImportAction::CloseStation { number } => json!({ "name": self.station(*number) }),
            ImportAction::MoveStation { number, zone } => json!({ "name": self.station(*number), "zone": zone }),
            ImportAction::AddRide { fare, .. } => json!({ "data": { "tenant": tenant, "fare": fare } }),
            ImportAction::DeleteRides { fare } => json!({ "tenant": tenant, "fare": fare }),
            ImportAction::Read => json!({ "tenant": tenant }),
        }
    }

    /// The follow-up to an import's response: the deferred rows, until they make no more progress.
    pub fn next(&self, reply: &Reply) -> Option<(String, Task)> {
        let ImportAction::Import(batch) = &self.action else { return None };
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
        Some((batch.then.clone(), Task { tenant: self.tenant, action: ImportAction::Import(next) }))
    }
}

/// One step.
pub(super) fn draw(client: u64, number: u64, rng: &mut Rng) -> Task {
    let tenant = number / TENANT_STEPS * TENANTS + rng.below(TENANTS);
    let stations = file(tenant, Collection::Station);
    let station = rng.pick(&stations).number;
    let value = rng.below(VALUES) as i64;
    let action = match rng.below(20) {
        0..=10 => {
            let collection = *rng.pick(&[Collection::Station, Collection::Station, Collection::Ride]);
            let mut rows = if collection == Collection::Station { stations } else { file(tenant, collection) };
            // A file is sent in two batches now and then, and its end may come first.
            if rng.chance(1, 2) {
                let rest = rows.split_off(rows.len() / 2);
                rows = if rng.chance(1, 2) { rest } else { rows };
            }
            let often = [OnConflict::Refuse, OnConflict::Refuse, OnConflict::Refuse, OnConflict::Update];
            let on_conflict = if rng.chance(1, 10) { OnConflict::Ignore } else { *rng.pick(&often) };
            let then = format!("c{client}-{number}-then");
            ImportAction::Import(Batch { collection, stage: Stage::Whole, on_conflict, then, rows })
        }
        11 => ImportAction::OpenStation { number: station, zone: value },
        12 => ImportAction::CloseStation { number: station },
        13 => ImportAction::MoveStation { number: station, zone: value },
        14 => ImportAction::AddRide { number: OWN_RIDES + client * STEPS_MAX + number, fare: value },
        15 => ImportAction::DeleteRides { fare: value },
        _ => ImportAction::Read,
    };
    Task { tenant, action }
}

/// A tenant's file, the same for each client. Its rows refer to earlier, later and missing stations, and some repeat.
fn file(tenant: u64, collection: Collection) -> Vec<Row> {
    let mut rng = Rng::stream(tenant, &word(&collection));
    let stations = Rng::stream(tenant, "stations").between(2, 5);
    let count = if collection == Collection::Station { stations } else { rng.between(2, 6) };
    let mut rows: Vec<Row> = Vec::new();
    for number in 0..count {
        let value = (!rng.chance(1, 10)).then(|| rng.below(VALUES) as i64);
        let to = match rng.below(8) {
            0..=2 => None,
            3 if rng.chance(1, 2) => Some(MISSING_STATION),
            _ => Some(rng.below(stations)),
        };
        rows.push(Row { number, value, to: to.filter(|_| value.is_some()), begun: false });
    }
    if rng.chance(1, 3) {
        let again = rng.pick(&rows).clone();
        // A ride that equals another is still a separate ride.
        let number = if collection == Collection::Ride { count } else { again.number };
        rows.push(Row { number, ..again });
    }
    rows
}
