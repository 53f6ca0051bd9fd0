//! Evaluates a predicate for all rows of a segment at once, in loops that the compiler vectorises.
//!
//! Invariant: each row gets the truth that [`Predicate::truth`] gives its document. As there, a costly test does
//! not run on rows that earlier conditions have decided, so its time tells nothing about rows that a rule hides.

use super::{Operator, Predicate, Scope, Test, Truth, Unresolved};
use vivarium_storage::document::{Column, Segment};
use vivarium_storage::meter;
use vivarium_storage::runtime::mutant;
use vivarium_storage::{DocumentId, FieldId, Value, ValueRef};

/// Truths as numbers, so that AND is the minimum and OR the maximum.
const FALSE: u8 = 0;
const UNKNOWN: u8 = 1;
const TRUE: u8 = 2;
/// Rows that are skipped together if none of them matches.
const LANES: usize = 32;

impl Predicate {
    /// The predicate that is always true, or always false.
    pub fn constant(holds: bool) -> Predicate {
        if holds { Predicate::All(Vec::new()) } else { Predicate::Any(Vec::new()) }
    }

    /// Whether a reference is one of the ascending `ids`. Like a relation, and unlike a comparison, it is false for null.
    pub fn refers_to(field: FieldId, ids: impl Iterator<Item = DocumentId>) -> Predicate {
        let is_set = Predicate::Value { field, test: Test::of(Operator::IsNull(false)) };
        let is_listed = Predicate::Value { field, test: Test::of(Operator::In(ids.map(Value::Uuid).collect())) };
        Predicate::All(vec![is_set, is_listed])
    }

    /// A copy with another predicate in place of each relation of the record itself. `replace` gets the number of the
    /// relation, and whether it stands under an odd number of negations. Relations in embedded values stay.
    pub fn with_relations(&self, replace: &mut impl FnMut(usize, bool) -> Predicate) -> Predicate {
        self.replace_relations(false, replace)
    }

    /// Adds the fields of the record that it reads. It must follow no relation.
    pub fn add_fields(&self, fields: &mut Vec<FieldId>) {
        match self {
            Predicate::All(parts) | Predicate::Any(parts) => parts.iter().for_each(|part| part.add_fields(fields)),
            Predicate::Not(part) => part.add_fields(fields),
            leaf => fields.extend(leaf.field()),
        }
    }

    /// Whether it reads the record's id.
    pub fn reads_id(&self) -> bool {
        match self {
            Predicate::All(parts) | Predicate::Any(parts) => parts.iter().any(Predicate::reads_id),
            Predicate::Not(part) => part.reads_id(),
            leaf => matches!(leaf, Predicate::Id { .. }),
        }
    }

    /// The rows that are true in `matches` and satisfy all of `predicates`, ascending. The segment has the fields and the
    /// ids that they read.
    pub fn matching_among(predicates: &[&Predicate], segment: &Segment, mut matches: Vec<bool>) -> Vec<u32> {
        for predicate in predicates {
            predicate.retain_rows(segment, &mut matches);
        }
        let mut rows = Vec::new();
        for (first, lanes) in (0..).step_by(LANES).zip(matches.chunks(LANES)) {
            if lanes.iter().fold(false, |any, matches| any | matches) {
                rows.extend((first..).zip(lanes).filter(|(_, matches)| **matches).map(|(row, _)| row));
            }
        }
        rows
    }

    /// Clears those of a segment's `rows` that do not satisfy it.
    pub fn retain_rows(&self, segment: &Segment, rows: &mut [bool]) {
        let truths = self.truths(segment, rows);
        rows.iter_mut().zip(truths).for_each(|(matches, truth)| *matches &= truth == TRUE);
    }

    fn replace_relations(&self, is_negated: bool, replace: &mut dyn FnMut(usize, bool) -> Predicate) -> Predicate {
        match self {
            Predicate::All(parts) => {
                Predicate::All(parts.iter().map(|part| part.replace_relations(is_negated, replace)).collect())
            }
            Predicate::Any(parts) => {
                Predicate::Any(parts.iter().map(|part| part.replace_relations(is_negated, replace)).collect())
            }
            Predicate::Not(part) => Predicate::Not(Box::new(part.replace_relations(!is_negated, replace))),
            Predicate::Related(number) => replace(*number, is_negated),
            leaf => leaf.clone(),
        }
    }

    fn field(&self) -> Option<FieldId> {
        match self {
            Predicate::Value { field, .. }
            | Predicate::List { field, .. }
            | Predicate::Words { field, .. }
            | Predicate::Embedded { field, .. }
            | Predicate::Elements { field, .. }
            | Predicate::Json { field, .. } => Some(*field),
            Predicate::All(_) | Predicate::Any(_) | Predicate::Not(_) => None,
            Predicate::Id { .. } | Predicate::Absent(_) | Predicate::Related(_) => None,
        }
    }

