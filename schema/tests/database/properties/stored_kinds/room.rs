//! The reserve and the quota, against everything that callers can add.

use super::{CARD, cells, kinds};
use crate::fixtures::rng::Rng;
use crate::functions::fixture::*;
use vivarium_consensus::DiskSpace;
use vivarium_schema::auth::Secret;
use vivarium_schema::control::Accounts;
use vivarium_schema::database::Quotas;
use vivarium_schema::{Code, TransactionError};
use vivarium_storage::key::InQuota;
use vivarium_storage::runtime::mutation_testing::law_seeds;
use vivarium_storage::{MetaKind, Space};

/// More than a session, an entry of the audit log or a small answer takes, and less than any payload.
const SMALL_BYTES: usize = 4_500;
const TRIGGER: &str = r#"type Event @collection @trigger(run: "forward", on: CREATED) { id: ID! text: String }"#;
const FORWARD: &str = "export const forward = (_, tx) => tx.send('out', { json: 'x'.repeat(5000) });";

#[derive(Clone, Copy, Debug, PartialEq)]
enum Shortage {
    Quota,
    BelowReserve,
    Exhausted,
}

#[derive(Clone, Copy, Debug)]
enum Step {
    Job,
    Request,
    /// A delete that frees less than its function queues.
    DeleteAndQueue,
    Trigger,
    SignUp,
    LargeAnswer,
    SmallAnswer,
    /// A delete under an idempotency key, with a large answer.
    Delete,
    Refresh,
    SignIn,
    DropJob,
}

use Step::*;
const STEPS: [Step; 11] =
    [Job, Request, DeleteAndQueue, Trigger, SignUp, LargeAnswer, SmallAnswer, Delete, Refresh, SignIn, DropJob];

struct World {
    host: Host,
    rng: Rng,
    token: Secret,
}

impl Step {
    fn is_refused(self, shortage: Shortage) -> bool {
        match self {
            Job | Request | DeleteAndQueue | Trigger | SignUp => true,
            LargeAnswer => shortage != Shortage::Quota,
            SmallAnswer | Delete | Refresh => shortage == Shortage::Exhausted,
            SignIn | DropJob => false,
        }
    }
}

impl World {
    async fn open(seed: u64) -> World {
        let mut rng = Rng::new(seed);
        let host = open_with(&format!("{TRIGGER} {}", if rng.percent(50) { CARD } else { "" }), FORWARD).await;
        let db = &host.main;
        db.pause_jobs(&Session::admin()).await.unwrap();
        let before = db.measure().await.unwrap();
        result(db, "for (let n = 0; n < 3; n++) tx.later('echo', 'x'.repeat(9000))").await;
        assert!(db.measure().await.unwrap() >= before + 27_000, "the quota measures the queue");
        result(db, "for (let n = 0; n < 6; n++) await log(tx, 'row')").await;
        let token = host.sign_up("ann").await.token;
        World { host, rng, token }
    }

    async fn set(&self, shortage: Shortage) {
        let (bytes, space) = match shortage {
            Shortage::Quota => (Some(1), DiskSpace::Enough),
            Shortage::BelowReserve => (None, DiskSpace::BelowReserve),
            Shortage::Exhausted => (None, DiskSpace::Exhausted),
        };
        self.host.databases.set_quotas(&Session::admin(), "main", |quotas| Quotas { bytes, ..quotas }).await.unwrap();
        self.host.main.measure().await.unwrap();
        self.host.node().set_disk_space(space);
    }

    /// The code of its refusal.
    async fn take(&mut self, step: Step) -> Option<String> {
        let (db, admin) = (&self.host.main, &Session::admin());
        let payload = format!("'x'.repeat({})", self.rng.between(5_000, 60_000));
        let delete = "const { logs } = await tx.admin('{ logs(first: 1) { nodes { id } } }'); await tx.admin(\
            'mutation ($id: ID!) { deleteLog(by: { id: $id }) { __typename } }', { id: logs.nodes[0].id });";
        let code = match step {
            Job => format!("tx.later('echo', {payload}, 'PT{}S')", self.rng.below(99)),
            Request => format!("tx.send('out', {{ then: 'echo', context: {payload} }})"),
            DeleteAndQueue => format!("{delete} tx.later('echo', {payload})"),
            Trigger => "await tx.admin('mutation { createEvent(data: {}) { __typename } }')".to_owned(),
            LargeAnswer => format!("return {payload}"),
            SmallAnswer => "return 1".to_owned(),
            Delete => format!("{delete} return {payload}"),
            SignUp => {
                let (login, hash) = (self.rng.next().to_string(), Secret::new("hash".to_owned()));
                return refusal(Accounts::of(db).sign_up(&login, &hash, None).await);
            }
            Refresh => {
                let refreshed = Accounts::of(db).refresh(&self.token).await;
                return refusal(refreshed.map(|signed_in| self.token = signed_in.token));
            }
            SignIn => return refusal(self.host.sign_in("ann").await),
            DropJob => {
                let job = db.jobs(admin, vivarium_schema::database::JobState::Waiting, 1).await.unwrap().remove(0);
                return refusal(db.drop_jobs(admin, Some(&[job.id])).await);
            }
        };
        let has_key = matches!(step, LargeAnswer | SmallAnswer | Delete) || self.rng.percent(30);
        let key = if has_key { format!(r#"@idempotent(key: "{}")"#, self.rng.next()) } else { String::new() };
        let response = ask(db, &public(), &format!("mutation {key} {{ {} }}", field("write", &code))).await;
        response["errors"][0]["extensions"]["code"].as_str().map(str::to_owned)
    }

    fn bytes(&self, kind: MetaKind) -> usize {
        cells(&self.host, kind).iter().map(|(key, value)| key.len() + value.len()).sum()
    }
}

fn refusal<T>(result: Result<T, TransactionError>) -> Option<String> {
    let code: Code = result.err()?.into_failure().code;
    serde_json::json!(code).as_str().map(str::to_owned)
}

#[test]
fn no_caller_stores_more_where_there_is_no_room() {
    for seed in law_seeds(2, 3 * STEPS.len() as u64) {
        run(check(seed));
    }
}

async fn check(seed: u64) {
    let mut world = World::open(seed).await;
    let shortages = [Shortage::Quota, Shortage::BelowReserve, Shortage::Exhausted];
    let mut cases = Vec::from_iter(shortages.into_iter().flat_map(|shortage| STEPS.map(|step| (shortage, step))));
    world.rng.shuffle(&mut cases);
    for (shortage, step) in cases {
        let case = format!("seed {seed}: {step:?} with {shortage:?}");
        world.set(shortage).await;
        let before = Vec::from_iter(kinds().map(|kind| (kind, world.bytes(kind))));
        let records = world.host.cells(Space::Document, &[]).len();
        let code = if shortage == Shortage::Quota { "FORBIDDEN" } else { "DISK_FULL" };
        assert_eq!(world.take(step).await.as_deref(), step.is_refused(shortage).then_some(code), "{case}");
        let has_deleted = world.host.cells(Space::Document, &[]).len() < records;
        for (kind, bytes) in before {
            let is_guarded = match shortage {
                Shortage::Quota => kind.guards().quota == InQuota::Counted,
                Shortage::BelowReserve | Shortage::Exhausted => !has_deleted,
            };
            assert!(!is_guarded || world.bytes(kind) < bytes + SMALL_BYTES, "{case}: {kind:?} has grown");
        }
    }
}
