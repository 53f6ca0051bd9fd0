//! Filter parameters as GraphQL's `where`, and `orderBy` as its list of sort keys.
//!
//! The catalog decides only which JSON type a text becomes. The database checks the values.

use super::parameters::{PARAMETERS_MAX, Parameters, RESERVED, SEARCH, invalid, steps};
use super::shape::Shape;
use crate::http::response::HttpError;
use serde_json::{Map, Number, Value, json};
use vivarium_schema::api::{list_operators, operators};
use vivarium_schema::catalog::{Collection, Field, FieldKind, Scalar};
use vivarium_schema::{Catalog, did_you_mean, untrusted_json};

/// A `where`, and the parameter that each part of it came from.
#[derive(Default)]
pub struct Filter {
    pub conditions: Map<String, Value>,
    pub origins: Vec<Origin>,
}

/// The path of a parameter's value in `where`.
pub struct Origin {
    pub path: Vec<Value>,
    pub parameter: String,
}

/// The value of a filter.
#[derive(Clone, Copy)]
enum Given<'a> {
    /// From its own query parameter.
    Text(&'a str),
    /// From a member of `filter`.
    Json(&'a Value),
}

/// The operand type of an operator.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Operand {
    /// A value of the field's type.
    Value,
    /// Such values, separated by commas.
    Values,
    Boolean,
    /// An integer operator and its operand.
    Count,
}

/// Resolves the name of one parameter, step by step.
struct Resolver<'a> {
    catalog: &'a Catalog,
    parameter: &'a str,
    given: Given<'a>,
    steps: std::vec::IntoIter<&'a str>,
    /// The members of `where` that lead to the value.
    path: Vec<&'a str>,
}

/// The value at the end of a parameter's path.
enum Leaf {
    Operand(Value),
    /// A separate condition: a JSON filter has one `path`, so several cannot share an object.
    Conjunct(Value),
}

impl Operand {
    pub fn of(operator: &str) -> Operand {
        match operator {
            "in" | "notIn" | "hasAny" | "hasAll" | "containedIn" => Operand::Values,
            "isNull" | "isEmpty" | "ignoreCase" => Operand::Boolean,
            "length" => Operand::Count,
            _ => Operand::Value,
        }
    }
}

impl Given<'_> {
    fn into_json(self, scalar: Scalar) -> Value {
        match self {
            Given::Text(text) => typed(scalar, text),
            Given::Json(value) => value.clone(),
        }
    }
}

impl Filter {
    /// The conjunction of all filters, `filter` and `where`; `None` if there is none.
    ///
    /// # Errors
    /// 400 for a parameter that names a field the caller cannot use, or an operator that the field lacks.
    pub fn of(
        catalog: &Catalog,
        collection: &Collection,
        parameters: &Parameters,
    ) -> Result<Option<Filter>, HttpError> {
        let mut filter = Filter::default();
        let mut add = |name, given, parameter: &str| {
            let steps = steps(name, name)?.into_iter();
            let mut resolver = Resolver { catalog, parameter: name, given, steps, path: Vec::new() };
            let leaf = resolver.object(Shape::Record(collection))?;
            filter.insert(parameter, &resolver.path, leaf)
        };
        let members = object(parameters, "filter")?.unwrap_or_default();
        if members.len() > PARAMETERS_MAX {
            return Err(invalid("filter", &format!("has more than {PARAMETERS_MAX} members.")));
        }
        for (name, text) in parameters.filters() {
            add(name, Given::Text(text), name)?;
        }
        for (name, value) in &members {
            // A query would drop the condition.
            if value.is_null() {
                return Err(invalid("filter", &format!("has null for {name}. Test for null with isNull.")));
            }
            add(name, Given::Json(value), "filter").map_err(|mut refusal| {
                refusal.extra.insert("parameter", "filter".into());
                refusal
            })?;
        }
        let Some(conditions) = object(parameters, "where")? else {
            return Ok(Some(filter).filter(|filter| !filter.conditions.is_empty()));
        };
        if filter.conditions.is_empty() {
            let origins = vec![Origin { path: Vec::new(), parameter: "where".to_owned() }];
            return Ok(Some(Filter { conditions, origins }));
        }
        filter.insert("where", &[], Leaf::Conjunct(conditions.into()))?;
        Ok(Some(filter))
    }

    fn insert(&mut self, parameter: &str, path: &[&str], leaf: Leaf) -> Result<(), HttpError> {
        let mut origin =
            Origin { path: path.iter().map(|step| json!(step)).collect(), parameter: parameter.to_owned() };
        match leaf {
            Leaf::Operand(operand) => {
                let (operator, parents) = path.split_last().expect("an operand has an operator");
                if self.object_at(parents).insert((*operator).to_owned(), operand).is_some() {
                    return Err(invalid(parameter, "repeats the condition of another parameter."));
                }
            }
            Leaf::Conjunct(condition) => {
                let conjuncts = self.object_at(path).entry("and").or_insert_with(|| json!([]));
                let conjuncts = conjuncts.as_array_mut().expect("no field is called `and`");
                origin.path.extend([json!("and"), json!(conjuncts.len())]);
                conjuncts.push(condition);
            }
        }
        self.origins.push(origin);
        Ok(())
    }

