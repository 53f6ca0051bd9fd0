//! Replaces what the parser reads wrongly, or not at all, with tokens that mean the same.

use sqlparser::tokenizer::{Token, TokenWithSpan};

/// `LIKE`, `ILIKE`, `NOT LIKE` and `NOT ILIKE` as operators.
const LIKES: [Token; 4] = [
    Token::DoubleTilde,
    Token::DoubleTildeAsterisk,
    Token::ExclamationMarkDoubleTilde,
    Token::ExclamationMarkDoubleTildeAsterisk,
];

pub(super) fn respell(tokens: Vec<TokenWithSpan>) -> Vec<TokenWithSpan> {
    let (mut out, mut rest) = (Vec::<TokenWithSpan>::with_capacity(tokens.len()), tokens.into_iter());
    // How many tokens are left when each parenthesis that was added must be closed.
    let mut closings = Vec::new();
    while let Some(token) = rest.next() {
        let (previous, this, next, word) = (out.last(), Some(&token), rest.as_slice().first(), Token::make_keyword);
        let follows = |tokens: &[Token]| previous.is_some_and(|previous| tokens.contains(&previous.token));
        let replacement = if is(this, "table") && (previous.is_none() || follows(&[Token::SemiColon, Token::LParen])) {
            vec![word("SELECT"), Token::Mul, word("FROM")]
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

/// Whether a token is one of some words, without quotes.
fn is(token: Option<&TokenWithSpan>, words: &str) -> bool {
    let Some(Token::Word(word)) = token.map(|token| &token.token) else { return false };
    word.quote_style.is_none() && words.split(' ').any(|known| word.value.eq_ignore_ascii_case(known))
}

/// Returns the length of a subquery with which a list begins. The parser would take it for all of `IN (...)`.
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
