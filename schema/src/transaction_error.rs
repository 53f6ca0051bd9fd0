//! The error of everything that runs in a transaction.

use crate::{ApiError, Code};
use vivarium_storage::meter::Exceeded;

/// Why a transaction ends early: a failure for the client, or an error to retry or reroute.
#[derive(Debug)]
pub enum TransactionError {
    /// Reported to the client; everything is rolled back.
    Failed(Box<ApiError>),
    /// A node error: conflict (retry), unavailability or storage.
    Consensus(vivarium_consensus::Error),
}

impl From<ApiError> for TransactionError {
    fn from(failure: ApiError) -> TransactionError {
        TransactionError::Failed(Box::new(failure))
    }
}

impl From<vivarium_consensus::Error> for TransactionError {
    fn from(error: vivarium_consensus::Error) -> TransactionError {
        TransactionError::Consensus(error)
    }
}

impl From<vivarium_storage::Error> for TransactionError {
    fn from(error: vivarium_storage::Error) -> TransactionError {
        TransactionError::Consensus(error.into())
    }
}

impl From<Exceeded> for TransactionError {
    fn from(exceeded: Exceeded) -> TransactionError {
        match exceeded {
            Exceeded::Deadline => vivarium_consensus::Error::DeadlineExceeded.into(),
            Exceeded::Allocations => vivarium_consensus::Error::HoldsTooMuch.into(),
            Exceeded::Threads => {
                let message = "The server is overloaded: its threads for work that cannot pause, such as a regex on a \
                               long text, are all taken. A `ulimit -d` lowers their number. Try again later.";
                ApiError::new(Code::Unavailable, message).into()
            }
            Exceeded::Memory => {
                let message = "The fields and arguments of the operation need more memory than limits.memory_bytes_max \
                               allows. Each use of a variable or a fragment counts: use them less often, or send less \
                               in one request.";
                ApiError::new(Code::QueryTooComplex, message).into()
            }
        }
    }
}
