//! An SDL text as a tree that can be edited.
//!
//! Invariant: printing reproduces the parsed text, including comments and spacing, except for the changed parts.

pub use super::shared_item::SharedItem;
pub use crate::api::literal;

use super::{SchemaError, default, document};
use crate::Input;
use apollo_compiler::ast;
use apollo_parser::{Lexer, Token, TokenKind};
use std::fmt::{self, Display, Write};

/// A whole text.
#[derive(Clone, Debug, Default)]
pub struct Outline {
    /// In source order.
    pub definitions: Vec<SharedItem>,
    end: String,
}

/// A definition, or a field or an enum value in one.
#[derive(Clone, Debug, Default)]
pub struct Item {
    /// `type`, `enum`, `interface`, `union` or `extend`; empty for a member.
    pub keyword: String,
    /// Its name. Treat as read-only.
    pub name: String,
    /// A field's type; else empty.
    pub field_type: String,
    /// In source order.
    pub directives: Vec<Directive>,
    /// Its fields or values.
    pub members: Vec<Item>,
    /// Leading whitespace and comments.
    leading: String,
    /// Includes trailing whitespace.
    description: String,
    /// From the keyword or name up to the type or the directives.
    head: String,
    /// From the directives through `{`, or the members of a union.
    open: String,
    /// From the last member through `}`.
    close: String,
}

/// A directive with its arguments.
#[derive(Clone, Debug, PartialEq)]
pub struct Directive {
    /// Without `@`.
    pub name: String,
    arguments: Vec<(String, Input)>,
    /// The source text with its leading whitespace; `None` once it is changed.
    written: Option<String>,
}

impl Outline {
    /// Parses a text.
    ///
    /// # Errors
    /// Syntax errors.
    pub fn parse(sdl: &str) -> Result<Outline, Vec<SchemaError>> {
        Ok(Outline::of_parsed(sdl, &document::parse(sdl)?))
    }

    pub(super) fn of_parsed(sdl: &str, parsed: &ast::Document) -> Outline {
        let is_ignored = |kind| matches!(kind, TokenKind::Whitespace | TokenKind::Comment | TokenKind::Comma);
        let tokens = Lexer::new(sdl).flatten().filter(|token| !is_ignored(token.kind()));
        let mut reader = Reader { sdl, tokens: tokens.collect(), at: 0, taken: 0 };
        let definitions = parsed.definitions.iter().map(|definition| reader.definition(definition).into()).collect();
        Outline { definitions, end: sdl[reader.taken..].to_owned() }
    }

    /// Continues it with the text that follows.
    pub(super) fn append(&mut self, next: &Outline) {
        let first = self.definitions.len();
        self.definitions.extend_from_slice(&next.definitions);
        let between = std::mem::replace(&mut self.end, next.end.clone());
        if !between.is_empty() {
            self.definitions.get_mut(first).map_or(&mut self.end, |item| &mut item.leading).insert_str(0, &between);
        }
    }

    /// Its definitions, in source order.
    pub fn items(&self) -> impl Iterator<Item = &Item> {
        self.definitions.iter().map(|item| &**item)
    }

    /// Appends a definition.
    pub fn push(&mut self, mut definition: Item) {
        let comments = std::mem::replace(&mut self.end, "\n".to_owned());
        let is_first = self.definitions.is_empty() && comments.trim().is_empty();
        definition.leading = if is_first { String::new() } else { format!("{}\n\n", comments.trim_end()) };
        self.definitions.push(definition.into());
    }

    /// Removes a definition. The comments in front of it stay.
    pub fn remove(&mut self, at: usize) {
        let removed = self.definitions.remove(at);
        keep_comments(&removed, self.definitions.get_mut(at).map_or(&mut self.end, |next| &mut next.leading));
        if let Some(first) = self.definitions.first_mut() {
            first.leading = first.leading.trim_start().to_owned();
        }
    }
}

impl Item {
    /// A `type` or an `enum` without members. The caller must validate the name.
    pub fn definition(keyword: &str, name: &str) -> Item {
        let (head, open, close) = (format!("{keyword} {name}"), " {".to_owned(), "\n}".to_owned());
        Item { keyword: keyword.to_owned(), name: name.to_owned(), head, open, close, ..Item::default() }
    }

    /// `extend schema`, to which the caller must add a directive.
    pub fn schema_extension() -> Item {
        Item { keyword: "extend".to_owned(), head: "extend schema".to_owned(), ..Item::default() }
    }

    /// A field; without a type, a value of an enum. The caller must validate both.
    pub fn member(name: &str, field_type: &str) -> Item {
        let head = if field_type.is_empty() { name.to_owned() } else { format!("{name}: ") };
        Item { name: name.to_owned(), field_type: field_type.to_owned(), head, ..Item::default() }
    }

