//! Moves the expressions of two clauses, for which the parser's tree has no place, to where it has one:
//! `FETCH FIRST (count)` becomes `LIMIT (count) FETCH FIRST $limit`, and `ON CONFLICT (elements) WHERE predicate`
//! becomes `ON CONFLICT DO UPDATE SET "" = ARRAY[elements], "" = (predicate)`. PostgreSQL has neither name.

use sqlparser::{
    ast::{self, Assignment, AssignmentTarget, Expr, OnConflictAction},
    keywords::Keyword,
    tokenizer::{Token, TokenWithSpan},
};

use super::token_rewrite::is;
use crate::{Error, Result};

const COUNT_OF_LIMIT: &str = "$limit";

/// An `ON CONFLICT` whose target has an expression or a `WHERE`.
pub struct IndexInference<'a> {
    /// The columns and expressions of the index.
    pub elements: &'a [Expr],
    /// The `WHERE` of the target, or else `true`.
    pub predicate: &'a Expr,
    /// Those of `DO UPDATE`; none for `DO NOTHING`.
    pub assignments: &'a [Assignment],
}

impl<'a> IndexInference<'a> {
    /// `None` for a clause with another target, whose tree says what was written.
    pub fn of(conflict: &'a ast::OnConflict) -> Option<Self> {
        let OnConflictAction::DoUpdate(update) = &conflict.action else { return None };
        let [first, second, assignments @ ..] = &update.assignments[..] else { return None };
        let (AssignmentTarget::ColumnName(name), Expr::Array(elements)) = (&first.target, &first.value) else {
            return None;
        };
        let is_moved = name.0.first()?.as_ident()?.value.is_empty();
        is_moved.then_some(Self { elements: &elements.elem, predicate: &second.value, assignments })
    }
}

/// Whether the count of a `FETCH FIRST` is in the query's `LIMIT`.
pub(crate) fn has_count_in_limit(fetch: &ast::Fetch) -> bool {
    matches!(&fetch.quantity, Some(Expr::Value(value))
        if matches!(&value.value, ast::Value::Placeholder(name) if name == COUNT_OF_LIMIT))
}

pub(super) fn rewrite(tokens: Vec<TokenWithSpan>) -> Result<Vec<TokenWithSpan>> {
    if !super::mentions(&tokens, &[Keyword::FETCH, Keyword::CONFLICT]) {
        return Ok(tokens);
    }
    let mut out = Vec::with_capacity(tokens.len());
    append(&tokens, &mut out).map(|()| out)
}

/// Recurses only into parentheses, whose depth has been checked.
fn append(mut rest: &[TokenWithSpan], out: &mut Vec<TokenWithSpan>) -> Result<()> {
    while let [first, after @ ..] = rest {
        let is_fetch = is(Some(first), "fetch") && is(after.first(), "first next");
        let is_conflict = is(Some(first), "conflict") && is(out.last(), "on");
        out.push(first.clone());
        let clause = (is_fetch || is_conflict).then_some(&after[usize::from(is_fetch)..]);
        rest = match clause.and_then(parenthesized) {
            Some((count, after)) if is_fetch => {
                out.pop();
                insert("LIMIT (", first, out);
                append(count, out)?;
                insert(") FETCH FIRST $limit", first, out);
                after
            }
            Some((elements, following)) => append_target(elements, following, out)?.unwrap_or(after),
            None => after,
        };
    }
    Ok(())
}

/// Appends a target of `ON CONFLICT` that the parser cannot read, and returns what follows its action's first words.
fn append_target<'t>(
    elements: &[TokenWithSpan],
    following: &'t [TokenWithSpan],
    out: &mut Vec<TokenWithSpan>,
) -> Result<Option<&'t [TokenWithSpan]>> {
    let is_word = |token: &TokenWithSpan| matches!(token.token, Token::Word(_));
    let has_option = |pair: &[&TokenWithSpan]| is_word(pair[1]) && (is_word(pair[0]) || pair[0].token == Token::RParen);
    if Vec::from_iter(outermost(elements).map(|at| &elements[at])).windows(2).any(has_option) {
        return Err(Error::unsupported("a collation or an operator class in the target of ON CONFLICT"));
    }
    let is_plain = !is(following.first(), "where") && elements.iter().all(|token| token.token != Token::LParen);
    let is_end = |at: &usize| is(following.get(*at), "do conflict") || following[*at].token == Token::SemiColon;
    let end = if is_plain { None } else { outermost(following).find(is_end) };
    let Some((condition, [action, verb, rest @ ..])) = end.map(|end| following.split_at(end)) else { return Ok(None) };
    let updates = is(Some(verb), "update") && is(rest.first(), "set");
    let has_condition = is(condition.first(), "where");
    if !is(Some(action), "do") || !(updates || is(Some(verb), "nothing")) || !(has_condition || condition.is_empty()) {
        return Ok(None);
    }
    insert("DO UPDATE SET \"\" = ARRAY [", action, out);
    out.extend_from_slice(elements);
    insert("] , \"\" = (", action, out);
    if has_condition {
        out.extend_from_slice(&condition[1..])
    } else {
        insert("TRUE", action, out)
    }
    insert(if updates { ") ," } else { ")" }, action, out);
    // These would continue the `DO UPDATE` that stands for `DO NOTHING`.
    if !updates && rest.first().is_some_and(|next| next.token == Token::Comma || is(Some(next), "where")) {
        return Err(Error::syntax("syntax error after DO NOTHING"));
    }
    Ok(Some(&rest[usize::from(updates)..]))
}

/// What is inside the parentheses that the tokens begin with, and what follows them.
pub(super) fn parenthesized(tokens: &[TokenWithSpan]) -> Option<(&[TokenWithSpan], &[TokenWithSpan])> {
    tokens.first().filter(|first| first.token == Token::LParen)?;
    let end = outermost(tokens).nth(1)?;
    Some((&tokens[1..end], &tokens[end + 1..]))
}

/// The positions of the tokens that are inside no parentheses, and of the outermost parentheses themselves.
pub(super) fn outermost(tokens: &[TokenWithSpan]) -> impl Iterator<Item = usize> {
    let mut depth = 0;
    (0..tokens.len()).filter(move |at| {
        let before = depth;
        depth += i32::from(tokens[*at].token == Token::LParen) - i32::from(tokens[*at].token == Token::RParen);
        before.min(depth) == 0
    })
}

/// Appends words and signs, which have spaces between them, at the place of a token.
fn insert(text: &str, place: &TokenWithSpan, out: &mut Vec<TokenWithSpan>) {
    let token = |word: &str| match word {
        "(" => Token::LParen,
        ")" => Token::RParen,
        "[" => Token::LBracket,
        "]" => Token::RBracket,
        "," => Token::Comma,
        "=" => Token::Eq,
        "\"\"" => Token::make_word("", Some('"')),
        COUNT_OF_LIMIT => Token::Placeholder(word.to_owned()),
        _ => Token::make_keyword(word),
    };
    out.extend(text.split(' ').map(|word| TokenWithSpan::new(token(word), place.span)));
}
