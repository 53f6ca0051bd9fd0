//! The tree of a predicate, and its evaluation over one record.

use super::comparison::Test;
use super::{Derivation, Filter, Having, Measure, Route, Serial, json};
use crate::Input;
use crate::catalog::{Field, FieldKind};
use crate::search::{AnalysedTexts, TextMatch, words};
use std::sync::Arc;
use vivarium_storage::meter;
use vivarium_storage::value::RecordRef;
use vivarium_storage::{CollectionId, Document, DocumentId, FieldId, IndexId, Value, ValueRef};

/// The steps of the meter for one condition, without those for its value.
pub const CONDITION_STEPS: usize = 16;

/// The value of a predicate for a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Truth {
    /// It does not hold.
    False,
    /// A compared value is null.
    Unknown,
    /// Undecided until relations have been read.
    Open,
    /// It holds.
    True,
}

impl Truth {
    /// The truth of a condition that is decided.
    pub fn of(holds: bool) -> Truth {
        if holds { Truth::True } else { Truth::False }
    }
    /// The conjunction.
    pub fn and(self, other: Truth) -> Truth {
        match (self, other) {
            (Truth::False, _) | (_, Truth::False) => Truth::False,
            (Truth::Open, _) | (_, Truth::Open) => Truth::Open,
            (Truth::Unknown, _) | (_, Truth::Unknown) => Truth::Unknown,
            (Truth::True, Truth::True) => Truth::True,
        }
    }
    /// The disjunction.
    pub fn or(self, other: Truth) -> Truth {
        self.not().and(other.not()).not()
    }
    /// The negation.
    #[expect(clippy::should_implement_trait, reason = "it reads like `and` and `or`")]
    pub fn not(self) -> Truth {
        match self {
            Truth::False => Truth::True,
            Truth::True => Truth::False,
            undecided => undecided,
        }
    }
}

/// A predicate over a document or an embedded value.
#[derive(Clone, Debug)]
#[allow(missing_docs, reason = "the fields are described with their variants")]
pub enum Predicate {
    /// Every one holds.
    All(Vec<Predicate>),
    /// One of them holds.
    Any(Vec<Predicate>),
    Not(Box<Predicate>),
    /// The record's id is (not) one of these, ascending.
    Id {
        ids: Vec<DocumentId>,
        among: bool,
    },
    /// The value of a field.
    Value {
        field: FieldId,
        test: Test,
    },
    /// A list of scalars or enums.
    List {
        field: FieldId,
        test: ListTest,
    },
    /// The words of a text, or of a list of texts.
    Words {
        field: FieldId,
        test: Arc<TextMatch>,
    },
    /// The current embedded value is (not) null.
    Absent(bool),
    /// An embedded value.
    Embedded {
        field: FieldId,
        predicate: Box<Predicate>,
    },
    /// A list of embedded values.
    Elements {
        field: FieldId,
        quantifier: Quantifier,
        predicate: Box<Predicate>,
    },
    /// A part of a JSON document.
    Json {
        field: FieldId,
        path: Vec<String>,
        test: json::JsonTest,
    },
    /// A relation of the record or of the embedded value: an index into [`Filter::relations`].
    Related(usize),
}

/// A test of a whole list.
#[derive(Clone, Debug)]
pub enum ListTest {
    /// Every one of these is an element.
    HasAll(Vec<Value>),
    /// One of these, which ascend, is an element.
    HasAny(Vec<Value>),
    /// Every element is one of these, ascending.
    ContainedIn(Vec<Value>),
    /// An element passes the test.
    Some(Test),
    /// The list is (not) empty.
    IsEmpty(bool),
    /// Its length passes the test.
    Length(Test),
    /// The list is (not) null.
    IsNull(bool),
}

/// How many elements have to satisfy a predicate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Quantifier {
    /// At least one.
    Some,
    /// All of them.
    Every,
    /// None of them.
    None,
}

/// A relation that a predicate follows.
#[derive(Clone, Debug)]
pub struct Relation {
    /// How the related records are found.
    pub kind: RelationKind,
    /// The collection at the other end.
    pub target: CollectionId,
    /// What must hold of them.
    pub condition: Condition,
    /// Identifies its results.
    pub serial: Serial,
    /// See [`Relation::asking`].
    pub question: Option<Arc<Input>>,
}

