//! A schema while it is being converted.
//!
//! Invariant: its parts refer to each other by their names in the source. New names appear only when it is printed.

use super::Product;
use super::notes::Notes;
use super::tokens::{self, Token};
use crate::api::literal;
use crate::sdl::escaped;
use crate::{Input, catalog};
use apollo_compiler::Node;
use apollo_compiler::ast::{Directive, FieldDefinition, Value};

/// A field, as the index of its type and its index within that type.
pub(super) type FieldAt = (usize, usize);

pub(super) struct Draft<'a> {
    pub(super) product: Product,
    pub(super) source: &'a str,
    /// The comments at the top.
    pub(super) notes: Notes,
    pub(super) types: Vec<Type>,
    /// The fields of `Query`, `Mutation` and `Subscription`, each with its type's name.
    pub(super) roots: Vec<(String, Node<FieldDefinition>)>,
    /// The comments at the end.
    pub(super) end: Notes,
}

#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Kind {
    Collection,
    #[default]
    Embedded,
    Enum,
    Interface,
    Union,
    /// Only its comments are printed.
    LeftOut,
}

/// What types, fields and enum values all have.
#[derive(Clone, Default)]
pub(super) struct Head {
    /// The name in the source.
    pub(super) name: String,
    pub(super) renamed: Option<String>,
    pub(super) description: Option<String>,
    pub(super) notes: Notes,
    /// The source's directives that nothing has carried over yet.
    pub(super) theirs: Vec<Node<Directive>>,
    /// The directives to print.
    pub(super) ours: Vec<String>,
    /// The source limits access to it.
    pub(super) is_protected: bool,
}

#[derive(Clone, Default)]
pub(super) struct Type {
    pub(super) head: Head,
    pub(super) kind: Kind,
    /// The interfaces of an object type, or the members of a union.
    pub(super) types: Vec<String>,
    /// Fields or enum values. `id: ID!` is not among them.
    pub(super) fields: Vec<Field>,
    pub(super) indexes: Vec<Index>,
    /// The fields of its primary key in Prisma or Amplify, which are also among `indexes`.
    pub(super) primary_key: Vec<String>,
    /// The name of its exported files, if that is not its own.
    pub(super) table: Option<String>,
}

#[derive(Clone, Default)]
pub(super) struct Field {
    pub(super) head: Head,
    /// The named type; empty for an enum value.
    pub(super) of: String,
    pub(super) required: bool,
    pub(super) list: Option<catalog::List>,
    pub(super) is_list_of_lists: bool,
    /// The other side of its relation.
    pub(super) inverse: Option<FieldAt>,
    /// The `onDelete` of its relation, unless that is the default.
    pub(super) on_delete: Option<&'static str>,
    /// The source stores the reference of its relation on this side.
    pub(super) holds_reference: bool,
    /// Its name in exported files, if that is not its own.
    pub(super) column: Option<String>,
    /// The columns after the first, for a reference over a composite key.
    pub(super) further_columns: Vec<String>,
    /// `type` of its `@column`.
    pub(super) column_type: Option<String>,
    /// The fields of its target whose values those columns have.
    pub(super) references: Vec<String>,
    /// For a foreign key by value: the field that holds each column, and its position among that field's columns, from 1.
    pub(super) sources: Vec<(String, usize)>,
    /// Only its comments are printed.
    pub(super) is_left_out: bool,
    /// It holds the id that the record had in the source, and is printed first.
    pub(super) is_source_id: bool,
}

#[derive(Clone)]
pub(super) struct Index {
    pub(super) name: Option<String>,
    pub(super) fields: Vec<String>,
    pub(super) unique: bool,
}

