//! Inserts rows: defaults, references between the rows of one statement, and `ON CONFLICT`.

use super::bind::is_always_generated;
use super::input::{Referenced, key_of};
use super::own_references::OwnReferences;
use super::target::Target;
use super::{Assignments, Cells, Memory};
use crate::scan::{NumberLog, Place, TableSource};
use crate::session::sqlstate::of_abort;
use crate::tables::{Filled, ForeignKey, Index, Table};
use std::collections::BTreeSet;
use std::slice;
use vivarium_schema::catalog::AccessOperation;
use vivarium_schema::interactive::Inserted;
use vivarium_sql_engine::{Error, Execution, Expression, Query, Result, Row, SqlState, Value};
use vivarium_storage::{DocumentId, IndexId};

/// The number of rows whose inputs are built in one batch.
const BATCH: usize = 1_000;

/// A bound `INSERT` or `COPY FROM`.
pub(crate) struct Insert {
    /// The position in the table of each value of a row.
    pub(super) columns: Vec<usize>,
    pub(super) rows: Rows,
    /// The defaults that SQL evaluates, by column. The writer fills in all others.
    pub(super) defaults: Vec<(usize, Expression)>,
    pub(super) conflict: Option<OnConflict>,
    /// It has a unique key that the server does not draw, so another insert may have the same.
    pub(super) may_meet: bool,
}

pub(super) enum Rows {
    /// `None` is `DEFAULT`.
    Values(Vec<Vec<Option<Expression>>>),
    Query(Query),
}

/// What to do with a row whose key already exists. A key is a unique index, or `None` for the id.
pub(super) enum OnConflict {
    SkipAny,
    Skip(Option<IndexId>),
    Update(Option<IndexId>, Upsert),
}

/// `DO UPDATE`. Its expressions see the existing row, and then `excluded`.
pub(super) struct Upsert {
    pub assignments: Assignments,
    pub condition: Option<Expression>,
    /// The value of `excluded` in each column that the row omits.
    pub defaults: Vec<Option<Expression>>,
}

/// A row to insert.
pub(super) struct NewRow {
    cells: Cells,
    /// The numbers that were drawn for columns that it omits. `None` until they are.
    numbers: Option<Vec<(Place, i64)>>,
}

/// What an insert has written.
pub(super) enum NewRows {
    /// Each with the position of its row in the statement.
    Records(Vec<(usize, DocumentId)>),
    Links(Vec<Row>),
}

impl Insert {
    /// Inserts the rows of a `COPY`.
    pub fn copy(&self, source: &TableSource, table: &Table, execution: &Execution, rows: Vec<Cells>) -> Result<usize> {
        let rows = rows.into_iter().map(|cells| NewRow { cells, numbers: None }).collect();
        Ok(self.write(&Target { source, table }, execution, rows, &mut NumberLog::new(source))?.len())
    }

    pub(super) fn query(&self) -> Option<&Query> {
        if let Rows::Query(query) = &self.rows { Some(query) } else { None }
    }

    pub(super) fn upserts_with_subquery(&self) -> bool {
        matches!(&self.conflict, Some(OnConflict::Update(_, upsert)) if upsert.expressions().any(Expression::has_subquery))
    }

    /// Computes the statement's rows, and leaves the defaults for later.
    pub(super) fn rows(&self, table: &Table, execution: &Execution) -> Result<Vec<NewRow>> {
        let mut memory = Memory::new(execution.memory());
        let mut placed = |values: Cells| {
            let cells = self.place(table, values);
            memory.add_cells(&cells).map(|()| NewRow { cells, numbers: None })
        };
        let evaluate = |cell: &Option<Expression>| cell.as_ref().map(|cell| execution.evaluate(cell, &[])).transpose();
        match &self.rows {
            Rows::Values(rows) => {
                rows.iter().map(|row| placed(row.iter().map(evaluate).collect::<Result<_>>()?)).collect()
            }
            Rows::Query(query) => {
                execution.rows(query)?.map(|row| placed(row?.into_iter().map(Some).collect())).collect()
            }
        }
    }

    /// As [`Insert::rows`], for a statement that calls functions on sequences. Each row draws its numbers in its turn.
    pub(super) fn numbered_rows(
        &self,
        target: &Target<'_>,
        execution: &Execution,
        log: &mut NumberLog<'_>,
    ) -> Result<Vec<NewRow>> {
        let mut selected = self.query().map(|query| execution.rows(query)).transpose()?;
        let mut memory = Memory::new(execution.memory());
        let mut rows = Vec::new();
        log.begin();
        loop {
            let next = || match &self.rows {
                Rows::Values(all) => {
                    let given = all.get(rows.len());
                    let row = |given: &Vec<_>| self.numbered_row(target, execution, Vec::new(), given);
                    given.map(row).transpose()
                }
                Rows::Query(_) => {
                    let values = selected.as_mut().and_then(Iterator::next).transpose()?;
                    let row = |values: Row| self.numbered_row(target, execution, values, &[]);
                    values.map(row).transpose()
                }
            };
            let Some(row) = log.for_row(rows.len(), next)? else { return Ok(rows) };
            memory.add_cells(&row.cells)?;
            rows.push(row);
        }
    }

