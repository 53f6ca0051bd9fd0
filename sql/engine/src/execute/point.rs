//! Runs point plans: one lookup in the source, in place of a scan and its operators.

use std::sync::Arc;

use super::{Env, Projection, Pushdown, Stream, optional, pushdown::can_equal};
use crate::{Lookup, Result, Row, plan::Point};

impl Env {
    pub(super) fn point(&self, point: &Arc<Point>, pushdown: Pushdown) -> Result<Stream> {
        // The filters of an outer query could spare the row from an output that fails for it.
        let found = if pushdown.filters.is_empty() { self.look_up(point)? } else { None };
        let Some(rows) = found else { return self.open(&point.general, &[], pushdown) };
        let mut memory = self.context.reserve();
        rows.iter().try_for_each(|row| memory.hold(row))?;
        let (env, point) = (self.clone(), point.clone());
        let mut stream = Stream::new(rows.into_iter().filter_map(move |row| {
            memory.release();
            env.complete(&point, row).transpose()
        }));
        stream.ordered = true;
        Ok(stream)
    }

    /// Returns `None` if only a scan can tell what a value of the key does.
    fn look_up(&self, point: &Point) -> Result<Option<Vec<Row>>> {
        let Some(mut values) = optional(self.evaluate_all(&point.values, &[]))? else { return Ok(None) };
        let mut parts = point.key.iter().zip(&mut values);
        if !parts.all(|(column, value)| !value.is_null() && can_equal(&point.table, *column, value)) {
            return Ok(None);
        }
        self.context.source.look_up(&point.table, &Lookup { columns: &point.columns, key: &point.key, values: &values })
    }

    /// Returns the outputs for the row that was found, if it satisfies the conditions.
    fn complete(&self, point: &Point, found: Row) -> Result<Option<Row>> {
        let mut row = point.blank.clone();
        point.slots.iter().zip(found).for_each(|(slot, value)| row[*slot] = value);
        if !self.holds(point.conditions.iter(), &row)? {
            return Ok(None);
        }
        Projection::new(point.outputs.clone()).apply(self, row).map(Some)
    }
}
