//! The fault atlas: which disks have lost durable data. A cluster must survive that on a minority.

use std::collections::BTreeSet;

/// The damaged disks.
#[derive(Clone, Debug, Default)]
pub struct Atlas {
    damaged: BTreeSet<usize>,
}

impl Atlas {
    /// Records damage on one more disk. Returns false if too few members would stay intact: the fault must then be
    /// skipped.
    pub fn admits(&mut self, index: usize, members: &BTreeSet<usize>) -> bool {
        let whole = members.iter().filter(|member| **member != index && !self.damaged.contains(member)).count();
        let admits = members.contains(&index) && whole > members.len() / 2;
        if admits {
            self.damaged.insert(index);
        }
        admits
    }

    /// Marks a disk as intact again.
    pub fn mark_repaired(&mut self, index: usize) {
        self.damaged.remove(&index);
    }

    /// True if all disks are intact.
    pub fn is_clear(&self) -> bool {
        self.damaged.is_empty()
    }

    /// The disks that are damaged.
    pub fn damaged(&self) -> impl Iterator<Item = usize> + '_ {
        self.damaged.iter().copied()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_majority_stays_whole() {
        let mut atlas = Atlas::default();
        let five = (0..5).collect();
        assert!(atlas.admits(0, &five) && atlas.admits(3, &five));
        assert!(!atlas.admits(1, &five), "two of five are damaged");
        assert!(atlas.admits(3, &five), "what is damaged may be damaged again");
        atlas.mark_repaired(0);
        assert!(atlas.admits(1, &five) && !atlas.admits(7, &five));
        let two = (0..2).collect();
        assert!(!Atlas::default().admits(0, &two), "of two nodes both are needed");
    }
}
