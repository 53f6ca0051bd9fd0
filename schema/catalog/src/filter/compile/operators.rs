//! Compiles the operators on ids, scalars, lists and JSON, and coerces their operands.

use super::{Compiled, Compiler, EmptyConditions, FilterOrigin, Part, all, kind, without};
use crate::access::USER_ID;
use crate::catalog::{Catalog, Field, FieldKind, Scalar};
use crate::filter::comparison::{Operator, Test, TextOperator, folded, folded_text, sorted};
use crate::filter::json::JsonTest;
use crate::filter::predicate::{ListTest, Predicate};
use crate::filter::rule::{ANY_CLAIM, ANY_TEXT};
use crate::search::TextMatch;
use crate::{ApiError, ErrorKind, GlobalId, Input, PathItem, scalar};
use vivarium_pattern::{Error, Options, Pattern};
use vivarium_storage::meter;
use vivarium_storage::{CollectionId, FieldId, Value};

/// Maximum bytes of a compiled regex: linear in its text unless repetitions are nested.
const REGEX_BYTES_MAX: usize = 1 << 20;

/// Maximum nesting in a regex: the default of the `regex` crate.
const REGEX_DEPTH_MAX: u32 = 250;

/// Maximum characters in a regex.
const REGEX_LENGTH_MAX: usize = 1000;

/// Maximum regexes per filter, which bounds their total size to a few megabytes.
const REGEXES_MAX: usize = 16;

/// Maximum operands per list.
const OPERANDS_MAX: usize = 10_000;

