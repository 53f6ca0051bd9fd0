//! The rows of the queue, and their leases.

use super::transact::with_database;
use crate::fixtures::node::deadline;
use serde_json::json;
use std::sync::Mutex;
use vivarium_schema::database::Outgoing;
use vivarium_schema::internals::{Claim, Job, OnUnknownOutcome, Place, TransactOptions, claim_in};
use vivarium_storage::{DatabaseId, DocumentId};

#[test]
fn the_format_of_a_row_is_stable() {
    let place = Place::waiting("to", 258, DocumentId([7; 16]));
    let key = place.key(DatabaseId(1));
    assert_eq!(*key, [&[0x1e, 0, 0, 0, 1, 1, b't', b'o', 0, 0, 0, 0, 0, 0, 0, 1, 2][..], &[7; 16]].concat());
    let with_digest = [&key[..], &[1; 17]].concat();
    let keyed = Place::parse(&with_digest).unwrap();
    assert_eq!(*keyed.key(DatabaseId(1)), with_digest);
    assert_eq!(Place::parse(&keyed.key(DatabaseId(1))), Some(keyed));
    assert_eq!(Place::parse(&key), Some(place));
    let rows = [
        r#"{"work":{"Call":{"run":"f","argument":"1"}},"created_micros":1,"since_micros":2,"attempts":0,"trace":{"parent":"p","state":"s"}}"#,
        r#"{"work":{"Call":{"run":"f","argument":"1"}},"created_micros":1,"since_micros":2,"attempts":0,"at_micros":2,"key":"k"}"#,
        r#"{"work":{"Schedule":{"run":"f","cron":"@daily","time_zone":"UTC"}},"created_micros":1,"since_micros":2,"attempts":0,"local_seconds":3,"done":[[4,5]]}"#,
        r#"{"work":{"Call":{"run":"f","argument":"[1]"}},"created_micros":1,"since_micros":2,"attempts":3,"error":"no"}"#,
        r#"{"work":{"Schedule":{"run":"f","every_micros":5,"offset_micros":4}},"created_micros":1,"since_micros":2,"attempts":0}"#,
        r#"{"work":{"Delivery":{"request":{"destination":"to","method":"PUT","path":"/a","headers":[["b","c"]],"body":"d"},"then":"f","context":"null"}},"created_micros":1,"since_micros":2,"attempts":0}"#,
        r#"{"work":{"Delivery":{"request":{"destination":"to","method":"GET","path":"?a=","headers":[["b",""]],"body":null,"secrets":[{"name":"s","part":{"Header":0},"offset":0},{"name":"s","part":"Query","offset":3}]},"then":null,"context":"1","retries":{"attempts_max":3,"on_give_up":"g","unknown":1,"conflicts":1,"pause_micros":5,"is_in_flight":true}}},"created_micros":1,"since_micros":2,"attempts":2}"#,
    ];
    for row in rows {
        assert_eq!(serde_json::to_string(&serde_json::from_str::<Job>(row).unwrap()).unwrap(), row);
    }
}

/// The body runs again as it does after an unknown outcome: with the moves of its first run.
#[test]
fn a_claim_recognises_its_own_commit_and_no_other() {
    with_database(async |_, database| {
        let request = Outgoing { destination: "payments".into(), method: "POST".into(), ..Outgoing::default() };
        let work = json!({ "Delivery": { "request": request, "then": null, "context": "null" } });
        let row = json!({ "work": work, "created_micros": 1, "since_micros": 1, "attempts": 0 });
        let job: &Job = &serde_json::from_str(&row.to_string()).unwrap();
        let options = TransactOptions::until(deadline()).on_unknown_outcome(OnUnknownOutcome::Retry);
        let queued = database.transact(options, |attempt| {
            Box::pin(
                async move { Ok(job.put_waiting(&mut attempt.transaction, database.id(), DocumentId([7; 16]), 1)) },
            )
        });
        let place = &queued.await.unwrap();
        let own = &Mutex::default();
        let other = &Mutex::default();
        let mut claims = Vec::new();
        for moves in [own, own, other] {
            let claimed = database.transact(options, |attempt| Box::pin(claim_in(attempt, place, moves)));
            claims.push(match claimed.await.unwrap() {
                Claim::Leased(moved, job) => Some((moved, job.attempts)),
                Claim::Spent | Claim::Missed => None,
            });
        }
        let first = Some((own.lock().unwrap()[0].clone(), 1));
        assert_eq!(claims, [first.clone(), first, None]);
    });
}
