//! Argument templates: constants folded, defaults filled in, variables still unbound.

use super::variables::{USER, Variables};
use crate::access::USER_ID;
use crate::catalog::is_create_input;
use crate::{Input, PathItem};
use apollo_compiler::ast::{Type, Value};
use apollo_compiler::executable::VariableDefinition;
use apollo_compiler::schema::ExtendedType;
use apollo_compiler::{Name, Node, Schema};
use std::borrow::Cow;
use vivarium_storage::meter;

/// The members of the filter of a list whose records its `where` narrows.
pub(super) const LIST_CONDITIONS: [&str; 5] = ["some", "every", "none", "count", "having"];

/// An input value that may contain variables.
#[derive(Clone, Debug)]
pub(crate) enum Template {
    Constant(Input),
    /// A variable, by its index in the operation; or [`USER`].
    Variable(usize),
    /// A variable in a position with a default, which applies if the variable has no value.
    Defaulted(usize, Input),
    List(Vec<Template>),
    Object(Vec<(String, Template)>),
}

/// Turns literals of one operation into templates.
pub(super) struct Templates<'a> {
    pub(super) schema: &'a Schema,
    pub(super) variables: &'a [Node<VariableDefinition>],
}

impl Template {
    /// The value with variables filled in; `None` when it is a variable that has none. An object omits fields whose
    /// variable has no value; a list has null in that place. A constant or a whole variable is borrowed.
    ///
    /// The meter counts the value even then, for what the caller makes of it.
    pub(crate) fn bind<'a>(&'a self, variables: &'a Variables) -> Option<Cow<'a, Input>> {
        meter::keep(self.bytes(variables));
        self.value(variables)
    }

    /// As [`Template::bind`], but also drops objects that hold only variables without a value. In a list, null
    /// keeps the place of such an object.
    pub(crate) fn bind_condition<'a>(&'a self, variables: &'a Variables) -> Option<Cow<'a, Input>> {
        meter::keep(self.bytes(variables));
        self.condition(variables)
    }

    /// The memory of its value, in which a variable counts for each place that names it.
    pub(super) fn bytes(&self, variables: &Variables) -> usize {
        match self {
            Template::Constant(input) => input.bytes(),
            Template::Variable(at) | Template::Defaulted(at, _) => variables.bytes(*at),
            Template::List(elements) => elements.iter().map(|element| element.bytes(variables)).sum(),
            Template::Object(fields) => fields.iter().map(|field| size_of_val(field) + field.1.bytes(variables)).sum(),
        }
    }

    fn value<'a>(&'a self, variables: &'a Variables) -> Option<Cow<'a, Input>> {
        match self {
            Template::Constant(input) => Some(Cow::Borrowed(input)),
            Template::Variable(at) => variables.get(*at).map(Cow::Borrowed),
            Template::Defaulted(at, default) => Some(Cow::Borrowed(variables.get(*at).unwrap_or(default))),
            Template::List(elements) => {
                let bound =
                    elements.iter().map(|element| element.value(variables).map_or(Input::Null, Cow::into_owned));
                Some(Cow::Owned(Input::List(bound.collect())))
            }
            Template::Object(fields) => {
                let bind =
                    |(name, field): &(String, Template)| Some((name.clone(), field.value(variables)?.into_owned()));
                Some(Cow::Owned(Input::Object(fields.iter().filter_map(bind).collect())))
            }
        }
    }

    fn condition<'a>(&'a self, variables: &'a Variables) -> Option<Cow<'a, Input>> {
        match self {
            Template::List(elements) => {
                let bind = |element: &Template| element.condition(variables).map_or(Input::Null, Cow::into_owned);
                Some(Cow::Owned(Input::List(elements.iter().map(bind).collect())))
            }
            Template::Object(fields) => {
                let bind =
                    |(name, field): &(String, Template)| Some((name.clone(), field.condition(variables)?.into_owned()));
                let mut bound: Vec<(String, Input)> = fields.iter().filter_map(bind).collect();
                // The `where` of a list is refused alone, so the condition beside it stays, as an empty one.
                if matches!(&bound[..], [(only, _)] if only == "where") {
                    let dropped = fields.iter().find(|(name, _)| LIST_CONDITIONS.contains(&name.as_str()));
                    bound.extend(dropped.map(|(name, _)| (name.clone(), Input::Null)));
                }
                (!bound.is_empty()).then_some(Cow::Owned(Input::Object(bound)))
            }
            other => other.value(variables),
        }
    }

