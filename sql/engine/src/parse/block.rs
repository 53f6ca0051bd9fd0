//! The part of PL/pgSQL that is supported: one block of writes, DDL and `IF`, with handlers for the errors of its statements.

use sqlparser::{
    ast::{Expr, SelectItem, SetExpr, Statement},
    dialect::PostgreSqlDialect,
    parser::{Parser, ParserError},
    tokenizer::Token,
};

use super::{
    command::{expect, take},
    identifier,
    token_rewrite::is,
};
use crate::{Error, Result, SqlState};

/// The first words of the statements of SQL that a block may have.
pub(super) const STATEMENT_WORDS: &str = "insert update delete create alter drop comment";
/// How deep `IF` may nest.
const DEPTH_MAX: usize = 16;
/// The conditions that a handler may name. `OTHERS` is not among them: it would hide a statement that is refused.
const CONDITIONS: [(&str, SqlState); 11] = [
    ("not_null_violation", SqlState::NOT_NULL_VIOLATION),
    ("foreign_key_violation", SqlState::FOREIGN_KEY_VIOLATION),
    ("unique_violation", SqlState::UNIQUE_VIOLATION),
    ("check_violation", SqlState::CHECK_VIOLATION),
    ("duplicate_column", SqlState::DUPLICATE_COLUMN),
    ("duplicate_object", SqlState::DUPLICATE_OBJECT),
    ("duplicate_table", SqlState::DUPLICATE_TABLE),
    ("undefined_column", SqlState::UNDEFINED_COLUMN),
    ("undefined_object", SqlState::UNDEFINED_OBJECT),
    ("undefined_table", SqlState::UNDEFINED_TABLE),
    ("dependent_objects_still_exist", SqlState::DEPENDENT_OBJECTS_STILL_EXIST),
];

/// `BEGIN ... [EXCEPTION WHEN ... THEN ...] END`.
#[derive(Debug)]
pub struct Block {
    /// Its statements, without `NULL`.
    pub steps: Vec<BlockStep>,
    /// The errors that each handler catches, and its statements.
    pub handlers: Vec<(Vec<SqlState>, Vec<BlockStep>)>,
}

/// A statement of a block.
#[derive(Debug)]
pub enum BlockStep {
    /// A write or DDL, and the variable of its `RETURNING ... INTO`.
    Sql(Box<Statement>, Option<String>),
    /// `GET STACKED DIAGNOSTICS variable = PG_EXCEPTION_DETAIL`.
    GetDetail(String),
    /// `IF`: for each condition, a query of its value, and its statements. Then those of `ELSE`.
    If(Vec<(Statement, Vec<BlockStep>)>, Vec<BlockStep>),
}

impl Block {
    /// Reads the body of a `DO` or of a function.
    ///
    /// # Errors
    /// 0A000 for all other code, which may be valid. The limits of [`parse`](super::parse) apply.
    pub fn parse(language: &str, body: &str) -> Result<Block> {
        if language != "plpgsql" {
            return Err(Error::unsupported(format_args!("the language {language}")));
        }
        super::read(body, block).map_err(|error| match error.code {
            SqlState::SYNTAX_ERROR => Error::unsupported("this PL/pgSQL").with_detail(error.message).with_hint(
                "A block has only writes, DDL, IF, and handlers for named errors. Put other logic into the client, or \
                 into a @function of the SDL.",
            ),
            _ => error,
        })
    }
}

fn block(parser: &mut Parser) -> Result<Block, ParserError> {
    expect(parser, "begin")?;
    let mut block = Block { steps: steps(parser, DEPTH_MAX)?, handlers: Vec::new() };
    if take(parser, "exception") {
        while block.handlers.is_empty() || is(Some(parser.peek_token_ref()), "when") {
            expect(parser, "when")?;
            let mut codes = vec![condition(parser)?];
            while take(parser, "or") {
                codes.push(condition(parser)?);
            }
            expect(parser, "then")?;
            block.handlers.push((codes, steps(parser, DEPTH_MAX)?));
        }
    }
    expect(parser, "end")?;
    let _is_terminated = parser.consume_token(&Token::SemiColon);
    parser.expect_token(&Token::EOF).map(|_| block)
}

fn steps(parser: &mut Parser, depth: usize) -> Result<Vec<BlockStep>, ParserError> {
    let mut steps = Vec::new();
    while !is(Some(parser.peek_token_ref()), "exception when elsif elseif else end") {
        if take(parser, "if") {
            steps.push(branches(parser, depth.checked_sub(1).ok_or(ParserError::RecursionLimitExceeded)?)?);
        } else if take(parser, "get stacked diagnostics") {
            steps.push(BlockStep::GetDetail(identifier(&parser.parse_identifier()?)));
            parser.expect_token(&Token::Eq)?;
            expect(parser, "pg_exception_detail")?;
        } else if is(Some(parser.peek_token_ref()), STATEMENT_WORDS) {
            let statement = Box::new(parser.parse_statement()?);
            let into = take(parser, "into").then(|| parser.parse_identifier()).transpose()?;
            steps.push(BlockStep::Sql(statement, into.as_ref().map(identifier)));
        } else if !take(parser, "null") {
            return parser.expected_ref("a write, DDL or IF", parser.peek_token_ref());
        }
        parser.expect_token(&Token::SemiColon)?;
    }
    Ok(steps)
}

/// What follows `IF`.
fn branches(parser: &mut Parser, depth: usize) -> Result<BlockStep, ParserError> {
    let mut branches = Vec::new();
    while branches.is_empty() || take(parser, "elsif") || take(parser, "elseif") {
        let test = query_of(parser.parse_expr()?)?;
        expect(parser, "then")?;
        branches.push((test, steps(parser, depth)?));
    }
    let otherwise = if take(parser, "else") { steps(parser, depth)? } else { Vec::new() };
    expect(parser, "end if").map(|()| BlockStep::If(branches, otherwise))
}

/// A query of the value of a condition. As in PostgreSQL, that may have aggregates, which see one row.
fn query_of(condition: Expr) -> Result<Statement, ParserError> {
    let mut query = Parser::new(&PostgreSqlDialect {}).try_with_sql("SELECT NULL::boolean")?.parse_query()?;
    if let SetExpr::Select(select) = &mut *query.body
        && let Some(SelectItem::UnnamedExpr(Expr::Cast { expr, .. })) = select.projection.first_mut()
    {
        **expr = Expr::Nested(Box::new(condition));
    }
    Ok(Statement::Query(query))
}

fn condition(parser: &mut Parser) -> Result<SqlState, ParserError> {
    match CONDITIONS.iter().find(|(name, _)| take(parser, name)) {
        Some((_, code)) => Ok(*code),
        None => parser
            .expected_ref("the name of a violation, or of a duplicate or undefined object", parser.peek_token_ref()),
    }
}
