//! Writes derived fields, and the depth of an edge.

use super::json::{JsonWriter, Null, Written};
use super::level::{Child, ConnectionLevel};
use crate::ApiError;
use crate::plan::tree::{ChildPlan, RecordField, Selected};
use crate::view::overflow;
use vivarium_storage::Value;
use vivarium_storage::engine::Quoted;

impl JsonWriter<'_> {
    /// Writes the derived value, or the one record of a computed relation, of the record at `at` in its level.
    pub(super) fn derived(
        &mut self,
        selected: &Selected<RecordField>,
        child: (&ChildPlan, &Child),
        at: usize,
    ) -> Written {
        match (&selected.kind, child) {
            (RecordField::Derived { leaf, required, .. }, (_, Child::Derived(values))) => match &values[at] {
                Ok(Value::Null) => self.absent(*required, selected),
                Ok(value) => {
                    // It has values of other records.
                    self.quoted = Quoted::Any;
                    self.leaf(leaf, value.scalar().expect("derived values are scalars"));
                    Ok(())
                }
                Err(fragment) => {
                    let failure = overflow(&format!("The field {}", selected.key), fragment);
                    self.report(ApiError { locations: vec![selected.location], ..failure })?;
                    if *required { Err(Null) } else { self.null() }
                }
            },
            (RecordField::First { required, .. }, (ChildPlan::Merged(plan, _), Child::Merged(level))) => {
                let page = level.pages[at];
                if page.count == 0 {
                    return self.absent(*required, selected);
                }
                let (member, place) = level.order[page.start];
                let record = &level.records[member][place];
                self.nullable_unless(*required, |out| {
                    out.record(&plan.views[0][member], record, &level.views[0][member], place)
                })
            }
            _ => unreachable!("each child was read as it was planned"),
        }
    }

    pub(super) fn depth(&mut self, level: &ConnectionLevel, at: usize) -> Written {
        match level.depths.get(at) {
            Some(depth) => self.raw(depth.to_string().as_bytes()),
            None => self.null(),
        }
    }
}
