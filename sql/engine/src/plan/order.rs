//! Chooses the order of inner joins, by a beam search over estimated costs. A cost of 1 is that of one scanned row.
//! Nothing is known about values but the sizes of tables and their keys, so a join is taken to follow a foreign key.

use std::{cmp::Ordering, collections::BTreeMap};

use super::{
    COMPUTED_ROWS, Expr, Op, Slots,
    condition::{BOUND_SHARE, OTHER_SHARE},
    part::Part,
    search::Probe,
};
use crate::Comparison;

/// The cost of looking up one key in an index, and of fetching one row that it finds.
pub(crate) const KEY_COST: u64 = 4;
pub(crate) const FETCH_COST: u64 = 3;
/// The cost of planning and opening one scan.
pub(crate) const OPEN_COST: u64 = 50;
/// The cost of putting a row into a hash table, and of passing one on.
const HASH_COST: f64 = 1.5;
const PASS_COST: f64 = 0.3;
/// More rows may not fit in a statement's memory, so hashing them counts as this many times as dear.
const HASHED_ROWS_MAX: f64 = 500_000.0;
const OVERFLOW_FACTOR: f64 = 10.0;
/// The partial orders that are kept at each step, times the number of relations. Up to 8 relations, that is all.
const BEAM_RELATIONS_MAX: usize = 560;
/// The most bounds of one join among which a range is looked for.
const BOUNDS_MAX: usize = 16;

/// A set of parts, by their positions.
type Mask = u128;

/// The parts of a join, and how its conditions connect them.
pub(super) struct Graph<'a> {
    parts: &'a [Part],
    classes: Vec<Class>,
    /// For each part, the conditions that read it and are in no class.
    links: Vec<Vec<Link>>,
    /// For each part, those that it reads laterally.
    needs: Vec<Mask>,
}

/// Slots that conditions equate.
struct Class {
    /// Each slot, with its part.
    members: Vec<(usize, usize)>,
    /// The pairs of parts that a written condition equates.
    written: Vec<Mask>,
    parts: Mask,
    /// About how many different values there are.
    values: f64,
}

struct Link {
    others: Mask,
    reach: Reach,
    /// Whether an index of the part serves it.
    is_indexed: bool,
}

/// How a condition finds the rows of a part.
#[derive(PartialEq)]
enum Reach {
    Equal,
    /// A bound on this expression.
    Lower(Expr),
    Upper(Expr),
    None,
}

/// One more part in an order.
#[derive(Clone, Copy)]
pub(super) struct Step {
    pub part: usize,
    /// The rows and the cost of all steps up to this one.
    pub rows: f64,
    pub cost: f64,
    /// How many of them read a part in a way that the source refuses. It counts before any cost.
    refusals: usize,
    /// The slot in which to look up keys, and whether that is likely to be cheaper than reading the whole part.
    pub lookup: Option<(usize, bool)>,
    /// 2 if the matches of a left row are found without trying all rows, 1 if any condition applies, else 0.
    linkage: u8,
}

impl<'a> Graph<'a> {
    pub fn new(parts: &'a [Part], conditions: &[Expr]) -> Self {
        let owners: BTreeMap<usize, usize> =
            parts.iter().enumerate().flat_map(|(at, part)| part.slots.iter().map(move |slot| (*slot, at))).collect();
        let mask = |slots: &Slots| -> Mask {
            slots.iter().filter_map(|slot| owners.get(slot)).fold(0, |mask, at| mask | bit(*at))
        };
        let needs = parts.iter().map(|part| mask(&part.needs)).collect();
        let mut graph = Graph { parts, classes: Vec::new(), links: parts.iter().map(|_| Vec::new()).collect(), needs };
        for condition in conditions {
            let member = |expr: &Expr| expr.as_slot().and_then(|slot| Some((*owners.get(&slot)?, slot)));
            if let (Op::Compare(Comparison::Equal), [left, right]) = (&condition.op, &condition.args[..])
                && let (Some(left), Some(right)) = (member(left), member(right))
            {
                graph.equate([left, right]);
                continue;
            }
            let read = mask(&condition.slots());
            for at in (0..parts.len()).filter(|at| read & bit(*at) != 0 && read != bit(*at)) {
                graph.links[at].push(Link::new(condition, &parts[at], read & !bit(at)));
            }
        }
        for class in &mut graph.classes {
            let sizes = || class.members.iter().map(|(at, slot)| (parts[*at].size, parts[*at].key == Some(*slot)));
            let of_keys = sizes().filter(|size| size.1).map(|size| size.0).reduce(f64::max);
            // A short list has only some of the values of a table's column.
            let values = |part: &Part| if part.is_computed { part.size.max(COMPUTED_ROWS) } else { part.size };
            let fewest = class.members.iter().map(|member| values(&parts[member.0])).fold(f64::MAX, f64::min);
            class.values = of_keys.unwrap_or(fewest);
        }
        graph
    }

