//! Filters and orders that an index can serve: an equality prefix, a range on the next field, an order by the rest.

use super::filter::Generator;
use crate::rng::Rng;
use crate::schema::{Kind, Object};
use vivarium_oracle::filter::{Predicate, Quantifier, Where};
use vivarium_oracle::order::{Direction, OrderKey};

impl Generator<'_> {
    /// A filter and an order along one of the indexes of a collection.
    pub fn along_an_index(self, object: &Object, rng: &mut Rng) -> (Option<Where>, Vec<OrderKey>) {
        // Every to-one reference has an index too.
        let mut indexes = object.indexes.clone();
        let references = object.fields.iter().filter(|field| matches!(field.kind, Kind::Reference { .. }));
        indexes.extend(references.map(|field| vec![field.name.clone()]));
        if rng.percent(30) {
            return self.along_two_indexes(object, &indexes, rng);
        }
        let index = rng.pick(&indexes).clone();
        let fixed = rng.below(index.len() + 1);
        let mut predicates = Vec::new();
        for (at, path) in index.iter().enumerate().take(fixed + 1) {
            if at < fixed || rng.percent(50) {
                let path: Vec<&str> = path.split('.').collect();
                predicates.push(self.on_path(object, &path, at < fixed, rng));
            }
        }
        if rng.percent(20) {
            predicates.extend(self.filter(object, 1, rng).predicates);
        }
        rng.shuffle(&mut predicates);
        let filter = (!predicates.is_empty()).then(|| conjunction(predicates, rng));
        (filter, self.order_along(object, &index, fixed, rng))
    }

    /// A conjunction or disjunction over two indexes. They mostly share their last field, which the order then uses.
    fn along_two_indexes(
        self,
        object: &Object,
        indexes: &[Vec<String>],
        rng: &mut Rng,
    ) -> (Option<Where>, Vec<OrderKey>) {
        let ends =
            |one: &Vec<String>, other: &Vec<String>| other.len() > 1 && other.last() == one.last() && one != other;
        let paired = |one: &&Vec<String>| one.len() > 1 && indexes.iter().any(|other| ends(one, other));
        let pairs: Vec<&Vec<String>> = indexes.iter().filter(paired).collect();
        let (one, other) = if pairs.is_empty() || rng.percent(40) {
            (rng.pick(indexes).clone(), rng.pick(indexes).clone())
        } else {
            let one = *rng.pick(&pairs);
            let others: Vec<&Vec<String>> = pairs.iter().filter(|other| ends(one, other)).copied().collect();
            (one.clone(), (*rng.pick(&others)).clone())
        };
        let fixed = |index: &[String]| (index.len() - 1).max(1);
        let side = |index: &[String], rng: &mut Rng| -> Vec<Predicate> {
            let paths = index[..fixed(index)].iter().map(|path| path.split('.').collect::<Vec<&str>>());
            paths.map(|path| self.on_path(object, &path, index.len() > 1 || rng.percent(60), rng)).collect()
        };
        let (mut predicates, others) = (side(&one, rng), side(&other, rng));
        if rng.percent(45) {
            predicates.extend(others);
        } else {
            let mut branches = vec![conjunction(predicates, rng), conjunction(others, rng)];
            if rng.percent(15) {
                branches.push(self.filter(object, 0, rng));
            }
            predicates = vec![Predicate::Or(branches)];
        }
        if rng.percent(20) {
            predicates.extend(self.filter(object, 1, rng).predicates);
        }
        rng.shuffle(&mut predicates);
        let order =
            if rng.percent(70) { self.order_along(object, &one, fixed(&one), rng) } else { self.order(object, rng) };
        (Some(conjunction(predicates, rng)), order)
    }

    /// Sorted by what follows the fixed elements, mostly all in one direction.
    fn order_along(self, object: &Object, index: &[String], fixed: usize, rng: &mut Rng) -> Vec<OrderKey> {
        let start = if rng.percent(80) { fixed } else { 0 };
        let all = *rng.pick(&[Direction::Asc, Direction::Desc, Direction::AscNullsFirst, Direction::DescNullsLast]);
        let mut order = Vec::new();
        for path in &index[start..] {
            let mut steps: Vec<String> = path.split('.').map(str::to_owned).collect();
            let (mut owner, mut sortable) = (object, true);
            for step in &steps {
                let declared = owner.field(step);
                if declared.of == "JSON" {
                    sortable = false;
                    break;
                }
                sortable &= !declared.list && !declared.is_relation();
                if declared.kind == Kind::Embedded {
                    owner = declared.target();
                }
            }
            if object.field(&steps[0]).is_to_one() {
                steps.push("id".to_owned());
                sortable = true;
            }
            if !sortable || rng.percent(10) {
                break;
            }
            let direction = if rng.percent(90) { all } else { *rng.pick(&Direction::ALL) };
            order.push(OrderKey { path: steps, direction });
        }
        if rng.percent(20) {
            order.push(OrderKey { path: vec!["id".to_owned()], direction: all });
        } else if rng.percent(15) {
            order.extend(self.order(object, rng));
        }
        order
    }

    /// A condition on the value at a path: a few values, or bounds.
    fn on_path(self, object: &Object, path: &[&str], equal: bool, rng: &mut Rng) -> Predicate {
        let declared = object.field(path[0]);
        let field = declared.name.clone();
        let target = || declared.target();
        match (&declared.kind, &path[1..]) {
            (Kind::Embedded, rest) => {
                let inner = self.on_path(target(), rest, equal, rng);
                let inner = Where { predicates: vec![inner] };
                if declared.list {
                    let operators = vec![Quantifier::Some(inner)];
                    return Predicate::ToMany { field, operators };
                }
                Predicate::Embedded { field, inner }
            }
            (Kind::Reference { .. }, _) => {
                let predicates = match rng.below(5) {
                    0..3 => vec![Predicate::Id(vec![self.few_ids(target(), rng)])],
                    3 if !declared.required => vec![Predicate::IsNull(true)],
                    _ => self.filter(target(), 1, rng).predicates,
                };
                Predicate::ToOne { field, inner: Where { predicates } }
            }
            (_, steps) if declared.of == "JSON" => {
                let path = steps.iter().map(|step| (*step).to_owned()).collect();
                self.json_at(object, declared, path, equal, rng)
            }
            (_, _) if declared.list => self.list_predicate(object, declared, rng),
            (_, _) => self.indexable_predicate(object, declared, equal, rng),
        }
    }
}

/// Combines predicates in one object if their names differ, else with `and`.
fn conjunction(predicates: Vec<Predicate>, rng: &mut Rng) -> Where {
    let mut names: Vec<String> = predicates.iter().map(name).collect();
    names.sort_unstable();
    names.dedup();
    if names.len() == predicates.len() && rng.percent(80) {
        return Where { predicates };
    }
    let parts = predicates.into_iter().map(|predicate| Where { predicates: vec![predicate] }).collect();
    Where { predicates: vec![Predicate::And(parts)] }
}

fn name(predicate: &Predicate) -> String {
    match predicate {
        Predicate::And(_) => "and".to_owned(),
        Predicate::Or(_) => "or".to_owned(),
        Predicate::Not(_) => "not".to_owned(),
        Predicate::IsNull(_) => "isNull".to_owned(),
        Predicate::Id(_) => "id".to_owned(),
        Predicate::Value { field, .. }
        | Predicate::List { field, .. }
        | Predicate::Json { field, .. }
        | Predicate::Embedded { field, .. }
        | Predicate::ToOne { field, .. }
        | Predicate::ToMany { field, .. } => field.clone(),
    }
}
