//! The schema and the GraphQL documents of the tasks.

use super::room;
use super::task::{Condition, Feed, Filter, Note, Pair, Query, Revision, Task, Write};
use crate::rng::Rng;

/// The schema without `@history`.
pub const SCHEMA: &str = include_str!("notes.graphql");
/// The fields of a note that responses show.
const NOTE: &str = "id number serial stamp topic rank scaled folder { number open }";
/// The same for a change stream, without `scaled`: a revision of its expression would end the stream.
const STREAMED: &str = "id number serial stamp topic rank folder { number open }";
/// Longer than any clock is off.
const HISTORY: &str = "@history(retain: \"P1D\")";
/// Random words in each note, so that old versions fill memtables and get compacted.
const PADDING_WORDS: usize = 48;

/// A topic's text. The common prefix is longer than the bounds that the watch table keeps.
pub fn topic(number: u64) -> String {
    format!("a-topic-whose-name-differs-only-at-the-end-{number}")
}

/// A pair's key. Four keys share a prefix.
pub fn pair_key(number: u64) -> String {
    format!("{}/{number}", number / 4)
}

impl Revision {
    /// The text of this variant.
    pub fn apply(self) -> String {
        let directives = [
            ("# index", "@index", self.is_indexed),
            ("# history", HISTORY, self.keeps_notes),
            ("# late history", HISTORY, self.keeps_users),
        ];
        let sdl = SCHEMA.replace("stamp * 1", &format!("stamp * {}", self.factor));
        directives.iter().filter(|(.., is_on)| *is_on).fold(sdl, |sdl, (comment, text, _)| sdl.replace(comment, text))
    }
}

impl Task {
    /// Empty for the tasks that are not GraphQL operations.
    pub fn document(&self) -> String {
        match self {
            Task::Write(writes) => {
                let fields = writes.iter().flat_map(Write::fields).enumerate();
                let fields: Vec<_> =
                    fields.map(|(at, field)| format!("w{at}: {field} {{ commit {{ version }} }}")).collect();
                format!("mutation {{ {} }}", fields.join(" "))
            }
            Task::Read(_, query) => format!("query{} {{ result: {} }}", query.variables(), query.field()),
            Task::Recall(_, query, version) => {
                format!("query @asOf(version: \"{version}\") {{ result: {} }}", query.field())
            }
            Task::Message(_, Feed::Live(query), _) => {
                format!("subscription{} {{ result: {} }}", query.variables(), query.field())
            }
            Task::Message(_, Feed::Changes(filter), after) => {
                let after = after.map_or_else(|| "null".into(), |version| format!("\"{version}\""));
                format!(
                    "subscription {{ result: noteChanges({}after: {after}) {} }}",
                    filter.argument(),
                    change(STREAMED)
                )
            }
            _ => String::new(),
        }
    }
}

impl Query {
    /// Its root field, with arguments and selection.
    pub fn field(self) -> String {
        const ALL: &str = "orderBy: [{ number: ASC }], first: 20";
        const PAGE: &str = "{ entries { key value version } hasMore }";
        match self {
            Query::Note(number) => format!("note(by: {{ number: {number} }}) {{ {NOTE} }}"),
            Query::Notes(filter) => format!("notes({}{ALL}) {{ nodes {{ {NOTE} }} }}", filter.argument()),
            Query::Count(filter) => format!("notes({}first: 1) {{ totalCount }}", filter.argument()),
            Query::Folders => {
                format!("folders({ALL}) {{ nodes {{ number open notes({ALL}) {{ nodes {{ stamp }} }} }} }}")
            }
            Query::Users => "users(orderBy: [{ name: ASC }], first: 20) { nodes { name topic } }".into(),
            Query::Room(number) => room::field(number),
            Query::Rooms => room::ALL_ROOMS.into(),
            Query::Versions(number) => format!("noteHistory(by: {{ number: {number} }}, first: 200) {}", change(NOTE)),
            Query::Pair(pair) => format!("kv({}) {{ key value version }}", pair.arguments()),
            Query::Bucket(number) => format!("kvs({}) {PAGE}", bucket(number)),
            Query::Page(Pair(number, key)) => {
                format!(
                    "kvs({}, prefix: \"{}/\", after: \"{}\", first: 2) {PAGE}",
                    bucket(number),
                    key / 4,
                    pair_key(key)
                )
            }
            Query::Leases => "leases(first: 20) { nodes { stamp } }".into(),
            Query::CountLeases => {
                let counts = "all: leases { totalCount } indexed: leases(where: { stamp: { gte: 0 } }) { totalCount }";
                format!("{} {counts}", Query::Leases.field())
            }
            Query::LeasePairs => "kvs(bucket: \"leases\") { nodes: entries { stamp: value } }".into(),
        }
    }

