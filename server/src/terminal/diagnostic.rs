//! Renders errors with their source line and a caret under the location.

use serde::Deserialize;
use std::fmt::Write;
use vivarium_schema::counted;
use vivarium_schema::sdl::SchemaError;

/// A bundled module may be one line. Of a longer one, this much is shown around the location.
const LINE_CHARS_MAX: usize = 400;

/// A text that errors refer to.
#[derive(Clone, Copy)]
pub struct Source<'a> {
    /// Its name, for messages.
    pub file: &'a str,
    /// Its content.
    pub text: &'a str,
}

/// An error at a location in a source text.
#[derive(Clone, Debug, Deserialize)]
pub struct Diagnostic {
    /// The problem and how to fix it.
    pub message: String,
    /// The line, from 1.
    pub line: u32,
    /// The column in characters, from 1.
    pub column: u32,
    /// Which rule was broken.
    pub rule: String,
}

impl From<&SchemaError> for Diagnostic {
    fn from(error: &SchemaError) -> Diagnostic {
        Diagnostic {
            message: error.message.clone(),
            line: error.line,
            column: error.column,
            rule: error.rule.to_owned(),
        }
    }
}

/// All errors of a text, each with its line.
pub fn render(file: &str, text: &str, diagnostics: &[Diagnostic]) -> String {
    let errors = counted(diagnostics.len(), "error");
    format!("{}{file} has {errors}; nothing was changed.", list(file, text, diagnostics))
}

/// As [`render`], without the summary. An empty line follows each error.
pub fn list(file: &str, text: &str, diagnostics: &[Diagnostic]) -> String {
    let mut out = String::new();
    // In GraphQL a CR alone also ends a line.
    let text = text.replace("\r\n", "\n").replace('\r', "\n");
    for diagnostic in diagnostics {
        let number = diagnostic.line.to_string();
        let margin = " ".repeat(number.len());
        // Writing to a string cannot fail.
        let _ = writeln!(out, "{}", diagnostic.message);
        let _ = writeln!(out, "{margin}--> {file}:{}:{}", diagnostic.line, diagnostic.column);
        if let Some(line) = text.lines().nth(diagnostic.line.saturating_sub(1) as usize) {
            let (line, column) = excerpt(line, diagnostic.column);
            let _ = writeln!(out, "{margin} |");
            let _ = writeln!(out, "{number} | {line}");
            let _ = writeln!(out, "{margin} | {}", underline(&line, column));
        }
        let _ = writeln!(out, "{margin} = rule: {}", diagnostic.rule);
        out.push('\n');
    }
    out
}

/// The part of a line that is shown, and the column in that part.
fn excerpt(line: &str, column: u32) -> (String, u32) {
    let is_long = line.chars().nth(LINE_CHARS_MAX).is_some();
    let skipped = if is_long { column.saturating_sub(LINE_CHARS_MAX as u32 / 2) } else { 0 };
    (line.chars().skip(skipped as usize).take(LINE_CHARS_MAX).collect(), column - skipped)
}

/// Carets under the word at `column`; the line's tabs are kept for alignment.
fn underline(line: &str, column: u32) -> String {
    let before = column.saturating_sub(1) as usize;
    let mut out: String = line.chars().take(before).map(|char| if char == '\t' { '\t' } else { ' ' }).collect();
    let is_word = |char: &char| char.is_alphanumeric() || matches!(char, '_' | '@' | '$');
    let width = line.chars().skip(before).take_while(is_word).count().max(1);
    out.extend(std::iter::repeat_n('^', width));
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn carets_mark_the_error_location() {
        let text = "type Song @collection {\n\talbum: Ablum!\n}\n";
        let diagnostic = Diagnostic {
            message: "There is no type Ablum. Did you mean Album?".into(),
            line: 2,
            column: 9,
            rule: "unknown-type".into(),
        };
        let past_the_end =
            Diagnostic { message: "The text ends too early.".into(), line: 4, column: 1, rule: "syntax".into() };
        insta::assert_snapshot!(render("schema.graphql", text, &[diagnostic, past_the_end]), @r"
        There is no type Ablum. Did you mean Album?
         --> schema.graphql:2:9
          |
        2 | 	album: Ablum!
          | 	       ^^^^^
          = rule: unknown-type

        The text ends too early.
         --> schema.graphql:4:1
          = rule: syntax

        schema.graphql has 2 errors; nothing was changed.
        ");
    }
}
