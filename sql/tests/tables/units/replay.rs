//! Random transactions with deferred key checks, replayed on a model of the server that checks keys at each step.

use super::dump::{mapped, read, translated};
use proptest::prelude::*;
use serde_json::{Map, Value};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;
use vivarium_schema::bulk::{Action, Step};
use vivarium_sql::dump::{Datum, Mapping, Message, Name, NetChanges, Plan, Shape};

/// A cycle, a tree, links, and a table without a key.
const DUMP: &str = "
    CREATE TABLE a (id integer NOT NULL, big text, parent_id integer, b_id integer);
    CREATE TABLE b (id integer NOT NULL, big text, a_id integer NOT NULL);
    CREATE TABLE l (a_id integer NOT NULL, b_id integer NOT NULL);
    CREATE TABLE k (big text, b_id integer);
    ALTER TABLE a ADD CONSTRAINT c PRIMARY KEY (id);
    ALTER TABLE b ADD CONSTRAINT c PRIMARY KEY (id);
    ALTER TABLE l ADD CONSTRAINT c PRIMARY KEY (a_id, b_id);
    ALTER TABLE a ADD CONSTRAINT c FOREIGN KEY (parent_id) REFERENCES a(id);
    ALTER TABLE a ADD CONSTRAINT c FOREIGN KEY (b_id) REFERENCES b(id);
    ALTER TABLE b ADD CONSTRAINT c FOREIGN KEY (a_id) REFERENCES a(id);
    ALTER TABLE l ADD CONSTRAINT c FOREIGN KEY (a_id) REFERENCES a(id);
    ALTER TABLE l ADD CONSTRAINT c FOREIGN KEY (b_id) REFERENCES b(id);
    ALTER TABLE k ADD CONSTRAINT c FOREIGN KEY (b_id) REFERENCES b(id);";

