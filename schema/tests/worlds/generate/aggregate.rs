//! Random aggregates and groups; half of them use only fields that one index covers.

use super::query::QueryGenerator;
use super::scalar::random_scalar;
use crate::query::{Arguments, Groups, List, Selection, leaf, select};
use crate::schema::{Kind, Object, aggregate_type};
use vivarium_oracle::group::{GroupBy, GroupOrder, Having};
use vivarium_oracle::operator::Operator;
use vivarium_oracle::order::Direction;
use vivarium_oracle::scalar;

const ZONES: [&str; 5] = ["UTC", "Europe/Berlin", "America/Sao_Paulo", "Asia/Kathmandu", "Pacific/Kiritimati"];

impl QueryGenerator<'_> {
    /// Selections of an aggregate; of `names` only, if there are any.
    pub(super) fn aggregate(&mut self, object: &Object, names: &[String]) -> Vec<Selection> {
        let mut selections = Vec::new();
        if self.rng.percent(50) {
            selections.push(leaf("count"));
        }
        let mut all: Vec<String> = object.fields.iter().map(|field| field.name.clone()).collect();
        all.push("id".to_owned());
        let names = match (names, self.rng.percent(50)) {
            ([], true) => self.fields_of_an_index(object),
            ([], false) => all,
            (names, _) => names.to_vec(),
        };
        let known: Vec<&String> = names.iter().filter(|name| aggregate_type(object, name).is_some()).collect();
        if !known.is_empty() {
            for _ in 0..self.rng.between(1, 3) {
                let name = *self.rng.pick(&known);
                let of = aggregate_type(object, name).expect("it was filtered");
                let below = self.aggregate_functions(of);
                selections.push(select(name, below));
            }
        }
        if selections.is_empty() {
            selections.push(leaf(*self.rng.pick(&["count", "__typename"])));
        }
        self.varied(&format!("{}Aggregate", object.name), selections)
    }

    fn aggregate_functions(&mut self, of: &str) -> Vec<Selection> {
        let mut parts = vec!["count", "countDistinct", "__typename"];
        if of != "CountAggregate" {
            parts.extend(["min", "max"]);
        }
        // An overflowing sum is a field error, which the model does not predict for payloads.
        if is_number(of) && self.cursors {
            parts.extend(["sum", "avg", "stddev"]);
        }
        let mut selections: Vec<Selection> = self.rng.some(&parts, 5).into_iter().map(leaf).collect();
        if selections.is_empty() {
            selections.push(leaf(*self.rng.pick(&parts)));
        }
        if self.rng.percent(10) {
            let part = *self.rng.pick(&parts);
            let again = self.aliased(part);
            selections.push(again);
        }
        self.varied(of, selections)
    }

    /// Own fields that one index sorts by.
    fn fields_of_an_index(&mut self, object: &Object) -> Vec<String> {
        if object.indexes.is_empty() {
            return Vec::new();
        }
        let index = self.rng.pick(&object.indexes).clone();
        index.into_iter().filter(|path| object.fields.iter().any(|field| field.name == *path)).collect()
    }

    /// The arguments of groups.
    pub(super) fn groups(&mut self, object: &Object) -> Groups {
        self.counter += 1;
        let number = self.counter;
        let all: Vec<String> = object.fields.iter().map(|field| field.name.clone()).collect();
        let of_index = if self.rng.percent(50) { self.fields_of_an_index(object) } else { Vec::new() };
        let mut by: Vec<(String, Option<&'static str>)> = Vec::new();
        let count = *self.rng.pick(&[1, 1, 1, 2, 3]);
        let mut tries = 0;
        while by.is_empty() || (by.len() < count && tries < 20) {
            tries += 1;
            let names = if of_index.is_empty() || tries > 5 { &all } else { &of_index };
            let name = self.rng.pick(names).clone();
            let Some(buckets) = buckets(object, &name) else { continue };
            if !by.iter().any(|(other, _)| *other == name) {
                let bucket = if buckets.is_empty() { None } else { Some(*self.rng.pick(buckets)) };
                by.push((name, bucket));
            }
        }
        let having = self.rng.percent(35).then(|| self.having(object, 2));
        let order = (0..*self.rng.pick(&[0, 0, 1, 1, 2])).map(|_| self.group_order(object, &by)).collect();
        let first = self.rng.percent(50).then(|| *self.rng.pick(&[0, 1, 2, 5, 1_000]));
        let offset = self.rng.percent(20).then(|| *self.rng.pick(&[0, 1, 2, 50]));
        let has_buckets = by.iter().any(|(_, bucket)| bucket.is_some());
        let time_zone = (has_buckets && self.rng.percent(60)).then(|| *self.rng.pick(&ZONES));
        let group_by = GroupBy { by, time_zone, having, order, first, offset };
        Groups { number, collection: object.name.clone(), group_by }
    }

    fn group_order(&mut self, object: &Object, by: &[(String, Option<&'static str>)]) -> (GroupOrder, Direction) {
        let keys: Vec<&String> = by
            .iter()
            .map(|(name, _)| name)
            .filter(|name| name.as_str() != "count" && !object.field(name).is_relation())
            .collect();
        let numbers = numbers(object);
        let by = match self.rng.below(3) {
            0 if !keys.is_empty() => GroupOrder::Key((*self.rng.pick(&keys)).clone()),
            1 if !numbers.is_empty() => GroupOrder::Sum(self.rng.pick(&numbers).clone()),
            _ => GroupOrder::Count,
        };
        (by, *self.rng.pick(&Direction::ALL))
    }

    fn having(&mut self, object: &Object, depth: usize) -> Having {
        let numbers = numbers(object);
        let parts = |generator: &mut Self| -> Vec<Having> {
            (0..generator.rng.between(1, 2)).map(|_| generator.having(object, depth - 1)).collect()
        };
        match self.rng.below(10) {
            0 if depth > 0 => Having::And(parts(self)),
            1 if depth > 0 => Having::Or(parts(self)),
            2 if depth > 0 => Having::Not(Box::new(self.having(object, depth - 1))),
            3..8 if !numbers.is_empty() => {
                let field = self.rng.pick(&numbers).clone();
                let declared = object.field(&field);
                let functions = ["min", "max", "avg", "sum"];
                // A sum of BigInts may overflow; how it compares then is tested elsewhere.
                let function = *self.rng.pick(if declared.of == "BigInt" { &functions[..3] } else { &functions });
                let operators = self.having_operators(declared.having_type(function));
                Having::Field { field, function, operators }
            }
            _ => Having::Count(self.having_operators("Int")),
        }
    }

    fn having_operators(&mut self, of: &str) -> Vec<Operator> {
        let rng = &mut self.rng;
        let mut operand = || {
            let scalar = match of {
                "Int" if rng.percent(70) => scalar::int(*rng.pick(&[0, 1, 2, 3, 5])),
                of => random_scalar(of, rng),
            };
            scalar.with_form(rng.below(3))
        };
        let (one, other) = (operand(), operand());
        vec![match self.rng.below(9) {
            0 => Operator::Eq(one),
            1 => Operator::Ne(one),
            2 => Operator::In(vec![one, other]),
            3 => Operator::NotIn(vec![one, other]),
            4 => Operator::Gt(one),
            5 => Operator::Gte(one),
            6 => Operator::Lt(one),
            7 => Operator::Lte(one),
            _ => Operator::IsNull(self.rng.percent(50)),
        }]
    }

    /// Selections of a group.
    pub(super) fn group(&mut self, object: &Object, groups: &Groups, depth: usize) -> Vec<Selection> {
        let mut selections = Vec::new();
        if self.rng.percent(85) {
            let mut keys = Vec::new();
            for (name, _) in &groups.group_by.by {
                let declared = object.field(name);
                if declared.is_relation() {
                    let target = declared.target();
                    let below = if depth > 0 { self.record(target, depth - 1) } else { vec![leaf("id")] };
                    keys.push(select(name, below));
                } else {
                    keys.push(leaf(name));
                }
            }
            if self.rng.percent(10) {
                keys.push(leaf("__typename"));
            }
            let keys = self.varied(&format!("{}GroupValues", object.name), keys);
            selections.push(select("key", keys));
        }
        if selections.is_empty() || self.rng.percent(80) {
            let names = if self.rng.percent(40) { self.fields_of_an_index(object) } else { Vec::new() };
            let below = self.aggregate(object, &names);
            selections.push(select("aggregate", below));
        }
        let of = format!("{}Group", object.name);
        while self.rng.percent(35) {
            self.counter += 1;
            let order = self.generator.order(object, &mut self.rng);
            let first = self.rng.percent(60).then(|| *self.rng.pick(&[0, 1, 2, 5]));
            let list = List { number: self.counter, collection: object.name.clone(), order, first, ..List::default() };
            let below = if depth > 0 { self.record(object, depth - 1) } else { vec![leaf("id")] };
            selections.push(self.with_arguments(&of, "nodes", Arguments::GroupNodes(Box::new(list)), below));
        }
        self.varied(&of, selections)
    }
}

fn numbers(object: &Object) -> Vec<String> {
    let names = object.fields.iter().map(|field| field.name.clone());
    names.filter(|name| aggregate_type(object, name).is_some_and(is_number)).collect()
}

/// Whether records are grouped by a field, and by which buckets.
fn buckets(object: &Object, name: &str) -> Option<&'static [&'static str]> {
    const ALL: [&str; 6] = ["HOUR", "DAY", "WEEK", "MONTH", "QUARTER", "YEAR"];
    let declared = object.field(name);
    if declared.of == "JSON" {
        return None;
    }
    match declared.kind {
        Kind::Scalar if declared.of == "DateTime" => Some(&ALL),
        Kind::Scalar if declared.of == "Date" => Some(&ALL[1..]),
        Kind::Embedded | Kind::InverseToOne { .. } => None,
        _ => Some(&[]),
    }
}

/// Whether an aggregate type has `sum` and `avg`.
fn is_number(aggregate_type: &str) -> bool {
    ["IntAggregate", "BigIntAggregate", "FloatAggregate", "DecimalAggregate"].contains(&aggregate_type)
}