impl Relation {
    /// A condition on the records of `target` that `kind` leads to.
    pub fn new(kind: RelationKind, target: CollectionId, condition: Condition) -> Relation {
        Relation { kind, target, condition, serial: Serial::default(), question: None }
    }

    /// For the rules of a shared live query: a `where` on the record itself, whose parameters are not filled in. The view
    /// knows its answers. For code that does not know questions, it holds for no record.
    pub fn asking(collection: CollectionId, question: Input) -> Relation {
        let itself = RelationKind::Route(Arc::new(Route::itself(collection)));
        Relation { question: Some(Arc::new(question)), ..Relation::new(itself, collection, Condition::Exists(false)) }
    }
}

/// How the records at the other end are found.
#[derive(Clone, Debug)]
#[allow(missing_docs, reason = "the fields are described with their variants")]
pub enum RelationKind {
    /// The scope's own field refers to it; the index, if there is one, leads back.
    Reference { field: FieldId, index: Option<IndexId> },
    /// A unique index of the target maps our id to the record that refers to us.
    Unique { index: IndexId, field: FieldId },
    /// An index of the target, keyed by our id.
    Many { index: IndexId, field: FieldId },
    /// Links keyed by our id, and those keyed by theirs.
    Links { index: IndexId, inverse: IndexId },
    /// A computed relation, or a stored one whose records are narrowed or aggregated.
    Route(Arc<Route>),
}

impl RelationKind {
    /// The kind of a stored relation, and the collection that it leads to.
    pub(super) fn of(field: &Field) -> Option<(RelationKind, CollectionId)> {
        Some(match field.kind {
            FieldKind::ToOne { target, index, .. } => (RelationKind::Reference { field: field.id, index }, target),
            FieldKind::OneToOne { target, field, index } => (RelationKind::Unique { index, field }, target),
            FieldKind::OneToMany { target, field, index } => (RelationKind::Many { index, field }, target),
            FieldKind::ManyToMany { target, links, inverse_links, .. } => {
                (RelationKind::Links { index: links, inverse: inverse_links }, target)
            }
            FieldKind::Scalar(_) | FieldKind::Enum(_) | FieldKind::Embedded(_) => return None,
        })
    }
}

/// The condition on the related records.
#[derive(Clone, Debug)]
pub enum Condition {
    /// There is one and it matches.
    Matches(Box<Filter>),
    /// There is one, or there is none.
    Exists(bool),
    /// Some, all or none of them match.
    Quantified(Quantifier, Box<Filter>),
    /// Their number passes the test. Not for a route.
    Count(Test),
    /// Their aggregates pass the test. Only for a route.
    Aggregate(Vec<Measure>, Having),
    /// A derived value passes the test. The route leads to the record itself.
    Value(Arc<Derivation>, Box<Predicate>),
}

