//! Adds the declarations of an earlier schema to today's text, and compiles it with their earlier IDs.
//!
//! Invariant: today's text stays as it was written. Only whole fields and types are inserted.

use super::{Exemption, Origin, SchemaError, compile, document, editable_text, extension};
use crate::catalog::{Catalog, Conversion, Field, FieldKind, Owner};
use crate::reinstate::{FieldKey, Object, Selection, counterpart_of, field_of};
use apollo_compiler::ast::{
    Argument, Definition, Directive, DirectiveList, FieldDefinition, ObjectTypeDefinition, Type, Value,
};
use apollo_compiler::{Name, Node, name};

/// The declarations of a selection.
pub struct Redeclaration<'c> {
    selection: &'c Selection,
    then: &'c Catalog,
    today: &'c Catalog,
    text: String,
    old: Vec<Definition>,
    new: Vec<Definition>,
}

/// How the declarations are written.
#[derive(Clone, Copy)]
pub enum Form<'k> {
    /// While their data comes back: closed to all but admins, and with optional fields that draw no numbers.
    Closed,
    /// As they were, except that these fields are optional.
    Open(&'k [FieldKey]),
}

/// As [`super::declare_exempt`] with [`Exemption::All`], but the types of `dropped` get their IDs back.
///
/// # Errors
/// As [`super::declare`].
pub fn declare_again(sdl: &str, previous: &Catalog, dropped: &Catalog) -> Result<Catalog, Vec<SchemaError>> {
    if previous.sdl == sdl {
        return Ok(previous.clone());
    }
    let mut known = previous.clone();
    known.collections.extend(dropped.collections.iter().filter(|each| previous.collection(each.id).is_none()).cloned());
    known.embedded.extend(dropped.embedded.iter().filter(|each| previous.embedded(each.id).is_none()).cloned());
    known.enums.extend(dropped.enums.iter().filter(|each| previous.enum_type(each.id).is_none()).cloned());
    known.collections.sort_by_key(|each| each.id);
    known.embedded.sort_by_key(|each| each.id);
    known.enums.sort_by_key(|each| each.id);
    let mut catalog = super::declare_exempt(sdl, Some(&known), Exemption::All)?;
    // They have no records, so there is nothing to convert or to index.
    let exists = |owner: Owner| Object::of(previous, owner).is_some();
    catalog.conversions.retain(|conversion| match conversion {
        Conversion::Values { owner, .. } => exists(*owner),
        Conversion::References { holder, .. } => exists(Owner::Collection(*holder)),
        Conversion::Keys(keys) => exists(Owner::Collection(keys.holder)),
        Conversion::Links { near, far, .. } => exists(Owner::Collection(*near)) && exists(Owner::Collection(*far)),
    });
    for collection in catalog.collections.iter_mut().filter(|each| !exists(Owner::Collection(each.id))) {
        collection.indexes.iter_mut().for_each(|index| index.ready = true);
    }
    Ok(catalog)
}

/// A catalog from outside, compiled anew so that all its IDs resolve; `None` if it does not belong to its text.
pub fn recompiled(mut catalog: Catalog) -> Option<Catalog> {
    let sdl = std::mem::take(&mut catalog.sdl);
    let mut compiled = compile(&sdl, Some(&catalog), Origin::Stored).ok()?.catalog;
    let ids = |catalog: &Catalog| {
        let fields = |object: Object<'_>| (object.owner, Vec::from_iter(object.fields.iter().map(|field| field.id)));
        let types = Vec::from_iter(Object::all(catalog).into_iter().map(fields));
        (types, catalog.next_collection, catalog.next_type, catalog.next_index)
    };
    compiled.version = catalog.version;
    (ids(&compiled) == ids(&catalog)).then_some(compiled)
}

