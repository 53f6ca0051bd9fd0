//! Rewrites syntax that the parser misreads or does not support into equivalent tokens.

use sqlparser::{
    dialect::PostgreSqlDialect,
    keywords::Keyword,
    tokenizer::{Span, Token, TokenWithSpan, Tokenizer},
};

use super::block::STATEMENT_WORDS;

/// Keywords of other dialects, which are plain names in PostgreSQL.
const FOREIGN: &str =
    "top sort qualify prewhere minus sample pivot unpivot settings semi anti asof distribute xor member overwrite";

/// `LIKE`, `ILIKE`, `NOT LIKE` and `NOT ILIKE` as operators.
const LIKES: [Token; 4] = [
    Token::DoubleTilde,
    Token::DoubleTildeAsterisk,
    Token::ExclamationMarkDoubleTilde,
    Token::ExclamationMarkDoubleTildeAsterisk,
];

pub(super) fn rewrite(tokens: Vec<TokenWithSpan>) -> Vec<TokenWithSpan> {
    // In PL/pgSQL, a statement also begins without a semicolon before it.
    let is_block = is(tokens.first(), "begin") && (is(tokens.get(1), STATEMENT_WORDS) || is(tokens.get(1), "if null"));
    let (mut out, mut rest) = (Vec::<TokenWithSpan>::with_capacity(tokens.len()), tokens.into_iter());
    // For each inserted parenthesis, the number of remaining tokens at which it must be closed.
    let (mut closings, mut statement) = (Vec::new(), 0);
    while let Some(mut token) = rest.next() {
        let is_foreign = is(Some(&token), FOREIGN);
        match (&mut token.token, out.last_mut()) {
            (Token::Word(word), _) if is_foreign => word.keyword = Keyword::NoKeyword,
            // A string literal is continued by another on a later line.
            (Token::SingleQuotedString(more), Some(TokenWithSpan { token: Token::SingleQuotedString(text), span }))
                if span.end.line < token.span.start.line =>
            {
                *text += more;
                span.end = token.span.end;
                continue;
            }
            _ => {}
        }
        if token.token == Token::SemiColon {
            statement = out.len() + 1;
        } else if is_block && is(out.last(), "begin then else") && is(Some(&token), STATEMENT_WORDS) {
            statement = out.len();
        }
        let (previous, this, next, word) = (out.last(), Some(&token), rest.as_slice().first(), Token::make_keyword);
        let follows = |tokens: &[Token]| previous.is_some_and(|previous| tokens.contains(&previous.token));
        let replacement = if let Some(replacement) = option(out.get(statement..).unwrap_or_default(), &token, next) {
            replacement
        } else if let Some(operators) = without_signs(&token.token) {
            operators
        } else if is_taxicab(&token, rest.as_slice()) {
            rest.nth(1);
            vec![Token::CustomBinaryOperator("<+>".to_owned())]
        } else if is(this, "table") && begins_query(out.get(statement..).unwrap_or_default()) {
            vec![word("SELECT"), Token::Mul, word("FROM")]
        } else if matches!(token.token, Token::Comma | Token::RParen)
            && ends_with_untyped_column(out.get(statement..).unwrap_or_default(), &token, rest.as_slice())
        {
            vec![Token::make_word("", Some('"')), token.token.clone()]
        } else if is(this, "collate") && is_byte_order(next) && ends_with_text_type(&out) {
            rest.next();
            Vec::new()
        } else if let Some(operator) = quantified_operator(&token, rest.as_slice()) {
            rest.nth(4);
            vec![operator]
        } else if is(this, "select")
            && (previous.is_none() || follows(&[Token::SemiColon, Token::LParen]))
            && next.is_none_or(|next| [Token::SemiColon, Token::RParen].contains(&next.token))
        {
            // The parser reads an empty select list only before `FROM`.
            let one_row = [Token::LParen, word("SELECT"), word("NULL"), Token::RParen, word("AS"), word("one_row")];
            [word("SELECT"), word("FROM")].into_iter().chain(one_row).collect()
        } else if is(this, "no") && is(previous, "for") && is(next, "key") && is(rest.as_slice().get(1), "update") {
            // It differs from `FOR UPDATE` only in admitting `FOR KEY SHARE`.
            rest.next();
            Vec::new()
        } else if let Some(clause) = next_locking_clause(&out, &token, rest.as_slice()) {
            clause
        } else if is(this, "isnull") && !is(previous, "as") && !follows(&[Token::Period]) {
            vec![word("IS"), word("NULL")]
        } else if (is(this, "only") && is(previous, "from join update"))
            || (is(this, "from") && is(previous, "both leading trailing"))
        {
            Vec::new()
        } else if is(this, "like ilike") && is(next, "any some all") {
            let negated = is(previous, "not") && out.pop().is_some();
            vec![LIKES[2 * usize::from(negated) + usize::from(is(this, "ilike"))].clone()]
        } else if token.token == Token::LParen
            && is(previous, "in")
            && let Some(length) = leading_subquery(rest.as_slice())
        {
            closings.push(rest.len() - length);
            vec![Token::LParen, word("COALESCE"), Token::LParen]
        } else if closings.pop_if(|left| *left == rest.len()).is_some() {
            vec![Token::RParen, Token::RParen]
        } else {
            out.push(token);
            continue;
        };
        out.extend(replacement.into_iter().map(|new| TokenWithSpan::new(new, token.span)));
    }
    out
}

