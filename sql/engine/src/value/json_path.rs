//! The type `jsonpath`: accessors, filters and predicates. A value is held as the text that PostgreSQL writes for it.
//! Arithmetic, methods, `like_regex`, `.**` and subscripts other than one number are refused with 0A000.

use std::fmt::{self, Display};

use super::json::{self, Json};
use crate::{Comparison, Error, Numeric, Result, error::excerpt};

/// Bounds the recursion of the parser, the printer and the evaluation: each operator and accessor is a level.
const PARTS_MAX: usize = 200;

/// A parsed path.
pub(crate) struct JsonPath {
    pub is_strict: bool,
    pub root: Term,
}

pub(crate) enum Term {
    Items(Items),
    Predicate(Predicate),
}

/// A sequence of JSON values.
pub(crate) struct Items {
    pub start: Start,
    pub steps: Vec<Step>,
}

pub(crate) enum Start {
    /// `$`.
    Document,
    /// `@`.
    Current,
    Variable(String),
    Literal(Json),
}

pub(crate) enum Step {
    Member(String),
    /// `.*`.
    Members,
    Element(u32),
    /// `[*]`.
    Elements,
    Filter(Predicate),
}

pub(crate) enum Predicate {
    Compare(Items, Comparison, Items),
    StartsWith(Items, Items),
    Exists(Items),
    And(Box<[Predicate; 2]>),
    Or(Box<[Predicate; 2]>),
    Not(Box<Predicate>),
    IsUnknown(Box<Predicate>),
}

struct Reader<'a> {
    rest: &'a str,
    parts: usize,
    /// How many filters are open.
    filters: usize,
}

impl JsonPath {
    pub fn parse(text: &str) -> Result<JsonPath> {
        if text.trim().is_empty() {
            return Err(Error::invalid_text("jsonpath", text));
        }
        let mut reader = Reader { rest: text, parts: 0, filters: 0 };
        let is_strict = !reader.take_word("lax") && reader.take_word("strict");
        let root = reader.disjunction()?;
        if reader.rest.trim().is_empty() { Ok(JsonPath { is_strict, root }) } else { Err(reader.unexpected()) }
    }
}

impl<'a> Reader<'a> {
    fn disjunction(&mut self) -> Result<Term> {
        self.chain("||", Predicate::Or, |reader| reader.chain("&&", Predicate::And, Reader::test))
    }

    fn chain(
        &mut self,
        sign: &str,
        join: fn(Box<[Predicate; 2]>) -> Predicate,
        operand: fn(&mut Self) -> Result<Term>,
    ) -> Result<Term> {
        let mut left = operand(self)?;
        while self.take(sign) {
            left = Term::Predicate(join(Box::new([left.predicate()?, operand(self)?.predicate()?])));
        }
        Ok(left)
    }

    fn test(&mut self) -> Result<Term> {
        if self.take("!") {
            let inner = if self.take_word("exists") { self.exists()? } else { self.enclosed()?.predicate()? };
            return Ok(Term::Predicate(Predicate::Not(Box::new(inner))));
        }
        if self.take_word("exists") {
            return self.exists().map(Term::Predicate);
        }
        let left = match self.operand()? {
            Term::Items(items) => items,
            Term::Predicate(inner) if self.take_word("is") => {
                self.expect_word("unknown")?;
                return Ok(Term::Predicate(Predicate::IsUnknown(Box::new(inner))));
            }
            predicate @ Term::Predicate(_) => return Ok(predicate),
        };
        if self.take_word("starts") {
            self.expect_word("with")?;
            let start @ (Start::Variable(_) | Start::Literal(Json::String(_))) = self.start()? else {
                return Err(malformed());
            };
            return Ok(Term::Predicate(Predicate::StartsWith(left, Items { start, steps: Vec::new() })));
        }
        let comparison = match ["==", "!=", "<>", "<=", ">=", "<", ">"].into_iter().find(|sign| self.take(sign)) {
            Some("==") => Some(Comparison::Equal),
            Some("!=") => Some(Comparison::NotEqual),
            sign => sign.and_then(Comparison::from_symbol),
        };
        let Some(comparison) = comparison else { return Ok(Term::Items(left)) };
        Ok(Term::Predicate(Predicate::Compare(left, comparison, self.operand()?.items()?)))
    }

    fn exists(&mut self) -> Result<Predicate> {
        self.enclosed()?.items().map(Predicate::Exists)
    }

