//! Whether a request is a query, a mutation or a subscription, before it is admitted and prepared.
//!
//! Invariant: for a valid document, this is the kind of the operation that runs. Only the tokens up to that operation's
//! name are read, usually the first one or two, so an uncached document is not parsed twice.

use apollo_parser::{Lexer, TokenKind};

/// Bounds the work where the configured limit is not known; several times its default.
pub(super) const TOKENS_MAX: usize = 100_000;

/// The type of a GraphQL operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OperationKind {
    /// Only reads, so it can be cancelled and run again.
    Query,
    /// May write.
    Mutation,
    /// Needs a stream.
    Subscription,
}

impl OperationKind {
    /// The kind of the operation named `operation_name`, by default of the first. `None` if it is not found. The
    /// document is not validated.
    pub fn of(document: &str, operation_name: Option<&str>) -> Option<OperationKind> {
        let wanted = operation_name.filter(|name| !name.is_empty());
        OperationKind::of_plain_start(document, wanted).or_else(|| OperationKind::of_tokens(document, wanted))
    }

    /// Most documents begin with their operation, which then needs no lexer.
    fn of_plain_start(document: &str, wanted: Option<&str>) -> Option<OperationKind> {
        let (keyword, rest) = leading_name(document);
        let kind = if keyword.is_empty() && rest.starts_with('{') { Self::Query } else { Self::of_keyword(keyword)? };
        wanted.is_none_or(|wanted| wanted == leading_name(rest).0).then_some(kind)
    }

    fn of_keyword(word: &str) -> Option<OperationKind> {
        match word {
            "query" => Some(OperationKind::Query),
            "mutation" => Some(OperationKind::Mutation),
            "subscription" => Some(OperationKind::Subscription),
            _ => None,
        }
    }

    fn of_tokens(document: &str, wanted: Option<&str>) -> Option<OperationKind> {
        let mut tokens = Lexer::new(document)
            .with_limit(TOKENS_MAX)
            .map_while(Result::ok)
            .filter(|token| !matches!(token.kind(), TokenKind::Whitespace | TokenKind::Comment | TokenKind::Comma))
            .peekable();
        loop {
            // A definition may begin with a description.
            tokens.next_if(|token| token.kind() == TokenKind::StringValue);
            let kind = match tokens.peek()?.data() {
                "{" if wanted.is_none() => return Some(OperationKind::Query),
                word => OperationKind::of_keyword(word),
            };
            if kind.is_some() {
                tokens.next();
                if wanted.is_none() || wanted == Some(tokens.peek()?.data()) {
                    return kind;
                }
            }
            // Skip the rest of the definition. Objects before its selection set are within parentheses.
            let mut depth = 0_usize;
            loop {
                match tokens.next()?.kind() {
                    TokenKind::LCurly | TokenKind::LParen => depth += 1,
                    TokenKind::RCurly if depth == 1 => break,
                    TokenKind::RCurly | TokenKind::RParen => depth = depth.checked_sub(1)?,
                    _ => {}
                }
            }
        }
    }
}

/// The name after any white space, which may be empty, and what follows it.
fn leading_name(text: &str) -> (&str, &str) {
    let text = text.trim_ascii_start();
    text.split_at(text.bytes().take_while(|byte| byte.is_ascii_alphanumeric() || *byte == b'_').count())
}
