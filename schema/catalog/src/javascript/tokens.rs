//! The tokens of a JavaScript text, with its brackets paired.
//!
//! Only a parser knows for sure whether `/` starts a regular expression. The token before it decides here, and a wrong
//! guess ends with its line.

/// Words after which an expression starts.
const PREFIXES: [&str; 20] = [
    "await",
    "case",
    "const",
    "default",
    "delete",
    "do",
    "else",
    "export",
    "extends",
    "function",
    "in",
    "instanceof",
    "let",
    "new",
    "of",
    "return",
    "throw",
    "typeof",
    "var",
    "void",
];
/// The punctuators of several characters that must not be taken apart, longest first.
const MARKS: [&str; 14] = ["...", "===", "!==", "??=", "||=", "=>", "==", "!=", "<=", ">=", "+=", "++", "--", "??"];

#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    /// An identifier or a keyword.
    Name,
    /// A string, or a template without substitutions.
    String,
    /// A punctuator. A substitution is between `${` and `}`.
    Mark,
    /// A number, a regular expression, or a piece of a template.
    Other,
}

struct Token<'s> {
    kind: Kind,
    text: &'s str,
    offset: usize,
    is_first_of_line: bool,
    /// The other bracket of its pair. Any other token is its own partner.
    partner: usize,
}

/// Tokens by their index. One that is out of range has an empty text.
pub(super) struct Tokens<'s> {
    all: Vec<Token<'s>>,
    /// For each token, the end of an expression that goes on there.
    ends: Vec<usize>,
}

struct Lexer<'s> {
    source: &'s str,
    offset: usize,
    is_first_of_line: bool,
    /// The brackets that are not closed yet.
    open: Vec<usize>,
    tokens: Tokens<'s>,
}

impl<'s> Tokens<'s> {
    pub(super) fn of(source: &'s str) -> Tokens<'s> {
        let tokens = Tokens { all: Vec::new(), ends: Vec::new() };
        let mut lexer = Lexer { source, offset: 0, is_first_of_line: true, open: Vec::new(), tokens };
        while lexer.offset < source.len() {
            lexer.advance();
        }
        let mut tokens = lexer.tokens;
        tokens.ends = vec![tokens.len(); tokens.len() + 1];
        for at in (0..tokens.len()).rev() {
            let next = tokens.after(at);
            tokens.ends[at] = match tokens.text(at) {
                "," | ";" | ")" | "]" | "}" => at,
                _ if tokens.starts_statement(next) => next,
                _ => tokens.ends[next],
            };
        }
        tokens
    }

    pub(super) fn len(&self) -> usize {
        self.all.len()
    }

    pub(super) fn text(&self, at: usize) -> &'s str {
        self.all.get(at).map_or("", |token| token.text)
    }

    /// The text of the previous token.
    pub(super) fn before(&self, at: usize) -> &'s str {
        at.checked_sub(1).map_or("", |previous| self.text(previous))
    }

    /// Where it starts in the source, in bytes.
    pub(super) fn offset(&self, at: usize) -> usize {
        self.all[at].offset
    }

    pub(super) fn partner(&self, at: usize) -> usize {
        self.all.get(at).map_or(at, |token| token.partner)
    }

    /// The next token that is not within this bracket.
    pub(super) fn after(&self, at: usize) -> usize {
        self.partner(at).max(at) + 1
    }

    /// The token after the expression that starts here. A comma ends it.
    pub(super) fn expression_end(&self, at: usize) -> usize {
        self.ends.get(at).copied().unwrap_or(at)
    }

    /// The first token of each element between this bracket and its partner.
    pub(super) fn elements(&self, open: usize) -> impl Iterator<Item = usize> {
        let starts = std::iter::successors(Some(open + 1), |start| Some(self.expression_end(*start) + 1));
        starts.take_while(move |start| *start < self.partner(open))
    }

    pub(super) fn is_string(&self, at: usize) -> bool {
        self.is(at, Kind::String)
    }

    pub(super) fn is_quoted_on_same_line(&self, at: usize) -> bool {
        self.is_string(at) && !self.all[at].is_first_of_line && !self.text(at).starts_with('`')
    }

    pub(super) fn is_name(&self, at: usize) -> bool {
        self.is(at, Kind::Name)
    }

    /// A name after `.` or `?.`.
    pub(super) fn is_member(&self, at: usize) -> bool {
        self.is_name(at) && self.before(at) == "."
    }

    /// Whether an operator may follow this token.
    pub(super) fn ends_operand(&self, at: usize) -> bool {
        self.all.get(at).is_some_and(|token| match token.kind {
            Kind::Name => self.is_member(at) || !PREFIXES.contains(&token.text),
            Kind::String | Kind::Other => true,
            Kind::Mark if token.text == ")" => !self.opens_condition(token.partner),
            Kind::Mark => matches!(token.text, "]" | "}" | "++" | "--"),
        })
    }

    /// Whether this is the parenthesis of `if`, of a loop, or of `switch`.
    pub(super) fn opens_condition(&self, at: usize) -> bool {
        let keyword = if self.before(at) == "await" { at - 1 } else { at };
        matches!(self.before(keyword), "if" | "for" | "while" | "switch") && !self.is_member(keyword - 1)
    }

    fn is(&self, at: usize, kind: Kind) -> bool {
        self.all.get(at).is_some_and(|token| token.kind == kind)
    }

    /// Whether a statement starts here without a semicolon before it.
    fn starts_statement(&self, next: usize) -> bool {
        self.is_name(next)
            && (self.all[next].is_first_of_line || self.before(next) == "}")
            && !matches!(self.text(next), "in" | "instanceof" | "of" | "as" | "else" | "catch" | "finally")
            && self.ends_operand(next - 1)
    }
}

