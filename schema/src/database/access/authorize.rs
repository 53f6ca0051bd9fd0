//! From an authenticated caller to its API and its policy, as of an operation's snapshot.

use crate::access::{Arguments, Principal, Roles, USER, all_roles};
use crate::auth::Identity;
use crate::commit::OpenTransaction;
use crate::database::Database;
use crate::database::hash::{Fingerprint, hash};
use crate::database::state::compiled_api::CompiledApi;
use crate::database::state::compiled_schema::CompiledSchema;
use crate::migrate::Upgrades;
use crate::plan::variables::UserIdText;
use crate::query::Signature;
use crate::view::{Audience, Policy, Record, Sharing, View};
use crate::{Catalog, GlobalId, Session, TransactionError, auth};
use hmac::{Hmac, KeyInit, Mac};
use serde_json::json;
use sha2::Sha256;
use std::collections::BTreeSet;
use std::sync::Arc;

use crate::database::state::restriction::Restriction;
use vivarium_consensus::{Consistency, Error, Transaction};
use vivarium_storage::fair_queue::{Class, Party};
use vivarium_storage::runtime::{BoxFuture, Instant, mutant};
use vivarium_storage::{DatabaseId, DocumentId, Version};

/// Retries of one request after a catalog change or a reopened node.
pub(in crate::database) const CHANGES_MAX: usize = 5;

/// A caller's API and permissions under one catalog.
#[derive(Clone)]
pub(crate) struct Authorization {
    pub(crate) schema: Arc<CompiledSchema>,
    pub(crate) api: Arc<CompiledApi>,
    pub(crate) principal: Arc<Principal>,
    /// `None` for an admin.
    restriction: Option<Arc<Restriction>>,
    /// When the credential has to be verified again, in microseconds.
    pub(in crate::database) fresh_until: Option<u64>,
    /// For an operation that reads documents of earlier schemas.
    pub(in crate::database) upgrades: Option<Arc<Upgrades>>,
    /// `@asOf`.
    pub(in crate::database) as_of: Option<Version>,
    /// For the variables of its operation.
    pub(crate) user_id_text: UserIdText,
}

/// Callers with equal rights get equal results.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::database) struct Rights {
    pub(in crate::database) schema: Version,
    /// `None` for an admin.
    pub(in crate::database) policy: Option<Fingerprint>,
    /// Matters only to an operation that names its caller.
    pub(in crate::database) user: Option<DocumentId>,
    /// Covers `tx.user`, if the schema has a module. Matters only to an operation that calls a function.
    pub(in crate::database) identity: Option<Fingerprint>,
}

/// Signs the versions in one caller's cursors, so that it can read only snapshots that it has read before, with the same rights.
pub(in crate::database) struct CursorSigner(Hmac<Sha256>);

impl Database {
    /// The SDL of the caller's API, and the schema's version.
    ///
    /// # Errors
    /// `UNAUTHENTICATED`; node errors.
    pub fn api_for<'f>(&'f self, session: &'f Session) -> BoxFuture<'f, Result<(Arc<str>, u32), TransactionError>> {
        Box::pin(async move {
            let (caller, _) = self.authorize_newest(session, self.default_deadline()).await?;
            Ok((caller.api.generated().sdl.clone(), caller.schema.catalog.version))
        })
    }

