//! Shrinks a failing query: each candidate lacks one element of its syntax tree.

use crate::query::{Arguments, List, Operation, Selection};
use vivarium_oracle::filter::{Predicate, Quantifier, Where};
use vivarium_oracle::operator::{ListOperator, Operator};
use vivarium_oracle::order::{Direction, OrderKey};

/// The operation with its `at`-th element removed; `None` if there are fewer.
pub fn shrink(operation: &Operation, at: usize) -> Option<Operation> {
    let mut smaller = operation.clone();
    let mut shrinker = Shrinker { left: at };
    shrinker.selections(&mut smaller.selections).then_some(smaller)
}

/// Counts down to the element to remove. Each method returns whether it removed it.
struct Shrinker {
    left: usize,
}

impl Shrinker {
    fn here(&mut self) -> bool {
        let here = self.left == 0;
        self.left = self.left.wrapping_sub(1);
        here
    }

    /// Removes an element, if enough others remain.
    fn element<T>(&mut self, list: &mut Vec<T>, least: usize) -> bool {
        for at in 0..list.len() {
            if list.len() > least && self.here() {
                list.remove(at);
                return true;
            }
        }
        false
    }

    fn option<T>(&mut self, option: &mut Option<T>) -> bool {
        if option.is_some() && self.here() {
            *option = None;
            return true;
        }
        false
    }

    fn selections(&mut self, selections: &mut Vec<Selection>) -> bool {
        if self.element(selections, 1) {
            return true;
        }
        for at in 0..selections.len() {
            if let Selection::Fragment(fragment) = &selections[at]
                && fragment.on.as_ref().is_none_or(|on| *on == fragment.within)
                && self.here()
            {
                let inner = fragment.selections.clone();
                selections.splice(at..=at, inner);
                return true;
            }
            let found = match &mut selections[at] {
                Selection::Field(field) => {
                    self.option(&mut field.condition)
                        || self.arguments(&mut field.arguments)
                        || self.selections(&mut field.selections)
                }
                Selection::Fragment(fragment) => {
                    self.option(&mut fragment.condition) || self.selections(&mut fragment.selections)
                }
            };
            if found {
                return true;
            }
        }
        false
    }

    fn arguments(&mut self, arguments: &mut Arguments) -> bool {
        match arguments {
            Arguments::List(list) | Arguments::GroupNodes(list) => self.list(list),
            Arguments::Groups(groups) => {
                let groups = &mut groups.group_by;
                self.element(&mut groups.by, 1)
                    || self.element(&mut groups.order, 0)
                    || self.option(&mut groups.time_zone)
                    || self.option(&mut groups.having)
                    || self.option(&mut groups.first)
                    || self.option(&mut groups.offset)
            }
            Arguments::Nodes(ids) => self.element(ids, 0),
            Arguments::Path(path) => self.element(path, 0),
            Arguments::None | Arguments::By(_) | Arguments::Node(_) => false,
        }
    }

    fn list(&mut self, list: &mut List) -> bool {
        self.option(&mut list.filter)
            || self.element(&mut list.order, 0)
            || self.option(&mut list.first)
            || self.option(&mut list.last)
            || self.option(&mut list.offset)
            || self.option(&mut list.after)
            || self.option(&mut list.before)
            || list.order.iter_mut().any(|key| self.direction(key))
            || list.filter.as_mut().is_some_and(|filter| self.filter(filter))
    }

    fn direction(&mut self, key: &mut OrderKey) -> bool {
        let plain = if key.direction.is_descending() { Direction::Desc } else { Direction::Asc };
        if key.direction != plain && self.here() {
            key.direction = plain;
            return true;
        }
        false
    }

    fn filter(&mut self, filter: &mut Where) -> bool {
        if self.element(&mut filter.predicates, 1) {
            return true;
        }
        for at in 0..filter.predicates.len() {
            // Try replacing the filter by one of its operands.
            let inner: Vec<Where> = match &filter.predicates[at] {
                Predicate::And(parts) | Predicate::Or(parts) => parts.clone(),
                Predicate::Not(part) => vec![part.as_ref().clone()],
                _ => Vec::new(),
            };
            for inner in inner {
                if self.here() {
                    *filter = inner;
                    return true;
                }
            }
            if self.predicate(&mut filter.predicates[at]) {
                return true;
            }
        }
        false
    }

    fn predicate(&mut self, predicate: &mut Predicate) -> bool {
        match predicate {
            Predicate::And(parts) | Predicate::Or(parts) => {
                self.element(parts, 1) || parts.iter_mut().any(|part| self.filter(part))
            }
            Predicate::Not(part) => self.filter(part),
            Predicate::IsNull(_) => false,
            Predicate::Id(operators) => self.operators(operators),
            Predicate::Value { operators, ignore_case, .. } => self.option(ignore_case) || self.operators(operators),
            Predicate::List { operators, .. } => {
                self.element(operators, 1)
                    || operators.iter_mut().any(|operator| match operator {
                        ListOperator::HasAny(many) | ListOperator::HasAll(many) | ListOperator::ContainedIn(many) => {
                            self.element(many, 0)
                        }
                        ListOperator::Length(operators) | ListOperator::Some(operators) => self.operators(operators),
                        ListOperator::Has(_) | ListOperator::IsEmpty(_) | ListOperator::IsNull(_) => false,
                    })
            }
            Predicate::Json { path, operators, .. } => self.element(path, 0) || self.element(operators, 1),
            Predicate::Embedded { inner, .. } | Predicate::ToOne { inner, .. } => self.filter(inner),
            Predicate::ToMany { operators, .. } => {
                self.element(operators, 1)
                    || operators.iter_mut().any(|operator| match operator {
                        Quantifier::Some(inner) | Quantifier::Every(inner) | Quantifier::None(inner) => {
                            self.filter(inner)
                        }
                        Quantifier::Count(operators) => self.operators(operators),
                        Quantifier::IsNull(_) => false,
                    })
            }
        }
    }

    fn operators(&mut self, operators: &mut Vec<Operator>) -> bool {
        self.element(operators, 1)
            || operators.iter_mut().any(|operator| match operator {
                Operator::In(many) | Operator::NotIn(many) => self.element(many, 0),
                _ => false,
            })
    }
}