impl<'a> Draft<'a> {
    pub(super) fn new(product: Product, source: &'a str) -> Draft<'a> {
        Draft { product, source, notes: Notes::default(), types: Vec::new(), roots: Vec::new(), end: Notes::default() }
    }

    pub(super) fn find(&self, name: &str) -> Option<usize> {
        self.types.iter().position(|each| each.head.name == name && each.kind != Kind::LeftOut)
    }

    pub(super) fn field(&self, (owner, at): FieldAt) -> &Field {
        &self.types[owner].fields[at]
    }

    pub(super) fn field_mut(&mut self, (owner, at): FieldAt) -> &mut Field {
        &mut self.types[owner].fields[at]
    }

    /// The fields of all collections and embedded types that are not left out.
    pub(super) fn places(&self) -> Vec<FieldAt> {
        let objects = self.types.iter().enumerate().filter(|(_, it)| it.is_collection() || it.kind == Kind::Embedded);
        let all = objects.flat_map(|(owner, each)| (0..each.fields.len()).map(move |at| (owner, at)));
        all.filter(|at| !self.field(*at).is_left_out).collect()
    }

    /// The collection that a collection's field leads to.
    pub(super) fn target(&self, at: FieldAt) -> Option<usize> {
        let field = self.field(at);
        let is_relation = self.types[at.0].is_collection() && !field.is_left_out && !field.is_list_of_lists;
        self.find(&field.of).filter(|target| is_relation && self.types[*target].is_collection())
    }

    /// The fields without an inverse that lead back from a field's target.
    pub(super) fn candidates(&self, at: FieldAt) -> Vec<FieldAt> {
        let Some(target) = self.target(at).filter(|_| self.field(at).inverse.is_none()) else { return Vec::new() };
        let others = (0..self.types[target].fields.len()).map(|other| (target, other));
        let is_free = |other: &FieldAt| *other != at && self.field(*other).inverse.is_none();
        others.filter(is_free).filter(|other| self.target(*other) == Some(at.0)).collect()
    }

    /// Makes one relation of each two fields that `fit` each other and no third field.
    pub(super) fn pair(&mut self, fit: impl Fn(&Self, FieldAt, FieldAt) -> bool) {
        for at in self.places() {
            let only = |at: FieldAt| {
                let mut fitting = self.candidates(at);
                fitting.retain(|other| fit(self, at, *other) || fit(self, *other, at));
                if let [other] = fitting[..] { Some(other) } else { None }
            };
            if let Some(other) = only(at).filter(|other| only(*other) == Some(at)) {
                self.link(at, other);
            }
        }
    }

    pub(super) fn link(&mut self, one: FieldAt, other: FieldAt) {
        self.field_mut(one).inverse = Some(other);
        self.field_mut(other).inverse = Some(one);
    }

    /// Says that the source keeps the links of a many-to-many relation apart, in a table that may have a name.
    pub(super) fn link_table(&mut self, at: FieldAt, name: Option<&str>) {
        let (product, head) = (self.product.name(), &mut self.types[at.0].fields[at.1].head);
        head.notes
            .say(&format!("{product} keeps these links apart from the records. Import their file with the others."));
        head.ours.extend(name.map(|name| format!("@table(name: {})", quoted(name))));
    }

    /// A part of the source as it was written.
    pub(super) fn text<T: std::fmt::Display>(&self, part: &Node<T>) -> String {
        let written = part.location().and_then(|span| self.source.get(span.offset()..span.end_offset()));
        written.map_or_else(|| part.to_string(), str::to_owned)
    }
}

impl Head {
    pub(super) fn named(name: &str) -> Head {
        Head { name: name.to_owned(), ..Head::default() }
    }

    /// Adds a directive to print. Returns true, for a caller that tells whether it has carried something over.
    pub(super) fn carry(&mut self, directive: String) -> bool {
        self.ours.push(directive);
        true
    }

    pub(super) fn printed_name(&self) -> &str {
        self.renamed.as_deref().unwrap_or(&self.name)
    }

    pub(super) fn get(&self, directive: &str) -> Option<&Node<Directive>> {
        self.theirs.iter().find(|each| each.name == directive)
    }

    /// The directives of a name, for the caller to carry over. One with arguments other than `understood` also stays,
    /// and so is quoted.
    pub(super) fn take(&mut self, directive: &str, understood: &[&str]) -> Vec<Node<Directive>> {
        let taken = self.theirs.iter().filter(|each| each.name == directive).cloned().collect();
        let is_whole = |each: &Directive| each.arguments.iter().all(|it| understood.contains(&it.name.as_str()));
        self.theirs.retain(|each| each.name != directive || !is_whole(each));
        taken
    }
}

impl Type {
    pub(super) fn is_collection(&self) -> bool {
        self.kind == Kind::Collection
    }

    pub(super) fn find(&self, name: &str) -> Option<usize> {
        self.fields.iter().position(|field| field.head.name == name && !field.is_left_out)
    }

    /// `wanted`, with a number if a field has that name.
    pub(super) fn free_name(&self, wanted: &str) -> String {
        let is_taken = |name: &str| self.fields.iter().any(|it| it.head.name == name || it.head.printed_name() == name);
        let mut names = std::iter::once(wanted.to_owned()).chain((2..).map(|number| format!("{wanted}{number}")));
        names.find(|name| !is_taken(name)).expect("there are more numbers than fields")
    }