impl<'c> Redeclaration<'c> {
    /// # Errors
    /// Those of a text that no longer parses.
    pub fn new(
        selection: &'c Selection,
        then: &'c Catalog,
        today: &'c Catalog,
    ) -> Result<Redeclaration<'c>, Vec<SchemaError>> {
        let definitions = |sdl: &str| {
            document::parse(sdl).map(|mut parsed| {
                extension::merge(&mut parsed);
                parsed.definitions
            })
        };
        let text = editable_text(today);
        Ok(Redeclaration {
            selection,
            then,
            today,
            old: definitions(&editable_text(then))?,
            new: definitions(&text)?,
            text,
        })
    }

    /// Today's text with the declarations.
    pub fn text(&self, form: Form<'_>) -> String {
        let mut insertions: Vec<(usize, String)> = Vec::new();
        for object in Object::all(self.then) {
            for (place, field) in object.fields.iter().enumerate() {
                if self.selection.dropped_fields.contains(&(object.owner, field.id)) {
                    insertions.extend(self.insertion(object, place, form));
                }
            }
        }
        insertions.sort_by_key(|(at, _)| *at);
        let mut text = self.text.clone();
        for (at, field) in insertions.iter().rev() {
            let is_glued = text[*at..].starts_with(|next: char| !next.is_whitespace());
            text.insert_str(*at, &format!("\n  {}{}", field.replace('\n', "\n  "), if is_glued { " " } else { "" }));
        }
        for definition in self.old.iter().filter_map(|definition| self.dropped_type(definition, form)) {
            text = format!("{}\n\n{}\n", text.trim_end(), definition.trim_end());
        }
        text
    }

    /// What the earlier schema said about the selection elsewhere, and is not declared again. One sentence each.
    pub fn omissions(&self) -> Vec<String> {
        let mut omissions = Vec::new();
        for object in Object::all(self.then) {
            let dropped =
                object.fields.iter().filter(|field| self.selection.dropped_fields.contains(&(object.owner, field.id)));
            let dropped = Vec::from_iter(dropped);
            // A partial index or a check names a hidden computed field in place of those that it reads.
            let readers = object.fields.iter().filter(|field| field.hidden && reads_any(field, &dropped));
            let names = Vec::from_iter(dropped.iter().copied().chain(readers).map(|field| field.name.as_str()));
            let Some(today) = Object::of(self.today, object.owner) else { continue };
            let Some((old, new)) = definition(&self.old, object.name).zip(definition(&self.new, today.name)) else {
                continue;
            };
            for directive in
                old.directives.iter().filter(|each| each.name != "rename" && !new.directives.0.contains(each))
            {
                let text = directive.serialize().no_indent().to_string();
                let mut words = text.split(|each: char| !each.is_alphanumeric() && each != '_');
                if words.any(|word| names.iter().any(|name| spells(word, name))) {
                    omissions.push(format!("{} had {text}, which is not declared again.", today.name));
                }
            }
        }
        for (object, field) in self.selection.converted.iter().filter_map(|key| field_of(self.then, *key)) {
            if let FieldKind::ToOne { target, .. } = field.kind
                && let Some(target) = self.then.collection(target)
            {
                omissions.push(format!(
                    "{} referred to {}, and was converted to plain values: add the foreign key again.",
                    object.coordinate(field),
                    target.name
                ));
            }
        }
        for each in &self.then.abstract_types {
            let is_joined = each.interface && self.has_interface(&each.name);
            let members =
                each.members.iter().filter(|id| !is_joined && self.selection.dropped_collections.contains(id));
            for member in members.filter_map(|id| self.then.collection(*id)) {
                omissions.push(format!("{} belonged to {}, which is not declared again.", member.name, each.name));
            }
        }
        omissions
    }

    /// A field's text, and the end of the field that it followed.
    fn insertion(&self, object: Object<'_>, place: usize, form: Form<'_>) -> Option<(usize, String)> {
        let today = Object::of(self.today, object.owner)?;
        let declared = &definition(&self.new, today.name)?.fields;
        let named = |name: &str| declared.iter().find(|field| field.name == name);
        let mut earlier =
            object.fields[..place].iter().rev().filter_map(|old| named(&object.successor(old, today)?.name));
        let span = earlier.next().or_else(|| named("id")).or(declared.last())?.location()?;
        let mut end = self.text[..span.end_offset()].trim_end().len();
        let rest_of_line = self.text[end..].lines().next().unwrap_or_default();
        if rest_of_line.trim_start().starts_with('#') {
            end += rest_of_line.len();
        }
        Some((end, self.field(object, &object.fields[place], form)?.to_string()))
    }

    /// The text of a type of the earlier schema, if it is declared again.
    fn dropped_type(&self, old: &Definition, form: Form<'_>) -> Option<String> {
        let (selection, name) = (self.selection, old.name()?.as_str());
        if let Definition::EnumTypeDefinition(old) = old {
            self.then.enums.iter().find(|each| each.name == name && selection.dropped_types.contains(&each.id))?;
            return Some(old.to_string());
        }
        let object = Object::all(self.then).into_iter().find(|each| each.name == name)?;
        let is_dropped = match object.owner {
            Owner::Collection(id) => selection.dropped_collections.contains(&id),
            Owner::Embedded(id) => selection.dropped_types.contains(&id),
        };
        let mut new = ObjectTypeDefinition::clone(old.as_object_type_definition().filter(|_| is_dropped)?);
        new.implements_interfaces.retain(|name| self.has_interface(name));
        new.directives.0.retain(|each| each.name != "rename");
        if matches!(form, Form::Closed) && new.directives.has("access") {
            close(&mut new.directives);
        }
        let converted = object.fields.iter().filter(|field| selection.converted.contains(&(object.owner, field.id)));
        for field in converted {
            new.fields.retain(|written| field.name != written.name.as_str());
        }
        for written in &mut new.fields {
            if let Some(field) = object.fields.iter().find(|field| field.name == written.name.as_str()) {
                *written = Node::new(self.field(object, field, Form::Open(&[]))?);
            }
        }
        Some(new.to_string())
    }

    /// A field of the earlier schema, with today's names for its type and its other side.
    fn field(&self, object: Object<'_>, field: &Field, form: Form<'_>) -> Option<FieldDefinition> {
        let written =
            definition(&self.old, object.name)?.fields.iter().find(|each| each.name == field.name.as_str())?;
        let mut new = FieldDefinition::clone(written);
        new.directives.0.retain(|each| each.name != "rename" && each.name != "convert");
        if let Some(name) = self.type_name(field).and_then(|name| Name::new(name).ok()) {
            new.ty = renamed(&new.ty, name);
        }
        let inverse = field.relation().and_then(|(target, inverse)| Some((Owner::Collection(target), inverse?)));
        let survivor = inverse.filter(|key| !self.selection.declares(*key));
        let survivor = survivor.and_then(|key| counterpart_of(self.then, key, self.today));
        if let Some((_, other)) = survivor {
            pair_with(&mut new.directives, &other.name);
        }
        self.follow_per(object, &mut new.directives);
        let is_optional = match form {
            Form::Closed => !field.is_to_many(),
            Form::Open(optional) => optional.contains(&(object.owner, field.id)),
        };
        if is_optional {
            new.ty = new.ty.clone().nullable();
        }
        if matches!(form, Form::Closed) {
            new.directives.0.retain(|each| each.name != "autoIncrement" && each.name != "sequence");
            // The rules of one side govern both, and the surviving side is in use.
            let has_rules = self.then.has_rules() || self.today.has_rules();
            if has_rules && survivor.is_none() && matches!(object.owner, Owner::Collection(_)) {
                close(&mut new.directives);
            }
        }
        Some(new)
    }

    /// Gives `per` of a `@search` today's name of its field, or removes it if that field is gone.
    fn follow_per(&self, object: Object<'_>, directives: &mut DirectiveList) {
        let Some(search) = directives.0.iter_mut().find(|each| each.name == "search") else { return };
        let per = search.specified_argument_by_name("per").and_then(|per| per.as_str());
        let Some(old) = object.fields.iter().find(|field| Some(field.name.as_str()) == per) else { return };
        if self.selection.declares((object.owner, old.id)) {
            return;
        }
        let today = counterpart_of(self.then, (object.owner, old.id), self.today).filter(|(_, new)| new.list.is_none());
        let per =
            today.map(|(_, new)| Argument { name: name!("per"), value: Node::new(Value::String(new.name.clone())) });
        let arguments = &mut search.make_mut().arguments;
        arguments.retain(|argument| argument.name != "per");
        arguments.extend(per.map(Node::new));
    }

    /// Today's name of a field's type, if that is no scalar and still exists.
    fn type_name(&self, field: &Field) -> Option<&'c str> {
        let today = self.today;
        Some(match field.kind {
            FieldKind::Enum(id) => today.enum_type(id)?.name.as_str(),
            FieldKind::Embedded(id) => today.embedded(id)?.name.as_str(),
            _ => today.collection(field.relation()?.0)?.name.as_str(),
        })
    }

    fn has_interface(&self, name: &str) -> bool {
        self.today.abstract_types.iter().any(|each| each.interface && each.name == name)
    }
}

