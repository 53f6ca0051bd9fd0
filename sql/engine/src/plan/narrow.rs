//! Narrows the plan of a write to the columns that the statement needs, which are known only after its rows are bound.

use std::sync::Arc;

use super::{Expr, Node, Plan, Point, Slots};

impl Plan {
    /// Makes a plan over one table leave null the outputs that are not needed.
    pub fn narrow(&mut self, is_needed: impl Fn(usize) -> bool) {
        if let Some(narrow) = self.narrowed(&is_needed) {
            *self = narrow;
        }
    }

    /// Whether it only filters and projects the rows of one table.
    pub fn reads_one_table(&self) -> bool {
        let mut plan = self;
        while let Node::Project(input, ..) | Node::Filter(input, _) | Node::Place(input, ..) = &**plan {
            plan = input;
        }
        matches!(&**plan, Node::Scan(..) | Node::Point(_))
    }

    fn narrowed(&self, is_needed: &dyn Fn(usize) -> bool) -> Option<Plan> {
        let narrow = match &**self {
            Node::Point(point) => {
                let read = read_slots(&point.outputs, is_needed, &point.conditions);
                let places = point.columns.iter().copied().zip(point.slots.iter().copied());
                let (columns, slots) = places.filter(|(_, slot)| read.contains(slot)).unzip();
                Node::Point(Arc::new(Point { columns, slots, ..Point::clone(point) }))
            }
            Node::Project(input, width, outputs) => {
                let input = match &**input {
                    Node::Filter(placed, conditions) => {
                        let placed = placed.reading(&read_slots(outputs, is_needed, conditions))?;
                        Node::Filter(placed, conditions.clone()).plan().estimated(input.rows)
                    }
                    _ => input.reading(&read_slots(outputs, is_needed, &[]))?,
                };
                Node::Project(input, *width, outputs.clone())
            }
            _ => return None,
        };
        Some(narrow.plan().estimated(self.rows))
    }

    /// The same scan of a table, with only the columns of these slots.
    fn reading(&self, read: &Slots) -> Option<Plan> {
        let Node::Place(scan, places, present) = &**self else { return None };
        let Node::Scan(table, columns) = &**scan else { return None };

        let kept = places.iter().filter(|(_, slot)| read.contains(slot));
        let (columns, places): (Vec<usize>, Vec<(usize, usize)>) =
            kept.enumerate().map(|(position, (at, slot))| (columns[*at], (position, *slot))).unzip();
        let scan = Node::Scan(table.clone(), columns).plan().estimated(scan.rows);
        Some(Node::Place(scan, places.into(), *present).plan().estimated(self.rows))
    }
}

/// The slots that the needed outputs and all conditions read.
fn read_slots(outputs: &[Expr], is_needed: &dyn Fn(usize) -> bool, conditions: &[Expr]) -> Slots {
    let needed = outputs.iter().enumerate().filter(|(at, _)| is_needed(*at)).map(|(_, output)| output);
    needed.chain(conditions).flat_map(Expr::slots).collect()
}