    /// Adds an optional field, and returns its index.
    pub(super) fn add(&mut self, name: &str, of: &str) -> usize {
        self.fields.push(Field { head: Head::named(name), of: of.to_owned(), ..Field::default() });
        self.fields.len() - 1
    }

    /// Makes a field the one that keeps the source's ids, which imported references name.
    pub(super) fn keep_ids(&mut self, at: usize, product: Product) {
        let name = self.free_name(&format!("{}Id", product.name().to_ascii_lowercase()));
        let field = &mut self.fields[at];
        (field.of, field.required, field.list, field.is_source_id) = ("String".to_owned(), true, None, true);
        field.column = Some(field.head.name.clone());
        field.head.renamed = Some(name);
    }

    pub(super) fn add_unique(&mut self, field: &str) {
        self.indexes.push(Index { name: None, fields: vec![field.to_owned()], unique: true });
    }
}

impl Field {
    /// Its type in SDL, given the printed name of the named type.
    pub(super) fn type_text(&self, named: &str) -> String {
        let mark = |required: bool| if required { "!" } else { "" };
        match self.list {
            Some(list) => format!("[{named}{}]{}", mark(list.element_required), mark(self.required)),
            None => format!("{named}{}", mark(self.required)),
        }
    }

    /// Adds a default that the source gives as a string, whatever the field's type.
    pub(super) fn default_to(&mut self, text: &str) {
        let is_token = !text.is_empty() && text.chars().all(|it| it.is_ascii_alphanumeric() || "_-.".contains(it));
        let is_quoted = ["String", "ID", "DateTime"].contains(&self.of.as_str())
            || self.of.starts_with("AWS") && self.of != "AWSTimestamp";
        let is_literal = is_token && (text.parse::<f64>().is_ok() || apollo_compiler::Name::new(text).is_ok());
        let value =
            if is_literal && !is_quoted { text.to_owned() } else { literal(&escaped(&Input::String(text.to_owned()))) };
        self.head.ours.push(format!("@default(value: {value})"));
    }

    /// Adds a default that is a number, a string, a word or a list of these, and returns whether it is one.
    pub(super) fn default_to_literal(&mut self, value: &[Token]) -> bool {
        let is_enum = self.of != "String" && self.of != "JSON" && catalog::Scalar::named(&self.of).is_none();
        let named = |text: &str| (is_enum && apollo_compiler::Name::new(text).is_ok()).then(|| text.to_owned());
        let one = |value: &[Token]| match value {
            [Token { kind: tokens::Kind::Word(word), .. }] => Some(word.clone()),
            [Token { kind: tokens::Kind::Number(digits), .. }] => {
                digits.parse::<serde_json::Number>().ok().map(|_| digits.clone())
            }
            [Token { kind: tokens::Kind::Text(text), .. }] => {
                named(text).or_else(|| Some(literal(&escaped(&Input::String(text.clone())))))
            }
            _ => None,
        };
        let literal = match value.first().filter(|_| value.len() == 1).and_then(|list| list.inside('[')) {
            Some(elements) => {
                let elements: Option<Vec<String>> = elements.iter().map(|element| one(&element.tokens)).collect();
                elements.map(|elements| format!("[{}]", elements.join(", ")))
            }
            None => one(value),
        };
        literal.is_some_and(|literal| self.head.carry(format!("@default(value: {literal})")))
    }
}

/// A string as a literal of GraphQL.
pub(super) fn quoted(text: &str) -> String {
    literal(&Input::String(text.to_owned()))
}

/// The strings or enum values of a value that is one, or a list of them.
pub(super) fn words(value: Option<&Node<Value>>) -> Vec<String> {
    let Some(value) = value else { return Vec::new() };
    let word = |value: &Node<Value>| Some(value.as_str().or(value.as_enum().map(|it| it.as_str()))?.to_owned());
    value.as_list().unwrap_or(std::slice::from_ref(value)).iter().filter_map(word).collect()
}

/// [`words`] of a directive's argument.
pub(super) fn argument(directive: &Directive, name: &str) -> Vec<String> {
    words(directive.specified_argument_by_name(name))
}

/// A member of an object.
pub(super) fn member<'v>(object: &'v Value, name: &str) -> Option<&'v Node<Value>> {
    object.as_object()?.iter().find(|(own, _)| own == name).map(|(_, value)| value)
}
