//! The type of each export that a schema names.

use super::{Direction, Named, array, enumeration, nullable, object, scalar};
use crate::catalog::{Argument, ArgumentKind, Catalog, Field, FieldKind, List, Trigger, TypeId};
use std::collections::BTreeMap;

/// The members of the interface `Functions`. An export with several uses takes the argument of each.
pub(super) fn members(catalog: &Catalog, named: &mut Named) -> String {
    let (logic, mut types) = (&catalog.logic, Types { catalog, named });
    let mut exports: BTreeMap<&str, (Vec<String>, Option<String>)> = BTreeMap::new();
    for function in &logic.functions {
        let result =
            types.field(&function.field, Direction::Gives) + if function.field.required { "" } else { " | void" };
        exports.insert(&function.field.name, (vec![types.arguments(&function.arguments)], Some(result)));
    }
    let triggers = Vec::from_iter(logic.triggers.iter().map(|each| (&each.run, types.changes(each))));
    let hooks = logic.hooks.iter().map(|each| (&each.run, "HookRequest".to_owned()));
    let schedules = logic.schedules.iter().map(|each| (&each.run, "{ time: string }".to_owned()));
    for (name, argument) in
        triggers.into_iter().chain(hooks).chain(schedules).chain(logic.mail.iter().map(|run| (run, "Mail".to_owned())))
    {
        let (arguments, _) = exports.entry(name).or_default();
        arguments.extend((!arguments.contains(&argument)).then_some(argument));
    }
    let member = |(name, (arguments, result)): (&str, (Vec<String>, Option<String>))| {
        let result = result.map(|result| format!(", {result}")).unwrap_or_default();
        let kind = if logic.is_action(name) { "Action" } else { "Export" };
        format!("  {}: {kind}<{}{result}>;\n", serde_json::json!(name), arguments.join(" | "))
    };
    exports.into_iter().map(member).collect()
}

struct Types<'a> {
    catalog: &'a Catalog,
    named: &'a mut Named,
}

impl Types<'_> {
    /// Inputs are written in place: the function gets their defaults, which `Schema` would show as optional.
    fn arguments(&mut self, arguments: &[Argument]) -> String {
        object(arguments.iter().map(|argument| {
            let one = match &argument.kind {
                ArgumentKind::Scalar(kind) => scalar(Some(*kind), Direction::Gets).to_owned(),
                ArgumentKind::Enum(id) => self.enumeration(*id),
                ArgumentKind::Upload => super::UPLOAD.to_owned(),
                ArgumentKind::Input(name) => self.arguments(&self.catalog.logic.input(name).fields),
            };
            (
                argument.name.as_str(),
                !argument.required && argument.default.is_none(),
                wrapped(one, argument.list, argument.required),
            )
        }))
    }

    fn changes(&mut self, trigger: &Trigger) -> String {
        let collection = self.catalog.collection(trigger.collection).expect("a catalog resolves its triggers");
        let stored = format!("{{ id: string }} & {}", self.fields(&collection.fields, Direction::Gets));
        self.named.insert(collection.name.clone(), stored);
        let kinds = Vec::from_iter(trigger.on.iter().map(|kind| format!("\"{}\"", kind.name())));
        format!("Change<Schema.{}, {}>[]", collection.name, kinds.join(" | "))
    }

    fn fields(&mut self, fields: &[Field], direction: Direction) -> String {
        let is_shown = |field: &&Field| field.is_shown_by_default();
        object(fields.iter().filter(is_shown).map(|field| {
            (field.name.as_str(), direction == Direction::Gives && !field.required, self.field(field, direction))
        }))
    }

    fn field(&mut self, field: &Field, direction: Direction) -> String {
        let one = match (field.kind, direction) {
            (FieldKind::Scalar(kind), _) => scalar(Some(kind), direction).to_owned(),
            (FieldKind::Enum(id), _) => self.enumeration(id),
            (FieldKind::Embedded(id), _) => {
                self.fields(&self.catalog.embedded(id).expect("a catalog resolves its own types").fields, direction)
            }
            (_, Direction::Gets) => "{ id: string }".to_owned(),
            (_, Direction::Gives) => "string | { id: string }".to_owned(),
        };
        wrapped(one, field.list, field.required)
    }

    fn enumeration(&mut self, id: TypeId) -> String {
        let each = self.catalog.enum_type(id).expect("a catalog resolves its own types");
        enumeration(&each.name, each.values.iter().map(|value| value.name.as_str()), self.named)
    }
}

fn wrapped(one: String, list: Option<List>, required: bool) -> String {
    match list {
        Some(list) => nullable(array(&nullable(one, list.element_required)), required),
        None => nullable(one, required),
    }
}
