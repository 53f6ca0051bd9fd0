//! A parsed schema of any product as a draft, in which every object type is still embedded.

use super::Product;
use super::draft::{Draft, Field, Head, Kind, Type};
use super::notes::Notes;
use crate::catalog::List;
use crate::sdl::document::ROOT_TYPES;
use apollo_compiler::ast::{self, Definition, DirectiveList, Document, FieldDefinition};
use apollo_compiler::parser::SourceSpan;
use apollo_compiler::{Name, Node};
use apollo_parser::{Lexer, TokenKind};
use std::collections::BTreeMap;

/// Reads a document whose extensions are merged.
pub(super) fn draft<'a>(source: &'a str, document: &Document, product: Product) -> Draft<'a> {
    let mut draft = Draft::new(product, source);
    let mut reader = Reader { comments: comments(source, document) };
    let roots = root_types(document);
    let mut inputs = Vec::new();
    for definition in &document.definitions {
        let is_root = definition.name().is_some_and(|name| roots.contains(&name.as_str()));
        match definition {
            // In Amplify a model may be called Subscription.
            Definition::ObjectTypeDefinition(object) if is_root && !object.directives.has("model") => {
                draft.roots.extend(object.fields.iter().map(|field| (object.name.to_string(), field.clone())));
            }
            Definition::ObjectTypeExtension(object) if is_root => {
                draft.roots.extend(object.fields.iter().map(|field| (object.name.to_string(), field.clone())));
            }
            Definition::InputObjectTypeDefinition(input) if input.name == "AMPLIFY" => {
                draft.notes.task("the rule for all types was not carried over. Rules are written with @access.");
                draft.notes.quote(&draft.text(input));
            }
            Definition::InputObjectTypeDefinition(input) => inputs.push(input.name.as_str()),
            // These declare what the product has built in. A field of an unknown scalar gets its own comment.
            Definition::DirectiveDefinition(_) | Definition::ScalarTypeDefinition(_) => {}
            Definition::SchemaDefinition(schema) if schema.directives.is_empty() => {}
            other => match reader.definition(other).filter(|each| draft.find(&each.head.name).is_none()) {
                Some(each) => draft.types.push(each),
                None => {
                    draft.end.task("this was left out, because it is declared twice or declares no type.");
                    draft.end.quote(&other.to_string());
                }
            },
        }
    }
    if !inputs.is_empty() {
        draft.end.say(&format!("Input types are generated, so these were left out: {}.", inputs.join(", ")));
    }
    inherit(&mut draft);
    draft
}

struct Reader {
    /// The source's comments, by the offset of the type, field or value that they belong to.
    comments: BTreeMap<usize, Notes>,
}

impl Reader {
    fn definition(&mut self, definition: &Definition) -> Option<Type> {
        let names = |names: &[Name]| Vec::from_iter(names.iter().map(ToString::to_string));
        let (kind, description, types, fields) = match definition {
            Definition::ObjectTypeDefinition(it) => {
                (Kind::Embedded, &it.description, names(&it.implements_interfaces), self.fields(&it.fields))
            }
            Definition::InterfaceTypeDefinition(it) => {
                (Kind::Interface, &it.description, Vec::new(), self.fields(&it.fields))
            }
            Definition::UnionTypeDefinition(it) => (Kind::Union, &it.description, names(&it.members), Vec::new()),
            Definition::EnumTypeDefinition(it) => {
                let values = it.values.iter().map(|value| Field {
                    head: self.head(&value.value, value.description.as_deref(), &value.directives, value.location()),
                    ..Field::default()
                });
                (Kind::Enum, &it.description, Vec::new(), values.collect())
            }
            _ => return None,
        };
        let head =
            self.head(definition.name()?, description.as_deref(), definition.directives(), definition.location());
        Some(Type { head, kind, types, fields, ..Type::default() })
    }

