//! Data migrations, on a scheduling app that has changed three times.

mod failures;
mod history;
mod interrupted;
mod mismatch;
mod records;
mod routes;

use crate::auth::fixture::{Host, ask, mutate, run};
use crate::live::fixture::{ask as ask_as, role, values};
use serde_json::{Value, json};
use vivarium_schema::database::{Applied, ApplyOptions, Error, MigrationSource, ModuleSource};
use vivarium_schema::{Database, sdl};

const NAMES: [&str; 3] = ["0001-schedules", "0002-cents", "0003-labels"];
const RULES: &str = r#"@access(to: [READ, CREATE, UPDATE], role: "user")"#;

const APP: &str = r#"export const noted = async (changes, tx) => {
  await tx.admin(`mutation { createLog(data: {}) { __typename } }`);
  tx.later("noted", [], "P1D");
};"#;

const SCHEDULES: &str = r#"
export const Availability = async ({ id, user }, tx) => {
  await tx.admin(`mutation ($id: ID!, $user: ID!) { updateAvailability(by: { id: $id },
    data: { schedule: { connect: { user: $user } } }) { __typename } }`, { id, user: user.id });
};
export const User = async ({ id, timeZone }, tx) => {
  await tx.admin(`mutation ($id: ID!, $timeZone: String!) { upsertSchedule(by: { user: $id }, update: { timeZone: $timeZone },
    create: { user: { connect: { id: $id } }, timeZone: $timeZone }) { created } }`, { id, timeZone });
};"#;

const CENTS: &str = r#"export const Booking = async ({ id, price, cents }, tx) => {
  if (price === 13) throw new Error("an unlucky price");
  if (cents === price * 100) return;
  await tx.admin(`mutation ($id: ID!, $cents: Int) { updateBooking(by: { id: $id }, data: { cents: $cents }) { __typename } }`,
    { id, cents: price * 100 });
};"#;

const LABELS: &str = r#"export const Booking = async ({ id, duration, price }, tx) => {
  await tx.admin(`mutation ($id: ID!, $data: BookingUpdate!) { updateBooking(by: { id: $id }, data: $data) { __typename } }`,
    { id, data: { label: `${duration} for ${price}`, kind: duration > 30 ? "LONG" : "SHORT" } });
};"#;

/// The app's schema at one point of its history.
#[derive(Clone, Copy)]
struct Shape {
    user: &'static str,
    availability: &'static str,
    schedule: &'static str,
    booking: &'static str,
    kinds: &'static str,
}

const FIRST: Shape = Shape {
    user: "timeZone: String!",
    availability: "user: User!",
    schedule: "",
    booking: "length: Int! price: Int!",
    kinds: "SHORT",
};
const SCHEDULED: Shape =
    Shape { user: "", availability: "schedule: Schedule!", schedule: "user: User! timeZone: String!", ..FIRST };
