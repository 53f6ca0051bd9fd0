//! The world outside the cluster, to which functions send requests.
//!
//! Each destination answers 200 with the body that it got. Until healing it also loses requests and answers, delays
//! both, and answers 503 or 429, so that the outbox repeats itself. While it works on a request, a repeat gets 409. In
//! half of the runs it also has a rate limit until healing. A user's application has destinations of its own.

use crate::application::Run;
use crate::rng::Rng;
use crate::simfs::Drive;
use crate::trace;
use madsim::time::{Instant, sleep};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use vivarium_schema::Database;
use vivarium_schema::database::{Delivery, Endpoints, Reply};
use vivarium_storage::runtime::sometimes;

/// The longest way of a request, and of its answer.
const WAY_MS_MAX: u64 = 2_000;
/// After this time the sender reports a request that was lost.
pub const LOST_TIME: Duration = Duration::from_secs(10);
/// The work on a slow request: longer than the first lease, and than the first pause between attempts.
const SLOW_MS: (u64, u64) = (6_000, 30_000);
/// What a 429 asks for: longer than any backoff within a run.
pub const RETRY_AFTER: Duration = Duration::from_secs(3_000);
/// For one request. The outbox would take many more for the answer.
const CONFLICTS_MAX: usize = 2;
/// A rate limit counts the requests of this time, and `Retry-After` asks for as long.
const RATE_WINDOW: Duration = Duration::from_secs(5);
const RATE_MAX: u64 = 4;
/// The body of a rate limit's 429.
pub const TOO_FAST: &str = "too fast";
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// A process has one run.
static WORLD: Mutex<Option<World>> = Mutex::new(None);

struct World {
    endpoints: BTreeMap<String, Endpoints>,
    rng: Rng,
    is_healed: bool,
    received: Vec<Received>,
    /// How many more repeats of a slow request find it still running, also after healing. By its id.
    running: BTreeMap<String, usize>,
    /// The attempts before healing, by destination and id.
    attempts: BTreeMap<(String, String), usize>,
    /// How many requests each destination takes within [`RATE_WINDOW`].
    rate: Option<usize>,
    /// When it has taken those, by destination.
    taken: BTreeMap<String, Vec<Instant>>,
    application: Option<Run>,
    /// Each request holds a clone until it ends, or its node does.
    in_flight: Arc<()>,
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
    /// A quota is used up for [`RETRY_AFTER`].
    RateLimited,
    /// It exceeds the destination's rate limit.
    TooFast,
    /// The destination works on it for this long, and then answers.
    Slow(Duration),
    /// The destination works on it for long, and the connection breaks at once.
    SlowAndLost,
    /// The destination is still working on an earlier attempt.
    Conflict,
}

fn with<R>(act: impl FnOnce(&mut World) -> R) -> Option<R> {
    WORLD.lock().unwrap_or_else(PoisonError::into_inner).as_mut().map(act)
}

/// Gives a database its destinations and secrets, on all nodes that start from now on.
pub fn begin(seed: u64, database: &str, endpoints: Endpoints) {
    let (endpoints, rng) = ([(database.to_owned(), endpoints)].into(), Rng::stream(seed, "destinations"));
    let mut rates = Rng::stream(seed, "rate limits");
    let world = World {
        endpoints,
        rng,
        is_healed: false,
        received: Vec::new(),
        running: BTreeMap::new(),
        attempts: BTreeMap::new(),
        rate: rates.chance(1, 2).then(|| rates.between(1, RATE_MAX) as usize),
        taken: BTreeMap::new(),
        application: None,
        in_flight: Arc::default(),
    };
    *WORLD.lock().unwrap_or_else(PoisonError::into_inner) = Some(world);
}

/// From now on, this run carries the requests.
pub fn leave_to(run: Run) {
    with(|world| world.application = Some(run));
}

/// From now on, each request is answered at once, though a slow one may still get 409.
pub fn heal() {
    with(|world| world.is_healed = true);
}

/// Waits for the requests that are on their way. A lost one takes [`LOST_TIME`], also after healing.
pub async fn await_requests() {
    while with(|world| Arc::strong_count(&world.in_flight) > 1) == Some(true) {
        sleep(POLL_INTERVAL).await;
    }
}

/// The configuration of a node.
pub fn endpoints() -> BTreeMap<String, Endpoints> {
    with(|world| world.endpoints.clone()).unwrap_or_default()
}

