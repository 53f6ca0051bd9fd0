//! The identity that a request claims.

use crate::access::{ADMIN, Principal};
use std::sync::Arc;

/// The identity that a request claims.
#[derive(Clone, Debug)]
pub struct Session {
    pub(crate) principal: Arc<Principal>,
    /// Whether a caller other than an admin gets plans, warnings, timings and the reasons of refusals.
    pub diagnostics: bool,
}

impl Session {
    /// The process itself, to which no rules apply.
    pub fn admin() -> Session {
        Session::assume(Principal { roles: [ADMIN.to_owned()].into(), ..Principal::default() })
    }

    /// Acts as `principal`, without a credential. For callers within the process.
    pub fn assume(principal: Principal) -> Session {
        Session { principal: Arc::new(principal), diagnostics: false }
    }
}
