//! Parses text into `sqlparser` syntax trees, with resource limits, and folds the case of names.
//! A tree may be a thousand levels deep, and `Clone` recurses unguarded: share a tree, do not clone it.

mod block;
mod clause_rewrite;
mod command;
mod dialect;
mod grouping_rewrite;
mod lacking;
mod sequence;
pub(crate) mod size;
mod token_rewrite;

pub use block::{Block, BlockStep};
pub use clause_rewrite::IndexInference;
pub(crate) use clause_rewrite::has_count_in_limit;
pub use command::Command;
pub use sequence::{SequenceChange, sequence_name};

use sqlparser::{
    ast::{Ident, ObjectName, Statement},
    dialect::{Dialect, GenericDialect, MySqlDialect},
    keywords::Keyword,
    parser::{Parser, ParserError},
    tokenizer::{Token, TokenWithSpan, Tokenizer},
};

use crate::{Error, Result, SqlState, Type, error::excerpt};

/// The maximum length of the SQL text.
pub const TEXT_BYTES_MAX: usize = 16 << 20;
/// A token and its node take about 400 bytes, so this many stay within a statement's memory.
const TOKENS_MAX: usize = 500_000;
/// A statement or query node counts as this many tokens, because of its size.
const QUERY_TOKENS: usize = 10;
/// How deep the parser may recurse, which parentheses and subqueries make it do.
const RECURSION_MAX: usize = 100;
/// The same limit for other dialects, where it is the only bound on backtracking.
const FOREIGN_RECURSION_MAX: usize = 8;
/// The stack that one level of the parser may take. Its own guard is too small for an unoptimised build.
const LEVEL_BYTES_MAX: usize = if cfg!(debug_assertions) { 512 << 10 } else { 32 << 10 };
/// How many times, on average, the parser may start an operand at each token.
const READINGS_MAX: usize = 8;
/// How many operators may be chained, counted through all open parentheses. Each is a level of the tree.
const CHAIN_MAX: usize = 2000;

/// Parses statements in PostgreSQL's dialect. A text that defines tables may be in MySQL's instead.
///
/// # Errors
/// 42601 for bad syntax, 0A000 for syntax that only PostgreSQL reads, 54000 for a text that is too long, 54001 for one that nests too deep.
pub fn parse(text: &str) -> Result<Vec<Statement>> {
    read(text, statements).or_else(|error| {
        let dialects: [&dyn Dialect; 2] = [&GenericDialect {}, &MySqlDialect {}];
        dialects
            .into_iter()
            .filter(|_| [SqlState::SYNTAX_ERROR, SqlState::FEATURE_NOT_SUPPORTED].contains(&error.code))
            .find_map(|dialect| definitions(dialect, text))
            .ok_or(error)
    })
}

/// Reads the name of a type, such as `character varying(20)`, and returns the type with its modifier.
///
/// # Errors
/// Those of [`parse`] and [`Type::from_ast`].
pub fn parse_type(text: &str) -> Result<(Type, i32)> {
    let whole =
        |parser: &mut Parser| parser.parse_data_type().and_then(|read| parser.expect_token(&Token::EOF).map(|_| read));
    Type::from_ast(&read(text, whole)?)
}

/// Returns an identifier's name, folded to lower case unless it is quoted.
pub fn identifier(ident: &Ident) -> String {
    if ident.quote_style.is_some() { ident.value.clone() } else { ident.value.to_ascii_lowercase() }
}

/// Returns the parts of a qualified name, each as [`identifier`] does.
///
/// # Errors
/// 42601 if a part is not an identifier.
pub fn object_name(name: &ObjectName) -> Result<Vec<String>> {
    let parts = name.0.iter().map(|part| part.as_ident().map(identifier));
    parts.collect::<Option<_>>().ok_or_else(|| Error::syntax(format!("invalid name {}", excerpt(name))))
}

/// Reads a text in PostgreSQL's dialect.
fn read<T>(text: &str, read: impl FnOnce(&mut Parser) -> Result<T, ParserError>) -> Result<T> {
    let dialect = dialect::BoundedDialect::default();
    let tokens = tokenize(&dialect, text)?;
    // The dialect would silently ignore the keyword.
    if mentions(&tokens, &[Keyword::TABLE]) && mentions(&tokens, &[Keyword::AUTO_INCREMENT, Keyword::AUTOINCREMENT]) {
        return Err(Error::syntax("syntax error in a definition with AUTO_INCREMENT"));
    }
    dialect.operands.set((tokens.len() + 1000) * READINGS_MAX);
    run(&dialect, tokens, RECURSION_MAX, read)
}

/// The parser would stop at an `END` after a statement, and ignore the rest.
fn statements(parser: &mut Parser) -> Result<Vec<Statement>, ParserError> {
    let statements = parser.parse_statements()?;
    parser.expect_token(&Token::EOF).map(|_| statements)
}

/// Reads a text in another dialect, if it defines tables.
fn definitions(dialect: &dyn Dialect, text: &str) -> Option<Vec<Statement>> {
    use Statement::*;
    let tokens = tokenize(dialect, text).ok().filter(|tokens| mentions(tokens, &[Keyword::TABLE, Keyword::INDEX]))?;
    // Such a dialect takes the lines after `COPY FROM STDIN` for its data, so statements there would be lost.
    if tokens.iter().any(|token| matches!(token.token, Token::CopyData { .. })) {
        return None;
    }
    let defines =
        |statement: &Statement| matches!(statement, CreateTable(_) | CreateIndex(_) | AlterTable(_) | Drop { .. });
    run(dialect, tokens, FOREIGN_RECURSION_MAX, statements).ok().filter(|read| read.iter().any(defines))
}

