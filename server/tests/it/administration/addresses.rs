//! What an operator is told about a node that advertises a wrong address, and about a lost majority.

use crate::harness::cluster::{Cluster, free_address, member, until};
use crate::harness::{succeed, vivarium};

#[test]
fn a_wrong_address_is_shown_as_unreachable_and_a_lost_majority_leads_to_recovery() {
    let mut cluster = Cluster::start(3);
    let leader = cluster.leader(&[1, 2, 3]);
    let moved = leader % 3 + 1;
    let third = moved % 3 + 1;
    let advice = |cluster: &Cluster| {
        let output = vivarium().args(["cluster", "shards", "--url", &cluster.url(third)]).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stderr).unwrap()
    };

    let wrong = free_address();
    cluster.take(moved).kill();
    cluster.deployment.arguments.extend(["--advertise".to_owned(), wrong.clone()]);
    cluster.serve(moved);
    cluster.with(leader, |server| server.await_log(&format!("address=\"{wrong}\" reason=")));
    let words = advice(&cluster);
    assert!(words.contains(&format!("cluster remove {moved}")) && !words.contains("cluster recover"), "{words}");
    let status = succeed(&["cluster", "status", "--url", &cluster.url(leader)]);
    let row = status.lines().nth(moved).unwrap();
    assert!(row.contains(&wrong) && row.contains("no, since"), "{status}");
    assert_eq!(member(&cluster.view(leader), third).unwrap()["reachable"], true);

    cluster.take(moved).kill();
    cluster.take(leader).kill();
    until("no leader is known", || cluster.view(third)["leader"].is_null().then_some(()));
    let words = advice(&cluster);
    assert!(words.contains("cluster recover") && !words.contains("cluster remove"), "{words}");
}
