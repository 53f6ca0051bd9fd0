//! Small fixed histories: each breaks one rule, which the checker must name.

use super::*;

fn class(checked: Checked) -> String {
    checked.unwrap_err().class
}

fn hard_state(term: u64, vote: u64) -> HardState {
    HardState { term, vote }
}

fn count(node: u64, term: u64, index: u64, entry_term: u64) -> CommitClaim<'static> {
    CommitClaim { node, term, index, entry_term: Some(entry_term), voters: &[1, 2, 3] }
}

/// Node 1 leads in term 2, and entry 5 of its term is committed.
fn committed() -> RaftHistory {
    let mut history = RaftHistory::default();
    history.on_leader(1, 2, 4, &|_| None).unwrap();
    for node in [1, 2] {
        history.on_append(node, Some(1), (5, 2), 55).unwrap();
    }
    history.on_commit(count(1, 2, 5, 2), &|voter, _, _| voter != 3).unwrap();
    history.on_apply(1, (5, 2), 55).unwrap();
    history
}

#[test]
fn a_vote_is_given_once_and_is_durable_first() {
    let mut history = RaftHistory::default();
    history.on_vote(3, 7, 1, hard_state(7, 1)).unwrap();
    history.on_vote(3, 7, 1, hard_state(8, 0)).unwrap();
    assert_eq!(class(history.on_vote(3, 7, 2, hard_state(7, 2))), "two-votes");
    assert_eq!(class(history.on_vote(2, 7, 1, hard_state(6, 1))), "vote-not-durable");
    assert_eq!(class(history.on_vote(1, 7, 1, hard_state(7, 0))), "vote-not-durable");
}

#[test]
fn a_disk_forgets_neither_terms_nor_votes() {
    let after = |hard_states: &[HardState]| {
        let mut history = RaftHistory::default();
        let checked: Vec<Checked> =
            hard_states.iter().map(|hard_state| history.on_hard_state(1, *hard_state)).collect();
        history.on_hard_state(2, hard_state(1, 1)).unwrap();
        checked.into_iter().collect::<Checked>()
    };
    after(&[hard_state(3, 0), hard_state(3, 2), hard_state(4, 0)]).unwrap();
    assert_eq!(class(after(&[hard_state(3, 2), hard_state(3, 1)])), "vow-broken");
    assert_eq!(class(after(&[hard_state(3, 2), hard_state(3, 0)])), "vow-broken");
    assert_eq!(class(after(&[hard_state(3, 2), hard_state(2, 2)])), "vow-broken");
}

#[test]
fn acknowledged_entries_are_on_the_followers_disk() {
    let history = RaftHistory::default();
    let mut log = Log::default();
    (log.entries, log.hard_state) = (BTreeMap::from([(1, (1, 0)), (2, (1, 0))]), hard_state(1, 0));
    history.on_persisted(2, 1, 2, &log).unwrap();
    history.on_persisted(2, 0, 3, &log).unwrap();
    assert_eq!(class(history.on_persisted(2, 1, 3, &log)), "append-not-durable");
}

#[test]
fn one_node_leads_in_a_term_and_has_all_that_is_committed() {
    let has = |term| move |index: u64| (index <= 5).then_some(term);
    assert_eq!(class(committed().on_leader(2, 2, 0, &has(2))), "two-leaders");
    committed().on_leader(2, 3, 0, &has(2)).unwrap();
    committed().on_leader(2, 3, 9, &|_| None).unwrap();
    committed().on_leader(3, 1, 0, &|_| None).expect("nothing was committed before its term");
    assert_eq!(class(committed().on_leader(3, 3, 4, &has(1))), "leader-incomplete");
    assert_eq!(class(committed().on_leader(3, 3, 4, &|_| None)), "leader-incomplete");
}

#[test]
fn entries_of_one_index_and_term_are_one_and_follow_one() {
    committed().on_append(3, Some(1), (5, 2), 55).unwrap();
    committed().on_append(3, None, (5, 2), 55).unwrap();
    committed().on_append(3, Some(1), (5, 3), 56).unwrap();
    assert_eq!(class(committed().on_append(3, Some(1), (5, 2), 56)), "logs-differ");
    assert_eq!(class(committed().on_append(3, Some(2), (5, 2), 55)), "logs-differ");
}

