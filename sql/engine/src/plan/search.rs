//! Searches: a relation that is read many times, each time for other values of the same expressions. This is the inner
//! side of a correlated subquery, and of a join on a range or on alternatives. A search may return rows that do not
//! match, so the conditions that it comes from are always applied after it.

use std::{ops::Range, sync::Arc};

use super::{
    Expr, Node, Op, Plan, Quantified, Slots,
    composite::{Composite, lead_with},
};
use crate::Comparison;

/// The most arms of an `OR` that a search serves. Each needs a sorted copy of its keys.
const PROBES_MAX: usize = 16;

#[derive(Clone, Debug)]
pub(crate) struct Search {
    /// It returns the same rows whenever it is opened.
    pub input: Plan,
    /// The slots that `input` fills, ascending.
    pub slots: Vec<usize>,
    /// Conditions that are the same for all searches, so that a copy needs only the rows that satisfy them.
    pub narrowing: Vec<Expr>,
    /// A row is found if it matches one of them.
    pub probes: Vec<Probe>,
    /// About what it costs to copy all rows that satisfy `narrowing`.
    pub cost: u64,
    /// Whether the values come from the left row of a join, and not from a query around this one.
    pub is_join: bool,
    /// Whether one row with each key is enough, as in a semi join. There is then one probe, of equalities only.
    pub needs_one_row: bool,
}

/// Terms that must all hold: equalities, then bounds on one more key. Or else one list.
#[derive(Clone, Debug)]
pub(crate) struct Probe {
    pub terms: Vec<Term>,
    /// The terms whose keys are the first columns of an index.
    pub indexed: Option<Range<usize>>,
}

/// A comparison of an expression over the searched relation with one that does not read it.
#[derive(Clone, Debug)]
pub(crate) struct Term {
    pub key: Expr,
    pub comparison: Comparison,
    pub value: Expr,
    /// Whether the value is an array, one of whose elements the key must equal.
    pub is_list: bool,
}

impl Search {
    pub fn is_indexed(&self) -> bool {
        self.probes.iter().all(|probe| probe.indexed.is_some())
    }

    /// Returns the equalities of its only probe, by which it can be made for many outer rows at once.
    pub fn equalities(&self) -> &[Term] {
        let ([probe], false) = (&self.probes[..], self.is_join) else { return &[] };
        &probe.terms[..probe.terms.iter().take_while(|term| term.is_equality()).count()]
    }

    /// Whether all rows that it finds in a copy satisfy `conditions`.
    fn decides(&self, conditions: &[Expr]) -> bool {
        let slots: Slots = self.slots.iter().copied().collect();
        let is_decided = |condition: &Expr| {
            self.narrowing.contains(condition) || Term::of(condition, &slots).is_some_and(|term| term.is_equality())
        };
        !self.equalities().is_empty() && conditions.iter().all(is_decided)
    }
}

impl Plan {
    /// Returns a plan that has a row whenever this one has and whose copies are smaller, if there is one.
    pub fn for_exists(&self) -> Option<Plan> {
        let node = match &**self {
            Node::Project(input, width, outputs) => Node::Project(input.for_exists()?, *width, outputs.clone()),
            Node::Filter(input, conditions) if conditions.iter().all(Expr::is_fixed) => {
                Node::Filter(input.for_exists()?, conditions.clone())
            }
            Node::Filter(input, conditions) => match &**input {
                Node::Search(search) if search.decides(conditions) => {
                    let search = Search { needs_one_row: true, ..Search::clone(search) };
                    Node::Filter(Node::Search(Arc::new(search)).plan(), conditions.clone())
                }
                _ => return None,
            },
            _ => return None,
        };
        Some(node.plan().estimated(self.rows))
    }
}

impl Probe {
    /// Returns the probes that find the rows with these `slots` for `conditions`; none if all rows must be read.
    pub(super) fn all(conditions: &[Expr], slots: &Slots, indexed: &Slots) -> Vec<Probe> {
        let of = |conditions: Vec<&Expr>| Probe::of(&conditions, slots, indexed);
        let single = of(conditions.iter().collect());
        if single.as_ref().is_some_and(Probe::is_narrow) {
            return single.into_iter().collect();
        }
        let mut choices = conditions.iter().filter(|each| each.op == Op::Or && each.args.len() <= PROBES_MAX);
        let arms = choices.find_map(|choice| choice.args.iter().map(|arm| of(arm.terms())).collect::<Option<Vec<_>>>());
        arms.unwrap_or_else(|| single.into_iter().collect())
    }

