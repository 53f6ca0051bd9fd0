//! Serial and identity columns, as `@autoIncrement` and `@sequence`.

use super::column::drop_default;
use super::default::{Constant, constant};
use super::schema::{Schema, texts};
use crate::tables::SequenceKind;
use crate::tables::declaration::integer_max;
use crate::tables::names;
use sqlparser::ast::{Expr, GeneratedAs, SequenceOptions};
use vivarium_schema::Input;
use vivarium_schema::sdl::outline::Directive;
use vivarium_sql_engine::{Error, Result, SqlState};

/// The options of a sequence. `None` is the default of each.
#[derive(Clone, Debug, Default)]
pub(super) struct Numbering {
    name: Option<String>,
    kind: SequenceKind,
    start: Option<i64>,
    min: Option<i64>,
    max: Option<i64>,
    cache: Option<i64>,
}

impl Numbering {
    pub(super) fn starting(start: &Expr) -> Result<Numbering> {
        Ok(Numbering { start: Some(integer(start)?), ..Numbering::default() })
    }

    /// The same for a column of a serial type.
    pub(super) fn serial(self) -> Numbering {
        Numbering { kind: SequenceKind::Serial, ..self }
    }

    /// Reads the options of an identity.
    pub(super) fn identity(generated: Option<&GeneratedAs>, options: Option<&[SequenceOptions]>) -> Result<Numbering> {
        let kind = if generated == Some(&GeneratedAs::Always) { SequenceKind::Always } else { SequenceKind::ByDefault };
        let mut numbering = Numbering { kind, ..Numbering::default() };
        for option in options.unwrap_or_default() {
            match option {
                SequenceOptions::StartWith(start, _) => numbering.start = Some(integer(start)?),
                SequenceOptions::MinValue(min) => numbering.min = min.as_ref().map(integer).transpose()?,
                SequenceOptions::MaxValue(max) => numbering.max = max.as_ref().map(integer).transpose()?,
                SequenceOptions::Cache(cache) => numbering.cache = Some(integer(cache)?),
                SequenceOptions::IncrementBy(step, _) if integer(step)? != 1 => {
                    return Err(Error::unsupported("an INCREMENT other than 1"));
                }
                // The parser's flag is set for `NO CYCLE`.
                SequenceOptions::Cycle(false) => return Err(Error::unsupported("a sequence with CYCLE")),
                SequenceOptions::IncrementBy(..) | SequenceOptions::Cycle(true) => {}
            }
        }
        Ok(numbering)
    }
}

impl Schema {
    /// Makes a column `@autoIncrement`.
    pub(super) fn number(&mut self, table: &str, column: &str, numbering: Numbering) -> Result<()> {
        let (field, ty) = (self.own_field(table, column)?, self.column(table, column)?.sql.ty);
        let invalid = |message: &str| Err(Error::new(SqlState::INVALID_PARAMETER_VALUE, message));
        if !ty.is_integer() {
            return invalid("identity column type must be smallint, integer, or bigint");
        }
        if self.tables[table].foreign_key(column).is_some() {
            return Err(Error::unsupported("numbering a foreign key"));
        }
        let (min, max) = (numbering.min.unwrap_or(1), numbering.max.unwrap_or(integer_max(ty)));
        let start = numbering.start.unwrap_or(min);
        if min >= max || max > integer_max(ty) || min < -integer_max(ty) - 1 || !(min..=max).contains(&start) {
            return invalid("START must be from MINVALUE to MAXVALUE, and those within the type of the sequence");
        }
        drop_default(self.member(table, &field));
        let name = numbering.name.unwrap_or_else(|| self.sequence_name(table, column));
        self.require(table, column)?;
        let mut counted = Directive::new("autoIncrement");
        counted.set("start", (start != 1).then_some(Input::Int(start)));
        let mut sequence = Directive::new("sequence").with("name", Input::String(name));
        let kind =
            SequenceKind::ALL.into_iter().find(|(kind, _)| *kind == numbering.kind && *kind != SequenceKind::ByDefault);
        sequence.set("kind", kind.map(|(_, word)| Input::Enum(word.to_owned())));
        sequence.set("min", (min != start.min(1)).then_some(Input::Int(min)));
        sequence.set("max", (max != integer_max(ty)).then_some(Input::Int(max)));
        sequence.set("cache", numbering.cache.filter(|cache| *cache != 1).map(Input::Int));
        self.member(table, &field).directives.splice(..0, [counted, sequence]);
        Ok(())
    }

    /// The name that PostgreSQL gives the sequence of a column.
    fn sequence_name(&self, table: &str, column: &str) -> String {
        let members = || self.outline.definitions.iter().flat_map(|item| &item.members);
        let is_free = |name: &String| {
            !self.has_relation(name)
                && !members().any(|member| texts(member.argument("sequence", "name")) == [name.as_str()])
        };
        let suffixes = ["seq".to_owned()].into_iter().chain((1..).map(|number| format!("seq{number}")));
        suffixes.map(|suffix| names::constraint(table, [column], &suffix)).find(is_free).expect("there is no last name")
    }
}

fn integer(expr: &Expr) -> Result<i64> {
    let number = if let Some(Constant::Text(digits)) = constant(expr) { digits.parse().ok() } else { None };
    number.ok_or_else(|| Error::new(SqlState::INVALID_PARAMETER_VALUE, "the options of a sequence are of type bigint"))
}
