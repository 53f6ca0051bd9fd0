//! The members `$blocked` and `$identities` of a user's line: what keeps a mail from opening the account of a copy.
//! A line from another system may also have `$passwordHash`.
//!
//! Invariant: an import unblocks nobody, and gives identities and passwords only to users that it creates. So an old file
//! cannot bring back a way into an account.

use super::write::BatchImport;
use crate::auth::account::Account;
use crate::auth::audit::{self, Event};
use crate::auth::cells::CellKind;
use crate::auth::user::User;
use crate::auth::{Digest, LinkedIdentity, Secret, check_password_hash};
use crate::catalog::{
    BLOCKED_MEMBER, Catalog, Collection, IDENTITIES_MEMBER, PASSWORD_HASH_MEMBER, Scalar, SignInMethod,
};
use crate::input_path::InputPath;
use crate::write::violation::input_json;
use crate::{ApiError, Code, GlobalId, Input, TransactionError, scalar};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use vivarium_consensus::{Error, RangeCursor, Transaction};
use vivarium_storage::cipher::Fingerprint;
use vivarium_storage::runtime::mutant;
use vivarium_storage::{DatabaseId, DocumentId, Space, Value as Stored};

const ACCOUNTS_PER_READ: usize = 512;

/// What a line says of its user's account.
#[derive(Default)]
pub(super) struct Carried {
    is_blocked: bool,
    identities: Vec<LinkedIdentity>,
    password_hash: Option<Secret>,
}

/// An identity in a line, as `/auth/methods` lists it.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct Identity {
    id: Digest,
    provider: String,
    email: Option<String>,
    created_at: String,
}

/// The master key that this node lacks to read some account of a database, if there is one.
pub(super) async fn missing_key(
    transaction: &mut Transaction,
    database: DatabaseId,
) -> Result<Option<Fingerprint>, Error> {
    if transaction.keyring(database)?.is_none_or(|keyring| keyring.is_complete()) {
        return Ok(None);
    }
    let mut cursor = RangeCursor::new(Space::Meta, CellKind::Account.range(database));
    while let Some(rows) = cursor.next(transaction, ACCOUNTS_PER_READ).await? {
        for (key, _) in &rows {
            match transaction.peek(&key[..].into()) {
                Err(Error::KeyMissing(master)) => return Ok(Some(master)),
                opened => drop(opened?),
            }
        }
    }
    Ok(None)
}

/// The members of a user's line.
pub(super) fn members(
    transaction: &mut Transaction,
    catalog: &Catalog,
    user: User,
) -> Result<Map<String, Value>, Error> {
    let state = Account::of(transaction, user)?.state;
    let mut members = Map::new();
    if state.blocked && !mutant("export-omits-block") {
        members.insert(BLOCKED_MEMBER.to_owned(), true.into());
    }
    if has_providers(catalog) && !state.identities.is_empty() && !mutant("export-omits-identities") {
        let identities = Vec::from_iter(state.identities.into_iter().map(Identity::of));
        members.insert(IDENTITIES_MEMBER.to_owned(), serde_json::to_value(identities).expect("they are strings"));
    }
    Ok(members)
}

impl Carried {
    /// Reads the members of a line.
    ///
    /// # Errors
    /// `BAD_USER_INPUT` unless they are as an export writes them, and the schema has a use for them.
    pub(super) fn read(catalog: &Catalog, collection: &Collection, record: &Input) -> Result<Carried, ApiError> {
        if !catalog.has_users_in(collection) {
            return Ok(Carried::default());
        }
        let member = |name: &str| record.field(name).map_or(Value::Null, input_json);
        let refusal = |name: &str, message: &str| InputPath::Root(&[]).name(name).fail(Code::BadUserInput, message);
        let is_blocked = match member(BLOCKED_MEMBER) {
            Value::Null => false,
            value => value.as_bool().ok_or_else(|| refusal(BLOCKED_MEMBER, "This is true, or left out."))?,
        };
        let listed = Option::<Vec<Identity>>::deserialize(member(IDENTITIES_MEMBER)).ok();
        let identities: Option<Vec<LinkedIdentity>> =
            listed.and_then(|listed| listed.into_iter().flatten().map(Identity::linked).collect());
        let malformed = "This is a list of objects with id, provider, email and createdAt, as an export writes it.";
        let identities = identities.ok_or_else(|| refusal(IDENTITIES_MEMBER, malformed))?;
        if !identities.is_empty() && !has_providers(catalog) {
            let message = format!(
                "This user signs in through a provider: add PROVIDER to @account(methods:), or leave the identities \
                 out with --columns '{IDENTITIES_MEMBER}='."
            );
            return Err(refusal(IDENTITIES_MEMBER, &message));
        }
        let password_hash = read_password_hash(catalog, &member(PASSWORD_HASH_MEMBER));
        let password_hash = password_hash.map_err(|message| refusal(PASSWORD_HASH_MEMBER, &message))?;
        Ok(Carried { is_blocked, identities, password_hash })
    }

