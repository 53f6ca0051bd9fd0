//! The result of a function: the records that it names are read through the caller's view, with the caller's selection.

use super::json::{JsonWriter, Written};
use super::level::{Child, Level, Resolver, references};
use super::roots::RootLevel;
use super::weights::Weights;
use crate::plan::call::CallPlan;
use crate::plan::tree::{ChildPlan, RecordField};
use crate::view::Record;
use crate::{ApiError, Code, ErrorKind, GlobalId, TransactionError};
use vivarium_storage::ValueRef;
use vivarium_storage::engine::Quoted;
use vivarium_storage::runtime::BoxFuture;

/// A function's result as the only field of a record, or the error of its root field.
pub(crate) type Returned = Result<Record, Box<ApiError>>;

impl Resolver<'_> {
    pub(super) fn call<'f>(
        &'f mut self,
        plan: &'f CallPlan,
        returned: Returned,
    ) -> BoxFuture<'f, Result<RootLevel, TransactionError>> {
        Box::pin(async move {
            let records_max = self.bound.call(plan.slot).records_max;
            let weights = Weights::result(self.bound, records_max);
            let level = match returned {
                Ok(record) => self.level(&plan.result, vec![record], &weights).await?,
                Err(failure) => return Ok(RootLevel::Function(Err(failure))),
            };
            if let Err(failure) = self.check_found(plan, &level) {
                return Ok(RootLevel::Function(Err(Box::new(failure))));
            }
            let records = match level.records[0].document().field(plan.field) {
                ValueRef::List(elements) => elements.iter().take(records_max).count(),
                _ => 1,
            };
            self.bound.count(records as f64)?;
            Ok(RootLevel::Function(Ok(level)))
        })
    }

    /// Fails unless the caller can read each record that is the result, or an element of it.
    fn check_found(&self, plan: &CallPlan, level: &Level) -> Result<(), ApiError> {
        let (RecordField::ToOne { field, .. }, [ChildPlan::Reference { record, .. }], [Child::Reference(found)]) =
            (&plan.result.fields[0].kind, &plan.result.children[..], &level.children[..])
        else {
            return Ok(());
        };
        let mut ids = Vec::new();
        references(level.records[0].document().field(*field), &[], &mut ids);
        let Some(document) = ids.into_iter().find(|id| found.place(*id).is_none()) else { return Ok(()) };
        let (view, collection) = (&self.reader.view, record.collection);
        let name = view.collection(collection).name.as_str();
        let failure = match view.hides(collection) {
            true => ApiError::new(Code::Forbidden, format!("You may not read the {name} that {} returns.", plan.name))
                .of_kind(ErrorKind::HiddenResult),
            false => {
                let id = GlobalId { collection, document };
                ApiError::new(Code::NotFound, format!("{} returns the {name} {id}, which does not exist.", plan.name))
            }
        };
        Err(failure.with("type", name))
    }
}

impl JsonWriter<'_> {
    pub(super) fn call(&mut self, plan: &CallPlan, level: &Level) -> Written {
        // The function may have copied anything into its result.
        self.quoted = Quoted::Any;
        if let (RecordField::ToOne { field, .. }, [ChildPlan::Reference { record, .. }], [Child::Reference(found)]) =
            (&plan.result.fields[0].kind, &plan.result.children[..], &level.children[..])
            && let ValueRef::List(ids) = level.records[0].document().field(*field)
        {
            let place = |id| if let ValueRef::Uuid(id) = id { found.place(id) } else { None };
            return self.list(ids.iter().map(place), |out, place| match place {
                Some(at) => out.record(record, &found.records[at], &found.children, at),
                None => out.null(),
            });
        }
        self.only_field(&plan.result, level)
    }
}
