//! Document to tree: the roots of an operation. Types decide what a field is; the document is valid.

use super::collect::CollectedField;
use super::lines::Lines;
use super::selection::json_string;
use super::template::{Template, Templates};
use super::tree::ServiceField;
use super::tree::{Freshness, Plan, Root, Selected, Slot};
use super::variables::{USER, Variables};
use super::{Limits, mutation};
use crate::api::federation::{ENTITIES, SERVICE, SERVICE_TYPE};
use crate::catalog::{Catalog, Collection, ME};
use crate::{ApiError, Code, Input};
use apollo_compiler::executable::{Field, Operation, OperationType, SelectionSet};
use apollo_compiler::validation::Valid;
use apollo_compiler::{ExecutableDocument, Node, Schema};
use std::cell::Cell;
use std::ops::Range;
use vivarium_storage::IndexId;

/// Builds the plan of one operation.
pub(super) struct Builder<'d> {
    pub(super) schema: &'d Valid<Schema>,
    pub(super) catalog: &'d Catalog,
    pub(super) document: &'d ExecutableDocument,
    pub(super) lines: &'d Lines,
    pub(super) conditions: Conditions<'d>,
    pub(super) limits: &'d Limits,
    /// Fields flattened so far.
    pub(super) fields: usize,
    pub(super) slots: Vec<Slot>,
    /// Unique indexes that lead from records to the ones that refer to them.
    pub(super) followed: Vec<IndexId>,
    /// The slots of the connections that enclose the current field.
    pub(super) within: Vec<usize>,
    introspection: Vec<Node<Field>>,
    names_user: Cell<bool>,
    services: Vec<(String, Vec<Selected<ServiceField>>)>,
    pub(super) reads_past: bool,
    pub(super) past_slots: Vec<Range<usize>>,
}

/// The values of the variables of `@skip` and `@include`.
pub(super) struct Conditions<'d> {
    pub(super) operation: &'d Operation,
    pub(super) variables: &'d Variables,
}

impl Conditions<'_> {
    pub(super) fn holds(&self, variable: &str) -> bool {
        let place = self.operation.variables.iter().position(|definition| definition.name == variable);
        place.and_then(|at| self.variables.get(at)) == Some(&Input::Bool(true))
    }
}

