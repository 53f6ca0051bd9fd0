//! Functions, and operators under their symbols. Each file has a table of signatures and bodies.
//! A signature reads `name(type, ...) result`; see [`overload`] for what it may hold.

pub(crate) mod aggregate;
mod array;
mod datetime;
mod format;
mod json;
mod json_path;
mod json_text;
mod lacking;
mod network;
mod number;
pub(crate) mod overload;
mod pattern;
mod pattern_choice;
mod pattern_syntax;
mod spatial;
mod spread;
mod string;

use std::sync::Arc;

pub(crate) use aggregate::{Accumulator, Fold};
pub(crate) use lacking::is_of_extension;
pub use lacking::is_postgresql_function;
pub(crate) use overload::resolve;
pub use overload::scalar_signature;
pub(crate) use pattern::{Patterns, like_literals};
pub use pattern_syntax::translate_pattern;
pub use spatial::{different_dimensions, is_distance};
pub use string::quote_identifier;

use crate::{
    Array, Column, Error, Interval, Numeric, Order, Result, Row, Rows, Session, TimeZone, Type, Value,
    execute::Context, value::json::Json,
};

/// Signatures, separated by `;`, and the body that they share.
type Definition = (&'static str, Body);

static TABLES: &[&[Definition]] = &[
    aggregate::FUNCTIONS,
    array::FUNCTIONS,
    datetime::FUNCTIONS,
    format::FUNCTIONS,
    json::FUNCTIONS,
    json_path::FUNCTIONS,
    json_text::FUNCTIONS,
    number::FUNCTIONS,
    pattern::FUNCTIONS,
    spatial::FUNCTIONS,
    string::FUNCTIONS,
    // Last, so that it loses a tie between overloads of untyped operands.
    network::FUNCTIONS,
];

/// How a function is evaluated.
#[derive(Clone, Copy, Debug)]
pub enum Body {
    /// Not called if an argument is null; the result is then null.
    Strict(fn(&Call) -> Result<Value>),
    /// Called even with null arguments.
    Lax(fn(&Call) -> Result<Value>),
    /// As `Lax`, but two calls with the same arguments may differ.
    Volatile(fn(&Call) -> Result<Value>),
    /// Not called if an argument is null; there are then no rows.
    Set(fn(&Call) -> Result<Rows>),
    /// Folds the rows of a group into one value.
    Aggregate(Fold),
    /// Reads the rows of a window.
    Window(WindowFunction),
    /// The data source computes its value.
    Host {
        /// Whether two calls with the same arguments may differ.
        volatile: bool,
    },
    /// The data source computes its rows.
    HostSet,
    /// [`DataSource::search`](crate::DataSource::search) with its three arguments. A null text has no rows.
    Search,
}

#[derive(Clone, Copy, Debug)]
pub enum WindowFunction {
    RowNumber,
    Rank,
    DenseRank,
    PercentRank,
    CumeDist,
    Ntile,
    /// `lag` with -1, `lead` with 1.
    Shift(i64),
    First,
    Last,
    Nth,
}

/// A function with the types resolved for one call.
#[derive(Debug)]
pub struct Callee {
    pub name: String,
    pub body: Body,
    pub types: Vec<Type>,
    pub result: Type,
    /// Its columns in `FROM`. A single unnamed column takes the relation's name.
    pub columns: Arc<[Column]>,
}

/// The arguments and context passed to a function body.
pub struct Call<'a> {
    args: &'a [Value],
    callee: &'a Callee,
    context: &'a Context,
}

impl Callee {
    pub(crate) fn call(&self, args: &[Value], context: &Context) -> Result<Value> {
        let value = match self.body {
            Body::Strict(_) if args.iter().any(Value::is_null) => Value::Null,
            Body::Strict(body) | Body::Lax(body) | Body::Volatile(body) => body(&Call { args, callee: self, context })?,
            Body::Host { .. } => context.source.call(&self.name, args)?,
            _ => return Err(Error::unsupported(format_args!("{} in this place", self.name))),
        };
        let bytes = value.size();
        // Building a large value takes long enough that the statement may have been cancelled meanwhile.
        if bytes > 1 << 16 {
            context.make_room(bytes).and_then(|()| context.source.check())?;
        }
        Ok(value)
    }

