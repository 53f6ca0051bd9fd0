//! A planned part of `FROM` with its estimates: how conditions restrict it, and by which method it joins another.

use std::sync::Arc;

use super::{
    Expr, Join, JoinKind, JoinMethod, Node, Op, Plan, Slots,
    composite::{Composite, equated, lead_with},
    condition::{listed, rows_per_value, share},
    order::{FETCH_COST, KEY_COST, Step},
    search::{Probe, Search},
};
use crate::Comparison;

/// An index join that is expected to lose against a hash join gives up after this part of the hash join's cost.
const DOUBTFUL_LOOKUP_SHARE: f64 = 0.125;

pub(super) struct Part {
    pub plan: Plan,
    pub slots: Slots,
    /// The slots of other parts that must be filled before it runs.
    pub needs: Slots,
    /// The slots that support an index lookup.
    pub indexed: Slots,
    pub composites: Vec<Composite>,
    /// The slot that is its table's primary key.
    pub key: Option<usize>,
    /// Its rows before any condition.
    pub size: f64,
    /// The cost of reading it once.
    pub cost: f64,
    /// Whether an index or a search finds its rows.
    pub is_narrowed: bool,
    /// Whether it is no table, so that its size tells nothing of the values in the tables that it joins.
    pub is_computed: bool,
    /// Whether its rows depend on a query around this one.
    pub is_correlated: bool,
    /// Whether the source would refuse to read it, unless it is looked up by an index.
    pub is_refused: bool,
}

impl Part {
    /// Returns a part of which only the estimate of its plan is known.
    pub fn new(plan: Plan, slots: Slots) -> Self {
        let (needs, indexed, size) = (Slots::new(), Slots::new(), plan.rows);
        Self {
            plan,
            slots,
            needs,
            indexed,
            composites: Vec::new(),
            key: None,
            size,
            cost: size,
            is_narrowed: false,
            is_computed: false,
            is_correlated: false,
            is_refused: false,
        }
    }

    /// Applies conditions on its own slots.
    pub fn restricted(mut self, conditions: Vec<Expr>) -> Self {
        let (rows, mut cost) = self.estimate(&conditions);
        // A subquery may return too many values for an index.
        self.is_narrowed |=
            conditions.iter().any(|each| self.listed(each).is_some() && !matches!(each.op, Op::Subquery(_)));
        self.fix_columns(&conditions);
        let mut probes = if conditions.iter().any(Expr::is_correlated) && self.is_stable() {
            Probe::all(&conditions, &self.slots, &self.indexed)
        } else {
            vec![]
        };
        if let [probe] = &mut probes[..] {
            probe.widen(&self.composites);
        }
        if !probes.is_empty() {
            let narrowing = conditions.iter().filter(|each| !each.is_correlated() && !each.is_volatile());
            let narrowing: Vec<Expr> = narrowing.cloned().collect();
            // A copy serves all outer values, so the conditions on them do not make it cheaper.
            let (copied, read) = self.estimate(&narrowing);
            self.is_narrowed |= probes.iter().all(Probe::is_narrow);
            let search = Search { narrowing, cost: (read + copied) as u64, is_join: false, ..self.search(probes) };
            (self.plan, cost) = (Node::Search(Arc::new(search)).plan(), cost.min(rows.max(1.0)));
        }
        let filtered = self.filtered(conditions);
        Self { plan: filtered.plan.estimated(rows), cost, ..filtered }
    }

    /// Applies conditions row by row. Those that run subqueries come last, each for the rows that are left.
    pub fn filtered(self, mut conditions: Vec<Expr>) -> Self {
        let is_correlated = self.is_correlated || conditions.iter().any(Expr::is_correlated);
        let costly: Vec<Expr> = conditions.extract_if(.., |condition| condition.runs_subquery_per_row()).collect();
        let plan = costly.into_iter().fold(self.plan.filtered(conditions), |plan, each| plan.filtered(vec![each]));
        Self { plan, is_correlated, ..self }
    }

    /// Joins `right` to it, as `step` has estimated.
    pub fn join(self, mut right: Part, kind: JoinKind, mut on: Vec<Expr>, step: &Step) -> Part {
        let is_correlated = self.is_correlated || right.is_correlated || on.iter().any(Expr::is_correlated);
        let (mut method, mut looked_up) = (JoinMethod::Lateral, Vec::new());
        if right.needs.is_disjoint(&self.slots) {
            let keys = on.iter().filter_map(|condition| condition.args[1 - self.side(&right, condition)?].as_column());
            if kind != JoinKind::Full {
                looked_up = right.lookup_slots(&Vec::from_iter(keys), step);
            }
            method = right.method(looked_up.len(), step);
            let probes = if method == JoinMethod::Hash { self.probes(&right, kind, &on) } else { Vec::new() };
            if !probes.is_empty() {
                (right.plan, method) = (Node::Search(Arc::new(right.search(probes))).plan(), JoinMethod::Lateral);
            }
        }
        let mut keys = Vec::new();
        if method != JoinMethod::Lateral {
            for mut condition in std::mem::take(&mut on) {
                match self.side(&right, &condition) {
                    Some(at) => keys.push((condition.args.remove(at), condition.args.remove(0))),
                    None => on.push(condition),
                }
            }
        }
        lead_with(&mut keys, &looked_up, |key| &key.1);
        let (left_keys, right_keys) = keys.into_iter().unzip();
        let rows = if kind == JoinKind::Inner { step.rows } else { step.rows.max(self.plan.rows) };
        let (slots, filled) = (&self.slots | &right.slots, right.slots.into_iter().collect());
        // A filter makes the searches of its subqueries for many rows at once, and a join does not.
        let costly: Vec<Expr> =
            on.extract_if(.., |each| kind == JoinKind::Inner && each.runs_subquery_per_row()).collect();
        let (left, conditions) = (self.plan, on);
        let join = Join { left, right: right.plan, kind, slots: filled, left_keys, right_keys, conditions, method };
        Part {
            plan: Node::Join(Arc::new(join)).plan().filtered(costly).estimated(rows),
            needs: &(&self.needs | &right.needs) - &slots,
            slots,
            indexed: if kind == JoinKind::Full { Slots::new() } else { self.indexed },
            composites: if kind == JoinKind::Full { Vec::new() } else { self.composites },
            cost: step.cost,
            is_correlated,
            ..self
        }
    }