impl Compiler<'_> {
    pub(super) fn id(&mut self, collection: CollectionId, input: &Input) -> Part {
        // An id of another collection matches no record.
        let own = |text: &str| GlobalId::parse(text).filter(|id| id.collection == collection).map(|id| id.document);
        let parts = self.each_field(input, |compiler, name, value| {
            let among = matches!(name, "eq" | "in");
            let values = match name {
                "eq" | "ne" => std::slice::from_ref(value),
                "in" | "notIn" => {
                    compiler.refuse_match_all(name, value)?;
                    compiler.operands(value)?
                }
                "isNull" => {
                    let wanted = compiler.boolean(value)?;
                    return Ok(Some(if wanted { Predicate::Any(Vec::new()) } else { Predicate::All(Vec::new()) }));
                }
                _ => return Err(compiler.unknown_operator(name)),
            };
            let mut ids = Vec::with_capacity(values.len());
            for value in values {
                let text = match value {
                    Input::String(text) => own(text),
                    Input::Int(_) => None,
                    other => return Err(compiler.failure(format!("Expected an ID, found {}.", kind(other)))),
                };
                if text.is_none() && compiler.source != FilterOrigin::Client && !compiler.is_any_claim(value) {
                    let name = &compiler.target(collection).name;
                    return Err(compiler
                        .failure(format!("The id of {name} is compared with a value that is not an id of {name}.")));
                }
                if text.is_none() && compiler.source == FilterOrigin::Client {
                    compiler.refuse_table_key(collection, value)?;
                }
                ids.extend(text);
            }
            ids.sort_unstable();
            ids.dedup();
            Ok(Some(Predicate::Id { ids, among }))
        })?;
        Ok(all(parts))
    }

    /// In SQL, `id` is the table's key. Treated as a record id, its value would match nothing, and under `ne`
    /// everything.
    fn refuse_table_key(&self, collection: CollectionId, value: &Input) -> Compiled<()> {
        let collection = self.target(collection);
        let is_id = matches!(value, Input::String(text) if text == USER_ID || GlobalId::parse(text).is_some());
        let key = collection.table_key().unwrap_or_default().iter().filter_map(|field| collection.field(*field));
        let names: Vec<&str> = key.map(|field| field.name.as_str()).collect();
        if is_id || names.is_empty() {
            return Ok(());
        }
        let (found, names) = (crate::scalar::found(value), names.join(" and "));
        Err(self.failure(format!(
            "{found} is not an id of {}. To filter by the table's key, use {names}.",
            collection.name
        )))
    }

    /// The operators of a scalar's or an enum's filter; `None` where it has none.
    pub(super) fn test(&mut self, operand: &Operand<'_>, input: &Input) -> Compiled<Option<Test>> {
        let fold = match input.field("ignoreCase") {
            None => false,
            // An option is no condition, so it may be null.
            Some(Input::Null) if self.empty == EmptyConditions::Optional => {
                return self.test(operand, &without(input, "ignoreCase"));
            }
            Some(Input::Bool(fold)) => *fold,
            Some(_) => {
                return self
                    .within_name("ignoreCase", |compiler| Err(compiler.failure("ignoreCase is true or false.")));
            }
        };
        let mut operators = self.each_field(input, |compiler, name, value| match name {
            "ignoreCase" => Ok(None),
            "length" if operand.has_length() => {
                let test = compiler.test(&Operand::Scalar(Scalar::Int), value)?;
                Ok(test.map(|test| Operator::Text(TextOperator::Length(test))))
            }
            _ => compiler.operator(operand, name, value, fold).map(Some),
        })?;
        operators.retain(Option::is_some);
        if operators.is_empty() {
            return self.without_operator();
        }
        Ok(Some(Test { operators: operators.into_iter().flatten().collect(), folded: fold }))
    }

    /// The filter of a field with `@search`: `matches`, beside the operators of its type.
    pub(super) fn searchable(&mut self, field: &Field, input: &Input) -> Part {
        let (Input::Object(members), Some(_)) = (input, input.field("matches")) else {
            return self.field(None, field, input);
        };
        let (own, others): (Vec<_>, Vec<_>) = members.iter().cloned().partition(|(name, _)| name == "matches");
        let mut parts = Vec::new();
        // The other operators come first, because they are cheaper.
        if others.iter().any(|(name, _)| name != "ignoreCase") {
            parts.push(self.field(None, field, &Input::Object(others))?);
        }
        parts.extend(self.each_field(&Input::Object(own), |compiler, _, value| {
            let Input::String(text) = value.source() else {
                return Err(compiler.failure(format!("Expected a String, found {}.", kind(value))));
            };
            meter::keep(TextMatch::bytes_for(text));
            let search = field.search.expect("the field has @search");
            let test = TextMatch::new(text, search.analyzer, search.language).map_err(|message| compiler.failure(message))?;
            let is_guarded = compiler.source == FilterOrigin::Rule || compiler.is_supplied_to_write();
            if test.forms.is_empty() && compiler.negated && is_guarded {
                let message = "The text of \"matches\" has no word, so its negation matches every record: give it a word, \
                               or leave the condition out.";
                return Err(compiler.failure(message.to_owned()));
            }
            Ok(Some(Predicate::Words { field: field.id, test: test.into() }))
        })?);
        Ok(all(parts))
    }

    pub(super) fn list(&mut self, field: &Field, input: &Input) -> Part {
        let operand = Operand::Field(field);
        let id = field.id;
        let parts = self.each_field(input, |compiler, name, value| {
            if matches!(name, "hasAny" | "hasAll") {
                compiler.refuse_match_all(name, value)?;
            }
            let test = match name {
                "has" => ListTest::HasAll(vec![compiler.operand(&operand, value)?]),
                "hasAny" => ListTest::HasAny(sorted(compiler.values(&operand, value)?)),
                "hasAll" => ListTest::HasAll(compiler.values(&operand, value)?),
                "containedIn" => ListTest::ContainedIn(sorted(compiler.values(&operand, value)?)),
                "some" if field.kind != FieldKind::Scalar(Scalar::Json) => {
                    let test = compiler.test_of_part(&operand, value)?;
                    return Ok(test.map(|test| Predicate::List { field: id, test: ListTest::Some(test) }));
                }
                "isEmpty" => ListTest::IsEmpty(compiler.boolean(value)?),
                "length" => return compiler.length(id, value),
                "isNull" => ListTest::IsNull(compiler.boolean(value)?),
                _ => return Err(compiler.unknown_operator(name)),
            };
            Ok(Some(Predicate::List { field: id, test }))
        })?;
        Ok(all(parts))
    }

    /// As [`Compiler::test`], for an element of a list or a string in JSON.
    fn test_of_part(&mut self, operand: &Operand<'_>, input: &Input) -> Compiled<Option<Test>> {
        if input.field("matches").is_some_and(|words| *words != Input::Null) {
            let message = "matches searches a whole field with @search: use contains or regex for a part of one.";
            return self.within_name("matches", |compiler| Err(compiler.failure(message)));
        }
        self.test(operand, input)
    }

    pub(super) fn length(&mut self, field: FieldId, input: &Input) -> Part {
        let test = self.test(&Operand::Scalar(Scalar::Int), input)?;
        Ok(test.map(|test| Predicate::List { field, test: ListTest::Length(test) }))
    }

    pub(super) fn json(&mut self, field: &Field, input: &Input) -> Part {
        let path = match input.field("path") {
            // Without its path, the condition would apply to the whole value.
            None | Some(Input::Null) if self.has_optional_member("path") => return Ok(None),
            // A null is dropped or rejected with the operators.
            None | Some(Input::Null) => Vec::new(),
            Some(path) => self.within_name("path", |compiler| compiler.names(path))?,
        };
        let operand = Operand::Scalar(Scalar::Json);
        let id = field.id;
        let mut parts = self.each_field(input, |compiler, name, value| {
            let compare = |operator| JsonTest::Compare(Test::of(operator));
            let test = match name {
                "path" => return Ok(None),
                "eq" => JsonTest::Equal(compiler.operand(&operand, value)?),
                "ne" => JsonTest::NotEqual(compiler.operand(&operand, value)?),
                "contains" => {
                    if !matches!(value.source(), Input::String(_)) {
                        compiler.refuse_match_all(name, value)?;
                    }
                    JsonTest::Contains(compiler.operand(&operand, value)?)
                }
                "text" => {
                    return Ok(compiler.test_of_part(&Operand::Scalar(Scalar::String), value)?.map(JsonTest::Text));
                }
                "hasKey" => match value {
                    Input::String(key) => JsonTest::HasKey(key.clone()),
                    other => return Err(compiler.failure(format!("Expected a String, found {}.", kind(other)))),
                },
                "lt" => compare(Operator::Less(compiler.operand(&operand, value)?)),
                "lte" => compare(Operator::LessOrEqual(compiler.operand(&operand, value)?)),
                "gt" => compare(Operator::Greater(compiler.operand(&operand, value)?)),
                "gte" => compare(Operator::GreaterOrEqual(compiler.operand(&operand, value)?)),
                "isNull" => JsonTest::IsNull(compiler.boolean(value)?),
                _ => return Err(compiler.unknown_operator(name)),
            };
            Ok(Some(test))
        })?;
        parts.retain(Option::is_some);
        if parts.is_empty() {
            return self.without_operator();
        }
        let part = |test: JsonTest| Some(Predicate::Json { field: id, path: path.clone(), test });
        Ok(all(parts.into_iter().flatten().map(part).collect()))
    }

    fn operator(&mut self, operand: &Operand<'_>, name: &str, value: &Input, fold: bool) -> Compiled<Operator> {
        let one = |compiler: &Self| Ok::<_, ApiError>(folded(compiler.operand(operand, value)?, fold));
        Ok(match name {
            "eq" => Operator::Equal(one(self)?),
            "ne" => Operator::NotEqual(one(self)?),
            "lt" => Operator::Less(one(self)?),
            "lte" => Operator::LessOrEqual(one(self)?),
            "gt" => Operator::Greater(one(self)?),
            "gte" => Operator::GreaterOrEqual(one(self)?),
            "in" | "notIn" => {
                self.refuse_match_all(name, value)?;
                let values = self.values(operand, value)?;
                let values = sorted(values.into_iter().map(|value| folded(value, fold)).collect());
                if name == "in" { Operator::In(values) } else { Operator::NotIn(values) }
            }
            "isNull" => Operator::IsNull(self.boolean(value)?),
            "contains" | "startsWith" | "endsWith" | "regex" => Operator::Text(self.text(name, value, fold)?),
            _ => return Err(self.unknown_operator(name)),
        })
    }

    fn text(&mut self, name: &str, value: &Input, fold: bool) -> Compiled<TextOperator> {
        let Input::String(text) = value.source() else {
            return Err(self.failure(format!("Expected a String, found {}.", kind(value))));
        };
        self.refuse_match_all(name, value)?;
        let part = folded_text(text, fold).into_owned();
        Ok(match name {
            "contains" => TextOperator::Contains(part),
            "startsWith" => TextOperator::StartsWith(part),
            "endsWith" => TextOperator::EndsWith(part),
            _ => {
                if text.chars().count() > REGEX_LENGTH_MAX {
                    return Err(self.failure(format!("The regex is longer than {REGEX_LENGTH_MAX} characters.")));
                }
                if self.source == FilterOrigin::RuleTemplate && [ANY_CLAIM, ANY_TEXT].contains(&text.as_str()) {
                    return Err(
                        self.failure("A $user or $jwt value cannot be a regex: use eq, startsWith or contains.")
                    );
                }
                self.regexes += 1;
                if self.regexes > REGEXES_MAX {
                    return Err(self.failure(format!("The filter has more than {REGEXES_MAX} regexes.")));
                }
                if let Some(test) = length_test(text).filter(|_| !fold) {
                    return Ok(TextOperator::Length(test));
                }
                let options = Options {
                    ignore_case: fold,
                    bytes_max: REGEX_BYTES_MAX,
                    cache_bytes_max: REGEX_BYTES_MAX,
                    depth_max: REGEX_DEPTH_MAX,
                };
                let pattern = Pattern::new(text, options).map_err(|error| match error {
                    Error::Invalid(reason) => self.failure(format!("The regex cannot be compiled: {reason}")),
                    Error::TooLarge => self.failure(
                        "The regex is too large, because a count such as {0,5000} repeats what precedes it. Write * \
                         or + in its place, and limit the length with the operator length.",
                    ),
                })?;
                meter::keep(pattern.bytes());
                TextOperator::Matches(pattern)
            }
        })
    }

    /// Whether the current operand came from a variable, in the filter of a write.
    fn is_supplied_to_write(&self) -> bool {
        meter::charge(self.supplied.len() * self.path.len());
        self.empty == EmptyConditions::Refused && self.supplied.iter().any(|place| self.path.starts_with(place))
    }

    /// In the filter of a write, refuses an empty operand from a variable that would match everything: an empty text
    /// box does not mean all records. A literal is taken as intended.
    fn refuse_match_all(&self, name: &str, operand: &Input) -> Compiled<()> {
        let (is_empty, shown) = match operand.source() {
            Input::String(text) => (text.is_empty(), "\"\""),
            Input::List(list) => (list.is_empty(), "[]"),
            Input::Object(fields) => (fields.is_empty(), "{}"),
            _ => (false, ""),
        };
        let is_all = matches!(name, "in" | "hasAny") == self.negated;
        if !is_empty || !is_all || !self.is_supplied_to_write() {
            return Ok(());
        }
        let message = format!(
            "A variable gives \"{name}\" the value {shown}, which matches every record: give it a value, or leave the \
             condition out. To mean all, write {name}: {shown} in the document itself."
        );
        Err(self.failure(message).of_kind(ErrorKind::MatchesEverything))
    }

    fn operand(&self, operand: &Operand<'_>, input: &Input) -> Compiled<Value> {
        if self.is_any_claim(input) {
            return Ok(Value::Null);
        }
        operand.coerce(self.catalog, input).map_err(|message| self.failure(message))
    }

    pub(super) fn is_any_claim(&self, input: &Input) -> bool {
        self.source == FilterOrigin::RuleTemplate && matches!(input, Input::String(text) if text == ANY_CLAIM)
    }

    fn values(&mut self, operand: &Operand<'_>, input: &Input) -> Compiled<Vec<Value>> {
        let list = self.operands(input)?;
        let mut values = Vec::with_capacity(list.len());
        for (at, element) in list.iter().enumerate() {
            let one = |compiler: &mut Self| match element {
                Input::Null => Err(compiler.failure("An operand cannot be null.")),
                element => compiler.operand(operand, element),
            };
            values.push(self.within(PathItem::Index(at), one)?);
        }
        Ok(values)
    }

    fn operands<'i>(&self, input: &'i Input) -> Compiled<&'i [Input]> {
        match input {
            Input::List(list) if list.len() > OPERANDS_MAX => {
                Err(self.failure(format!("The list has more than {OPERANDS_MAX} values.")))
            }
            Input::List(list) => Ok(list),
            one => Ok(std::slice::from_ref(one)),
        }
    }

    fn names(&self, input: &Input) -> Compiled<Vec<String>> {
        let name = |step: &Input| match step {
            Input::String(name) => Ok(name.clone()),
            other => Err(self.failure(format!("Expected a String, found {}.", kind(other)))),
        };
        self.operands(input)?.iter().map(name).collect()
    }
}

