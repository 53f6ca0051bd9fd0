//! The grammar of executable documents, token by token.
//!
//! The library's parser silently skips incomplete constructs, such as a name without a value or an empty selection,
//! which changes the document's meaning. This check rejects them.

use super::Violation;
use crate::suggest::did_you_mean;
use apollo_parser::{Lexer, Token, TokenKind};
use std::borrow::Cow;

/// Maximum nesting. The library rejects more than 128 of its levels, which match ours except for the innermost, so
/// every document that it accepts is checked to its end.
const LEVELS_MAX: usize = 140;

/// Replaces commas with spaces. They are insignificant, but the parser misreads some.
pub fn without_commas(text: &str) -> Cow<'_, str> {
    if !text.contains(',') {
        return Cow::Borrowed(text);
    }
    let commas: Vec<usize> = Lexer::new(text)
        .filter_map(Result::ok)
        .filter(|token| token.kind() == TokenKind::Comma)
        .map(|token| token.index())
        .collect();
    let mut bytes = text.as_bytes().to_vec();
    for at in commas {
        bytes[at] = b' ';
    }
    Cow::Owned(String::from_utf8(bytes).expect("a comma is one byte, and so is a blank"))
}

/// The first grammar violation. Lexical errors, token limits and type definitions are left to the library.
pub(crate) fn check(text: &str, tokens_max: usize) -> Result<(), Violation> {
    let mut tokens = Vec::new();
    for token in Lexer::new(text).with_limit(tokens_max) {
        let Ok(token) = token else { return Ok(()) };
        if !matches!(token.kind(), TokenKind::Whitespace | TokenKind::Comment | TokenKind::Comma) {
            tokens.push(token);
        }
    }
    let mut grammar = Grammar { tokens, at: 0, level: 0 };
    match grammar.document() {
        Err(Stop::Violation(mistake)) => Err(mistake),
        Ok(()) | Err(Stop::NotOurs) => Ok(()),
    }
}

/// Why the check stops before the end of the document.
enum Stop {
    Violation(Violation),
    /// The library rejects this input itself.
    NotOurs,
}

impl Stop {
    fn with(self, hint: &str) -> Stop {
        match self {
            Stop::Violation(Violation { offset, message }) => {
                Stop::Violation(Violation { offset, message: message + hint })
            }
            Stop::NotOurs => Stop::NotOurs,
        }
    }
}

type Read = Result<(), Stop>;

struct Grammar<'t> {
    tokens: Vec<Token<'t>>,
    at: usize,
    level: usize,
}

/// Whether variables are allowed in a value.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Variables {
    Allowed,
    Refused,
}

