//! Whether a record satisfies a condition, which may depend on a value that cannot be computed.
//!
//! Invariant: only [`Verdict::Yes`] selects a record or grants a right, and no negation turns an undecided verdict into it.

use super::memo::Remembered;
use crate::filter::{Quantifier, Truth};
use vivarium_storage::DocumentId;

/// The result of a condition for one record. The greatest of several verdicts is their disjunction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Verdict {
    /// The condition is false, or compares a null.
    No,
    /// The result depends on a value that cannot be computed.
    Undecided,
    Yes,
}

/// The verdicts on some records, ascending by id. The verdict on any other record is [`Verdict::No`].
#[derive(Default)]
pub(super) struct Verdicts(pub(super) Vec<(DocumentId, Verdict)>);

impl Remembered for Verdict {}

impl Verdict {
    pub(super) fn of(holds: bool) -> Verdict {
        if holds { Verdict::Yes } else { Verdict::No }
    }

    /// The disjunction.
    pub(super) fn any(verdicts: impl Iterator<Item = Verdict>) -> Verdict {
        verdicts.max().unwrap_or(Verdict::No)
    }

    /// The same verdict if `wanted` is true, and otherwise its negation.
    pub(super) fn is(self, wanted: bool) -> Verdict {
        match self {
            Verdict::Undecided => self,
            decided => Verdict::of((decided == Verdict::Yes) == wanted),
        }
    }

    /// `None` if it is undecided.
    pub(super) fn truth(self) -> Option<Truth> {
        (self != Verdict::Undecided).then(|| Truth::of(self == Verdict::Yes))
    }
}

impl Verdicts {
    pub(super) fn of(&self, id: DocumentId) -> Verdict {
        self.0.binary_search_by_key(&id, |(known, _)| *known).map_or(Verdict::No, |at| self.0[at].1)
    }

    /// Whether enough of these records satisfy the condition.
    pub(super) fn over(&self, quantifier: Quantifier, ids: &[DocumentId]) -> Verdict {
        let verdicts = ids.iter().map(|id| self.of(*id));
        match quantifier {
            Quantifier::Some => Verdict::any(verdicts),
            Quantifier::None => Verdict::any(verdicts).is(false),
            Quantifier::Every => verdicts.min().unwrap_or(Verdict::Yes),
        }
    }
}