    fn variables(self) -> &'static str {
        if let Query::Room(_) = self { room::VARIABLES } else { "" }
    }
}

impl Filter {
    fn argument(self) -> String {
        match self {
            Filter::All => String::new(),
            Filter::Topic(number) => format!("where: {{ topic: {{ eq: \"{}\" }} }}, ", topic(number)),
            Filter::Rank(least) => format!("where: {{ rank: {{ gte: {least} }} }}, "),
            Filter::InOpenFolder => "where: { folder: { open: { eq: true } } }, ".into(),
        }
    }
}

impl Pair {
    fn arguments(self) -> String {
        format!("{}, key: \"{}\"", bucket(self.0), pair_key(self.1))
    }
}

impl Write {
    fn fields(&self) -> Vec<String> {
        vec![match self {
            Write::Note(note) => upsert_note(note),
            Write::DeleteNote(number) => format!("deleteNotes(where: {{ number: {{ eq: {number} }} }})"),
            Write::Restore { id, version, .. } => format!("restoreNotes(ids: [\"{id}\"], version: \"{version}\")"),
            Write::Folder { number, open } => upsert("Folder", &format!("number: {number}"), &format!("open: {open}")),
            Write::DeleteFolder(number) => format!("deleteFolders(where: {{ number: {{ eq: {number} }} }})"),
            Write::User { number, topic: own } => {
                upsert("User", &format!("name: \"u{number}\""), &format!("topic: \"{}\"", topic(*own)))
            }
            Write::Room(write) => write.field(),
            Write::Put(pair, value, condition) => {
                let condition = match condition {
                    Condition::Always => String::new(),
                    Condition::Absent => ", ifAbsent: true".into(),
                    Condition::Version(version) => format!(", ifVersion: \"{version}\""),
                };
                format!("putKv({}, value: {value}{condition})", pair.arguments())
            }
            Write::Increment(pair) => format!("incrementKv({})", pair.arguments()),
            Write::DeletePair(pair) => format!("deleteKv({})", pair.arguments()),
            Write::Lease { number, stamp, since, life_ms } => {
                let expiry = jiff::Timestamp::UNIX_EPOCH + std::time::Duration::from_micros(since + life_ms * 1000);
                let ttl = format!("PT{}.{:03}S", life_ms / 1000, life_ms % 1000);
                return vec![
                    upsert("Lease", &format!("number: {number}"), &format!("stamp: {stamp}, expiresAt: \"{expiry}\"")),
                    format!("putKv(bucket: \"leases\", key: \"{number}\", value: {stamp}, ttl: \"{ttl}\")"),
                ];
            }
            Write::Probe(stamp) => format!("createProbe(data: {{ stamp: {stamp} }})"),
        }]
    }
}

/// Each bucket's name is a prefix of the next one's.
fn bucket(number: u64) -> String {
    format!("bucket: \"{}\"", "b".repeat(number as usize + 1))
}

fn change(note: &str) -> String {
    format!("{{ kind commit {{ version }} changedFields note {{ {note} }} previous {{ {note} }} }}")
}

fn upsert(collection: &str, key: &str, fields: &str) -> String {
    format!("upsert{collection}(by: {{ {key} }}, create: {{ {key}, {fields} }}, update: {{ {fields} }})")
}

/// An update without a folder keeps the note's folder.
fn upsert_note(note: &Note) -> String {
    let Note { number, serial, stamp, rank, .. } = note;
    let folder =
        note.folder.map(|folder| format!(", folder: {{ connect: {{ number: {folder} }} }}")).unwrap_or_default();
    let fields = format!("stamp: {stamp}, topic: \"{}\", rank: {rank}{folder}", topic(note.topic));
    let mut rng = Rng::stream(*serial, "padding");
    let padding = [(); PADDING_WORDS].map(|()| format!("{:x}", rng.next())).concat();
    let create = format!("number: {number}, serial: {serial}, padding: \"{padding}\", {fields}");
    format!("upsertNote(by: {{ number: {number} }}, create: {{ {create} }}, update: {{ {fields} }})")
}