#[test]
fn a_lost_term_may_have_other_entries_unless_they_were_replicated() {
    let written_again = |holders: &[u64], term_on_disk| {
        let mut history = RaftHistory::default();
        history.on_leader(1, 2, 4, &|_| None).unwrap();
        for holder in holders {
            history.on_append(*holder, Some(1), (5, 2), 55).unwrap();
        }
        history.on_restart(1, term_on_disk);
        history.on_append(1, Some(1), (5, 2), 56)
    };
    written_again(&[1], 1).unwrap();
    assert_eq!(class(written_again(&[1], 2)), "logs-differ");
    assert_eq!(class(written_again(&[1, 2], 1)), "logs-differ");
    assert_eq!(class(written_again(&[2], 1)), "logs-differ");
}

#[test]
fn only_a_majority_of_disks_commits() {
    let mut history = committed();
    assert_eq!(class(history.on_commit(count(1, 2, 6, 2), &|voter, _, _| voter == 1)), "no-majority");
    history.on_commit(CommitClaim { voters: &[1], ..count(1, 2, 6, 2) }, &|voter, _, _| voter == 1).unwrap();
    let four = CommitClaim { voters: &[1, 2, 3, 4], ..count(1, 2, 7, 2) };
    assert_eq!(class(history.on_commit(four, &|voter, _, _| voter < 3)), "no-majority");
}

#[test]
fn majorities_before_and_after_a_change_overlap() {
    let history = RaftHistory::default();
    for (before, after) in [(&[1][..], &[1, 2][..]), (&[1, 2, 3], &[1, 2, 3, 4]), (&[1, 2, 3], &[1, 3])] {
        history.on_reconfigure(1, before, after).unwrap();
    }
    for (before, after) in [(&[1][..], &[1, 2, 3][..]), (&[1, 2, 3], &[1, 2, 3, 4, 5]), (&[1, 2, 3], &[4])] {
        assert_eq!(class(history.on_reconfigure(1, before, after)), "quorums-apart");
    }
}

#[test]
fn an_entry_of_an_older_term_is_not_counted_by_itself() {
    let mut history = committed();
    history.on_leader(2, 3, 5, &|_| Some(2)).unwrap();
    history.on_commit(count(2, 3, 5, 2), &|_, _, _| false).unwrap();
    assert_eq!(class(history.on_commit(count(2, 3, 6, 2), &|_, _, _| true)), "counted-an-older-term");
}

#[test]
fn what_is_applied_is_what_was_written_and_committed_and_never_changes() {
    let mut history = committed();
    history.on_apply(2, (5, 2), 55).unwrap();
    history.on_append(3, Some(1), (5, 3), 57).unwrap();
    assert_eq!(class(history.on_apply(3, (5, 3), 57)), "committed-changed");
    assert_eq!(class(history.on_apply(3, (5, 2), 57)), "committed-changed");
    assert_eq!(class(history.on_apply(3, (6, 2), 60)), "never-written");
    let mut early = committed();
    early.on_commit(count(1, 2, 6, 2), &|_, _, _| true).unwrap();
    early.on_append(3, Some(2), (6, 1), 61).unwrap();
    assert_eq!(class(early.on_apply(3, (6, 1), 61)), "committed-changed");
}

#[test]
fn a_log_shares_what_was_applied_up_to_the_last_entry_of_the_same_term() {
    let mut history = committed();
    for (index, term) in [(6, 2), (7, 4)] {
        history.on_append(1, None, (index, term), index).unwrap();
        history.on_apply(1, (index, term), index).unwrap();
        history.record_version(index, Some(index * 100));
    }
    let log = |entries: &[(u64, u64)]| {
        let mut log = Log::default();
        log.first = (5, 2);
        log.entries = entries.iter().map(|(index, term)| (*index, (*term, 0))).collect();
        log
    };
    assert_eq!(history.shared_version(&log(&[(6, 2), (7, 4), (8, 4)])), 700);
    // Another leader's entry at that index belongs to another timeline.
    assert_eq!(history.shared_version(&log(&[(6, 2), (7, 3)])), 600);
    assert_eq!(history.shared_version(&log(&[])), 0, "no entry before carried a version");
}