    /// The catalog that the caller's API is generated from: as of this node's store with `Consistency::Stale`, which
    /// needs no leader and may miss a revocation. It still contains the fields that the API omits, marked as hidden or
    /// not writable.
    ///
    /// # Errors
    /// As [`Database::api_for`].
    pub fn catalog_for<'f>(
        &'f self,
        session: &'f Session,
        consistency: Consistency,
    ) -> BoxFuture<'f, Result<Arc<Catalog>, TransactionError>> {
        Box::pin(async move {
            let (caller, _) = self.authorize_at(session, consistency, self.default_deadline()).await?;
            Ok(caller.api.catalog.clone())
        })
    }

    /// All roles of the caller, including `public` and those in its record.
    ///
    /// # Errors
    /// As [`Database::api_for`].
    pub fn roles_of<'f>(&'f self, session: &'f Session) -> BoxFuture<'f, Result<BTreeSet<String>, TransactionError>> {
        Box::pin(async move {
            let (caller, mut transaction) = self.authorize_newest(session, self.default_deadline()).await?;
            let user = self.user_record(&caller.schema.catalog, &caller.principal, &mut transaction).await?;
            Ok(all_roles(&caller.schema.catalog, &caller.principal, user.as_ref().map(Record::document)))
        })
    }

    /// Authorizes a session at the newest snapshot.
    pub(crate) async fn authorize_newest(
        &self,
        session: &Session,
        deadline: Instant,
    ) -> Result<(Authorization, OpenTransaction), TransactionError> {
        self.authorize_at(session, Consistency::Strong, deadline).await
    }

    pub(crate) async fn authorize_at(
        &self,
        session: &Session,
        consistency: Consistency,
        deadline: Instant,
    ) -> Result<(Authorization, OpenTransaction), TransactionError> {
        let mut changes = 0;
        loop {
            let (mut transaction, schema) = self.begin_with_schema(consistency, deadline).await?;
            match self.authorize_under(schema, session, &mut transaction).await {
                Err(TransactionError::Consensus(Error::Reopened)) if changes < CHANGES_MAX => changes += 1,
                authorized => return Ok((authorized?, transaction)),
            }
        }
    }

    /// Authenticates and authorizes a session. The catalog, the credential and the user's record are added to the read
    /// set, so that a commit conflicts with a change to any of them.
    pub(in crate::database) async fn authorize(
        &self,
        session: &Session,
        transaction: &mut Transaction,
    ) -> Result<Authorization, TransactionError> {
        let schema = self.compiled_schema(transaction).await?;
        self.authorize_under(schema, session, transaction).await
    }

    /// As [`Database::authorize`], when the schema was already loaded through this transaction.
    pub(in crate::database) async fn authorize_under(
        &self,
        schema: Arc<CompiledSchema>,
        session: &Session,
        transaction: &mut Transaction,
    ) -> Result<Authorization, TransactionError> {
        let Identity { principal, user_version, fresh_until, .. } =
            self.authenticate(session, &schema.catalog, transaction).await?;
        if principal.is_admin() {
            return Ok(Authorization::new(schema.admin_api.clone(), schema, principal, None, fresh_until));
        }
        if schema.catalog.account.is_some_and(|account| schema.catalog.may_expire(account.collection)) {
            // Refuses a user whose record has expired and is not deleted yet.
            Box::pin(self.user_record(&schema.catalog, &principal, transaction)).await?;
        }
        let is_current = |cached: &Arc<Restriction>| {
            (Arc::ptr_eq(&cached.principal, &principal) || cached.principal == principal)
                && cached.user_version == user_version
                && cached.policy.diagnostics == session.diagnostics
                && cached.policy.audience == Audience::of(session)
        };
        // A horizon changes the values of `$user` without a write of the user's record.
        let has_backlog = self.may_have_hidden_references(&schema.catalog, &principal, transaction).await?;
        let cached = schema.callers.get(&principal.name).filter(|cached| !has_backlog && is_current(cached));
        if let Some(api) = cached.as_ref().and_then(|cached| cached.api.upgrade()) {
            return Ok(Authorization::new(api, schema, principal, cached, fresh_until));
        }
        let user = Box::pin(self.user_record(&schema.catalog, &principal, transaction)).await?;
        let adjust = |policy: &mut Policy| {
            policy.diagnostics = session.diagnostics;
            policy.audience = Audience::of(session);
            policy.cache_bytes = Some(schema.callers.added_bytes.clone());
        };
        let (api, restriction) = self.restrict(&schema, principal.clone(), user.as_ref(), adjust);
        let restriction = Arc::new(restriction);
        if !has_backlog {
            schema.callers.insert(principal.name.clone(), restriction.clone());
        }
        Ok(Authorization::new(api, schema, principal, Some(restriction), fresh_until))
    }

    /// Whether the caller's record may refer to one that is hidden, and not deleted yet.
    async fn may_have_hidden_references(
        &self,
        catalog: &Catalog,
        principal: &Principal,
        transaction: &mut Transaction,
    ) -> Result<bool, TransactionError> {
        let Some(account) = catalog.account.filter(|_| principal.user.is_some()) else { return Ok(false) };
        let mut view = View::new(self.node(), self.id(), catalog, transaction);
        view.has_backlog_among_targets(account.collection).await
    }

    /// Authorizes a user whose record is about to be created.
    pub(crate) fn authorize_sign_up(&self, schema: Arc<CompiledSchema>, principal: Arc<Principal>) -> Authorization {
        let adjust = |policy: &mut Policy| policy.signs_up = principal.user;
        let (api, restriction) = self.restrict(&schema, principal.clone(), None, adjust);
        Authorization::new(api, schema, principal, Some(Arc::new(restriction)), None)
    }

    /// Authorizes a user whose login is about to be changed.
    pub(crate) fn authorize_new_login(
        &self,
        schema: Arc<CompiledSchema>,
        principal: Arc<Principal>,
        user: Option<&Record>,
    ) -> Authorization {
        let (api, restriction) = self.restrict(&schema, principal.clone(), user, |policy| policy.changes_login = true);
        Authorization::new(api, schema, principal, Some(Arc::new(restriction)), None)
    }

    /// Authorizes a principal that has no credential: a new user, or by default nobody.
    pub(crate) fn authorize_principal(
        &self,
        schema: Arc<CompiledSchema>,
        principal: Arc<Principal>,
        user: Option<&Record>,
    ) -> Authorization {
        let (api, restriction) = self.restrict(&schema, principal.clone(), user, |_| {});
        Authorization::new(api, schema, principal, Some(Arc::new(restriction)), None)
    }

    fn restrict(
        &self,
        schema: &CompiledSchema,
        principal: Arc<Principal>,
        user: Option<&Record>,
        adjust: impl FnOnce(&mut Policy),
    ) -> (Arc<CompiledApi>, Restriction) {
        let (catalog, document) = (&schema.catalog, user.map(Record::document));
        let held = all_roles(catalog, &principal, document);
        let identity = identity(catalog, &principal, &held);
        let roles = Roles::new(catalog, held);
        let arguments = Arguments::of(catalog, &roles.parameters(catalog), &principal, document);
        let fingerprint_with = |name: &str| {
            let rights = postcard::to_vec(&(name, &roles, &arguments)).expect("plain inputs can be serialized");
            hash([rights.as_slice()].into_iter())
        };
        let api = schema.role_api(&roles);
        let fingerprint = fingerprint_with(&principal.name);
        let policy_fingerprint = fingerprint_with("");
        let mut policy = Policy::new(catalog.clone(), roles.clone(), arguments);
        adjust(&mut policy);
        let restriction = Restriction {
            fingerprint,
            policy_fingerprint,
            principal,
            user_version: user.map(Record::version),
            api: Arc::downgrade(&api),
            policy: Arc::new(policy),
            roles,
            identity,
        };
        (api, restriction)
    }

    pub(crate) async fn user_record(
        &self,
        catalog: &Catalog,
        principal: &Principal,
        transaction: &mut Transaction,
    ) -> Result<Option<Record>, TransactionError> {
        let Some(id) = principal.user else { return Ok(None) };
        let account = catalog.account.ok_or_else(auth::invalid_token)?;
        let mut view = View::new(self.node(), self.id(), catalog, transaction);
        let mut record =
            view.records(account.collection, &[id]).await?.pop().flatten().ok_or_else(auth::invalid_token)?;

        let fields = Vec::from_iter(view.collection(account.collection).fields.iter().map(|field| field.id));
        Box::pin(view.mask_references(account.collection, &fields, std::slice::from_mut(&mut record))).await?;
        Ok(Some(record))
    }
}