    /// Renames a definition that [`Item::definition`] made. The caller must validate the name.
    pub fn rename(&mut self, name: &str) {
        (self.head, self.name) = (format!("{} {name}", self.keyword), name.to_owned());
    }

    /// Puts another field in this one's place. The description and the comments stay.
    pub fn replace(&mut self, other: Item) {
        let (leading, description) = (std::mem::take(&mut self.leading), std::mem::take(&mut self.description));
        *self = Item { leading, description, ..other };
    }

    /// Inserts a member, on a line of its own unless the definition is on one line.
    pub fn insert(&mut self, at: usize, mut member: Item) {
        let following = self.members.get_mut(at).map_or(&mut self.close, |next| &mut next.leading);
        member.leading = match following.find('\n') {
            // A comment at the end of the line before stays there.
            Some(end) => following.drain(..end).collect::<String>() + "\n  ",
            None => " ".to_owned(),
        };
        self.members.insert(at, member);
    }

    /// Appends a member.
    pub fn push(&mut self, member: Item) {
        self.insert(self.members.len(), member);
    }

    /// Removes a member. The comments in front of it stay.
    pub fn remove(&mut self, at: usize) {
        let removed = self.members.remove(at);
        keep_comments(&removed, self.members.get_mut(at).map_or(&mut self.close, |next| &mut next.leading));
    }

    /// Sets or removes the description.
    pub fn describe(&mut self, description: Option<&str>) {
        let indent = if self.keyword.is_empty() { "  " } else { "" };
        self.description = description
            .map_or_else(String::new, |text| format!("{}\n{indent}", literal(&Input::String(text.to_owned()))));
    }

    /// The first directive of a name.
    pub fn directive(&self, name: &str) -> Option<&Directive> {
        self.directives.iter().find(|directive| directive.name == name)
    }

    /// An argument of the first directive of a name.
    pub fn argument(&self, directive: &str, argument: &str) -> Option<&Input> {
        self.directive(directive)?.argument(argument)
    }

    /// Sets or removes an argument. The directive is added with its first argument, and removed with its last.
    pub fn set_argument(&mut self, directive: &str, argument: &str, value: Option<Input>) {
        match self.directives.iter().position(|each| each.name == directive) {
            Some(at) => {
                self.directives[at].set(argument, value);
                if self.directives[at].arguments.is_empty() {
                    self.directives.remove(at);
                }
            }
            None => self.directives.extend(value.map(|value| Directive::new(directive).with(argument, value))),
        }
    }

    /// Removes all directives of a name.
    pub fn remove_directive(&mut self, name: &str) {
        self.directives.retain(|directive| directive.name != name);
    }
}

impl Directive {
    /// A directive without arguments.
    pub fn new(name: &str) -> Directive {
        Directive { name: name.to_owned(), arguments: Vec::new(), written: None }
    }

    /// Adds an argument. The caller must validate the names in it; strings are escaped.
    #[must_use]
    pub fn with(mut self, argument: &str, value: Input) -> Directive {
        self.set(argument, Some(value));
        self
    }

    /// The value of an argument.
    pub fn argument(&self, name: &str) -> Option<&Input> {
        self.arguments.iter().find(|(each, _)| each == name).map(|(_, value)| value)
    }

    /// Sets or removes an argument.
    pub fn set(&mut self, argument: &str, value: Option<Input>) {
        if self.argument(argument) == value.as_ref() {
            return;
        }
        self.written = None;
        match (self.arguments.iter().position(|(each, _)| each == argument), value) {
            (Some(at), Some(value)) => self.arguments[at].1 = value,
            (Some(at), None) => drop(self.arguments.remove(at)),
            (None, value) => self.arguments.extend(value.map(|value| (argument.to_owned(), value))),
        }
    }
}

impl Display for Outline {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.definitions.iter().try_for_each(|definition| definition.fmt(out))?;
        out.write_str(&self.end)
    }
}

impl Display for Item {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}{}{}{}", self.leading, self.description, self.head, self.field_type)?;
        self.directives.iter().try_for_each(|directive| directive.fmt(out))?;
        out.write_str(&self.open)?;
        self.members.iter().try_for_each(|member| member.fmt(out))?;
        out.write_str(&self.close)
    }
}

impl Display for Directive {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.written {
            Some(text) => out.write_str(text),
            None if self.arguments.is_empty() => write!(out, " @{}", self.name),
            None => write!(out, " @{}({})", self.name, members(&self.arguments)),
        }
    }
}

fn members(fields: &[(String, Input)]) -> String {
    let mut text = String::new();
    for (name, value) in fields {
        let comma = if text.is_empty() { "" } else { ", " };
        write!(text, "{comma}{name}: {}", literal(value)).expect("a string takes any text");
    }
    text
}