    pub fn rows(&self, args: &[Value], context: &Context) -> Result<Rows> {
        Ok(match self.body {
            Body::Set(_) | Body::Search if args.iter().any(Value::is_null) => column(Vec::new()),
            Body::Set(body) => body(&Call { args, callee: self, context })?,
            Body::HostSet => Box::new(context.source.call_rows(&self.name, args)?.into_iter().map(Ok)),
            Body::Search => context.source.search(args[0].as_text()?, args[1].as_text()?, args[2].as_text()?)?,
            _ => column(vec![self.call(args, context)?]),
        })
    }

    pub(crate) fn is_volatile(&self) -> bool {
        matches!(self.body, Body::Volatile(_) | Body::Host { volatile: true })
    }

    pub(crate) fn returns_rows(&self) -> bool {
        matches!(self.body, Body::Set(_) | Body::HostSet | Body::Search)
    }

    /// Whether its rows come in this order.
    pub(crate) fn has_order(&self, order: &[Order]) -> bool {
        let is_score = |column: usize| matches!(self.body, Body::Search) && column + 1 == self.columns.len();
        matches!(order, [Order { column, descending: true, .. }] if is_score(*column))
    }
}

impl PartialEq for Callee {
    fn eq(&self, other: &Self) -> bool {
        self.name == other.name && self.types == other.types
    }
}

impl<'a> Call<'a> {
    fn name(&self) -> &str {
        &self.callee.name
    }

    fn session(&self) -> &dyn Session {
        &*self.context.source
    }

    fn int(&self, at: usize) -> Result<i64> {
        self.args[at].as_int()
    }

    fn int_or(&self, at: usize, default: i64) -> Result<i64> {
        self.args.get(at).map_or(Ok(default), Value::as_int)
    }

    fn float(&self, at: usize) -> Result<f64> {
        float(&self.args[at])
    }

    fn numeric(&self, at: usize) -> Result<Numeric> {
        numeric(&self.args[at])
    }

    fn text(&self, at: usize) -> Result<&'a str> {
        self.args[at].as_text()
    }

    fn text_or(&self, at: usize, default: &'a str) -> Result<&'a str> {
        self.args.get(at).map_or(Ok(default), Value::as_text)
    }

    /// Returns the text form of an argument of any type.
    fn shown(&self, at: usize) -> Result<String> {
        self.args[at].to_text(self.callee.types[at], self.session())
    }

    fn bytes(&self, at: usize) -> Result<&'a [u8]> {
        if let Value::Bytes(bytes) = &self.args[at] { Ok(bytes) } else { self.text(at).map(str::as_bytes) }
    }

    fn array(&self, at: usize) -> Result<&'a Array> {
        self.args[at].as_array()
    }

    /// Returns the numeric representation of a date, a time or a timestamp.
    fn count(&self, at: usize) -> Result<i64> {
        match self.args[at] {
            Value::Date(days) => Ok(days.into()),
            Value::Time(micros) | Value::Timestamp(micros) => Ok(micros),
            _ => Err(Error::mistyped("timestamp")),
        }
    }

    fn interval(&self, at: usize) -> Result<Interval> {
        if let Value::Interval(interval) = self.args[at] { Ok(interval) } else { Err(Error::mistyped("interval")) }
    }

    /// Returns the time zone in which an argument is interpreted: the session's for a `timestamptz`.
    fn zone(&self, at: usize) -> TimeZone {
        if self.callee.types[at] == Type::TimestampTz { self.session().time_zone() } else { TimeZone::UTC }
    }

    fn json(&self, at: usize) -> Result<Arc<Json>> {
        match &self.args[at] {
            Value::Jsonb(json) => Ok(json.clone()),
            other => crate::value::json::from_value(other, self.callee.types[at], self.session()).map(Arc::new),
        }
    }
}

fn float(value: &Value) -> Result<f64> {
    match value {
        Value::Float(float) => Ok(*float),
        other => numeric(other).map(|number| number.to_f64()),
    }
}

fn numeric(value: &Value) -> Result<Numeric> {
    if let Value::Numeric(number) = value { Ok(number.clone()) } else { value.as_int().map(Numeric::from) }
}

/// Returns rows of one column.
fn column(values: Vec<Value>) -> Rows {
    Box::new(values.into_iter().map(|value| Ok(Row::from([value]))))
}
