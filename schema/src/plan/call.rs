//! The call of a function: its arguments, and the selection over its result.
//!
//! The result is planned as the only field of a record that is not stored, so it is read and written like any field.

use super::bind::Binder;
use super::build::Builder;
use super::collect::CollectedField;
use super::selection::{SelectionScope, location, selected};
use super::template::Template;
use super::tree::{Leaf, RecordField, RecordPlan, Root, Selected, Slot};
use crate::catalog::{FieldKind, RootFunction, Scalar};
use crate::file::correct_uploads;
use crate::function::arguments_json;
use crate::{ApiError, Code, Input};
use apollo_compiler::executable::Operation;
use std::borrow::Cow;
use vivarium_storage::{CollectionId, FieldId, meter};

/// Four times the default size of a request. Defaults and repeated variables can make arguments larger than their request.
const ARGUMENTS_BYTES_MAX: usize = 4 << 20;
/// With a larger heap, arguments may take one such part of it.
const HEAP_PARTS: usize = 8;
/// They describe the one transaction of an operation.
const TRANSACTION_DIRECTIVES: [&str; 4] = ["asOf", "consistency", "preview", "withoutTriggers"];

/// A root field with `@function` or `@action`.
#[derive(Debug)]
pub(crate) struct CallPlan {
    pub(crate) name: Box<str>,
    pub(crate) slot: usize,
    pub(crate) required: bool,
    pub(crate) is_action: bool,
    /// The field of `result`.
    pub(crate) field: FieldId,
    /// It has one field. A `ToOne` may hold a list.
    pub(crate) result: RecordPlan,
}

/// The arguments of a call.
#[derive(Debug)]
pub(crate) struct CallSlot {
    name: Box<str>,
    pub(super) location: (u32, u32),
    /// An object.
    arguments: Template,
}

/// A call with its variables filled in.
#[derive(Debug)]
pub(crate) struct BoundCall {
    /// A JSON object.
    pub(crate) arguments: String,
    /// The most that its result counts as in the cost. The length of a list is not known before the call.
    pub(crate) records_max: usize,
}

impl<'d> Builder<'d> {
    pub(super) fn call(&mut self, field: &CollectedField<'d>, function: &'d RootFunction) -> Result<Root, ApiError> {
        let (declared, location) = (&function.field, location(self.lines, field));
        if self.conditions.operation.is_mutation() && !function.is_mutation {
            let message = format!("The function {} cannot be called in a payload: send a query for it.", declared.name);
            return Err(ApiError {
                locations: vec![location],
                ..ApiError::new(Code::GraphqlValidationFailed, message)
            });
        }
        let given = function
            .arguments
            .iter()
            .filter_map(|each| Some((each.name.clone(), self.argument(field.field(), &each.name)?)));
        let (name, arguments) = (Box::<str>::from(declared.name.as_str()), Template::Object(given.collect()));
        let slot = self.slot(Slot::Call(Box::new(CallSlot { name: name.clone(), location, arguments })));
        self.within.push(slot);
        let mut children = Vec::new();
        let kind = match (declared.kind, declared.list) {
            // A stored field of this type takes an argument "path", which here would be the function's own.
            (FieldKind::Scalar(Scalar::Json), None) => Ok(RecordField::Leaf {
                field: declared.id,
                leaf: Leaf::Scalar(Scalar::Json),
                required: declared.required,
            }),
            _ => self.record_field(
                &SelectionScope { type_name: "", path: &[], collection: None },
                declared,
                field,
                &mut children,
            ),
        };
        self.within.pop();
        let result =
            RecordPlan { collection: CollectionId(0), fields: vec![selected(self.lines, field, 0, kind?)], children };
        let is_action = function.is_action;
        Ok(Root::Function(Box::new(CallPlan {
            name,
            slot,
            required: declared.required,
            is_action,
            field: declared.id,
            result,
        })))
    }
}

/// Whether an operation with these roots is an action.
///
/// # Errors
/// It has an action beside something that belongs to a transaction.
pub(super) fn is_action(operation: &Operation, roots: &[Selected<Root>]) -> Result<bool, ApiError> {
    let Some((root, call)) = action_among(roots) else { return Ok(false) };
    let fields = roots.iter().filter(|root| !matches!(root.kind, Root::Typename(_))).count();
    let message = match TRANSACTION_DIRECTIVES.into_iter().find(|name| operation.directives.has(name)) {
        Some(directive) => {
            format!("{} is an action, which runs outside any transaction: leave out @{directive}.", call.name)
        }
        None if fields > 1 => {
            format!("{} is an action, which shares no transaction with other fields: send it alone.", call.name)
        }
        None => return Ok(true),
    };
    Err(ApiError { locations: vec![root.location], ..ApiError::new(Code::GraphqlValidationFailed, message) })
}

pub(super) fn action_among(roots: &[Selected<Root>]) -> Option<(&Selected<Root>, &CallPlan)> {
    roots.iter().find_map(|root| match &root.kind {
        Root::Function(call) if call.is_action => Some((root, &**call)),
        _ => None,
    })
}

impl Binder<'_> {
    pub(super) fn call(&self, slot: &CallSlot) -> Result<BoundCall, ApiError> {
        let function = self.catalog.logic.function(&slot.name).expect("a plan is used with its own catalog");
        let mut given = slot.arguments.bind(self.variables).unwrap_or(Cow::Owned(Input::Null));
        if self.catalog.upload_type.is_some() {
            correct_uploads(self.catalog, &function.arguments, given.to_mut());
        }
        let arguments = arguments_json(self.catalog, &function.arguments, &given)?;
        let limit = ARGUMENTS_BYTES_MAX.max(self.limits.function_heap_bytes_max / HEAP_PARTS);
        if arguments.len() > limit {
            let message = format!(
                "The arguments of {} take more than {limit} bytes as JSON. Send a file in a multipart request, or \
                 raise limits.function_heap_bytes_max.",
                slot.name
            );
            return Err(ApiError::new(Code::QueryTooComplex, message).with("limit", limit));
        }
        meter::keep(arguments.len());
        Ok(BoundCall { arguments, records_max: function.field.list.map_or(1, |_| self.limits.page_default) })
    }
}
