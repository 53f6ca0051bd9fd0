//! Reads the messages of PostgreSQL's output plugin `test_decoding`, one row of a replication slot each.

use super::tokens::{Cursor, Name};

/// A position in PostgreSQL's write-ahead log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, serde::Serialize, serde::Deserialize)]
pub struct Lsn(pub u64);

impl Lsn {
    /// Reads `16/B374D848`.
    pub fn parse(text: &str) -> Option<Lsn> {
        let (high, low) = text.split_once('/')?;
        let half = |digits| u32::from_str_radix(digits, 16).ok().map(u64::from);
        Some(Lsn(half(high)? << 32 | half(low)?))
    }
}

impl std::fmt::Display for Lsn {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{:X}/{:X}", self.0 >> 32, self.0 & u64::from(u32::MAX))
    }
}

/// The value of a column in a change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Datum {
    /// Null.
    Null,
    /// A large value that an update did not change, and that the log therefore omits.
    Unchanged,
    /// The text that `COPY` would write.
    Text(String),
}

impl Datum {
    /// Its text, if it has one.
    pub fn text(&self) -> Option<&str> {
        if let Datum::Text(text) = self { Some(text) } else { None }
    }
}

impl From<Option<String>> for Datum {
    fn from(cell: Option<String>) -> Datum {
        cell.map_or(Datum::Null, Datum::Text)
    }
}

/// Columns by name. An old row has no nulls, and only its key unless the table's replica identity is `FULL`.
pub type Tuple = Vec<(String, Datum)>;

/// One message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Message {
    /// A transaction begins.
    Begin,
    /// The transaction has committed.
    Commit,
    /// What `pg_logical_emit_message` wrote.
    Custom,
    /// A new row.
    Insert(Name, Tuple),
    /// The old row, if its key changed or the replica identity is `FULL`, and the new row.
    Update(Name, Option<Tuple>, Tuple),
    /// The old row; `None` if the table has no replica identity.
    Delete(Name, Option<Tuple>),
    /// All rows of these tables are gone.
    Truncate(Vec<Name>),
}

const NO_TUPLE: &str = "(no-tuple-data)";

impl Message {
    /// The tables that a message changes, from its first words; none if the text ends before their list does.
    pub fn tables(text: &str) -> Vec<Name> {
        let mut cursor = Cursor::new(text);
        cursor.eat("table").then(|| tables(&mut cursor)).flatten().filter(|_| cursor.sees(":")).unwrap_or_default()
    }

    /// Reads a message; `None` for one that `test_decoding` does not write.
    pub fn parse(text: &str) -> Option<Message> {
        let mut cursor = Cursor::new(text);
        match cursor.token()? {
            "BEGIN" => return Some(Message::Begin),
            "COMMIT" => return Some(Message::Commit),
            "message" => return Some(Message::Custom),
            "table" => {}
            _ => return None,
        }
        let mut tables = tables(&mut cursor)?;
        if cursor.eat(": TRUNCATE :") {
            return Some(Message::Truncate(tables));
        }
        let table = tables.pop().filter(|_| tables.is_empty())?;
        let message = if cursor.eat(": INSERT :") {
            Message::Insert(table, tuple(&mut cursor)?)
        } else if cursor.eat(": UPDATE :") {
            let old = if cursor.eat("old - key :") { Some(tuple(&mut cursor)?) } else { None };
            if old.is_some() != cursor.eat("new - tuple :") {
                return None;
            }
            Message::Update(table, old, tuple(&mut cursor)?)
        } else if !cursor.eat(": DELETE :") {
            return None;
        } else if cursor.rest() == NO_TUPLE {
            return Some(Message::Delete(table, None));
        } else {
            Message::Delete(table, Some(tuple(&mut cursor)?))
        };
        cursor.is_empty().then_some(message)
    }
}

fn tables(cursor: &mut Cursor<'_>) -> Option<Vec<Name>> {
    let mut tables = vec![cursor.name()?];
    while cursor.eat(",") {
        tables.push(cursor.name()?);
    }
    Some(tables)
}

/// Parses columns of the form `name[type]:value`.
fn tuple(cursor: &mut Cursor<'_>) -> Option<Tuple> {
    let mut columns = Vec::new();
    while !cursor.is_empty() && !cursor.rest().starts_with("new-tuple:") {
        let name = cursor.identifier()?;
        cursor.token().filter(|kind| kind.starts_with('[') && cursor.eat(":"))?;
        let datum = if cursor.rest().starts_with('\'') || cursor.eat("B") {
            Datum::Text(cursor.text()?)
        } else {
            let (word, rest) = cursor.rest().split_once(' ').unwrap_or((cursor.rest(), ""));
            *cursor = Cursor::new(rest);
            match word {
                "" => return None,
                "null" => Datum::Null,
                "unchanged-toast-datum" => Datum::Unchanged,
                "true" | "false" => Datum::Text(word[..1].to_owned()),
                number => Datum::Text(number.to_owned()),
            }
        };
        columns.push((name, datum));
    }
    Some(columns)
}
