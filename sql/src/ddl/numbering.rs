//! The options of a sequence, between SQL and `@sequence`.

use super::default::{Constant, constant};
use super::schema::texts;
use crate::tables::SequenceKind;
use crate::tables::declaration::{integer_max, integer_type};
use sqlparser::ast::{DataType, Expr, GeneratedAs, SequenceOptions};
use vivarium_schema::Input;
use vivarium_schema::sdl::outline::{Directive, Item};
use vivarium_sql_engine::{Error, Result, SqlState, Type, identifier, sequence_name};

/// `None` is the default of each option.
#[derive(Clone, Debug, Default)]
pub(super) struct Numbering {
    /// Without its schema.
    pub(super) name: Option<String>,
    pub(super) kind: SequenceKind,
    /// By default its column's.
    pub(super) ty: Option<Type>,
    start: Option<i64>,
    min: Option<i64>,
    max: Option<i64>,
    cache: Option<i64>,
    cycles: bool,
}

impl Numbering {
    pub(super) fn starting(start: &Expr) -> Result<Numbering> {
        let start = integer(start)?;
        Ok(Numbering { start: Some(start), min: Some(start.min(1)), ..Numbering::default() })
    }

    /// Reads the options of an identity.
    pub(super) fn identity(generated: Option<&GeneratedAs>, options: Option<&[SequenceOptions]>) -> Result<Numbering> {
        let mut numbering = Numbering { kind: identity_kind(generated), ..Numbering::default() };
        options.unwrap_or_default().iter().try_for_each(|option| numbering.set(option))?;
        Ok(numbering)
    }

    /// Reads the directives of a field, or of `extend schema`. `None` if it has no sequence.
    pub(super) fn of(item: &Item) -> Option<Numbering> {
        item.directive("sequence").or(item.directive("autoIncrement"))?;
        let number = |directive, argument| match item.argument(directive, argument) {
            Some(Input::Int(number)) => Some(*number),
            _ => None,
        };
        let is_given = |(_, word): &(SequenceKind, &str)| matches!(item.argument("sequence", "kind"), Some(Input::Enum(given)) if given == word);
        let usual =
            if item.directive("autoIncrement").is_some() { SequenceKind::ByDefault } else { SequenceKind::Serial };
        let start = number("autoIncrement", "start").or(number("sequence", "start")).unwrap_or(1);
        Some(Numbering {
            name: texts(item.argument("sequence", "name")).pop(),
            kind: SequenceKind::ALL.into_iter().find(is_given).map_or(usual, |(kind, _)| kind),
            ty: number("sequence", "bytes").map(integer_type),
            start: Some(start),
            min: number("sequence", "min").or(Some(start.min(1))),
            max: number("sequence", "max"),
            cache: number("sequence", "cache"),
            cycles: item.argument("sequence", "cycle") == Some(&Input::Bool(true)),
        })
    }

    /// The same for a column whose default calls it.
    pub(super) fn serial(self) -> Numbering {
        Numbering { kind: SequenceKind::Serial, ..self }
    }

    pub(super) fn set(&mut self, option: &SequenceOptions) -> Result<()> {
        if let Some(path) = sequence_name(option) {
            self.name = path.last().map(identifier);
            return Ok(());
        }
        match option {
            SequenceOptions::StartWith(start, _) => self.start = Some(integer(start)?),
            SequenceOptions::MinValue(min) => self.min = min.as_ref().map(integer).transpose()?,
            SequenceOptions::MaxValue(max) => self.max = max.as_ref().map(integer).transpose()?,
            SequenceOptions::Cache(cache) => self.cache = Some(integer(cache)?),
            SequenceOptions::IncrementBy(step, _) if integer(step)? != 1 => {
                return Err(Error::unsupported("an INCREMENT other than 1"));
            }
            // The parser's flag is set for `NO CYCLE`.
            SequenceOptions::Cycle(stops) => self.cycles = !stops,
            SequenceOptions::DataType(data_type) => self.set_type(data_type)?,
            SequenceOptions::IncrementBy(..) | SequenceOptions::OwnedBy(_) => {}
        }
        Ok(())
    }

    pub(super) fn set_type(&mut self, data_type: &DataType) -> Result<()> {
        self.ty = Some(Type::from_ast(data_type)?.0).filter(|ty| ty.is_integer());
        self.ty.map(drop).ok_or_else(|| invalid("sequence type must be smallint, integer, or bigint"))
    }

    /// What decides the numbers after its last, if it cycles.
    pub(super) fn cycle(&self) -> Option<(Option<Type>, Option<i64>, Option<i64>)> {
        self.cycles.then_some((self.ty, self.min, self.max))
    }

    /// Its `@sequence`, with the start. `usual` is the type of its column.
    pub(super) fn directive(&self, usual: Type) -> Result<Directive> {
        let ty = self.ty.unwrap_or(usual);
        let (min, max) = (self.min.unwrap_or(1), self.max.unwrap_or(integer_max(ty)));
        let start = self.start.unwrap_or(min);
        if min >= max || max > integer_max(ty) || min < -integer_max(ty) - 1 || !(min..=max).contains(&start) {
            return Err(invalid("START must be from MINVALUE to MAXVALUE, and those within the type of the sequence"));
        }
        if self.cache.is_some_and(|cache| cache < 1) {
            return Err(invalid("CACHE must be greater than zero"));
        }
        let kind =
            SequenceKind::ALL.into_iter().find(|(kind, _)| *kind == self.kind && *kind != SequenceKind::ByDefault);
        let mut sequence = Directive::new("sequence");
        sequence.set("name", self.name.clone().map(Input::String));
        sequence.set("kind", kind.map(|(_, word)| Input::Enum(word.to_owned())));
        sequence.set("bytes", (ty != usual).then_some(Input::Int(ty.length().into())));
        sequence.set("start", (start != 1).then_some(Input::Int(start)));
        sequence.set("min", (min != start.min(1)).then_some(Input::Int(min)));
        sequence.set("max", (max != integer_max(ty)).then_some(Input::Int(max)));
        sequence.set("cycle", self.cycles.then_some(Input::Bool(true)));
        sequence.set("cache", self.cache.filter(|cache| *cache != 1).map(Input::Int));
        Ok(sequence)
    }
}

pub(super) fn identity_kind(generated: Option<&GeneratedAs>) -> SequenceKind {
    if generated == Some(&GeneratedAs::Always) { SequenceKind::Always } else { SequenceKind::ByDefault }
}

pub(super) fn integer(expr: &Expr) -> Result<i64> {
    let number = if let Some(Constant::Text(digits)) = constant(expr) { digits.parse().ok() } else { None };
    number.ok_or_else(|| invalid("the options of a sequence are of type bigint"))
}

pub(super) fn invalid(message: &str) -> Error {
    Error::new(SqlState::INVALID_PARAMETER_VALUE, message)
}