    fn enclosed(&mut self) -> Result<Term> {
        self.count()?;
        self.expect("(")?;
        let inner = crate::deeper(|| self.disjunction())?;
        self.expect(")").map(|()| inner)
    }

    fn operand(&mut self) -> Result<Term> {
        self.count()?;
        let first = if self.rest.trim_start().starts_with('(') {
            self.enclosed()?
        } else {
            Term::Items(Items { start: self.start()?, steps: Vec::new() })
        };
        let Term::Items(mut items) = first else { return Ok(first) };
        while let Some(step) = self.step()? {
            self.count()?;
            items.steps.push(step);
        }
        if matches!(items.start, Start::Literal(_)) && !items.steps.is_empty() {
            return Err(Error::unsupported("an accessor on a literal in a jsonpath"));
        }
        Ok(Term::Items(items))
    }

    fn start(&mut self) -> Result<Start> {
        if self.take("$") {
            return Ok(self.name()?.map_or(Start::Document, Start::Variable));
        }
        if self.take("@") {
            let outside = || Error::syntax("@ is not allowed in root expressions");
            return (self.filters > 0).then_some(Start::Current).ok_or_else(outside);
        }
        if self.rest.starts_with('"') {
            return self.string().map(|text| Start::Literal(text.into()));
        }
        let word = self.word();
        if ["null", "true", "false"].contains(&word) {
            self.rest = &self.rest[word.len()..];
            return json::parse(word).map(Start::Literal);
        }
        let in_number = |letter: char| letter.is_ascii_alphanumeric() || letter == '.';
        let sign = usize::from(self.rest.starts_with('-'));
        let length = self.rest[sign..].find(|letter| !in_number(letter)).map_or(self.rest.len(), |end| sign + end);
        let digits = &self.rest[..length];
        if !json::parse(digits).is_ok_and(|number| number.is_number()) {
            return Err(self.unexpected());
        }
        self.rest = &self.rest[length..];
        json::parse(&digits.parse::<Numeric>()?.to_string()).map(Start::Literal)
    }

    fn step(&mut self) -> Result<Option<Step>> {
        Ok(Some(if self.take("?") {
            self.filters += 1;
            let predicate = self.enclosed()?.predicate()?;
            self.filters -= 1;
            Step::Filter(predicate)
        } else if self.take("[") {
            let step = if self.take("*") { Step::Elements } else { Step::Element(self.subscript()?) };
            self.expect("]").map(|()| step)?
        } else if !self.take(".") {
            return Ok(None);
        } else if self.take("*") {
            Step::Members
        } else if self.rest.starts_with(|first: char| first.is_ascii_digit()) {
            return Err(malformed());
        } else {
            Step::Member(self.name()?.ok_or_else(|| self.unexpected())?)
        }))
    }

    fn subscript(&mut self) -> Result<u32> {
        let digits = self.word();
        let is_plain = |number: &u32| i32::try_from(*number).is_ok() && number.to_string() == digits;
        let number = digits.parse().ok().filter(is_plain).ok_or_else(|| self.unexpected())?;
        self.rest = &self.rest[digits.len()..];
        Ok(number)
    }

    /// Reads the name of a member or a variable, if one begins right here.
    fn name(&mut self) -> Result<Option<String>> {
        if self.rest.starts_with('"') {
            return self.string().map(Some);
        }
        let word = self.word();
        self.rest = &self.rest[word.len()..];
        Ok((!word.is_empty()).then(|| word.to_owned()))
    }

    /// Reads a string with the escapes of JSON.
    fn string(&mut self) -> Result<String> {
        let mut is_escaped = false;
        let is_end = |letter: char| {
            let ends = letter == '"' && !is_escaped;
            is_escaped = letter == '\\' && !is_escaped;
            ends
        };
        let end = self.rest[1..].find(is_end).ok_or_else(malformed)? + 2;
        match json::parse(&self.rest[..end]) {
            Ok(Json::String(text)) if !text.contains('\0') => {
                self.rest = &self.rest[end..];
                Ok(text)
            }
            _ => Err(self.unexpected()),
        }
    }

