//! Feature levels: the level that the data requires never falls, and is never above the release of a member.

use super::Violation;
use std::collections::BTreeMap;

/// What the stores of all nodes have required so far.
#[derive(Debug, Default)]
pub struct LevelHistory {
    /// The required level by the version of the store that had it.
    levels: BTreeMap<u64, u8>,
    /// The highest level that a store required, or whose feature was granted.
    used: u8,
    /// The highest level that was granted by a node whose store could not be read afterwards.
    unjudged: Option<u8>,
}

impl LevelHistory {
    /// A store at this version requires this level.
    ///
    /// # Errors
    /// If an earlier version required a higher one, or a later version a lower one.
    pub fn observe(&mut self, version: u64, level: u8) -> Result<(), Violation> {
        let before = self.levels.range(..=version).next_back().filter(|(_, before)| **before > level);
        let after = self.levels.range(version..).next().filter(|(_, after)| **after < level);
        if let Some((other, other_level)) = before.or(after) {
            let detail = format!("the data requires level {other_level} at version {other}, and {level} at {version}");
            return Err(Violation::new("levels", "falls", detail));
        }
        self.levels.insert(version, level);
        self.used = self.used.max(level);
        Ok(())
    }

    /// A feature of `level` was granted, and the store of the node that answered then required `stored`.
    ///
    /// # Errors
    /// If that store would still admit a release without the feature.
    pub fn grant(&mut self, level: u8, stored: u8) -> Result<(), Violation> {
        self.used = self.used.max(level);
        if stored >= level {
            return Ok(());
        }
        let detail = format!("a feature of level {level} was granted, and the data requires only level {stored}");
        Err(Violation::new("levels", "not-raised", detail))
    }

    /// A feature of `level` was granted by a node whose store could not be read. [`LevelHistory::grant`] is still due.
    pub fn defer_grant(&mut self, level: u8) {
        self.used = self.used.max(level);
        self.unjudged = self.unjudged.max(Some(level));
    }

    /// The highest level that was deferred since the last call.
    pub fn take_deferred(&mut self) -> Option<u8> {
        self.unjudged.take()
    }

    /// A member runs, or last ran, a release of this level.
    ///
    /// # Errors
    /// If something of a higher level is in use.
    pub fn check_member(&self, name: &str, release: u8) -> Result<(), Violation> {
        if release >= self.used {
            return Ok(());
        }
        let detail = format!("level {} is in use, and the member {name} has a release of level {release}", self.used);
        Err(Violation::new("levels", "used-early", detail))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lagging_store_may_be_lower_and_a_later_one_may_not() {
        let mut history = LevelHistory::default();
        assert_eq!(history.observe(20, 3).and(history.observe(10, 2)).and(history.check_member("n1", 3)), Ok(()));
        assert_eq!(history.observe(30, 2).unwrap_err().class, "falls");
        assert_eq!(history.observe(15, 5).unwrap_err().class, "falls");
        assert_eq!(history.check_member("n1", 2).unwrap_err().class, "used-early");
        assert_eq!(history.grant(5, 3).unwrap_err().class, "not-raised");
    }

    #[test]
    fn a_grant_that_could_not_be_judged_is_in_use_and_stays_due() {
        let mut history = LevelHistory::default();
        history.defer_grant(5);
        history.defer_grant(4);
        assert_eq!(history.check_member("n1", 4).unwrap_err().class, "used-early");
        assert_eq!([history.take_deferred(), history.take_deferred()], [Some(5), None]);
    }
}
