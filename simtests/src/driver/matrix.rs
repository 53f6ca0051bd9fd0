//! The detection matrix: runs each planted bug with all checkers muted, so that none hides another's finding.

use super::command::Mutants;
use super::{print_info, process};
use crate::check::{CHECKERS, muted_checkers};
use crate::mutants::Mutant;
use crate::plan::Plan;
use crate::verdict::{Report, Verdict};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// For each checker: in how many runs it detected a planted bug, and in how many it was the only one.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Row {
    seen: BTreeMap<String, (u64, u64)>,
    runs: u64,
}

/// The checkers that found a violation in a run with all of them muted.
pub(super) fn detecting_checkers(report: &Report) -> BTreeSet<&str> {
    let mut detecting_checkers: BTreeSet<&str> = report.noted.iter().map(|found| found.checker.as_str()).collect();
    match &report.verdict {
        Verdict::Fail { violation } => drop(detecting_checkers.insert(&violation.checker)),
        // The driver detects a worker that dies or hangs.
        Verdict::Unknown { .. } => drop(detecting_checkers.insert("driver")),
        Verdict::Pass | Verdict::Invalid { .. } => {}
    }
    detecting_checkers
}

/// The plan with all checkers muted.
pub(super) fn muted(plan: Plan) -> Plan {
    Plan { muted: vec![muted_checkers::ALL.into()], ..plan }
}

impl Row {
    fn add(&mut self, report: &Report) {
        self.runs += 1;
        let detecting_checkers = detecting_checkers(report);
        let is_alone = u64::from(detecting_checkers.len() == 1);
        for checker in detecting_checkers {
            let (seen, alone) = self.seen.entry(checker.to_owned()).or_default();
            (*seen, *alone) = (*seen + 1, *alone + is_alone);
        }
    }
}

/// Runs each planted bug with all checkers muted, and prints which of them detect it.
pub fn print(chosen: &[&Mutant], arguments: &Mutants, limit: Duration) -> bool {
    let mut rows: BTreeMap<String, Row> = BTreeMap::new();
    for mutant in chosen {
        let plans = (1..=arguments.max_seeds).map(|seed| muted(mutant.plan(seed, arguments.time, arguments.images)));
        let row = rows.entry(mutant.label()).or_default();
        process::run_all(plans, arguments.jobs, limit, |_, report| {
            row.add(&report);
            true
        });
        print_info(&format!("{:<50} {}", mutant.label(), line(row)));
    }
    print_info("");
    lines(&rows).iter().for_each(|line| print_info(line));
    rows.values().all(|row| !row.seen.is_empty())
}

fn line(row: &Row) -> String {
    let words: Vec<String> = row.seen.iter().map(|(checker, counts)| format!("{checker} {}", count(*counts))).collect();
    format!("of {} runs: {}", row.runs, if words.is_empty() { "not detected".into() } else { words.join(", ") })
}

/// Runs in which a checker detected the bug, and those in which no other did.
fn count((seen, alone): (u64, u64)) -> String {
    if alone > 0 { format!("{seen} ({alone} alone)") } else { seen.to_string() }
}

/// The table, then the bugs that each checker detects alone, and the checkers that never do.
fn lines(rows: &BTreeMap<String, Row>) -> Vec<String> {
    let checkers: BTreeSet<&str> = rows.values().flat_map(|row| row.seen.keys().map(String::as_str)).collect();
    let mut lines = vec![format!("| mutant | {} |", checkers.iter().copied().collect::<Vec<_>>().join(" | "))];
    lines.push(format!("|---|{}", "---|".repeat(checkers.len())));
    let mut alone: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for (mutant, row) in rows {
        let counts = checkers.iter().map(|checker| row.seen.get(*checker).copied().map_or(String::new(), count));
        lines.push(format!("| `{mutant}` of {} | {} |", row.runs, counts.collect::<Vec<_>>().join(" | ")));
        let only = row.seen.iter().filter(|(_, (_, alone))| *alone > 0);
        only.for_each(|(checker, _)| alone.entry(checker).or_default().push(mutant.as_str()));
    }
    lines.push(String::new());
    let words = alone.iter().map(|(checker, mutants)| format!("{checker} is alone with {}", mutants.join(", ")));
    lines.extend(words);
    let never: Vec<&str> = CHECKERS.iter().copied().filter(|checker| !alone.contains_key(checker)).collect();
    lines.push(format!("never alone: {}", if never.is_empty() { "none".into() } else { never.join(", ") }));
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_table_names_the_sole_detector() {
        let row = |seen: &[(&str, u64, u64)]| Row {
            runs: 5,
            seen: seen.iter().map(|(checker, seen, alone)| ((*checker).to_owned(), (*seen, *alone))).collect(),
        };
        let both = row(&[("elle", 2, 0), ("certificate", 3, 1)]);
        let rows = [("a-1", both), ("a-2", row(&[("certificate", 1, 1)])), ("a-3", row(&[]))];
        let lines = lines(&rows.into_iter().map(|(label, row)| (label.to_owned(), row)).collect());
        let (last, table) = lines.split_last().unwrap();
        assert!(last.starts_with("never alone: access, backup, bank,") && !last.contains("certificate"), "{last}");
        assert_eq!(
            table,
            [
                "| mutant | certificate | elle |",
                "|---|---|---|",
                "| `a-1` of 5 | 3 (1 alone) | 2 |",
                "| `a-2` of 5 | 1 (1 alone) |  |",
                "| `a-3` of 5 |  |  |",
                "",
                "certificate is alone with a-1, a-2",
            ]
        );
    }
}
