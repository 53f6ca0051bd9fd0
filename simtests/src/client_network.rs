//! The network between clients and nodes: lost, late and duplicated calls, and partitions.
//!
//! A lost request was never executed; a lost response was. Clients cannot tell the two apart.

use crate::plan::Calls;
use crate::rng::Rng;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The fate of one message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Delivery {
    /// It arrives.
    OnTime,
    /// It arrives later.
    Late(Duration),
    /// It never arrives.
    Lost,
}

/// The fate of one call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CallFate {
    /// Of the request.
    pub request: Delivery,
    /// Of its answer.
    pub answer: Delivery,
    /// The request arrives a second time, after this delay.
    pub again: Option<Duration>,
}

impl Delivery {
    /// Waits until the message arrives. False when it never does.
    #[cfg(madsim)]
    pub async fn arrive(self) -> bool {
        match self {
            Delivery::OnTime => true,
            Delivery::Late(time) => {
                madsim::time::sleep(time).await;
                true
            }
            Delivery::Lost => false,
        }
    }
}

impl CallFate {
    /// No fault.
    pub const FAULTLESS: CallFate = CallFate { request: Delivery::OnTime, answer: Delivery::OnTime, again: None };
}

/// A partition between clients and nodes.
#[derive(Clone, Debug)]
pub struct ClientPartition {
    /// The clients, by number.
    pub clients: BTreeSet<u64>,
    /// The machines, by place.
    pub places: BTreeSet<usize>,
    /// Requests are lost; else only answers are.
    pub requests: bool,
}

/// The network between clients and nodes.
#[derive(Clone, Debug)]
pub struct ClientNetwork {
    calls: Calls,
    rng: Rng,
    partitions: BTreeMap<u64, ClientPartition>,
    opened: u64,
    /// Calls that were lost, delayed or duplicated.
    pub faulted: u64,
}

impl Default for ClientNetwork {
    fn default() -> ClientNetwork {
        ClientNetwork::new(Calls::default(), 0)
    }
}

impl ClientNetwork {
    /// A network with these fault rates.
    pub fn new(calls: Calls, seed: u64) -> ClientNetwork {
        ClientNetwork { calls, rng: Rng::stream(seed, "wire"), partitions: BTreeMap::new(), opened: 0, faulted: 0 }
    }

    /// Begins a partition and returns its number.
    pub fn open(&mut self, partition: ClientPartition) -> u64 {
        self.opened += 1;
        self.partitions.insert(self.opened, partition);
        self.opened
    }

    /// Ends a partition.
    pub fn close(&mut self, partition: u64) {
        self.partitions.remove(&partition);
    }

    /// Ends all faults.
    pub fn heal(&mut self) {
        self.partitions.clear();
        self.calls = Calls::default();
    }

    /// Decides the fate of a call that a client makes now.
    pub fn fate(&mut self, client: u64, index: usize) -> CallFate {
        let mut fate = self.draw();
        for partition in self
            .partitions
            .values()
            .filter(|partition| partition.clients.contains(&client) && partition.places.contains(&index))
        {
            fate.answer = Delivery::Lost;
            if partition.requests {
                fate.request = Delivery::Lost;
            }
        }
        self.faulted += u64::from(fate != CallFate::FAULTLESS);
        fate
    }

    /// As [`ClientNetwork::fate`], drawn from the caller's stream, so that other calls do not shift it.
    pub fn fate_from(&mut self, rng: &mut Rng, client: u64, index: usize) -> CallFate {
        std::mem::swap(&mut self.rng, rng);
        let fate = self.fate(client, index);
        std::mem::swap(&mut self.rng, rng);
        fate
    }

    fn draw(&mut self) -> CallFate {
        let Calls { requests_lost, answers_lost, late, doubled, late_ms_max } = self.calls;
        if requests_lost + answers_lost + late + doubled == 0 {
            return CallFate::FAULTLESS;
        }
        let later = |rng: &mut Rng| Duration::from_millis(rng.spread(1, late_ms_max.max(1)));
        let mut way = |lost: u64| match self.rng.below(1000) {
            drawn if drawn < lost => Delivery::Lost,
            drawn if drawn < lost + late => Delivery::Late(later(&mut self.rng)),
            _ => Delivery::OnTime,
        };
        let (request, answer) = (way(requests_lost), way(answers_lost));
        let again = self.rng.chance(doubled, 1000).then(|| later(&mut self.rng));
        CallFate { request, answer, again }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_partition_affects_only_its_clients_and_nodes() {
        let mut network = ClientNetwork::default();
        let partition =
            ClientPartition { clients: BTreeSet::from([1]), places: BTreeSet::from([0, 2]), requests: false };
        let number = network.open(partition);
        assert_eq!(network.fate(1, 2), CallFate { answer: Delivery::Lost, ..CallFate::FAULTLESS });
        assert_eq!([network.fate(2, 2), network.fate(1, 1)], [CallFate::FAULTLESS; 2]);
        network.close(number);
        assert_eq!((network.fate(1, 2), network.faulted), (CallFate::FAULTLESS, 1));
    }

    #[test]
    fn faults_occur_at_their_rates() {
        let calls = Calls { requests_lost: 100, answers_lost: 200, late: 0, doubled: 50, late_ms_max: 10 };
        let mut network = ClientNetwork::new(calls, 1);
        let all: Vec<CallFate> = (0..10_000).map(|_| network.fate(1, 0)).collect();
        let count = |is: &dyn Fn(&CallFate) -> bool| all.iter().filter(|fate| is(fate)).count();
        assert!((800..1200).contains(&count(&|fate| fate.request == Delivery::Lost)));
        assert!((1700..2300).contains(&count(&|fate| fate.answer == Delivery::Lost)));
        assert!((350..650).contains(&count(&|fate| fate.again.is_some())));
        network.heal();
        assert_eq!(network.fate(1, 0), CallFate::FAULTLESS);
    }
}
