//! Permits that are granted by turns: among the classes by their weights, and within a class to one party after another.
//!
//! A permit has a size, which its holder may raise. A limit bounds the sum of all permits but the largest. So a permit of
//! any size fits, and the largest can always grow: holders that wait to grow cannot deadlock.
//! Invariant: a ticket waits only for a limit, or behind a ticket that does. The order depends on no clock.

use crate::DatabaseId;
use crate::runtime::mutant;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use tokio::sync::oneshot;

/// What one caller may take of a number of permits. The rest is left for other callers.
const PARTY_PERCENT_MAX: usize = 75;
const BACKGROUND_PERCENT_MAX: usize = 50;
/// Background work gets one turn for so many of `public`: few, but it never starves.
const BACKGROUND_COST_FACTOR: u64 = 4;

/// A kind of callers. If it is the turn of two classes, the earlier one goes first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Class {
    /// Users, and keys with a role.
    Client,
    /// Callers with no role but `public`, and the senders of hooks.
    Public,
    /// Jobs, and other work that no caller waits for.
    Background,
    /// Keys and destinations, in a queue that keeps them apart from users.
    Program,
}

/// The caller that a ticket is for. The tickets of one party are served in the order of their arrival.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Party {
    /// It decides the share.
    pub class: Class,
    /// The database that it calls.
    pub database: DatabaseId,
    /// Empty for callers that are not told apart.
    pub name: String,
}

/// What a class may take. The sizes of all permits but the largest stay below a limit. For permits of size 1, a limit is
/// therefore their greatest number.
#[derive(Clone, Copy, Debug)]
pub struct Share {
    /// Classes that all wait get turns in inverse proportion to this.
    pub turn_cost: u64,
    /// The limit of the whole class.
    pub class_max: usize,
    /// The limit of each of its parties.
    pub party_max: usize,
}

/// The queue for one resource of a node.
pub struct FairQueue(Mutex<State>);

/// A place in the queue, and then a permit. Dropping it gives up either.
pub struct Ticket {
    queue: Arc<FairQueue>,
    party: Arc<Party>,
    number: u64,
}

struct State {
    /// How many more tickets may have a permit.
    free: usize,
    /// By class.
    lines: [Line; 4],
    /// The virtual time of the last turn. A class that has been idle starts here, so it saves no turns up.
    now: u64,
    tickets: u64,
}

/// The tickets of one class.
struct Line {
    share: Share,
    /// The virtual time of its next turn.
    due: u64,
    /// The sizes of the permits, by ticket number.
    permits: BTreeMap<u64, usize>,
    held: Holdings,
    /// The parties that hold or wait.
    accounts: BTreeMap<Arc<Party>, Account>,
    /// The parties that wait for a permit, by their places. A party that is served moves to the end.
    round: BTreeMap<u64, Arc<Party>>,
    /// The permits that wait to grow, by ticket number. They go before new tickets, so that they end and make room.
    growing: BTreeMap<u64, Wish>,
}

#[derive(Default)]
struct Account {
    held: Holdings,
    /// By ticket number.
    waiting: BTreeMap<u64, Wish>,
    /// Its key in the round, while it waits.
    place: Option<u64>,
}

/// The size that a ticket waits for.
struct Wish {
    party: Arc<Party>,
    number: u64,
    size: usize,
    granted: oneshot::Sender<()>,
}

/// The permits of a class or of a party.
#[derive(Default)]
struct Holdings {
    total: usize,
    /// Each size with its ticket number.
    sizes: BTreeSet<(usize, u64)>,
}

impl Party {
    /// The work of a database that no caller waits for.
    pub fn background(database: DatabaseId) -> Party {
        Party { class: Class::Background, database, name: String::new() }
    }
}

impl Share {
    /// Equal turns, and no limits.
    pub const UNLIMITED: Share = Share { turn_cost: 1, class_max: usize::MAX, party_max: usize::MAX };

    /// What a class may take of so many permits of size 1, if `public` has this percentage.
    pub fn of(class: Class, permits: usize, public_percent: usize) -> Share {
        let public_percent = public_percent.clamp(1, 100);
        let part = |percent: usize| permits.saturating_mul(percent).div_ceil(100);
        let client_cost = public_percent as u64;
        let public_cost = client_cost.max(100 - client_cost);
        match class {
            Class::Client | Class::Program => {
                Share { turn_cost: client_cost, class_max: permits, party_max: part(PARTY_PERCENT_MAX) }
            }
            Class::Public => Share { turn_cost: public_cost, class_max: part(public_percent), party_max: permits },
            Class::Background => Share {
                turn_cost: public_cost * BACKGROUND_COST_FACTOR,
                class_max: part(BACKGROUND_PERCENT_MAX),
                party_max: permits,
            },
        }
    }
}

