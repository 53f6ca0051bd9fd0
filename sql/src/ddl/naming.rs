//! GraphQL names for objects created through SQL. They clash with neither declared names nor those of the generated
//! API.

use super::schema::{Schema, collection, named_type, texts};
use crate::tables::names::split;
use std::collections::BTreeSet;
use std::sync::Arc;
use vivarium_schema::Input;
use vivarium_schema::catalog::capitalize;
use vivarium_schema::sdl::outline::{Item, Outline};
use vivarium_schema::sdl::{self, root_fields};
use vivarium_sql_engine::{Error, Result, SqlState};

/// How many numbered variants of a type's name are tried.
const VARIANTS_MAX: usize = 100;

/// Plurals whose singular the rules of [`singular`] miss.
const IRREGULAR: [(&str, &str); 14] = [
    ("People", "Person"),
    ("Children", "Child"),
    ("Women", "Woman"),
    ("Men", "Man"),
    ("Matrices", "Matrix"),
    ("Analyses", "Analysis"),
    ("Statuses", "Status"),
    ("Buses", "Bus"),
    ("Campuses", "Campus"),
    ("Bonuses", "Bonus"),
    ("Movies", "Movie"),
    ("Cookies", "Cookie"),
    ("Series", "Series"),
    ("News", "News"),
];

impl Schema {
    /// The type of a new table, with only its id.
    pub(super) fn new_collection(&mut self, table: &str) -> Result<Item> {
        let stem = singular(&capitalize(&camel_case(split(table).1, "table")));
        self.new_definition(&stem, "Record", named_collection)
    }

    /// A new enum, without values.
    pub(super) fn new_enum(&mut self, name: &str) -> Result<Item> {
        self.new_definition(&capitalize(&camel_case(split(name).1, "enum")), "Enum", |name| {
            Item::definition("enum", name)
        })
    }

    /// The first free name in `wanted` for a new field of a type, or else the last one with a number appended.
    pub(super) fn field_name(&self, type_name: &str, wanted: &[String]) -> String {
        let item = self.definition(type_name).expect("names are in sync with the SDL");
        first_free(wanted, |name| is_free_member(item, name))
    }

    /// As [`Schema::field_name`], for a relation. The API has types whose names start with the type's name plus the
    /// field's.
    pub(super) fn relation_name(&self, type_name: &str, wanted: &[String], replaced: &[String]) -> String {
        let (item, stems) = (self.definition(type_name).expect("names are in sync with the SDL"), self.stems());
        first_free(wanted, |name| {
            (is_free_member(item, name) || replaced.iter().any(|each| each == name))
                && relation_stems(type_name, name).iter().all(|stem| !stems.contains(stem))
        })
    }

    /// The singular and plural root fields of a collection.
    pub(super) fn root_names(&self, type_name: &str) -> (String, String) {
        root_names(self.definition(type_name).expect("names are in sync with the SDL"))
    }

    fn new_definition(&mut self, stem: &str, suffix: &str, make: impl Fn(&str) -> Item) -> Result<Item> {
        let (stems, numbered) = (self.stems(), (2..VARIANTS_MAX).map(|number| format!("{stem}{suffix}{number}")));
        for name in [stem.to_owned(), format!("{stem}{suffix}")].into_iter().chain(numbered) {
            let item = make(&name);
            if stems.contains(&name) || clashes(&[&item]) || self.takes_function_name(&item) {
                continue;
            }
            let rivals = Vec::from_iter(self.rivals(&item).map(|rival| rival.name.clone()));
            // `User` takes precedence over `UserGroup`, whichever came first, unless `UserGroup` is already stored.
            if rivals.iter().all(|rival| rival.starts_with(&name) && self.is_new_collection(rival)) {
                self.free_name(&name)?;
                rivals.iter().try_for_each(|rival| self.rename_collection(rival))?;
                return Ok(item);
            }
        }
        Err(Error::new(SqlState::DUPLICATE_OBJECT, format!("no free name is left for the type {stem}")))
    }

