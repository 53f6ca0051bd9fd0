//! Statements for which `sqlparser` has no node. A syntax tree keeps the text of one, and [`Command::of`] reads it.

use std::borrow::Cow;

use sqlparser::{
    ast::{Ident, ObjectName, Owner, Statement},
    parser::{Parser, ParserError},
    tokenizer::Token,
};

use super::{
    identifier,
    sequence::{self, SequenceChange},
    token_rewrite::is,
};

/// One of these statements.
#[derive(Clone, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "the fields are the parts of the statement")]
pub enum Command {
    /// `DO`, with the text of its [`Block`](super::Block).
    Do { language: String, body: String },
    /// `SET CONSTRAINTS`; no names stand for `ALL`.
    SetConstraints { names: Option<Vec<ObjectName>>, is_deferred: bool },
    /// `CREATE DATABASE`, with the lowercase names and the values of its options.
    CreateDatabase { name: Ident, options: Vec<(String, String)> },
    /// `DROP DATABASE`, with or without `FORCE`.
    DropDatabase { name: Ident, if_exists: bool },
    /// `ALTER SEQUENCE`.
    AlterSequence { name: ObjectName, if_exists: bool, changes: Vec<SequenceChange> },
    /// An `ALTER TABLE` whose only action changes or drops the identity of a column.
    AlterIdentity { table: ObjectName, if_exists: bool, column: Ident, changes: Vec<SequenceChange> },
    /// `ALTER TYPE ... OWNER TO`.
    AlterTypeOwner { name: ObjectName, owner: Owner },
    /// `ALTER INDEX IF EXISTS ... RENAME TO`.
    RenameIndexIfExists { name: ObjectName, new_name: ObjectName },
    /// `ALTER INDEX` with `SET (...)`, or with `RESET (...)`, whose parameters have no values.
    SetIndexParameters { name: ObjectName, if_exists: bool, parameters: Vec<(String, Option<String>)> },
    /// `REINDEX` without options. `kind` is `index`, `table` or `schema`.
    Reindex { kind: &'static str, name: ObjectName },
    /// `COMMENT ON CONSTRAINT`.
    CommentOnConstraint { name: Ident, table: ObjectName, comment: Option<String> },
}

impl Command {
    /// The command that a statement of [`parse`](super::parse) stands for, if any.
    pub fn of(statement: &Statement) -> Option<Command> {
        let Statement::Install { extension_name: text } = statement else { return None };
        super::read(&text.value, command).ok().flatten()
    }
}

/// Reads a command as a statement that PostgreSQL's dialect lacks. Reads nothing if another statement follows.
pub(super) fn statement(parser: &mut Parser) -> Result<Option<Statement>, ParserError> {
    let first = parser.index();
    if command(parser)?.is_none() {
        rewind(parser, first);
        return Ok(None);
    }
    let tokens = Vec::from_iter((first..parser.index()).map(|at| written(&parser.token_at(at).token)));
    Ok(Some(Statement::Install { extension_name: Ident::new(tokens.join(" ")) }))
}

/// Takes these words, if all of them follow. They need not be keywords of the parser.
pub(super) fn take(parser: &mut Parser, words: &str) -> bool {
    let follow = words.split(' ').enumerate().all(|(at, word)| is(Some(parser.peek_nth_token_ref(at)), word));
    if follow {
        words.split(' ').for_each(|_| parser.advance_token());
    }
    follow
}

/// As [`take`], for words that must follow.
pub(super) fn expect(parser: &mut Parser, words: &str) -> Result<(), ParserError> {
    if take(parser, words) { Ok(()) } else { parser.expected_ref(&words.to_uppercase(), parser.peek_token_ref()) }
}

/// Goes back to an earlier token.
pub(super) fn rewind(parser: &mut Parser, index: usize) {
    while parser.index() > index {
        parser.prev_token();
    }
}

fn command(parser: &mut Parser) -> Result<Option<Command>, ParserError> {
    Ok(Some(if take(parser, "do") {
        let before = language(parser)?;
        let Some(body) = string(&parser.peek_token_ref().token).map(str::to_owned) else {
            return parser.expected_ref("a string", parser.peek_token_ref());
        };
        parser.advance_token();
        let language = if before.is_some() { before } else { language(parser)? };
        Command::Do { language: language.unwrap_or_else(|| "plpgsql".to_owned()), body }
    } else if is(Some(parser.peek_nth_token_ref(2)), "to") || parser.peek_nth_token_ref(2).token == Token::Eq {
        // `SET constraints TO ...` names a setting.
        return Ok(None);
    } else if take(parser, "set constraints") {
        let names = (!take(parser, "all")).then(|| parser.parse_comma_separated(|next| next.parse_object_name(false)));
        let (names, is_deferred) = (names.transpose()?, take(parser, "deferred"));
        if !is_deferred {
            expect(parser, "immediate")?;
        }
        Command::SetConstraints { names, is_deferred }
    } else if take(parser, "create database") {
        Command::CreateDatabase { name: parser.parse_identifier()?, options: database_options(parser)? }
    } else if take(parser, "drop database") {
        let (if_exists, name) = (take(parser, "if exists"), parser.parse_identifier()?);
        if take(parser, "with") || parser.peek_token_ref().token == Token::LParen {
            parser.expect_token(&Token::LParen)?;
            expect(parser, "force")?;
            parser.expect_token(&Token::RParen)?;
        }
        Command::DropDatabase { name, if_exists }
    } else if take(parser, "alter sequence") {
        let (if_exists, name) = (take(parser, "if exists"), parser.parse_object_name(false)?);
        Command::AlterSequence { name, if_exists, changes: sequence::changes(parser)? }
    } else if take(parser, "alter type") {
        let name = parser.parse_object_name(false)?;
        if !take(parser, "owner to") {
            return Ok(None);
        }
        Command::AlterTypeOwner { name, owner: parser.parse_owner()? }
    } else if take(parser, "alter index") {
        return altered_index(parser);
    } else if take(parser, "reindex") {
        let Some(kind) = ["index", "table", "schema"].into_iter().find(|kind| take(parser, kind)) else {
            return Ok(None);
        };
        take(parser, "concurrently");
        Command::Reindex { kind, name: parser.parse_object_name(false)? }
    } else if take(parser, "comment on constraint") {
        constraint_comment(parser)?
    } else {
        let Some((table, if_exists, column)) = sequence::altered_column(parser)? else { return Ok(None) };
        let changes = sequence::identity_changes(parser)?;
        if changes.is_empty() {
            return Ok(None);
        }
        Command::AlterIdentity { table, if_exists, column, changes }
    }))
}

/// `None` for a form that the parser has a node for.
fn altered_index(parser: &mut Parser) -> Result<Option<Command>, ParserError> {
    let (if_exists, name) = (take(parser, "if exists"), parser.parse_object_name(false)?);
    if if_exists && take(parser, "rename to") {
        return Ok(Some(Command::RenameIndexIfExists { name, new_name: parser.parse_object_name(false)? }));
    }
    let resets = take(parser, "reset");
    if !(resets || take(parser, "set")) || !parser.consume_token(&Token::LParen) {
        return Ok(None);
    }
    let parameters = parser.parse_comma_separated(|next| {
        let name = identifier(&next.parse_identifier()?);
        if resets {
            return Ok((name, None));
        }
        let value = if next.consume_token(&Token::Eq) { option_value(next)? } else { "true".to_owned() };
        Ok((name, Some(value)))
    })?;
    parser.expect_token(&Token::RParen)?;
    Ok(Some(Command::SetIndexParameters { name, if_exists, parameters }))
}

fn constraint_comment(parser: &mut Parser) -> Result<Command, ParserError> {
    let name = parser.parse_identifier()?;
    expect(parser, "on")?;
    let table = parser.parse_object_name(false)?;
    expect(parser, "is")?;
    let comment = string(&parser.peek_token_ref().token).map(str::to_owned);
    match comment {
        Some(_) => parser.advance_token(),
        None => expect(parser, "null")?,
    }
    Ok(Command::CommentOnConstraint { name, table, comment })
}

fn database_options(parser: &mut Parser) -> Result<Vec<(String, String)>, ParserError> {
    let mut options = Vec::new();
    take(parser, "with");
    while matches!(parser.peek_token_ref().token, Token::Word(_)) {
        let is_limit = take(parser, "connection limit");
        let name = if is_limit { "connection_limit".to_owned() } else { identifier(&parser.parse_identifier()?) };
        let _ = parser.consume_token(&Token::Eq);
        options.push((name, option_value(parser)?));
    }
    Ok(options)
}

fn option_value(parser: &mut Parser) -> Result<String, ParserError> {
    let sign = if parser.consume_token(&Token::Minus) { "-" } else { "" };
    let token = &parser.peek_token_ref().token;
    let value = match (token, string(token)) {
        (_, Some(text)) => text.to_owned(),
        (Token::Word(word), _) => word.value.clone(),
        (Token::Number(digits, _), _) => format!("{sign}{digits}"),
        _ => return parser.expected_ref("a value", parser.peek_token_ref()),
    };
    parser.advance_token();
    Ok(value)
}

fn language(parser: &mut Parser) -> Result<Option<String>, ParserError> {
    take(parser, "language").then(|| parser.parse_identifier().map(|name| identifier(&name))).transpose()
}

fn string(token: &Token) -> Option<&str> {
    match token {
        Token::SingleQuotedString(text) | Token::EscapedStringLiteral(text) => Some(text),
        Token::DollarQuotedString(text) => Some(&text.value),
        _ => None,
    }
}

/// A text that reads as this token. The token's own `Display` does not escape quotes.
fn written(token: &Token) -> Cow<'_, str> {
    match (token, string(token)) {
        (_, Some(text)) => format!("'{}'", text.replace('\'', "''")).into(),
        (Token::Word(word), _) if word.quote_style.is_none() => word.value.as_str().into(),
        (Token::Word(word), _) => format!("\"{}\"", word.value.replace('"', "\"\"")).into(),
        _ => token.to_string().into(),
    }
}
