//! The users of a database in the control plane.

use super::big_int::BigInt;
use super::context::{PAGE_MAX, database_of, session_of};
use super::error::{coded, refused};
use async_graphql::{Context, ID, Object, Result, SimpleObject};
use std::sync::Arc;
use vivarium_http::check_password_hash;
use vivarium_http::functions::FunctionServices;
use vivarium_schema::auth::{LinkedIdentity, Passkey, Secret, UserInfo};
use vivarium_schema::control::Users;
use vivarium_schema::{Code, GlobalId};

/// A record of the `@account` collection.
#[derive(SimpleObject)]
pub struct User {
    /// The record's id.
    id: ID,
    /// The name or address that the user signs in with.
    login: Option<String>,
    /// The other users whose logins differ from this one only in case.
    collides_with: Vec<ID>,
    /// The `sub` of the user's JWTs.
    subject: Option<String>,
    /// Whether the login is verified; null if the schema does not verify logins.
    verified: Option<bool>,
    /// Whether the user has a password.
    has_password: bool,
    /// The identities at providers with which the user signs in.
    identities: Vec<UserIdentity>,
    /// The user's passkeys.
    passkeys: Vec<UserPasskey>,
    /// Whether the user is blocked.
    blocked: bool,
    /// The number of valid sessions.
    sessions: usize,
    /// When the record was created, in microseconds since 1970.
    created_micros: BigInt,
}

/// An identity at a sign-in provider.
#[derive(SimpleObject)]
pub struct UserIdentity {
    /// Its id, for `unlinkCredential`.
    id: String,
    /// The provider's name when the identity was linked.
    provider: String,
    /// The verified address that it had then.
    email: Option<String>,
    /// When it was linked, in microseconds since 1970.
    created_micros: BigInt,
}

/// A passkey of a user.
#[derive(SimpleObject)]
pub struct UserPasskey {
    /// Its credential id, for `unlinkCredential`.
    id: String,
    /// What its owner calls it.
    name: Option<String>,
    /// When it was added, in microseconds since 1970.
    created_micros: BigInt,
    /// When it last signed in; null if no use is recorded.
    last_used_micros: Option<BigInt>,
}

/// A page of users.
#[derive(SimpleObject)]
pub struct UserPage {
    /// The users, ordered by id.
    users: Vec<User>,
    /// The `after` of the next page; null on the last page.
    next: Option<String>,
}

#[derive(Default)]
pub struct UserQuery;

#[Object]
impl UserQuery {
    /// The users of this database; 1 to 500 per page.
    async fn users(
        &self,
        context: &Context<'_>,
        #[graphql(default = 100)] first: usize,
        after: Option<String>,
    ) -> Result<UserPage> {
        let invalid = || coded("`after` is not the id of a user.".into(), Code::BadUserInput);
        let after = after.map(|id| GlobalId::parse(&id).ok_or_else(invalid)).transpose()?;
        let first = first.clamp(1, PAGE_MAX);
        let users =
            Users::of(database_of(context)?).list(session_of(context)?, after, first + 1).await.map_err(refused)?;
        let next = (users.len() > first).then(|| users[first - 1].id.to_string());
        Ok(UserPage { users: users.into_iter().take(first).map(User::from).collect(), next })
    }

    /// One user, by id, login or JWT subject.
    async fn user(&self, context: &Context<'_>, user: String) -> Result<User> {
        Users::of(database_of(context)?).get(session_of(context)?, &user).await.map(User::from).map_err(refused)
    }
}

#[derive(Default)]
pub struct UserMutation;

#[Object]
impl UserMutation {
    /// Revokes a user's sessions, rejects future sign-ins, and returns true. `user` is an id, a login or a JWT subject.
    async fn block_user(&self, context: &Context<'_>, user: String) -> Result<bool> {
        Users::of(database_of(context)?).block(session_of(context)?, &user).await.map(|()| true).map_err(refused)
    }

    /// Allows a blocked user to sign in again, and returns true.
    async fn unblock_user(&self, context: &Context<'_>, user: String) -> Result<bool> {
        Users::of(database_of(context)?).unblock(session_of(context)?, &user).await.map(|()| true).map_err(refused)
    }

    /// Revokes a user's sessions, rejects the JWTs issued for the user so far, and returns true.
    async fn sign_out_user(&self, context: &Context<'_>, user: String) -> Result<bool> {
        Users::of(database_of(context)?).sign_out(session_of(context)?, &user).await.map(|()| true).map_err(refused)
    }

    /// Rejects the JWTs issued so far for a subject, which needs no record, and returns true.
    async fn sign_out_subject(&self, context: &Context<'_>, subject: String) -> Result<bool> {
        Users::of(database_of(context)?)
            .sign_out_subject(session_of(context)?, &subject)
            .await
            .map(|()| true)
            .map_err(refused)
    }

    /// Sets a user's password to a bcrypt hash, or an argon2 hash in the PHC format, revokes the user's sessions, and
    /// returns true.
    async fn set_password_hash(&self, context: &Context<'_>, user: String, hash: String) -> Result<bool> {
        let hash = Secret::new(hash);
        check_password_hash(&hash).map_err(|failure| coded(failure.message, failure.code))?;
        Users::of(database_of(context)?)
            .set_password(session_of(context)?, &user, &hash)
            .await
            .map(|()| true)
            .map_err(refused)
    }

    /// Removes an identity or a passkey of a user, revokes the user's sessions, and returns true.
    async fn unlink_credential(&self, context: &Context<'_>, user: String, id: String) -> Result<bool> {
        Users::of(database_of(context)?).unlink(session_of(context)?, &user, &id).await.map(|()| true).map_err(refused)
    }

    /// Signs a user in without a password, and returns the token. Only `vivarium dev --temporary` has this field.
    #[graphql(visible = "is_temporary")]
    async fn start_session(&self, context: &Context<'_>, user: String) -> Result<String> {
        if !is_temporary(context) {
            let message = "Only `vivarium dev --temporary` starts a session without a password.";
            return Err(coded(message.to_owned(), Code::OperationNotAllowed));
        }
        let started = Users::of(database_of(context)?).start_session(session_of(context)?, &user).await;
        Ok(started.map_err(refused)?.token.expose().to_owned())
    }
}

fn is_temporary(context: &Context<'_>) -> bool {
    context.data_opt::<Arc<FunctionServices>>().is_some_and(|functions| functions.is_for_tests())
}

impl From<UserInfo> for User {
    fn from(info: UserInfo) -> User {
        User {
            id: ID(info.id.to_string()),
            login: info.login,
            collides_with: info.collides_with.iter().map(|other| ID(other.to_string())).collect(),
            subject: info.subject,
            verified: info.verified,
            has_password: info.has_password,
            identities: info.identities.into_iter().map(UserIdentity::from).collect(),
            passkeys: info.passkeys.into_iter().map(UserPasskey::from).collect(),
            blocked: info.blocked,
            sessions: info.sessions,
            created_micros: info.created_at.into(),
        }
    }
}

impl From<LinkedIdentity> for UserIdentity {
    fn from(LinkedIdentity { id, provider, address, created_at }: LinkedIdentity) -> UserIdentity {
        UserIdentity { id: id.to_string(), provider, email: address, created_micros: created_at.into() }
    }
}

impl From<Passkey> for UserPasskey {
    fn from(Passkey { id, name, created_at, last_used_at, .. }: Passkey) -> UserPasskey {
        UserPasskey { id, name, created_micros: created_at.into(), last_used_micros: last_used_at.map(BigInt) }
    }
}