/// The first field of a selection that `later` has in another shape, or not at all.
pub fn reshaped_field(selection: &Selection, then: &Catalog, later: &Catalog) -> Option<String> {
    let collections = selection.dropped_collections.iter().filter_map(|id| then.collection(*id));
    let own = collections.flat_map(|each| each.fields.iter().map(move |field| (Owner::Collection(each.id), field.id)));
    let mut keys = own.filter(|key| selection.declares(*key)).chain(selection.fields.iter().copied());
    let (object, field) = field_of(then, keys.find(|key| counterpart_of(then, *key, later).is_none())?)?;
    Some(object.coordinate(field))
}

/// Whether a word is the name of a field, also as SQL spells it in a condition.
fn spells(word: &str, name: &str) -> bool {
    word == name || word.contains('_') && word.replace('_', "").eq_ignore_ascii_case(name)
}

/// Whether a field is computed from one of `others`.
fn reads_any(field: &Field, others: &[&Field]) -> bool {
    let mut read = Vec::new();
    if let Some(computed) = &field.computed {
        computed.expression.fields(&mut read);
    }
    others.iter().any(|other| read.contains(&other.id))
}

fn definition<'d>(definitions: &'d [Definition], name: &str) -> Option<&'d Node<ObjectTypeDefinition>> {
    definitions.iter().filter_map(Definition::as_object_type_definition).find(|each| each.name == name)
}

