//! Writes `__schema`, `__type` and federation's `_service`.
//!
//! Introspection has no plan. Its types are recursive, and most of a selection often lies below a null, so a selection
//! is flattened only when a value needs it.

use super::introspection::{Introspected, Object, Resolved};
use super::json::{JsonWriter, Written};
use crate::api::federation::SERVICE_TYPE;
use crate::plan::Plan;
use crate::plan::document::PreparedDocument;
use crate::plan::tree::{Selected, ServiceField};
use crate::plan::variables::Variables;
use crate::{ApiError, Code, Input};
use apollo_compiler::Node;
use apollo_compiler::executable::{Field, Selection, SelectionSet, Value};
use std::collections::BTreeSet;
use vivarium_storage::meter;

/// What the meter is charged for flattening one selection, or for listing one object.
const ITEM_STEPS: usize = 64;

/// What the introspection of one operation is written from.
pub(crate) struct Introspection<'a> {
    pub(crate) api: Introspected<'a>,
    pub(crate) prepared: &'a PreparedDocument,
    pub(crate) plan: &'a Plan,
    pub(crate) variables: &'a Variables,
    /// Empty unless the operation selects `_service`.
    pub(crate) subgraph_sdl: String,
}

/// A field of the response, with all selections of its key.
type Member<'a> = Selected<Vec<&'a Field>>;

impl<'a> Introspection<'a> {
    fn root(&self, field: &Field) -> Result<Resolved<'a>, ApiError> {
        if field.name == "__schema" {
            return Ok(Resolved::Object(Object::Schema));
        }
        let name = field.specified_argument_by_name("name");
        let text = match name.and_then(|name| self.variable(name)) {
            Some(Input::String(text)) => Some(text.as_str()),
            _ => name.and_then(|name| name.as_str()),
        };
        Ok(self.api.named(text.ok_or_else(|| null_argument("name"))?))
    }

    fn resolve(&self, object: Object<'a>, field: &Field) -> Result<Resolved<'a>, ApiError> {
        let include_deprecated = field.specified_argument_by_name("includeDeprecated");
        let includes_deprecated = self.boolean("includeDeprecated", include_deprecated)? == Some(true);
        let mut resolved = self.api.resolve(object, &field.name);
        if let Resolved::Objects(objects) = &mut resolved {
            meter::charge(objects.len() * ITEM_STEPS);
            objects.retain(|object| includes_deprecated || object.deprecation().is_none());
        }
        Ok(resolved)
    }

    /// The fields that are selected below `fields`, in response order.
    fn members(&self, fields: &[&'a Field]) -> Result<Vec<Member<'a>>, ApiError> {
        let mut members = Vec::new();
        let mut spread = BTreeSet::new();
        for set in fields.iter().filter_map(|field| field.selection_set.as_ref()) {
            self.collect(set, &mut spread, &mut members)?;
        }
        Ok(members)
    }

    /// No introspection type is abstract, so each fragment of a valid document applies.
    fn collect(
        &self,
        set: &'a SelectionSet,
        spread: &mut BTreeSet<&'a str>,
        members: &mut Vec<Member<'a>>,
    ) -> Result<(), ApiError> {
        for selection in &set.selections {
            meter::charge(ITEM_STEPS);
            if self.condition(selection, "skip")? == Some(true) || self.condition(selection, "include")? == Some(false)
            {
                continue;
            }
            match selection {
                Selection::Field(field) => {
                    let key = field.response_name().as_str();
                    meter::charge(key.len());
                    match members.iter_mut().find(|member| *member.key == *key) {
                        Some(member) => member.kind.push(field),
                        None => members.push(Selected::new(key, members.len(), (0, 0), vec![&**field])),
                    }
                }
                Selection::InlineFragment(fragment) => self.collect(&fragment.selection_set, spread, members)?,
                Selection::FragmentSpread(found) => {
                    let name = found.fragment_name.as_str();
                    meter::charge(name.len());
                    if let Some(fragment) = self.prepared.document.fragments.get(name).filter(|_| spread.insert(name)) {
                        self.collect(&fragment.selection_set, spread, members)?;
                    }
                }
            }
        }
        Ok(())
    }

    fn condition(&self, selection: &Selection, directive: &str) -> Result<Option<bool>, ApiError> {
        self.boolean("if", selection.directives().get(directive).and_then(|it| it.specified_argument_by_name("if")))
    }

    /// The value of an argument of type `Boolean!`, if it has one.
    fn boolean(&self, argument: &str, value: Option<&Node<Value>>) -> Result<Option<bool>, ApiError> {
        let Some(value) = value else { return Ok(None) };
        match self.variable(value) {
            Some(Input::Bool(value)) => Ok(Some(*value)),
            Some(_) => Err(null_argument(argument)),
            None => Ok(value.to_bool()),
        }
    }

    /// The value of the variable that `value` names, if it names one that has a value.
    fn variable(&self, value: &Value) -> Option<&'a Input> {
        let name = value.as_variable()?;
        let definitions = &self.prepared.operation.variables;
        meter::charge(definitions.len() + name.len());
        let at = definitions.iter().position(|definition| definition.name == *name)?;
        self.variables.get(at).map(Input::source)
    }
}

impl JsonWriter<'_> {
    /// Writes the root field with this response key.
    pub(super) fn introspection(&mut self, key: &str) -> Written {
        let source = self.introspection.expect("only queries have introspection, and their writer has its source");
        if let Some((_, fields)) = source.plan.services.iter().find(|(known, _)| known == key) {
            return self.object(fields, |out, _, field| match field.kind {
                ServiceField::Typename => out.text(SERVICE_TYPE),
                ServiceField::Sdl => out.text(&source.subgraph_sdl),
            });
        }

        let fields = source.plan.introspection.iter().filter(|field| field.response_name() == key);
        let fields = Vec::from_iter(fields.map(|field| &**field));
        let resolved = source.root(fields[0]).map_err(|failure| self.refuse(failure))?;
        self.resolved(source, resolved, &fields)
    }

    /// Writes the value of `fields`, which share a response key.
    fn resolved<'a>(&mut self, source: &Introspection<'a>, value: Resolved<'a>, fields: &[&'a Field]) -> Written {
        match value {
            Resolved::Null => self.null(),
            Resolved::Boolean(value) => self.boolean(value),
            Resolved::Text(text) => self.text(&text),
            Resolved::Texts(texts) => self.list(texts.into_iter(), |out, text| out.text(text)),
            Resolved::Objects(objects) if objects.is_empty() => self.raw(b"[]"),
            Resolved::Objects(objects) => {
                let members = source.members(fields).map_err(|failure| self.refuse(failure))?;
                self.list(objects.into_iter(), |out, object| out.introspected(source, object, &members))
            }
            Resolved::Object(object) => {
                let members = source.members(fields).map_err(|failure| self.refuse(failure))?;
                self.introspected(source, object, &members)
            }
        }
    }

    fn introspected<'a>(&mut self, source: &Introspection<'a>, object: Object<'a>, members: &[Member<'a>]) -> Written {
        self.object(members, |out, _, member| {
            let resolved = source.resolve(object, member.kind[0]).map_err(|failure| out.refuse(failure))?;
            out.resolved(source, resolved, &member.kind)
        })
    }
}

fn null_argument(name: &str) -> ApiError {
    let message = format!("The argument \"{name}\" is null, and its type allows no null: give its variable a value.");
    ApiError::new(Code::BadUserInput, message)
}