/// Whether a token follows a name in `CREATE TABLE t (a, b) AS`. The parser needs a type there, and gets `""`.
fn ends_with_untyped_column(before: &[TokenWithSpan], token: &TokenWithSpan, rest: &[TokenWithSpan]) -> bool {
    /// More than a table can have, each with its comma.
    const TOKENS_MAX: usize = 2 * 1_600;
    let [create, .., separator, name] = before else { return false };
    let is_name = matches!(name.token, Token::Word(_)) && matches!(separator.token, Token::LParen | Token::Comma);
    if !is_name || !is(Some(create), "create") || !before.iter().take(3).any(|word| is(Some(word), "table")) {
        return false;
    }
    // The list is the statement's first parenthesis, which follows at most `IF NOT EXISTS` and a name of three parts.
    let head = Vec::from_iter(before.iter().take(12).take_while(|each| each.token != Token::LParen));
    let is_parenthesis = |each: &TokenWithSpan| matches!(each.token, Token::LParen | Token::RParen);
    let mut list = before.iter().skip(head.len() + 1).take(TOKENS_MAX);
    if head.iter().any(|word| is(Some(word), "as")) || list.any(is_parenthesis) {
        return false;
    }
    let mut following = std::iter::once(token).chain(rest).take(TOKENS_MAX);
    following.any(|each| each.token == Token::RParen) && is(following.next(), "as")
}

/// Whether `<+>` begins here, which the tokenizer splits.
fn is_taxicab(token: &TokenWithSpan, rest: &[TokenWithSpan]) -> bool {
    let ([plus, last, ..], Token::Lt) = (rest, &token.token) else { return false };
    (&plus.token, &last.token) == (&Token::Plus, &Token::Gt)
        && (token.span.end, plus.span.end) == (plus.span.start, last.span.start)
}

/// The operator of `OPERATOR(pg_catalog.=) ANY`. The parser takes only plain operators before a quantifier.
fn quantified_operator(token: &TokenWithSpan, rest: &[TokenWithSpan]) -> Option<Token> {
    let [open, schema, period, operator, close, quantifier, ..] = rest else { return None };
    let fits = is(Some(token), "operator")
        && [&open.token, &period.token, &close.token] == [&Token::LParen, &Token::Period, &Token::RParen]
        && is(Some(schema), "pg_catalog")
        && is(Some(quantifier), "any some all");
    fits.then(|| operator.token.clone())
}

/// Whether a token names a collation that sorts texts by their bytes, as all columns do.
fn is_byte_order(token: Option<&TokenWithSpan>) -> bool {
    let Some(Token::Word(word)) = token.map(|token| &token.token) else { return false };
    ["C", "POSIX", "default", "ucs_basic"].contains(&super::identifier(&word.to_ident(Span::empty())).as_str())
}

/// Whether the tokens end with the `TYPE` of an `ALTER COLUMN`, and a type of texts.
fn ends_with_text_type(tokens: &[TokenWithSpan]) -> bool {
    let is_modifier = |token: &&TokenWithSpan| {
        matches!(token.token, Token::LParen | Token::RParen | Token::LBracket | Token::RBracket | Token::Number(..))
            || is(Some(token), "varying")
    };
    let mut words = tokens.iter().rev().skip_while(is_modifier);
    is(words.next(), "text varchar char character") && is(words.next(), "type")
}

/// What replaces the comma of `FOR UPDATE OF a, b NOWAIT`, so that each table has a clause of its own.
fn next_locking_clause(before: &[TokenWithSpan], token: &TokenWithSpan, rest: &[TokenWithSpan]) -> Option<Vec<Token>> {
    /// More than a query can join.
    const TABLES_MAX: usize = 200;
    let ([.., first, strength, of, _], Token::Comma) = (before, &token.token) else { return None };
    if !is(Some(of), "of") || !is(Some(first), "for") || !is(Some(strength), "update share") {
        return None;
    }
    let is_end = |at: &usize| rest.get(*at).is_none_or(|next| next.token != Token::Comma);
    let after = rest.get((1..2 * TABLES_MAX).step_by(2).find(is_end)?..)?;
    let option = if is(after.first(), "skip") { 2 } else { usize::from(is(after.first(), "nowait")) };
    Some(after.iter().take(option).chain([first, strength, of]).map(|each| each.token.clone()).collect())
}