const IN_CENTS: Shape =
    Shape { booking: r#"duration: Int! @rename(from: "length") price: Int! @rename(from: "cents")"#, ..SCHEDULED };
const LABELED: Shape = Shape {
    booking: r#"duration: Int! @rename(from: "length") price: Int! @rename(from: "cents") label: String @readOnly"#,
    kinds: "SHORT LONG",
    ..SCHEDULED
};
const HEADS: [Shape; 4] = [FIRST, SCHEDULED, IN_CENTS, LABELED];
const WAYPOINTS: [Shape; 3] = [
    Shape {
        availability: "user: User! schedule: Schedule @relation(onDelete: SET_NULL)",
        schedule: "user: User! @unique @relation(onDelete: CASCADE) timeZone: String!",
        ..FIRST
    },
    Shape { booking: "length: Int! price: Int! cents: Int", ..SCHEDULED },
    LABELED,
];

impl Shape {
    fn text(self) -> String {
        let Shape { user, availability, schedule, booking, kinds } = self;
        let mut text = format!(
            r#"enum Kind {{ {kinds} }}
            type Log @collection {{ id: ID! }}
            type Tag @collection {RULES} {{ id: ID! name: String! @unique }}
            type User @collection {RULES} {{ id: ID! name: String! @unique {user} }}
            type Availability @collection {RULES} @trigger(run: "noted") {{
              id: ID! key: Int! @unique changedAt: DateTime! @updatedAt {availability}
            }}
            type Booking @collection {RULES} {{ id: ID! key: Int! @unique kind: Kind tags: [Tag!]! {booking} }}
            "#
        );
        if !schedule.is_empty() {
            text += &format!("type Schedule @collection {RULES} {{ id: ID! {schedule} }}\n");
        }
        text
    }
}

/// A checkout of the app.
#[derive(Clone)]
struct Commit {
    head: String,
    migrations: Vec<MigrationSource>,
}

fn migration(name: &str, waypoint: &str, code: &str) -> MigrationSource {
    MigrationSource {
        name: name.to_owned(),
        digest: code.len().to_string(),
        sdl: Some(waypoint.to_owned()),
        module: Some(ModuleSource { name: "migrate.js".to_owned(), text: code.to_owned() }),
    }
}

impl Commit {
    /// The one with the first `count` migrations.
    fn at(count: usize) -> Commit {
        let code = [SCHEDULES, CENTS, LABELS];
        Commit::of(
            &HEADS[count].text(),
            (0..count).map(|at| migration(NAMES[at], &WAYPOINTS[at].text(), code[at])).collect(),
        )
    }

    fn of(head: &str, migrations: Vec<MigrationSource>) -> Commit {
        let last = migrations.last().map(|last| last.name.as_str());
        Commit { head: sdl::waypoint::with_migrated(head, last).unwrap(), migrations }
    }

    /// With other code for its last migration.
    fn with_code(mut self, code: &str) -> Commit {
        let last = self.migrations.pop().unwrap();
        self.migrations.push(migration(&last.name, &last.sdl.unwrap(), code));
        self
    }

    async fn apply(&self, database: &Database, options: ApplyOptions) -> Result<Applied, Error> {
        let module = ModuleSource { name: "app.js".to_owned(), text: APP.to_owned() };
        let functions = self.head.contains("@trigger").then_some(module);
        database
            .apply_schema(&self.head, ApplyOptions { functions, migrations: self.migrations.clone(), ..options })
            .await
    }

    async fn force(&self, database: &Database) -> Result<Applied, Error> {
        self.apply(database, ApplyOptions { force: true, ..ApplyOptions::default() }).await
    }

    async fn accepting(&self, database: &Database, coordinates: &[&str]) -> Result<Applied, Error> {
        let accept = coordinates.iter().map(|each| (*each).to_owned()).collect();
        self.apply(database, ApplyOptions { accept, ..ApplyOptions::default() }).await
    }

    /// The changes that need consent. Nothing is applied.
    async fn unaccepted(&self, database: &Database) -> Vec<String> {
        let before = database.schema().await.unwrap();
        let result = self.accepting(database, &[]).await;
        let Err(Error::Breaking(changes)) = result else { panic!("{result:?}") };
        assert_eq!(database.schema().await.unwrap(), before);
        changes.iter().map(ToString::to_string).collect()
    }

    /// Why it is rejected even with all consent.
    async fn rejection(&self, database: &Database) -> String {
        let result = self.force(database).await;
        let Err(Error::Refused(reason)) = result else { panic!("{result:?}") };
        reason
    }
}

/// A database at the first `count` migrations. Booking n has the price n + 20, and lasts 30 or 60 minutes.
async fn app(count: usize, bookings: usize) -> Host {
    let host = Host::in_folder(tempfile::tempdir().unwrap(), 7).await;
    Commit::at(0).force(&host.main).await.unwrap();
    mutate(&host.main, r#"createUsers(data: [{ name: "ann", timeZone: "CET" }, { name: "bob", timeZone: "UTC" }])"#)
        .await;
    for (key, user) in [(0, "ann"), (1, "bob"), (2, "ann")] {
        mutate(&host.main, &new_availability(key, user)).await;
    }
    let booking = |key: usize| format!("{{ key: {key}, length: {}, price: {} }}", 30 + key % 2 * 30, key + 20);
    mutate(&host.main, &format!("createBookings(data: [{}])", String::from_iter((0..bookings).map(booking)))).await;

    for at in 1..=count {
        Commit::at(at).force(&host.main).await.unwrap();
    }
    host
}

fn new_availability(key: usize, user: &str) -> String {
    format!(r#"createAvailability(data: {{ key: {key}, user: {{ connect: {{ name: "{user}" }} }} }})"#)
}

/// The values of some fields of all records, in the order of their keys.
async fn listed(database: &Database, plural: &str, fields: &str) -> String {
    let query = format!("{{ {plural}(first: 1000, orderBy: {{ key: ASC }}) {{ nodes {{ {fields} }} }} }}");
    values(&ask(database, &query).await)
}

async fn as_user(database: &Database, field: &str) -> Value {
    ask_as(database, &role("user"), &format!("mutation {{ {field} {{ __typename }} }}")).await
}

async fn user_writes(database: &Database, field: &str) {
    assert_eq!(as_user(database, field).await.get("errors"), None, "{field}");
}

fn coordinates(changes: &[String]) -> Vec<&str> {
    let mut all = Vec::from_iter(changes.iter().map(|change| change.split(':').next().unwrap()));
    all.sort_unstable();
    all.dedup();
    all
}

#[track_caller]
fn assert_has(text: &str, part: &str) {
    assert!(text.contains(part), "{part}\nis not in\n{text}");
}

#[test]
fn a_database_at_the_first_commit_reaches_the_head_with_its_data() {
    reach_the_head(0..1);
}

#[test]
#[ignore = "make long"]
fn long_a_database_at_any_later_commit_reaches_the_head_with_its_data() {
    reach_the_head(1..3);
}

fn reach_the_head(starts: std::ops::Range<usize>) {
    run(async {
        let fresh = Host::in_folder(tempfile::tempdir().unwrap(), 7).await;
        let applied = Commit::at(3).with_code("throw 1;").accepting(&fresh.main, &[]).await.unwrap();
        assert_eq!(applied.version, 1, "a new database runs no migration");
        let sorted = |api: &str| Vec::from_iter(std::collections::BTreeSet::from_iter(api.lines().map(str::to_owned)));
        let api = sorted(&fresh.main.api().await.unwrap().0);

        for start in starts {
            let host = app(start, 2).await;
            let main = &host.main;
            let side_effects = async || {
                let logs = ask(main, "{ logs { totalCount } }").await["data"].clone();
                (logs, main.job_status().await.unwrap().waiting, listed(main, "availabilities", "changedAt").await)
            };
            let before = side_effects().await;
            assert_eq!((&before.0, before.1), (&json!({ "logs": { "totalCount": 3 } }), 3));

            Commit::at(3).force(main).await.unwrap();

            let schedules = listed(main, "availabilities", "schedule { timeZone }").await;
            assert_eq!(schedules, "CET UTC CET", "from {start}");
            assert_eq!(listed(main, "bookings", "label").await, "30 for 2000 60 for 2100");
            assert_eq!(listed(main, "bookings", "kind").await, "SHORT LONG");
            assert_eq!(side_effects().await, before);
            assert_eq!(main.job_status().await.unwrap().pause, None);
            assert_eq!(main.schema().await.unwrap().0, Commit::at(3).head);
            assert_eq!(sorted(&main.api().await.unwrap().0), api);
            assert_eq!(main.verify().await.unwrap().problems, [""; 0]);
            assert_eq!(Commit::at(3).accepting(main, &[]).await.unwrap().changes, []);
            user_writes(main, "createBooking(data: { key: 9, duration: 1, price: 1, kind: LONG })").await;
        }
    });
}
