//! The parameter `fields` as a GraphQL selection.
//!
//! Invariant: the text contains only names from the catalog, in catalog order, so equal requests share one cached plan.

use super::parameters::{invalid, steps};
use super::shape::{Shape, served_fields};
use crate::http::response::HttpError;
use std::collections::BTreeMap;
use vivarium_schema::catalog::{Collection, Field};
use vivarium_schema::{Catalog, did_you_mean};

const PATHS_MAX: usize = 200;
/// Four nested to-many relations fit within an operation's depth limit.
const RELATIONS_MAX: usize = 4;
/// Far beyond an operation's token limit. Mutually recursive embedded types multiply the text.
const TEXT_BYTES_MAX: usize = 256 << 10;

pub const PAGE_INFO: &str = "pageInfo { hasNextPage hasPreviousPage startCursor endCursor }";
pub const META_FIELDS: [&str; 3] = ["version", "createdAt", "updatedAt"];

/// The paths of `fields`, as a tree.
#[derive(Default)]
struct Paths<'a> {
    /// A path ends here.
    ends: bool,
    below: BTreeMap<&'a str, Paths<'a>>,
}

static NO_PATHS: Paths<'static> = Paths { ends: false, below: BTreeMap::new() };

struct Writer<'a> {
    catalog: &'a Catalog,
    text: String,
    relations: usize,
}

/// The selection of a record, without braces. It begins with `id`.
///
/// # Errors
/// 400 for a field that the caller cannot read, and beyond the limits.
pub fn of(catalog: &Catalog, collection: &Collection, fields: Option<&str>) -> Result<String, HttpError> {
    let mut paths = Paths::default();
    for (position, path) in fields.unwrap_or("*").split(',').enumerate() {
        if position == PATHS_MAX {
            return Err(invalid("fields", &format!("has more than {PATHS_MAX} paths.")));
        }
        let steps = steps("fields", path.trim())?;
        steps.into_iter().fold(&mut paths, |paths, step| paths.below.entry(step).or_default()).ends = true;
    }
    let mut writer = Writer { catalog, text: String::with_capacity(256), relations: 0 };
    writer.record(collection, &paths)?;
    Ok(writer.text)
}

impl Paths<'_> {
    /// Refuses names that `owner` lacks, and paths that continue past a plain value.
    fn check<'n>(&self, owner: &str, known: impl Iterator<Item = &'n str> + Clone) -> Result<(), HttpError> {
        match self.below.keys().find(|name| **name != "*" && !known.clone().any(|known| known == **name)) {
            Some(name) => Err(invalid(
                "fields",
                &format!("names {name}, which {owner} does not have.{}", did_you_mean(name, known)),
            )),
            None => self.check_ends("*"),
        }
    }

    fn check_ends(&self, name: &str) -> Result<(), HttpError> {
        match self.below.get(name) {
            Some(paths) if !paths.below.is_empty() => {
                Err(invalid("fields", &format!("continues past {name}, which has no fields.")))
            }
            _ => Ok(()),
        }
    }

    fn has_star(&self) -> bool {
        self.below.contains_key("*")
    }
}

impl Writer<'_> {
    fn record(&mut self, collection: &Collection, paths: &Paths<'_>) -> Result<(), HttpError> {
        paths.check(&collection.name, readable(served_fields(collection)).chain(["id", "_meta"]))?;
        paths.check_ends("id")?;
        self.text.push_str("id");
        self.fields(&mut served_fields(collection), paths, paths.has_star())?;
        let Some(meta) = paths.below.get("_meta") else { return Ok(()) };
        meta.check("_meta", META_FIELDS.into_iter())?;
        self.text.push_str(" _meta {");
        for name in META_FIELDS.into_iter().filter(|name| meta.ends || meta.has_star() || meta.below.contains_key(name))
        {
            meta.check_ends(name)?;
            self.text.extend([" ", name]);
        }
        self.text.push_str(" }");
        Ok(())
    }

    fn fields(
        &mut self,
        fields: &mut dyn Iterator<Item = &Field>,
        paths: &Paths<'_>,
        with_usual: bool,
    ) -> Result<(), HttpError> {
        for field in fields.filter(|field| !field.hidden) {
            let (named, as_usual) = (paths.below.get(field.name.as_str()), with_usual && field.is_shown_by_default());
            if named.is_none() && !as_usual {
                continue;
            }
            if self.text.len() > TEXT_BYTES_MAX {
                return Err(invalid("fields", "must choose fewer fields."));
            }
            self.text.extend([" ", &field.name]);
            let below = named.unwrap_or(&NO_PATHS);
            match Shape::of(self.catalog, field) {
                Shape::Plain => paths.check_ends(&field.name)?,
                Shape::Embedded(embedded) => {
                    below.check(&embedded.name, readable(embedded.fields.iter()))?;
                    self.text.push_str(" {");
                    self.fields(&mut embedded.fields.iter(), below, as_usual || below.ends || below.has_star())?;
                    self.text.push_str(" }");
                }
                Shape::Record(target) => self.relation(field, target, below, named.is_some())?,
            }
        }
        Ok(())
    }

    fn relation(
        &mut self,
        field: &Field,
        target: &Collection,
        paths: &Paths<'_>,
        is_named: bool,
    ) -> Result<(), HttpError> {
        if is_named && self.relations == RELATIONS_MAX {
            return Err(invalid("fields", &format!("follows more than {RELATIONS_MAX} relations in a row.")));
        }
        self.text.push_str(if field.is_to_many() { " { nodes { " } else { " { " });
        self.relations += 1;
        self.record(target, paths)?;
        self.relations -= 1;
        if field.is_to_many() {
            self.text.extend([" } ", PAGE_INFO]);
        }
        self.text.push_str(" }");
        Ok(())
    }
}

fn readable<'f>(fields: impl Iterator<Item = &'f Field> + Clone) -> impl Iterator<Item = &'f str> + Clone {
    fields.filter(|field| !field.hidden).map(|field| field.name.as_str())
}
