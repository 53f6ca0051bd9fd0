//! Permits that are granted by turns: among the classes by their weights, and within a class to one party after another.
//!
//! Invariant: no permit is free while a party that is within its limits waits. The order depends on no clock.

use super::lock;
use crate::access::Principal;
use std::collections::BTreeMap;
use std::ops::Bound::{Excluded, Unbounded};
use std::sync::{Arc, Mutex};
use tokio::sync::oneshot;
use vivarium_storage::DatabaseId;
use vivarium_storage::runtime::mutant;

/// A kind of callers. Of two whose turn it is, the earlier goes first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Class {
    /// Users, and keys with a role.
    Client,
    /// Callers with no role but `public`, and the senders of hooks.
    Public,
    /// Jobs, and other work that no caller waits for.
    Background,
}

/// Whom a call runs for. The calls of one party are served in the order of their arrival.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Party {
    /// It decides the share.
    pub class: Class,
    /// The database of the function.
    pub database: DatabaseId,
    /// Empty for all callers without a credential.
    pub name: String,
}

/// What a class may take.
#[derive(Clone, Copy)]
pub(super) struct Share {
    /// Classes that all wait get turns in inverse proportion to this.
    pub turn_cost: u64,
    pub permits_max: usize,
    pub party_permits_max: usize,
}

pub struct FairQueue(Mutex<State>);

/// A place in the queue, and then a permit. Dropping it gives up either.
pub struct Ticket {
    queue: Arc<FairQueue>,
    party: Party,
    number: u64,
}

struct State {
    free: usize,
    /// By class.
    lines: [Line; 3],
    /// The virtual time of the last turn. A class that has been idle starts here, so it saves no turns up.
    now: u64,
    tickets: u64,
}

struct Line {
    share: Share,
    held: usize,
    /// The virtual time of its next turn.
    due: u64,
    /// The party that was served last.
    last: Option<Party>,
    /// The parties that hold or wait.
    accounts: BTreeMap<Party, Account>,
}

#[derive(Default)]
struct Account {
    held: usize,
    /// By ticket number.
    waiting: BTreeMap<u64, oneshot::Sender<()>>,
}

impl Party {
    pub(super) fn of(database: DatabaseId, principal: &Principal) -> Party {
        let class = if principal.is_public() { Class::Public } else { Class::Client };
        Party { class, database, name: principal.name.clone() }
    }

    pub(in crate::database) fn background(database: DatabaseId) -> Party {
        Party { class: Class::Background, database, name: String::new() }
    }
}

impl FairQueue {
    /// `shares` are in the order of [`Class`].
    pub(super) fn new(permits: usize, shares: [Share; 3]) -> Arc<FairQueue> {
        let lines = shares.map(|share| Line { share, held: 0, due: 0, last: None, accounts: BTreeMap::new() });
        Arc::new(FairQueue(Mutex::new(State { free: permits, lines, now: 0, tickets: 0 })))
    }

    /// The receiver resolves when the ticket has a permit, and fails if it is dropped before.
    pub fn join(self: &Arc<FairQueue>, party: &Party) -> (Ticket, oneshot::Receiver<()>) {
        let party =
            if mutant("engines-serve-in-arrival-order") { Party::background(party.database) } else { party.clone() };
        let (sender, granted) = oneshot::channel();
        let mut state = lock(&self.0);
        state.tickets += 1;
        let number = state.tickets;
        state.lines[party.class as usize].accounts.entry(party.clone()).or_default().waiting.insert(number, sender);
        state.grant();
        (Ticket { queue: self.clone(), party, number }, granted)
    }
}

impl Ticket {
    pub fn has_permit(&self) -> bool {
        let state = lock(&self.queue.0);
        !state.lines[self.party.class as usize].accounts[&self.party].waiting.contains_key(&self.number)
    }
}

impl Drop for Ticket {
    fn drop(&mut self) {
        let state = &mut *lock(&self.queue.0);
        let line = &mut state.lines[self.party.class as usize];
        let account = line.accounts.get_mut(&self.party).expect("a party with a ticket has an account");
        if account.waiting.remove(&self.number).is_none() {
            account.held -= 1;
            line.held -= 1;
            state.free += 1;
        }
        if account.held == 0 && account.waiting.is_empty() {
            line.accounts.remove(&self.party);
        }
        state.grant();
    }
}

impl State {
    fn grant(&mut self) {
        while self.free > 0 {
            let turns = self.lines.iter().filter_map(|line| Some((line.due.max(self.now), line.next_party()?)));
            let Some((due, party)) = turns.min() else { return };
            let party = party.clone();
            self.now = due;
            self.free -= 1;
            self.lines[party.class as usize].serve(party, due);
        }
    }
}

impl Line {
    fn next_party(&self) -> Option<&Party> {
        if self.held >= self.share.permits_max {
            return None;
        }
        let later = self.last.iter().flat_map(|last| self.accounts.range::<Party, _>((Excluded(last), Unbounded)));
        let is_ready = |account: &Account| !account.waiting.is_empty() && account.held < self.share.party_permits_max;
        later.chain(&self.accounts).find(|(_, account)| is_ready(account)).map(|(party, _)| party)
    }

    fn serve(&mut self, party: Party, now: u64) {
        let account = self.accounts.get_mut(&party).expect("a party that waits has an account");
        let (_, sender) = account.waiting.pop_first().expect("the party waits");
        // A ticket that nobody waits for is about to be dropped, which returns the permit.
        let _ = sender.send(());
        account.held += 1;
        self.held += 1;
        self.due = now + self.share.turn_cost;
        self.last = Some(party);
    }
}
