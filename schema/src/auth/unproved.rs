//! The mark of an account whose address was only typed in: by a caller with a JWT, or by a stored early sign-up.
//!
//! Invariant: only a commit that creates a user writes the mark. A session, a proof, or an admin's change of the address
//! or the password removes it for good.

use super::account::{Account, AccountState};
use super::cells::CellKind;
use super::user::User;
use crate::{GlobalId, meta};
use serde::{Deserialize, Serialize};
use vivarium_consensus::{Error, Transaction};
use vivarium_storage::{DatabaseId, FieldId};

/// How an account got its unproved address.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Unproved {
    /// A sign-up of release 0.5.0 or earlier that created its record before the proof. Its `data` had these fields.
    SignUp(Vec<FieldId>),
    /// A caller with a JWT has created its own record, and can use it without a proof.
    Jwt,
}

impl Unproved {
    /// The mark in a user's account. The read set does not grow, because a missing mark cannot appear later.
    pub(crate) fn of(
        transaction: &Transaction,
        database: DatabaseId,
        user: GlobalId,
    ) -> Result<Option<Unproved>, Error> {
        let key = CellKind::Account.key(database, user.to_string().as_bytes());
        match meta::peek::<AccountState>(transaction, &key) {
            // Nobody can sign in to an account whose key is lost, and an admin must still be able to change the record.
            Err(Error::KeyMissing(_)) => Ok(None),
            state => Ok(state?.and_then(|state| state.unproved)),
        }
    }

    /// Sets or removes the mark of a user.
    pub(crate) async fn set(
        transaction: &mut Transaction,
        database: DatabaseId,
        user: GlobalId,
        mark: Option<Unproved>,
    ) -> Result<(), Error> {
        if let Some(user) = User::read(transaction, database, user).await? {
            let mut account = Account::of(transaction, user)?;
            account.state.unproved = mark;
            account.save(transaction);
        }
        Ok(())
    }
}
