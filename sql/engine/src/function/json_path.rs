//! Tests a `jsonb` against a `jsonpath`. In lax mode an accessor looks into an array, and what is missing is no error.

use super::{Body::*, Call, Definition};
use crate::{
    Comparison, Error, Result, SqlState, Value, deeper,
    execute::Context,
    value::{
        json::{self, Json},
        json_path::{Items, JsonPath, Predicate, Start, Step, Term},
    },
};

pub(super) static FUNCTIONS: &[Definition] = &[
    ("jsonb_path_match(jsonb, jsonpath, jsonb?, bool?) bool; @@(jsonb, jsonpath) bool", Strict(run)),
    ("jsonb_path_exists(jsonb, jsonpath, jsonb?, bool?) bool; @?(jsonb, jsonpath) bool", Strict(run)),
];

/// `None` is unknown.
type Truth = Option<bool>;

struct Evaluation<'a> {
    document: &'a Json,
    variables: Option<&'a Json>,
    is_strict: bool,
    context: &'a Context,
}

fn run(call: &Call) -> Result<Value> {
    let (document, path) = (call.json(0)?, JsonPath::parse(call.text(1)?)?);
    let variables = (call.args.len() > 2).then(|| call.json(2)).transpose()?;
    if variables.as_ref().is_some_and(|variables| !variables.is_object()) {
        return Err(Error::invalid_argument("\"vars\" argument is not an object"));
    }
    let is_silent = call.name().starts_with('@') || call.args.get(3).is_some_and(Value::is_true);
    let asks_existence = matches!(call.name(), "jsonb_path_exists" | "@?");
    let (variables, context) = (variables.as_deref(), call.context);
    let evaluation = Evaluation { document: &document, variables, is_strict: path.is_strict, context };
    let items = match &path.root {
        Term::Items(items) => items,
        Term::Predicate(predicate) => {
            let truth = evaluation.truth(predicate, &document)?;
            return Ok(if asks_existence { true.into() } else { truth.into() });
        }
    };
    let mut found = Vec::new();
    let is_whole = match evaluation.collect(items, &document, &mut found) {
        Err(error) if is_silent && is_structural(&error) => false,
        result => result.map(|()| true)?,
    };
    match found[..] {
        _ if asks_existence => Ok(is_whole.then_some(!found.is_empty()).into()),
        [Json::Bool(truth)] => Ok((*truth).into()),
        [Json::Null] => Ok(Value::Null),
        _ if is_silent => Ok(Value::Null),
        _ => Err(Error::new(SqlState::SINGLETON_SQL_JSON_ITEM_REQUIRED, "single boolean result is expected")),
    }
}

impl<'a> Evaluation<'a> {
    fn truth(&self, predicate: &'a Predicate, current: &'a Json) -> Result<Truth> {
        deeper(|| match predicate {
            Predicate::Compare(left, comparison, right) => {
                let Some(left) = self.operand(left, current)? else { return Ok(None) };
                let Some(right) = self.operand(right, current)? else { return Ok(None) };
                self.any_pair(&self.unwrapped(left), &self.unwrapped(right), &|one, other| {
                    compare(one, *comparison, other)
                })
            }
            Predicate::StartsWith(left, right) => {
                let Some(left) = self.operand(left, current)? else { return Ok(None) };
                let Some(right) = self.operand(right, current)? else { return Ok(None) };
                self.any_pair(&self.unwrapped(left), &right, &|text, start| {
                    Some(text.as_str()?.starts_with(start.as_str()?))
                })
            }
            Predicate::Exists(items) => Ok(self.operand(items, current)?.map(|found| !found.is_empty())),
            Predicate::And(both) | Predicate::Or(both) => {
                let decisive = Some(matches!(predicate, Predicate::Or(_)));
                let left = self.truth(&both[0], current)?;
                let right = if left == decisive { left } else { self.truth(&both[1], current)? };
                Ok(if right == decisive { right } else { left.and(right) })
            }
            Predicate::Not(inner) => Ok(self.truth(inner, current)?.map(|truth| !truth)),
            Predicate::IsUnknown(inner) => Ok(Some(self.truth(inner, current)?.is_none())),
        })
    }

