//! The objects of introspection, and the values of their fields (section 4 of the specification).
//!
//! The GraphQL library can execute introspection too, but it builds the whole result as a tree, which no limit can end.

use apollo_compiler::ast::{DirectiveDefinition, EnumValueDefinition, FieldDefinition, InputValueDefinition, Type};
use apollo_compiler::collections::HashMap;
use apollo_compiler::schema::{Directive, ExtendedType, Implementers};
use apollo_compiler::{Name, Node, Schema};
use std::borrow::Cow;

/// The API that is introspected.
#[derive(Clone, Copy)]
pub(crate) struct Introspected<'a> {
    pub(crate) schema: &'a Schema,
    pub(crate) implementers: &'a HashMap<Name, Implementers>,
}

/// A value of one of the introspection types.
#[derive(Clone, Copy)]
pub(super) enum Object<'a> {
    Schema,
    Named(&'a ExtendedType),
    /// A list type, with the type of its elements.
    List(&'a Type),
    /// A type that is not null, as a whole.
    NonNull(&'a Type),
    Directive(&'a DirectiveDefinition),
    Field(&'a FieldDefinition),
    EnumValue(&'a EnumValueDefinition),
    InputValue(&'a InputValueDefinition),
}

/// The value of a field.
pub(super) enum Resolved<'a> {
    Null,
    Boolean(bool),
    Text(Cow<'a, str>),
    Texts(Vec<&'a str>),
    Object(Object<'a>),
    Objects(Vec<Object<'a>>),
}

impl<'a> Object<'a> {
    /// Its `@deprecated`.
    pub(super) fn deprecation(self) -> Option<&'a Node<Directive>> {
        match self {
            Object::Directive(definition) => definition.directives.get("deprecated"),
            Object::Field(definition) => definition.directives.get("deprecated"),
            Object::EnumValue(definition) => definition.directives.get("deprecated"),
            Object::InputValue(definition) => definition.directives.get("deprecated"),
            Object::Schema | Object::Named(_) | Object::List(_) | Object::NonNull(_) => None,
        }
    }

    fn type_name(self) -> &'static str {
        match self {
            Object::Schema => "__Schema",
            Object::Named(_) | Object::List(_) | Object::NonNull(_) => "__Type",
            Object::Directive(_) => "__Directive",
            Object::Field(_) => "__Field",
            Object::EnumValue(_) => "__EnumValue",
            Object::InputValue(_) => "__InputValue",
        }
    }
}

impl<'a> Introspected<'a> {
    /// The type with this name, or null.
    pub(super) fn named(self, name: &str) -> Resolved<'a> {
        self.schema.types.get(name).map_or(Resolved::Null, |ty| Resolved::Object(Object::Named(ty)))
    }

    /// The value of a field, which is null if it does not apply to this kind of type. Lists include what is deprecated.
    pub(super) fn resolve(self, object: Object<'a>, field: &str) -> Resolved<'a> {
        match (object, field) {
            (_, "__typename") => text(object.type_name()),
            (_, "isDeprecated") => Resolved::Boolean(object.deprecation().is_some()),
            (_, "deprecationReason") => {
                let reason = object.deprecation().and_then(|it| it.argument_by_name("reason", self.schema).ok());
                optional(reason.and_then(|reason| reason.as_str()))
            }
            (Object::Schema, _) => self.of_schema(field),
            (Object::Named(ty), _) => self.of_named(ty, field),

            (Object::List(_), "kind") => text("LIST"),
            (Object::List(element), "ofType") => self.of_type(element),
            (Object::NonNull(_), "kind") => text("NON_NULL"),
            (Object::NonNull(Type::NonNullNamed(name)), "ofType") => self.named(name),
            (Object::NonNull(Type::NonNullList(element)), "ofType") => Resolved::Object(Object::List(element)),

            (Object::Directive(directive), "name") => text(&directive.name),
            (Object::Directive(directive), "description") => optional(directive.description.as_deref()),
            (Object::Directive(directive), "args") => arguments(&directive.arguments),
            (Object::Directive(directive), "isRepeatable") => Resolved::Boolean(directive.repeatable),
            (Object::Directive(directive), "locations") => {
                Resolved::Texts(directive.locations.iter().map(|location| location.name()).collect())
            }

            (Object::Field(definition), "name") => text(&definition.name),
            (Object::Field(definition), "description") => optional(definition.description.as_deref()),
            (Object::Field(definition), "args") => arguments(&definition.arguments),
            (Object::Field(definition), "type") => self.of_type(&definition.ty),

            (Object::EnumValue(value), "name") => text(&value.value),
            (Object::EnumValue(value), "description") => optional(value.description.as_deref()),

            (Object::InputValue(input), "name") => text(&input.name),
            (Object::InputValue(input), "description") => optional(input.description.as_deref()),
            (Object::InputValue(input), "type") => self.of_type(&input.ty),
            (Object::InputValue(InputValueDefinition { default_value: Some(value), .. }), "defaultValue") => {
                Resolved::Text(value.serialize().no_indent().to_string().into())
            }
            _ => Resolved::Null,
        }
    }

    fn of_schema(self, field: &str) -> Resolved<'a> {
        let definition = &self.schema.schema_definition;
        let root = |name: &Option<Node<Name>>| name.as_ref().map_or(Resolved::Null, |name| self.named(name));
        match field {
            "description" => optional(definition.description.as_deref()),
            "types" => objects(self.schema.types.values().map(Object::Named)),
            "directives" => objects(self.schema.directive_definitions.values().map(|it| Object::Directive(it))),
            "queryType" => root(&definition.query),
            "mutationType" => root(&definition.mutation),
            "subscriptionType" => root(&definition.subscription),
            _ => Resolved::Null,
        }
    }

    fn of_named(self, ty: &'a ExtendedType, field: &str) -> Resolved<'a> {
        match (ty, field) {
            (_, "name") => text(ty.name()),
            (_, "description") => optional(ty.description().map(|description| description.as_str())),

            (ExtendedType::Scalar(_), "kind") => text("SCALAR"),
            (ExtendedType::Scalar(scalar), "specifiedByURL") => {
                let url = scalar.directives.get("specifiedBy").and_then(|it| it.specified_argument_by_name("url"));
                optional(url.and_then(|url| url.as_str()))
            }

            (ExtendedType::Object(_), "kind") => text("OBJECT"),
            (ExtendedType::Object(object), "fields") => objects(object.fields.values().map(|it| Object::Field(it))),
            (ExtendedType::Object(object), "interfaces") => {
                self.all_named(object.implements_interfaces.iter().map(|name| name.as_str()))
            }

            (ExtendedType::Interface(_), "kind") => text("INTERFACE"),
            (ExtendedType::Interface(interface), "fields") => {
                objects(interface.fields.values().map(|it| Object::Field(it)))
            }
            (ExtendedType::Interface(interface), "interfaces") => {
                self.all_named(interface.implements_interfaces.iter().map(|name| name.as_str()))
            }
            (ExtendedType::Interface(interface), "possibleTypes") => {
                let implementers = self.implementers.get(&interface.name).into_iter();
                self.all_named(implementers.flat_map(|implementers| &implementers.objects).map(Name::as_str))
            }

            (ExtendedType::Union(_), "kind") => text("UNION"),
            (ExtendedType::Union(union), "possibleTypes") => {
                self.all_named(union.members.iter().map(|name| name.as_str()))
            }

            (ExtendedType::Enum(_), "kind") => text("ENUM"),
            (ExtendedType::Enum(each), "enumValues") => objects(each.values.values().map(|it| Object::EnumValue(it))),

            (ExtendedType::InputObject(_), "kind") => text("INPUT_OBJECT"),
            (ExtendedType::InputObject(input), "inputFields") => {
                objects(input.fields.values().map(|it| Object::InputValue(it)))
            }
            (ExtendedType::InputObject(input), "isOneOf") => Resolved::Boolean(input.directives.has("oneOf")),
            _ => Resolved::Null,
        }
    }

    fn of_type(self, ty: &'a Type) -> Resolved<'a> {
        match ty {
            Type::Named(name) => self.named(name),
            Type::List(element) => Resolved::Object(Object::List(element)),
            Type::NonNullNamed(_) | Type::NonNullList(_) => Resolved::Object(Object::NonNull(ty)),
        }
    }

    fn all_named(self, names: impl Iterator<Item = &'a str>) -> Resolved<'a> {
        objects(names.filter_map(|name| self.schema.types.get(name)).map(Object::Named))
    }
}

fn text(text: &str) -> Resolved<'_> {
    Resolved::Text(text.into())
}

fn optional(value: Option<&str>) -> Resolved<'_> {
    value.map_or(Resolved::Null, text)
}

fn objects<'a>(objects: impl Iterator<Item = Object<'a>>) -> Resolved<'a> {
    Resolved::Objects(objects.collect())
}

fn arguments(definitions: &[Node<InputValueDefinition>]) -> Resolved<'_> {
    objects(definitions.iter().map(|definition| Object::InputValue(definition)))
}
