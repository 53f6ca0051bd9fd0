//! PostgreSQL's dialect with a bound on the parser's work. The parser backtracks, which takes exponential time for some
//! nestings, and it cannot be cancelled.
//! This forwards what `PostgreSqlDialect` overrides: compare the two when `sqlparser` is upgraded. It leaves out the
//! switches for syntax that the engine lacks, such as partitions, and those that refuse what earlier releases accept,
//! such as a string as an alias. The data of a `COPY` comes in messages of its own, so the text after it is statements.

use std::{any::TypeId, cell::Cell};

use sqlparser::{
    ast::{CastKind, ColumnOption, Expr, Statement, UnaryOperator},
    dialect::{Dialect, PostgreSqlDialect, Precedence},
    keywords::Keyword,
    parser::{Parser, ParserError},
    tokenizer::Token,
};

use super::{command, sequence};

/// The stack size needed to clone the deepest tree.
const CLONE_BYTES_MAX: usize = 128 << 20;

#[derive(Debug, Default)]
pub(super) struct BoundedDialect {
    /// The number of operands that the parser may still start to parse.
    pub operands: Cell<usize>,
}

macro_rules! forward {
    ($($name:ident($($argument:ident: $ty:ty),*) -> $result:ty;)*) => {$(
        fn $name(&self, $($argument: $ty),*) -> $result {
            PostgreSqlDialect {}.$name($($argument),*)
        }
    )*};
    ($($flag:ident)*) => {
        forward! { $($flag() -> bool;)* }
    };
}

impl Dialect for BoundedDialect {
    fn parse_statement(&self, parser: &mut Parser) -> Option<Result<Statement, ParserError>> {
        command::statement(parser).transpose().or_else(|| sequence::statement(parser).transpose())
    }

    fn parse_column_option(
        &self,
        parser: &mut Parser,
    ) -> Result<Option<Result<Option<ColumnOption>, ParserError>>, ParserError> {
        Ok(sequence::column_option(parser)?.map(|option| Ok(Some(option))))
    }

    fn parse_prefix(&self, parser: &mut Parser) -> Option<Result<Expr, ParserError>> {
        self.operands.set(self.operands.get().saturating_sub(1));
        // The parser's own precedence of these operators is not PostgreSQL's.
        let (op, precedence) = match parser.peek_token_ref().token {
            _ if self.operands.get() == 0 => return Some(Err(ParserError::RecursionLimitExceeded)),
            Token::Word(ref word) if word.keyword == Keyword::INTERVAL => return precise_interval(parser),
            Token::Word(ref word) if word.value.eq_ignore_ascii_case("inet") => return typed_address(parser),
            Token::Minus => (UnaryOperator::Minus, Precedence::Caret),
            Token::Tilde => (UnaryOperator::BitwiseNot, Precedence::Pipe),
            Token::AtSign => (UnaryOperator::PGAbs, Precedence::Pipe),
            Token::PGSquareRoot => (UnaryOperator::PGSquareRoot, Precedence::Pipe),
            Token::PGCubeRoot => (UnaryOperator::PGCubeRoot, Precedence::Pipe),
            _ => return None,
        };
        parser.advance_token();
        Some(parser.parse_subexpr(self.prec_value(precedence)).map(|expr| Expr::UnaryOp { op, expr: Box::new(expr) }))
    }

    /// The parser reads `COLLATE` only after a plain operand, not after a cast.
    fn parse_infix(&self, parser: &mut Parser, expr: &Expr, _: u8) -> Option<Result<Expr, ParserError>> {
        // The hook only borrows the operand. Cloning it counts as work, in proportion to the tokens that it may span.
        parser.parse_keyword(Keyword::COLLATE).then(|| {
            let operands = self
                .operands
                .get()
                .checked_sub(parser.get_current_index() / 64)
                .ok_or(ParserError::RecursionLimitExceeded)?;
            self.operands.set(operands);
            let expr = stacker::grow(CLONE_BYTES_MAX, || Box::new(expr.clone()));
            Ok(Expr::Collate { expr, collation: parser.parse_object_name(false)? })
        })
    }

    /// The parser takes these operators for comparisons.
    fn get_next_precedence(&self, parser: &Parser) -> Option<Result<u8, ParserError>> {
        match parser.peek_token_ref().token {
            Token::Spaceship | Token::TwoWayArrow | Token::CustomBinaryOperator(_) => {
                Some(Ok(self.prec_value(Precedence::Pipe)))
            }
            _ => PostgreSqlDialect {}.get_next_precedence(parser),
        }
    }

    /// The parser would take the first word of these clauses for an alias, where no `FROM` precedes it.
    fn is_column_alias(&self, keyword: &Keyword, parser: &mut Parser) -> bool {
        !matches!(keyword, Keyword::FOR | Keyword::ON | Keyword::WINDOW)
            && PostgreSqlDialect {}.is_column_alias(keyword, parser)
    }

    forward! {
        dialect() -> TypeId;
        identifier_quote_style(identifier: &str) -> Option<char>;
        is_delimited_identifier_start(character: char) -> bool;
        is_identifier_start(character: char) -> bool;
        is_identifier_part(character: char) -> bool;
        is_custom_operator_part(character: char) -> bool;
        is_reserved_for_identifier(keyword: Keyword) -> bool;
        is_table_alias(keyword: &Keyword, parser: &mut Parser) -> bool;
        prec_value(precedence: Precedence) -> u8;
    }

    forward! {
        supports_unicode_string_literal supports_filter_during_aggregation supports_group_by_expr
        supports_alter_user_as_alter_role allow_extract_custom allow_extract_single_quotes
        supports_create_index_with_clause supports_explain_with_utility_options supports_listen_notify
        supports_exclude_constraint supports_factorial_operator supports_bitwise_shift_operators supports_comment_on
        supports_load_extension supports_named_fn_args_with_colon_operator supports_named_fn_args_with_expr_name
        supports_empty_projections supports_nested_comments supports_string_escape_constant
        supports_numeric_literal_underscores supports_array_typedef_with_brackets supports_geometric_types
        supports_order_by_using_operator supports_set_names supports_alter_column_type_using
        supports_left_associative_joins_without_parens supports_notnull_operator supports_interval_options
        supports_insert_table_alias supports_create_table_like_parenthesized supports_select_wildcard_with_alias
        supports_comma_separated_trim supports_xml_expressions supports_aliased_function_args
        supports_comment_optimizer_hint supports_cte_materialization supports_tilde_like_match_operator
        supports_add_column_if_not_exists supports_comparison_in_between_low_bound
        supports_named_fn_args_with_assignment_operator
    }
}

/// Reads `INTERVAL (3) '...'` as a cast. The parser would drop the precision.
fn precise_interval(parser: &mut Parser) -> Option<Result<Expr, ParserError>> {
    let [_, Token::LParen, Token::Number(..), Token::RParen, Token::SingleQuotedString(_)] = parser.peek_tokens()
    else {
        return None;
    };
    Some(literal_as_cast(parser))
}

/// Reads `inet '...'` as a cast. The parser knows no such type.
fn typed_address(parser: &mut Parser) -> Option<Result<Expr, ParserError>> {
    matches!(parser.peek_nth_token_ref(1).token, Token::SingleQuotedString(_)).then(|| literal_as_cast(parser))
}

fn literal_as_cast(parser: &mut Parser) -> Result<Expr, ParserError> {
    let data_type = parser.parse_data_type()?;
    let expr = Box::new(Expr::Value(parser.parse_value()?));
    Ok(Expr::Cast { kind: CastKind::Cast, expr, data_type, format: None })
}
