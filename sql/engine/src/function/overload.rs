//! Chooses among the overloads of a name, by PostgreSQL's rules.
//!
//! Besides names of `pg_type`, a signature may hold `T`, for each of the types after `for`; `any`; `shown`, anything
//! but an array, cast to text; and `E` and `_E`, one common type and its arrays. `?` marks an optional argument and
//! `*` a repeated one. The result may be several columns, `name:type`.

use std::{
    collections::BTreeMap,
    sync::{Arc, LazyLock},
};

use super::{Body, Callee, TABLES, is_postgresql_function, lacking};
use crate::{
    Column, DataSource, Error, Result, Returns, Signature, SqlState, Type,
    bind::common_type,
    value::cast::{Coercion, coercion},
};

/// What a signature says about one parameter or result.
#[derive(Clone, Copy, PartialEq)]
pub enum Pattern {
    /// This type.
    Is(Type),
    /// `any`.
    Any,
    /// `shown`.
    Shown,
    /// `E`.
    Element,
    /// `_E`.
    Array,
}

#[derive(Clone)]
pub struct Overload {
    pub parameters: Vec<Pattern>,
    required: usize,
    repeats: bool,
    results: Vec<(String, Pattern)>,
    pub body: Body,
}

/// The built-in functions and operators, by name.
pub static OVERLOADS: LazyLock<BTreeMap<&'static str, Vec<Overload>>> = LazyLock::new(|| {
    let mut overloads = BTreeMap::<_, Vec<_>>::new();
    for (signatures, body) in TABLES.iter().copied().flatten() {
        let (signatures, types) = signatures.split_once(" for ").unwrap_or((signatures, "void"));
        for (ty, signature) in
            types.split(' ').flat_map(|ty| signatures.split(';').map(move |signature| (ty, signature)))
        {
            let (names, rest) = signature.split_once('(').expect("a signature has parameters");
            names
                .split_whitespace()
                .for_each(|name| overloads.entry(name).or_default().push(Overload::parse(rest, ty, *body)));
        }
    }
    overloads
});

/// Returns the overload that matches these argument types.
pub(crate) fn resolve(name: &str, types: &[Type], source: &dyn DataSource) -> Result<Arc<Callee>> {
    let is_operator = is_operator(name);
    let hosted: Vec<Overload> =
        if is_operator { Vec::new() } else { source.functions(name).into_iter().map(Overload::from).collect() };
    let candidates = hosted.iter().chain(OVERLOADS.get(name).into_iter().flatten());
    let best = best_overload(candidates, name, types);
    let untyped = is_operator && types.iter().all(|ty| *ty == Type::Unknown);
    let names: Vec<String> = types.iter().map(Type::to_string).collect();
    let call = match &names[..] {
        [left, right] if is_operator => format!("operator {left} {name} {right}"),
        _ => format!("{} {name}({})", if is_operator { "operator" } else { "function" }, names.join(", ")),
    };
    let is_unknown = hosted.is_empty() && !OVERLOADS.contains_key(name);
    match best {
        Some((_, callee)) if untyped && !callee.types[0].is_string() => {
            Err(Error::new(SqlState::AMBIGUOUS_FUNCTION, format!("{call} is not unique"))
                .with_hint("Cast one of the operands."))
        }
        Some((_, callee)) => Ok(Arc::new(callee)),
        None if is_postgresql_function(name) && (name.ends_with("to_tsquery") || name.ends_with("to_tsvector")) => {
            Err(Error::unsupported(&call).with_hint(crate::hint::TEXT_SEARCH))
        }
        None if name == "search" => Err(Error::new(SqlState::UNDEFINED_FUNCTION, format!("{call} does not exist"))
            .with_hint("It stands in FROM: SELECT * FROM search('posts', $1).")),
        None if is_unknown && is_postgresql_function(name) || lacking::has_overload(name, types) => {
            Err(Error::unsupported(&call).with_hint("See the SQL reference for the functions that Vivarium has."))
        }
        None if name == "last_insert_id" => {
            Err(Error::new(SqlState::UNDEFINED_FUNCTION, format!("{call} does not exist"))
                .with_hint("Use INSERT ... RETURNING."))
        }
        None => Err(Error::new(SqlState::UNDEFINED_FUNCTION, format!("{call} does not exist"))
            .with_hint("Cast the arguments, or see the SQL reference for the functions that Vivarium has.")),
    }
}

/// Returns the types of the parameters and of the result of the built-in scalar function that matches these argument
/// types. A parameter that takes any type has that of its argument.
pub fn scalar_signature(name: &str, types: &[Type]) -> Option<(Vec<Type>, Type)> {
    let (overload, callee) = best_overload(OVERLOADS.get(name)?.iter(), name, types)?;
    if !matches!(callee.body, Body::Strict(_) | Body::Lax(_) | Body::Volatile(_)) {
        return None;
    }

    let pairs = overload.pairs(types).zip(&callee.types);
    let parameters = pairs.map(|((pattern, given), ty)| if pattern == Pattern::Any { given } else { *ty });
    Some((parameters.collect(), callee.result))
}

