//! The world outside the cluster, to which functions send requests.
//!
//! Each destination answers 200 with the body that it got. Until healing it also loses requests and answers, delays
//! both, and answers 503, so that the outbox repeats itself. A user's application has destinations of its own.

use crate::application::Run;
use crate::rng::Rng;
use crate::simfs::Drive;
use crate::trace;
use madsim::time::sleep;
use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;
use vivarium_schema::Database;
use vivarium_schema::database::{DELIVERY_TIMEOUT, Delivery, Endpoints, Reply};
use vivarium_storage::runtime::sometimes;

/// The longest way of a request, and of its answer. Both together are within [`DELIVERY_TIMEOUT`].
const WAY_MS_MAX: u64 = 2_000;

/// A process has one run.
static WORLD: Mutex<Option<World>> = Mutex::new(None);

struct World {
    endpoints: BTreeMap<String, Endpoints>,
    rng: Rng,
    is_healed: bool,
    received: Vec<Received>,
    application: Option<Run>,
}

/// A request that a destination has acted on.
#[derive(Clone, Debug)]
pub struct Received {
    /// The name of the destination.
    pub destination: String,
    /// Its `Idempotency-Key`.
    pub id: String,
    /// Its body; empty without one.
    pub body: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fate {
    Answered,
    RequestLost,
    AnswerLost,
    Overloaded,
}

fn with<R>(act: impl FnOnce(&mut World) -> R) -> Option<R> {
    WORLD.lock().unwrap_or_else(PoisonError::into_inner).as_mut().map(act)
}

/// Gives a database its destinations and secrets, on all nodes that start from now on.
pub fn begin(seed: u64, database: &str, endpoints: Endpoints) {
    let (endpoints, rng) = ([(database.to_owned(), endpoints)].into(), Rng::stream(seed, "destinations"));
    let world = World { endpoints, rng, is_healed: false, received: Vec::new(), application: None };
    *WORLD.lock().unwrap_or_else(PoisonError::into_inner) = Some(world);
}

/// From now on, this run carries the requests.
pub fn leave_to(run: Run) {
    with(|world| world.application = Some(run));
}

/// From now on, each request is answered at once.
pub fn heal() {
    with(|world| world.is_healed = true);
}

/// The configuration of a node.
pub fn endpoints() -> BTreeMap<String, Endpoints> {
    with(|world| world.endpoints.clone()).unwrap_or_default()
}

/// All requests so far, in the order of their arrival.
pub fn received() -> Vec<Received> {
    with(|world| world.received.clone()).unwrap_or_default()
}

/// The tasks that each node has because of this world: a lane for each destination, one for calls, and the carrier.
pub fn tasks() -> usize {
    with(|world| world.endpoints.values().map(|it| it.destinations.len() + 1).sum::<usize>() + 1).unwrap_or(0)
}

/// Starts the jobs of a node, and carries its requests as the server does.
pub fn connect(database: &Database, drive: Option<Drive>) {
    database.start_jobs(endpoints());
    if with(|_| ()).is_some() {
        let database = database.clone();
        madsim::task::spawn(async move {
            loop {
                let delivery = database.next_delivery().await;
                // What a node sends after its power was cut never leaves it.
                if drive.is_some_and(Drive::is_cut) {
                    continue;
                }
                match with(|world| world.application.clone()).flatten() {
                    Some(run) => madsim::task::spawn(run.carry(database.clone(), delivery)),
                    None => madsim::task::spawn(carry(delivery)),
                };
            }
        });
    }
}

async fn carry(delivery: Delivery) {
    let (fate, [there, back]) = with(World::draw).expect("nodes are connected only to a world");
    let (destination, body) = (delivery.request.destination.clone(), delivery.request.body.clone().unwrap_or_default());
    trace::event(&destination, &format!("request {}: {fate:?}", delivery.id), body.as_bytes());
    sleep(there).await;
    if matches!(fate, Fate::Answered | Fate::AnswerLost) {
        with(|world| world.receive(Received { destination, id: delivery.id.clone(), body: body.clone() }));
    }
    sleep(if fate == Fate::RequestLost { DELIVERY_TIMEOUT - there } else { back }).await;
    delivery.finish(match fate {
        Fate::Answered => Ok(Reply { status: 200, body: body.into_bytes() }),
        Fate::Overloaded => Ok(Reply { status: 503, body: Vec::new() }),
        Fate::RequestLost => Err("no answer came in time".to_owned()),
        Fate::AnswerLost => Err("the connection was reset".to_owned()),
    });
}

impl World {
    fn draw(&mut self) -> (Fate, [Duration; 2]) {
        use Fate::{AnswerLost, Answered, Overloaded, RequestLost};
        if self.is_healed {
            return (Answered, [Duration::from_millis(1); 2]);
        }
        let fate = *self.rng.pick(&[Answered, Answered, Answered, Answered, RequestLost, AnswerLost, Overloaded]);
        (fate, [(); 2].map(|()| Duration::from_millis(self.rng.spread(1, WAY_MS_MAX))))
    }

    fn receive(&mut self, request: Received) {
        if self.received.iter().any(|earlier| earlier.id == request.id) {
            sometimes("a destination receives a request again");
        }
        self.received.push(request);
    }
}
