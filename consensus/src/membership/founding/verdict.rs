//! Decides from one round of probes whether a new folder joins, founds or waits.

use super::probe::{ProbeResult, SeedState};
use std::collections::BTreeSet;
use vivarium_storage::runtime::{mutant, sometimes};

const LEADERLESS: &str = "is a member, and has no leader yet. If that lasts because a majority of the volumes is lost, \
    stop all nodes and run `vivarium cluster recover` on those that remain";
const DIALLED: &str = "is new, but a member of an existing cluster dials it: --join must list every node";
const ALONE: &str = "--join lists only this node. It takes two to found a cluster, or a lost volume would become an empty \
    database; for a cluster of one, run `vivarium cluster init` and serve without the token";

/// The decision after a round of probes.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum FoundingVerdict<'a> {
    /// These seeds are members, and have a leader.
    Join(Vec<&'a str>),
    /// All seeds are new, in these incarnations, and this node is the first.
    Found(Vec<u64>),
    /// Neither, for this reason.
    Wait(String),
}

/// `answers` are in the order of `seeds`. `own` is this process's incarnation: addresses may be aliases or mistyped, so
/// a node knows that it is the first only by recognising its own response.
pub(super) fn decide<'a>(seeds: &'a [String], answers: &[ProbeResult], own: u64) -> FoundingVerdict<'a> {
    let (mut members, mut incarnations, mut obstacles) = (Vec::new(), Vec::new(), Vec::new());
    let is_any_leaderless = answers.iter().any(|answer| matches!(answer, ProbeResult::Leaderless));
    for (seed, answer) in seeds.iter().zip(answers) {
        match answer {
            ProbeResult::State(SeedState::Member { .. }) => members.push(seed.as_str()),
            // With different lists, two nodes could each be the first.
            ProbeResult::State(SeedState::New { seeds: theirs, .. }) if theirs != seeds => {
                sometimes("new nodes wait because their lists differ");
                let theirs = theirs.join(",");
                obstacles
                    .push(format!("{seed} has another list, {theirs}: give all the same --join, in the same order"));
            }
            ProbeResult::State(SeedState::New { incarnation, .. }) => incarnations.push(*incarnation),
            ProbeResult::State(SeedState::Joining { .. }) => obstacles.push(format!("{seed} is joining a cluster")),
            // The member that dials is probably the one without a leader, so the list is not at fault.
            ProbeResult::State(SeedState::Dialled) if is_any_leaderless => {}
            ProbeResult::State(SeedState::Dialled) => obstacles.push(format!("{seed} {DIALLED}")),
            ProbeResult::Leaderless => obstacles.push(format!("{seed} {LEADERLESS}")),
            // A planted bug: silence counts as new.
            ProbeResult::Silent(_) if mutant("silent-seed-counts-as-new") => incarnations.push(0),
            ProbeResult::Silent(reason) => obstacles.push(format!("{seed} does not respond: {reason}")),
        }
    }
    if !members.is_empty() {
        return FoundingVerdict::Join(members);
    }
    match incarnations.first() {
        _ if !obstacles.is_empty() => FoundingVerdict::Wait(obstacles.join("; ")),
        Some(first) if *first != own => FoundingVerdict::Wait(format!(
            "all listed nodes are new, and the first, {}, will found the cluster",
            seeds[0]
        )),
        _ if incarnations.iter().collect::<BTreeSet<_>>().len() < 2 => FoundingVerdict::Wait(ALONE.to_owned()),
        _ => FoundingVerdict::Found(incarnations),
    }
}

#[cfg(test)]
#[cfg(not(madsim))]
mod tests {
    use super::*;

    fn seeds() -> Vec<String> {
        ["a:1", "b:1", "c:1"].map(str::to_owned).into()
    }

    fn new(incarnation: u64) -> ProbeResult {
        ProbeResult::State(SeedState::New { incarnation, seeds: seeds() })
    }

    fn reason(answers: &[ProbeResult], own: u64) -> String {
        match decide(&seeds(), answers, own) {
            FoundingVerdict::Wait(reason) => reason,
            verdict => panic!("{verdict:?}"),
        }
    }

    #[test]
    fn only_the_first_of_all_new_nodes_founds() {
        let answers = [new(1), new(2), new(3)];
        assert_eq!(decide(&seeds(), &answers, 1), FoundingVerdict::Found(vec![1, 2, 3]));
        for own in [2, 3, 4] {
            assert!(reason(&answers, own).contains("the first, a:1,"));
        }
    }

    #[test]
    fn any_other_answer_prevents_founding_and_is_named() {
        let reversed = seeds().into_iter().rev().collect();
        let cases = [
            (ProbeResult::Silent("refused".into()), "c:1 does not respond: refused"),
            (ProbeResult::Leaderless, "c:1 is a member, and has no leader"),
            (ProbeResult::State(SeedState::Joining { incarnation: 3 }), "c:1 is joining"),
            (ProbeResult::State(SeedState::Dialled), "c:1 is new, but a member"),
            (
                ProbeResult::State(SeedState::New { incarnation: 3, seeds: reversed }),
                "c:1 has another list, c:1,b:1,a:1",
            ),
        ];
        for (answer, expected) in cases {
            let reason = reason(&[new(1), new(2), answer], 1);
            assert!(reason.starts_with(expected), "{reason}");
        }
    }

    #[test]
    fn aliases_of_one_node_found_nothing() {
        assert_eq!(reason(&[new(1), new(1), new(1)], 1), ALONE);
    }

    #[test]
    fn one_member_with_a_leader_is_enough_to_join() {
        let answers = [ProbeResult::Leaderless, ProbeResult::State(SeedState::Member { holder: None }), new(3)];
        assert_eq!(decide(&seeds(), &answers, 3), FoundingVerdict::Join(vec!["b:1"]));
    }
}
