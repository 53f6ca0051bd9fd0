//! Converts a GraphQL schema of Fauna, Dgraph or Amplify: `read` -> the product's module -> `leftover` -> `fit` ->
//! `repair`, which prints and compiles the result.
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
mod leftover;
mod notes;
mod print;
mod read;
mod repair;

use crate::sdl::{self, SchemaError, document, extension};

/// A product whose schemas can be converted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Product {
    /// Fauna's GraphQL API.
    Fauna,
    /// Dgraph's GraphQL API.
    Dgraph,
    /// AWS Amplify, with either version of its GraphQL transformer.
    Amplify,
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
    /// It is not GraphQL.
    Syntax(Vec<SchemaError>),
    /// Its directives and scalars do not tell the product.
    UnknownProduct,
    /// It is a schema of ours.
    AlreadyConverted,
    /// None of its types stores records.
    NoCollection(Product),
}

impl Product {
    /// All of them.
    pub const ALL: [Product; 3] = [Product::Fauna, Product::Dgraph, Product::Amplify];

    /// Its name, with a capital.
    pub fn name(self) -> &'static str {
        match self {
            Product::Fauna => "Fauna",
            Product::Dgraph => "Dgraph",
            Product::Amplify => "Amplify",
        }
    }
}

/// Converts a schema. Without `product`, its directives and scalars decide.
///
/// # Errors
/// See [`Refusal`].
pub fn convert(source: &str, product: Option<Product>) -> Result<Converted, Refusal> {
    let mut document = document::parse(source).map_err(Refusal::Syntax)?;
    extension::merge(&mut document);
    let product = match product {
        Some(product) => product,
        None if sdl::declare(source, None).is_ok_and(|ours| !ours.collections.is_empty()) => {
            return Err(Refusal::AlreadyConverted);
        }
        None => advice::product(&document).ok_or(Refusal::UnknownProduct)?,
    };
    let mut draft = read::draft(source, &document, product);
    match product {
        Product::Fauna => fauna::apply(&mut draft),
        Product::Dgraph => dgraph::apply(&mut draft),
        Product::Amplify => amplify::apply(&mut draft),
    }
    if !draft.types.iter().any(draft::Type::is_collection) {
        return Err(Refusal::NoCollection(product));
    }
    leftover::explain(&mut draft);
    fit::apply(&mut draft);
    Ok(repair::finish(draft))
}