/// All requests so far, in the order of their arrival.
pub fn received() -> Vec<Received> {
    with(|world| world.received.clone()).unwrap_or_default()
}

/// The most attempts that one request to a destination has had before healing.
pub fn most_attempts(destination: &str) -> usize {
    let most =
        |world: &mut World| world.attempts.iter().filter(|((to, _), _)| to == destination).map(|(_, n)| *n).max();
    with(most).flatten().unwrap_or(0)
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
    let _in_flight = with(|world| world.in_flight.clone());
    let (fate, [there, back]) = with(|world| world.draw(&delivery)).expect("nodes are connected only to a world");
    let (destination, body) = (delivery.request.destination.clone(), delivery.request.body.clone().unwrap_or_default());
    trace::event(&destination, &format!("request {}: {fate:?}", delivery.id), body.as_bytes());
    sleep(there).await;
    if matches!(fate, Fate::Answered | Fate::AnswerLost | Fate::Slow(_) | Fate::SlowAndLost) {
        with(|world| world.receive(Received { destination, id: delivery.id.clone(), body: body.clone() }));
    }
    match fate {
        Fate::RequestLost => sleep(LOST_TIME - there).await,
        Fate::Slow(work) => sleep_unless_healed(work).await,
        _ => sleep(back).await,
    }
    delivery.finish(match fate {
        Fate::Answered | Fate::Slow(_) => Ok(Reply::new(200, body)),
        Fate::Overloaded => Ok(Reply::new(503, "")),
        Fate::RateLimited => Ok(Reply::new(429, "").with_header("retry-after", &RETRY_AFTER.as_secs().to_string())),
        Fate::TooFast => Ok(Reply::new(429, TOO_FAST).with_header("retry-after", &RATE_WINDOW.as_secs().to_string())),
        Fate::Conflict => Ok(Reply::new(409, "")),
        Fate::RequestLost => Err("no response arrived in time".to_owned()),
        Fate::AnswerLost | Fate::SlowAndLost => Err("the connection was reset".to_owned()),
    });
}

async fn sleep_unless_healed(time: Duration) {
    let began = Instant::now();
    while began.elapsed() < time && with(|world| world.is_healed) == Some(false) {
        sleep(POLL_INTERVAL).await;
    }
}

impl World {
    fn draw(&mut self, Delivery { id, request, .. }: &Delivery) -> (Fate, [Duration; 2]) {
        use Fate::{AnswerLost, Answered, Conflict, Overloaded, RateLimited, RequestLost, Slow, SlowAndLost};
        let at_once = [Duration::from_millis(1); 2];
        if !self.is_healed {
            *self.attempts.entry((request.destination.clone(), id.clone())).or_default() += 1;
        }
        if let Some(conflicts) = self.running.get_mut(id).filter(|conflicts| **conflicts > 0) {
            *conflicts -= 1;
            return (Conflict, at_once);
        }
        if self.is_healed {
            return (Answered, at_once);
        }
        if self.exceeds_rate(&request.destination) {
            sometimes("a destination reaches its rate limit");
            return (Fate::TooFast, at_once);
        }
        let work = Duration::from_millis(self.rng.between(SLOW_MS.0, SLOW_MS.1));
        let faults = [RequestLost, AnswerLost, Overloaded, RateLimited, Slow(work), SlowAndLost];
        let fate = if self.rng.chance(2, 5) { Answered } else { *self.rng.pick(&faults) };
        if matches!(fate, Slow(_) | SlowAndLost) {
            self.running.entry(id.clone()).or_insert(CONFLICTS_MAX);
        }
        (fate, [(); 2].map(|()| Duration::from_millis(self.rng.spread(1, WAY_MS_MAX))))
    }

    /// Counts a request, unless it exceeds the limit.
    fn exceeds_rate(&mut self, destination: &str) -> bool {
        let Some(rate) = self.rate else { return false };
        let taken = self.taken.entry(destination.to_owned()).or_default();
        taken.retain(|time| time.elapsed() < RATE_WINDOW);
        let is_full = taken.len() >= rate;
        taken.extend((!is_full).then(Instant::now));
        is_full
    }

    fn receive(&mut self, request: Received) {
        if self.received.iter().any(|earlier| earlier.id == request.id) {
            sometimes("a destination receives a request again");
        }
        self.received.push(request);
    }
}
