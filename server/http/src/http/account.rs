//! `/auth/*`: accounts and their sessions. `account_flow.rs` has providers and passkeys. See docs/guide/authentication.md.
//!
//! Invariant: nothing from a request's body is logged, not even the login, which may be a misplaced password.

use super::account_form::{Form, MailRequest, NewAddress, NewPassword, SignIn, SignUp, Unlink, Verification};
use super::context::{Limit, RequestContext};
use super::graphql::{body_refusal, require_json};
use super::response::{self, HttpError};
use super::route::AccountAction;
use super::{body, credential};
use crate::auth::Caller;
use poem::http::{HeaderValue, Method, StatusCode, header};
use poem::{Request, Response};
use serde_json::value::RawValue;
use serde_json::{Value, json};
use vivarium_consensus::Consistency;
use vivarium_schema::access::PUBLIC;
use vivarium_schema::auth::{
    Entered, LinkedIdentity, MailKind, MailOrder, Passkey, Secret, SignedIn, SignedUp, StoredPassword, Token,
    is_bcrypt, normalize_login, wrong_password,
};
use vivarium_schema::catalog::SignInMethod;
use vivarium_schema::{ApiError, Code, Database, GlobalId, TransactionError, control};

/// Room for a profile in `data`.
const BODY_BYTES_MAX: usize = 64 * 1024;

/// Answers `GET /auth/session`.
///
/// # Errors
/// When the caller is not valid at the newest version.
pub async fn session(context: &RequestContext<'_>, caller: &Caller) -> Result<Response, HttpError> {
    let database = context.service.database(caller)?;
    let identity = database.identify(&caller.session, Consistency::Strong).await.map_err(TransactionError::from)?;
    let mut roles = database.roles_of(&caller.session).await?;
    roles.insert(PUBLIC.to_owned());
    let body = json!({
        "name": identity.principal.name,
        "roles": roles,
        "admin": identity.is_admin(),
        "user": identity.user.map(user),
        "open": (identity.open || context.is_development()) && !context.service.options().is_project,
        "accounts": identity.accounts,
    });
    Ok(response::json(StatusCode::OK, &body, context.request_id))
}

/// Answers `GET /auth/methods`.
///
/// # Errors
/// 404 without accounts; 401 for a session that has ended.
pub async fn methods(context: &RequestContext<'_>, caller: &Caller) -> Result<Response, HttpError> {
    let own = control::Accounts::of(context.service.database(caller)?).methods(&caller.session).await?;
    let auth = context.service.services().auth.of(&caller.database_name);
    let providers =
        if own.allowed.has(SignInMethod::Provider) { Vec::from_iter(auth.providers.keys()) } else { Vec::new() };
    let identity = |LinkedIdentity { id, provider, address, created_at }| json!({ "id": id, "provider": provider, "email": address, "createdAt": time(created_at) });
    let passkey = |Passkey { id, name, created_at, last_used_at, .. }| json!({ "id": id, "name": name, "createdAt": time(created_at), "lastUsedAt": last_used_at.map(time) });
    let body = json!({
        "methods": Vec::from_iter(own.allowed.iter().map(SignInMethod::name)),
        "providers": providers,
        "hasPassword": own.has_password,
        "identities": Vec::from_iter(own.identities.into_iter().map(identity)),
        "passkeys": Vec::from_iter(own.passkeys.into_iter().map(passkey)),
    });
    Ok(response::json(StatusCode::OK, &body, context.request_id))
}

/// Answers a `POST /auth/*`.
///
/// # Errors
/// See docs/guide/authentication.md.
pub async fn handle(
    context: &RequestContext<'_>,
    caller: &Caller,
    action: AccountAction,
    request: Request,
) -> Result<Response, HttpError> {
    if request.method() != Method::POST {
        let message = format!("{} only accepts POST.", context.route.path);
        let refusal = HttpError::new(StatusCode::METHOD_NOT_ALLOWED, Code::BadUserInput, message);
        return Err(refusal.with_header(header::ALLOW, HeaderValue::from_static("POST")));
    }
    let database = context.service.database(caller)?;
    let accounts = Accounts { context, caller, database };
    match action {
        AccountAction::SignUp => accounts.sign_up(accounts.read(request).await?).await,
        AccountAction::SignIn => accounts.sign_in(accounts.read(request).await?).await,
        AccountAction::Password => accounts.set_password(accounts.read(request).await?).await,
        AccountAction::Mail => accounts.request_mail(accounts.read(request).await?).await,
        AccountAction::Verify => accounts.verify(accounts.read(request).await?).await,
        AccountAction::Email => accounts.change_address(accounts.read(request).await?).await,
        AccountAction::Start => accounts.start(accounts.read(request).await?).await,
        AccountAction::Finish => accounts.finish(accounts.read(request).await?).await,
        AccountAction::Unlink => accounts.unlink(accounts.read(request).await?).await,
        AccountAction::Refresh => {
            let token = credential::token_text(&request);
            Ok(accounts.signed_in("refresh", &control::Accounts::of(database).refresh(&token).await?))
        }
        AccountAction::SignOut => {
            control::Accounts::of(database).sign_out(&caller.session).await?;
            context.audit("sign-out", &caller.loggable_name());
            Ok(accounts.empty(StatusCode::OK))
        }
    }
}