impl Authorization {
    fn new(
        api: Arc<CompiledApi>,
        schema: Arc<CompiledSchema>,
        principal: Arc<Principal>,
        restriction: Option<Arc<Restriction>>,
        fresh_until: Option<u64>,
    ) -> Authorization {
        Authorization {
            schema,
            api,
            principal,
            restriction,
            fresh_until,
            upgrades: None,
            as_of: None,
            user_id_text: UserIdText::Caller,
        }
    }

    pub(crate) fn policy(&self) -> Option<&Policy> {
        self.restriction.as_ref().map(|restriction| &*restriction.policy)
    }

    /// The policy under which the operation's records are read.
    pub(in crate::database) fn planner_policy(&self) -> Option<&Policy> {
        self.policy().map(|policy| {
            if self.as_of.is_some() && !mutant("past-read-ignores-history-rules") { policy.past() } else { policy }
        })
    }

    pub(in crate::database) fn rights(&self) -> Rights {
        let policy = self.restriction.as_ref().map(|each| each.policy_fingerprint);
        let identity = self.identity().map(|identity| hash([identity.as_bytes()].into_iter()));
        Rights { schema: self.schema.version, policy, user: self.principal.user, identity }
    }

    /// An authorization for a live query that callers with these roles may share; `None` for an admin. It has neither
    /// the caller's identity nor its values, so that no result can depend on them unnoticed.
    pub(in crate::database) fn shared(&self, sharing: Sharing) -> Option<Authorization> {
        let own = self.restriction.as_ref()?;
        let roles = BTreeSet::from_iter((!self.principal.is_public()).then(|| USER.to_owned()));
        let principal = Arc::new(Principal { roles, ..Principal::default() });
        let restriction = Restriction {
            principal: principal.clone(),
            user_version: None,
            api: own.api.clone(),
            policy: Arc::new(own.policy.shared(sharing)),
            fingerprint: own.roles_fingerprint(),
            policy_fingerprint: own.roles_fingerprint(),
            roles: own.roles.clone(),
            identity: None,
        };
        Some(Authorization::new(self.api.clone(), self.schema.clone(), principal, Some(Arc::new(restriction)), None))
    }

    /// The rights of [`Authorization::shared`].
    pub(in crate::database) fn shared_rights(&self) -> Rights {
        let policy = self.restriction.as_deref().map(Restriction::roles_fingerprint);
        Rights { schema: self.schema.version, policy, user: None, identity: None }
    }

