//! Sequences in statements: `nextval`, `setval`, `currval` and `lastval`, restarts, and a sequence read as a table.

use super::TableSource;
use super::number_log::{KnownNumbers, RowNumbers};
use crate::catalog::SystemCatalog;
use crate::ddl::{Position, Restart, Restarted};
use crate::port::lock;
use crate::tables::{Filled, Sequence, Start, Table};
use vivarium_schema::interactive::{SequenceId, SequenceState};
use vivarium_sql_engine::{
    self as engine, Column, Error, Result, Returns, Scan, Scanned, Session, Signature, SqlState, Type, Value,
};
use vivarium_storage::{CollectionId, FieldId};

/// Where the position of a sequence is stored.
pub(crate) type Place = (CollectionId, FieldId);

/// What a session remembers of sequences.
#[derive(Default)]
pub(crate) struct SessionNumbers {
    pub(super) known: KnownNumbers,
    /// What the calls for one row of a write do, while a [`NumberLog`](super::NumberLog) records them.
    pub(super) recorded: Option<RowNumbers>,
    /// It runs a script that may not write, whatever its settings say.
    pub is_read_only: bool,
}

/// A sequence, with the place of its position.
#[derive(Clone, Copy)]
pub(super) struct Counter<'t> {
    id: SequenceId,
    sequence: &'t Sequence,
}

impl SessionNumbers {
    /// `DISCARD SEQUENCES`.
    pub fn discard(&mut self) {
        self.known = KnownNumbers::default();
    }

    fn note(&mut self, place: Place, number: i64) {
        self.set(place, number);
        self.known.last = Some(place);
        if let Some(row) = &mut self.recorded {
            row.given.last = Some(place);
        }
    }

    fn set(&mut self, place: Place, number: i64) {
        self.known.set(place, number);
        if let Some(row) = &mut self.recorded {
            row.given.set(place, number);
        }
    }
}