pub(super) fn renamed(ty: &Type, name: Name) -> Type {
    match ty {
        Type::Named(_) => Type::Named(name),
        Type::NonNullNamed(_) => Type::NonNullNamed(name),
        Type::List(item) => Type::List(Box::new(renamed(item, name))),
        Type::NonNullList(item) => Type::NonNullList(Box::new(renamed(item, name))),
    }
}

/// Replaces all rules by one that admits nobody but admins.
pub(super) fn close(directives: &mut DirectiveList) {
    directives.0.retain(|each| each.name != "access");
    let read = Value::List(vec![Node::new(Value::Enum(name!("READ")))]);
    let arguments = vec![argument(name!("to"), read), argument(name!("role"), Value::from("admin"))];
    directives.push(Directive { name: name!("access"), arguments });
}

/// Names the other side of a relation in the way that needs no change of that side.
pub(super) fn pair_with(directives: &mut DirectiveList, other: &str) {
    let mut arguments = directives.get("relation").map(|each| each.arguments.clone()).unwrap_or_default();
    arguments.retain(|each| each.name != "inverse" && each.name != "field");
    arguments.insert(0, argument(name!("field"), Value::from(other)));
    directives.0.retain(|each| each.name != "relation");
    directives.0.insert(0, Node::new(Directive { name: name!("relation"), arguments }));
}

fn argument(name: Name, value: Value) -> Node<Argument> {
    Node::new(Argument { name, value: Node::new(value) })
}