    fn fields(&mut self, fields: &[Node<FieldDefinition>]) -> Vec<Field> {
        let field = |it: &Node<FieldDefinition>| {
            let mut head = self.head(&it.name, it.description.as_deref(), &it.directives, it.location());
            if !it.arguments.is_empty() {
                let names = Vec::from_iter(it.arguments.iter().map(|argument| argument.name.as_str()));
                head.notes.say(&format!("Fields declare no arguments, so these were left out: {}.", names.join(", ")));
            }
            let element = match &it.ty {
                ast::Type::List(element) | ast::Type::NonNullList(element) => Some(element),
                _ => None,
            };
            Field {
                head,
                of: it.ty.inner_named_type().to_string(),
                required: it.ty.is_non_null(),
                list: element.map(|element| List { element_required: element.is_non_null() }),
                is_list_of_lists: element.is_some_and(|element| element.is_list()),
                ..Field::default()
            }
        };
        fields.iter().map(field).collect()
    }

    fn head(&mut self, name: &str, description: Option<&str>, theirs: &DirectiveList, at: Option<SourceSpan>) -> Head {
        Head {
            name: name.to_owned(),
            description: description.map(str::to_owned),
            notes: at.and_then(|span| self.comments.remove(&span.offset())).unwrap_or_default(),
            theirs: theirs.0.clone(),
            ..Head::default()
        }
    }
}

fn root_types(document: &Document) -> Vec<&str> {
    let declared = document.definitions.iter().filter_map(|definition| match definition {
        Definition::SchemaDefinition(schema) => Some(schema.root_operations.iter().map(|root| root.1.as_str())),
        _ => None,
    });
    declared.flatten().chain(ROOT_TYPES).collect()
}

/// A comment at the end of a line belongs to the part before it, any other to the next part.
fn comments(source: &str, document: &Document) -> BTreeMap<usize, Notes> {
    let mut spans = Vec::new();
    for definition in &document.definitions {
        spans.push(definition.location());
        match definition {
            Definition::ObjectTypeDefinition(it) => spans.extend(it.fields.iter().map(Node::location)),
            Definition::InterfaceTypeDefinition(it) => spans.extend(it.fields.iter().map(Node::location)),
            Definition::EnumTypeDefinition(it) => spans.extend(it.values.iter().map(Node::location)),
            _ => {}
        }
    }
    let mut parts = BTreeMap::from_iter(spans.into_iter().flatten().map(|span| (span.offset(), Notes::default())));
    for token in Lexer::new(source).flatten().filter(|token| token.kind() == TokenKind::Comment) {
        let text = token.data().trim_start_matches('#').trim();
        // Dgraph's settings are comments, and hold secret keys.
        if text.is_empty() || text.starts_with("Dgraph.") {
            continue;
        }
        let before = source[..token.index()].trim_end_matches([' ', '\t']);
        let part = if before.is_empty() || before.ends_with(['\n', '\r']) {
            parts.range_mut(token.index()..).next()
        } else {
            parts.range_mut(..token.index()).next_back()
        };
        if let Some((_, notes)) = part {
            notes.say(text);
        }
    }
    parts
}

/// Gives each object type the fields and directives of its interfaces, as Dgraph does.
fn inherit(draft: &mut Draft<'_>) {
    for at in 0..draft.types.len() {
        let interfaces = draft.types[at].types.iter().filter_map(|name| draft.find(name));
        let interfaces = interfaces.map(|found| &draft.types[found]).filter(|each| each.kind == Kind::Interface);
        let interfaces = Vec::from_iter(interfaces.cloned());
        let object = &mut draft.types[at];
        let mut inherited = 0;
        for interface in interfaces {
            object.head.theirs.extend(interface.head.theirs);
            for field in interface.fields {
                if let Some(own) = object.find(&field.head.name) {
                    let own = &mut object.fields[own].head.theirs;
                    let missing = Vec::from_iter(field.head.theirs.into_iter().filter(|each| !own.contains(each)));
                    own.extend(missing);
                } else {
                    object.fields.insert(inherited, field);
                    inherited += 1;
                }
            }
        }
    }
    for interface in draft.types.iter_mut().filter(|each| each.kind == Kind::Interface) {
        interface.head.theirs.clear();
        interface.fields.iter_mut().for_each(|field| field.head.theirs.clear());
    }
}
