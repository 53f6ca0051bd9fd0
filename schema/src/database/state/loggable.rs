//! What the server's log may say about a database. No erasure reaches a log, and no key protects it.
//!
//! Invariant: once a database has had an encrypted field, no text that a caller, a function or a destination may have
//! shaped is logged for it, apart from what its functions write to the console.

use crate::GlobalId;
use crate::access::Principal;
use crate::database::Database;
use std::borrow::Cow;
use vivarium_storage::runtime::mutant;

const WITHHELD: &str = "not logged, since it may quote an encrypted value. For functions and jobs, see `vivarium jobs \
                        log` and `vivarium jobs list`";

impl Database {
    /// Whether it has, or ever had, an encrypted field.
    pub fn has_ever_encrypted(&self) -> bool {
        self.node().has_keyring(self.id())
    }

    /// The text of an error, as the log may have it.
    pub fn loggable<'t>(&self, error: &'t str) -> &'t str {
        if self.has_ever_encrypted() && !mutant("log-quotes-errors-of-encrypted-database") { WITHHELD } else { error }
    }

    /// A caller's name, as the log may have it: the subject of a JWT gives way to the user's id.
    pub fn loggable_name<'p>(&self, principal: &'p Principal) -> Cow<'p, str> {
        if !principal.name.starts_with("jwt:") || !self.has_ever_encrypted() {
            return principal.name.as_str().into();
        }
        match self.inner.compiled_schema.load().catalog.account.zip(principal.user) {
            Some((account, document)) => {
                format!("user:{}", GlobalId { collection: account.collection, document }).into()
            }
            None => "jwt".into(),
        }
    }
}