/// Where a predicate's fields are looked up.
#[allow(missing_docs, reason = "the fields are described with their variants")]
pub enum Scope<'a> {
    Document {
        document: Document<'a>,
        id: Option<DocumentId>,
    },
    Embedded(RecordRef<'a>),
    /// The value of the only field that a predicate reads.
    Field(ValueRef<'a>),
    /// An absent embedded value: all its fields are null.
    Absent,
}

impl<'a> Scope<'a> {
    /// The scope of a record.
    pub fn document(document: Document<'a>, id: DocumentId) -> Scope<'a> {
        Scope::Document { document, id: Some(id) }
    }
    /// The scope of a document whose id is not known.
    pub fn bare(document: Document<'a>) -> Scope<'a> {
        Scope::Document { document, id: None }
    }
    /// The value of a field.
    pub fn field(&self, field: FieldId) -> ValueRef<'a> {
        match self {
            Scope::Document { document, .. } => document.field(field),
            Scope::Embedded(record) => record.field(field),
            Scope::Field(value) => *value,
            Scope::Absent => ValueRef::Null,
        }
    }
    /// The record's id, if this is the scope of one.
    pub fn id(&self) -> Option<DocumentId> {
        match self {
            Scope::Document { id, .. } => *id,
            Scope::Embedded(_) | Scope::Field(_) | Scope::Absent => None,
        }
    }
    /// The scope of an embedded value.
    pub fn within(value: ValueRef<'a>) -> Scope<'a> {
        match value {
            ValueRef::Record(record) => Scope::Embedded(record),
            _ => Scope::Absent,
        }
    }
}

/// The resolved values of the relations that a predicate follows.
pub trait Resolution {
    /// The value of relation `number` in a scope.
    fn truth(&self, number: usize, scope: &Scope<'_>) -> Truth;
}

/// Nothing is known yet.
pub struct Unresolved;

impl Resolution for Unresolved {
    fn truth(&self, _: usize, _: &Scope<'_>) -> Truth {
        Truth::Open
    }
}

impl Predicate {
    /// Evaluates the predicate in a scope.
    pub fn truth(&self, scope: &Scope<'_>, resolution: &impl Resolution) -> Truth {
        self.evaluate(scope, resolution, &mut AnalysedTexts::default())
    }

    fn evaluate(&self, scope: &Scope<'_>, resolution: &impl Resolution, analysed: &mut AnalysedTexts) -> Truth {
        match self {
            Predicate::All(parts) => {
                let mut all = Truth::True;
                meter::charge(parts.len() * CONDITION_STEPS);
                for part in parts {
                    all = all.and(part.evaluate(scope, resolution, analysed));
                    if all == Truth::False {
                        break;
                    }
                }
                all
            }
            Predicate::Any(parts) => {
                let mut any = Truth::False;
                meter::charge(parts.len() * CONDITION_STEPS);
                for part in parts {
                    any = any.or(part.evaluate(scope, resolution, analysed));
                    if any == Truth::True {
                        break;
                    }
                }
                any
            }
            Predicate::Not(part) => part.evaluate(scope, resolution, analysed).not(),
            Predicate::Id { ids, among } => match scope.id() {
                Some(id) => Truth::of(ids.binary_search(&id).is_ok() == *among),
                None => Truth::Unknown,
            },
            Predicate::Value { field, test } => test.truth(scope.field(*field)),
            Predicate::List { field, test } => test.truth(scope.field(*field)),
            Predicate::Words { field, test } => match scope.field(*field) {
                ValueRef::Null => Truth::Unknown,
                value => Truth::of(analysed.pass(test, &words::texts(value))),
            },
            Predicate::Absent(wanted) => Truth::of(matches!(scope, Scope::Absent) == *wanted),
            Predicate::Embedded { field, predicate } => {
                predicate.evaluate(&Scope::within(scope.field(*field)), resolution, analysed)
            }
            Predicate::Elements { field, quantifier, predicate } => match scope.field(*field) {
                ValueRef::List(list) => {
                    meter::charge(list.len() * CONDITION_STEPS);
                    quantifier.over(list.iter().map(|it| predicate.evaluate(&Scope::within(it), resolution, analysed)))
                }
                _ => Truth::Unknown,
            },
            Predicate::Json { field, path, test } => test.truth(scope.field(*field), path),
            Predicate::Related(number) => resolution.truth(*number, scope),
        }
    }

    /// True when relations have to be read to decide it.
    pub fn follows_relations(&self) -> bool {
        match self {
            Predicate::All(parts) | Predicate::Any(parts) => parts.iter().any(Predicate::follows_relations),
            Predicate::Not(part) => part.follows_relations(),
            Predicate::Embedded { predicate, .. } | Predicate::Elements { predicate, .. } => {
                predicate.follows_relations()
            }
            Predicate::Related(_) => true,
            _ => false,
        }
    }

    /// True when it has `matches` on a field of its own record.
    pub(super) fn matches_words(&self) -> bool {
        match self {
            Predicate::All(parts) | Predicate::Any(parts) => parts.iter().any(Predicate::matches_words),
            Predicate::Not(part) => part.matches_words(),
            Predicate::Embedded { predicate, .. } | Predicate::Elements { predicate, .. } => predicate.matches_words(),
            other => matches!(other, Predicate::Words { .. }),
        }
    }

    /// Marks the relations that stand under an odd number of negations. `is_negated` says that the predicate itself does.
    pub fn mark_negated(&self, is_negated: bool, relations: &mut [bool]) {
        match self {
            Predicate::All(parts) | Predicate::Any(parts) => {
                parts.iter().for_each(|part| part.mark_negated(is_negated, relations));
            }
            Predicate::Not(predicate) | Predicate::Elements { predicate, quantifier: Quantifier::None, .. } => {
                predicate.mark_negated(!is_negated, relations);
            }
            Predicate::Embedded { predicate, .. } | Predicate::Elements { predicate, .. } => {
                predicate.mark_negated(is_negated, relations);
            }
            Predicate::Related(number) => relations[*number] = is_negated,
            _ => {}
        }
    }

    /// Calls `visit` for each scope in which relation `number` would be evaluated.
    pub fn visit_related<'a>(&self, number: usize, scope: &Scope<'a>, visit: &mut impl FnMut(&Scope<'a>)) {
        meter::charge(CONDITION_STEPS);
        match self {
            Predicate::All(parts) | Predicate::Any(parts) => {
                parts.iter().for_each(|part| part.visit_related(number, scope, visit));
            }
            Predicate::Not(part) => part.visit_related(number, scope, visit),
            Predicate::Embedded { field, predicate } => {
                predicate.visit_related(number, &Scope::within(scope.field(*field)), visit);
            }
            Predicate::Elements { field, predicate, .. } => {
                if let ValueRef::List(list) = scope.field(*field) {
                    list.iter().for_each(|element| predicate.visit_related(number, &Scope::within(element), visit));
                }
            }
            Predicate::Related(found) if *found == number => visit(scope),
            _ => {}
        }
    }
}

impl Quantifier {
    /// Whether enough of the elements satisfy the predicate.
    pub fn over(self, truths: impl Iterator<Item = Truth>) -> Truth {
        match self {
            Quantifier::Some => truths.fold(Truth::False, Truth::or),
            Quantifier::Every => truths.fold(Truth::True, Truth::and),
            Quantifier::None => truths.fold(Truth::False, Truth::or).not(),
        }
    }
}

impl ListTest {
    fn truth(&self, value: ValueRef<'_>) -> Truth {
        let list = match (self, value) {
            (ListTest::IsNull(wanted), value) => return Truth::of(value.is_null() == *wanted),
            (_, ValueRef::List(list)) => list,
            _ => return Truth::Unknown,
        };
        let pass = || meter::charge(value.size() + list.len() * CONDITION_STEPS);
        let has = |wanted: &Value| {
            pass();
            list.iter().any(|element| wanted.compare_ref(&element).is_eq())
        };
        match self {
            ListTest::HasAll(wanted) => Truth::of(wanted.iter().all(has)),
            ListTest::HasAny(wanted) => {
                pass();
                Truth::of(list.iter().any(|element| super::comparison::contains(wanted, &element)))
            }
            ListTest::ContainedIn(allowed) => {
                pass();
                Truth::of(list.iter().all(|element| super::comparison::contains(allowed, &element)))
            }
            ListTest::Some(test) => Quantifier::Some.over(list.iter().map(|element| test.truth(element))),
            ListTest::IsEmpty(wanted) => Truth::of(list.is_empty() == *wanted),
            ListTest::Length(test) => test.truth(ValueRef::Int(i64::try_from(list.len()).unwrap_or(i64::MAX))),
            ListTest::IsNull(_) => unreachable!("answered above"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Truth::{self, False, Open, True, Unknown};

    const ALL: [Truth; 4] = [False, Unknown, Open, True];

    #[test]
    fn what_is_open_stays_open_until_it_cannot_matter() {
        for truth in ALL {
            assert_eq!(False.and(truth), False);
            assert_eq!(True.or(truth), True);
            assert_eq!(truth.not().not(), truth);
        }
        // Unknown AND open stays open: a relation may still make it false, and its negation true.
        assert_eq!(Unknown.and(Open), Open);
        assert_eq!(Unknown.or(Open), Open);
        assert_eq!(Unknown.and(True), Unknown);
        assert_eq!(Unknown.or(False), Unknown);
    }
}