fn best_overload<'o>(
    candidates: impl Iterator<Item = &'o Overload>,
    name: &str,
    types: &[Type],
) -> Option<(&'o Overload, Callee)> {
    let fitting = candidates.filter_map(|overload| Some((overload, overload.instantiate(name, types)?)));
    // On a tie, the first wins.
    fitting.min_by_key(|(overload, _)| std::cmp::Reverse(overload.score(types, is_operator(name))))
}

fn is_operator(name: &str) -> bool {
    !name.starts_with(|c: char| c.is_alphabetic() || c == '_')
}

impl Overload {
    /// Reads what follows the opening parenthesis.
    fn parse(text: &str, each: &str, body: Body) -> Self {
        let pattern = |word: &str| match word.trim_end_matches(['?', '*']) {
            "any" => Pattern::Any,
            "shown" => Pattern::Shown,
            "E" => Pattern::Element,
            "_E" => Pattern::Array,
            name => Pattern::Is(Type::from_name(&name.replace('T', each)).expect("signatures name types")),
        };
        let (parameters, results) = text.split_once(") ").expect("a signature has a result");
        let parameters: Vec<&str> = parameters.split(", ").filter(|word| !word.is_empty()).collect();
        let results = results.split(' ').map(|result| result.split_once(':').unwrap_or(("", result)));
        Self {
            required: parameters.iter().filter(|word| !word.ends_with(['?', '*'])).count(),
            repeats: parameters.last().is_some_and(|word| word.ends_with('*')),
            parameters: parameters.into_iter().map(pattern).collect(),
            results: results.map(|(name, ty)| (name.to_owned(), pattern(ty))).collect(),
            body,
        }
    }

    fn pairs<'a>(&'a self, types: &'a [Type]) -> impl Iterator<Item = (Pattern, Type)> + 'a {
        types.iter().enumerate().map(|(at, ty)| (self.parameters[at.min(self.parameters.len() - 1)], *ty))
    }

    pub fn instantiate(&self, name: &str, types: &[Type]) -> Option<Callee> {
        if types.len() < self.required || (types.len() > self.parameters.len() && !self.repeats) {
            return None;
        }
        let elements =
            self.pairs(types).filter(|pair| pair.1 != Type::Unknown).filter_map(|(pattern, ty)| match pattern {
                Pattern::Element => Some(Some(ty)),
                Pattern::Array => Some(ty.element()),
                _ => None,
            });
        let element = common_type(&elements.collect::<Option<Vec<Type>>>()?)?;
        let concrete = |(pattern, given): (Pattern, Type)| match pattern {
            Pattern::Is(ty) => (coercion(given, ty) == Some(Coercion::Implicit)).then_some(ty),
            Pattern::Any => Some(if given == Type::Unknown { Type::Text } else { given }),
            Pattern::Shown => given.element().is_none().then_some(Type::Text),
            Pattern::Element => Some(element),
            Pattern::Array => element.array(),
        };
        let types: Vec<Type> = self.pairs(types).map(concrete).collect::<Option<_>>()?;
        let columns =
            self.results.iter().map(|(name, pattern)| Some(Column::new(name, concrete((*pattern, Type::Unknown))?)));
        let columns: Arc<[Column]> = columns.collect::<Option<_>>()?;
        let result = match &columns[..] {
            [only] => only.ty,
            [x, _] if x.name == "x" => Type::Numbered(types.first()?.static_element()?),
            _ => Type::Record,
        };
        Some(Callee { name: name.to_owned(), body: self.body, types, result, columns })
    }

    /// Prefers exact matches, then the preferred type of each category, and text for an untyped argument.
    fn score(&self, types: &[Type], is_operator: bool) -> [usize; 5] {
        let is_preferred = |ty| matches!(ty, Type::Float8 | Type::Text | Type::TimestampTz | Type::Interval);
        let count = |test: &dyn Fn(Type, Type) -> bool| {
            self.pairs(types).filter(|(pattern, given)| matches!(pattern, Pattern::Is(ty) if test(*ty, *given))).count()
        };
        // An operator's untyped operand is first assumed to have the other operand's type.
        let alike = is_operator
            && types.iter().any(|given| self.parameters == [Pattern::Is(*given); 2])
            && types.contains(&Type::Unknown);
        [
            usize::from(alike),
            count(&|ty, given| ty == given),
            count(&|ty, given| ty == given || (is_preferred(ty) && ty.category() == given.category())),
            count(&|ty, given| given == Type::Unknown && ty.is_string()),
            count(&|ty, given| given == Type::Unknown && is_preferred(ty)),
        ]
    }
}

impl From<Signature> for Overload {
    fn from(signature: Signature) -> Self {
        let (columns, body) = match signature.returns {
            Returns::Value(ty) => (vec![Column::new("", ty)], Body::Host { volatile: signature.volatile }),
            Returns::Rows(columns) => (columns, Body::HostSet),
        };
        Self {
            required: signature.arguments.len(),
            repeats: false,
            parameters: signature.arguments.into_iter().map(Pattern::Is).collect(),
            results: columns.into_iter().map(|column| (column.name, Pattern::Is(column.ty))).collect(),
            body,
        }
    }
}