    fn object_at(&mut self, path: &[&str]) -> &mut Map<String, Value> {
        path.iter().fold(&mut self.conditions, |object, step| {
            let member = object.entry(*step).or_insert_with(|| json!({}));
            member.as_object_mut().expect("the catalog decides whether a step holds an operand")
        })
    }
}

impl<'a> Resolver<'a> {
    /// Resolves the rest of the name within the filter of a record or an embedded value.
    fn object(&mut self, shape: Shape<'a>) -> Result<Leaf, HttpError> {
        let (owner, fields, derived, is_record) = match shape {
            Shape::Record(collection) => (&collection.name, &collection.fields, &collection.derived[..], true),
            Shape::Embedded(embedded) => (&embedded.name, &embedded.fields, &[][..], false),
            Shape::Plain => unreachable!("a plain value has operators, not fields"),
        };
        let Some(name) = self.steps.next().or(is_record.then_some("id")) else {
            return Err(invalid(self.parameter, &format!("must continue with a field of {owner}.")));
        };
        let queryable = || fields.iter().chain(derived).filter(|field| field.is_queryable());
        match queryable().find(|field| field.name == name) {
            Some(field) => self.field(field),
            None if name == "id" && is_record => {
                self.path.push(name);
                self.operator(Scalar::Id, &operators(Scalar::Id))
            }
            None if name == "isNull" && !self.path.is_empty() => self.operand(name, Scalar::Boolean),
            None => {
                let reserved = RESERVED.into_iter().filter(|reserved| self.path.is_empty() && *reserved != name);
                let meant = match name {
                    "search" => " No field that you may read has @search.".to_owned(),
                    _ => did_you_mean(name, queryable().map(|field| field.name.as_str()).chain(reserved)),
                };
                Err(invalid(self.parameter, &format!("is unknown: {owner} has no field {name} to filter by.{meant}")))
            }
        }
    }

    fn field(&mut self, field: &'a Field) -> Result<Leaf, HttpError> {
        if field.kind == FieldKind::Scalar(Scalar::Json) && field.list.is_none() {
            return self.json(field);
        }
        self.path.push(&field.name);
        let scalar = filtered_as(field);
        match Shape::of(self.catalog, field) {
            Shape::Plain
                if field.list.is_some() && scalar != Scalar::Json && self.steps.as_slice().starts_with(&["some"]) =>
            {
                self.path.extend(self.steps.next());
                self.operator(scalar, &operators(scalar))
            }
            Shape::Plain => self.operator(scalar, &operators_of(field)),
            shape if field.list.is_none() && !field.is_to_many() => self.object(shape),
            shape => match self.steps.next() {
                Some(quantifier @ ("some" | "every" | "none")) => {
                    self.path.push(quantifier);
                    self.object(shape)
                }
                Some("count") => self.count("count"),
                Some("isNull") if !field.is_to_many() => self.operand("isNull", Scalar::Boolean),
                _ => Err(invalid(
                    self.parameter,
                    &format!("must follow {} with some, every, none or count.", field.name),
                )),
            },
        }
    }

    fn operator(&mut self, scalar: Scalar, known: &[String]) -> Result<Leaf, HttpError> {
        let operator = self.steps.next().unwrap_or("eq");
        if !known.iter().any(|known| known == operator) {
            let meant = match operator {
                "matches" if scalar == Scalar::String => " Only a field with @search has matches.".to_owned(),
                _ => did_you_mean(operator, known.iter().map(String::as_str)),
            };
            return Err(invalid(self.parameter, &format!("must end with one of {}.{meant}", known.join(", "))));
        }
        match Operand::of(operator) {
            Operand::Count => self.count(operator),
            Operand::Boolean => self.operand(operator, Scalar::Boolean),
            Operand::Value | Operand::Values => self.operand(operator, scalar),
        }
    }

    fn count(&mut self, step: &'a str) -> Result<Leaf, HttpError> {
        self.path.push(step);
        self.operator(Scalar::Int, &operators(Scalar::Int))
    }

    fn operand(&mut self, operator: &'a str, scalar: Scalar) -> Result<Leaf, HttpError> {
        if self.steps.next().is_some() {
            return Err(invalid(self.parameter, &format!("must end with {operator}.")));
        }
        self.path.push(operator);
        Ok(Leaf::Operand(match (Operand::of(operator), self.given) {
            (_, Given::Text(text)) if operator == "near" => {
                circle(text).ok_or_else(|| invalid(self.parameter, "must be latitude,longitude,meters."))?
            }
            (_, Given::Text(text)) if operator == "within" => typed(Scalar::Json, text),
            (Operand::Values, Given::Text("")) => json!([]),
            (Operand::Values, Given::Text(text)) => text.split(',').map(|text| typed(scalar, text)).collect(),
            (_, given) => given.into_json(scalar),
        }))
    }