    /// The path of the first nested variable without a value.
    pub(crate) fn missing(&self, variables: &Variables) -> Option<Vec<PathItem>> {
        let mut path = Vec::new();
        self.is_missing_below(variables, &mut path).then_some(path)
    }

    /// As `missing`, within the object or list in the field `name` of an object.
    pub(crate) fn missing_within(&self, name: &str, variables: &Variables) -> Option<Vec<PathItem>> {
        let below = |item: PathItem, mut path: Vec<PathItem>| {
            path.insert(0, item);
            path
        };
        match self {
            Template::Constant(_) | Template::Variable(_) | Template::Defaulted(..) => None,
            Template::List(elements) => elements.iter().enumerate().find_map(|(at, element)| {
                element.missing_within(name, variables).map(|path| below(PathItem::Index(at), path))
            }),
            Template::Object(fields) => fields.iter().find_map(|(field, value)| {
                let found =
                    if field == name { value.missing(variables) } else { value.missing_within(name, variables) };
                found.map(|path| below(PathItem::Name(field.clone()), path))
            }),
        }
    }

    /// The paths below `path` whose values come from variables.
    pub(crate) fn supplied(&self, variables: &Variables, path: &[PathItem]) -> Vec<Vec<PathItem>> {
        self.paths_of(&|at| variables.get(at).is_some(), path)
    }

    /// The paths of the `@optional` variables in the argument of this name.
    pub(super) fn optional(&self, variables: &Variables, argument: &str) -> Vec<Vec<PathItem>> {
        if !variables.has_optional() {
            return Vec::new();
        }
        self.paths_of(&|at| variables.is_optional(at), &[PathItem::Name(argument.to_owned())])
    }

    fn paths_of(&self, is_wanted: &dyn Fn(usize) -> bool, path: &[PathItem]) -> Vec<Vec<PathItem>> {
        let below = |item: PathItem, template: &Template| {
            let path: Vec<PathItem> = path.iter().cloned().chain([item]).collect();
            template.paths_of(is_wanted, &path)
        };
        match self {
            Template::Constant(_) => Vec::new(),
            Template::Variable(at) | Template::Defaulted(at, _) => {
                is_wanted(*at).then(|| path.to_vec()).into_iter().collect()
            }
            Template::List(elements) => {
                elements.iter().enumerate().flat_map(|(at, element)| below(PathItem::Index(at), element)).collect()
            }
            Template::Object(fields) => {
                fields.iter().flat_map(|(name, field)| below(PathItem::Name(name.clone()), field)).collect()
            }
        }
    }

    /// Whether it has a value other than null.
    pub(super) fn is_set(&self, variables: &Variables) -> bool {
        match self {
            Template::Constant(input) => *input != Input::Null,
            Template::Variable(at) | Template::Defaulted(at, _) => variables.is_set(*at),
            Template::List(_) | Template::Object(_) => true,
        }
    }

    /// Whether it contains `"$user.id"`.
    pub(super) fn names_user(&self) -> bool {
        match self {
            Template::Variable(at) => *at == USER,
            Template::Constant(_) | Template::Defaulted(..) => false,
            Template::List(elements) => elements.iter().any(Template::names_user),
            Template::Object(fields) => fields.iter().any(|(_, field)| field.names_user()),
        }
    }

    /// The field of an object.
    pub(crate) fn field(&self, name: &str) -> Option<&Template> {
        match self {
            Template::Object(fields) => fields.iter().find(|(field, _)| field == name).map(|(_, value)| value),
            _ => None,
        }
    }

    pub(crate) fn constant(&self) -> Option<&Input> {
        match self {
            Template::Constant(input) => Some(input),
            _ => None,
        }
    }

    fn is_missing_below(&self, variables: &Variables, path: &mut Vec<PathItem>) -> bool {
        let mut inspect = |item: PathItem, template: &Template| {
            path.push(item);
            let found = match template {
                Template::Variable(at) => variables.get(*at).is_none(),
                other => other.is_missing_below(variables, path),
            };
            if !found {
                path.pop();
            }
            found
        };
        match self {
            Template::Constant(_) | Template::Variable(_) | Template::Defaulted(..) => false,
            Template::List(elements) => {
                elements.iter().enumerate().any(|(at, element)| inspect(PathItem::Index(at), element))
            }
            Template::Object(fields) => fields.iter().any(|(name, field)| inspect(PathItem::Name(name.clone()), field)),
        }
    }
}