    pub(super) fn write(
        &self,
        target: &Target<'_>,
        execution: &Execution,
        mut rows: Vec<NewRow>,
        log: &mut NumberLog<'_>,
    ) -> Result<NewRows> {
        for NewRow { cells, .. } in &mut rows {
            for (at, default) in &self.defaults {
                if cells[*at].is_none() {
                    cells[*at] = Some(execution.evaluate(default, &[])?);
                }
            }
            target.check_nulls(cells, |filled| *filled == Filled::Not)?;
        }
        if let Some(conflict) = &self.conflict
            && target.table.links.is_none()
        {
            return conflict.write(target, execution, rows, log).map(NewRows::Records);
        }
        let numbers = rows.iter_mut().filter_map(|row| row.numbers.take()).flatten().collect();
        let rows = rows.into_iter().map(|row| row.cells).collect();
        if let Some(links) = target.table.links {
            return target.link(links, rows, self.conflict.as_ref()).map(NewRows::Links);
        }
        let ids = target.with_numbers(numbers, || target.create(rows))?;
        Ok(NewRows::Records(ids.into_iter().enumerate().collect()))
    }

    /// Moves the values of a row to their columns.
    fn place(&self, table: &Table, values: impl IntoIterator<Item = Option<Value>>) -> Cells {
        let mut cells = vec![None; table.columns.len()];
        self.columns.iter().zip(values).for_each(|(at, value)| cells[*at] = value);
        cells
    }

    /// Completes a row of a query, or computes one of `VALUES`. As in PostgreSQL, columns are computed in the order of
    /// the table, except that a `VALUES` of several rows first computes its own.
    fn numbered_row(
        &self,
        target: &Target<'_>,
        execution: &Execution,
        selected: Row,
        given: &[Option<Expression>],
    ) -> Result<NewRow> {
        let table = target.table;
        let mut expressions = vec![None; table.columns.len()];
        self.defaults.iter().for_each(|(at, default)| expressions[*at] = Some(default));
        let mut order = Vec::from_iter(0..table.columns.len());
        let mut ranks = vec![usize::MAX; table.columns.len()];
        for (rank, (at, given)) in self.columns.iter().zip(given).enumerate() {
            expressions[*at] = given.as_ref().or(expressions[*at]);
            if given.is_some() || !is_always_generated(table, *at) {
                ranks[*at] = rank;
            }
        }
        if matches!(&self.rows, Rows::Values(all) if all.len() > 1) {
            order.sort_by_key(|at| ranks[*at]);
        }
        let mut cells = self.place(table, selected.into_iter().map(Some));
        let mut numbers = Vec::new();
        for at in order {
            match expressions[at] {
                _ if cells[at].is_some() => {}
                Some(expression) => cells[at] = Some(execution.evaluate(expression, &[])?),
                None => numbers.extend(target.source.draw_ahead(table, at)?),
            }
        }
        Ok(NewRow { cells, numbers: Some(numbers) })
    }
}

impl OnConflict {
    /// Writes one row after another, and returns the records with the positions of their rows.
    fn write(
        &self,
        target: &Target<'_>,
        execution: &Execution,
        rows: Vec<NewRow>,
        log: &mut NumberLog<'_>,
    ) -> Result<Vec<(usize, DocumentId)>> {
        let count = rows.len();
        let mut records = Vec::new();
        let mut written = BTreeSet::new();
        let assigned = match self {
            OnConflict::Update(_, upsert) => Vec::from_iter(upsert.assignments.columns()),
            OnConflict::SkipAny | OnConflict::Skip(_) => Vec::new(),
        };
        let mut references = OwnReferences::new(target, &assigned);
        for (at, NewRow { cells, numbers }) in rows.into_iter().enumerate() {
            // A row that is skipped uses up its numbers too, although the writer may never see it.
            let numbers = numbers.map_or_else(|| target.draw_omitted(&cells), Ok)?;
            let id = match self {
                OnConflict::SkipAny => target.with_numbers(numbers, || target.create_if_unique(cells))?,
                OnConflict::Skip(key) | OnConflict::Update(key, _) => {
                    match (target.with_numbers(numbers, || target.create_unless(&cells, *key))?, self) {
                        (Inserted::New(id), _) => {
                            references.note(&cells, None);
                            Some(id)
                        }
                        (Inserted::Existing(id), OnConflict::Update(..)) if written.contains(&id) => {
                            return Err(Error::new(
                                SqlState::CARDINALITY_VIOLATION,
                                "ON CONFLICT DO UPDATE command cannot affect row a second time",
                            ));
                        }
                        (Inserted::Existing(id), OnConflict::Update(_, upsert)) => {
                            match log.for_row(at, || upsert.apply(target, execution, id, cells, &mut references)) {
                                Err(error) if at + 1 < count => {
                                    return Err(target.unless_key_is_taken_later(&assigned, error));
                                }
                                applied => applied?,
                            }
                        }
                        (Inserted::Existing(_), _) => None,
                    }
                }
            };
            records.extend(id.map(|id| (at, id)));
            written.extend(id);
        }
        references.check(target)?;
        Ok(records)
    }
}

