//! From text to `sqlparser`'s syntax trees, within bounds, and the folding of names.
//! A tree may be a thousand levels deep, and `Clone` recurses unguarded: share a tree, do not clone it.

use sqlparser::{
    ast::{Ident, ObjectName, Statement},
    dialect::{Dialect, GenericDialect, MySqlDialect, PostgreSqlDialect},
    keywords::Keyword,
    parser::{Parser, ParserError},
    tokenizer::{Token, TokenWithSpan, Tokenizer},
};

use crate::{Error, Result, Type, error::excerpt};

/// The longest text of statements.
pub const TEXT_BYTES_MAX: usize = 16 << 20;
/// A token and its node take about 400 bytes, so this many stay within a statement's memory.
const TOKENS_MAX: usize = 500_000;
/// How deep the parser may recurse, which parentheses and subqueries make it do.
const RECURSION_MAX: usize = 100;
/// How many operators may be chained, counted through all open parentheses. Each is a level of the tree.
const CHAIN_MAX: usize = 2000;

/// Parses statements in PostgreSQL's dialect. A text that defines tables may be in MySQL's instead.
///
/// # Errors
/// 42601 for bad syntax, 54000 for a text that is too long, 54001 for one that nests too deep.
pub fn parse(text: &str) -> Result<Vec<Statement>> {
    let read = |dialect: &dyn Dialect| parser(dialect, text)?.parse_statements().map_err(from_parser);
    read(&PostgreSqlDialect {}).or_else(|error| {
        let defines = |statement: &Statement| {
            use Statement::*;
            matches!(statement, CreateTable(_) | CreateIndex(_) | AlterTable(_) | Drop { .. })
        };
        let second = (error.code == "42601")
            .then(|| read(&GenericDialect {}).or_else(|_| read(&MySqlDialect {})).ok())
            .flatten();
        second.filter(|statements| statements.iter().any(defines)).ok_or(error)
    })
}

/// Reads the name of a type, such as `character varying(20)`, and returns the type with its modifier.
///
/// # Errors
/// Those of [`parse`] and [`Type::from_ast`].
pub fn parse_type(text: &str) -> Result<(Type, i32)> {
    let mut parser = parser(&PostgreSqlDialect {}, text)?;
    let data_type = parser.parse_data_type().map_err(from_parser)?;
    parser.expect_token(&Token::EOF).map_err(from_parser)?;
    Type::from_ast(&data_type)
}

/// Returns the name that an identifier means: in lower case unless it is quoted.
pub fn identifier(ident: &Ident) -> String {
    if ident.quote_style.is_some() { ident.value.clone() } else { ident.value.to_ascii_lowercase() }
}

/// Returns the parts of a qualified name, each as [`identifier`] does.
///
/// # Errors
/// 42601 if a part is no identifier.
pub fn object_name(name: &ObjectName) -> Result<Vec<String>> {
    let parts = name.0.iter().map(|part| part.as_ident().map(identifier));
    parts.collect::<Option<_>>().ok_or_else(|| Error::syntax(format!("invalid name {}", excerpt(name))))
}

fn parser<'a>(dialect: &'a dyn Dialect, text: &str) -> Result<Parser<'a>> {
    let too_long = || {
        let limits = format!("{} MiB or {TOKENS_MAX} tokens", TEXT_BYTES_MAX >> 20);
        Error::new("54000", format!("the statement is longer than {limits}"))
            .with_hint("Send it in parts, or use COPY.")
    };
    if text.len() > TEXT_BYTES_MAX {
        return Err(too_long());
    }
    let mut tokens =
        Tokenizer::new(dialect, text).tokenize_with_location().map_err(|error| from_parser(error.into()))?;
    tokens.retain(|token| !matches!(token.token, Token::Whitespace(_)));
    if tokens.len() > TOKENS_MAX {
        return Err(too_long());
    }
    check_chains(&tokens)?;
    let counts = |token: &TokenWithSpan| matches!(&token.token, Token::Word(word) if matches!(word.keyword, Keyword::AUTO_INCREMENT | Keyword::AUTOINCREMENT));
    let defines = |token: &TokenWithSpan| matches!(&token.token, Token::Word(word) if word.keyword == Keyword::TABLE);
    // PostgreSQL's dialect would drop the word and go on.
    if dialect.is::<PostgreSqlDialect>() && tokens.iter().any(defines) && tokens.iter().any(counts) {
        return Err(Error::syntax("syntax error in a definition with AUTO_INCREMENT"));
    }
    Ok(Parser::new(dialect).with_recursion_limit(RECURSION_MAX).with_tokens_with_locations(respell(tokens)))
}

/// Replaces what the parser reads wrongly or not at all with what means the same.
fn respell(tokens: Vec<TokenWithSpan>) -> Vec<TokenWithSpan> {
    let is = |token: Option<&TokenWithSpan>, words: &[&str]| {
        matches!(token.map(|token| &token.token), Some(Token::Word(word))
            if word.quote_style.is_none() && words.iter().any(|known| word.value.eq_ignore_ascii_case(known)))
    };
    let (mut out, mut tokens) = (Vec::<TokenWithSpan>::with_capacity(tokens.len()), tokens.into_iter().peekable());
    while let Some(token) = tokens.next() {
        let (previous, this, next) = (out.last(), Some(&token), tokens.peek());
        let word = Token::make_keyword;
        let opens = previous.is_none_or(|previous| matches!(previous.token, Token::SemiColon | Token::LParen));
        let is_name = is(previous, &["as"]) || previous.is_some_and(|previous| previous.token == Token::Period);
        let replacement = if opens && is(this, &["table"]) {
            vec![word("SELECT"), Token::Mul, word("FROM")]
        } else if is(this, &["isnull"]) && !is_name {
            vec![word("IS"), word("NULL")]
        } else if (is(this, &["only"]) && is(previous, &["from", "join", "update"]))
            || (is(this, &["from"]) && is(previous, &["both", "leading", "trailing"]))
        {
            Vec::new()
        } else if is(this, &["like", "ilike"]) && is(next, &["any", "some", "all"]) {
            let operators = [
                Token::DoubleTilde,
                Token::DoubleTildeAsterisk,
                Token::ExclamationMarkDoubleTilde,
                Token::ExclamationMarkDoubleTildeAsterisk,
            ];
            let negated = is(previous, &["not"]) && out.pop().is_some();
            vec![operators[2 * usize::from(negated) + usize::from(is(this, &["ilike"]))].clone()]
        } else {
            out.push(token);
            continue;
        };
        out.extend(replacement.into_iter().map(|new| TokenWithSpan::new(new, token.span)));
    }
    out
}

/// The parser reads `a + b + c` in a loop, so its own limit does not bound the tree, which is dropped by recursion.
fn check_chains(tokens: &[TokenWithSpan]) -> Result<()> {
    /// What lies between two brackets: set operators, the operators of the current item, and the deepest part so far.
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
                Keyword::UNION | Keyword::EXCEPT | Keyword::INTERSECT | Keyword::MINUS => level.sets += 1,
                Keyword::NoKeyword => {}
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