    /// The letters and digits that follow.
    fn word(&self) -> &'a str {
        let is_end = |letter: char| letter.is_ascii() && !letter.is_ascii_alphanumeric() && letter != '_';
        &self.rest[..self.rest.find(is_end).unwrap_or(self.rest.len())]
    }

    /// Skips spaces, and then a sign if it follows.
    fn take(&mut self, sign: &str) -> bool {
        self.rest = self.rest.trim_ascii_start();
        self.rest.strip_prefix(sign).map(|rest| self.rest = rest).is_some()
    }

    fn take_word(&mut self, word: &str) -> bool {
        self.rest = self.rest.trim_ascii_start();
        let follows = self.word().eq_ignore_ascii_case(word);
        self.rest = &self.rest[if follows { word.len() } else { 0 }..];
        follows
    }

    fn expect(&mut self, sign: &str) -> Result<()> {
        if self.take(sign) { Ok(()) } else { Err(self.unexpected()) }
    }

    fn expect_word(&mut self, word: &str) -> Result<()> {
        if self.take_word(word) { Ok(()) } else { Err(malformed()) }
    }

    fn count(&mut self) -> Result<()> {
        self.parts += 1;
        if self.parts > PARTS_MAX {
            return Err(Error::too_complex(format!("a jsonpath has more than {PARTS_MAX} parts")));
        }
        Ok(())
    }

    /// What follows may be valid in PostgreSQL, unless the text has ended.
    fn unexpected(&self) -> Error {
        match self.rest.trim() {
            "" => malformed(),
            rest => Error::unsupported(format_args!("a jsonpath with \"{}\"", excerpt(rest)))
                .with_hint("A path has accessors, filters, comparisons, exists and starts with."),
        }
    }
}

impl Term {
    fn predicate(self) -> Result<Predicate> {
        if let Term::Predicate(predicate) = self { Ok(predicate) } else { Err(malformed()) }
    }

    fn items(self) -> Result<Items> {
        if let Term::Items(items) = self { Ok(items) } else { Err(malformed()) }
    }
}

fn malformed() -> Error {
    Error::syntax("syntax error in jsonpath input")
}

impl Predicate {
    /// How tightly its operator binds; `None` if it has its own parentheses.
    fn precedence(&self) -> Option<u8> {
        match self {
            Predicate::Or(_) => Some(0),
            Predicate::And(_) => Some(1),
            Predicate::Compare(..) | Predicate::StartsWith(..) => Some(2),
            Predicate::Exists(_) | Predicate::Not(_) | Predicate::IsUnknown(_) => None,
        }
    }

    /// Its text as the operand of an operator with this precedence.
    fn within(&self, outer: Option<u8>) -> String {
        let needs_parentheses = self.precedence().is_some_and(|own| outer.is_none_or(|outer| own <= outer));
        if needs_parentheses { format!("({self})") } else { self.to_string() }
    }
}

impl Display for JsonPath {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(if self.is_strict { "strict " } else { "" })?;
        match &self.root {
            Term::Items(items) => write!(out, "{items}"),
            Term::Predicate(predicate) => out.write_str(&predicate.within(None)),
        }
    }
}

impl Display for Predicate {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let own = self.precedence();
        match self {
            Predicate::Compare(left, Comparison::Equal, right) => write!(out, "{left} == {right}"),
            Predicate::Compare(left, Comparison::NotEqual, right) => write!(out, "{left} != {right}"),
            Predicate::Compare(left, comparison, right) => write!(out, "{left} {} {right}", comparison.symbol()),
            Predicate::StartsWith(left, right) => write!(out, "{left} starts with {right}"),
            Predicate::Exists(items) => write!(out, "exists ({items})"),
            Predicate::And(both) => write!(out, "{} && {}", both[0].within(own), both[1].within(own)),
            Predicate::Or(both) => write!(out, "{} || {}", both[0].within(own), both[1].within(own)),
            Predicate::Not(inner) => write!(out, "!({inner})"),
            Predicate::IsUnknown(inner) => write!(out, "({inner}) is unknown"),
        }
    }
}

impl Display for Items {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.start {
            Start::Document => out.write_str("$"),
            Start::Current => out.write_str("@"),
            Start::Variable(name) => write!(out, "${}", Json::from(name.as_str())),
            Start::Literal(json) => write!(out, "{json}"),
        }?;
        self.steps.iter().try_for_each(|step| match step {
            Step::Member(name) => write!(out, ".{}", Json::from(name.as_str())),
            Step::Members => out.write_str(".*"),
            Step::Element(at) => write!(out, "[{at}]"),
            Step::Elements => out.write_str("[*]"),
            Step::Filter(predicate) => write!(out, "?({predicate})"),
        })
    }
}