impl<'d> Builder<'d> {
    pub(super) fn new(
        schema: &'d Valid<Schema>,
        catalog: &'d Catalog,
        limits: &'d Limits,
        (document, lines): (&'d ExecutableDocument, &'d Lines),
        conditions: Conditions<'d>,
    ) -> Builder<'d> {
        Builder {
            schema,
            catalog,
            document,
            lines,
            conditions,
            limits,
            fields: 0,
            slots: Vec::new(),
            followed: Vec::new(),
            within: Vec::new(),
            introspection: Vec::new(),
            names_user: Cell::new(false),
            services: Vec::new(),
            reads_past: false,
            past_slots: Vec::new(),
        }
    }

    /// The plan of the operation.
    pub(super) fn plan(mut self, operation: &'d Operation) -> Result<Plan, Vec<ApiError>> {
        let sets = [&operation.selection_set];
        let roots = match operation.operation_type {
            OperationType::Query => self.query_roots(&sets),
            OperationType::Mutation => self.members("Mutation", &sets, Self::mutation_root),
            OperationType::Subscription => self.members("Subscription", &sets, Self::subscription_root),
        };
        let roots = roots.map_err(|failure| vec![failure])?;
        if operation.is_subscription() && roots.len() != 1 {
            let message = "A subscription has exactly one root field: subscribe to each field separately.";
            return Err(vec![ApiError::new(Code::GraphqlValidationFailed, message)]);
        }
        if roots.len() > self.limits.root_fields_max {
            let limit = self.limits.root_fields_max;
            let setting = self.limits.setting_of_fields(limit, "limits.root_fields_max");
            let message = format!("The operation has more than {limit} root fields ({setting}).");
            return Err(vec![ApiError::new(Code::QueryTooComplex, message).with("limit", limit)]);
        }
        let is_action = super::call::is_action(operation, &roots).map_err(|failure| vec![failure])?;
        let directive = |name: &str, argument: &str| {
            let directive = operation.directives.get(name)?;
            directive.specified_argument_by_name(argument)
        };
        let idempotency = directive("idempotent", "key").map(|value| self.untyped(value));
        let consistency = directive("consistency", "level").map(|level| Freshness {
            level: self.untyped(level),
            age_max: directive("consistency", "maxStaleness").map(|value| self.untyped(value)),
        });
        let names_user = self.names_user.get();
        let Builder { slots, followed, introspection, services, reads_past, past_slots, .. } = self;
        let (mutation, subscription) = (operation.is_mutation(), operation.is_subscription());
        Ok(Plan {
            mutation,
            subscription,
            is_action,
            roots,
            slots,
            followed,
            consistency,
            idempotency,
            is_preview: operation.directives.has("preview"),
            skips_triggers: operation.directives.has("withoutTriggers"),
            introspection,
            names_user,
            services,
            reads_past,
            past_slots,
        })
    }

    /// The fields of `Query`, at the root or in a payload.
    pub(super) fn query_roots(&mut self, sets: &[&'d SelectionSet]) -> Result<Vec<Selected<Root>>, ApiError> {
        self.members("Query", sets, Self::query_root)
    }

    fn query_root(&mut self, field: &CollectedField<'d>) -> Result<Root, ApiError> {
        Ok(match field.name() {
            "__typename" => Root::Typename(json_string("Query")),
            "__schema" | "__type" | SERVICE => {
                if self.conditions.operation.is_mutation() {
                    let message = "Introspection is only allowed in queries: send it separately from the mutation.";
                    let mut failure = ApiError::new(Code::GraphqlValidationFailed, message);
                    failure.locations = vec![super::selection::location(self.lines, field)];
                    return Err(failure);
                }
                if field.name() == SERVICE {
                    let kind = |_: &mut Self, field: &CollectedField<'d>| {
                        Ok(if field.name() == "sdl" { ServiceField::Sdl } else { ServiceField::Typename })
                    };
                    let fields = self.members(SERVICE_TYPE, &field.selections(), kind)?;
                    self.services.push((field.key.to_owned(), fields));
                } else {
                    self.introspection.extend(field.fields.iter().copied().cloned());
                }
                Root::Introspection
            }
            "node" => {
                let slot = self.slot(Slot::Ids(self.argument(field.field(), "id").expect("id is required")));
                Root::Node { slot, variants: self.variants(slot, field)? }
            }
            "nodes" => {
                let slot = self.slot(Slot::Ids(self.argument(field.field(), "ids").expect("ids is required")));
                Root::Nodes { slot, variants: self.variants(slot, field)? }
            }
            ENTITIES => {
                let representations = self.argument(field.field(), "representations").expect("it is required");
                let slot = self.slot(Slot::Ids(representations));
                Root::Nodes { slot, variants: self.variants(slot, field)? }
            }
            name => {
                let catalog = self.catalog;
                if let Some(function) = catalog.logic.function(name) {
                    return self.call(field, function);
                }
                if let Some(users) = catalog.me().filter(|_| name == ME) {
                    let by = self.noted(Template::Object(vec![("id".to_owned(), Template::Variable(USER))]));
                    let slot = self.slot(Slot::Key { collection: users.id, by, index: None });
                    return Ok(Root::Get { slot, record: self.record(users, &field.selections())? });
                }
                if let Some(collection) =
                    catalog.collections.iter().find(|each| each.has_history_field() && each.history_field() == name)
                {
                    return Ok(Root::History(self.history(field, collection)?));
                }
                if let Some(collection) = catalog.collections.iter().find(|collection| collection.singular == name) {
                    let by = self.argument(field.field(), "by").expect("by is required");
                    let index = match &by {
                        Template::Object(fields) => fields.first().map(|(name, _)| name.as_str()),
                        _ => None,
                    };
                    let index = index.and_then(|name| collection.key_named(catalog, name)).map(|index| index.id);
                    let slot = self.slot(Slot::Key { collection: collection.id, by, index });
                    return Ok(Root::Get { slot, record: self.record(collection, &field.selections())? });
                }
                if let Some(abstract_type) =
                    catalog.abstract_types.iter().find(|abstract_type| abstract_type.plural == name)
                {
                    return Ok(Root::AbstractType(self.abstract_type(field, abstract_type)?));
                }
                match catalog.collections.iter().find(|collection| collection.plural == name) {
                    Some(collection) => Root::List(self.connection(field, collection, None)?),
                    None => Root::Kv(self.kv(field)?),
                }
            }
        })
    }

    fn mutation_root(&mut self, field: &CollectedField<'d>) -> Result<Root, ApiError> {
        if let Some(function) = self.catalog.logic.function(field.name()) {
            return self.call(field, function);
        }
        Ok(match mutation::action_named(self.catalog, field.name()) {
            Some((collection, action)) => Root::Write(Box::new(self.write(field, collection, action)?)),
            None if field.name() == "__typename" => Root::Typename(json_string("Mutation")),
            None => Root::Kv(self.kv(field)?),
        })
    }

    fn subscription_root(&mut self, field: &CollectedField<'d>) -> Result<Root, ApiError> {
        let (catalog, name) = (self.catalog, field.name());
        match catalog.collections.iter().find(|each| each.operations.subscribe && each.changes_field() == name) {
            Some(collection) if catalog.root_field_owner(name).is_none() => {
                Ok(Root::Changes(self.changes(field, collection)?))
            }
            _ => self.query_root(field),
        }
    }

    /// What is selected of a Node, for each collection.
    fn variants(&mut self, slot: usize, field: &CollectedField<'d>) -> Result<Vec<super::tree::RecordPlan>, ApiError> {
        let catalog = self.catalog;
        self.within.push(slot);
        let of = |collection: &'d Collection| self.record(collection, &field.selections());
        let variants = catalog.collections.iter().map(of).collect();
        self.within.pop();
        variants
    }

    /// An argument as the document gives it; its default otherwise.
    pub(super) fn argument(&self, field: &Node<Field>, name: &str) -> Option<Template> {
        let definition = field.definition.arguments.iter().find(|argument| argument.name == name)?;
        let default = definition.default_value.as_ref();
        let given = field.specified_argument_by_name(name).or(default)?;
        Some(self.noted(self.templates().given(&definition.ty, default, given)))
    }

    pub(super) fn slot(&mut self, slot: Slot) -> usize {
        self.slots.push(slot);
        self.slots.len() - 1
    }

    /// Records whether an argument makes the result depend on who the caller is.
    fn noted(&self, argument: Template) -> Template {
        self.names_user.set(self.names_user.get() || argument.names_user());
        argument
    }

    fn untyped(&self, value: &apollo_compiler::executable::Value) -> Template {
        self.templates().template(&apollo_compiler::ty!(String), value)
    }

    fn templates(&self) -> Templates<'_> {
        Templates { schema: self.schema, variables: &self.conditions.operation.variables }
    }
}

/// An internal error: the API has a field that the plan builder does not know.
pub(super) fn unplanned(field: &Field) -> ApiError {
    ApiError::new(Code::InternalServerError, format!("no plan for the field {}", field.name))
}