    /// The definitions that conflict with `item`.
    fn rivals<'s>(&'s self, item: &'s Item) -> impl Iterator<Item = &'s Item> {
        let (singular, plural) = root_names(item);
        let is_near = move |other: &&Item| {
            let (one, many) = root_names(other);
            let overlap = |a: &str, b: &str| a.starts_with(b) || b.starts_with(a);
            overlap(&item.name, &other.name)
                || [one, many].iter().any(|it| overlap(it, &singular) || overlap(it, &plural))
        };
        let named = self.outline.items().filter(|other| !["", "Query", "Mutation"].contains(&other.name.as_str()));
        named.filter(is_near).filter(move |other| clashes(&[item, other]))
    }

    /// Whether the API would generate a root field for `item` that a function has.
    fn takes_function_name(&self, item: &Item) -> bool {
        if self.functions.is_empty() {
            return false;
        }
        let fields = self.functions.iter().map(|each| format!(" {}: Int @function(role: \"admin\")", each.field.name));
        sdl::declare(&format!("{}type Query {{{} }}", skeleton(&[item]), String::from_iter(fields)), None).is_err()
    }

    fn is_new_collection(&self, type_name: &str) -> bool {
        self.tables
            .values()
            .any(|entry| entry.type_name == type_name && entry.links.is_none() && entry.stored.is_none())
    }

    fn rename_collection(&mut self, old: &str) -> Result<()> {
        let new = self.new_definition(&format!("{old}Record"), "", named_collection)?.name;
        for (table, entry) in self.tables.iter_mut().filter(|(_, entry)| entry.type_name == old) {
            Arc::make_mut(entry).type_name.clone_from(&new);
            let item = self.outline.definitions.iter_mut().find(|item| item.name == old);
            if let Some(item) = item.filter(|_| entry.links.is_none()) {
                item.set_argument("table", "name", Some(Input::String(split(table).1.to_owned())));
            }
        }
        self.definition_mut(old).rename(&new);
        for member in self.members_of_type_mut(old) {
            member.field_type = member.field_type.replace(old, &new);
        }
        Ok(())
    }

    /// The prefixes of generated API type names: each type's name, alone and with each of its relations and keys.
    fn stems(&self) -> BTreeSet<String> {
        let definitions = &self.outline.definitions;
        let collections = definitions.iter().filter(|item| item.directive("collection").is_some());
        let collections: BTreeSet<&str> = collections.map(|item| item.name.as_str()).collect();
        let mut stems = BTreeSet::new();
        for item in definitions {
            stems.extend(texts(item.argument("rename", "from")).into_iter().chain([item.name.clone()]));
            let relations = item.members.iter().filter(|member| collections.contains(named_type(member)));
            stems.extend(relations.flat_map(|member| relation_stems(&item.name, &member.name)));
            for key in item.directives.iter().filter(|directive| directive.name == "unique") {
                let parts = String::from_iter(texts(key.argument("fields")).iter().map(|field| capitalize(field)));
                stems.extend(["", "Key"].map(|suffix| format!("{}{parts}{suffix}", item.name)));
            }
        }
        stems
    }
}

/// What a type and one of its relations make generated names begin with.
fn relation_stems(type_name: &str, field: &str) -> [String; 4] {
    let field = capitalize(field);
    let stem = format!("{type_name}{field}");
    [format!("{stem}Create"), format!("{stem}Update"), format!("{type_name}CreateWithout{field}"), stem]
}

/// `order_lines` to `orderLines`. `fallback` is prepended to a name that does not start with a letter.
pub(super) fn camel_case(name: &str, fallback: &str) -> String {
    let words = name.split(|letter: char| !letter.is_ascii_alphanumeric()).filter(|word| !word.is_empty());
    let is_shouted = !name.contains(|letter: char| letter.is_ascii_lowercase());
    let joined: String =
        words.map(|word| capitalize(&if is_shouted { word.to_lowercase() } else { word.into() })).collect();
    if joined.starts_with(|first: char| first.is_ascii_alphabetic()) {
        root_fields(&joined).0
    } else {
        format!("{fallback}{joined}")
    }
}

