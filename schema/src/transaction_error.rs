//! The error of everything that runs in a transaction.

use crate::Failure;

/// Why a transaction ends early: a failure for the client, or an error to retry or reroute.
#[derive(Debug)]
pub enum Abort {
    /// Reported to the client; everything is rolled back.
    Failed(Box<Failure>),
    /// A node error: conflict (retry), unavailability or storage.
    Consensus(vivarium_consensus::Error),
}

impl From<Failure> for Abort {
    fn from(failure: Failure) -> Abort {
        Abort::Failed(Box::new(failure))
    }
}

impl From<vivarium_consensus::Error> for Abort {
    fn from(error: vivarium_consensus::Error) -> Abort {
        Abort::Consensus(error)
    }
}

impl From<vivarium_storage::Error> for Abort {
    fn from(error: vivarium_storage::Error) -> Abort {
        Abort::Consensus(error.into())
    }
}
