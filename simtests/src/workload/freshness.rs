//! The consistency that a step asks of a read, and the request options that follow from it.
//!
//! Reads are strong by default.

use super::Action;
use crate::rng::Rng;
use serde::{Deserialize, Serialize};
use std::borrow::Cow;

/// Staleness bounds, from less than a round trip to more than an election.
const BOUNDS_MS: [u64; 5] = [0, 20, 100, 500, 5_000];

/// The consistency level of a read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Freshness {
    /// Strong: includes every acknowledged write.
    #[default]
    Newest,
    /// Whatever a node has.
    Any,
    /// Bounded staleness, in milliseconds.
    Within(u64),
    /// Includes every version acknowledged to this client.
    Own,
    /// Includes every version acknowledged to any client, passed as a minimum version.
    Heard,
    /// This client's newest version together with a staleness bound in milliseconds.
    OwnWithin(u64),
}

impl Freshness {
    /// Half of the reads are weaker than strong.
    pub(super) fn draw(rng: &mut Rng) -> Freshness {
        match rng.below(16) {
            0..=7 => Freshness::Newest,
            8 | 9 => Freshness::Any,
            10..=12 => Freshness::Within(*rng.pick(&BOUNDS_MS)),
            13 => Freshness::Own,
            14 => Freshness::Heard,
            _ => Freshness::OwnWithin(*rng.pick(&BOUNDS_MS)),
        }
    }

    /// True for the default.
    pub fn is_newest(&self) -> bool {
        *self == Freshness::Newest
    }
}

/// What a call asked for.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ReadOptions {
    /// `@consistency(level: STALE)`.
    pub stale: bool,
    /// Its `maxStaleness` in milliseconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub bound_ms: Option<u64>,
    /// `Prefer-Version`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub at_least: Option<u64>,
}

impl ReadOptions {
    /// True for a strong read.
    pub fn is_strong(&self) -> bool {
        !self.stale
    }

    /// True if no option is set.
    pub fn is_silent(&self) -> bool {
        *self == ReadOptions::default()
    }

    /// The action's document with these options.
    pub fn document(&self, action: &Action) -> Cow<'static, str> {
        let document = action.document();
        // An import is not a GraphQL operation.
        let Some(begin) = document.find('{') else { return document };
        let (head, selection) = document.split_at(begin);
        // A continuation page is read at the version of the previous page. The first page must request that too, or its
        // cursor has no version; the cursor of a stale page always has one.
        if action.pinned_at().is_some() || (is_paginated(action) && !self.stale) {
            return Cow::Owned(format!("{} @consistency(level: SNAPSHOT) {selection}", head.trim_end()));
        }
        if !self.stale {
            return document;
        }
        let bound = self.bound_ms.map(|ms| format!(", maxStaleness: \"PT{}.{:03}S\"", ms / 1000, ms % 1000));
        let bound = bound.unwrap_or_default();
        Cow::Owned(format!("{} @consistency(level: STALE{bound}) {selection}", head.trim_end()))
    }
}

/// Whether further pages follow, all of one version.
fn is_paginated(action: &Action) -> bool {
    match action {
        Action::Page { .. } => true,
        Action::Rows(operation) => operation.is_paginated(),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::{End, History};
    use crate::workload::{PagePosition, Reply, Step, Workload};
    use serde_json::Value;

    fn acknowledged(history: &mut History, client: u64, version: u64) {
        let begun = history.moment(0, 0);
        let call = history.begin(client, None, Action::CountItems, begun);
        let ended = history.moment(0, 0);
        let reply = Reply { data: Value::Null, errors: Vec::new(), version: Some(version) };
        history.end(call, ended, End::Done { reply, version: Some(version) });
    }

    #[test]
    fn a_read_says_what_it_asks_for() {
        let mut history = History::default();
        let asked = |freshness: Freshness, history: &History| history.read_options(freshness, 1);
        assert_eq!(asked(Freshness::Own, &history).at_least, None, "nothing was acknowledged");
        for (client, version) in [(1, 5), (1, 3), (2, 9)] {
            acknowledged(&mut history, client, version);
        }
        assert_eq!(asked(Freshness::Own, &history).at_least, Some(5));
        assert_eq!(asked(Freshness::Heard, &history).at_least, Some(9));
        let document = |freshness| asked(freshness, &history).document(&Action::ReadLabel { slug: "l1".into() });
        assert!(document(Freshness::Newest).starts_with("query($slug: String!) { label("));
        assert!(document(Freshness::Any).starts_with("query($slug: String!) @consistency(level: STALE) { label("));
        let bound = "query($slug: String!) @consistency(level: STALE, maxStaleness: \"PT2.020S\") { label(";
        assert!(document(Freshness::Within(2_020)).starts_with(bound));
        let place = PagePosition { after: Some("c".into()), skip: 3, at: Some(7) };
        let page = Action::Page { kind: "A".into(), first: 3, place };
        for freshness in [Freshness::Newest, Freshness::Any] {
            let document = asked(freshness, &history).document(&page);
            assert!(document.contains("@consistency(level: SNAPSHOT) { items("), "{document}");
        }
        assert!(
            asked(Freshness::Newest, &history).is_strong() && !asked(Freshness::OwnWithin(20), &history).is_strong()
        );
    }

    #[test]
    fn half_of_the_reads_ask_for_less_than_the_newest_and_no_mutation_does() {
        let steps: Vec<Step> =
            (0..40).flat_map(|seed| Workload::Mixed.draw(2, 100, &mut Rng::stream(seed, "workload"))).collect();
        let (mutations, reads): (Vec<&Step>, Vec<&Step>) = steps.iter().partition(|step| step.action.is_mutation());
        assert!(mutations.iter().all(|step| step.freshness.is_newest()));
        let less = reads.iter().filter(|step| !step.freshness.is_newest()).count();
        assert!(less * 5 > reads.len() * 2 && less * 5 < reads.len() * 3, "{less} of {}", reads.len());
    }
}