impl<'t> Counter<'t> {
    fn of(table: &'t Table, column: usize) -> Option<Counter<'t>> {
        let Start::Field(path) = &table.columns[column].start else { return None };
        let sequence = table.columns[column].sequence.as_ref()?;
        Some(Counter { id: SequenceId::Field((table.collection, path[0])), sequence })
    }

    fn unowned(schema: &str, sequence: &'t Sequence) -> Counter<'t> {
        let cycle = sequence.cycles.then_some((sequence.min, sequence.max));
        let place = SequenceId::place_of_name(schema, &sequence.name);
        Counter { id: SequenceId::Unowned { place, start: sequence.start, cycle }, sequence }
    }

    fn with_oid(system: &'t SystemCatalog, oid: u32) -> Option<Counter<'t>> {
        match system.numbered_column(oid) {
            Some((table, column)) => Counter::of(table, column),
            None => system.unowned_sequence(oid).map(|(schema, sequence)| Counter::unowned(schema, sequence)),
        }
    }

    fn all(table: &'t Table) -> impl Iterator<Item = Counter<'t>> {
        (0..table.columns.len()).filter_map(|column| Counter::of(table, column))
    }

    fn check(self, number: i64, code: SqlState) -> Result<i64> {
        let Sequence { name, min, max, .. } = self.sequence;
        if (*min..=*max).contains(&number) {
            return Ok(number);
        }
        Err(Error::new(code, format!("value {number} is out of bounds for sequence \"{name}\" ({min}..{max})")))
    }
}

/// Whether a function uses sequences.
pub(crate) fn is_sequence_function(name: &str) -> bool {
    !signatures(name).is_empty()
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
        Counter::all(table).try_for_each(|counter| self.restart_at(counter, None))
    }

    /// Whether a restart changes anything. It needs no schema, so the statement may still be waiting for later DDL.
    pub fn needs_restart(&self, restart: &Restart) -> Result<bool> {
        let is_used = |[schema, name]: &[String; 2]| {
            self.wait(async |open| open.is_sequence_used(SequenceId::place_of_name(schema, name)).await)
        };
        match (&restart.position, &restart.sequence) {
            (Position::Given(_), _) => Ok(true),
            (Position::Kept(old), _) if is_used(old)? => Ok(true),
            (_, Restarted::Unowned(new)) => is_used(new),
            (_, Restarted::Column(..)) => Ok(false),
        }
    }

    /// Sets a sequence as a DDL statement has asked. A rollback undoes it.
    pub fn restart(&self, restart: &Restart) -> Result<()> {
        let counter = match &restart.sequence {
            Restarted::Column(table, column) => {
                let table = self.schema.table(table)?;
                table.position(column).and_then(|column| Counter::of(table, column))
            }
            Restarted::Unowned([schema, name]) => self.sequence_in(schema, name),
        };
        let Some(counter) = counter else { return Ok(()) };
        match &restart.position {
            Position::Given(next) => self.restart_at(counter, *next),
            Position::New => self.restart_at(counter, None),
            Position::Kept([schema, name]) => {
                let old = SequenceId::place_of_name(schema, name);
                self.wait(async |open| open.move_sequence(old, counter.id).await)
            }
        }
    }

    /// Makes `next`, or else its start, the next number of a sequence.
    fn restart_at(&self, counter: Counter<'_>, next: Option<i64>) -> Result<()> {
        let next = counter.check(next.unwrap_or(counter.sequence.start), SqlState::INVALID_PARAMETER_VALUE)?;
        self.wait(async |open| open.restart_sequence(counter.id, next).await)
    }

    /// Remembers the numbers that the writer has just given, for `currval`.
    pub fn note_drawn(&self) -> Result<()> {
        let drawn = self.with(|open| Ok(open.take_drawn()))?;
        drawn.into_iter().for_each(|(place, number)| lock(&self.context.numbers).note(place, number));
        Ok(())
    }

    /// Draws the number that the writer would give a column of a new row, if it would give one.
    pub fn draw_ahead(&self, table: &Table, column: usize) -> Result<Option<(Place, i64)>> {
        let is_numbered = matches!(table.columns[column].filled, Filled::Numbered(_));
        let counter = Counter::of(table, column).filter(|_| is_numbered);
        counter.map(|counter| Ok((counter.id.place(), self.next_number(counter)?))).transpose()
    }

    /// `pg_sequences.last_value`: the last number of a sequence, if it has given one and the role may know it.
    pub fn last_number(&self, oid: u32) -> Result<Option<i64>> {
        let system = self.system();
        let (Some(counter), false) = (Counter::with_oid(&system, oid), self.schema.catalog.is_restricted) else {
            return Ok(None);
        };
        let state = self.wait(async |open| open.sequence_state(counter.id).await)?;
        Ok(state.is_called.then_some(state.last.min(counter.sequence.max)))
    }

    /// The error for a name that is no object of the catalogs, but may be a sequence that only admins see.
    pub(super) fn explain_missing(&self, ty: Type, name: &str, error: Error) -> Error {
        let catalog = &self.schema.catalog;
        let own = name.rsplit('.').next().unwrap_or(name).trim_matches('"');
        if ty != Type::RegClass || !catalog.is_restricted || !catalog.unowned_sequences.iter().any(|it| it == own) {
            return error;
        }
        Error::new(SqlState::INSUFFICIENT_PRIVILEGE, format!("permission denied for sequence {own}"))
            .with_hint("Only admins may use a sequence that no column owns. Give it one: ALTER SEQUENCE ... OWNED BY.")
    }

    /// Calls a function that has [`signatures`].
    pub(super) fn call_sequence(&self, name: &str, arguments: &[Value]) -> Result<Value> {
        let (oid, rest) = match arguments {
            _ if arguments.iter().any(Value::is_null) => return Ok(Value::Null),
            [Value::Int(oid), rest @ ..] => (u32::try_from(*oid).unwrap_or_default(), rest),
            _ => return self.current_number(None),
        };
        let system = self.system();
        let counter = Counter::with_oid(&system, oid).ok_or_else(|| {
            let name = self.object_name(Type::RegClass, oid).unwrap_or_else(|| oid.to_string());
            Error::new(SqlState::WRONG_OBJECT_TYPE, format!("\"{name}\" is not a sequence"))
        })?;
        if name == "currval" {
            return self.current_number(Some(counter.id.place()));
        }
        if self.context.settings().is_read_only() || lock(&self.context.numbers).is_read_only {
            let message = format!("cannot execute {name}() in a read-only transaction");
            return Err(Error::new(SqlState::READ_ONLY_SQL_TRANSACTION, message));
        }
        let [Value::Int(last), is_called @ ..] = rest else { return self.next_number(counter).map(Value::Int) };
        let last = counter.check(*last, SqlState::NUMERIC_VALUE_OUT_OF_RANGE)?;
        let state = SequenceState { last, is_called: *is_called != [Value::Bool(false)] };
        self.context.refuse_if_speculative()?;
        self.wait(async |open| open.set_sequence(counter.id, state).await)?;
        if state.is_called {
            lock(&self.context.numbers).set(counter.id.place(), last);
        }
        Ok(last.into())
    }

    /// The sequence of this name in a schema.
    pub(super) fn sequence_in(&self, schema: &str, name: &str) -> Option<Counter<'_>> {
        let tables = self.schema.tables.all().filter(|table| table.schema == schema);
        let owned = tables.flat_map(Counter::all).find(|counter| counter.sequence.name == name);
        owned.or_else(|| Some(Counter::unowned(schema, self.schema.tables.unowned_sequences.named(schema, name)?)))
    }

    /// Reads the one row of [`table`].
    pub(super) fn scan_sequence(&self, counter: Counter<'_>, scan: &Scan) -> Result<Scanned> {
        let state = self.wait(async |open| open.sequence_state(counter.id).await)?;
        let row = [state.last.min(counter.sequence.max).into(), Value::Int(0), state.is_called.into()];
        let batch = vec![Vec::from_iter(scan.columns.iter().map(|column| row[*column].clone()))];
        Ok(Scanned { ordered: true, batches: Box::new([Ok(batch)].into_iter()) })
    }

    fn next_number(&self, counter: Counter<'_>) -> Result<i64> {
        let Sequence { name, max, .. } = counter.sequence;
        let number = self.wait(async |open| open.next_number(counter.id).await)?;
        let number = number.filter(|number| number <= max).ok_or_else(|| {
            let message = format!("nextval: reached maximum value of sequence \"{name}\" ({max})");
            Error::new(SqlState::SEQUENCE_GENERATOR_LIMIT_EXCEEDED, message)
        })?;
        lock(&self.context.numbers).note(counter.id.place(), number);
        Ok(number)
    }

    /// `currval` of a sequence, or `lastval`.
    fn current_number(&self, place: Option<Place>) -> Result<Value> {
        let numbers = &mut *lock(&self.context.numbers);
        if let Some(row) = &mut numbers.recorded {
            row.note_read(place, &numbers.known);
        }
        numbers.known.get(place).map(Value::Int).ok_or_else(|| {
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
