//! `File`: declares the type in a document that uses it, and refuses what its bytes could not follow.

use super::ids::Ids;
use super::report::Report;
use super::shape::{FieldAt, Shape, Shapes};
use crate::catalog::{Catalog, Conversion, Owner};
use apollo_compiler::Node;
use apollo_compiler::ast::{self, Definition};
use vivarium_storage::key::{FILE_COLLECTION_MAX, FILE_FIELD_MAX};

const RULE: &str = "file";
const DESCRIPTION: &str = "A stored file. It is written as an upload, and removed with null.";
/// In the order of [`crate::catalog::FileMember`].
const MEMBERS: &str = r#"
    "The path of its download, below the address of the database." url: String!
    name: String!
    "Its media type." type: String!
    "In bytes." size: Int!
    "The digest of its bytes, in hexadecimal." sha256: String!
"#;

/// What a document calls the two types. A declared type keeps its name.
pub(super) struct FileNames {
    pub(super) file: String,
    pub(super) upload: String,
}

/// Adds the type to a document in which a field has it, or a function takes an upload.
pub(super) fn declare(document: &mut ast::Document) -> Option<FileNames> {
    let file = free_name(document, "File");
    let upload = free_name(document, "Upload");
    let mut fields =
        document.definitions.iter().filter_map(Definition::as_object_type_definition).flat_map(|it| &it.fields);
    let has_file = fields.any(|field| field.ty.inner_named_type().as_str() == file);
    if !has_file && !document.definitions.iter().any(|definition| takes(definition, &upload)) {
        return None;
    }
    let text = format!("\"{DESCRIPTION}\" type {file} {{{MEMBERS}}}");
    let parsed = ast::Document::parse(text, "file.graphql").expect("the definition of File is valid SDL");
    document.definitions.extend(parsed.definitions);
    Some(FileNames { file, upload })
}

/// Whether an argument or an input field of a definition has this type.
fn takes(definition: &Definition, type_name: &str) -> bool {
    let has_type = |value: &Node<ast::InputValueDefinition>| value.ty.inner_named_type().as_str() == type_name;
    let fields = match definition {
        Definition::InputObjectTypeDefinition(input) => return input.fields.iter().any(has_type),
        Definition::ObjectTypeDefinition(object) => &object.fields,
        Definition::ObjectTypeExtension(object) => &object.fields,
        _ => return false,
    };
    fields.iter().flat_map(|field| &field.arguments).any(has_type)
}

fn free_name(document: &ast::Document, wanted: &str) -> String {
    let mut name = wanted.to_owned();
    while document.definitions.iter().filter_map(Definition::name).any(|declared| declared.as_str() == name) {
        name.push('_');
    }
    name
}

/// Reports the fields that cannot hold a file, and those that would be converted to or from one.
pub(super) fn check(
    catalog: &Catalog,
    (shapes, ids): (&Shapes<'_>, &Ids),
    previous: Option<&Catalog>,
    report: &mut Report<'_>,
) {
    if !catalog.has_files() && !previous.is_some_and(Catalog::has_files) {
        return;
    }
    for at in shapes.places() {
        let is_file = matches!(shapes.field(at).kind, Shape::Embedded(object) if shapes.is_file(object));
        let owner = match shapes.objects[at.0].collection {
            Some(_) => Owner::Collection(ids.collection(at.0)),
            None => Owner::Embedded(ids.objects[at.0].id),
        };
        let source = catalog.conversions.iter().find_map(|conversion| match conversion {
            Conversion::Values { owner: of, from, to } if (*of, *to) == (owner, ids.field(at)) => {
                previous?.find_field(owner, |field| field.id == *from)
            }
            _ => None,
        });
        let problem = match source {
            Some(old) if old.is_file() != is_file => Some(
                "would change between a File and another type, and no value can be converted: add a field with \
                 another name, and remove this one",
            ),
            _ if is_file => misplacement(shapes, ids, at),
            _ => None,
        };
        if let Some(problem) = problem {
            report.add(shapes.field(at).name.location(), RULE, format!("{} {problem}.", shapes.coordinate(at)));
        }
    }
}

fn misplacement(shapes: &Shapes<'_>, ids: &Ids, at: FieldAt) -> Option<&'static str> {
    let field = shapes.field(at);
    Some(if shapes.objects[at.0].collection.is_none() {
        "is a File inside an embedded value: move it to the collection, or add @collection to its type"
    } else if field.list.is_some() {
        "is a list of files: declare a collection with one File field, and a relation to it"
    } else if field.uses.one("default").is_some() {
        "is a File, which has no default: remove @default"
    } else if ids.field(at) > FILE_FIELD_MAX {
        "cannot be a File, because its type has had more than 1,023 fields over time: put it into a new collection"
    } else if ids.collection(at.0) > FILE_COLLECTION_MAX {
        "cannot be a File, because the database has had more than 32,767 collections over time: use a new database"
    } else {
        return None;
    })
}
