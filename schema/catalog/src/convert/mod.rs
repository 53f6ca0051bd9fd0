//! Converts a schema of Fauna, Dgraph, Amplify or Prisma: `read` for GraphQL, or else `tokens` -> the product's module ->
//! `leftover` -> `fit` -> `repair`, which prints and compiles the result.
//!
//! Invariant: the result grants no access, and a directive is either carried over or quoted in a comment.

pub(crate) mod advice;
mod amplify;
mod amplify_relation;
mod amplify_rule;
mod dgraph;
mod draft;
mod fauna;
mod fit;
mod foreign_key;
mod fsl;
mod fsl_type;
mod leftover;
mod notes;
mod print;
mod prisma;
mod prisma_attribute;
mod prisma_relation;
mod read;
mod repair;
mod tokens;

use crate::sdl::{self, SchemaError, document, extension};
use apollo_compiler::ast::Document;
use draft::Draft;
use tokens::Language;

/// A product whose schemas can be converted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Product {
    /// Fauna, with its GraphQL API or with FSL.
    Fauna,
    /// Dgraph's GraphQL API.
    Dgraph,
    /// AWS Amplify, with either version of its GraphQL transformer.
    Amplify,
    /// Prisma ORM.
    Prisma,
}

/// A converted schema.
#[derive(Clone, Debug)]
pub struct Converted {
    /// Where it came from.
    pub product: Product,
    /// The SDL, with its comments.
    pub sdl: String,
    /// How many of the comments begin with "To do".
    pub tasks: usize,
    /// Why `sdl` does not compile yet; usually empty.
    pub errors: Vec<SchemaError>,
}

/// Why a text was not converted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Refusal {
    /// It cannot be parsed.
    Syntax(Vec<SchemaError>),
    /// Its directives and scalars do not tell the product.
    UnknownProduct,
    /// It is a schema of ours.
    AlreadyConverted,
    /// None of its types stores records.
    NoCollection(Product),
}

impl Product {
    /// Those that have schemas in GraphQL.
    pub const ALL: [Product; 3] = [Product::Fauna, Product::Dgraph, Product::Amplify];

    /// Its name, with a capital.
    pub fn name(self) -> &'static str {
        match self {
            Product::Fauna => "Fauna",
            Product::Dgraph => "Dgraph",
            Product::Amplify => "Amplify",
            Product::Prisma => "Prisma",
        }
    }
}

/// Converts a schema. Without `product`, its language, its directives and its scalars decide.
///
/// # Errors
/// See [`Refusal`].
pub fn convert(source: &str, product: Option<Product>) -> Result<Converted, Refusal> {
    let statements = |language| tokens::parse(source, language).map_err(|error| Refusal::Syntax(vec![error]));
    let language = advice::language(source).map(|(_, language)| language);
    let mut draft = match (document::parse(source), language, product) {
        (_, _, Some(Product::Prisma)) | (Err(_), Some(Language::Prisma), None) => {
            prisma::draft(source, &statements(Language::Prisma)?)
        }
        (Err(_), Some(Language::Fsl), None | Some(Product::Fauna)) => fsl::draft(source, &statements(Language::Fsl)?),
        (document, ..) => of_graphql(source, document.map_err(Refusal::Syntax)?, product)?,
    };
    if !draft.types.iter().any(draft::Type::is_collection) {
        return Err(Refusal::NoCollection(draft.product));
    }
    leftover::explain(&mut draft);
    fit::apply(&mut draft);
    Ok(repair::finish(draft))
}

fn of_graphql(source: &str, mut document: Document, product: Option<Product>) -> Result<Draft<'_>, Refusal> {
    extension::merge(&mut document);
    let product = match product {
        Some(product) => product,
        None if sdl::declare_stored(source).is_ok_and(|ours| !ours.collections.is_empty()) => {
            return Err(Refusal::AlreadyConverted);
        }
        None => advice::product(&document).ok_or(Refusal::UnknownProduct)?,
    };
    let mut draft = read::draft(source, &document, product);
    match product {
        Product::Fauna => fauna::apply(&mut draft),
        Product::Dgraph => dgraph::apply(&mut draft),
        Product::Amplify => amplify::apply(&mut draft),
        Product::Prisma => unreachable!("no schema of Prisma is read as GraphQL"),
    }
    Ok(draft)
}