impl Upsert {
    fn expressions(&self) -> impl Iterator<Item = &Expression> {
        self.assignments.expressions().chain(&self.condition)
    }

    fn apply(
        &self,
        target: &Target<'_>,
        execution: &Execution,
        id: DocumentId,
        cells: Cells,
        references: &mut OwnReferences<'_>,
    ) -> Result<Option<DocumentId>> {
        target.source.lock_for_write(target.table, AccessOperation::Update, vec![id])?;
        let mut row = target.read(&[id])?.concat();
        for ((cell, default), column) in cells.into_iter().zip(&self.defaults).zip(&target.table.columns) {
            let position = row.len();
            row.push(match (cell, default) {
                (None, Some(default)) => execution.evaluate(default, &[])?,
                // The writer would have filled it, had it written the row.
                (None, None) if column.filled != Filled::Not && self.expressions().any(|each| each.reads(position)) => {
                    let name = &column.sql.name;
                    return Err(Error::unsupported(format_args!("excluded.{name}, which the server generates,")));
                }
                (cell, _) => cell.unwrap_or_default(),
            });
        }
        if let Some(condition) = &self.condition
            && execution.evaluate(condition, &row)? != Value::Bool(true)
        {
            return Ok(None);
        }
        let change = self.assignments.evaluate(target.table, execution, &row)?;
        references.note(&change, Some(&row));
        target.update(&[row], vec![change])?.pop().map(Some).ok_or_else(|| target.denied())
    }
}

impl NewRows {
    pub fn len(&self) -> usize {
        match self {
            NewRows::Records(ids) => ids.len(),
            NewRows::Links(rows) => rows.len(),
        }
    }

    /// Each with its position in the statement.
    pub fn rows(&self, target: &Target<'_>) -> Result<Vec<(usize, Row)>> {
        match self {
            NewRows::Records(records) => {
                let (positions, ids): (Vec<usize>, Vec<DocumentId>) = records.iter().copied().unzip();
                Ok(positions.into_iter().zip(target.read(&ids)?).collect())
            }
            NewRows::Links(rows) => Ok(rows.iter().cloned().enumerate().collect()),
        }
    }
}

