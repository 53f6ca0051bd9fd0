//! Answers the engine's summaries with the database's aggregates, which use kept counts, covering indexes and columns.
//!
//! Invariant: the groups are those of the rows that a scan returns, to the last digit. Otherwise the engine has to scan.

use super::pushdown::exact_criteria;
use super::rows::id_of;
use super::{TableSource, UsedKeys};
use crate::tables::{Column, Content, Start, Table, spelling};
use vivarium_schema::interactive::{Grouped, GroupedQuery};
use vivarium_schema::query::{AggregateRow, AggregationResult, RequiredStatistics};
use vivarium_sql_engine::{GroupSummary, Measure, Numeric, Result, Row, Summarized, Summary, Type, Value};
use vivarium_storage::{FieldId, Value as Stored, ValueRef};

/// The groups whose references are resolved in one batch.
const GROUPS_AT_ONCE: usize = 1_000;

/// A summary as a query, with the position in its result of each key and measure. A count of rows has none.
struct Translation {
    query: GroupedQuery,
    keys: Vec<usize>,
    measures: Vec<Option<usize>>,
}

impl TableSource {
    pub(super) fn summary(&self, table: &Table, summary: &Summary) -> Result<Summarized> {
        let Some(translation) = self.translate(&*self.searchable(table)?, summary) else {
            return Ok(Summarized::Unsupported);
        };
        let all = Vec::from_iter(0..table.columns.len());
        let used_keys = if summary.filter.is_some() { self.keys_of(table, &all)? } else { UsedKeys::new() };
        let group = || self.wait(async |transaction| transaction.group(&translation.query).await);
        let mut found = match self.reading_keys(&used_keys, group)? {
            Grouped::Groups(found) => found,
            Grouped::TooMany => return Ok(Summarized::TooMany),
            Grouped::Unsupported => return Ok(Summarized::Unsupported),
        };
        found.retain(|group| group.count > 0);
        let mut groups = Vec::with_capacity(found.len());
        for found in found.chunks(GROUPS_AT_ONCE) {
            let columns = summary.keys.iter().map(|at| &table.columns[*at]).zip(&translation.keys);
            for (keys, group) in self.keys(columns, found)?.into_iter().zip(found) {
                let measure = |(measure, at): (&Measure, &Option<usize>)| match at {
                    Some(at) => self.measure(table, *measure, &group.aggregations[*at]),
                    None => Some((group.count.cast_signed(), Value::Null)),
                };
                let measures = summary.measures.iter().zip(&translation.measures).map(measure).collect();
                let Some(measures) = measures else { return Ok(Summarized::Unsupported) };
                groups.push(GroupSummary { keys, measures });
            }
        }
        self.context.charge(found.iter().map(|group| group.count as usize).sum())?;
        Ok(Summarized::Groups(groups))
    }

    fn translate(&self, table: &Table, summary: &Summary) -> Option<Translation> {
        let mut query = GroupedQuery {
            collection: table.collection,
            criteria: exact_criteria(&self.schema.catalog, table, summary.filter.clone())?,
            keys: Vec::new(),
            statistics: Vec::new(),
            groups_max: summary.groups_max,
        };
        let keys = summary.keys.iter().map(|at| add_key(&mut query, &table.columns[*at])).collect::<Option<_>>()?;
        let measures = summary.measures.iter().map(|measure| match *measure {
            Measure::Rows => Some(None),
            Measure::Count(at) if table.id_column == Some(at) => Some(None),
            Measure::Count(at) | Measure::Sum(at) | Measure::Least(at) | Measure::Greatest(at) => {
                add_measure(&mut query, &table.columns[at], *measure).map(Some)
            }
        });
        Some(Translation { measures: measures.collect::<Option<_>>()?, keys, query })
    }

    fn keys<'c>(
        &self,
        columns: impl Iterator<Item = (&'c Column, &'c usize)>,
        groups: &[AggregateRow],
    ) -> Result<Vec<Row>> {
        let mut rows = vec![Row::new(); groups.len()];
        for (column, at) in columns {
            let values = groups.iter().map(|group| group.keys[*at].scalar().expect("keys are scalars"));
            if is_reference(column) {
                self.append_reference(&mut rows, column, values.map(id_of).collect())?;
            } else {
                self.append(&mut rows, column, values)?;
            }
        }
        Ok(rows)
    }

    /// `None` if the result exceeds the field's type. SQL's types are wider.
    fn measure(&self, table: &Table, measure: Measure, result: &AggregationResult) -> Option<(i64, Value)> {
        let extreme = |at: usize, value: &Stored| table.columns[at].to_sql(&self.schema.catalog, value.scalar()?).ok();
        let value = match (measure, &result.extremes) {
            (Measure::Sum(at), _) => match result.sum()? {
                ValueRef::Null => Value::Null,
                ValueRef::Int(sum) => Value::Int(sum),
                ValueRef::Decimal(sum) if scale(&table.columns[at]) == Some(sum.scale()) => {
                    Numeric::scaled(sum.mantissa(), sum.scale()).into()
                }
                _ => return None,
            },
            (Measure::Least(at), Some((least, _))) => extreme(at, least)?,
            (Measure::Greatest(at), Some((_, greatest))) => extreme(at, greatest)?,
            _ => Value::Null,
        };
        Some((result.count.cast_signed(), value))
    }
}

fn add_key(query: &mut GroupedQuery, column: &Column) -> Option<usize> {
    let field = own_field(column).filter(|_| is_reference(column) || has_one_spelling(column))?;
    if !query.keys.contains(&field) {
        query.keys.push(field);
    }
    query.keys.iter().position(|key| *key == field)
}

fn add_measure(query: &mut GroupedQuery, column: &Column, measure: Measure) -> Option<usize> {
    let (sum, extremes) =
        (matches!(measure, Measure::Sum(_)), matches!(measure, Measure::Least(_) | Measure::Greatest(_)));
    let is_exact = !(sum || extremes) || column.is_ordered && has_one_spelling(column);
    let field = own_field(column).filter(|_| is_exact && !is_reference(column))?;
    let at = query.statistics.iter().position(|(own, _)| *own == field).unwrap_or(query.statistics.len());
    if at == query.statistics.len() {
        query.statistics.push((field, RequiredStatistics::default()));
    }
    query.statistics[at].1.sum |= sum;
    query.statistics[at].1.extremes |= extremes;
    Some(at)
}

/// The field of the record itself that decides the column's value.
fn own_field(column: &Column) -> Option<FieldId> {
    match &column.start {
        Start::Field(path) if path.len() == 1 && column.is_queryable => Some(path[0]),
        _ => None,
    }
}

pub(super) fn is_reference(column: &Column) -> bool {
    !column.steps.is_empty() || matches!(column.content, Content::Id(_))
}

/// Whether equal values look the same: 1.0 and 1.00 do not, nor do 0 and -0.
fn has_one_spelling(column: &Column) -> bool {
    let has_any_scale = column.sql.ty == Type::Numeric && scale(column).is_none();
    !(spelling::is_spelled(column.sql.ty) || has_any_scale)
}

fn scale(column: &Column) -> Option<u32> {
    let Content::Value(field) = &column.content else { return None };
    field.precision.map(|precision| precision.scale)
}