impl Templates<'_> {
    /// The template of a value in a position that may have a default.
    pub(super) fn given(&self, ty: &Type, default: Option<&Node<Value>>, value: &Value) -> Template {
        let given = self.template(ty, value);
        match (&given, default.map(|default| self.template(ty, default))) {
            (Template::Variable(at), Some(Template::Constant(default))) => Template::Defaulted(*at, default),
            _ => given,
        }
    }

    /// The template of a literal in a position of type `ty`. The document is valid, so the literal has that type.
    pub(super) fn template(&self, ty: &Type, value: &Value) -> Template {
        // A fragment's literals are copied for each place that it is spread in.
        meter::keep(size_of::<Template>());
        match (ty, value) {
            (_, Value::Variable(name)) => Template::Variable(self.variable(name)),
            (_, Value::Null) => Template::Constant(Input::Null),
            (Type::Named(name) | Type::NonNullNamed(name), Value::String(text)) if name == "ID" && text == USER_ID => {
                Template::Variable(USER)
            }
            (Type::List(inner) | Type::NonNullList(inner), Value::List(elements)) => {
                fold_list(elements.iter().map(|element| self.template(inner, element)).collect())
            }
            (Type::List(inner) | Type::NonNullList(inner), one) => fold_list(vec![self.template(inner, one)]),
            (Type::Named(name) | Type::NonNullNamed(name), value) => self.named(name, value),
        }
    }

    fn named(&self, name: &Name, value: &Value) -> Template {
        let (Some(ExtendedType::InputObject(definition)), Value::Object(given)) = (self.schema.types.get(name), value)
        else {
            return self.untyped(value);
        };
        let mut fields = Vec::with_capacity(given.len());
        for (field, value) in given {
            let Some(definition) = definition.fields.get(field) else { continue };
            let default = definition.default_value.as_ref().filter(|_| !is_create_input(name));
            fields.push((field.to_string(), self.given(&definition.ty, default, value)));
        }
        // The writer applies the defaults of new records, because it must know which fields were given.
        for (field, definition) in definition.fields.iter().filter(|_| !is_create_input(name)) {
            if let Some(default) = &definition.default_value
                && !given.iter().any(|(name, _)| name == field)
            {
                fields.push((field.to_string(), self.template(&definition.ty, default)));
            }
        }
        fold_object(fields)
    }

    /// The template of a scalar or enum literal, based on its syntax alone.
    fn untyped(&self, value: &Value) -> Template {
        meter::keep(match value {
            Value::Enum(name) => name.as_str().len(),
            Value::String(text) => text.len(),
            Value::Float(number) => number.as_str().len(),
            Value::Int(number) => number.as_str().len(),
            Value::List(elements) => elements.len() * size_of::<Template>(),
            Value::Object(fields) => fields.iter().map(|(name, _)| name.as_str().len() + size_of::<Template>()).sum(),
            Value::Null | Value::Variable(_) | Value::Boolean(_) => 0,
        });
        match value {
            Value::Null => Template::Constant(Input::Null),
            Value::Enum(name) => Template::Constant(Input::Enum(name.to_string())),
            Value::Variable(name) => Template::Variable(self.variable(name)),
            Value::String(text) => Template::Constant(Input::String(text.clone())),
            Value::Float(number) => Template::Constant(Input::Number(number.as_str().to_owned())),
            Value::Int(number) => Template::Constant(
                number.as_str().parse().map_or_else(|_| Input::Number(number.as_str().to_owned()), Input::Int),
            ),
            Value::Boolean(value) => Template::Constant(Input::Bool(*value)),
            Value::List(elements) => fold_list(elements.iter().map(|element| self.untyped(element)).collect()),
            Value::Object(fields) => {
                fold_object(fields.iter().map(|(name, value)| (name.to_string(), self.untyped(value))).collect())
            }
        }
    }

    fn variable(&self, name: &Name) -> usize {
        meter::charge(self.variables.len());
        let place = self.variables.iter().position(|definition| definition.name == *name);
        place.expect("a valid operation declares its variables")
    }
}

fn fold_list(elements: Vec<Template>) -> Template {
    if elements.iter().all(|element| element.constant().is_some()) {
        let constant = |element| match element {
            Template::Constant(input) => input,
            _ => unreachable!("all are constants"),
        };
        Template::Constant(Input::List(elements.into_iter().map(constant).collect()))
    } else {
        Template::List(elements)
    }
}

fn fold_object(fields: Vec<(String, Template)>) -> Template {
    if fields.iter().all(|(_, field)| field.constant().is_some()) {
        let constant = |(name, field)| match field {
            Template::Constant(input) => (name, input),
            _ => unreachable!("all are constants"),
        };
        Template::Constant(Input::Object(fields.into_iter().map(constant).collect()))
    } else {
        Template::Object(fields)
    }
}