    /// Returns the cheapest order that was found. `first` and `measured` are as in [`Planner`](super::Planner).
    pub fn order(&self, first: Option<usize>, measured: Option<usize>) -> Vec<Step> {
        let rank = |at: &usize| match &self.parts[*at] {
            // It is read anew for each outer row in any order, whereas a search can keep the other parts.
            part if part.is_correlated && part.indexed.is_empty() => 0,
            part if part.is_narrowed => 0,
            part if first.is_some_and(|slot| part.indexed.contains(&slot)) => 1,
            part if measured.is_some_and(|slot| part.slots.contains(&slot)) => 1,
            _ => 2,
        };
        let possible = || (0..self.parts.len()).filter(|at| self.needs[*at] == 0);
        let mut starts: Vec<usize> = possible().collect();
        let best = starts.iter().map(rank).min();
        // A short list narrows the table that it joins, as a condition does.
        let may_list = best == Some(0) && !self.parts.iter().any(|part| part.is_correlated);
        let is_list = |part: &Part| may_list && part.is_computed && part.plan.rows < COMPUTED_ROWS;
        let is_linked = |at: &usize| self.classes.iter().any(|class| class.parts & bit(*at) != 0);
        starts.retain(|at| Some(rank(at)) == best || is_list(&self.parts[*at]) && is_linked(at));
        if self.classes.is_empty() && self.links.iter().all(Vec::is_empty) {
            starts.truncate(1);
        }
        let preferred = self.cheapest(starts);
        if preferred.last().is_none_or(|last| last.refusals == 0) {
            return preferred;
        }
        let allowed = self.cheapest(possible().collect());
        if allowed.last().is_some_and(|last| last.refusals == 0) { allowed } else { preferred }
    }

    /// Returns the cheapest order that was found among those that begin with one of these parts.
    fn cheapest(&self, starts: Vec<usize>) -> Vec<Step> {
        let count = self.parts.len();
        let mut beam: Vec<(Mask, Vec<Step>)> = starts.into_iter().map(|at| (bit(at), vec![self.start(at)])).collect();
        for length in 1..count {
            let mut cheapest: BTreeMap<Mask, (usize, Step)> = BTreeMap::new();
            for (from, (joined, steps)) in beam.iter().enumerate() {
                for step in self.choices(*joined, &steps[length - 1]) {
                    let known = cheapest.entry(joined | bit(step.part)).or_insert((from, step));
                    if step.compare(&known.1).is_lt() {
                        *known = (from, step);
                    }
                }
            }
            let mut kept = Vec::from_iter(cheapest);
            kept.sort_by(|(_, (_, left)), (_, (_, right))| left.compare(right));
            kept.truncate(BEAM_RELATIONS_MAX / count);
            let longer =
                |(joined, (from, step)): (Mask, (usize, Step))| (joined, [&beam[from].1[..], &[step]].concat());
            beam = kept.into_iter().map(longer).collect();
        }
        beam.pop().map(|order| order.1).unwrap_or_default()
    }

    pub fn start(&self, at: usize) -> Step {
        let part = &self.parts[at];
        Step {
            part: at,
            rows: part.plan.rows,
            cost: part.cost,
            refusals: part.is_refused.into(),
            lookup: None,
            linkage: 0,
        }
    }

    /// Estimates the join of the parts in `joined`, which ended with `last`, with one more.
    pub fn step(&self, joined: Mask, last: &Step, next: usize) -> Step {
        let part = &self.parts[next];
        let (mut values, mut best) = (1.0, None::<(usize, f64)>);
        let mut is_direct = !part.needs.is_empty();
        for class in self.classes.iter().filter(|class| class.parts & joined != 0 && class.parts & bit(next) != 0) {
            (values, is_direct) = (values * class.values, true);
            for (_, slot) in class.members.iter().filter(|member| part.indexed.contains(&member.1)) {
                let found = if part.key == Some(*slot) { 1.0 } else { (part.size / class.values).max(1.0) };
                best = best.filter(|best| best.1 <= found).or(Some((*slot, found)));
            }
        }
        for (slot, found) in self.composite_lookups(joined, next) {
            best = best.filter(|best| best.1 <= found).or(Some((slot, found)));
        }
        let applied: Vec<&Link> = self.links[next].iter().filter(|link| link.others & !joined == 0).collect();
        let bounds = applied.iter().filter(|link| matches!(link.reach, Reach::Lower(_) | Reach::Upper(_)));
        let bounds: Vec<&Link> = bounds.take(BOUNDS_MAX).copied().collect();
        let range = bounds.iter().find(|lower| bounds.iter().any(|upper| lower.begins(upper)));
        let equal = applied.iter().filter(|link| link.reach == Reach::Equal).max_by_key(|link| link.is_indexed);
        if equal.is_some() {
            (values, is_direct) = (values * part.size, true);
        } else if range.is_some() {
            (values, is_direct) = (values * part.size.sqrt(), true);
        } else if !bounds.is_empty() {
            values /= BOUND_SHARE;
        }
        // An equality may have few values, so an order in which a search also serves the bounds is safer.
        let tested = if range.is_some() { 0.0 } else { last.rows * bounds.len() as f64 };
        let searched = equal.or(range).filter(|link| link.is_indexed).map(|_| last.rows * OPEN_COST as f64);
        let share = if applied.iter().any(|link| link.reach == Reach::None) { OTHER_SHARE } else { 1.0 };
        let pairs = last.rows * part.plan.rows / values.min(part.size);
        let hashed = part.plan.rows * HASH_COST * if part.plan.rows > HASHED_ROWS_MAX { OVERFLOW_FACTOR } else { 1.0 };
        let read = if part.needs.is_empty() { part.cost + hashed } else { last.rows * part.cost };
        let lookup = best.map(|(slot, found)| (slot, last.rows * (KEY_COST as f64 + found * FETCH_COST as f64)));
        let found = lookup.map(|lookup| lookup.1).into_iter().chain(searched).fold(read, f64::min);
        Step {
            part: next,
            rows: (pairs * share).clamp(1.0, super::ROWS_MAX),
            cost: last.cost + found + (last.rows + pairs) * PASS_COST + tested,
            refusals: last.refusals + usize::from(part.is_refused && lookup.is_none() && searched.is_none()),
            lookup: lookup.map(|(slot, cost)| (slot, cost < read)),
            linkage: if is_direct { 2 } else { u8::from(!applied.is_empty()) },
        }
    }

