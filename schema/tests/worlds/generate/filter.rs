//! Random filters and orders: every operator on every kind of field.

use super::scalar::{random_scalar, random_text};
use crate::model::world::World;
use crate::rng::Rng;
use crate::schema::{Field, Kind, Object, SCHEMA};
use crate::value::{Id, Value, field};
use vivarium_oracle::filter::{Predicate, Quantifier, Where};
use vivarium_oracle::json::{JsonOperator, at_path};
use vivarium_oracle::operator::{ListOperator, Operator};
use vivarium_oracle::order::{Direction, OrderKey, RANDOM};
use vivarium_oracle::scalar::{self, Comparable, Scalar};

/// Generates inputs, mostly from values that the world contains.
#[derive(Clone, Copy)]
pub struct Generator<'a> {
    pub world: &'a World,
}

impl Generator<'_> {
    /// A filter on a collection or an embedded type, nested at most `depth` levels.
    pub fn filter(self, object: &Object, depth: usize, rng: &mut Rng) -> Where {
        let mut predicates = Vec::new();
        // A union can be filtered by id only.
        let count = if object.fields.is_empty() || rng.percent(70) { 1 } else { rng.between(1, 3) };
        let mut taken: Vec<String> = Vec::new();
        // Mutations reject empty filters.
        while predicates.len() < count {
            if let Some((name, predicate)) = self.predicate(object, depth, &taken, rng) {
                taken.push(name);
                predicates.push(predicate);
            }
        }
        Where { predicates }
    }

    fn predicate(self, object: &Object, depth: usize, taken: &[String], rng: &mut Rng) -> Option<(String, Predicate)> {
        let free = |name: &str| !taken.iter().any(|other| other == name);
        if depth > 0 && rng.percent(25) {
            let name = *rng.pick(&["and", "or", "not"]);
            let parts = |rng: &mut Rng| -> Vec<Where> {
                (0..rng.between(1, 3)).map(|_| self.filter(object, depth - 1, rng)).collect()
            };
            let predicate = match name {
                "and" => Predicate::And(parts(rng)),
                "or" => Predicate::Or(parts(rng)),
                _ => Predicate::Not(Box::new(self.filter(object, depth - 1, rng))),
            };
            return free(name).then(|| (name.to_owned(), predicate));
        }
        if object.roots.is_some() && rng.percent(4) {
            return free("id").then(|| ("id".to_owned(), Predicate::Id(self.id_operators(object, rng))));
        }
        if object.roots.is_none() && rng.percent(8) {
            return free("isNull").then(|| ("isNull".to_owned(), Predicate::IsNull(rng.percent(50))));
        }
        if object.fields.is_empty() {
            return free("id").then(|| ("id".to_owned(), Predicate::Id(self.id_operators(object, rng))));
        }
        // Numerous scalar fields should not crowd out the relations.
        let relations: Vec<&Field> = object.fields.iter().filter(|field| field.is_relation()).collect();
        let declared = if depth > 0 && !relations.is_empty() && rng.percent(35) {
            *rng.pick(&relations)
        } else {
            rng.pick(&object.fields)
        };
        if !free(&declared.name) || (depth == 0 && (declared.is_relation() || declared.kind == Kind::Embedded)) {
            return None;
        }
        Some((declared.name.clone(), self.field(object, declared, depth, rng)))
    }

    fn field(self, object: &Object, declared: &Field, depth: usize, rng: &mut Rng) -> Predicate {
        let field = declared.name.clone();
        let of = &declared.of;
        match (&declared.kind, declared.list) {
            (Kind::Scalar, false) if of == "JSON" => self.json(object, declared, rng),
            (Kind::Scalar | Kind::Enum, false) => {
                let filtered = declared.filtered_as();
                let operators = self.operators(object, declared, rng);
                let ignore_case = (filtered == "String" && rng.percent(25)).then(|| rng.percent(80));
                Predicate::Value { field, operators, ignore_case }
            }
            (Kind::Scalar | Kind::Enum, true) => self.list_predicate(object, declared, rng),
            (Kind::Embedded, false) => {
                Predicate::Embedded { field, inner: self.filter(SCHEMA.object(of), depth - 1, rng) }
            }
            (Kind::Embedded, true) | (Kind::InverseToMany { .. } | Kind::Links { .. }, _) => {
                let target = SCHEMA.object(of);
                let operators = self.quantified(target, declared, depth - 1, rng);
                Predicate::ToMany { field, operators }
            }
            (Kind::Reference { .. } | Kind::InverseToOne { .. }, _) => {
                let target = SCHEMA.object(of);
                let mut inner = self.filter(target, depth - 1, rng);
                if SCHEMA.is_optional_target(of) && rng.percent(25) {
                    let is_null = Predicate::IsNull(rng.percent(50));
                    if rng.percent(70) {
                        inner.predicates = vec![is_null];
                    } else {
                        inner.predicates.push(is_null);
                    }
                }
                Predicate::ToOne { field, inner }
            }
        }
    }

    /// One or some ids.
    pub fn few_ids(self, object: &Object, rng: &mut Rng) -> Operator {
        loop {
            let operator = self.id_operators(object, rng).remove(0);
            if matches!(operator, Operator::Eq(_) | Operator::In(_)) {
                return operator;
            }
        }
    }

    /// A condition on a field that an index can serve.
    pub fn indexable_predicate(self, object: &Object, declared: &Field, equal: bool, rng: &mut Rng) -> Predicate {
        let filtered = declared.filtered_as();
        let ordered = !matches!(filtered, "ID" | "Boolean" | "UUID" | "Bytes") && declared.kind != Kind::Enum;
        let one = |rng: &mut Rng| self.operand(object, declared, rng);
        let lower = |rng: &mut Rng| if rng.percent(50) { Operator::Gt(one(rng)) } else { Operator::Gte(one(rng)) };
        let upper = |rng: &mut Rng| if rng.percent(50) { Operator::Lt(one(rng)) } else { Operator::Lte(one(rng)) };
        let operators = match rng.below(6) {
            _ if equal || !ordered => match rng.below(5) {
                0 | 1 => vec![Operator::Eq(one(rng))],
                2 | 3 => vec![Operator::In(self.operands(object, declared, rng))],
                _ => vec![Operator::IsNull(rng.percent(70))],
            },
            0 => vec![lower(rng)],
            1 => vec![upper(rng)],
            2 => vec![lower(rng), upper(rng)],
            3 => vec![Operator::IsNull(false)],
            4 if filtered == "String" => vec![Operator::StartsWith(random_text(rng))],
            _ => self.operators(object, declared, rng),
        };
        Predicate::Value { field: declared.name.clone(), operators, ignore_case: None }
    }

    /// A condition on a list.
    pub fn list_predicate(self, object: &Object, declared: &Field, rng: &mut Rng) -> Predicate {
        let operators = self.list_operators(object, declared, rng);
        Predicate::List { field: declared.name.clone(), operators }
    }

    fn id_operators(self, object: &Object, rng: &mut Rng) -> Vec<Operator> {
        let operand = |rng: &mut Rng| {
            let id = if rng.percent(90) { self.id(object, rng) } else { None };
            let id = id.or_else(|| self.id(rng.pick(&SCHEMA.objects), rng));
            scalar::text(id.as_deref().unwrap_or("nobody"))
        };
        let many = |rng: &mut Rng| (0..rng.below(6)).map(|_| operand(rng)).collect();
        vec![match rng.below(6) {
            0 => Operator::Eq(operand(rng)),
            1 => Operator::Ne(operand(rng)),
            2 | 3 => Operator::In(many(rng)),
            4 => Operator::NotIn(many(rng)),
            _ => Operator::IsNull(rng.percent(50)),
        }]
    }

    /// The id of some record.
    pub fn id(self, object: &Object, rng: &mut Rng) -> Option<Id> {
        let ids: Vec<&Id> = self.world.all_of(object).map(|(id, _)| id).collect();
        (!ids.is_empty()).then(|| (*rng.pick(&ids)).clone())
    }

    /// A value for a test of a field: mostly one that some record has there.
    fn operand(self, object: &Object, declared: &Field, rng: &mut Rng) -> Scalar {
        let known = if rng.percent(65) { self.known(object, declared, rng) } else { None };
        let scalar = known.unwrap_or_else(|| random_scalar(&declared.of, rng));
        scalar.with_form(rng.below(3))
    }

    fn known(self, object: &Object, declared: &Field, rng: &mut Rng) -> Option<Scalar> {
        let all: Vec<_> = self.world.all_of(object).map(|(_, record)| record).collect();
        if all.is_empty() {
            return None;
        }
        match field(*rng.pick(&all), &declared.name) {
            Value::Scalar(scalar) => Some(scalar.as_ref().clone()),
            Value::List(items) if !items.is_empty() => match rng.pick(items) {
                Value::Scalar(scalar) => Some(scalar.as_ref().clone()),
                _ => None,
            },
            _ => None,
        }
    }

    fn operands(self, object: &Object, declared: &Field, rng: &mut Rng) -> Vec<Scalar> {
        (0..rng.below(5)).map(|_| self.operand(object, declared, rng)).collect()
    }

    fn operators(self, object: &Object, declared: &Field, rng: &mut Rng) -> Vec<Operator> {
        let filtered = declared.filtered_as();
        let ordered = !matches!(filtered, "ID" | "Boolean" | "UUID" | "Bytes") && declared.kind != Kind::Enum;
        let count = if rng.percent(65) { 1 } else { rng.between(1, 3) };
        let mut operators: Vec<Operator> = Vec::new();
        for _ in 0..count {
            let one = |rng: &mut Rng| self.operand(object, declared, rng);
            let operator = match rng.below(if filtered == "String" { 17 } else { 11 }) {
                0 | 1 => Operator::Eq(one(rng)),
                2 => Operator::Ne(one(rng)),
                3 => Operator::In(self.operands(object, declared, rng)),
                4 => Operator::NotIn(self.operands(object, declared, rng)),
                5 => Operator::IsNull(rng.percent(50)),
                6..11 if !ordered => Operator::Eq(one(rng)),
                6 => Operator::Gt(one(rng)),
                7 | 8 => Operator::Gte(one(rng)),
                9 => Operator::Lt(one(rng)),
                10 => Operator::Lte(one(rng)),
                15 | 16 => Operator::Length(self.counts(rng)),
                place => {
                    let part = match self.known(object, declared, rng).map(|scalar| scalar.comparable) {
                        Some(Comparable::Text(text)) if rng.percent(70) => part(&text, rng),
                        _ => random_text(rng),
                    };
                    match place {
                        11 => Operator::Contains(part),
                        12 => Operator::StartsWith(part),
                        13 => Operator::EndsWith(part),
                        _ => Operator::Regex(pattern(&part, rng)),
                    }
                }
            };
            if !operators.iter().any(|other| std::mem::discriminant(other) == std::mem::discriminant(&operator)) {
                operators.push(operator);
            }
        }
        operators
    }

    fn counts(self, rng: &mut Rng) -> Vec<Operator> {
        let operand = |rng: &mut Rng| {
            let number = i64::try_from(rng.below(5)).unwrap() - i64::from(rng.percent(5));
            scalar::int(number)
        };
        match rng.below(8) {
            0 | 1 => vec![Operator::Eq(operand(rng))],
            2 => vec![Operator::Ne(operand(rng))],
            3 => vec![Operator::Gte(operand(rng)), Operator::Lt(operand(rng))],
            4 => vec![Operator::Gt(operand(rng))],
            5 => vec![Operator::Lte(operand(rng))],
            6 => vec![Operator::In((0..rng.below(4)).map(|_| operand(rng)).collect())],
            _ => vec![Operator::IsNull(rng.percent(30))],
        }
    }

    fn list_operators(self, object: &Object, declared: &Field, rng: &mut Rng) -> Vec<ListOperator> {
        let operator = |rng: &mut Rng| match rng.below(11) {
            9.. if declared.of != "JSON" => ListOperator::Some(self.operators(object, declared, rng)),
            0..3 => ListOperator::Has(self.operand(object, declared, rng)),
            3 => ListOperator::HasAny(self.operands(object, declared, rng)),
            4 => ListOperator::HasAll(self.operands(object, declared, rng)),
            5 => ListOperator::ContainedIn(self.operands(object, declared, rng)),
            6 => ListOperator::IsEmpty(rng.percent(50)),
            7 => ListOperator::Length(self.counts(rng)),
            _ => ListOperator::IsNull(rng.percent(50)),
        };
        let mut operators = vec![operator(rng)];
        let second = operator(rng);
        if rng.percent(20) && std::mem::discriminant(&operators[0]) != std::mem::discriminant(&second) {
            operators.push(second);
        }
        operators
    }

    fn json(self, object: &Object, declared: &Field, rng: &mut Rng) -> Predicate {
        let path = rng.some(&["a".to_owned(), "b".to_owned(), "0".to_owned()], 2);
        self.json_at(object, declared, path, false, rng)
    }

    /// A condition on a part of JSON. `equal`: mostly one that an index serves before its last field.
    pub fn json_at(
        self,
        object: &Object,
        declared: &Field,
        path: Vec<String>,
        equal: bool,
        rng: &mut Rng,
    ) -> Predicate {
        let scalar = |rng: &mut Rng| {
            let known = self.known(object, declared, rng).filter(|_| rng.percent(60));
            let drawn = known.unwrap_or_else(|| random_scalar("JSON", rng));
            let inner = at_path(&drawn.json, &path).clone();
            // No operand is null.
            if inner.is_null() || rng.percent(30) { drawn } else { scalar::json(&inner) }
        };
        let operator = match rng.below(11) {
            9.. => {
                let text = scalar(rng).json.as_str().map_or_else(|| random_text(rng), str::to_owned);
                JsonOperator::Text(vec![text_operator(&text, rng)])
            }
            2..9 if equal => JsonOperator::Eq(scalar(rng)),
            6.. => JsonOperator::Compare(*rng.pick(&["gt", "gte", "lt", "lte"]), scalar(rng)),
            0 => JsonOperator::Eq(scalar(rng)),
            1 => JsonOperator::Ne(scalar(rng)),
            2 | 3 => JsonOperator::Contains(scalar(rng)),
            4 => JsonOperator::HasKey((*rng.pick(&["a", "b", "z"])).to_owned()),
            _ => JsonOperator::IsNull(rng.percent(50)),
        };
        Predicate::Json { field: declared.name.clone(), path, operators: vec![operator] }
    }

    fn quantified(self, target: &Object, declared: &Field, depth: usize, rng: &mut Rng) -> Vec<Quantifier> {
        let operator = |rng: &mut Rng| match rng.below(9) {
            0..4 => Quantifier::Some(self.filter(target, depth, rng)),
            4 => Quantifier::Every(self.filter(target, depth, rng)),
            5 => Quantifier::None(self.filter(target, depth, rng)),
            6 if declared.kind == Kind::Embedded => Quantifier::IsNull(rng.percent(50)),
            _ => Quantifier::Count(self.counts(rng)),
        };
        let mut operators = vec![operator(rng)];
        let second = operator(rng);
        if rng.percent(20) && std::mem::discriminant(&operators[0]) != std::mem::discriminant(&second) {
            operators.push(second);
        }
        operators
    }

    /// The keys of an order.
    pub fn order(self, object: &Object, rng: &mut Rng) -> Vec<OrderKey> {
        let count = *rng.pick(&[0, 0, 1, 1, 1, 2, 2, 3]);
        (0..count).map(|_| self.order_key(object, rng)).collect()
    }

    fn order_key(self, object: &Object, rng: &mut Rng) -> OrderKey {
        let direction = match rng.percent(70) {
            true => *rng.pick(&[Direction::Asc, Direction::Desc]),
            false => *rng.pick(&Direction::ALL),
        };
        if rng.percent(6) {
            let seed = *rng.pick(&["0", "7", "-2147483648"]);
            return OrderKey { path: vec![RANDOM.to_owned(), seed.to_owned()], direction: Direction::Asc };
        }
        if object.fields.is_empty() {
            return OrderKey { path: vec!["id".to_owned()], direction };
        }
        // Prefer indexed fields.
        let indexed: &[&[&str]] = match object.name.as_str() {
            "Item" => &[&["name"], &["rank"], &["shelf", "id"], &["place", "city"], &["when"], &["serial"], &["price"]],
            "Note" => &[&["number"], &["stars"], &["text"], &["at"]],
            "Shelf" => &[&["zone"], &["height"], &["code"]],
            "Card" => &[&["holder"], &["fee"]],
            "Called" => &[&["name"], &["rank"], &["place", "city"], &["shelf", "id"], &["shelf", "height"]],
            _ => &[&["name"], &["weight"]],
        };
        if rng.percent(40) {
            let path = rng.pick(indexed).iter().map(|name| (*name).to_owned()).collect();
            return OrderKey { path, direction };
        }
        loop {
            if let Some(path) = self.sorted_by(object, 3, rng) {
                return OrderKey { path, direction };
            }
        }
    }

    fn sorted_by(self, object: &Object, depth: usize, rng: &mut Rng) -> Option<Vec<String>> {
        if object.roots.is_some() && rng.percent(5) {
            return Some(vec!["id".to_owned()]);
        }
        let declared = rng.pick(&object.fields);
        let name = declared.name.clone();
        let rest = match &declared.kind {
            Kind::Scalar if declared.of == "JSON" => return None,
            Kind::Scalar | Kind::Enum | Kind::Embedded if declared.list => return None,
            Kind::Scalar | Kind::Enum => return Some(vec![name]),
            Kind::InverseToMany { .. } | Kind::Links { .. } => return Some(vec![name, "count".to_owned()]),
            _ if depth == 0 => return None,
            _ => self.sorted_by(declared.target(), depth - 1, rng)?,
        };
        Some([vec![name], rest].concat())
    }
}

/// An operator on strings that tends to hold for this one.
fn text_operator(text: &str, rng: &mut Rng) -> Operator {
    match rng.below(7) {
        0 => Operator::Eq(scalar::text(text)),
        1 => Operator::Gte(scalar::text(text)),
        2 => Operator::Lt(scalar::text(text)),
        3 => Operator::Contains(part(text, rng)),
        4 => Operator::StartsWith(part(text, rng)),
        5 => Operator::Regex(pattern(text, rng)),
        _ => Operator::IsNull(rng.percent(50)),
    }
}

/// A substring.
fn part(text: &str, rng: &mut Rng) -> String {
    let letters: Vec<char> = text.chars().collect();
    if letters.is_empty() {
        return String::new();
    }
    let start = if rng.percent(50) { 0 } else { rng.below(letters.len()) };
    letters[start..rng.between(start, letters.len())].iter().collect()
}

fn pattern(part: &str, rng: &mut Rng) -> String {
    let literal = regex::escape(part);
    match rng.below(4) {
        0 => literal,
        1 => format!("^{literal}"),
        2 => format!("{literal}$"),
        _ => format!("^.?{literal}.*$"),
    }
}
