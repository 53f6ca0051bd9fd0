//! A running statement as other threads see it: they can describe it and cancel it.
//!
//! Invariant: a description has only words, parameters and punctuation. Every other token is replaced.

use sqlparser::dialect::PostgreSqlDialect;
use sqlparser::tokenizer::{Token, Tokenizer};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};

/// Only this much of a client's text is kept to describe its statements.
pub const KEPT_BYTES_MAX: usize = 64 << 10;

/// The text that a statement was parsed from. Cheap to clone.
#[derive(Clone, Default)]
pub struct StatementText {
    script: Arc<str>,
    /// Which of the script's statements, from 0.
    position: usize,
}

/// One execution of a statement.
pub struct RunningStatement {
    text: StatementText,
    is_cancelled: AtomicBool,
}

impl StatementText {
    /// The first statement of a script.
    pub fn new(script: &str) -> StatementText {
        StatementText { script: script[..script.floor_char_boundary(KEPT_BYTES_MAX)].into(), position: 0 }
    }

    /// The beginning of its script.
    pub(crate) fn script(&self) -> Arc<str> {
        Arc::clone(&self.script)
    }

    /// Another statement of the same script.
    pub fn at(&self, position: usize) -> StatementText {
        StatementText { script: Arc::clone(&self.script), position }
    }
}

impl RunningStatement {
    #[doc(hidden)]
    pub fn new(text: StatementText) -> RunningStatement {
        RunningStatement { text, is_cancelled: AtomicBool::new(false) }
    }

    /// Makes it fail with 57014 at its next check. A commit that is in flight takes its course.
    pub fn cancel(&self) {
        self.is_cancelled.store(true, SeqCst);
    }

    /// Whether it was told to stop.
    pub fn is_cancelled(&self) -> bool {
        self.is_cancelled.load(SeqCst)
    }

    /// Its text without comments, and with `?` for each literal. Empty if it is far down in a long script.
    pub fn without_literals(&self) -> String {
        let mut tokens = Vec::new();
        // The kept text may end inside a token; those before it still count.
        let _cut =
            Tokenizer::new(&PostgreSqlDialect {}, &self.text.script).tokenize_with_location_into_buf(&mut tokens);
        let mut statements = tokens
            .split(|each| each.token == Token::SemiColon)
            .filter(|statement| statement.iter().any(|each| !matches!(each.token, Token::Whitespace(_))));
        let mut text = String::new();
        for each in statements.nth(self.text.position).unwrap_or_default() {
            let printed = each.token.to_string();
            let is_punctuation = printed.chars().all(|it| it.is_ascii_punctuation() && !matches!(it, '\'' | '"' | '$'));
            text.push_str(match each.token {
                Token::Whitespace(_) if text.is_empty() || text.ends_with(' ') => "",
                Token::Whitespace(_) => " ",
                Token::Word(_) | Token::Placeholder(_) => &printed,
                _ if is_punctuation => &printed,
                _ => "?",
            });
        }
        text.trim_end().to_owned()
    }
}