/// The test of a regex that only limits the length, as the check of a `varchar` does. The writer compiles checks for
/// each call, and this one grows with its bound.
fn length_test(regex: &str) -> Option<Test> {
    /// Releases without this shortcut compile the regex, and must not find it too large.
    const BOUND_MAX: i64 = 1_000;
    let bound = |digits: &str| {
        digits.parse::<i64>().ok().filter(|bound| *bound <= BOUND_MAX && !digits.starts_with(['+', '-']))
    };
    let (least, most) = regex.strip_prefix("(?s)^.{")?.strip_suffix("}$")?.split_once(',')?;
    let (least, most) = (bound(least)?, if most.is_empty() { i64::MAX } else { bound(most)? });
    let operators = vec![Operator::GreaterOrEqual(Value::Int(least)), Operator::LessOrEqual(Value::Int(most))];
    (least <= most).then_some(Test { operators, folded: false })
}

/// The type of an operand.
pub(super) enum Operand<'a> {
    Field(&'a Field),
    Scalar(Scalar),
}

impl Operand<'_> {
    fn has_length(&self) -> bool {
        match self {
            Operand::Field(Field { kind: FieldKind::Scalar(scalar), .. }) | Operand::Scalar(scalar) => {
                matches!(scalar.filtered_as(), Scalar::String | Scalar::Bytes)
            }
            Operand::Field(_) => false,
        }
    }

    fn coerce(&self, catalog: &Catalog, input: &Input) -> Result<Value, String> {
        let kind = match self {
            Operand::Field(field) => field.kind,
            Operand::Scalar(scalar) => FieldKind::Scalar(*scalar),
        };
        match kind {
            // An operand may have more digits than the field stores, and need not have its restricted form.
            FieldKind::Scalar(scalar) => scalar::coerce(scalar.filtered_as(), None, input),
            FieldKind::Enum(type_id) => {
                let enum_type = catalog.enum_type(type_id).expect("a catalog resolves its own types");
                let (Input::Enum(name) | Input::String(name)) = input else {
                    return Err(format!("Expected a value of {}, found {}.", enum_type.name, self::kind(input)));
                };
                let found = enum_type.values.iter().find(|value| value.name == *name);
                found
                    .map(|value| Value::Int(value.number))
                    .ok_or_else(|| format!("{} has no value {name}.", enum_type.name))
            }
            _ => unreachable!("operands are scalars and enums"),
        }
    }
}
