//! Sequences in statements: `nextval`, `setval`, `currval` and `lastval`, restarts, and a sequence read as a table.

use super::TableSource;
use crate::port::lock;
use crate::tables::{Sequence, Start, Table};
use std::collections::BTreeMap;
use vivarium_schema::interactive::SequenceState;
use vivarium_sql_engine::{
    self as engine, Column, Error, Result, Returns, Scan, Scanned, Session, Signature, SqlState, Type, Value,
};
use vivarium_storage::{CollectionId, FieldId};

type Place = (CollectionId, FieldId);

/// What a session remembers of sequences.
#[derive(Default)]
pub(crate) struct SessionNumbers {
    /// `currval` of each sequence that it has used.
    current: BTreeMap<Place, i64>,
    /// The sequence that it has last taken a number from.
    last: Option<Place>,
    /// It runs a script that may not write, whatever its settings say.
    pub is_read_only: bool,
}

/// A sequence, with the field that owns it.
#[derive(Clone, Copy)]
pub(super) struct Owned<'t> {
    place: Place,
    sequence: &'t Sequence,
}

impl SessionNumbers {
    /// `DISCARD SEQUENCES`.
    pub fn discard(&mut self) {
        (self.current, self.last) = (BTreeMap::new(), None);
    }

    fn note(&mut self, place: Place, number: i64) {
        self.current.insert(place, number);
        self.last = Some(place);
    }
}

