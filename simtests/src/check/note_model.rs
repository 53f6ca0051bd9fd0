//! The reference model of the workloads in `workload/notes`: records, access rules and key-value pairs on plain maps.

use super::room_model::RoomState;
use crate::workload::notes::draw::BUCKETS;
use crate::workload::notes::room::RoomWrite;
use crate::workload::notes::{Condition, Filter, Note, Pair, Query, Viewer, Write, pair_key, topic};
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// The last write of a lease. The model does not know when the sweeper commits, so it keeps expired ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Lease {
    /// Identifies the write.
    pub stamp: u64,
    /// The earliest time at which it may vanish, in microseconds.
    pub expiry: u64,
    /// How long it lives.
    pub life_ms: u64,
}

/// The contents of the database.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NoteState {
    /// By number.
    pub notes: BTreeMap<u64, Note>,
    /// By number.
    pub leases: BTreeMap<u64, Lease>,
    /// Whether each folder is open.
    folders: BTreeMap<u64, bool>,
    /// The topic of each user.
    users: BTreeMap<u64, u64>,
    rooms: RoomState,
    /// The value and version of each pair.
    pairs: BTreeMap<Pair, (u64, u64)>,
    /// Each write of a note, oldest first: version, serial and result.
    log: Vec<(u64, u64, Option<Note>)>,
}

/// The document that reads everything but leases and probes.
pub fn dump_document() -> String {
    let fields: Vec<String> = dumped().map(|(alias, query)| format!("{alias}: {}", query.field())).collect();
    format!("query {{ {} }}", fields.join(" "))
}

/// A response without the fields that the model does not know.
pub fn comparable(data: &Value) -> Value {
    match data {
        Value::Array(items) => items.iter().map(comparable).collect(),
        Value::Object(fields) => {
            let known = fields.iter().filter(|(name, _)| !["id", "scaled"].contains(&name.as_str()));
            known.map(|(name, value)| (name.clone(), comparable(value))).collect()
        }
        other => other.clone(),
    }
}