/// A table's name, its columns with the tables that they refer to, and how many of them are its key.
type Table = (&'static str, &'static [(&'static str, Option<usize>)], usize);

const TABLES: [Table; 4] = [
    ("a", &[("id", None), ("big", None), ("parent_id", Some(0)), ("b_id", Some(1))], 1),
    ("b", &[("id", None), ("big", None), ("a_id", Some(0))], 1),
    ("l", &[("a_id", Some(0)), ("b_id", Some(1))], 2),
    ("k", &[("big", None), ("b_id", Some(1))], 0),
];

static MAPPING: LazyLock<Mapping> = LazyLock::new(|| {
    let (source, _) = read(DUMP).unwrap();
    mapped(&source, &translated(&source)).unwrap()
});

type Cells = Vec<Option<u8>>;

/// The source: rows, and the messages of the open transaction.
#[derive(Default)]
struct Postgres {
    rows: [Vec<Cells>; 4],
    messages: Vec<Message>,
}

fn name(table: usize) -> Name {
    Name { schema: "public".to_owned(), name: TABLES[table].0.to_owned() }
}

fn data(cells: &[Option<u8>]) -> Vec<Datum> {
    cells.iter().map(|cell| cell.map(|number| number.to_string()).into()).collect()
}

impl Postgres {
    /// Inserts, updates or deletes a row, unless its key is taken.
    fn write(&mut self, table: usize, at: Option<usize>, new: Option<Cells>) {
        let (_, columns, key) = TABLES[table];
        let takes_key = |(other, row): (usize, &Cells)| {
            Some(other) != at && new.as_ref().is_some_and(|new| new[..key] == row[..key])
        };
        if key > 0 && self.rows[table].iter().enumerate().any(takes_key) {
            return;
        }
        let old = at.map(|at| self.rows[table].remove(at));
        let tuple =
            |cells: &[Option<u8>]| Vec::from_iter(columns.iter().map(|(name, _)| (*name).to_owned()).zip(data(cells)));
        let identity = |old: &Cells| {
            tuple(if key > 0 { &old[..key] } else { old })
                .into_iter()
                .filter(|(_, datum)| *datum != Datum::Null)
                .collect()
        };
        self.messages.extend(match (&old, &new) {
            (None, new) => new.as_ref().map(|new| Message::Insert(name(table), tuple(new))),
            (Some(old), None) => Some(Message::Delete(name(table), Some(identity(old)))),
            (Some(old), Some(new)) => {
                let mut written = tuple(new);
                let kept = written
                    .iter_mut()
                    .enumerate()
                    .filter(|(at, (name, _))| name == "big" && old[*at] == new[*at] && old[*at].is_some());
                kept.for_each(|(_, (_, datum))| *datum = Datum::Unchanged);
                Some(Message::Update(
                    name(table),
                    (key == 0 || old[..key] != new[..key]).then(|| identity(old)),
                    written,
                ))
            }
        });
        self.rows[table].extend(new);
    }

    fn act(&mut self, (verb, table, place, values): (u8, usize, usize, [u8; 4])) {
        let is_optional = |column: usize| matches!((table, column), (0, 1..) | (1, 1) | (3, _));
        let cell = |column: usize| Some(values[column]).filter(|value| *value > 0 || !is_optional(column));
        let drawn: Cells = (0..TABLES[table].1.len()).map(cell).collect();
        let at = place.checked_rem(self.rows[table].len());
        match (verb, at) {
            (0, _) => {
                let tables = if table < 2 { 0..4 } else { table..table + 1 };
                tables.clone().for_each(|table| self.rows[table].clear());
                self.messages.push(Message::Truncate(tables.map(name).collect()));
            }
            (1..=8, Some(at)) => self.write(table, Some(at), None),
            (9..=30, Some(at)) => {
                let (mut row, column) = (self.rows[table][at].clone(), usize::from(verb) % drawn.len());
                row[column] = drawn[column];
                self.write(table, Some(at), Some(row));
            }
            _ => self.write(table, None, Some(drawn)),
        }
    }

    /// Repairs dangling references, as cascades and a careful application would, and returns the messages.
    fn commit(&mut self) -> Vec<Message> {
        while let Some((table, at, column)) = self.dangling() {
            let mut row = self.rows[table][at].clone();
            row[column] = TABLES[table].1[column].1.and_then(|target| self.rows[target].first()?[0]);
            let stays = table == 0 || (table == 1 && row[column].is_some());
            self.write(table, Some(at), stays.then_some(row));
        }
        std::mem::take(&mut self.messages)
    }

    fn dangling(&self) -> Option<(usize, usize, usize)> {
        let cells = (0..4).flat_map(|table| (0..self.rows[table].len()).map(move |at| (table, at)));
        cells.flat_map(|(table, at)| (0..TABLES[table].1.len()).map(move |column| (table, at, column))).find(
            |(table, at, column)| {
                let (target, value) = (TABLES[*table].1[*column].1, self.rows[*table][*at][*column]);
                target.is_some_and(|target| value.is_some() && self.rows[target].iter().all(|row| row[0] != value))
            },
        )
    }

    /// The result of importing all rows.
    fn imported(&self) -> Server {
        let mut server = Server::default();
        for (table, rows) in self.rows.iter().enumerate() {
            let at = MAPPING.find(&name(table)).unwrap();
            for cells in rows.iter().map(|row| data(row)) {
                let own = &MAPPING.tables[at];
                if own.shape == Shape::Links {
                    server.apply(&Server::default(), MAPPING.link(at, MAPPING.ends(at, &cells).unwrap(), true));
                } else {
                    let id = own.global_id(MAPPING.id(at, &cells)).to_string();
                    server
                        .records
                        .entry(id)
                        .or_insert((own.collection.clone(), MAPPING.fields(at, &cells).unwrap(), 0))
                        .2 += 1;
                }
            }
        }
        server
    }
}

#[derive(Clone, Debug, Default, PartialEq)]
struct Server {
    /// By id: the collection, the fields, and how many duplicates there are.
    records: BTreeMap<String, (String, Map<String, Value>, u32)>,
    links: BTreeSet<[String; 2]>,
}

impl Server {
    fn apply(&mut self, before_batch: &Server, Step { collection, action }: Step) {
        match action {
            Action::Put { id, mut fields, copied } => {
                if let Some((from, names)) = &copied {
                    fields.extend(names.iter().map(|name| (name.clone(), before_batch.records[from].1[name].clone())));
                }
                self.records.insert(id, (collection, fields, 1));
            }
            Action::Update { id, fields } => {
                self.records.get_mut(&id).into_iter().for_each(|record| record.1.extend(fields.clone()))
            }
            Action::Add { id, fields } => self.records.entry(id).or_insert((collection, fields, 0)).2 += 1,
            Action::Delete { id } | Action::Remove { id } => {
                self.records.get_mut(&id).into_iter().for_each(|record| record.2 -= 1)
            }
            Action::Link { id, other, .. } => self.links.extend([[id, other]]),
            Action::Unlink { id, other, .. } => self.links.retain(|ends| *ends != [id.as_str(), other.as_str()]),
            Action::Clear { field: None, .. } => self.records.retain(|_, record| record.0 != collection),
            Action::Clear { field: Some(field), .. } if !is_links(&collection, &field) => {
                let own = self.records.values_mut().filter(|record| record.0 == collection);
                own.for_each(|record| record.1[&field] = Value::Null);
            }
            Action::Clear { .. } => self.links.clear(),
            Action::Skip { .. } | Action::Sweep { .. } | Action::Release { .. } | Action::Count { .. } => {
                unreachable!("no plan has them")
            }
        }
        self.records.retain(|_, record| record.2 > 0);
    }

    fn has_valid_references(&self) -> bool {
        let references = self.records.values().flat_map(|record| &record.1).filter(|(name, _)| *name != "big");
        let ids =
            references.filter_map(|(_, value)| value.as_str()).chain(self.links.iter().flatten().map(String::as_str));
        ids.into_iter().all(|id| self.records.contains_key(id))
    }
}

fn is_links(collection: &str, field: &str) -> bool {
    MAPPING.catalog().collection_named(collection).unwrap().field_named(field).unwrap().is_to_many()
}

proptest! {
    #[test]
    fn a_plan_keeps_references_valid_and_leads_to_the_rows_of_the_source(
        transactions in prop::collection::vec(prop::collection::vec((0_u8..50, 0_usize..4, 0_usize..9, [0_u8..4, 0..4, 0..4, 0..4]), 0..30), 1..6),
    ) {
        let (mut postgres, mut server) = (Postgres::default(), Server::default());
        for actions in transactions {
            actions.into_iter().for_each(|action| postgres.act(action));
            let mut changes = NetChanges::new(&MAPPING);
            postgres.commit().into_iter().for_each(|message| changes.add(message).unwrap());
            let (plan, mut before_batch) = (Plan::of(changes), server.clone());
            for number in 0..plan.count() {
                if plan.may_cut(number) {
                    before_batch = server.clone();
                }
                server.apply(&before_batch, plan.step(number).unwrap());
                prop_assert!(server.has_valid_references(), "after {:?}", plan.step(number));
            }
            prop_assert_eq!(&server, &postgres.imported());
        }
    }
}

#[test]
fn changes_that_do_not_name_their_rows_are_refused() {
    for (message, words) in [
        ("table public.k: UPDATE: big[text]:'x' b_id[integer]:null", "no replica identity"),
        ("table public.a: DELETE: (no-tuple-data)", "no replica identity"),
        ("table public.b: DELETE: big[text]:'x'", "no replica identity"),
        ("table public.k: INSERT: big[text]:'x'", "other columns"),
        ("table public.k: INSERT: big[text]:'x' b_id[integer]:1 new[text]:null", "other columns"),
        ("table public.z: INSERT: a[integer]:1", "does not know"),
    ] {
        let refusal = NetChanges::new(&MAPPING).add(Message::parse(message).unwrap()).unwrap_err();
        assert!(refusal.contains(words), "{message}: {refusal}");
    }
}
