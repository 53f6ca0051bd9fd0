//! The fields that no generated step has written. A run says nothing about the checks and triggers that read them.

use crate::application::file::{Application, Operation, Variables};
use crate::application::record::Record;
use std::collections::BTreeSet;
use vivarium_schema::catalog::{Field, FieldKind};

/// The fields that an input can set, and that no successful step has set so far.
#[derive(Default)]
pub struct FieldCoverage {
    /// As `Type.field`.
    unwritten: BTreeSet<String>,
}

impl FieldCoverage {
    /// Begins with all of them.
    pub fn new(workload: &Application) -> FieldCoverage {
        let is_input = |field: &&Field| {
            let has_own_side = field.is_stored() || matches!(field.kind, FieldKind::ManyToMany { .. });
            has_own_side && field.is_written() && field.auto_increment.is_none() && !field.defaults_to_caller()
        };
        let mut unwritten = BTreeSet::new();
        for collection in workload.catalog.collections.iter().filter(|it| it.operations.create || it.operations.update)
        {
            let fields = collection.fields.iter().filter(is_input);
            unwritten.extend(fields.map(|field| format!("{}.{}", collection.name, field.name)));
        }
        FieldCoverage { unwritten }
    }

    /// Adds one seed.
    pub fn add(&mut self, record: &Record, workload: &Application) {
        for step in record.steps.iter().filter(|step| step.has_succeeded()) {
            if let Some(declared) = workload.steps().find(|declared| declared.operation.name == step.operation) {
                self.add_step(&declared.operation, &step.variables, workload);
            }
        }
    }

    /// The line of the last table, if any field is left.
    pub fn row(&self) -> Option<String> {
        let names = Vec::from_iter(self.unwritten.iter().map(String::as_str));
        (!names.is_empty()).then(|| format!("  no step wrote {}", names.join(", ")))
    }

    fn add_step(&mut self, operation: &Operation, variables: &Variables, workload: &Application) {
        for argument in &operation.arguments {
            let mut collections = workload.catalog.collections.iter();
            let collection = collections.find(|it| it.create_type() == argument.of || it.update_type() == argument.of);
            let Some(collection) = collection else { continue };
            for name in argument.with_values(variables).as_object().into_iter().flat_map(|members| members.keys()) {
                self.unwritten.remove(&format!("{}.{name}", collection.name));
            }
        }
    }
}