/// The name of a new value of an enum: its label, as far as GraphQL allows.
pub(super) fn value_name(item: &Item, label: &str) -> String {
    let words = label.split(|letter: char| !letter.is_ascii_alphanumeric()).filter(|word| !word.is_empty());
    let mut name = if is_name(label) { label.to_owned() } else { Vec::from_iter(words).join("_") };
    if !is_name(&name) || ["true", "false", "null"].contains(&name.as_str()) {
        name = format!("VALUE_{name}").trim_end_matches('_').to_owned();
    }
    let is_taken = |name: &str| item.members.iter().any(|member| has_name(member, name));
    first_free(&[name], |name| !is_taken(name))
}

pub(super) fn is_name(text: &str) -> bool {
    text.starts_with(|first: char| first.is_ascii_alphabetic())
        && text.chars().all(|letter| letter.is_ascii_alphanumeric() || letter == '_')
}

fn has_name(member: &Item, name: &str) -> bool {
    member.name == name || texts(member.argument("rename", "from")) == [name]
}

fn is_free_member(item: &Item, name: &str) -> bool {
    !["and", "or", "not", "isNull"].contains(&name) && !item.members.iter().any(|member| has_name(member, name))
}

fn first_free(wanted: &[String], is_free: impl Fn(&str) -> bool) -> String {
    let last = wanted.last().expect("some name is wanted");
    let mut candidates = wanted.iter().cloned().chain((2..).map(|number| format!("{last}{number}")));
    candidates.find(|name| is_free(name)).expect("the candidates are infinite")
}

fn singular(name: &str) -> String {
    let replace = |(many, one): &(&str, &str)| Some(format!("{}{one}", name.strip_suffix(many)?));
    let regular = [("sses", "ss"), ("xes", "x"), ("ches", "ch"), ("shes", "sh"), ("ies", "y")];
    let unchanged = [("ss", "ss"), ("us", "us"), ("is", "is"), ("s", "")];
    IRREGULAR.iter().chain(&regular).chain(&unchanged).find_map(replace).unwrap_or_else(|| name.to_owned())
}

/// A new collection. One whose name reads as a plural needs another plural.
fn named_collection(name: &str) -> Item {
    let (mut item, (singular, plural)) = (collection(name), root_fields(name));
    if singular == plural {
        item.directives[0].set("plural", Some(Input::String(format!("{plural}List"))));
    }
    item
}

fn root_names(item: &Item) -> (String, String) {
    let given = |argument| texts(item.argument("collection", argument)).pop();
    let (singular, plural) = root_fields(&given("name").unwrap_or_else(|| item.name.clone()));
    (given("name").unwrap_or(singular), given("plural").unwrap_or(plural))
}

/// Whether definitions of these names would have clashes in the API, whatever fields they got.
fn clashes(items: &[&Item]) -> bool {
    sdl::declare(&skeleton(items).to_string(), None).is_err()
}

/// Definitions of these names, with every kind of field for which the API generates a name.
fn skeleton(items: &[&Item]) -> Outline {
    let mut outline = Outline::default();
    for item in items {
        let mut copy = Item::definition(if item.keyword == "enum" { "enum" } else { "type" }, &item.name);
        if item.keyword == "enum" {
            copy.push(Item::member("A", ""));
        } else {
            copy.directives.extend(item.directive("collection").cloned());
            for (name, field_type) in [("id", "ID!"), ("a", "Int"), ("b", "[Int!]"), ("c", "JSON")] {
                copy.push(Item::member(name, field_type));
            }
        }
        outline.push(copy);
    }
    outline
}