impl Target<'_> {
    pub fn denied(&self) -> Error {
        Error::new(
            SqlState::INSUFFICIENT_PRIVILEGE,
            format!("permission denied to change this row of table {}", self.table.name),
        )
    }

    /// Draws the numbers of the columns that a row omits.
    fn draw_omitted(&self, cells: &Cells) -> Result<Vec<(Place, i64)>> {
        let omitted = (0..cells.len()).filter(|at| cells[*at].is_none());
        omitted.filter_map(|at| self.source.draw_ahead(self.table, at).transpose()).collect()
    }

    /// Has the records that `create` makes take numbers that were drawn for them.
    fn with_numbers<T>(&self, numbers: Vec<(Place, i64)>, create: impl FnOnce() -> T) -> T {
        if numbers.is_empty() {
            return create();
        }
        self.source.change(|open| open.number_with(numbers));
        let created = create();
        self.source.change(|open| open.number_with([]));
        created
    }

    /// Creates a record for each row. A row may refer to an earlier one or, if the reference is nullable, to any row.
    fn create(&self, mut rows: Vec<Cells>) -> Result<Vec<DocumentId>> {
        let (mut ids, mut later) = (Vec::with_capacity(rows.len()), Vec::new());
        let mut size = BATCH;
        let mut referenced = Referenced::default();
        while ids.len() < rows.len() {
            let end = rows.len().min(ids.len() + size);
            let batch = &mut rows[ids.len()..end];
            self.add_referenced(&mut referenced, batch)?;
            let is_open = |cells: &Cells, (at, key): &(usize, &ForeignKey)| {
                key.target == self.table.collection
                    && key_of(key, cells).is_some_and(|key| referenced.get(*at, &key).is_none())
            };
            let keys = || self.table.foreign_keys.iter().enumerate();
            // All earlier rows exist, so the first row's missing targets can only be later rows.
            let mut postponed = vec![None; self.table.columns.len()];
            let open: Vec<_> = keys().filter(|key| is_open(&batch[0], key)).flat_map(|(_, key)| &key.columns).collect();
            for at in open.into_iter().filter(|at| self.table.columns[**at].nullable) {
                postponed[*at] = batch[0][*at].replace(Value::Null);
            }
            if postponed.iter().any(Option::is_some) {
                later.push((ids.len(), postponed));
            }
            let ready = 1 + batch[1..].iter().take_while(|cells| !keys().any(|key| is_open(cells, &key))).count();
            let inputs: Result<Vec<_>> =
                batch[..ready].iter().map(|cells| self.create_input(cells, &referenced)).collect();
            let inputs = inputs.map_err(|error| self.unless_forward(&rows[ids.len()..], error))?;
            let created = self.write(async |transaction| transaction.create(self.table.collection, &inputs).await);
            self.source.note_drawn()?;
            let is_last = ids.len() + ready == rows.len();
            ids.extend(created.map_err(|error| if is_last { error } else { self.unless_in_later_batch(error) })?);
            self.source.lock_new_keys(self.table)?;
            self.settle(&ids[ids.len() - ready..])?;
            size = BATCH.min(2 * ready);
        }
        for (at, cells) in later {
            self.update(&self.read(&ids[at..=at])?, vec![cells])?.pop().ok_or_else(|| self.denied())?;
        }
        Ok(ids)
    }

    /// A required reference of the first row to itself or to a later one is no violation, but cannot be written.
    fn unless_forward(&self, rows: &[Cells], error: Error) -> Error {
        let leads_ahead = |key: &ForeignKey| {
            let has = |row: &Cells, (name, at): (&String, &usize)| {
                let wanted = rows[0][*at].as_ref().filter(|value| !value.is_null());
                wanted.is_some() && self.table.position(name).is_some_and(|own| row[own].as_ref() == wanted)
            };
            key.target == self.table.collection
                && rows.iter().any(|row| key.target_columns.iter().zip(&key.columns).all(|part| has(row, part)))
        };
        if error.code != SqlState::FOREIGN_KEY_VIOLATION || !self.table.foreign_keys.iter().any(leads_ahead) {
            return error;
        }
        Error::unsupported("a NOT NULL foreign key to the row itself or to a later row")
            .with_hint("Make the column nullable, or the key DEFERRABLE INITIALLY DEFERRED.")
    }

    /// A foreign key by value is checked after each batch, although a later one may have the row that it refers to.
    fn unless_in_later_batch(&self, error: Error) -> Error {
        let is_to_itself = self.table.keys_by_value.iter().any(|(_, key)| key.target == self.table.collection);
        if error.code != SqlState::FOREIGN_KEY_VIOLATION || !is_to_itself {
            return error;
        }
        Error { detail: error.detail, ..Error::unsupported("a foreign key by value to a much later row") }
            .with_hint("Insert each row after the one that it refers to.")
    }

    /// The foreign keys of a row that is not inserted need not hold. Returns the record that it conflicts with, if that
    /// excuses the error.
    fn excuse(&self, cells: &Cells, is_arbiter: impl Fn(&Index) -> bool, error: Error) -> Result<DocumentId> {
        if error.code == SqlState::FOREIGN_KEY_VIOLATION {
            for key in self.table.indexes.iter().filter(|index| index.is_unique() && is_arbiter(index)) {
                if let Some(id) = self.holder(key, cells)? {
                    return Ok(id);
                }
            }
        }
        Err(error)
    }

    fn create_unless(&self, cells: &Cells, key: Option<IndexId>) -> Result<Inserted> {
        let input = match self.create_input(cells, &self.referenced(slice::from_ref(cells))?) {
            Ok(input) => input,
            Err(error) => return self.excuse(cells, |index| index.id == key, error).map(Inserted::Existing),
        };
        let inserted = self.write(async |open| open.create_unless(self.table.collection, &input, key).await)?;
        self.source.note_drawn()?;
        if let Inserted::New(id) = inserted {
            self.source.lock_new_keys(self.table)?;
            self.settle(&[id])?;
        }
        Ok(inserted)
    }

    fn create_if_unique(&self, cells: Cells) -> Result<Option<DocumentId>> {
        let depth = self.source.with(|transaction| transaction.savepoint().map_err(of_abort))?;
        let created = self.create(vec![cells.clone()]);
        self.source.with(|transaction| {
            if created.is_err() {
                transaction.roll_back_to(depth);
            }
            transaction.release(depth);
            Ok(())
        })?;
        match created {
            Err(error) if error.code == SqlState::UNIQUE_VIOLATION => Ok(None),
            Err(error) => self.excuse(&cells, |_| true, error).map(|_| None),
            Ok(mut created) => Ok(created.pop()),
        }
    }
}