/// The accounts of a database, for one request.
pub(super) struct Accounts<'a> {
    pub context: &'a RequestContext<'a>,
    pub caller: &'a Caller,
    pub database: &'a Database,
}

impl Accounts<'_> {
    pub(super) fn stored(&self) -> control::Accounts<'_> {
        let announcing = self.context.service.services().mailer.announcing(&self.caller.database_name, self.database);
        control::Accounts::of(self.database).announcing(announcing)
    }

    async fn sign_up(&self, SignUp { email, password, data }: SignUp) -> Result<Response, HttpError> {
        self.charge(Limit::SignIns)?;
        let hash = self.hash("password", password).await?;
        let signed_up = self.stored().sign_up(&email, &hash, data.as_deref().map(RawValue::get)).await;
        match signed_up.inspect_err(|_| self.context.audit("sign-up.failed", ""))? {
            SignedUp::SignedIn(session) => Ok(self.signed_in("sign-up", &session)),
            SignedUp::Pending(order) => {
                self.context.audit("sign-up", "awaits verification");
                // Only now is it known that the schema sends a mail for a sign-up.
                self.charge_verification()?;
                self.queue(&order).await
            }
        }
    }

    async fn sign_in(&self, form: SignIn) -> Result<Response, HttpError> {
        let data = form.data.as_deref().map(RawValue::get);
        let entered = match (form.email, form.password, form.code, form.token) {
            (Some(email), Some(password), None, None) if data.is_none() => {
                return self.sign_in_by_password(&email, password).await;
            }
            (Some(email), None, Some(code), None) => {
                self.charge_account(&normalize_login(&email))?;
                self.stored().sign_in_by_code(&email, &code, data).await
            }
            (None, None, None, Some(token)) => {
                self.charge(Limit::SignIns)?;
                self.stored().sign_in_by_link(&token, data).await
            }
            _ => return Err(SignIn::misshapen()),
        };
        Ok(self.ok(&self.entered(&entered.map_err(|abort| self.proof_refused(abort.into()))?)))
    }

    async fn sign_in_by_password(&self, email: &str, password: Secret) -> Result<Response, HttpError> {
        self.charge_account(&normalize_login(email))?;
        let mut stored = self.check_password(password.clone(), self.stored().password_of_login(email).await?).await?;
        if is_bcrypt(&stored.hash) {
            let hash = self.context.service.passwords().rehash(self.caller.class(), password.clone()).await?;
            self.stored().replace_hash(&stored, &hash).await?;
            // Another sign-in may have replaced it first.
            stored = self.check_password(password, self.stored().password_of_login(email).await?).await?;
        }
        let session = self.stored().sign_in(&stored).await.map_err(HttpError::from).inspect_err(|refusal| {
            self.context.audit("sign-in.failed", &format!("user:{}: {}", stored.user, refusal.message));
        })?;
        Ok(self.signed_in("sign-in", &session))
    }

    async fn set_password(&self, form: NewPassword) -> Result<Response, HttpError> {
        let session = &self.caller.session;
        let NewPassword { new, old, token, data } = form;
        match (old, token, data) {
            (Some(old), None, None) => {
                self.charge_account(&self.caller.principal.name)?;
                let stored = self.check_password(old, self.stored().password_of_session(session).await?).await?;
                self.stored().change_password(session, &stored, &self.hash("new", new).await?).await?;
                self.context.audit("password.changed", &self.caller.loggable_name());
                Ok(self.empty(StatusCode::OK))
            }
            (None, None, None) => {
                self.charge_account(&self.caller.principal.name)?;
                self.stored().set_first_password(session, &self.hash("new", new).await?).await?;
                self.context.audit("password.changed", &self.caller.loggable_name());
                Ok(self.empty(StatusCode::OK))
            }
            (None, Some(token), data) => {
                let token = self.mailed_token(&token)?;
                let hash = self.hash("new", new).await?;
                let reset =
                    self.stored().reset_password_with_data(token, &hash, data.as_deref().map(RawValue::get)).await;
                Ok(self.signed_in("password.reset", &reset.map_err(|abort| self.token_refused(abort))?))
            }
            _ => Err(NewPassword::misshapen()),
        }
    }

    async fn request_mail(&self, form: MailRequest) -> Result<Response, HttpError> {
        self.charge(Limit::SignIns)?;
        let (email, kind) = match form {
            MailRequest::Verify { email } => (email, MailKind::Verify),
            MailRequest::Reset { email } => (email, MailKind::Reset),
            MailRequest::SignIn { email } => (email, MailKind::SignIn),
        };
        let order = self.stored().order_mail(&email, kind).await?;
        if kind == MailKind::Verify {
            self.charge_verification()?
        } else {
            self.charge(Limit::Mails)?
        }
        self.context.audit("mail.requested", "");
        self.queue(&order).await
    }

    async fn verify(&self, Verification { token, password }: Verification) -> Result<Response, HttpError> {
        let token = self.mailed_token(&token)?;
        let verified = match password {
            Some(password) => {
                let stored = self.stored().password_of_mail(token).await.map_err(|abort| self.token_refused(abort))?;
                let matched = self.check_password(password, stored).await?;
                self.stored().verify_login_with_password(token, &matched).await
            }
            None => self.stored().verify_login_as(&self.caller.session, token).await,
        };
        let id = verified.map_err(|abort| self.token_refused(abort))?;
        self.context.audit("verified", &format!("user:{id}"));
        Ok(self.ok(&json!({ "user": user(id) })))
    }

    async fn change_address(&self, form: NewAddress) -> Result<Response, HttpError> {
        let session = &self.caller.session;
        match form {
            NewAddress::Request { email } => {
                self.charge_account(&self.caller.principal.name)?;
                self.charge_verification()?;
                let order = self.stored().request_address(session, &email).await?;
                self.context.audit("email.requested", &self.caller.loggable_name());
                return self.queue(&order).await;
            }
            NewAddress::WithPassword { email, password } => {
                self.charge_account(&self.caller.principal.name)?;
                self.charge(Limit::Mails)?;
                let stored = self.check_password(password, self.stored().password_of_session(session).await?).await?;
                self.stored().change_login(session, &stored, &email).await?;
            }
            NewAddress::Confirm { token } => {
                let changed = self.stored().change_address(session, self.mailed_token(&token)?).await;
                changed.map_err(|abort| self.token_refused(abort))?;
            }
        }

        self.context.audit("email.changed", &self.caller.loggable_name());
        Ok(self.empty(StatusCode::OK))
    }

    async fn unlink(&self, Unlink { id }: Unlink) -> Result<Response, HttpError> {
        self.charge(Limit::SignIns)?;
        self.stored().unlink(&self.caller.session, &id).await?;
        self.context.audit("unlinked", &self.caller.loggable_name());
        Ok(self.empty(StatusCode::OK))
    }

    async fn read<T: Form>(&self, mut request: Request) -> Result<T, HttpError> {
        require_json(request.headers())?;
        let body = body::read_counted(self.context, self.caller, &mut request, BODY_BYTES_MAX).await;
        let body = body.map_err(|error| match body_refusal(error, BODY_BYTES_MAX) {
            // No setting raises this bound.
            refusal if refusal.status == StatusCode::PAYLOAD_TOO_LARGE => {
                HttpError { message: format!("The body is larger than {BODY_BYTES_MAX} bytes.").into(), ..refusal }
            }
            refusal => refusal,
        })?;
        // The parser would also fill a struct from an array.
        let form = serde_json::from_slice(&body).ok().filter(|_| body.trim_ascii_start().starts_with(b"{"));
        form.ok_or_else(T::misshapen)
    }

    /// Hashes the new password in this member of the form.
    async fn hash(&self, member: &str, password: Secret) -> Result<Secret, ApiError> {
        let hashed = self.context.service.passwords().hash(self.caller.class(), password).await;
        hashed.map_err(|failure| match failure.code {
            Code::BadUserInput => failure.with("inputPath", vec![member]),
            _ => failure,
        })
    }

    async fn check_password(
        &self,
        password: Secret,
        stored: Option<StoredPassword>,
    ) -> Result<StoredPassword, HttpError> {
        let hash = stored.as_ref().map(|stored| stored.hash.clone());
        let reason = match (self.context.service.passwords().verify(self.caller.class(), password, hash).await?, stored)
        {
            (true, Some(stored)) => return Ok(stored),
            (_, Some(stored)) => format!("user:{}: wrong password", stored.user),
            (_, None) => "unknown login".to_owned(),
        };
        self.context.audit("sign-in.failed", &reason);
        Err(wrong_password().into())
    }

    fn mailed_token(&self, text: &Secret) -> Result<Token, HttpError> {
        self.charge(Limit::SignIns)?;
        Token::parse(text.expose()).ok_or_else(|| self.context.reject_token("the emailed token is malformed"))
    }

    fn token_refused(&self, abort: TransactionError) -> HttpError {
        let refusal = HttpError::from(abort);
        if refusal.code == Code::Unauthenticated {
            self.context.audit("token.refused", &refusal.message);
        } else {
            // Its message may quote `data`.
            self.context.audit("token.refused", &format!("status {}", refusal.status.as_u16()));
        }
        refusal
    }

    /// Logs why a code or a flow did not sign in. Every invalid one gets the same answer.
    pub(super) fn proof_refused(&self, refusal: HttpError) -> HttpError {
        if refusal.code != Code::Unauthenticated {
            // Its message may quote `data`.
            self.context.audit("sign-in.failed", &format!("status {}", refusal.status.as_u16()));
            return refusal;
        }
        self.context.audit("sign-in.failed", &refusal.message);
        HttpError::of(Code::Unauthenticated, "This code, link or sign-in is not valid: check it, or start again.")
    }

    /// The address's limit comes first, which bounds the keys that one address adds to the limiter.
    fn charge_account(&self, account: &str) -> Result<(), HttpError> {
        self.charge(Limit::SignIns)?;
        self.charge(Limit::AccountSignIns(self.database.id(), account))
    }

    /// The limit of the IP address comes first, so that one client cannot use up that of the database.
    fn charge_verification(&self) -> Result<(), HttpError> {
        self.charge(Limit::Mails)?;
        self.charge(Limit::Verifications(self.database.id()))
    }

    pub(super) fn charge(&self, limit: Limit<'_>) -> Result<(), HttpError> {
        let has_admin_key = self.caller.principal.is_admin() && self.caller.session.is_revocable();
        if has_admin_key { Ok(()) } else { self.context.charge(limit) }
    }

    /// Responds with 202 once the email is stored.
    async fn queue(&self, order: &MailOrder) -> Result<Response, HttpError> {
        let mailer = &self.context.service.services().mailer;
        let queued = mailer.queue(&self.caller.database_name, self.database, order).await.map_err(HttpError::from);
        queued.inspect_err(|refusal| self.context.audit("mail.dropped", &refusal.message))?;
        Ok(self.empty(StatusCode::ACCEPTED))
    }

    pub(super) fn signed_in(&self, event: &'static str, session: &SignedIn) -> Response {
        self.ok(&self.session(event, session))
    }

    /// The answer to a sign-in that may have been a sign-up.
    pub(super) fn entered(&self, Entered { session, is_created }: &Entered) -> Value {
        let mut body = self.session(if *is_created { "sign-up" } else { "sign-in" }, session);
        body["created"] = Value::Bool(*is_created);
        body
    }

    fn session(&self, event: &'static str, session: &SignedIn) -> Value {
        self.context.audit(event, &format!("user:{}", session.user));
        json!({ "token": session.token.expose(), "expiresAt": time(session.expires_at), "user": user(session.user) })
    }

    pub(super) fn ok(&self, body: &Value) -> Response {
        response::json(StatusCode::OK, body, self.context.request_id)
    }

    fn empty(&self, status: StatusCode) -> Response {
        response::json(status, &json!({}), self.context.request_id)
    }
}

fn time(micros: u64) -> String {
    jiff::Timestamp::from_second((micros / 1_000_000).cast_signed()).unwrap_or(jiff::Timestamp::MAX).to_string()
}

pub(super) fn user(id: GlobalId) -> Value {
    json!({ "id": id.to_string() })
}