impl Lexer<'_> {
    /// Reads a token, a comment or a space.
    fn advance(&mut self) {
        let source = self.source;
        let rest = &source[self.offset..];
        match rest.as_bytes() {
            [b' ' | b'\t', ..] => self.offset += 1,
            [b'/', b'/', ..] | [b'#', b'!', ..] => self.skip(rest.find(['\n', '\r']).unwrap_or(rest.len())),
            [b'/', b'*', ..] => self.skip(rest[2..].find("*/").map_or(rest.len(), |end| end + 4)),
            [b'/', ..] if self.expects_operand() => self.push(Kind::Other, regular_expression_length(rest)),
            [b'"' | b'\'', ..] => self.push(Kind::String, string_length(rest)),
            [b'`', ..] => self.template(1),
            [b'(' | b'[' | b'{', ..] => self.open(1),
            [b')' | b']' | b'}', ..] => self.close(),
            [b'0'..=b'9', ..] => self.push(Kind::Other, length_while(rest, |it| is_of_name(it) || it == '.')),
            // `?.` is read as `.`.
            [b'?', b'.', next, ..] if !next.is_ascii_digit() => self.offset += 1,
            _ if rest.starts_with(is_space) => self.skip(length_while(rest, is_space)),
            _ if rest.starts_with(is_of_name) => self.push(Kind::Name, length_while(rest, is_of_name)),
            [_, b'=' | b'>' | b'.' | b'+' | b'-' | b'?' | b'|', ..] => {
                self.push(Kind::Mark, MARKS.iter().find(|mark| rest.starts_with(**mark)).map_or(1, |mark| mark.len()));
            }
            _ => self.push(Kind::Mark, 1),
        }
    }

    /// Nobody divides an object or a function, so a statement starts after a brace.
    fn expects_operand(&self) -> bool {
        let last = self.tokens.len().checked_sub(1);
        last.is_none_or(|last| self.tokens.text(last) == "}" || !self.tokens.ends_operand(last))
    }

    /// Reads a template up to its end or its next substitution. `skipped` is the length of its opening quote.
    fn template(&mut self, skipped: usize) {
        let rest = &self.source.as_bytes()[self.offset..];
        let mut length = skipped;
        loop {
            match rest.get(length..).unwrap_or_default() {
                [] => return self.push(Kind::Other, rest.len()),
                [b'`', ..] => return self.push(if skipped == 0 { Kind::Other } else { Kind::String }, length + 1),
                [b'$', b'{', ..] => break,
                [b'\\', ..] => length += 2,
                _ => length += 1,
            }
        }
        // Its text must not be taken for that of another token.
        self.push(Kind::Other, 0);
        self.offset += length;
        self.open(2);
    }

    fn open(&mut self, length: usize) {
        self.open.push(self.tokens.len());
        self.push(Kind::Mark, length);
    }

    fn close(&mut self) {
        let at = self.tokens.len();
        self.push(Kind::Mark, 1);
        let Some(open) = self.open.pop() else { return };
        self.tokens.all[open].partner = at;
        self.tokens.all[at].partner = open;
        if self.tokens.text(open) == "${" {
            self.template(0);
        }
    }

    fn push(&mut self, kind: Kind, length: usize) {
        let text = &self.source[self.offset..self.offset + length];
        let is_first_of_line = std::mem::take(&mut self.is_first_of_line);
        let partner = self.tokens.len();
        self.tokens.all.push(Token { kind, text, offset: self.offset, is_first_of_line, partner });
        self.offset += length;
    }

    fn skip(&mut self, length: usize) {
        self.is_first_of_line |= self.source[self.offset..self.offset + length].contains(['\n', '\r']);
        self.offset += length;
    }
}

/// With its quotes. One that is not closed ends with its line.
fn string_length(text: &str) -> usize {
    let bytes = text.as_bytes();
    let mut length = 1;
    loop {
        match bytes.get(length..).unwrap_or_default() {
            [] => return text.len(),
            [b'\n', ..] => return length,
            [b'\\', b'\r', b'\n', ..] => length += 3,
            [b'\\', ..] => length += 2,
            [quote, ..] if *quote == bytes[0] => return length + 1,
            _ => length += 1,
        }
    }
}

/// With its flags. One that is not closed ends with its line.
fn regular_expression_length(text: &str) -> usize {
    let mut length = 1;
    let mut is_in_class = false;
    while let Some(byte) = text.as_bytes().get(length) {
        match byte {
            b'\n' => return length,
            b'/' if !is_in_class => return length + 1 + length_while(&text[length + 1..], is_of_name),
            b'\\' => length += 1,
            b'[' => is_in_class = true,
            b']' => is_in_class = false,
            _ => {}
        }
        length += 1;
    }
    text.len()
}

fn length_while(text: &str, holds: impl Fn(char) -> bool) -> usize {
    text.find(|letter| !holds(letter)).unwrap_or(text.len())
}

fn is_space(letter: char) -> bool {
    letter.is_whitespace() || letter == '\u{feff}'
}

fn is_of_name(letter: char) -> bool {
    letter.is_ascii_alphanumeric()
        || matches!(letter, '_' | '$' | '#' | '\\')
        || !letter.is_ascii() && !is_space(letter)
}