impl FairQueue {
    /// A queue in which at most `permits` tickets have a permit at once, whatever their sizes.
    pub fn new(permits: usize, share_of: impl Fn(Class) -> Share) -> Arc<FairQueue> {
        let classes = [Class::Client, Class::Public, Class::Background, Class::Program];
        let lines = classes.map(|class| Line::new(share_of(class)));
        Arc::new(FairQueue(Mutex::new(State { free: permits, lines, now: 0, tickets: 0 })))
    }

    /// Changes what a class may take. Its permits stay as they are.
    pub fn set_share(&self, class: Class, share: Share) {
        let mut state = self.state();
        state.line(class).share = share;
        state.grant();
    }

    /// Waits for a permit of size 1.
    pub async fn acquire(self: &Arc<FairQueue>, party: &Party) -> Ticket {
        let (ticket, granted) = self.join(party);
        granted.await.expect("the ticket is alive");
        ticket
    }

    /// Asks for a permit of size 1. The receiver resolves when the ticket has it, and fails if that is dropped before.
    pub fn join(self: &Arc<FairQueue>, party: &Party) -> (Ticket, oneshot::Receiver<()>) {
        self.join_sized(party, 1)
    }

    /// As [`FairQueue::join`], for a permit of any size.
    pub fn join_sized(self: &Arc<FairQueue>, party: &Party, size: usize) -> (Ticket, oneshot::Receiver<()>) {
        let party =
            if mutant("engines-serve-in-arrival-order") { Party::background(party.database) } else { party.clone() };
        let party = Arc::new(party);
        let (granted, receiver) = oneshot::channel();
        let mut state = self.state();
        state.tickets += 1;
        let number = state.tickets;
        state.line(party.class).enqueue(Wish { party: party.clone(), number, size, granted });
        state.grant();
        (Ticket { queue: self.clone(), party, number }, receiver)
    }