/// Moves the comments in front of a removed item to the text that follows it.
fn keep_comments(Item { leading, .. }: &Item, following: &mut String) {
    if leading.contains('#') {
        let line_break = if following.starts_with(['\n', '\r']) { "" } else { "\n" };
        following.insert_str(0, &format!("{}{line_break}", leading.trim_end()));
    }
}

/// Splits a text that is known to parse. The syntax tree gives the items, and the tokens their positions.
struct Reader<'a> {
    sdl: &'a str,
    tokens: Vec<Token<'a>>,
    at: usize,
    /// The bytes already assigned to an item.
    taken: usize,
}

impl Reader<'_> {
    fn definition(&mut self, definition: &ast::Definition) -> Item {
        let mut item = self.beginning();
        item.keyword = self.tokens.get(self.at).map_or("", |token| token.data()).to_owned();
        item.name = definition.name().map(ToString::to_string).unwrap_or_default();
        let members: Vec<(&str, &ast::DirectiveList)> = match definition {
            ast::Definition::ObjectTypeDefinition(object) if !object.fields.is_empty() => {
                object.fields.iter().map(|field| (field.name.as_str(), &field.directives)).collect()
            }
            ast::Definition::EnumTypeDefinition(each) if !each.values.is_empty() => {
                each.values.iter().map(|value| (value.value.as_str(), &value.directives)).collect()
            }
            ast::Definition::SchemaExtension(schema) if schema.root_operations.is_empty() => {
                self.at += 2;
                item.head = self.take();
                item.directives = self.directives(&schema.directives);
                return item;
            }
            _ => {
                let end = definition.location().map_or(self.sdl.len(), |span| span.end_offset());
                self.skip_while(|token| token.index() < end);
                item.head = self.take();
                return item;
            }
        };
        self.skip_while(|token| !matches!(token.kind(), TokenKind::At | TokenKind::LCurly));
        item.head = self.take();
        item.directives = self.directives(definition.directives());
        self.at += 1;
        item.open = self.take();
        item.members = members.into_iter().map(|(name, directives)| self.member(name, directives)).collect();
        self.at += 1;
        item.close = self.take();
        item
    }

    fn member(&mut self, name: &str, directives: &ast::DirectiveList) -> Item {
        let mut item = Item { name: name.to_owned(), ..self.beginning() };
        self.at += 1;
        self.skip_arguments();
        if self.is_at(TokenKind::Colon) {
            self.at += 1;
            item.head = self.take() + &self.spaces();
            self.skip_while(|token| token.kind() == TokenKind::LBracket);
            self.at += 1;
            self.skip_while(|token| matches!(token.kind(), TokenKind::RBracket | TokenKind::Bang));
            item.field_type = self.take();
        } else {
            item.head = self.take();
        }
        item.directives = self.directives(directives);
        item
    }

    fn beginning(&mut self) -> Item {
        let mut item = Item { leading: self.spaces(), ..Item::default() };
        if self.is_at(TokenKind::StringValue) {
            self.at += 1;
            item.description = self.take() + &self.spaces();
        }
        item
    }

    fn directives(&mut self, list: &ast::DirectiveList) -> Vec<Directive> {
        let read = |directive: &apollo_compiler::Node<ast::Directive>| {
            self.at += 2;
            self.skip_arguments();
            let arguments = directive.arguments.iter().map(|each| (each.name.to_string(), default::input(&each.value)));
            Directive { name: directive.name.to_string(), arguments: arguments.collect(), written: Some(self.take()) }
        };
        list.iter().map(read).collect()
    }

    fn skip_arguments(&mut self) {
        if self.is_at(TokenKind::LParen) {
            self.skip_while(|token| token.kind() != TokenKind::RParen);
            self.at += 1;
        }
    }

    fn is_at(&self, kind: TokenKind) -> bool {
        self.tokens.get(self.at).is_some_and(|token| token.kind() == kind)
    }

    fn skip_while(&mut self, test: impl Fn(&Token<'_>) -> bool) {
        while self.tokens.get(self.at).is_some_and(|token| token.kind() != TokenKind::Eof && test(token)) {
            self.at += 1;
        }
    }

    /// The text through the last consumed token.
    fn take(&mut self) -> String {
        let last = self.at.checked_sub(1).and_then(|at| self.tokens.get(at));
        self.cut(last.map_or(self.taken, |token| token.index() + token.data().len()))
    }

    /// The text up to the next token.
    fn spaces(&mut self) -> String {
        self.cut(self.tokens.get(self.at).map_or(self.sdl.len(), Token::index))
    }

    fn cut(&mut self, end: usize) -> String {
        let Some(text) = self.sdl.get(self.taken..end) else { return String::new() };
        self.taken = end;
        text.to_owned()
    }
}
