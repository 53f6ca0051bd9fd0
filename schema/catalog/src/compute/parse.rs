//! Text to syntax tree. Operators bind as they do in arithmetic and in SQL; depth and length are bounded.

/// Maximum characters in an expression.
const TEXT_LENGTH_MAX: usize = 1_000;
/// Maximum nesting of parentheses, signs and calls: each level uses stack.
const DEPTH_MAX: usize = 32;

/// An unresolved expression.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Syntax {
    Null,
    Boolean(bool),
    /// A number literal, as text.
    Number(String),
    Text(String),
    /// A dotted path.
    Path(Vec<String>),
    Call(String, Vec<Syntax>),
    Unary(&'static str, Box<Syntax>),
    Binary(&'static str, Box<Syntax>, Box<Syntax>),
}

impl Syntax {
    /// The paths that it names.
    pub(crate) fn paths(&self) -> Vec<&[String]> {
        match self {
            Syntax::Path(path) => vec![path.as_slice()],
            Syntax::Call(_, operands) => operands.iter().flat_map(Syntax::paths).collect(),
            Syntax::Unary(_, inner) => inner.paths(),
            Syntax::Binary(_, left, right) => [left.paths(), right.paths()].concat(),
            Syntax::Null | Syntax::Boolean(_) | Syntax::Number(_) | Syntax::Text(_) => Vec::new(),
        }
    }
}

#[derive(Clone, Debug, PartialEq)]
enum Token {
    Number(String),
    Text(String),
    Name(String),
    Sign(&'static str),
}

/// Arithmetic operators, from lowest to highest precedence.
const CHAINS: &[&[&str]] = &[&["+", "-"], &["*", "/"]];
/// Longest first, so that no operator is mistaken for its prefix.
const SIGNS: &[&str] = &["==", "!=", "<=", ">=", "<", ">", "+", "-", "*", "/", "(", ")", ",", "."];

/// Parses an expression.
///
/// # Errors
/// A message that describes the syntax error.
pub(crate) fn parse(text: &str) -> Result<Syntax, String> {
    if text.chars().count() > TEXT_LENGTH_MAX {
        return Err(format!("it is longer than {TEXT_LENGTH_MAX} characters"));
    }
    let mut parser = Parser { tokens: tokens(text)?, at: 0, depth: 0 };
    let syntax = parser.disjunction()?;
    match parser.next() {
        None => Ok(syntax),
        Some(token) => Err(format!("{} is not allowed here", shown(&token))),
    }
}

fn tokens(text: &str) -> Result<Vec<Token>, String> {
    let mut tokens = Vec::new();
    let mut rest = text.trim_start();
    while let Some(first) = rest.chars().next() {
        let (token, length) = if first.is_ascii_digit() {
            number(rest)
        } else if first == '\'' {
            quoted(rest)?
        } else if first.is_ascii_alphabetic() {
            let end = rest.find(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_').unwrap_or(rest.len());
            (Token::Name(rest[..end].to_owned()), end)
        } else {
            let Some(sign) = SIGNS.iter().find(|sign| rest.starts_with(**sign)) else {
                return Err(format!("\"{first}\" is not a valid character here"));
            };
            (Token::Sign(sign), sign.len())
        };
        tokens.push(token);
        rest = rest[length..].trim_start();
    }
    Ok(tokens)
}

fn number(text: &str) -> (Token, usize) {
    let digits = |text: &str| text.find(|letter: char| !letter.is_ascii_digit()).unwrap_or(text.len());
    let whole = digits(text);
    let fraction = text[whole..].strip_prefix('.').map_or(0, digits);
    let end = if fraction > 0 { whole + 1 + fraction } else { whole };
    (Token::Number(text[..end].to_owned()), end)
}

/// A single-quoted string; a doubled quote is an escaped quote.
fn quoted(text: &str) -> Result<(Token, usize), String> {
    let mut inner = String::new();
    let mut letters = text.char_indices().skip(1).peekable();
    while let Some((at, letter)) = letters.next() {
        match letter {
            '\'' if letters.peek().is_some_and(|(_, next)| *next == '\'') => {
                letters.next();
                inner.push('\'');
            }
            '\'' => return Ok((Token::Text(inner), at + 1)),
            letter => inner.push(letter),
        }
    }
    Err("a string is unterminated: close it with '".to_owned())
}

struct Parser {
    tokens: Vec<Token>,
    at: usize,
    depth: usize,
}

impl Parser {
    fn next(&mut self) -> Option<Token> {
        self.at += 1;
        self.tokens.get(self.at - 1).cloned()
    }

    /// Consumes the next token if it is one of these operators.
    fn take(&mut self, operators: &[&'static str]) -> Option<&'static str> {
        let found = match self.tokens.get(self.at)? {
            Token::Sign(sign) => operators.iter().find(|operator| *operator == sign),
            Token::Name(name) => operators.iter().find(|operator| *operator == name),
            Token::Number(_) | Token::Text(_) => None,
        }?;
        self.at += 1;
        Some(found)
    }

    fn expect(&mut self, sign: &'static str) -> Result<(), String> {
        match self.take(&[sign]) {
            Some(_) => Ok(()),
            None => Err(match self.next() {
                Some(token) => format!("expected \"{sign}\", found {}", shown(&token)),
                None => format!("\"{sign}\" is missing at the end"),
            }),
        }
    }

    /// A whole expression.
    fn disjunction(&mut self) -> Result<Syntax, String> {
        let mut left = self.conjunction()?;
        while self.take(&["or"]).is_some() {
            left = Syntax::Binary("or", Box::new(left), Box::new(self.conjunction()?));
        }
        Ok(left)
    }

    fn conjunction(&mut self) -> Result<Syntax, String> {
        let mut left = self.negated()?;
        while self.take(&["and"]).is_some() {
            left = Syntax::Binary("and", Box::new(left), Box::new(self.negated()?));
        }
        Ok(left)
    }

    fn negated(&mut self) -> Result<Syntax, String> {
        match self.take(&["not"]) {
            Some(not) => Ok(Syntax::Unary(not, Box::new(self.deeper(Parser::negated)?))),
            None => self.compared(),
        }
    }

    /// Comparisons do not chain: `a < b < c` would be misleading.
    fn compared(&mut self) -> Result<Syntax, String> {
        let left = self.chain(CHAINS)?;
        match self.take(&["==", "!=", "<=", ">=", "<", ">"]) {
            Some(operator) => Ok(Syntax::Binary(operator, Box::new(left), Box::new(self.chain(CHAINS)?))),
            None => Ok(left),
        }
    }

    /// Left-associative operators of equal precedence.
    fn chain(&mut self, levels: &[&[&'static str]]) -> Result<Syntax, String> {
        let Some((operators, tighter)) = levels.split_first() else { return self.operand() };
        let mut left = self.chain(tighter)?;
        while let Some(operator) = self.take(operators) {
            left = Syntax::Binary(operator, Box::new(left), Box::new(self.chain(tighter)?));
        }
        Ok(left)
    }

    fn operand(&mut self) -> Result<Syntax, String> {
        if self.take(&["-"]).is_some() {
            return Ok(Syntax::Unary("-", Box::new(self.deeper(Parser::operand)?)));
        }
        match self.next() {
            Some(Token::Number(digits)) => Ok(Syntax::Number(digits)),
            Some(Token::Text(text)) => Ok(Syntax::Text(text)),
            Some(Token::Sign("(")) => {
                let inner = self.deeper(Parser::disjunction)?;
                self.expect(")")?;
                Ok(inner)
            }
            Some(Token::Name(name)) => self.named(name),
            Some(token) => Err(format!("expected a value, found {}", shown(&token))),
            None => Err("expected a value at the end".to_owned()),
        }
    }

    fn named(&mut self, name: String) -> Result<Syntax, String> {
        match name.as_str() {
            "null" => return Ok(Syntax::Null),
            "true" | "false" => return Ok(Syntax::Boolean(name == "true")),
            "and" | "or" | "not" => return Err(format!("expected a value, found \"{name}\"")),
            _ => {}
        }
        if self.take(&["("]).is_some() {
            let mut operands = Vec::new();
            if self.take(&[")"]).is_none() {
                loop {
                    operands.push(self.deeper(Parser::disjunction)?);
                    if self.take(&[","]).is_none() {
                        break;
                    }
                }
                self.expect(")")?;
            }
            return Ok(Syntax::Call(name, operands));
        }
        let mut path = vec![name];
        while self.take(&["."]).is_some() {
            match self.next() {
                Some(Token::Name(name)) => path.push(name),
                _ => return Err(format!("a name is missing after \"{}.\"", path.join("."))),
            }
        }
        Ok(Syntax::Path(path))
    }

    fn deeper<T>(&mut self, inner: impl FnOnce(&mut Parser) -> Result<T, String>) -> Result<T, String> {
        if self.depth == DEPTH_MAX {
            return Err(format!("it is nested deeper than {DEPTH_MAX} levels"));
        }
        self.depth += 1;
        let result = inner(self);
        self.depth -= 1;
        result
    }
}

fn shown(token: &Token) -> String {
    match token {
        Token::Number(digits) => digits.clone(),
        Token::Text(text) => format!("'{text}'"),
        Token::Name(name) => format!("\"{name}\""),
        Token::Sign(sign) => format!("\"{sign}\""),
    }
}