    /// How many tickets of a party wait for a permit.
    pub fn waiting(&self, party: &Party) -> usize {
        self.state().line(party.class).accounts.get(party).map_or(0, |account| account.waiting.len())
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Ticket {
    /// The party that it is for.
    pub fn party(&self) -> &Party {
        &self.party
    }

    /// Whether its turn has come.
    pub fn has_permit(&self) -> bool {
        self.queue.state().line(self.party.class).permits.contains_key(&self.number)
    }

    /// Asks for a new size of its permit. The receiver resolves when the permit has that size.
    ///
    /// # Panics
    /// If the ticket has no permit yet.
    pub fn grow(&self, size: usize) -> oneshot::Receiver<()> {
        assert!(self.has_permit(), "only a permit can grow");
        let (granted, receiver) = oneshot::channel();
        let wish = Wish { party: self.party.clone(), number: self.number, size, granted };
        let mut state = self.queue.state();
        state.line(self.party.class).growing.insert(self.number, wish);
        state.grant();
        receiver
    }

    /// Changes the size of its permit at once, even beyond the limits. An earlier [`Ticket::grow`] no longer waits.
    ///
    /// # Panics
    /// If the ticket has no permit yet.
    pub fn resize(&self, size: usize) {
        assert!(self.has_permit(), "only a permit has a size");
        let mut state = self.queue.state();
        let line = state.line(self.party.class);
        line.growing.remove(&self.number);
        line.hold(&self.party, self.number, size);
        state.grant();
    }
}

impl Drop for Ticket {
    fn drop(&mut self) {
        let mut state = self.queue.state();
        let line = state.line(self.party.class);
        let had_permit = line.permits.contains_key(&self.number);
        line.remove(&self.party, self.number);
        if had_permit {
            state.free += 1;
        }
        state.grant();
    }
}

impl State {
    fn line(&mut self, class: Class) -> &mut Line {
        &mut self.lines[class as usize]
    }

    fn grant(&mut self) {
        for line in &mut self.lines {
            line.grant_growth();
        }
        while self.free > 0 {
            let turns = self.lines.iter().filter_map(|line| Some((line.due.max(self.now), line.next_party()?)));
            let Some((due, party)) = turns.min() else { return };
            let party = party.clone();
            self.now = due;
            self.free -= 1;
            self.line(party.class).serve(&party, due);
        }
    }
}

impl Line {
    fn new(share: Share) -> Line {
        Line {
            share,
            due: 0,
            permits: BTreeMap::new(),
            held: Holdings::default(),
            accounts: BTreeMap::new(),
            round: BTreeMap::new(),
            growing: BTreeMap::new(),
        }
    }

    fn enqueue(&mut self, wish: Wish) {
        let party = wish.party.clone();
        let account = self.accounts.entry(party.clone()).or_default();
        account.waiting.insert(wish.number, wish);
        if account.place.is_none() {
            self.move_to_end(&party);
        }
    }

    /// Takes a ticket out, whether it waits or has a permit.
    fn remove(&mut self, party: &Arc<Party>, number: u64) {
        self.growing.remove(&number);
        self.release(party, number);
        let account = self.account(party);
        let has_waited = account.waiting.remove(&number).is_some();
        let is_idle = account.waiting.is_empty() && account.held.sizes.is_empty();
        if has_waited && (account.waiting.is_empty() || mutant("cancelled-ticket-loses-the-place-of-its-party")) {
            self.move_to_end(party);
        }
        if is_idle {
            self.accounts.remove(party);
        }
    }

    fn grant_growth(&mut self) {
        while let Some(wish) = self.growing.values().find(|wish| self.fits_party(wish) && self.fits_class(wish)) {
            let number = wish.number;
            let wish = self.growing.remove(&number).expect("it was just found");
            self.fulfil(wish);
        }
    }

    /// A party that is at its own limit is passed over. One that waits for room in the class is not, or smaller tickets
    /// could starve it.
    fn next_party(&self) -> Option<&Arc<Party>> {
        if self.growing.values().any(|wish| self.fits_party(wish)) {
            return None;
        }
        let is_growing = |party: &Arc<Party>| self.growing.values().any(|wish| wish.party == *party);
        let mut firsts = self.round.values().filter_map(|party| self.accounts[party].waiting.values().next());
        let wish = firsts.find(|wish| self.fits_party(wish) && !is_growing(&wish.party))?;
        self.fits_class(wish).then_some(&wish.party)
    }

    fn serve(&mut self, party: &Arc<Party>, now: u64) {
        let (_, wish) = self.account(party).waiting.pop_first().expect("the party waits");
        self.fulfil(wish);
        self.move_to_end(party);
        self.due = now + self.share.turn_cost;
    }

    /// A party that no longer waits leaves the round.
    fn move_to_end(&mut self, party: &Arc<Party>) {
        let end = self.round.last_key_value().map_or(0, |(last, _)| last + 1);
        let account = self.accounts.get_mut(party).expect("a party with a ticket has an account");
        if let Some(place) = account.place.take() {
            self.round.remove(&place);
        }
        if !account.waiting.is_empty() {
            account.place = Some(end);
            self.round.insert(end, party.clone());
        }
    }

    fn fits_party(&self, wish: &Wish) -> bool {
        self.accounts[&wish.party].held.has_room(self.size(wish.number), wish.size, self.share.party_max)
            || mutant("one-party-takes-the-share-of-its-class")
    }

    fn fits_class(&self, wish: &Wish) -> bool {
        self.held.has_room(self.size(wish.number), wish.size, self.share.class_max)
    }

    fn fulfil(&mut self, wish: Wish) {
        self.hold(&wish.party, wish.number, wish.size);
        // A ticket that nobody waits for is about to be dropped, which returns the permit.
        let _ = wish.granted.send(());
    }

    fn hold(&mut self, party: &Arc<Party>, number: u64, size: usize) {
        self.release(party, number);
        self.permits.insert(number, size);
        self.held.add(number, size);
        self.account(party).held.add(number, size);
    }

    fn release(&mut self, party: &Arc<Party>, number: u64) {
        if let Some(size) = self.permits.remove(&number) {
            self.held.remove(number, size);
            self.account(party).held.remove(number, size);
        }
    }

    fn size(&self, number: u64) -> usize {
        self.permits.get(&number).copied().unwrap_or(0)
    }

    fn account(&mut self, party: &Arc<Party>) -> &mut Account {
        self.accounts.get_mut(party).expect("a party with a ticket has an account")
    }
}

impl Holdings {
    /// Whether a permit that has the size `held`, or 0 if it is new, may get this size.
    fn has_room(&self, held: usize, size: usize, limit: usize) -> bool {
        let largest = self.sizes.last().map_or(0, |(size, _)| *size);
        if held > 0 && (size <= held || held == largest) {
            return !mutant("largest-permit-cannot-grow");
        }
        (self.total - held).saturating_add(size) - largest.max(size) < limit
    }

    fn add(&mut self, number: u64, size: usize) {
        self.total += size;
        self.sizes.insert((size, number));
    }

    fn remove(&mut self, number: u64, size: usize) {
        self.total -= size;
        self.sizes.remove(&(size, number));
    }
}