    /// Resolves the rest of the name as a path into the JSON value, up to an operator.
    fn json(&mut self, field: &Field) -> Result<Leaf, HttpError> {
        let mut path: Vec<&str> = self.steps.by_ref().collect();
        let is_operator = |of: Vec<String>, step: &str| step != "path" && of.iter().any(|known| known == step);
        let operator = path.pop_if(|last| is_operator(operators(Scalar::Json), last));
        // If treated as a member name, such an operator would silently match nothing.
        if let Some(last) =
            path.last().filter(|last| operator.is_none() && is_operator(operators(Scalar::String), last))
        {
            let predicate = format!(
                "uses {last}, which is not a JSON operator. For a member of that name, add .eq. For a string, use text in \
                 the parameter where."
            );
            return Err(invalid(self.parameter, &predicate));
        }
        let operator = operator.unwrap_or("eq");
        let scalar = match operator {
            "hasKey" => Scalar::String,
            "isNull" => Scalar::Boolean,
            _ => Scalar::Json,
        };
        let mut condition = json!({ operator: self.given.into_json(scalar) });
        if !path.is_empty() {
            condition["path"] = json!(path);
        }
        Ok(Leaf::Conjunct(json!({ &field.name: condition })))
    }
}

/// `50.7,7.1,5000` as the operand of `near`.
fn circle(text: &str) -> Option<Value> {
    let [latitude, longitude, meters]: [Number; 3] = untrusted_json::from_str(&format!("[{text}]")).ok()?;
    Some(json!({ "point": { "latitude": latitude, "longitude": longitude }, "meters": meters }))
}

fn object(parameters: &Parameters, name: &str) -> Result<Option<Map<String, Value>>, HttpError> {
    let parsed = parameters.get(name).map(untrusted_json::from_str).transpose();
    parsed.map_err(|error| invalid(name, &format!("is not a JSON object: {error}.")))
}

/// Whether `search` is the search of the collection's lists, and no filter.
pub fn takes_search(catalog: &Catalog, collection: &Collection) -> bool {
    collection.is_searchable(catalog) && !collection.any_field_named(SEARCH).is_some_and(Field::is_queryable)
}

/// The operators of a plain field.
pub fn operators_of(field: &Field) -> Vec<String> {
    let mut all = if field.list.is_some() { list_operators() } else { operators(filtered_as(field)) };
    all.extend(field.search.filter(|_| filtered_as(field) == Scalar::String).map(|_| "matches".to_owned()));
    all
}

/// The scalar whose operators a plain field has.
pub fn filtered_as(field: &Field) -> Scalar {
    if let FieldKind::Scalar(scalar) = field.kind { scalar.filtered_as() } else { Scalar::Id }
}

/// Converts a parameter's text to a scalar's JSON. Invalid text stays a string, which the database rejects.
pub fn typed(scalar: Scalar, text: &str) -> Value {
    let fits: fn(&Value) -> bool = match scalar {
        Scalar::Int | Scalar::Float => Value::is_number,
        Scalar::Boolean => Value::is_boolean,
        Scalar::Json => |_| true,
        _ => return text.into(),
    };
    untrusted_json::from_str(text).ok().filter(fits).unwrap_or_else(|| text.into())
}

/// `-total,customer.name` as sort keys, or GraphQL's `orderBy` as JSON. The database checks the names against the caller's API.
///
/// # Errors
/// 400 for a malformed path.
pub fn order(text: &str) -> Result<Value, HttpError> {
    if text.starts_with(['{', '[']) {
        return untrusted_json::from_str(text).map_err(|error| invalid("orderBy", &format!("is not JSON: {error}.")));
    }
    let key = |key: &str| {
        // An unescaped `+` arrives as a space.
        let key = key.trim().trim_start_matches('+');
        let (path, direction) = key.strip_prefix('-').map_or((key, "ASC"), |path| (path, "DESC"));
        Ok(steps("orderBy", path)?.into_iter().rfold(json!(direction), |inner, step| json!({ step: inner })))
    };
    text.split(',').map(key).collect()
}

/// Whether GraphQL's `orderBy` has a key that is a distance.
pub fn has_distance(catalog: &Catalog, collection: &Collection, order: &Value) -> bool {
    let is_distance = |mut key: &Value| {
        let mut fields = &collection.fields;
        while let Some((name, inner)) = key.as_object().and_then(|members| members.iter().next()) {
            fields = match fields.iter().find(|field| field.name == *name).map(|field| Shape::of(catalog, field)) {
                Some(Shape::Record(target)) => &target.fields,
                Some(Shape::Embedded(embedded)) => &embedded.fields,
                Some(Shape::Plain) => break,
                None => return *name == Field::distance_key(fields) && fields.iter().any(Field::has_distances),
            };
            key = inner;
        }
        false
    };
    order.as_array().map_or(std::slice::from_ref(order), Vec::as_slice).iter().any(is_distance)
}