    /// Returns about how many of its rows satisfy `conditions`, and the cost of reading them.
    fn estimate(&self, conditions: &[Expr]) -> (f64, f64) {
        let (mut rows, mut cost) = (self.plan.rows, self.cost);
        for condition in conditions {
            let Some((slot, count)) = self.listed(condition) else {
                rows *= share(condition);
                continue;
            };
            let found = (count * if self.key == Some(slot) { 1.0 } else { rows_per_value(self.size) }).min(self.size);
            rows *= found / self.size;
            cost = cost.min(count * KEY_COST as f64 + found * FETCH_COST as f64);
        }
        (rows, cost)
    }

    /// If a condition lists the values of an indexed slot, returns the slot and about how many they are.
    fn listed(&self, condition: &Expr) -> Option<(usize, f64)> {
        listed(condition).filter(|listed| self.indexed.contains(&listed.0))
    }

    /// Whether it returns the same rows whenever it is opened.
    fn is_stable(&self) -> bool {
        !self.is_correlated && self.needs.is_empty()
    }

    fn search(&self, probes: Vec<Probe>) -> Search {
        let (input, slots) = (self.plan.clone(), self.slots.iter().copied().collect());
        Search {
            input,
            slots,
            narrowing: Vec::new(),
            probes,
            cost: self.cost as u64,
            is_join: true,
            needs_one_row: false,
        }
    }

    /// If a condition equates its rows with those of `right`, returns which operand reads its own.
    fn side(&self, right: &Part, condition: &Expr) -> Option<usize> {
        let reads = |at: usize, part: &Part| {
            !condition.args[at].is_fixed() && condition.args[at].slots().is_subset(&part.slots)
        };
        let equates = condition.op == Op::Compare(Comparison::Equal) && condition.args.len() == 2;
        (0..2).find(|at| equates && reads(*at, self) && reads(1 - at, right) && !condition.is_volatile())
    }

    /// Returns those of the slots of a join's `keys` that an index should look up; none if there is no index.
    fn lookup_slots(&self, keys: &[usize], step: &Step) -> Vec<usize> {
        let preferred = step.lookup.map(|lookup| lookup.0).or(self.key);
        let indexed = keys.iter().copied().filter(|slot| self.indexed.contains(slot));
        let single = indexed.min_by_key(|slot| Some(*slot) != preferred);
        match Composite::best(&self.composites, |slot| keys.contains(&slot)) {
            Some(slots) if single.is_none() || single != self.key => slots.to_vec(),
            _ => single.into_iter().collect(),
        }
    }

    /// Returns the method for the right side of a join, in which so many `keys` can be looked up.
    fn method(&self, keys: usize, step: &Step) -> JoinMethod {
        let share = if step.lookup.is_none_or(|lookup| lookup.1) { 1.0 } else { DOUBTFUL_LOOKUP_SHARE };
        let cost_max = ((self.cost + self.plan.rows) * share) as u64;
        if keys == 0 { JoinMethod::Hash } else { JoinMethod::Index { keys, cost_max } }
    }

    /// Where conditions give the first columns of an index one value, the index finds rows by its next column.
    fn fix_columns(&mut self, conditions: &[Expr]) {
        if self.composites.is_empty() {
            return;
        }
        for (slot, _) in conditions.iter().filter_map(equated).filter(|(_, value)| !value.is_correlated()) {
            self.composites.iter_mut().for_each(|index| index.slots.retain(|each| *each != slot));
        }
        self.indexed.extend(self.composites.iter().filter_map(|index| index.slots.first()));
    }

    /// Returns the probes of a search that is better than a hash table of `right`; none if there is none.
    fn probes(&self, right: &Part, kind: JoinKind, on: &[Expr]) -> Vec<Probe> {
        if kind == JoinKind::Full || !right.is_stable() {
            return Vec::new();
        }
        let probes = Probe::all(on, &right.slots, &right.indexed);
        let has_keys = on.iter().any(|condition| self.side(right, condition).is_some());
        // A correlated join runs many times, and would build its hash table each time.
        let is_better = !has_keys || self.is_correlated || probes.iter().any(Probe::has_both_ends);
        if is_better { probes } else { Vec::new() }
    }
}
