//! The directives and scalars of the other products: how to recognize them, and what takes their place here.

use super::Product::{self, Amplify, Dgraph, Fauna};
use super::tokens::Language;
use crate::sdl::SchemaError;
use apollo_compiler::ast::{Definition, Directive, Document};

const CONVERT: &str = "`vivarium schema convert` converts such a schema.";

const RULES: &str = "Rules are written with @access.";
const SERVER_CODE: &str = "Write that in JavaScript, as a field of Query or Mutation with @function(role:).";
const RELATION: &str = "Both sides of a relation have @relation(inverse:).";
const INDEX: &str = "Keys and indexes are @unique(fields:) and @index(fields:).";
const SEARCH: &str = "Every field can be filtered, and @index makes that fast. For words, use @search(language:).";
const RENAME: &str = "@rename(from:) keeps the data of an earlier name.";

/// A directive, the arguments that tell it from ours or another product's (none if its name does), its product, and
/// what takes its place.
const DIRECTIVES: &[(&str, &[&str], Product, &str)] = &[
    ("embedded", &[], Fauna, "A type without @collection is embedded."),
    ("resolver", &[], Fauna, SERVER_CODE),
    ("generateUDFResolvers", &[], Fauna, SERVER_CODE),
    ("relation", &["name"], Fauna, RELATION),
    ("unique", &["index"], Fauna, "@unique needs no argument."),
    ("auth", &["query", "add", "update", "delete", "password"], Dgraph, RULES),
    ("hasInverse", &[], Dgraph, RELATION),
    ("id", &[], Dgraph, "A key of your own has @unique."),
    ("search", &["by"], Dgraph, SEARCH),
    ("dgraph", &[], Dgraph, RENAME),
    ("secret", &[], Dgraph, "With @account(login:) users sign in by password. Dgraph's passwords cannot be imported."),
    ("withSubscription", &[], Dgraph, "Every query can be a subscription."),
    ("generate", &[], Dgraph, "@collection(operations:) limits the API."),
    ("default", &["add", "update"], Dgraph, "Write @default(value:), @default(now: true) or @updatedAt."),
    ("custom", &[], Dgraph, SERVER_CODE),
    ("lambda", &[], Dgraph, SERVER_CODE),
    ("lambdaOnMutate", &[], Dgraph, "@trigger runs a function on each change."),
    ("remote", &[], Dgraph, SERVER_CODE),
    ("embedding", &[], Dgraph, "An embedding is a Vector with @vector(dimensions:)."),
    ("model", &[], Amplify, "A type with @collection stores records, and its operations: limit the API."),
    ("auth", &["rules"], Amplify, RULES),
    ("primaryKey", &[], Amplify, INDEX),
    ("key", &["name", "queryField"], Amplify, INDEX),
    ("index", &["sortKeyFields", "queryField"], Amplify, INDEX),
    ("connection", &[], Amplify, RELATION),
    ("hasOne", &[], Amplify, RELATION),
    ("hasMany", &[], Amplify, RELATION),
    ("belongsTo", &[], Amplify, RELATION),
    ("manyToMany", &[], Amplify, RELATION),
    ("searchable", &[], Amplify, SEARCH),
    ("versioned", &[], Amplify, "Every record has a version, which ifUnchangedSince of an update tests."),
    ("mapsTo", &[], Amplify, RENAME),
    ("refersTo", &[], Amplify, RENAME),
    ("function", &["name"], Amplify, SERVER_CODE),
    ("http", &[], Amplify, SERVER_CODE),
    ("predictions", &[], Amplify, SERVER_CODE),
    ("aws_api_key", &[], Amplify, RULES),
    ("aws_auth", &[], Amplify, RULES),
    ("aws_cognito_user_pools", &[], Amplify, RULES),
    ("aws_iam", &[], Amplify, RULES),
    ("aws_lambda", &[], Amplify, RULES),
    ("aws_oidc", &[], Amplify, RULES),
];

/// A scalar, its product, and ours.
const SCALARS: &[(&str, Product, &str)] = &[
    ("Time", Fauna, "DateTime"),
    ("Long", Fauna, "BigInt"),
    ("Int64", Dgraph, "BigInt"),
    ("AWSDate", Amplify, "Date"),
    ("AWSDateTime", Amplify, "DateTime"),
    ("AWSTime", Amplify, "String"),
    ("AWSTimestamp", Amplify, "BigInt"),
    ("AWSEmail", Amplify, "Email"),
    ("AWSJSON", Amplify, "JSON"),
    ("AWSPhone", Amplify, "String"),
    ("AWSURL", Amplify, "String"),
    ("AWSIPAddress", Amplify, "String"),
];