/// Whether `TABLE` begins a query after these tokens of its statement.
fn begins_query(before: &[TokenWithSpan]) -> bool {
    let [earlier @ .., previous] = before else { return true };
    let follows_as = || earlier.iter().any(|token| is(Some(token), "as"));
    let has_queries = before[0].token == Token::LParen
        || is(before.first(), "select with values insert prepare explain declare")
        || is(before.first(), "create") && follows_as();
    if is(Some(previous), "as") {
        // After any other `AS` it is the name of a column.
        return is(before.first(), "prepare create") && !follows_as();
    }
    let is_other = previous.token == Token::Period || is(Some(previous), "into create temp temporary unlogged");
    previous.token == Token::LParen || has_queries && !is_other
}

/// Rewrites an option of a non-query statement, given the statement's tokens so far.
fn option(before: &[TokenWithSpan], token: &TokenWithSpan, next: Option<&TokenWithSpan>) -> Option<Vec<Token>> {
    let (head, this) = (before.first(), Some(token));
    // A read-only transaction never waits, and there is nothing to vacuum, so these keywords have no effect.
    let defers = is(this, "deferrable") || (is(next, "deferrable") && (is(this, "not") || token.token == Token::Comma));
    let negates = token.token == Token::Comma && is(next, "not");
    if (is(head, "begin start set") && (defers || negates))
        || (is(head, "drop") && is(before.last(), "index") && is(this, "concurrently"))
        || (is(head, "vacuum") && is(this, "analyze freeze verbose"))
    {
        return Some(Vec::new());
    }
    let is_last = next.is_none_or(|next| next.token == Token::SemiColon);
    if is(head, "fetch") && is_last && matches!(token.token, Token::Word(_)) && !is(before.last(), "from in") {
        let direction = (before.len() == 1).then(|| Token::make_keyword("NEXT"));
        return Some(direction.into_iter().chain([Token::make_keyword("FROM"), token.token.clone()]).collect());
    }
    match &token.token {
        Token::DollarQuotedString(text) if is(head, "comment") => {
            return Some(vec![Token::SingleQuotedString(text.value.clone())]);
        }
        _ if is(this, "analyse") => return Some(vec![Token::make_keyword("ANALYZE")]),
        _ => {}
    }
    let [.., opening, name] = before else { return None };
    if !is(head, "copy") || !is(Some(name), "header freeze") || !matches!(opening.token, Token::LParen | Token::Comma) {
        return None;
    }
    match token.to_string().to_lowercase().trim_matches('\'') {
        "on" | "1" | "true" => Some(vec![Token::make_keyword("TRUE")]),
        "off" | "0" | "false" => Some(vec![Token::make_keyword("FALSE")]),
        _ => None,
    }
}

/// Splits trailing signs off an operator, as in `a>-1`. Only an operator with a non-standard character may end in one.
fn without_signs(token: &Token) -> Option<Vec<Token>> {
    let Token::CustomBinaryOperator(text) = token else { return None };
    let operator = text.trim_end_matches(['+', '-']);
    if operator.len() == text.len() || text.contains(['~', '!', '@', '#', '%', '^', '&', '|', '`', '?']) {
        return None;
    }
    let mut tokens = Tokenizer::new(&PostgreSqlDialect {}, operator).tokenize().ok()?;
    tokens.extend(text[operator.len()..].chars().map(|sign| if sign == '-' { Token::Minus } else { Token::Plus }));
    Some(tokens)
}

/// Whether a token is one of `words`, which are in lower case, and unquoted.
pub(super) fn is(token: Option<&TokenWithSpan>, words: &str) -> bool {
    let Some(Token::Word(word)) = token.map(|token| &token.token) else { return false };
    let (value, words) = (word.value.as_bytes(), words.as_bytes());
    // Each token is tested against some thirty lists, so most tests have to end at the first letter.
    let Some(first) = value.first().map(u8::to_ascii_lowercase).filter(|_| value.len() <= words.len()) else {
        return false;
    };
    word.quote_style.is_none()
        && words.contains(&first)
        && words.split(|byte| *byte == b' ').any(|known| value.eq_ignore_ascii_case(known))
}

/// Returns the length of a subquery at the start of a list. The parser would treat it as the entire `IN (...)`.
fn leading_subquery(list: &[TokenWithSpan]) -> Option<usize> {
    let opened = list.iter().take_while(|token| token.token == Token::LParen).count();
    if opened == 0 || !is(list.get(opened), "select with values") {
        return None;
    }
    let mut depth = 0;
    let length = 1 + list.iter().position(|token| {
        depth += i32::from(token.token == Token::LParen) - i32::from(token.token == Token::RParen);
        depth == 0
    })?;
    let is_alone = list[length.checked_sub(opened)?..length].iter().all(|token| token.token == Token::RParen);
    let goes_on = list.get(length)?.token == Token::RParen
        || is(list.get(length), "union except intersect order limit offset fetch");
    (is_alone && !goes_on).then_some(length)
}