impl Grammar<'_> {
    fn document(&mut self) -> Read {
        loop {
            self.definition()?;
            if self.kind() == TokenKind::Eof {
                return Ok(());
            }
        }
    }

    fn definition(&mut self) -> Read {
        let described = self.takes(TokenKind::StringValue);
        match self.word() {
            "{" if !described => self.selection_set(),
            "query" | "mutation" | "subscription" => {
                self.at += 1;
                self.takes(TokenKind::Name);
                if self.takes(TokenKind::LParen) {
                    self.some_until(TokenKind::RParen, Grammar::variable_definition)?;
                }
                self.directives(Variables::Allowed)?;
                self.selection_set()
            }
            "fragment" => {
                self.at += 1;
                if self.word() == "on" {
                    return self.expected("the name of a fragment");
                }
                self.name()?;
                self.type_condition()?;
                self.directives(Variables::Allowed)?;
                self.selection_set()
            }
            "schema" | "scalar" | "type" | "interface" | "union" | "enum" | "input" | "directive" | "extend" => {
                Err(Stop::NotOurs)
            }
            word => {
                let meant = did_you_mean(word, ["query", "mutation", "fragment"]);
                self.expected("an operation or a fragment").map_err(|stop| stop.with(&meant))
            }
        }
    }

    fn variable_definition(&mut self) -> Read {
        self.takes(TokenKind::StringValue);
        self.token(TokenKind::Dollar, "\"$\"")?;
        self.name()?;
        self.token(TokenKind::Colon, "\":\"")?;
        self.ty()?;
        if self.takes(TokenKind::Eq) {
            self.value(Variables::Refused)?;
        }
        self.directives(Variables::Refused)
    }

    fn ty(&mut self) -> Read {
        if self.takes(TokenKind::LBracket) {
            self.deeper(Grammar::ty)?;
            self.token(TokenKind::RBracket, "\"]\"")?;
        } else {
            self.name()?;
        }
        self.takes(TokenKind::Bang);
        Ok(())
    }

    fn selection_set(&mut self) -> Read {
        self.token(TokenKind::LCurly, "\"{\"")?;
        self.deeper(|grammar| grammar.some_until(TokenKind::RCurly, Grammar::selection))
    }

    fn selection(&mut self) -> Read {
        if self.takes(TokenKind::Spread) {
            if self.word() == "on" {
                self.type_condition()?;
            } else if self.takes(TokenKind::Name) {
                return self.directives(Variables::Allowed);
            }
            self.directives(Variables::Allowed)?;
            return self.selection_set();
        }
        self.name()?;
        if self.takes(TokenKind::Colon) {
            self.name()?;
        }
        self.arguments(Variables::Allowed)?;
        self.directives(Variables::Allowed)?;
        if self.kind() == TokenKind::LCurly { self.selection_set() } else { Ok(()) }
    }

    fn type_condition(&mut self) -> Read {
        if self.word() != "on" {
            return self.expected("\"on\"");
        }
        self.at += 1;
        self.name()
    }

    fn directives(&mut self, variables: Variables) -> Read {
        while self.takes(TokenKind::At) {
            self.name()?;
            self.arguments(variables)?;
        }
        Ok(())
    }

    fn arguments(&mut self, variables: Variables) -> Read {
        if !self.takes(TokenKind::LParen) {
            return Ok(());
        }
        self.some_until(TokenKind::RParen, |grammar| grammar.member(variables))
    }

    /// A name with its value: an argument, or a field of an object.
    fn member(&mut self, variables: Variables) -> Read {
        self.name()?;
        self.token(TokenKind::Colon, "\":\"")?;
        self.value(variables)
    }

    fn value(&mut self, variables: Variables) -> Read {
        match self.kind() {
            TokenKind::Dollar if variables == Variables::Allowed => {
                self.at += 1;
                self.name()
            }
            TokenKind::LBracket => {
                self.at += 1;
                self.deeper(|grammar| grammar.any_until(TokenKind::RBracket, |grammar| grammar.value(variables)))
            }
            TokenKind::LCurly => {
                self.at += 1;
                self.deeper(|grammar| grammar.any_until(TokenKind::RCurly, |grammar| grammar.member(variables)))
            }
            TokenKind::Int | TokenKind::Float | TokenKind::StringValue | TokenKind::Name => {
                self.at += 1;
                Ok(())
            }
            _ => self.expected("a value"),
        }
    }

    fn some_until(&mut self, end: TokenKind, mut one: impl FnMut(&mut Self) -> Read) -> Read {
        one(self)?;
        self.any_until(end, one)
    }

    fn any_until(&mut self, end: TokenKind, mut one: impl FnMut(&mut Self) -> Read) -> Read {
        while !self.takes(end) {
            one(self)?;
        }
        Ok(())
    }

    fn deeper(&mut self, inner: impl FnOnce(&mut Self) -> Read) -> Read {
        self.level += 1;
        if self.level > LEVELS_MAX {
            return Err(Stop::NotOurs);
        }
        inner(self)?;
        self.level -= 1;
        Ok(())
    }

    fn name(&mut self) -> Read {
        self.token(TokenKind::Name, "a name")
    }

    fn token(&mut self, kind: TokenKind, what: &str) -> Read {
        if self.takes(kind) { Ok(()) } else { self.expected(what) }
    }

    fn takes(&mut self, kind: TokenKind) -> bool {
        let found = self.kind() == kind && kind != TokenKind::Eof;
        self.at += usize::from(found);
        found
    }

    fn kind(&self) -> TokenKind {
        self.tokens.get(self.at).map_or(TokenKind::Eof, Token::kind)
    }

    /// The token's text; empty for a string, so that its content is never taken for a keyword.
    fn word(&self) -> &str {
        let token = self.tokens.get(self.at).filter(|token| token.kind() != TokenKind::StringValue);
        token.map_or("", Token::data)
    }

    fn expected(&self, what: &str) -> Read {
        /// Maximum characters of a token quoted in a message.
        const SHOWN_MAX: usize = 40;
        let token = self.tokens.get(self.at).filter(|token| token.kind() != TokenKind::Eof);
        let found = token.map_or("the end of the document".to_owned(), |token| {
            let shown: String = token.data().chars().take(SHOWN_MAX).collect();
            if token.kind() == TokenKind::StringValue { "a string".to_owned() } else { format!("\"{shown}\"") }
        });
        let offset = self.tokens.get(self.at).or(self.tokens.last()).map_or(0, Token::index);
        let message = format!("Syntax error: expected {what}, found {found}.");
        Err(Stop::Violation(Violation { offset: Some(offset), message }))
    }
}
