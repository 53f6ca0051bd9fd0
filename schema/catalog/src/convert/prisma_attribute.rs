//! The attributes of Prisma: `@name(arguments)` on a field, and `@@name(arguments)` on a block.

use super::draft::Head;
use super::tokens::{Token, written};

pub(super) struct Attribute<'t> {
    /// With its dots, as in `db.VarChar`.
    pub(super) name: String,
    /// Each with its name, if it has one.
    pub(super) arguments: Vec<(Option<&'t str>, &'t [Token])>,
    pub(super) written: &'t str,
}

/// The attributes in tokens that begin with `@`.
pub(super) fn attributes<'t>(source: &'t str, tokens: &'t [Token]) -> Vec<Attribute<'t>> {
    let attribute = |tokens: &'t [Token]| {
        let name = Vec::from_iter(tokens.iter().filter_map(Token::word)).join(".");
        let arguments = tokens.iter().find_map(|token| token.inside('(')).unwrap_or_default();
        let arguments = arguments.iter().map(|argument| match &argument.tokens[..] {
            [name, colon, value @ ..] if colon.is(':') => (name.word(), value),
            value => (None, value),
        });
        Attribute { name, arguments: arguments.collect(), written: written(source, tokens) }
    };
    tokens.chunk_by(|before, next| before.is('@') || !next.is('@')).map(attribute).collect()
}

impl<'t> Attribute<'t> {
    pub(super) fn named(&self, name: &str) -> Option<&'t [Token]> {
        self.arguments.iter().find(|(own, _)| *own == Some(name)).map(|(_, value)| *value)
    }

    /// The argument that needs no name.
    pub(super) fn argument(&self, name: &str) -> Option<&'t [Token]> {
        self.arguments.iter().find(|(own, _)| own.is_none()).map(|(_, value)| *value).or_else(|| self.named(name))
    }

    /// [`Attribute::argument`], if it is a string.
    pub(super) fn text(&self, name: &str) -> Option<&'t str> {
        self.argument(name)?.first()?.text()
    }

    /// [`Attribute::argument`] as a list of fields.
    pub(super) fn names(&self, name: &str) -> Vec<String> {
        self.argument(name).map(names).unwrap_or_default()
    }

    /// Quotes it as something that was not carried over.
    pub(super) fn leave_out(&self, head: &mut Head) {
        head.notes.task(&format!("this attribute of {} was not carried over.", head.name));
        head.notes.quote(self.written);
    }
}

/// The fields in `[a, b(sort: Desc), c.d]`, or one without brackets.
pub(super) fn names(value: &[Token]) -> Vec<String> {
    let path = |tokens: &[Token]| Vec::from_iter(tokens.iter().filter_map(Token::word)).join(".");
    let all = match value.first().and_then(|list| list.inside('[')) {
        Some(elements) => elements.iter().map(|element| path(&element.tokens)).collect(),
        None => vec![path(value)],
    };
    all.into_iter().filter(|name| !name.is_empty()).collect()
}
