//! What a restore has brought back, and what it could not.

use serde::{Deserialize, Serialize};

/// Records named per loss. The report is stored with every page, so it has to stay small.
const NAMED_MAX: usize = 100;
/// A detail may quote a value of any length.
const DETAIL_CHARS_MAX: usize = 300;

/// The result of an undrop or a restore.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RestoreReport {
    /// The collections and fields that were asked for.
    pub names: Vec<String>,
    /// The collections and fields that were added to the schema.
    pub declared: Vec<String>,
    /// Records that came back.
    pub records: u64,
    /// Records of the chosen collections that were there already, and stay as they are.
    pub existing: u64,
    /// Values and references that came back into records where they were null.
    pub values: u64,
    /// Links that came back.
    pub links: u64,
    /// What could not come back.
    pub losses: Vec<Loss>,
    /// Data is missing that `losses` cannot count, or the declarations stay closed. `notes` has the reasons.
    pub incomplete: bool,
    /// What else differs from before, one sentence each.
    pub notes: Vec<String>,
}

/// Records, values or links that could not come back for one reason.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Loss {
    /// A collection for records, a field for values and links.
    pub coordinate: String,
    /// Why.
    pub reason: String,
    /// How many.
    pub count: u64,
    /// The ids of the first 100 records. A link has the ids of both ends, separated by a space.
    pub ids: Vec<String>,
    /// More about the first of them.
    pub detail: Option<String>,
}

/// Why one record, value or link cannot come back.
pub(super) struct Cause {
    /// One of few texts, by which losses are grouped.
    reason: String,
    detail: Option<String>,
}

impl Cause {
    pub(super) fn new(reason: impl Into<String>) -> Cause {
        Cause { reason: reason.into(), detail: None }
    }

    pub(super) fn with_detail(self, detail: Option<String>) -> Cause {
        Cause { detail, ..self }
    }

    pub(super) fn unfit(detail: &str) -> Cause {
        let detail = Some(detail.chars().take(DETAIL_CHARS_MAX).collect());
        Cause { reason: "it does not fit the current schema".to_owned(), detail }
    }
}

impl RestoreReport {
    pub(super) fn lose(&mut self, coordinate: &str, Cause { reason, detail }: Cause, id: String) {
        match self.losses.iter_mut().find(|loss| loss.coordinate == coordinate && loss.reason == reason) {
            Some(loss) => {
                loss.count += 1;
                if loss.ids.len() < NAMED_MAX {
                    loss.ids.push(id);
                }
            }
            None => {
                self.losses.push(Loss { coordinate: coordinate.to_owned(), reason, count: 1, ids: vec![id], detail })
            }
        }
    }

    /// Notes why the result is incomplete.
    pub(super) fn fall_short(&mut self, sentence: String) {
        self.incomplete = true;
        self.note(sentence);
    }

    pub(super) fn note(&mut self, sentence: String) {
        if !self.notes.contains(&sentence) {
            self.notes.push(sentence);
        }
    }
}