    /// The field, if all its conditions are `matches` on the same one.
    fn searched_field(&self) -> Option<FieldId> {
        match self {
            Predicate::Words { field, .. } => Some(*field),
            Predicate::Not(part) => part.searched_field(),
            Predicate::All(parts) | Predicate::Any(parts) => {
                let (first, others) = parts.split_first()?;
                first.searched_field().filter(|field| others.iter().all(|part| part.searched_field() == Some(*field)))
            }
            _ => None,
        }
    }

    /// The truth of each row that is `needed`. The others get any.
    fn truths(&self, segment: &Segment, needed: &[bool]) -> Vec<u8> {
        meter::charge(needed.len());
        // Row by row, so that a text is analysed once.
        if let Some(field) = self.searched_field() {
            return self.column_truths(segment.column(field), needed);
        }
        match self {
            Predicate::All(parts) => combine(parts, segment, needed, FALSE, u8::min),
            Predicate::Any(parts) => combine(parts, segment, needed, TRUE, u8::max),
            Predicate::Not(part) => part.truths(segment, needed).into_iter().map(|truth| TRUE - truth).collect(),
            Predicate::Id { ids, among } => {
                segment.ids().iter().map(|id| TRUE * u8::from(ids.binary_search(id).is_ok() == *among)).collect()
            }
            leaf => match leaf.field() {
                Some(field) => leaf.column_truths(segment.column(field), needed),
                None => vec![leaf.truth_of(ValueRef::Null); needed.len()],
            },
        }
    }

    fn column_truths(&self, column: &Column, needed: &[bool]) -> Vec<u8> {
        let codes = column.codes().iter();
        if let Some((start, end)) = self.code_range(column) {
            let null = if mutant("column-null-compares-false") { FALSE } else { self.truth_of(ValueRef::Null) };
            let count = end.saturating_sub(start);
            return codes
                .map(|code| TRUE * u8::from(code.wrapping_sub(start) < count) + null * u8::from(*code == 0))
                .collect();
        }
        let mut by_code = vec![None; (column.code_count() as usize).min(codes.len() + 1)];
        let mut truth = |code: u32| match by_code.get_mut(code as usize) {
            Some(known) => *known.get_or_insert_with(|| self.truth_of(column.value(code))),
            None => self.truth_of(column.value(code)),
        };
        codes.zip(needed).map(|(code, is_needed)| if *is_needed { truth(*code) } else { FALSE }).collect()
    }

    /// The start and the end of the codes that pass, null apart, if they are consecutive.
    fn code_range(&self, column: &Column) -> Option<(u32, u32)> {
        let (Predicate::Value { test, .. }, true) = (self, column.is_sorted()) else { return None };
        let at = |operand: &Value| column.partition_point(|value| operand.compare_ref(&value).is_gt());
        let past = |operand: &Value| column.partition_point(|value| operand.compare_ref(&value).is_ge());
        test.operators.iter().try_fold((1, column.code_count()), |(start, end), operator| match operator {
            Operator::Equal(operand) => Some((at(operand).max(start), past(operand).min(end))),
            Operator::Less(operand) => Some((start, at(operand).min(end))),
            Operator::LessOrEqual(operand) => Some((start, past(operand).min(end))),
            Operator::Greater(operand) => Some((past(operand).max(start), end)),
            Operator::GreaterOrEqual(operand) => Some((at(operand).max(start), end)),
            Operator::IsNull(wanted) => Some((start, if *wanted { 0 } else { end })),
            Operator::NotEqual(_) | Operator::In(_) | Operator::NotIn(_) | Operator::Text(_) => None,
            Operator::Within(_) | Operator::Near(_) => None,
        })
    }

    fn truth_of(&self, value: ValueRef<'_>) -> u8 {
        match self.truth(&Scope::Field(value), &Unresolved) {
            Truth::False => FALSE,
            Truth::Unknown => UNKNOWN,
            Truth::True => TRUE,
            Truth::Open => unreachable!("a predicate over columns follows no relation"),
        }
    }
}

/// Applies AND or OR, for which one part with the truth `decisive` decides a row.
fn combine(
    parts: &[Predicate],
    segment: &Segment,
    needed: &[bool],
    decisive: u8,
    operator: impl Fn(u8, u8) -> u8,
) -> Vec<u8> {
    let (mut all, mut needed) = (vec![TRUE - decisive; needed.len()], needed.to_vec());
    for part in parts {
        let truths = part.truths(segment, &needed);
        for ((all, is_needed), truth) in all.iter_mut().zip(&mut needed).zip(truths) {
            *all = operator(*all, truth);
            *is_needed &= *all != decisive;
        }
    }
    all
}