impl NoteState {
    /// Applies one write of the commit at `version`.
    ///
    /// # Errors
    /// The acceptable error codes.
    pub fn write(&mut self, write: &Write, version: u64) -> Result<(), &'static [&'static str]> {
        match *write {
            Write::Note(new) => {
                let old = self.notes.get(&new.number).unwrap_or(&new);
                self.put(Note { serial: old.serial, folder: new.folder.or(old.folder), ..new }, version);
            }
            Write::DeleteNote(number) => {
                self.log.extend(self.notes.remove(&number).map(|old| (version, old.serial, None)))
            }
            Write::Restore { serial, version: then, .. } => {
                let old = self.log.iter().rfind(|(at, written, _)| *at <= then && *written == serial);
                let Some(&(.., Some(old))) = old else { return Err(&["NOT_FOUND"]) };
                if self.notes.get(&old.number).is_some_and(|holder| holder.serial != serial) {
                    return Err(&["UNIQUE_VIOLATION"]);
                }
                self.put(old, version);
            }
            Write::Folder { number, open } => _ = self.folders.insert(number, open),
            Write::DeleteFolder(number) => {
                self.folders.remove(&number);
                for note in self.notes.clone().into_values().filter(|note| note.folder == Some(number)) {
                    self.put(Note { folder: None, ..note }, version);
                }
            }
            Write::User { number, topic } => _ = self.users.insert(number, topic),
            Write::Room(write) => {
                if let RoomWrite::Seat { seat, .. } = write {
                    self.users.entry(seat.user).or_insert(0);
                }
                self.rooms.write(write);
            }
            Write::Put(pair, value, condition) => {
                let current = self.pairs.get(&pair).map_or(Condition::Absent, |(_, at)| Condition::Version(*at));
                if condition != Condition::Always && condition != current {
                    return Err(&["PRECONDITION_FAILED"]);
                }
                self.pairs.insert(pair, (value, version));
            }
            Write::Increment(pair) => {
                let entry = self.pairs.entry(pair).or_default();
                *entry = (entry.0 + 1, version);
            }
            Write::DeletePair(pair) => _ = self.pairs.remove(&pair),
            Write::Lease { number, stamp, since, life_ms } => {
                self.leases.insert(number, Lease { stamp, expiry: since + life_ms * 1000, life_ms });
            }
            Write::Probe(_) => {}
        }
        Ok(())
    }

    /// The result of a query; `None` if one state does not determine it.
    pub fn read(&self, viewer: Viewer, query: Query) -> Option<Value> {
        let notes =
            |filter| self.notes.values().filter(move |note| self.shows(viewer, note) && self.matches(filter, note));
        let nodes = |nodes: Vec<Value>| json!({ "nodes": nodes });
        let folder = |(number, open): (&u64, &bool)| {
            let held = notes(Filter::All).filter(|note| note.folder == Some(*number));
            let held = held.map(|note| json!({ "stamp": note.stamp })).collect();
            json!({ "number": number, "open": open, "notes": nodes(held) })
        };
        let user = |(number, own): (&u64, &u64)| json!({ "name": format!("u{number}"), "topic": topic(*own) });
        Some(match query {
            Query::Note(number) => {
                notes(Filter::All).find(|note| note.number == number).map(|note| self.show(note)).into()
            }
            Query::Notes(filter) => nodes(notes(filter).map(|note| self.show(note)).collect()),
            Query::Count(filter) => json!({ "totalCount": notes(filter).count() }),
            Query::Folders => nodes(self.folders.iter().map(folder).collect()),
            Query::Users => nodes(self.users.iter().map(user).collect()),
            Query::Room(room) => self.rooms.read(room, viewer.user().expect("only users read one room")),
            Query::Rooms => self.rooms.read_all(),
            Query::Pair(wanted) => self.page(1, |pair| pair == wanted)["entries"][0].clone(),
            Query::Bucket(bucket) => self.page(usize::MAX, |pair| pair.0 == bucket),
            Query::Page(after) => self.page(2, |pair| pair > after && (pair.0, pair.1 / 4) == (after.0, after.1 / 4)),
            Query::Versions(_) | Query::Leases | Query::CountLeases | Query::LeasePairs => return None,
        })
    }

    /// The first difference from the `data` of [`dump_document`].
    pub fn difference(&self, dump: &Value) -> Option<String> {
        dumped().find_map(|(alias, query)| {
            let (found, expected) = (comparable(&dump[alias]), self.read(Viewer::Admin, query)?);
            (found != expected).then(|| format!("{query:?} is {found}; it should be {expected}"))
        })
    }

    /// The note with a serial.
    pub fn record(&self, serial: u64) -> Option<&Note> {
        self.notes.values().find(|note| note.serial == serial)
    }

    /// Whether the rules let the viewer read a note.
    pub fn shows(&self, viewer: Viewer, note: &Note) -> bool {
        match viewer {
            Viewer::Admin => true,
            Viewer::Guest(topic) => note.topic == topic,
            Viewer::User(number) | Viewer::ExpiringUser { number, .. } => self.users.get(&number) == Some(&note.topic),
        }
    }

    /// Whether a note passes a filter.
    pub fn matches(&self, filter: Filter, note: &Note) -> bool {
        match filter {
            Filter::All => true,
            Filter::Topic(topic) => note.topic == topic,
            Filter::Rank(least) => note.rank >= least,
            Filter::InOpenFolder => note.folder.is_some_and(|number| self.folders[&number]),
        }
    }

    /// A note as responses show it.
    pub fn show(&self, note: &Note) -> Value {
        let Note { number, serial, stamp, rank, .. } = note;
        let folder = note.folder.map(|number| json!({ "number": number, "open": self.folders[&number] }));
        let topic = topic(note.topic);
        json!({ "number": number, "serial": serial, "stamp": stamp, "topic": topic, "rank": rank, "folder": folder })
    }

    fn put(&mut self, note: Note, version: u64) {
        self.notes.insert(note.number, note);
        self.log.push((version, note.serial, Some(note)));
    }

    fn page(&self, first: usize, wanted: impl Fn(Pair) -> bool) -> Value {
        let mut all = self.pairs.iter().filter(|(pair, _)| wanted(**pair)).map(|(pair, (value, version))| {
            json!({ "key": pair_key(pair.1), "value": value, "version": version.to_string() })
        });
        let entries: Vec<Value> = all.by_ref().take(first).collect();
        json!({ "entries": entries, "hasMore": all.next().is_some() })
    }
}

fn dumped() -> impl Iterator<Item = (String, Query)> {
    let records = [
        ("allNotes", Query::Notes(Filter::All)),
        ("folders", Query::Folders),
        ("users", Query::Users),
        ("rooms", Query::Rooms),
    ];
    let buckets = (0..BUCKETS).map(|number| (format!("bucket{number}"), Query::Bucket(number)));
    records.into_iter().map(|(alias, query)| (alias.to_owned(), query)).chain(buckets)
}
