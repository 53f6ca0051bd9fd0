//! Rows of a table as columns, in batches of some thousand, for a source that need not build rows.
//!
//! Invariant: a row's value is identical to the one that a scan returns, whichever form its column has.

mod packed;

use std::sync::Arc;

pub use packed::Unit;
pub(crate) use packed::{Packed, SCALE_MAX, power_of_ten};

use crate::{Result, Row, Value};

/// The batches of one scan. None is empty.
pub type ColumnBatches = Box<dyn Iterator<Item = Result<ColumnBatch>> + Send>;

/// The order in which the engine needs the rows of batches.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BatchOrder {
    /// Its result is the same in any order.
    Any,
    /// That of a scan: a sum of floats depends on it, and so does which of 1.0 and 1.00 names their group.
    OfScan,
}

/// Some rows, column by column.
pub struct ColumnBatch {
    /// The number of rows.
    pub rows: usize,
    /// The values of each column.
    pub columns: Vec<ColumnValues>,
}

/// One value for each row of a batch. Cheap to clone.
#[derive(Clone)]
pub struct ColumnValues(pub(crate) Form);

#[derive(Clone)]
pub(crate) enum Form {
    Constant(Value),
    Packed(Arc<Packed>),
    /// For each row, a position among the values. These may repeat, and some may belong to no row.
    Coded(Arc<[u32]>, Arc<[Value]>),
}

impl ColumnBatch {
    pub(crate) fn row(&self, row: u32) -> Row {
        self.columns.iter().map(|column| column.value(row)).collect()
    }
}

impl ColumnValues {
    /// Returns values of one unit. `nulls` is empty, or tells for each row whether it is null.
    pub fn packed(unit: Unit, numbers: Vec<i64>, nulls: Vec<bool>) -> Self {
        Packed::new(unit, numbers, nulls).into()
    }

    /// Returns the values at the positions `codes`.
    pub fn coded(codes: &[u32], mut values: Vec<Value>) -> Self {
        if values.len() == 1 {
            return Self::constant(values.remove(0));
        }
        Packed::of(&values).map_or_else(|| Self(Form::Coded(codes.into(), values.into())), |it| it.take(codes).into())
    }

    /// Returns `rows` values from parts, each with the ascending rows that it fills. A later part replaces an
    /// earlier one, and rows of no part are null.
    pub fn merged(rows: usize, mut parts: Vec<(Vec<u32>, ColumnValues)>) -> Self {
        parts.retain(|(own, values)| !own.is_empty() && !values.as_constant().is_some_and(Value::is_null));
        if let [(own, values)] = &parts[..]
            && own.len() == rows
        {
            return values.clone();
        }
        let packed = parts.iter().map(|(own, values)| Some((&own[..], values.to_packed(own.len())?)));
        if let Some(merged) = packed.collect::<Option<Vec<_>>>().and_then(|parts| Packed::merged(rows, &parts)) {
            return merged.into();
        }
        let (mut codes, mut all) = (vec![0; rows], vec![Value::Null]);
        for (own, values) in &parts {
            let first = all.len() as u32;
            match &values.0 {
                Form::Constant(value) => {
                    own.iter().for_each(|row| codes[*row as usize] = first);
                    all.push(value.clone());
                }
                Form::Packed(packed) => {
                    own.iter().zip(first..).for_each(|(row, code)| codes[*row as usize] = code);
                    all.extend((0..own.len()).map(|row| packed.value(row)));
                }
                Form::Coded(own_codes, values) => {
                    own.iter().zip(own_codes.iter()).for_each(|(row, code)| codes[*row as usize] = first + code);
                    all.extend_from_slice(values);
                }
            }
        }
        Self::coded(&codes, all)
    }

    /// Returns the value of a row.
    pub fn value(&self, row: u32) -> Value {
        match &self.0 {
            Form::Constant(value) => value.clone(),
            Form::Packed(packed) => packed.value(row as usize),
            Form::Coded(codes, values) => values[codes[row as usize] as usize].clone(),
        }
    }

    pub(crate) fn constant(value: Value) -> Self {
        Self(Form::Constant(value))
    }

    pub(crate) fn as_constant(&self) -> Option<&Value> {
        if let Form::Constant(value) = &self.0 { Some(value) } else { None }
    }

    pub(crate) fn as_packed(&self) -> Option<&Packed> {
        if let Form::Packed(packed) = &self.0 { Some(packed) } else { None }
    }

    /// As [`ColumnValues::as_packed`], but also repeats a constant for `rows`.
    pub(crate) fn to_packed(&self, rows: usize) -> Option<Arc<Packed>> {
        match &self.0 {
            Form::Constant(value) => {
                let one = Packed::of(std::slice::from_ref(value))?;
                Some(Arc::new(Packed::new(one.unit, vec![one.numbers[0]; rows], Vec::new())))
            }
            Form::Packed(packed) => Some(packed.clone()),
            Form::Coded(..) => None,
        }
    }

    /// Returns the values of some rows.
    pub(crate) fn take(&self, rows: &[u32]) -> Self {
        match &self.0 {
            Form::Constant(_) => self.clone(),
            Form::Packed(packed) => packed.take(rows).into(),
            Form::Coded(codes, values) => Self(Form::Coded(take(codes, rows).into(), values.clone())),
        }
    }

    /// Returns for each of its `rows` whether it is null.
    pub(crate) fn nulls(&self, rows: usize) -> Vec<bool> {
        match &self.0 {
            Form::Constant(value) => vec![value.is_null(); rows],
            Form::Packed(packed) if packed.nulls.is_empty() => vec![false; rows],
            Form::Packed(packed) => packed.nulls.clone(),
            Form::Coded(codes, values) => codes.iter().map(|code| values[*code as usize].is_null()).collect(),
        }
    }

    /// Returns for each of its `rows` whether it is true. The values are booleans.
    pub(crate) fn truths(&self, rows: usize) -> Vec<bool> {
        match &self.0 {
            Form::Constant(value) => vec![value.is_true(); rows],
            Form::Packed(packed) => packed.numbers.iter().map(|number| *number != 0).collect(),
            Form::Coded(codes, values) => codes.iter().map(|code| values[*code as usize].is_true()).collect(),
        }
    }

    /// Returns the memory of the values that its codes stand for.
    pub(crate) fn dictionary_bytes(&self) -> usize {
        if let Form::Coded(_, values) = &self.0 { values.iter().map(Value::size).sum() } else { 0 }
    }
}

impl From<Packed> for ColumnValues {
    fn from(packed: Packed) -> Self {
        Self(Form::Packed(Arc::new(packed)))
    }
}

/// Returns the items at some positions; none if there are no items.
pub(crate) fn take<T: Copy>(items: &[T], positions: &[u32]) -> Vec<T> {
    if items.is_empty() { Vec::new() } else { positions.iter().map(|at| items[*at as usize]).collect() }
}