fn run<T>(
    dialect: &dyn Dialect,
    tokens: Vec<TokenWithSpan>,
    depth: usize,
    read: impl FnOnce(&mut Parser) -> Result<T, ParserError>,
) -> Result<T> {
    let bytes = (tokens.len().min(depth) + 2) * LEVEL_BYTES_MAX;
    let mut parser = Parser::new(dialect).with_recursion_limit(depth).with_tokens_with_locations(tokens);
    let error = match stacker::maybe_grow(bytes, bytes, || read(&mut parser)) {
        Ok(read) => return Ok(read),
        Err(error @ ParserError::RecursionLimitExceeded) => return Err(from_parser(error)),
        Err(error) => error,
    };
    let at = parser.index();
    Err(lacking::refusal(&parser.into_tokens(), at).unwrap_or_else(|| from_parser(error)))
}

fn mentions(tokens: &[TokenWithSpan], keywords: &[Keyword]) -> bool {
    tokens.iter().any(|token| matches!(&token.token, Token::Word(word) if keywords.contains(&word.keyword)))
}

fn tokenize(dialect: &dyn Dialect, text: &str) -> Result<Vec<TokenWithSpan>> {
    let too_long = || {
        let limits = format!("{} MiB or {TOKENS_MAX} tokens", TEXT_BYTES_MAX >> 20);
        Error::new(SqlState::PROGRAM_LIMIT_EXCEEDED, format!("the statement is longer than {limits}"))
            .with_hint("Send it in parts, or use COPY.")
    };
    // The tokenizer cannot be interrupted, and creates a token even for a space. So a long text is tokenized in growing
    // prefixes, which keeps the number of tokens in memory near the limit.
    let is_dense = |end: usize| {
        let mut tokens = Vec::new();
        // A prefix may end inside a string; the tokens before that still count.
        let _cut = Tokenizer::new(dialect, &text[..text.floor_char_boundary(end)])
            .tokenize_with_location_into_buf(&mut tokens);
        tokens.len() > 2 * TOKENS_MAX
    };
    if text.len() > TEXT_BYTES_MAX || (2 * TOKENS_MAX..text.len()).step_by(2 * TOKENS_MAX).any(is_dense) {
        return Err(too_long());
    }
    let mut tokens = Tokenizer::new(dialect, text)
        .tokenize_with_location()
        .map_err(|error| lacking::surrogate(&error).unwrap_or_else(|| from_parser(error.into())))?;
    lacking::refuse_escaped_names(&tokens)?;
    tokens.retain(|token| !matches!(token.token, Token::Whitespace(_)));
    let is_heavy = |token: &&TokenWithSpan| {
        token.token == Token::SemiColon || mentions(std::slice::from_ref(token), &[Keyword::SELECT, Keyword::VALUES])
    };
    if tokens.len() + tokens.iter().filter(is_heavy).count() * QUERY_TOKENS > TOKENS_MAX {
        return Err(too_long());
    }
    check_chains(&tokens)?;
    clause_rewrite::rewrite(tokens).and_then(grouping_rewrite::rewrite).map(token_rewrite::rewrite)
}

/// The parser reads `a + b + c` in a loop, so its own limit does not bound the tree, which is dropped by recursion.
fn check_chains(tokens: &[TokenWithSpan]) -> Result<()> {
    /// One level of brackets: its set operators, the operators of the current item, and the deepest part so far.
    #[derive(Default)]
    struct Level {
        sets: usize,
        operators: usize,
        inner: usize,
        deepest: usize,
    }
    let (mut outer, mut level) = (Vec::new(), Level::default());
    for token in tokens {
        match &token.token {
            Token::LParen | Token::LBracket => outer.push(std::mem::take(&mut level)),
            Token::RParen | Token::RBracket => {
                let closed = std::mem::replace(&mut level, outer.pop().unwrap_or_default());
                level.inner = level.inner.max(closed.sets + closed.deepest + 1);
                level.operators += usize::from(token.token == Token::RBracket);
            }
            Token::SemiColon if outer.is_empty() => level = Level::default(),
            Token::Comma => (level.operators, level.inner) = (0, 0),
            Token::Word(word) => match word.keyword {
                Keyword::UNION | Keyword::EXCEPT | Keyword::INTERSECT | Keyword::MINUS => {
                    (level.sets, level.operators, level.inner) = (level.sets + 1, 0, 0);
                }
                // A CASE branch is not an operand of the previous one, and the parser's own limit bounds nested CASE.
                Keyword::NoKeyword | Keyword::WHEN | Keyword::THEN => {}
                _ => level.operators += 1,
            },
            Token::Number(..) | Token::SingleQuotedString(_) | Token::Placeholder(_) | Token::Period => {}
            _ => level.operators += 1,
        }
        level.deepest = level.deepest.max(level.operators + level.inner);
        if level.sets + level.deepest > CHAIN_MAX || outer.len() > RECURSION_MAX {
            return Err(from_parser(ParserError::RecursionLimitExceeded));
        }
    }
    Ok(())
}

fn from_parser(error: ParserError) -> Error {
    match error {
        ParserError::RecursionLimitExceeded => Error::too_complex("the statement nests too deep")
            .with_hint("Use IN or VALUES in place of a long chain of conditions, and WITH in place of nested queries."),
        ParserError::TokenizerError(message) | ParserError::ParserError(message) => {
            Error::syntax(format!("syntax error: {}", message.chars().take(300).collect::<String>()))
        }
    }
}