    pub(super) fn has_password_hash(&self) -> bool {
        self.password_hash.is_some()
    }
}

impl Identity {
    fn of(LinkedIdentity { id, provider, address, created_at }: LinkedIdentity) -> Identity {
        let mut time = Vec::new();
        scalar::write_date_time(i64::try_from(created_at).unwrap_or(i64::MAX), &mut time);
        Identity { id, provider, email: address, created_at: String::from_utf8_lossy(&time).into_owned() }
    }

    fn linked(self) -> Option<LinkedIdentity> {
        let Ok(Stored::DateTime(micros)) = scalar::coerce(Scalar::DateTime, None, &Input::String(self.created_at))
        else {
            return None;
        };
        let created_at = u64::try_from(micros).ok()?;
        Some(LinkedIdentity { id: self.id, provider: self.provider, address: self.email, created_at })
    }
}

impl BatchImport<'_> {
    /// Gives a user that was just created what its line carries.
    pub(super) async fn set_up_account(&mut self, id: DocumentId, carried: &Carried) -> Result<(), TransactionError> {
        for identity in &carried.identities {
            let holder = Account::by_identity(self.transaction, self.database, identity.id).await?;
            if holder.is_some_and(|holder| holder.user.id.collection == self.collection.id) {
                let message = format!(
                    "This identity at {} belongs to a user already: unlink it there, or remove it from the line.",
                    identity.provider
                );
                return Err(InputPath::Root(&[]).name(IDENTITIES_MEMBER).fail(Code::UniqueViolation, message).into());
            }
            let Some(mut account) = self.account(id).await? else { break };
            account.add_identity(self.transaction, identity.clone())?;
            account.save(self.transaction);
        }
        if let Some(hash) = &carried.password_hash
            && let Some(mut account) = self.account(id).await?
        {
            account.set_password(hash);
            account.save(self.transaction);
        }
        self.block(id, carried).await
    }

    /// The account of a user who is blocked in its line, and not here.
    pub(super) async fn yet_to_block(
        &mut self,
        id: DocumentId,
        carried: &Carried,
    ) -> Result<Option<Account>, TransactionError> {
        if !carried.is_blocked {
            return Ok(None);
        }
        Ok(self.account(id).await?.filter(|account| !account.state.blocked))
    }

    /// Blocks a user if its line says so.
    pub(super) async fn block(&mut self, id: DocumentId, carried: &Carried) -> Result<(), TransactionError> {
        let Some(mut account) = self.yet_to_block(id, carried).await? else { return Ok(()) };
        account.state.blocked = true;
        account.end_sessions(self.transaction, |_| true);
        account.invalidate_all_mails();
        account.save(self.transaction);
        let detail = &account.user.id.to_string();
        let event = Event { time: self.node.runtime().now_micros(), actor: "import", action: "user.block", detail };
        Ok(audit::append(self.transaction, self.database, event)?)
    }

    async fn account(&mut self, document: DocumentId) -> Result<Option<Account>, Error> {
        let id = GlobalId { collection: self.collection.id, document };
        let user = User::read(self.transaction, self.database, id).await?;
        user.map(|user| Account::of(self.transaction, user)).transpose()
    }
}

/// Other systems export an empty text for a user without a password. The error is a sentence, with nothing of the hash.
fn read_password_hash(catalog: &Catalog, given: &Value) -> Result<Option<Secret>, String> {
    if given.is_null() || given == "" {
        return Ok(None);
    }
    if !catalog.account.is_some_and(|account| account.login.is_some() && account.methods.has(SignInMethod::Password)) {
        return Err(format!(
            "This user has a password: the schema needs @account(login:) with the method PASSWORD. Or leave the hashes \
             out with --columns '{PASSWORD_HASH_MEMBER}='."
        ));
    }

    // Django writes the name of its hasher before the PHC string.
    let text = given.as_str().unwrap_or_default();
    let hash = Secret::new(text.strip_prefix("argon2").unwrap_or(text).to_owned());
    check_password_hash(&hash).map_err(|failure| failure.message)?;
    Ok(Some(hash))
}

fn has_providers(catalog: &Catalog) -> bool {
    catalog.account.is_some_and(|account| account.methods.has(SignInMethod::Provider))
}