/// The error for another product's directive.
pub(crate) fn of_directive(directive: &Directive) -> Option<String> {
    let (product, instead) = foreign(directive)?;
    let form = if directive.arguments.is_empty() { "" } else { ", with these arguments," };
    Some(format!("@{}{form} is a directive of {}. {instead} {CONVERT}", directive.name, product.name()))
}

/// The error for another product's scalar.
pub(crate) fn of_type(name: &str) -> Option<String> {
    let (_, product, ours) = SCALARS.iter().find(|(theirs, ..)| *theirs == name)?;
    Some(format!("{name} is a scalar of {}: write {ours}. {CONVERT}", product.name()))
}

/// The one error for a text in a schema language that is not GraphQL.
pub(crate) fn of_language(text: &str) -> Option<SchemaError> {
    let (line, language) = language(text)?;
    let name = match language {
        Language::Fsl => "FSL, a schema language of Fauna",
        Language::Prisma => "a schema of Prisma",
    };
    let message = format!("This is {name}, and not GraphQL. {CONVERT}");
    Some(SchemaError { message, line: u32::try_from(line + 1).unwrap_or(u32::MAX), column: 1, rule: "foreign-schema" })
}

/// The language of a text that is not GraphQL, and the first line that shows it, from 0.
pub(super) fn language(text: &str) -> Option<(usize, Language)> {
    let of_line = |line: &str| {
        let (keyword, rest) = line.trim_start_matches('\u{feff}').split_once(' ')?;
        let name = rest.trim_start_matches("provider ").trim_start();
        let after = name.trim_start_matches(|letter: char| letter.is_ascii_alphanumeric() || letter == '_');
        match keyword {
            _ if after.len() == name.len() || !after.trim_start().starts_with(['{', '(']) => None,
            "collection" | "function" | "role" | "access" => Some(Language::Fsl),
            "model" | "datasource" | "generator" => Some(Language::Prisma),
            _ => None,
        }
    };
    let end = if text.contains('\n') { '\n' } else { '\r' };
    text.split(end).enumerate().find_map(|(at, line)| Some((at, of_line(line)?)))
}

/// Our scalar for another product's.
pub(super) fn scalar(name: &str) -> Option<&'static str> {
    SCALARS.iter().find(|(theirs, ..)| *theirs == name).map(|(.., ours)| *ours)
}

/// What takes the place of a directive.
pub(super) fn instead(directive: &Directive) -> Option<&'static str> {
    let by_name = || DIRECTIVES.iter().find(|(name, ..)| directive.name == *name).map(|(.., instead)| *instead);
    foreign(directive).map(|(_, instead)| instead).or_else(by_name)
}

/// Whether a directive, also an unknown one, may limit who can read or write.
pub(super) fn protects(directive: &Directive) -> bool {
    const WORDS: [&str; 9] = ["auth", "role", "permi", "scope", "access", "admin", "owner", "private", "hidden"];
    let name = directive.name.to_ascii_lowercase();
    instead(directive) == Some(RULES) || WORDS.iter().any(|word| name.contains(word))
}

/// Whether code supplies the value of what has this directive, so that nothing is stored.
pub(super) fn is_resolved(directive: &Directive) -> bool {
    instead(directive) == Some(SERVER_CODE) && directive.name != "generateUDFResolvers"
}

/// The product that most of a document's directives and scalars belong to, if there is one.
pub(super) fn product(document: &Document) -> Option<Product> {
    let mut signs = Vec::new();
    for definition in &document.definitions {
        let fields = match definition {
            Definition::ObjectTypeDefinition(object) => &object.fields,
            Definition::InterfaceTypeDefinition(interface) => &interface.fields,
            _ => continue,
        };
        let directives = definition.directives().iter().chain(fields.iter().flat_map(|field| field.directives.iter()));
        signs.extend(directives.filter_map(|directive| match directive.name.as_str() {
            // We have these names too, but the document is not ours.
            "relation" | "unique" | "collection" => Some(Fauna),
            "search" => Some(Dgraph),
            _ => foreign(directive).map(|(product, _)| product),
        }));
        let scalar = |name: &str| SCALARS.iter().find(|(theirs, ..)| *theirs == name).map(|(_, product, _)| *product);
        signs.extend(fields.iter().filter_map(|field| scalar(field.ty.inner_named_type())));
    }
    let count = |product: Product| signs.iter().filter(|sign| **sign == product).count();
    Product::ALL.into_iter().find(|one| Product::ALL.iter().all(|other| other == one || count(*other) < count(*one)))
}

fn foreign(directive: &Directive) -> Option<(Product, &'static str)> {
    let has = |argument: &&str| directive.specified_argument_by_name(argument).is_some();
    let mut named = DIRECTIVES.iter().filter(|(name, ..)| directive.name == *name);
    let (_, _, product, instead) =
        named.find(|(_, arguments, ..)| arguments.is_empty() || arguments.iter().any(has))?;
    Some((*product, instead))
}
