//! Adds to a database's own text the types, fields and enum values that another text has.
//!
//! Invariant: the result removes and renames nothing, opens nothing to a caller, and requires nothing new of a write.

use super::alias::renamed_from;
use super::redeclare::{close, pair_with, renamed};
use super::waypoint::{merged, remove};
use super::{SchemaError, editable_text};
use crate::catalog::{Catalog, Field};
use apollo_compiler::ast::{
    Definition, Directive, DirectiveList, Document, EnumTypeDefinition, FieldDefinition, ObjectTypeDefinition, Value,
};
use apollo_compiler::{Name, Node};

/// They say where data comes from, and an addition has no data yet.
const SOURCES: [&str; 2] = ["rename", "convert"];
/// What an added type must not do before the schema that follows the migration is served.
const BEHAVIOR: [&str; 7] = ["access", "account", "condition", "rename", "synonyms", "trigger", "ttl"];

/// What the text is for.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Widening {
    /// A new waypoint. It keeps its `@rename` directives, which a database that is behind needs. It gets no further
    /// index on existing fields, whose values the migration may have to correct first.
    Waypoint,
    /// The schema of an online run, which also gets the indexes of the waypoint.
    Online,
}

struct Widener<'c> {
    /// The database's text, before any addition.
    own: Document,
    wanted: &'c Catalog,
    wanted_text: &'c Document,
    has_rules: bool,
    purpose: Widening,
}

/// The text of `current` with the additions of `wanted`. It is printed anew, and has yet to be compiled.
///
/// # Errors
/// Those of a text that does not parse.
pub fn widened(current: &Catalog, wanted: &Catalog, purpose: Widening) -> Result<String, Vec<SchemaError>> {
    let mut text = merged(&editable_text(current))?;
    let wanted_text = &merged(&wanted.sdl)?;
    if purpose == Widening::Online {
        text.definitions.iter_mut().for_each(forget_sources);
    }

    let widener = Widener { own: text.clone(), wanted, wanted_text, has_rules: current.has_rules(), purpose };
    for definition in &wanted_text.definitions {
        match (definition, widener.position(definition).map(|at| &mut text.definitions[at])) {
            (Definition::ObjectTypeDefinition(object), Some(Definition::ObjectTypeDefinition(own))) => {
                widener.extend_object(own.make_mut(), object);
            }
            (Definition::EnumTypeDefinition(each), Some(Definition::EnumTypeDefinition(own))) => {
                extend_enum(own.make_mut(), each);
            }
            (_, Some(_)) => {}
            (_, None) => text.definitions.extend(widener.added_type(definition)),
        }
    }
    Ok(text.to_string())
}

impl Widener<'_> {
    /// Where the database's text has a type of the wanted one, perhaps under an earlier name.
    fn position(&self, wanted: &Definition) -> Option<usize> {
        let find = |name: &str| self.own.definitions.iter().position(|own| own.name().is_some_and(|it| it == name));
        renamed_from(wanted.directives()).and_then(find).or_else(|| find(wanted.name()?))
    }

    /// The database's definition of a type that the wanted text names.
    fn own_type(&self, name: &str) -> Option<&Definition> {
        let wanted = self.wanted_text.definitions.iter().find(|each| each.name().is_some_and(|it| it == name))?;
        Some(&self.own.definitions[self.position(wanted)?])
    }

    fn field(&self, object: &Name, name: &Name) -> Option<&Field> {
        match self.wanted.collection_named(object) {
            Some(collection) => collection.any_field_named(name),
            None => self.wanted.embedded.iter().find(|each| each.name == object.as_str())?.field_named(name),
        }
    }

    fn added_type(&self, wanted: &Definition) -> Option<Definition> {
        let mut added = wanted.clone();
        forget_sources(&mut added);
        match &mut added {
            Definition::EnumTypeDefinition(_) => {}
            Definition::ObjectTypeDefinition(object)
                if !super::document::ROOT_TYPES.contains(&object.name.as_str()) =>
            {
                let object = object.make_mut();
                object.implements_interfaces.clear();
                remove(&mut object.directives, &BEHAVIOR);
                for written in &mut object.fields {
                    self.adapt(&object.name, written.make_mut());
                }
            }
            _ => return None,
        }
        Some(added)
    }

    fn extend_object(&self, own: &mut ObjectTypeDefinition, wanted: &ObjectTypeDefinition) {
        let known = own.fields.clone();
        for written in &wanted.fields {
            let is_source = |old: &Node<FieldDefinition>| sources(&written.directives).contains(&old.name.as_str());
            let is_known = known.iter().any(|old| old.name == written.name || is_source(old));
            if let Some(field) = self.field(&wanted.name, &written.name).filter(|_| !is_known) {
                own.fields.push(Node::new(self.added_field(wanted, written, field)));
            }
        }

        if self.purpose == Widening::Online {
            add_indexes(own, wanted);
        }
    }

    /// A field for a type that has records already, and clients that write them.
    fn added_field(&self, object: &ObjectTypeDefinition, written: &FieldDefinition, field: &Field) -> FieldDefinition {
        let mut added = written.clone();
        self.adapt(&object.name, &mut added);
        if !field.is_to_many() && !field.can_be_filled() {
            added.ty = added.ty.clone().nullable();
        }

        // The rules of one side of a relation govern both, and the other side may be in use.
        match self.existing_inverse(field) {
            Some(inverse) => pair_with(&mut added.directives, inverse),
            None if self.has_rules && object.directives.has("collection") => close(&mut added.directives),
            None => {}
        }
        added
    }

    /// Removes what an added field does not need yet, and gives its type the database's name.
    fn adapt(&self, object: &Name, written: &mut FieldDefinition) {
        remove(&mut written.directives, &SOURCES);
        remove(&mut written.directives, &["access", "search"]);
        if let Some(name) = self.own_type(written.ty.inner_named_type()).and_then(Definition::name) {
            written.ty = renamed(&written.ty, name.clone());
        }
        // Only admins write it, and they have no values of a caller.
        if self.field(object, &written.name).is_some_and(Field::defaults_to_caller) {
            remove(&mut written.directives, &["default"]);
        }
    }

    /// The other side of a relation, if the database has it.
    fn existing_inverse(&self, field: &Field) -> Option<&str> {
        let (target, inverse) = field.relation()?;
        let target = self.wanted.collection(target)?;
        let name = target.field(inverse?)?.name.as_str();
        let own = self.own_type(&target.name)?.as_object_type_definition()?;
        own.fields.iter().any(|each| each.name == name).then_some(name)
    }
}

