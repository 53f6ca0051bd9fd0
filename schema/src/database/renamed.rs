//! The names that earlier releases had in this module, so that programs still compile. Only this file may use the
//! modules above `database`, and nothing in this workspace uses it.
#![expect(missing_docs, reason = "each method names its successor")]

pub use crate::databases::Databases;
pub use crate::{bulk, interactive, reinstate};

use super::Database;
use crate::auth::scram::Challenge;
use crate::auth::{
    AuditEntry, AuditReport, IssuedKey, KeyInfo, Mail, MailKind, NewKey, Scope, Secret, SignedIn, SignedUp,
    StoredPassword, Token, UserInfo,
};
use crate::bulk::{
    Bulk, BulkBatch, BulkRead, BulkReadOptions, BulkWritten, ChangeBatch, ChangesWritten, RunRequest, RunState,
};
use crate::control::{Accounts, AuditLog, Keys, Users};
use crate::interactive::{AdvisoryLock, Interactive, LockOwner, Mode};
use crate::reinstate::{Choice, Dropped, RestoreProgress, RestoreReport, RestoreStep, Restores};
use crate::{ApiError, GlobalId, Session, TransactionError};
use std::time::Duration;
use vivarium_consensus::Consistency;
use vivarium_storage::runtime::{BoxFuture, Instant};

impl Database {
    #[deprecated = "use `Bulk::change`"]
    pub fn bulk_change<'f>(&'f self, batch: &'f ChangeBatch) -> BoxFuture<'f, Result<ChangesWritten, ApiError>> {
        Bulk::of(self).change(batch)
    }