impl<'t> Owned<'t> {
    fn of(table: &'t Table, column: usize) -> Option<Owned<'t>> {
        let Start::Field(path) = &table.columns[column].start else { return None };
        Some(Owned { place: (table.collection, path[0]), sequence: table.columns[column].sequence.as_ref()? })
    }

    fn all(table: &'t Table) -> impl Iterator<Item = Owned<'t>> {
        (0..table.columns.len()).filter_map(|column| Owned::of(table, column))
    }

    fn check(self, number: i64, code: SqlState) -> Result<i64> {
        let Sequence { name, min, max, .. } = self.sequence;
        if (*min..=*max).contains(&number) {
            return Ok(number);
        }
        Err(Error::new(code, format!("value {number} is out of bounds for sequence \"{name}\" ({min}..{max})")))
    }
}

/// The overloads of a function on sequences; empty for any other name.
pub(super) fn signatures(name: &str) -> Vec<Signature> {
    let overloads: &[&[Type]] = match name {
        "nextval" | "currval" => &[&[Type::RegClass]],
        "setval" => &[&[Type::RegClass, Type::Int8], &[Type::RegClass, Type::Int8, Type::Bool]],
        "lastval" => &[&[]],
        _ => &[],
    };
    let signature =
        |types: &&[Type]| Signature { arguments: types.to_vec(), returns: Returns::Value(Type::Int8), volatile: true };
    overloads.iter().map(signature).collect()
}

impl TableSource {
    /// `TRUNCATE ... RESTART IDENTITY`. A rollback undoes it.
    pub fn restart_sequences(&self, table: &Table) -> Result<()> {
        (0..table.columns.len()).try_for_each(|column| self.restart_sequence(table, column, None))
    }

    /// Makes `next`, or else its start, the next number of a column's sequence, if it has one.
    pub fn restart_sequence(&self, table: &Table, column: usize, next: Option<i64>) -> Result<()> {
        let Some(owned) = Owned::of(table, column) else { return Ok(()) };
        let next = owned.check(next.unwrap_or(owned.sequence.start), SqlState::INVALID_PARAMETER_VALUE)?;
        self.wait(async |open| open.restart_sequence(owned.place, next).await)
    }

    /// Remembers the numbers that the writer has just given, for `currval`.
    pub fn note_drawn(&self) -> Result<()> {
        let drawn = self.with(|open| Ok(open.take_drawn()))?;
        drawn.into_iter().for_each(|(place, number)| lock(&self.context.numbers).note(place, number));
        Ok(())
    }

    /// `pg_sequences.last_value`: the last number of a column's sequence, if it has given one and the role may know it.
    pub fn last_number(&self, table: &Table, column: usize) -> Result<Option<i64>> {
        let Some(owned) = Owned::of(table, column).filter(|_| !self.schema.catalog.is_restricted) else {
            return Ok(None);
        };
        let state = self.wait(async |open| open.sequence_state(owned.place).await)?;
        Ok(state.is_called.then_some(state.last.min(owned.sequence.max)))
    }

    /// The error for a name that is no object of the catalogs, but may be a sequence that waits for its column.
    pub(super) fn explain_missing(&self, ty: Type, name: &str, error: Error) -> Error {
        let own = name.rsplit('.').next().unwrap_or(name).trim_matches('"');
        if ty != Type::RegClass || !self.schema.catalog.unowned_sequences.iter().any(|each| each == own) {
            return error;
        }
        Error::unsupported("using a sequence that no column owns")
            .with_hint("Give it one: ALTER SEQUENCE ... OWNED BY.")
    }

    /// Calls a function that has [`signatures`].
    pub(super) fn call_sequence(&self, name: &str, arguments: &[Value]) -> Result<Value> {
        let (oid, rest) = match arguments {
            _ if arguments.iter().any(Value::is_null) => return Ok(Value::Null),
            [Value::Int(oid), rest @ ..] => (u32::try_from(*oid).unwrap_or_default(), rest),
            _ => return self.current_number(None),
        };
        let system = self.system();
        let owned =
            system.numbered_column(oid).and_then(|(table, column)| Owned::of(table, column)).ok_or_else(|| {
                let name = self.object_name(Type::RegClass, oid).unwrap_or_else(|| oid.to_string());
                Error::new(SqlState::WRONG_OBJECT_TYPE, format!("\"{name}\" is not a sequence"))
            })?;
        if name == "currval" {
            return self.current_number(Some(owned.place));
        }
        if self.context.settings().is_read_only() || lock(&self.context.numbers).is_read_only {
            let message = format!("cannot execute {name}() in a read-only transaction");
            return Err(Error::new(SqlState::READ_ONLY_SQL_TRANSACTION, message));
        }
        let [Value::Int(last), is_called @ ..] = rest else { return self.next_number(owned) };
        let last = owned.check(*last, SqlState::NUMERIC_VALUE_OUT_OF_RANGE)?;
        let state = SequenceState { last, is_called: *is_called != [Value::Bool(false)] };
        self.context.refuse_if_speculative()?;
        self.wait(async |open| open.set_sequence(owned.place, state).await)?;
        lock(&self.context.numbers).current.extend(state.is_called.then_some((owned.place, last)));
        Ok(last.into())
    }

    /// The sequence of this name in a schema.
    pub(super) fn sequence_in(&self, schema: &str, name: &str) -> Option<Owned<'_>> {
        let tables = self.schema.tables.all().filter(|table| table.schema == schema);
        tables.flat_map(Owned::all).find(|owned| owned.sequence.name == name)
    }

    /// Reads the one row of [`table`].
    pub(super) fn scan_sequence(&self, owned: Owned<'_>, scan: &Scan) -> Result<Scanned> {
        let state = self.wait(async |open| open.sequence_state(owned.place).await)?;
        let row = [state.last.min(owned.sequence.max).into(), Value::Int(0), state.is_called.into()];
        let batch = vec![Vec::from_iter(scan.columns.iter().map(|column| row[*column].clone()))];
        Ok(Scanned { ordered: true, batches: Box::new([Ok(batch)].into_iter()) })
    }

    fn next_number(&self, owned: Owned<'_>) -> Result<Value> {
        let Sequence { name, max, .. } = owned.sequence;
        let number = self.wait(async |open| open.next_number(owned.place).await)?;
        let number = number.filter(|number| number <= max).ok_or_else(|| {
            let message = format!("nextval: reached maximum value of sequence \"{name}\" ({max})");
            Error::new(SqlState::SEQUENCE_GENERATOR_LIMIT_EXCEEDED, message)
        })?;
        lock(&self.context.numbers).note(owned.place, number);
        Ok(number.into())
    }

    /// `currval` of a sequence, or `lastval`.
    fn current_number(&self, place: Option<Place>) -> Result<Value> {
        let numbers = lock(&self.context.numbers);
        let found = place.or(numbers.last).and_then(|place| numbers.current.get(&place));
        found.map(|number| Value::Int(*number)).ok_or_else(|| {
            let function = if place.is_some() { "currval of this sequence" } else { "lastval" };
            Error::new(
                SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE,
                format!("{function} is not yet defined in this session"),
            )
        })
    }
}

/// A sequence as a table.
pub(super) fn table(schema: &str, name: &str) -> engine::Table {
    let columns = [("last_value", Type::Int8), ("log_cnt", Type::Int8), ("is_called", Type::Bool)];
    let columns = columns.into_iter().map(|(name, ty)| Column::new(name, ty)).collect();
    engine::Table {
        schema: schema.to_owned(),
        name: name.to_owned(),
        columns,
        rows: Some(1),
        ..engine::Table::default()
    }
}
