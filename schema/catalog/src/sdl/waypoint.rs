//! The texts of data migrations. A *waypoint* is the schema against which a migration's code is written, and an
//! *intermediate* schema is what a database has while that code runs.

use super::alias::renamed_from;
use super::outline::{Item, Outline};
use super::{SchemaError, document, extension};
use crate::Input;
use apollo_compiler::ast::{Definition, DirectiveList, Document};
use std::collections::BTreeMap;

pub use super::widen::{Widening, widened};

/// The first line of an intermediate schema. Edits of the text keep it, and so keep the run that it belongs to.
const INTERMEDIATE: &str = "# This is the intermediate schema of an unfinished data migration.";

/// A type, a field or an enum value, as it is written.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Declaration {
    /// A field's type without any `!`; otherwise empty.
    pub field_type: String,
    /// Its `@computed` directive, printed anew.
    pub computed: Option<String>,
    /// The coordinate that its `@rename` names.
    pub source: Option<String>,
}

/// Whether a text is that of an unfinished run.
pub fn is_intermediate(sdl: &str) -> bool {
    sdl.contains(INTERMEDIATE)
}

/// Marks a text as that of an unfinished run.
pub fn intermediate(sdl: &str) -> String {
    format!("{INTERMEDIATE}\n\n{sdl}")
}

/// The migration that `@migrated` names. `None` also for a text that does not parse.
pub fn migrated_to(sdl: &str) -> Option<String> {
    let definitions = Some(sdl).filter(|sdl| sdl.contains("@migrated")).and_then(|sdl| document::parse(sdl).ok())?;
    let uses = definitions.definitions.iter().filter_map(|each| each.as_schema_extension()?.directives.get("migrated"));
    uses.filter_map(|each| each.specified_argument_by_name("to")?.as_str()).next_back().map(str::to_owned)
}

/// The text with `@migrated(to: name)`, or without that directive. All else stays as it was written.
///
/// # Errors
/// Syntax errors.
pub fn with_migrated(sdl: &str, name: Option<&str>) -> Result<String, Vec<SchemaError>> {
    let mut outline = Outline::parse(sdl)?;
    let mut value = name.map(|name| Input::String(name.to_owned()));
    for at in (0..outline.definitions.len()).rev() {
        if outline.definitions[at].directive("migrated").is_some() {
            outline.definitions[at].set_argument("migrated", "to", value.take());
            if outline.definitions[at].directives.is_empty() {
                outline.remove(at);
            }
        }
    }

    if value.is_some() {
        let mut extension = Item::schema_extension();
        extension.set_argument("migrated", "to", value);
        outline.push(extension);
    }
    Ok(outline.to_string())
}

/// The text without functions, triggers, hooks and schedules. It is printed anew.
///
/// # Errors
/// Syntax errors.
pub fn without_logic(sdl: &str) -> Result<String, Vec<SchemaError>> {
    let mut parsed = merged(sdl)?;
    parsed.definitions.retain_mut(|definition| match definition {
        Definition::InputObjectTypeDefinition(_) | Definition::ObjectTypeExtension(_) => false,
        Definition::ObjectTypeDefinition(object) => {
            let directives = &mut object.make_mut().directives;
            remove(directives, &["trigger"]);
            for account in directives.0.iter_mut().filter(|each| each.name == "account") {
                account.make_mut().arguments.retain(|argument| argument.name != "mail");
            }
            !document::ROOT_TYPES.contains(&object.name.as_str())
        }
        Definition::SchemaExtension(schema) => {
            remove(&mut schema.make_mut().directives, &["hook", "schedule"]);
            !schema.directives.0.is_empty()
        }
        _ => true,
    });
    Ok(parsed.to_string())
}

/// The stored types of a text with their fields and values, by schema coordinate. Empty if it does not parse.
pub fn declarations(sdl: &str) -> BTreeMap<String, Declaration> {
    let mut found = BTreeMap::new();
    let mut add = |prefix: &str, name: &str, field_type: String, directives: &DirectiveList| {
        let source = renamed_from(directives).map(|from| format!("{prefix}{from}"));
        let computed = directives.get("computed").map(|directive| directive.serialize().no_indent().to_string());
        found.insert(format!("{prefix}{name}"), Declaration { field_type, computed, source });
    };

    for definition in merged(sdl).map(|parsed| parsed.definitions).unwrap_or_default() {
        match &definition {
            Definition::ObjectTypeDefinition(object) if !document::ROOT_TYPES.contains(&object.name.as_str()) => {
                add("", &object.name, String::new(), &object.directives);
                for field in &object.fields {
                    let field_type = field.ty.to_string().replace('!', "");
                    add(&format!("{}.", object.name), &field.name, field_type, &field.directives);
                }
            }
            Definition::EnumTypeDefinition(each) => {
                add("", &each.name, String::new(), &each.directives);
                for value in &each.values {
                    add(&format!("{}.", each.name), &value.value, String::new(), &value.directives);
                }
            }
            _ => {}
        }
    }
    found
}

/// Parses a text, with each type in one place.
pub(super) fn merged(sdl: &str) -> Result<Document, Vec<SchemaError>> {
    let mut parsed = document::parse(sdl)?;
    extension::merge(&mut parsed);
    Ok(parsed)
}

pub(super) fn remove(directives: &mut DirectiveList, names: &[&str]) {
    directives.0.retain(|each| !names.contains(&each.name.as_str()));
}