    #[deprecated = "use `Bulk::read`"]
    pub fn bulk_read<'f>(
        &'f self,
        collection: &'f str,
        options: BulkReadOptions,
    ) -> BoxFuture<'f, Result<BulkRead, ApiError>> {
        Bulk::of(self).read(collection, options)
    }

    #[deprecated = "use `Bulk::recheck_admin`"]
    pub fn recheck_admin<'f>(&'f self, session: &'f Session) -> BoxFuture<'f, Result<(), ApiError>> {
        Bulk::of(self).recheck_admin(session)
    }

    #[deprecated = "use `Bulk::recheck_backup`"]
    pub fn recheck_backup<'f>(&'f self, session: &'f Session) -> BoxFuture<'f, Result<(), ApiError>> {
        Bulk::of(self).recheck_backup(session)
    }

    #[deprecated = "use `Bulk::run`"]
    pub fn bulk_run<'f>(&'f self, request: &'f RunRequest) -> BoxFuture<'f, Result<RunState, ApiError>> {
        Bulk::of(self).run(request)
    }

    #[deprecated = "use `Bulk::write`"]
    pub fn bulk_write<'f>(&'f self, batch: &'f BulkBatch) -> BoxFuture<'f, Result<BulkWritten, ApiError>> {
        Bulk::of(self).write(batch)
    }

    #[deprecated = "use `Accounts::password_of_login`"]
    pub fn password_of_login<'f>(
        &'f self,
        login: &'f str,
    ) -> BoxFuture<'f, Result<Option<StoredPassword>, TransactionError>> {
        Accounts::of(self).password_of_login(login)
    }

    #[deprecated = "use `Accounts::password_of_session`"]
    pub fn password_of_session<'f>(
        &'f self,
        session: &'f Session,
    ) -> BoxFuture<'f, Result<Option<StoredPassword>, TransactionError>> {
        Accounts::of(self).password_of_session(session)
    }

    #[deprecated = "use `Accounts::sign_in`"]
    pub fn sign_in<'f>(&'f self, matched: &'f StoredPassword) -> BoxFuture<'f, Result<SignedIn, TransactionError>> {
        Accounts::of(self).sign_in(matched)
    }

    #[deprecated = "use `Accounts::refresh`"]
    pub fn refresh<'f>(&'f self, token: &'f Secret) -> BoxFuture<'f, Result<SignedIn, TransactionError>> {
        Accounts::of(self).refresh(token)
    }

    #[deprecated = "use `Accounts::sign_out`"]
    pub fn sign_out<'f>(&'f self, session: &'f Session) -> BoxFuture<'f, Result<(), TransactionError>> {
        Accounts::of(self).sign_out(session)
    }

    #[deprecated = "use `Accounts::change_password`"]
    pub fn change_password<'f>(
        &'f self,
        session: &'f Session,
        old: &'f StoredPassword,
        new_hash: &'f Secret,
    ) -> BoxFuture<'f, Result<(), TransactionError>> {
        Accounts::of(self).change_password(session, old, new_hash)
    }

    #[deprecated = "use `Accounts::sign_up`"]
    pub fn sign_up<'f>(
        &'f self,
        login: &'f str,
        hash: &'f Secret,
        data_json: Option<&'f str>,
    ) -> BoxFuture<'f, Result<SignedUp, TransactionError>> {
        Accounts::of(self).sign_up(login, hash, data_json)
    }

    #[deprecated = "use `Accounts::request_mail`"]
    pub fn request_mail<'f>(
        &'f self,
        login: &'f str,
        kind: MailKind,
    ) -> BoxFuture<'f, Result<Option<Mail>, TransactionError>> {
        Accounts::of(self).request_mail(login, kind)
    }

    #[deprecated = "use `Accounts::reset_password`"]
    pub fn reset_password<'f>(
        &'f self,
        token: Token,
        new_hash: &'f Secret,
    ) -> BoxFuture<'f, Result<SignedIn, TransactionError>> {
        Accounts::of(self).reset_password(token, new_hash)
    }

    #[deprecated = "use `AuditLog::entries`"]
    pub fn audit_log<'f>(
        &'f self,
        session: &'f Session,
        scope: Scope,
        before: Option<u64>,
        limit: usize,
    ) -> BoxFuture<'f, Result<Vec<AuditEntry>, TransactionError>> {
        AuditLog::of(self).entries(session, scope, before, limit)
    }

    #[deprecated = "use `AuditLog::verify`"]
    pub fn verify_audit_log<'f>(
        &'f self,
        session: &'f Session,
        scope: Scope,
    ) -> BoxFuture<'f, Result<AuditReport, TransactionError>> {
        AuditLog::of(self).verify(session, scope)
    }

    #[deprecated = "use `AuditLog::record`"]
    pub fn record_audit<'f>(
        &'f self,
        session: &'f Session,
        scope: Scope,
        action: &'f str,
        detail: &'f str,
    ) -> BoxFuture<'f, Result<(), TransactionError>> {
        AuditLog::of(self).record(session, scope, action, detail)
    }

    #[deprecated = "use `Keys::list`"]
    pub fn keys<'f>(
        &'f self,
        session: &'f Session,
        scope: Scope,
    ) -> BoxFuture<'f, Result<Vec<KeyInfo>, TransactionError>> {
        Keys::of(self).list(session, scope)
    }

    #[deprecated = "use `Keys::create`"]
    pub fn create_key<'f>(
        &'f self,
        session: &'f Session,
        scope: Scope,
        new: NewKey,
    ) -> BoxFuture<'f, Result<IssuedKey, TransactionError>> {
        Keys::of(self).create(session, scope, new)
    }

    #[deprecated = "use `Keys::rotate`"]
    pub fn rotate_key<'f>(
        &'f self,
        session: &'f Session,
        scope: Scope,
        name: &'f str,
        grace: Duration,
    ) -> BoxFuture<'f, Result<IssuedKey, TransactionError>> {
        Keys::of(self).rotate(session, scope, name, grace)
    }

    #[deprecated = "use `Keys::revoke`"]
    pub fn revoke_key<'f>(
        &'f self,
        session: &'f Session,
        scope: Scope,
        name: &'f str,
    ) -> BoxFuture<'f, Result<(), TransactionError>> {
        Keys::of(self).revoke(session, scope, name)
    }

    #[deprecated = "use `Keys::challenge`"]
    pub fn challenge<'f>(
        &'f self,
        name: &'f str,
        consistency: Consistency,
    ) -> BoxFuture<'f, Result<Challenge, TransactionError>> {
        Keys::of(self).challenge(name, consistency)
    }

    #[deprecated = "use `Users::list`"]
    pub fn users<'f>(
        &'f self,
        session: &'f Session,
        after: Option<GlobalId>,
        limit: usize,
    ) -> BoxFuture<'f, Result<Vec<UserInfo>, TransactionError>> {
        Users::of(self).list(session, after, limit)
    }

    #[deprecated = "use `Users::block`"]
    pub fn block_user<'f>(
        &'f self,
        session: &'f Session,
        user: &'f str,
    ) -> BoxFuture<'f, Result<(), TransactionError>> {
        Users::of(self).block(session, user)
    }

    #[deprecated = "use `Users::unblock`"]
    pub fn unblock_user<'f>(
        &'f self,
        session: &'f Session,
        user: &'f str,
    ) -> BoxFuture<'f, Result<(), TransactionError>> {
        Users::of(self).unblock(session, user)
    }

    #[deprecated = "use `Users::sign_out`"]
    pub fn sign_out_user<'f>(
        &'f self,
        session: &'f Session,
        user: &'f str,
    ) -> BoxFuture<'f, Result<(), TransactionError>> {
        Users::of(self).sign_out(session, user)
    }

    #[deprecated = "use `Users::sign_out_subject`"]
    pub fn sign_out_subject<'f>(
        &'f self,
        session: &'f Session,
        subject: &'f str,
    ) -> BoxFuture<'f, Result<(), TransactionError>> {
        Users::of(self).sign_out_subject(session, subject)
    }

    #[deprecated = "use `Users::set_password`"]
    pub fn set_password<'f>(
        &'f self,
        session: &'f Session,
        user: &'f str,
        hash: &'f Secret,
    ) -> BoxFuture<'f, Result<(), TransactionError>> {
        Users::of(self).set_password(session, user, hash)
    }

    #[deprecated = "use `Restores::dropped`"]
    pub fn dropped<'f>(&'f self, session: &'f Session) -> BoxFuture<'f, Result<Vec<Dropped>, TransactionError>> {
        Restores::of(self).dropped(session)
    }

    #[deprecated = "use `Restores::undrop`"]
    pub fn undrop<'f>(
        &'f self,
        session: &'f Session,
        choice: &'f Choice,
        schema_version: Option<u32>,
    ) -> BoxFuture<'f, Result<RestoreReport, TransactionError>> {
        Restores::of(self).undrop(session, choice, schema_version)
    }

    #[deprecated = "use `Restores::step`"]
    pub fn restore_step<'f>(
        &'f self,
        session: &'f Session,
        step: RestoreStep,
    ) -> BoxFuture<'f, Result<RestoreProgress, TransactionError>> {
        Restores::of(self).step(session, step)
    }

    #[deprecated = "use `Restores::unfinished`"]
    pub fn unfinished_restore<'f>(
        &'f self,
        session: &'f Session,
    ) -> BoxFuture<'f, Result<Option<RestoreReport>, TransactionError>> {
        Restores::of(self).unfinished(session)
    }

    #[deprecated = "use `Restores::cancel`"]
    pub fn cancel_restore<'f>(&'f self, session: &'f Session) -> BoxFuture<'f, Result<bool, TransactionError>> {
        Restores::of(self).cancel(session)
    }

    #[deprecated = "use `Interactive::begin`"]
    pub fn begin<'f>(
        &'f self,
        session: &'f Session,
        mode: Mode,
        deadline: Instant,
    ) -> BoxFuture<'f, Result<Interactive, TransactionError>> {
        Interactive::begin(self, session, mode, deadline)
    }

    #[deprecated = "use `AdvisoryLock::held`"]
    pub fn advisory_locks(
        &self,
        deadline: Instant,
    ) -> BoxFuture<'_, Result<Vec<(AdvisoryLock, LockOwner)>, TransactionError>> {
        AdvisoryLock::held(self, deadline)
    }

    #[deprecated = "use `LockOwner::of`"]
    pub fn lock_owner(&self, session: u32) -> LockOwner {
        LockOwner::of(self, session)
    }
}