    /// One pair that passes is enough in lax mode, and one that is unknown decides in strict mode.
    fn any_pair(&self, left: &[&Json], right: &[&Json], test: &dyn Fn(&Json, &Json) -> Truth) -> Result<Truth> {
        let mut result = Some(false);
        for (one, other) in left.iter().flat_map(|one| right.iter().map(move |other| (*one, *other))) {
            self.context.step()?;
            match test(one, other) {
                Some(false) => {}
                truth if truth.is_none() == self.is_strict => return Ok(truth),
                truth => result = truth,
            }
        }
        Ok(result)
    }

    /// `None` if the document lacks something that the strict mode demands.
    fn operand(&self, items: &'a Items, current: &'a Json) -> Result<Option<Vec<&'a Json>>> {
        let mut found = Vec::new();
        match self.collect(items, current, &mut found) {
            Err(error) if is_structural(&error) => Ok(None),
            result => result.map(|()| Some(found)),
        }
    }

    fn unwrapped(&self, found: Vec<&'a Json>) -> Vec<&'a Json> {
        found.into_iter().flat_map(|json| self.unwrap(json)).collect()
    }

    /// The elements of an array in lax mode, or else the value itself.
    fn unwrap(&self, json: &'a Json) -> &'a [Json] {
        json.as_array().filter(|_| !self.is_strict).map_or(std::slice::from_ref(json), Vec::as_slice)
    }

    fn collect(&self, items: &'a Items, current: &'a Json, found: &mut Vec<&'a Json>) -> Result<()> {
        let start = match &items.start {
            Start::Document => self.document,
            Start::Current => current,
            Start::Literal(json) => json,
            Start::Variable(name) => self.variables.and_then(|variables| variables.get(name)).ok_or_else(|| {
                Error::new(SqlState::UNDEFINED_OBJECT, format!("could not find jsonpath variable \"{name}\""))
            })?,
        };
        self.follow(start, &items.steps, found)
    }

    fn follow(&self, json: &'a Json, steps: &'a [Step], found: &mut Vec<&'a Json>) -> Result<()> {
        self.context.step()?;
        let Some((step, rest)) = steps.split_first() else {
            found.push(json);
            return Ok(());
        };
        let mut go_on = |next: &'a Json| deeper(|| self.follow(next, rest, found));
        let lacks = |code, what: &str| match self.is_strict {
            true => Err(Error::new(code, format!("the JSON value has no {what}, which the strict jsonpath demands"))),
            false => Ok(()),
        };
        let elements = json.as_array().map_or(std::slice::from_ref(json), Vec::as_slice);
        match step {
            Step::Element(_) | Step::Elements if self.is_strict && !json.is_array() => {
                lacks(SqlState::SQL_JSON_ARRAY_NOT_FOUND, "array")
            }
            Step::Element(at) => match elements.get(*at as usize) {
                Some(element) => go_on(element),
                None => lacks(SqlState::INVALID_SQL_JSON_SUBSCRIPT, "such element"),
            },
            Step::Elements => elements.iter().try_for_each(go_on),
            Step::Member(name) => self.unwrap(json).iter().try_for_each(|each| match each.get(name) {
                Some(member) => go_on(member),
                None => self.context.step().and_then(|()| lacks(SqlState::SQL_JSON_MEMBER_NOT_FOUND, "such member")),
            }),
            Step::Members => self.unwrap(json).iter().try_for_each(|each| match each.as_object() {
                Some(members) => members.values().try_for_each(&mut go_on),
                None => self.context.step().and_then(|()| lacks(SqlState::SQL_JSON_OBJECT_NOT_FOUND, "object")),
            }),
            Step::Filter(predicate) => {
                self.unwrap(json).iter().try_for_each(|each| match self.truth(predicate, each)? {
                    Some(true) => go_on(each),
                    _ => Ok(()),
                })
            }
        }
    }
}

/// Only scalars of one kind compare. A null differs from all else.
fn compare(one: &Json, comparison: Comparison, other: &Json) -> Truth {
    if json::kind(one) != json::kind(other) {
        return (one.is_null() || other.is_null()).then_some(comparison == Comparison::NotEqual);
    }
    let sign = (!one.is_array() && !one.is_object()).then(|| json::compare(one, other) as i64)?;
    Some(comparison.holds(&Value::Int(sign), &Value::Int(0)))
}

fn is_structural(error: &Error) -> bool {
    error.code.as_str().starts_with("2203")
}