    /// Returns the equalities between the steps' last part and the earlier ones that follow from those written.
    pub fn implied(&self, steps: &[Step]) -> Vec<Expr> {
        let Some((last, earlier)) = steps.split_last() else { return Vec::new() };
        let (next, joined) = (bit(last.part), earlier.iter().fold(0, |mask, step| mask | bit(step.part)));
        let equality = |class: &Class| {
            let member = |parts: Mask| class.members.iter().find(|member| bit(member.0) & parts != 0);
            let is_written = class.written.iter().any(|pair| pair & next != 0 && pair & joined != 0);
            let (left, right) = (member(joined)?, member(next).filter(|_| !is_written)?);
            Some(Expr::slot(left.1).equals(Expr::slot(right.1)))
        };
        self.classes.iter().filter_map(equality).collect()
    }

    /// Returns the first slot of each index of a part that the joined parts have values for, and the rows for one key.
    fn composite_lookups(&self, joined: Mask, next: usize) -> impl Iterator<Item = (usize, f64)> {
        let part = &self.parts[next];
        let values = move |slot: usize| {
            let mut linked = self.classes.iter().filter(|class| class.parts & joined != 0);
            linked.find(|class| class.members.contains(&(next, slot))).map(|class| class.values)
        };
        part.composites.iter().filter_map(move |index| {
            let slots = index.leading(|slot| values(slot).is_some());
            let keys: f64 = slots.iter().filter_map(|slot| values(*slot)).product();
            let is_key = index.is_unique && slots.len() == index.slots.len();
            Some((*slots.first()?, if is_key { 1.0 } else { (part.size / keys).max(1.0) }))
        })
    }

    /// Returns the next steps that are best linked: estimates may be wrong, and a cross join is then quadratic.
    fn choices(&self, joined: Mask, last: &Step) -> Vec<Step> {
        let ready = (0..self.parts.len()).filter(|at| joined & bit(*at) == 0 && self.needs[*at] & !joined == 0);
        let mut steps: Vec<Step> = ready.map(|at| self.step(joined, last, at)).collect();
        let best = steps.iter().map(|step| step.linkage).max();
        steps.retain(|step| Some(step.linkage) == best);
        if best == Some(0) {
            steps.truncate(1);
        }
        steps
    }

    fn equate(&mut self, pair: [(usize, usize); 2]) {
        let parts = bit(pair[0].0) | bit(pair[1].0);
        let mut class = Class { members: pair.into(), written: vec![parts], parts, values: 1.0 };
        for known in self.classes.extract_if(.., |known| pair.iter().any(|member| known.members.contains(member))) {
            class.members.extend(known.members.into_iter().filter(|member| !pair.contains(member)));
            class.written.extend(known.written);
            class.parts |= known.parts;
        }
        self.classes.push(class);
    }
}

impl Step {
    /// Orders the last steps of two orders, the better first.
    fn compare(&self, other: &Step) -> Ordering {
        self.refusals.cmp(&other.refusals).then(self.cost.total_cmp(&other.cost))
    }
}

impl Link {
    fn new(condition: &Expr, part: &Part, others: Mask) -> Link {
        let probes = Probe::all(std::slice::from_ref(condition), &part.slots, &part.indexed);
        let reach = match &probes[..] {
            [] => Reach::None,
            _ if probes.iter().all(Probe::is_narrow) => Reach::Equal,
            [probe] if probe.terms[0].is_lower() => Reach::Lower(probe.terms[0].key.clone()),
            [probe] => Reach::Upper(probe.terms[0].key.clone()),
            _ => Reach::None,
        };
        Link { others, reach, is_indexed: probes.iter().all(|probe| probe.indexed.is_some()) }
    }

    /// Whether it is the lower end of a range whose upper end is `other`.
    fn begins(&self, other: &Link) -> bool {
        matches!((&self.reach, &other.reach), (Reach::Lower(key), Reach::Upper(upper)) if key == upper)
    }
}

pub(super) fn bit(at: usize) -> Mask {
    1 << at
}