    /// Whether it has an equality, or both ends of a range.
    pub(super) fn is_narrow(&self) -> bool {
        self.terms[0].comparison == Comparison::Equal || self.has_both_ends()
    }

    /// Makes it use an index on the keys of several of its equalities, if there is one.
    pub(super) fn widen(&mut self, composites: &[Composite]) {
        let count = self.terms.iter().take_while(|term| term.is_equality()).count();
        let equalities = &mut self.terms[..count];
        let is_key = |slot| equalities.iter().any(|term| term.key.as_column() == Some(slot));
        if let Some(slots) = Composite::best(composites, is_key) {
            lead_with(equalities, slots, |term| &term.key);
            self.indexed = Some(0..slots.len());
        }
    }

    pub(super) fn has_both_ends(&self) -> bool {
        self.terms.iter().any(Term::is_lower) && self.terms.iter().any(Term::is_upper)
    }

    fn of(conditions: &[&Expr], slots: &Slots, indexed: &Slots) -> Option<Probe> {
        let (mut terms, bounds): (Vec<Term>, Vec<Term>) = conditions
            .iter()
            .filter_map(|condition| Term::of(condition, slots))
            .partition(|term| term.comparison == Comparison::Equal);
        let lists: Vec<Term> = terms.extract_if(.., |term| term.is_list).collect();
        let is_indexed = |term: &Term| term.key.as_column().is_some_and(|slot| indexed.contains(&slot));
        if let Some(list) = lists.into_iter().max_by_key(is_indexed).filter(|_| terms.is_empty()) {
            return Some(Probe { indexed: is_indexed(&list).then_some(0..1), terms: vec![list] });
        }
        let end = |key: &Expr, is_end: fn(&Term) -> bool| bounds.iter().find(|term| is_end(term) && term.key == *key);
        let ends = |key: &Expr| end(key, Term::is_lower).into_iter().chain(end(key, Term::is_upper));
        if let Some(best) = bounds.iter().max_by_key(|term| (ends(&term.key).count(), is_indexed(term))) {
            terms.extend(ends(&best.key).cloned());
        }
        // One end of a range usually selects far more rows than the equalities before it.
        let is_narrow = terms.iter().filter(|term| term.comparison != Comparison::Equal).count() == 2;
        let first = terms.first()?.comparison;
        let indexed = terms.iter().position(|term| is_indexed(term) && (is_narrow || term.comparison == first));
        Some(Probe { terms, indexed: indexed.map(|at| at..at + 1) })
    }
}

impl Term {
    pub(super) fn of(condition: &Expr, slots: &Slots) -> Option<Term> {
        let [left, right] = &condition.args[..] else { return None };
        let (comparison, is_list) = match &condition.op {
            Op::Compare(comparison) => (*comparison, false),
            Op::Quantified(quantified) if *quantified == Quantified::IN => (Comparison::Equal, true),
            _ => return None,
        };
        let fits = |key: &Expr, value: &Expr| {
            let (own, other) = (key.slots(), value.slots());
            let is_key = !own.is_empty() && own.is_subset(slots) && !key.is_correlated();
            is_key && other.is_disjoint(slots) && (!other.is_empty() || value.is_correlated())
        };
        let (key, comparison, value) = match comparison {
            Comparison::NotEqual => return None,
            _ if condition.is_volatile() => return None,
            comparison if fits(left, right) => (left, comparison, right),
            comparison if fits(right, left) && !is_list => (right, comparison.mirrored(), left),
            _ => return None,
        };
        Some(Term { key: key.clone(), comparison, value: value.clone(), is_list })
    }

    fn is_equality(&self) -> bool {
        self.comparison == Comparison::Equal && !self.is_list
    }

    pub(super) fn is_lower(&self) -> bool {
        matches!(self.comparison, Comparison::Greater | Comparison::GreaterOrEqual)
    }

    pub(super) fn is_upper(&self) -> bool {
        matches!(self.comparison, Comparison::Less | Comparison::LessOrEqual)
    }
}
