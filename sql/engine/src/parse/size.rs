//! Estimates the memory of a text's syntax trees before they are built.

use sqlparser::{keywords::Keyword, tokenizer::Token};

use super::{QUERY_TOKENS, TOKENS_MAX, dialect::BoundedDialect, mentions, tokenize};
use crate::{MemoryAccount, Result, SqlState};

/// The memory of a token with its part of the tree. A list of one-column rows takes this much, and most texts less.
const NODE_BYTES: usize = 512;
/// The memory of a token in a list that grows.
const TOKEN_BYTES: usize = 128;
/// Up to this many tokens, a count that includes the words inside literals is close enough.
const ROUGH_TOKENS_MAX: usize = 4_096;

/// Grows an account to the memory that parsing a text takes, and returns its new size.
///
/// # Errors
/// Those of the account; 54000 and 54001 as from [`parse`](super::parse).
pub fn reserve_to_parse(text: &str, memory: &mut dyn MemoryAccount) -> Result<usize> {
    let (mut tokens, spaces) = rough_count(text);
    if tokens + spaces > ROUGH_TOKENS_MAX {
        // The tokenizer gives up after at most this many.
        memory.resize((tokens + spaces).min(4 * TOKENS_MAX) * TOKEN_BYTES + text.len())?;
        tokens = match tokenize(&BoundedDialect::default(), text) {
            Ok(tokens) => {
                let is_query = |token| mentions(std::slice::from_ref(token), &[Keyword::SELECT, Keyword::VALUES]);
                let heavy = tokens.iter().filter(|token| token.token == Token::SemiColon || is_query(*token));
                tokens.len() + heavy.count() * QUERY_TOKENS
            }
            // Another dialect may read it.
            Err(error) if error.code == SqlState::SYNTAX_ERROR => tokens.min(TOKENS_MAX),
            Err(error) => return Err(error),
        };
    }
    let bytes = (tokens + QUERY_TOKENS) * NODE_BYTES + 2 * text.len();
    memory.resize(bytes).map(|()| bytes)
}

/// Counts the tokens and the spaces of a text as if it had no literals or comments.
fn rough_count(text: &str) -> (usize, usize) {
    let is_letter = |byte: &u8| byte.is_ascii_alphanumeric() || *byte == b'_' || !byte.is_ascii();
    let (mut tokens, mut spaces) = (0, 0);
    for piece in text.as_bytes().chunk_by(|left, right| is_letter(left) && is_letter(right)) {
        if piece[0].is_ascii_whitespace() {
            spaces += 1;
        } else if piece == b";" || piece.eq_ignore_ascii_case(b"select") || piece.eq_ignore_ascii_case(b"values") {
            tokens += 1 + QUERY_TOKENS;
        } else {
            tokens += 1;
        }
    }
    (tokens, spaces)
}
