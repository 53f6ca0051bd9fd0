//! Adds a collection to an SDL text, or removes one, and leaves the rest of the text as it was written.
//!
//! Invariant: a caller's fragments are parsed one by one and printed again, so none can declare more than its part.

use super::{document, extension};
use crate::catalog::capitalize;
use crate::{ApiError, Code};
use apollo_compiler::ast::{Definition, DirectiveList, FieldDefinition, ObjectTypeDefinition};
use apollo_compiler::{Name, Node};
use std::collections::BTreeMap;

/// The declaration of a collection, in parts.
#[derive(Clone, Debug, Default)]
pub struct NewCollection {
    /// The type's name or, if it starts in lower case, its plural.
    pub name: String,
    /// Overrides the derived plural.
    pub plural: Option<String>,
    /// Each field's name, and its type with its directives.
    pub fields: Vec<(String, String)>,
    /// The type's directives other than `@collection`.
    pub directives: String,
}

impl NewCollection {
    /// The name of its type.
    pub fn type_name(&self) -> String {
        let name = &self.name;
        if !self.is_named_by_plural() {
            return name.clone();
        }
        let singular = match (name.strip_suffix("ies"), name.strip_suffix("es"), name.strip_suffix('s')) {
            (Some(stem), ..) if stem.len() > 1 => format!("{stem}y"),
            (_, Some(stem), _) if ["ss", "x", "ch", "sh"].iter().any(|end| stem.ends_with(end)) => stem.to_owned(),
            (.., Some(stem)) if !stem.is_empty() && !stem.ends_with(['s', 'u', 'i']) => stem.to_owned(),
            _ => format!("{name}Record"),
        };
        capitalize(&singular)
    }

    /// Its definition in SDL, which [`super::declare`] has yet to check.
    ///
    /// # Errors
    /// `BAD_USER_INPUT` for a fragment that does not parse as its expected kind.
    pub fn definition(&self) -> Result<String, ApiError> {
        let plural = self.plural.as_ref().or(self.is_named_by_plural().then_some(&self.name));
        let names = [&self.name].into_iter().chain(plural).chain(self.fields.iter().map(|(name, _)| name));
        if let Some(name) = names.into_iter().find(|name| Name::new(name).is_err()) {
            return Err(invalid(format!(
                "{name:?} is not a valid name: names have letters, digits and _, and begin with a letter."
            )));
        }
        let arguments = plural.map(|plural| format!("(plural: \"{plural}\")")).unwrap_or_default();
        let directives = only_object(&format!("type T {}\n{{ id: ID! }}", self.directives))
            .filter(|object| object.name == "T" && object.implements_interfaces.is_empty())
            .ok_or_else(|| {
                invalid("The directives cannot be read. An example: @index(fields: [\"a\", \"b\"])".into())
            })?;
        let mut text =
            format!("type {} @collection{arguments}{} {{\n", self.type_name(), printed(&directives.directives));
        if self.fields.iter().all(|(name, _)| name != "id") {
            text.push_str("  id: ID!\n");
        }
        for (name, fragment) in &self.fields {
            let object = only_object(&format!("type T {{ field: {fragment}\n}}"));
            let Some([field]) = object.as_ref().map(|object| object.fields.as_slice()) else {
                return Err(invalid(format!(
                    "The field {name} needs one type and its directives, such as String! @unique."
                )));
            };
            text.push_str(&format!("  {name}: {}\n", type_and_directives(field)));
        }
        Ok(text + "}\n")
    }

    fn is_named_by_plural(&self) -> bool {
        self.name.starts_with(|first: char| first.is_ascii_lowercase())
    }
}

/// The SDL without the definition of an object type and its extensions; `None` if it has none of that name.
pub fn without_type(sdl: &str, name: &str) -> Option<String> {
    let definitions = document::parse(sdl).ok()?.definitions;
    let is_part = |each: &&Definition| {
        matches!(each, Definition::ObjectTypeDefinition(_) | Definition::ObjectTypeExtension(_))
            && each.name().is_some_and(|own| own == name)
    };
    let mut rest: Option<String> = None;
    for span in definitions.iter().filter(is_part).filter_map(Definition::location).rev() {
        rest = Some(extension::cut(rest.as_deref().unwrap_or(sdl), span.offset()..span.end_offset()));
    }
    rest
}

/// The fields other than `id` of each object type, as [`NewCollection::fields`] takes them.
pub fn declared_fields(sdl: &str) -> BTreeMap<String, Vec<(String, String)>> {
    let fields = |object: &ObjectTypeDefinition| {
        let declared = object.fields.iter().filter(|field| field.name != "id");
        declared.map(|field| (field.name.to_string(), type_and_directives(field))).collect()
    };
    objects(sdl).map(|object| (object.name.to_string(), fields(&object))).collect()
}

fn objects(sdl: &str) -> impl Iterator<Item = Node<ObjectTypeDefinition>> {
    let definitions = document::parse(sdl).into_iter().flat_map(|mut document| {
        extension::merge(&mut document);
        document.definitions
    });
    definitions.filter_map(|definition| match definition {
        Definition::ObjectTypeDefinition(object) => Some(object),
        _ => None,
    })
}

fn only_object(sdl: &str) -> Option<Node<ObjectTypeDefinition>> {
    match document::parse(sdl).ok()?.definitions.as_slice() {
        [Definition::ObjectTypeDefinition(object)] => Some(object.clone()),
        _ => None,
    }
}

fn type_and_directives(field: &FieldDefinition) -> String {
    format!("{}{}", field.ty, printed(&field.directives))
}

fn printed(directives: &DirectiveList) -> String {
    directives.iter().map(|directive| format!(" {}", directive.serialize().no_indent())).collect()
}

fn invalid(message: String) -> ApiError {
    ApiError::new(Code::BadUserInput, message)
}
