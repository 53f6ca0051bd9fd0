//! Muted checkers: their findings are recorded and the run continues, which shows what the others detect by themselves.
//!
//! Without a muted checker nothing here has an effect.

use super::Violation;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, PoisonError};

/// Stands for all checkers.
pub const ALL: &str = "all";
/// These report defects of the simulator, and cannot be muted.
const NEVER: [&str; 2] = ["harness", "workload"];

#[derive(Default)]
struct Muted {
    checkers: BTreeSet<String>,
    /// The first finding of each muted checker.
    noted: BTreeMap<String, Violation>,
}

static MUTED: Mutex<Option<Muted>> = Mutex::new(None);

/// Mutes checkers in this process.
pub fn begin(checkers: &[String]) {
    if !checkers.is_empty() {
        let checkers = checkers.iter().cloned().collect();
        *MUTED.lock().unwrap_or_else(PoisonError::into_inner) = Some(Muted { checkers, noted: BTreeMap::new() });
    }
}

/// Records the finding of a muted checker. False when the checker is not muted and the finding must be reported.
pub fn note(found: &Violation) -> bool {
    MUTED.lock().unwrap_or_else(PoisonError::into_inner).as_mut().is_some_and(|muted| muted.note(found))
}

impl Muted {
    fn note(&mut self, found: &Violation) -> bool {
        let is_muted = self.checkers.contains(ALL) || self.checkers.contains(&found.checker);
        if !is_muted || NEVER.contains(&found.checker.as_str()) {
            return false;
        }
        self.noted.entry(found.checker.clone()).or_insert_with(|| found.clone());
        true
    }
}

/// Lets the run continue past a muted checker's finding. Returns true if there was no finding.
///
/// # Errors
/// The finding of a checker that is not muted.
pub fn unless_muted(checked: Result<(), Violation>) -> Result<bool, Violation> {
    match checked {
        Ok(()) => Ok(true),
        Err(found) if note(&found) => Ok(false),
        Err(found) => Err(found),
    }
}

/// The first finding of each muted checker.
pub fn noted() -> Vec<Violation> {
    let guard = MUTED.lock().unwrap_or_else(PoisonError::into_inner);
    guard.as_ref().map(|muted| muted.noted.values().cloned().collect()).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn muted(checkers: &[&str]) -> Muted {
        Muted { checkers: checkers.iter().map(|checker| (*checker).to_owned()).collect(), noted: BTreeMap::new() }
    }

    #[test]
    fn only_muted_checkers_are_ignored_and_the_harness_never() {
        let found = |checker: &str| Violation::new(checker, "class", "detail");
        let mut one = muted(&["elle"]);
        assert!(one.note(&found("elle")) && one.note(&found("elle")));
        assert!(!one.note(&found("certificate")));
        assert_eq!(one.noted.len(), 1);
        let mut all = muted(&[ALL]);
        assert!(all.note(&found("certificate")));
        assert!(!all.note(&found("harness")));
    }
}
