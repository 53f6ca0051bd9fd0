//! Remarks about what an import omits or changes, and their summary.

use std::collections::BTreeMap;

/// The kinds that change what the data means or who can access it, most urgent first.
const URGENT_KINDS: [&str; 10] = [
    "foreign key",
    "table",
    "policy",
    "grant",
    "trigger",
    "unique key",
    "constraint",
    "check",
    "generated column",
    "default",
];
/// The kinds that seldom need any action.
const ROUTINE_KINDS: [&str; 7] =
    ["index", "column type", "table name", "partition", "sequence", "comment", "declaration"];
/// The most objects that one line of a summary names.
const OBJECTS_SHOWN: usize = 5;
/// The most lines of a summary. The SDL has all remarks.
const LINES_SHOWN: usize = 50;

/// One source object that is omitted or changed.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, serde::Serialize)]
pub struct Remark {
    /// What it is, in the singular: `view`, `column type`.
    pub kind: String,
    /// Its name.
    pub object: String,
    /// What becomes of it.
    pub outcome: String,
    /// It is a foreign key between two imported tables that is not enforced here.
    pub loses_relation: bool,
}

impl Remark {
    pub(super) fn new(kind: &str, object: impl ToString, outcome: impl Into<String>) -> Remark {
        Remark { kind: kind.to_owned(), object: object.to_string(), outcome: outcome.into(), loses_relation: false }
    }

    /// Lower numbers need attention sooner.
    fn urgency(&self) -> usize {
        let position = |kinds: &[&str]| kinds.iter().position(|kind| *kind == self.kind);
        let routine = || position(&ROUTINE_KINDS).map(|at| URGENT_KINDS.len() + 1 + at);
        position(&URGENT_KINDS).or_else(routine).unwrap_or(URGENT_KINDS.len())
    }
}

/// Counts and lists remarks, most urgent first. Those of one kind with the same outcome share a line.
pub fn summary(remarks: &[Remark]) -> String {
    let mut counts: BTreeMap<(usize, &str), usize> = BTreeMap::new();
    let mut groups: BTreeMap<(usize, &str, bool, &str), Vec<&str>> = BTreeMap::new();
    for remark in remarks {
        *counts.entry((remark.urgency(), remark.kind.as_str())).or_default() += 1;
        let group = (remark.urgency(), remark.kind.as_str(), !remark.loses_relation, remark.outcome.as_str());
        groups.entry(group).or_default().push(&remark.object);
    }

    let counts = Vec::from_iter(counts.iter().map(|((_, kind), count)| format!("{kind} ({count})")));
    let mut text = format!("Not carried over unchanged: {}.\n", counts.join(", "));
    for ((_, kind, _, outcome), objects) in groups.iter().take(LINES_SHOWN) {
        let (shown, others) = objects.split_at(objects.len().min(OBJECTS_SHOWN));
        let more = if others.is_empty() { String::new() } else { format!(" and {} more", others.len()) };
        text += &format!("  {}\n", Remark::new(kind, shown.join(", ") + &more, *outcome));
    }
    if groups.len() > LINES_SHOWN || groups.values().any(|objects| objects.len() > OBJECTS_SHOWN) {
        text += "  The schema that --dry-run writes lists all of them in comments.\n";
    }
    text
}

/// One line, whatever the names hold: it goes into comments of the SDL and onto terminals.
impl std::fmt::Display for Remark {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Remark { kind, object, outcome, .. } = self;
        f.write_str(&format!("{kind} {object}: {outcome}").replace(char::is_control, " "))
    }
}
