//! An isolated node must step down, and must not raise its term, which would disrupt the others later.
//!
//! These are Raft's check-quorum and pre-vote rules.

use super::Violation;
use std::collections::BTreeMap;
use std::time::Duration;

/// Messages sent before the partition have arrived by then.
const ARRIVED: Duration = Duration::from_secs(2);
/// By then a leader has noticed the loss of its quorum: several election timeouts.
const NOTICED: Duration = Duration::from_secs(6);

/// One of several voters that receives no messages.
#[derive(Clone, Copy, Debug)]
pub struct IsolatedNode {
    /// Its number.
    pub node: u64,
    /// The boot of its machine.
    pub generation: u64,
    /// Its term.
    pub term: u64,
    /// It reports itself as leader.
    pub leads: bool,
}

/// Observations of isolated nodes, by machine.
#[derive(Clone, Debug, Default)]
pub struct IsolationChecker {
    seen: BTreeMap<usize, (u64, Duration, Option<u64>)>,
}

impl IsolationChecker {
    /// Observes a machine; `None` when its node is reachable, paused or the only voter.
    ///
    /// # Errors
    /// When an isolated node keeps leading or raises its term.
    pub fn observe(&mut self, index: usize, now: Duration, isolated: Option<IsolatedNode>) -> Result<(), Violation> {
        let Some(IsolatedNode { node, generation, term, leads }) = isolated else {
            self.seen.remove(&index);
            return Ok(());
        };
        let seen = self.seen.entry(index).or_insert((generation, now, None));
        if seen.0 != generation {
            *seen = (generation, now, None);
        }
        let since = now - seen.1;
        if since < ARRIVED {
            return Ok(());
        }
        let first = *seen.2.get_or_insert(term);
        if term > first {
            let detail =
                format!("node {node} has been isolated for {since:?}, and its term went from {first} to {term}");
            return Err(Violation::new("raft", "disturbs", detail));
        }
        if leads && since > NOTICED {
            let detail = format!("node {node} has been isolated for {since:?}, and leads in term {term} nevertheless");
            return Err(Violation::new("liveness", "leads-unheard", detail));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn class(seen: &[(u64, u64, bool)]) -> Option<String> {
        let mut isolation = IsolationChecker::default();
        let mut looks = seen.iter().map(|(second, term, leads)| {
            let isolated = IsolatedNode { node: 1, generation: 0, term: *term, leads: *leads };
            isolation.observe(0, Duration::from_secs(*second), Some(isolated))
        });
        looks.find_map(Result::err).map(|violation| violation.class)
    }

    #[test]
    fn an_isolated_node_keeps_its_term_and_steps_down() {
        assert_eq!(class(&[(0, 3, true), (1, 4, true), (3, 4, false), (60, 4, false)]), None);
        assert_eq!(class(&[(0, 3, false), (3, 3, false), (4, 4, false)]).as_deref(), Some("disturbs"));
        assert_eq!(class(&[(0, 3, true), (3, 3, true), (7, 3, true)]).as_deref(), Some("leads-unheard"));
    }

    #[test]
    fn reconnecting_resets_the_observation() {
        let mut isolation = IsolationChecker::default();
        let isolated = |term| Some(IsolatedNode { node: 1, generation: 0, term, leads: false });
        let second = Duration::from_secs;
        for (at, isolated) in [(0, isolated(3)), (3, isolated(3)), (4, None), (5, isolated(4)), (8, isolated(4))] {
            isolation.observe(0, second(at), isolated).unwrap();
        }
    }
}
