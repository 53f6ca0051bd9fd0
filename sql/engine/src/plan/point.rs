//! Point plans: a `SELECT` from one table whose conditions give a whole unique key. How to find its row does not depend
//! on the values, so that is decided once, and an execution needs no scan.

use std::sync::Arc;

use super::{Expr, Node, Plan, condition::cannot_fail, equated};
use crate::{Row, Table, Value};

#[derive(Clone, Debug)]
pub(crate) struct Point {
    /// The same query as a scan: for `EXPLAIN`, and for values that the source does not look up.
    pub general: Plan,
    pub table: Arc<Table>,
    /// The columns of the key, and their values.
    pub key: Vec<usize>,
    pub values: Vec<Expr>,
    /// The columns to read, and the slot of each.
    pub columns: Vec<usize>,
    pub slots: Vec<usize>,
    /// The row that they are moved into.
    pub blank: Row,
    /// All conditions, also those that give the key.
    pub conditions: Arc<[Expr]>,
    pub outputs: Arc<[Expr]>,
}

impl Plan {
    /// Returns a point plan in place of a `Project`, if it has one.
    pub fn or_point(self) -> Plan {
        Point::of(&self).map_or(self, |point| Node::Point(Arc::new(point)).plan())
    }
}

impl Point {
    fn of(general: &Plan) -> Option<Point> {
        let Node::Project(input, width, outputs) = &**general else { return None };
        let Node::Filter(input, conditions) = &**input else { return None };
        let Node::Place(input, places, present) = &**input else { return None };
        let Node::Scan(table, columns) = &**input else { return None };
        let (columns, slots): (Vec<usize>, Vec<usize>) = places.iter().map(|(at, slot)| (columns[*at], *slot)).unzip();
        // A scan's filter could spare a row from a condition that fails for it.
        if !conditions.iter().all(|condition| equated(condition).is_some() || cannot_fail(condition)) {
            return None;
        }
        let value = |column: &usize| {
            let slot = slots[columns.iter().position(|each| each == column)?];
            conditions.iter().filter_map(equated).find(|(each, _)| *each == slot).map(|(_, value)| value.clone())
        };
        let mut unique = table.indexes.iter().filter(|index| index.is_unique);
        let (key, values) = unique.find_map(|index| {
            let values: Vec<Expr> = index.columns.iter().map(value).collect::<Option<_>>()?;
            Some((index.columns.clone(), values))
        })?;
        let mut blank = vec![Value::Null; *width];
        present.iter().for_each(|slot| blank[*slot] = Value::Bool(true));
        Some(Point {
            general: general.clone(),
            table: table.clone(),
            key,
            values,
            columns,
            slots,
            blank,
            conditions: conditions.clone(),
            outputs: outputs.clone(),
        })
    }
}