fn extend_enum(own: &mut EnumTypeDefinition, wanted: &EnumTypeDefinition) {
    for value in &wanted.values {
        let source = renamed_from(&value.directives);
        if own.values.iter().all(|old| old.value != value.value && Some(old.value.as_str()) != source) {
            let mut added = value.clone();
            remove(&mut added.make_mut().directives, &SOURCES);
            own.values.push(added);
        }
    }
}

fn add_indexes(own: &mut ObjectTypeDefinition, wanted: &ObjectTypeDefinition) {
    let known = Vec::from_iter(indexes(own).map(|(field, directive)| index_key(field, directive)));
    for (field, directive) in indexes(wanted).filter(|(field, each)| !known.contains(&index_key(*field, each))) {
        match field {
            None => own.directives.0.push(directive.clone()),
            Some(name) => {
                let namesakes = own.fields.iter_mut().filter(|each| each.name == *name);
                namesakes.for_each(|each| each.make_mut().directives.0.push(directive.clone()));
            }
        }
    }
}

/// Each `@unique` and `@index` of a type, with the field that it is on.
fn indexes(object: &ObjectTypeDefinition) -> impl Iterator<Item = (Option<&Name>, &Node<Directive>)> {
    let of_fields = object.fields.iter().flat_map(|field| field.directives.0.iter().map(|it| (Some(&field.name), it)));
    let all = object.directives.0.iter().map(|each| (None, each)).chain(of_fields);
    all.filter(|(_, each)| each.name == "unique" || each.name == "index")
}

/// What two spellings of one index have in common.
fn index_key(field: Option<&Name>, directive: &Directive) -> String {
    let fields = field.map_or_else(|| texts(directive, "fields"), |name| vec![name.as_str()]);
    let kind = directive.specified_argument_by_name("kind").and_then(|kind| kind.as_enum());
    format!("{} {fields:?} {}", directive.name, kind.map_or("BTREE", Name::as_str))
}

/// The names from which a field takes its data.
fn sources(directives: &DirectiveList) -> Vec<&str> {
    SOURCES.iter().filter_map(|name| directives.get(name)).flat_map(|each| texts(each, "from")).collect()
}

/// An argument that is a string or a list of them.
fn texts<'d>(directive: &'d Directive, argument: &str) -> Vec<&'d str> {
    match directive.specified_argument_by_name(argument).map(|value| &**value) {
        Some(Value::List(elements)) => elements.iter().filter_map(|element| element.as_str()).collect(),
        single => Vec::from_iter(single.and_then(Value::as_str)),
    }
}

/// Removes the `@rename` and `@convert` directives of a type. Once applied, they would mistake an addition for their source.
fn forget_sources(definition: &mut Definition) {
    match definition {
        Definition::ObjectTypeDefinition(object) => {
            let object = object.make_mut();
            remove(&mut object.directives, &SOURCES);
            object.fields.iter_mut().for_each(|field| remove(&mut field.make_mut().directives, &SOURCES));
        }
        Definition::EnumTypeDefinition(each) => {
            let each = each.make_mut();
            remove(&mut each.directives, &SOURCES);
            each.values.iter_mut().for_each(|value| remove(&mut value.make_mut().directives, &SOURCES));
        }
        _ => {}
    }
}
