//! Formats schema changes, one per line.

use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use vivarium_schema::database;

/// One difference between two schemas.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub struct Change {
    coordinate: String,
    description: String,
    safety: Safety,
}

/// The risk of a change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
enum Safety {
    Safe,
    Access,
    NeedsBackfill,
    Migrate,
    Breaking,
    Warning,
}

impl Safety {
    fn label(self) -> &'static str {
        match self {
            Safety::Safe => "safe",
            Safety::Access => "access",
            Safety::NeedsBackfill => "backfill",
            Safety::Migrate => "migrate",
            Safety::Breaking => "BREAKING",
            Safety::Warning => "warning",
        }
    }
}

impl From<&database::Change> for Change {
    fn from(change: &database::Change) -> Change {
        let safety = match change.safety {
            _ if change.is_warning => Safety::Warning,
            database::Safety::Safe => Safety::Safe,
            database::Safety::Access => Safety::Access,
            database::Safety::NeedsBackfill => Safety::NeedsBackfill,
            database::Safety::Migrate => Safety::Migrate,
            database::Safety::Breaking => Safety::Breaking,
        };
        Change { coordinate: change.coordinate.clone(), description: change.description.clone(), safety }
    }
}

impl Change {
    /// Whether it changes nothing, and only warns of something.
    pub fn is_warning(&self) -> bool {
        self.safety == Safety::Warning
    }
}

/// The warnings of a plan, which [`table`] leaves out.
pub fn warnings(changes: &[Change]) -> impl Iterator<Item = &str> {
    changes.iter().filter(|change| change.is_warning()).map(|change| change.description.as_str())
}

/// The changes as a table.
pub fn table(changes: &[Change]) -> String {
    let changes = Vec::from_iter(changes.iter().filter(|change| !change.is_warning()).cloned());
    let width = width(&changes);
    let line = |change: &Change| {
        format!("{:<8}  {:<width$}  {}\n", change.safety.label(), change.coordinate, change.description)
    };
    changes.iter().map(line).collect()
}

/// Why a schema was not applied. `harm` says what the changes do.
pub fn refusal(changes: &[Change], harm: &str) -> String {
    let width = width(changes);
    let mut out = format!("Nothing was applied: the new schema {harm}.\n\n");
    for change in changes {
        out.push_str(&format!("  {:<width$}  {}\n", change.coordinate, change.description));
    }
    out
}

/// All the options that apply a refused schema: those that were `accepted` already, and one for each breaking change.
pub fn accept_options(accepted: &[String], changes: &[Change]) -> String {
    let breaking = changes.iter().filter(|change| change.safety == Safety::Breaking);
    let mut coordinates = Vec::from_iter(accepted.iter().chain(breaking.map(|change| &change.coordinate)));
    let mut named = BTreeSet::new();
    coordinates.retain(|coordinate| named.insert(*coordinate));
    Vec::from_iter(coordinates.iter().map(|coordinate| format!("--accept {coordinate}"))).join(" ")
}

/// Why a schema with breaking changes was not applied, and which options apply it.
pub fn breaking_refusal(accepted: &[String], changes: &[Change]) -> String {
    let refusal = refusal(changes, "breaks clients or loses data");
    format!("{refusal}\nTo accept these changes, run the command again with: {}", accept_options(accepted, changes))
}

fn width(changes: &[Change]) -> usize {
    changes.iter().map(|change| change.coordinate.chars().count()).max().unwrap_or(0)
}
