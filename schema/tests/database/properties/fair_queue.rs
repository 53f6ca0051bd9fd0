//! The fair queue, under drawn arrivals, growths and departures. The oracle sees only what the tickets are told.

use crate::fixtures::rng::Rng;
use std::sync::Arc;
use tokio::sync::oneshot::Receiver;
use vivarium_storage::DatabaseId;
use vivarium_storage::fair_queue::{Class, FairQueue, Party, Share, Ticket};
use vivarium_storage::runtime::mutation_testing::law_seeds;

const CLASSES: [Class; 2] = [Class::Client, Class::Public];
const PARTIES: usize = 8;
const STEPS: usize = 150;

/// A ticket as its owner sees it.
struct Request {
    party: usize,
    ticket: Ticket,
    /// The size of its permit.
    held: Option<usize>,
    /// The size that it waits for.
    wish: Option<(usize, Receiver<()>)>,
}

struct World {
    rng: Rng,
    queue: Arc<FairQueue>,
    permits: usize,
    share: Share,
    size_max: usize,
    /// In the order of their arrival.
    requests: Vec<Request>,
    step: usize,
    /// For each party, the step in which it began to wait, or in which it was last served.
    waits_since: [usize; PARTIES],
    seed: u64,
}

fn class_of(party: usize) -> Class {
    CLASSES[party % CLASSES.len()]
}

impl World {
    /// Half of the worlds have permits of size 1, as for engines. The others have sizes that grow, as for uploads.
    fn new(seed: u64) -> World {
        let mut rng = Rng::new(seed);
        let size_max = *rng.pick(&[1, 30]);
        let permits = *rng.pick(&[1, 3, usize::MAX]);
        let class_max = rng.between(1, 4 * size_max);
        let share = Share { turn_cost: 1, class_max, party_max: rng.between(1, class_max) };
        let queue = FairQueue::new(permits, |_| share);
        World { rng, queue, permits, share, size_max, requests: Vec::new(), step: 0, waits_since: [0; PARTIES], seed }
    }

    fn act(&mut self) {
        self.step += 1;
        if self.requests.is_empty() || self.rng.percent(45) {
            self.arrive();
        } else {
            let at = self.rng.below(self.requests.len());
            let request = &mut self.requests[at];
            match request.held {
                Some(held) if request.wish.is_none() && self.size_max > 1 && self.rng.percent(70) => {
                    let size = held + self.rng.between(1, self.size_max);
                    request.wish = Some((size, request.ticket.grow(size)));
                }
                _ => drop(self.requests.remove(at)),
            }
        }
        self.observe();
    }

    fn arrive(&mut self) {
        let party = self.rng.below(PARTIES);
        if !self.waits(party) {
            self.waits_since[party] = self.step;
        }
        let size = self.rng.between(1, self.size_max);
        let caller = Party { class: class_of(party), database: DatabaseId(1), name: party.to_string() };
        let (ticket, granted) = self.queue.join_sized(&caller, size);
        self.requests.push(Request { party, ticket, held: None, wish: Some((size, granted)) });
    }

    /// Takes what has been granted, and checks the promises.
    fn observe(&mut self) {
        let mut served = Vec::new();
        for request in &mut self.requests {
            if let Some((size, _)) = request.wish.take_if(|(_, granted)| granted.try_recv().is_ok()) {
                if request.held.is_none() {
                    served.push(request.party);
                }
                request.held = Some(size);
            }
            assert_eq!(request.ticket.has_permit(), request.held.is_some());
        }
        let context = format!("seed {}, step {}", self.seed, self.step);
        for party in served {
            for other in (0..PARTIES).filter(|other| class_of(*other) == class_of(party)) {
                let is_passed = self.waits_empty_handed(other) && self.waits_since[other] < self.waits_since[party];
                assert!(!is_passed, "{context}: party {party} has taken the turn of party {other}");
            }
            self.waits_since[party] = self.step;
        }
        assert!(self.sizes(|_| true).len() <= self.permits, "{context}");
        for party in 0..PARTIES {
            let own = self.requests.iter().filter(|request| request.party == party);
            assert!(own.is_sorted_by_key(|request| request.held.is_none()), "{context}: party {party} is out of order");
            assert!(self.beside_largest(|each| each == party) < self.share.party_max, "{context}: party {party}");
            assert!(self.beside_largest(|each| class_of(each) == class_of(party)) < self.share.class_max, "{context}");
            assert!(!self.waits_for_nothing(party), "{context}: party {party} waits although there is room");
        }
    }

    fn waits(&self, party: usize) -> bool {
        self.requests.iter().any(|request| request.party == party && request.held.is_none())
    }

    /// Such a party cannot be at its own limit.
    fn waits_empty_handed(&self, party: usize) -> bool {
        self.waits(party) && self.sizes(|each| each == party).is_empty()
    }

    /// Whether a party without a permit waits, although a permit is free, and its class has room for any one wish.
    fn waits_for_nothing(&self, party: usize) -> bool {
        let is_of_class = |each| class_of(each) == class_of(party);
        let of_class = self.requests.iter().filter(|request| is_of_class(request.party));
        let growths = of_class.filter_map(|request| Some(request.wish.as_ref()?.0 - request.held.unwrap_or(0)));
        let has_room = self.beside_largest(is_of_class) + growths.max().unwrap_or(0) < self.share.class_max;
        self.waits_empty_handed(party) && has_room && self.sizes(|_| true).len() < self.permits
    }

    fn sizes(&self, is_chosen: impl Fn(usize) -> bool) -> Vec<usize> {
        self.requests.iter().filter(|request| is_chosen(request.party)).filter_map(|request| request.held).collect()
    }

    fn beside_largest(&self, is_chosen: impl Fn(usize) -> bool) -> usize {
        let sizes = self.sizes(is_chosen);
        sizes.iter().sum::<usize>() - sizes.iter().max().unwrap_or(&0)
    }

    /// No ticket gives up any more. A request ends only when it has all that it has asked for.
    fn finish(&mut self) {
        while !self.requests.is_empty() {
            self.step += 1;
            let running = self.requests.iter().position(|request| request.wish.is_none());
            self.requests.remove(running.unwrap_or_else(|| panic!("seed {}: all tickets wait", self.seed)));
            self.observe();
        }
    }
}

#[test]
fn each_ticket_is_served_in_the_turn_of_its_party_and_within_the_limits() {
    for seed in law_seeds(40, 1) {
        let mut world = World::new(seed);
        for _ in 0..STEPS {
            world.act();
        }
        world.finish();
    }
}

mod planted_bugs {
    crate::fixtures::planted_bugs::killed_by! {
        in "properties::fair_queue::";
        one_party_takes_the_share_of_its_class: "each_ticket_is_served_in_the_turn_of_its_party_and_within_the_limits",
        largest_permit_cannot_grow: "each_ticket_is_served_in_the_turn_of_its_party_and_within_the_limits",
        cancelled_ticket_loses_the_place_of_its_party: "each_ticket_is_served_in_the_turn_of_its_party_and_within_the_limits",
    }
}
