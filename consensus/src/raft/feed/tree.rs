//! Who feeds whom, as a pure function of the followers that keep up.
//!
//! Invariant: a source is in its learner's region, and is a voter or a learner with a lower id. So there is no cycle.

use std::collections::{BTreeMap, BTreeSet};
use vivarium_storage::runtime::{buggify_setting, mutant};

/// A follower that may be a source, and may be fed unless it votes.
pub(super) struct Candidate<'a> {
    pub node: u64,
    pub is_voter: bool,
    pub region: &'a str,
}

/// When feeds begin, and how they branch.
pub(super) struct Tree {
    /// In a smaller cluster of one region, feeds would save the leader too little for their latency.
    pub nodes_min: usize,
    /// Commits wait for voters, so those feed fewer.
    learners_per_voter: usize,
    learners_per_learner: usize,
}

impl Default for Tree {
    fn default() -> Tree {
        match buggify_setting("buggify: four nodes have feeds") {
            true => Tree { nodes_min: 4, learners_per_voter: 1, learners_per_learner: 2 },
            false => Tree { nodes_min: 9, learners_per_voter: 2, learners_per_learner: 4 },
        }
    }
}

impl Tree {
    /// The source of each learner: the least busy of those nearest to the leader. In a region without a voter among the
    /// candidates, the first learner has none.
    pub fn sources(&self, mut candidates: Vec<Candidate<'_>>) -> BTreeMap<u64, u64> {
        candidates.sort_by_key(|candidate| (!candidate.is_voter, candidate.node));
        // Each further learner that a source of a region can take, as (depth, earlier learners, source).
        let mut vacancies = BTreeMap::<&str, BTreeSet<(usize, usize, u64)>>::new();
        let mut sources = BTreeMap::new();
        for Candidate { node, is_voter, region } in candidates {
            let vacancies = vacancies.entry(region).or_default();
            let mut depth = 0;
            if !is_voter && let Some((above, _, source)) = vacancies.pop_first() {
                depth = above + 1;
                sources.insert(node, source);
                if sources.contains_key(&source) && mutant("sources-form-a-cycle") {
                    sources.insert(source, node);
                }
            }
            let learners = if is_voter { self.learners_per_voter } else { self.learners_per_learner };
            vacancies.extend((0..learners).map(|earlier| (depth, earlier, node)));
        }
        sources
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The sources of followers from 2 on, whose regions are these letters. Capitals vote.
    fn sources(followers: &str) -> BTreeMap<u64, u64> {
        let regions = followers.to_lowercase();
        let candidate = |(nth, letter): (usize, char)| Candidate {
            node: nth as u64 + 2,
            is_voter: letter.is_uppercase(),
            region: &regions[nth..=nth],
        };
        Tree::default().sources(followers.char_indices().map(candidate).collect())
    }

    #[test]
    fn sources_share_their_learners_evenly() {
        assert_eq!(Vec::from_iter(sources("AAaaaaaaaaa").into_values()), [2, 3, 2, 3, 4, 5, 6, 7, 4]);
    }

    #[test]
    fn no_feed_leaves_its_region() {
        assert_eq!(sources("abBCabcdd"), [(3, 4), (6, 2), (7, 4), (8, 5), (10, 9)].into());
    }

    #[test]
    fn of_48_nodes_each_is_within_three_pages_of_a_voter() {
        let sources = sources(&format!("AA{}", "a".repeat(45)));
        for learner in 4..=48 {
            let mut way = std::iter::successors(Some(learner), |node| sources.get(node).copied()).take(4);
            assert!(way.any(|node| node <= 3), "{learner}");
        }
    }
}