    /// Whose turns it takes in a queue. All callers of a database without a credential are one party.
    pub(in crate::database) fn party(&self, database: DatabaseId) -> Party {
        let class = if self.principal.is_public() { Class::Public } else { Class::Client };
        Party { class, database, name: self.principal.name.clone() }
    }

    /// `tx.user` as JSON; `None` if the schema has no module.
    pub(in crate::database) fn identity(&self) -> Option<String> {
        match &self.restriction {
            Some(restriction) => restriction.identity.clone(),
            None => identity(&self.schema.catalog, &self.principal, &self.principal.roles),
        }
    }

    /// The same caller without rules, for `tx.admin`.
    pub(in crate::database) fn unrestricted(&self) -> Authorization {
        Authorization { api: self.schema.admin_api.clone(), restriction: None, ..self.clone() }
    }

    /// The caller's record: `me`, and `"$user.id"`.
    pub(crate) fn user(&self) -> Option<GlobalId> {
        Some(GlobalId { collection: self.schema.catalog.account?.collection, document: self.principal.user? })
    }

    /// The commit that last wrote the caller's user record.
    pub(in crate::database) fn user_version(&self) -> Option<Version> {
        self.restriction.as_ref()?.user_version
    }

    /// Makes the operation read as of `version`, with the API of the schema that was chosen for it.
    pub(in crate::database) fn move_to(&mut self, version: Version) {
        self.as_of = Some(version);
        self.api = match &self.restriction {
            Some(restriction) => self.schema.role_api(&restriction.roles),
            None => self.schema.admin_api.clone(),
        };
    }

    /// Gives an admin a schema that its transaction has yet to commit.
    pub(crate) fn adopt(&mut self, schema: Arc<CompiledSchema>) {
        assert!(self.restriction.is_none(), "only an admin changes the schema");
        (self.api, self.schema) = (schema.admin_api.clone(), schema);
    }

    /// Whether the caller gets plans, warnings and timings.
    pub(crate) fn has_diagnostics(&self) -> bool {
        self.policy().is_none_or(|policy| policy.diagnostics)
    }

    /// Whether an operation that was prepared for `other` is valid for this authorization too.
    pub(crate) fn is_equivalent(&self, other: &Authorization) -> bool {
        self.schema.version == other.schema.version && self.has_rights_of(other)
    }

    /// Whether both are the same caller, with the same roles and values.
    pub(crate) fn has_rights_of(&self, other: &Authorization) -> bool {
        let rights = |each: &Authorization| each.restriction.as_ref().map(|restriction| restriction.fingerprint);
        rights(self) == rights(other) && (self.user(), self.identity()) == (other.user(), other.identity())
    }

    /// The database as this caller sees it.
    pub(crate) fn view<'a>(&'a self, database: &'a Database, transaction: &'a mut Transaction) -> View<'a> {
        View::new(database.node(), database.id(), &self.schema.catalog, transaction)
            .restricted(self.policy())
            .upgrading(self.upgrades.as_deref())
            .with_vectors(self.schema.vectors.as_ref())
    }

    /// `None` for an admin, which may read any version.
    pub(in crate::database) async fn cursor_signer(
        &self,
        database: &Database,
        transaction: &mut Transaction,
    ) -> Result<Option<CursorSigner>, TransactionError> {
        let Some(restriction) = &self.restriction else { return Ok(None) };
        // There is no secret before the first API key, when every local caller can be an admin anyway.
        let key = auth::cursor_key(transaction, database.id()).await?.unwrap_or_default();
        let mac = Hmac::<Sha256>::new_from_slice(&key).expect("HMAC takes keys of any length");
        Ok(Some(CursorSigner(mac.chain_update(restriction.fingerprint))))
    }
}

fn identity(catalog: &Catalog, principal: &Principal, roles: &BTreeSet<String>) -> Option<String> {
    catalog.logic.module.as_ref()?;
    let id = catalog
        .account
        .zip(principal.user)
        .map(|(account, document)| GlobalId { collection: account.collection, document });
    let user = json!({ "id": id.map(|id| id.to_string()), "roles": roles, "jwt": principal.claims });
    Some(if *principal == Principal::default() { "null".to_owned() } else { user.to_string() })
}

impl CursorSigner {
    pub(in crate::database) fn sign(&self, version: Version) -> Signature {
        *self.mac(version).finalize().into_bytes().first_chunk().expect("a digest has 32 bytes")
    }

    pub(in crate::database) fn verify(&self, version: Version, signature: Option<Signature>) -> bool {
        signature.is_some_and(|signature| self.mac(version).verify_truncated_left(&signature).is_ok())
    }

    fn mac(&self, version: Version) -> Hmac<Sha256> {
        self.0.clone().chain_update(version.0.to_be_bytes())
    }
}
