//! `/auth/*`: accounts with passwords, and their sessions. See docs/guide/authentication.md.
//!
//! Invariant: nothing from a request's body is logged, not even the login, which may be a misplaced password.

use super::context::{Limit, RequestContext};
use super::graphql::{body_refusal, require_json};
use super::response::{self, HttpError};
use super::route::AccountAction;
use super::{body, credential};
use crate::auth::Caller;
use poem::http::{HeaderValue, Method, StatusCode, header};
use poem::{Request, Response};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::value::RawValue;
use serde_json::{Value, json};
use vivarium_consensus::Consistency;
use vivarium_schema::access::PUBLIC;
use vivarium_schema::auth::{
    Mail, MailKind, Secret, SignedIn, SignedUp, StoredPassword, Token, normalize_login, wrong_password,
};
use vivarium_schema::{Code, Database, GlobalId, TransactionError, control};

/// Room for a profile in `data`.
const BODY_BYTES_MAX: usize = 64 * 1024;

/// A request body.
trait Form: DeserializeOwned {
    /// Shown in place of the parser's error, which may quote a password.
    const SHAPE: &str;
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct SignUp {
    email: String,
    password: Secret,
    data: Option<Box<RawValue>>,
}

impl Form for SignUp {
    const SHAPE: &str = r#"the strings "email" (the login, whatever its field is called) and "password", and optionally the object "data""#;
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct SignIn {
    email: String,
    password: Secret,
}

impl Form for SignIn {
    const SHAPE: &str = r#"the strings "email" (the login, whatever its field is called) and "password""#;
}

#[derive(Deserialize)]
#[serde(untagged, deny_unknown_fields)]
enum NewPassword {
    Change { new: Secret, old: Secret },
    Reset { new: Secret, token: Secret },
}

impl Form for NewPassword {
    const SHAPE: &str = r#"the strings "new" and "old", or "new" and "token""#;
}

#[derive(Deserialize)]
#[serde(tag = "kind", rename_all = "UPPERCASE", deny_unknown_fields)]
enum MailRequest {
    Verify { email: String },
    Reset { email: String },
}

impl Form for MailRequest {
    const SHAPE: &str = r#"the strings "email" and "kind", which is VERIFY or RESET"#;
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Verification {
    token: Secret,
}

impl Form for Verification {
    const SHAPE: &str = r#"the string "token""#;
}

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
        AccountAction::Mail => accounts.request_mail(accounts.read(request).await?),
        AccountAction::Verify => accounts.verify(accounts.read(request).await?).await,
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
struct Accounts<'a> {
    context: &'a RequestContext<'a>,
    caller: &'a Caller,
    database: &'a Database,
}

impl Accounts<'_> {
    fn stored(&self) -> control::Accounts<'_> {
        control::Accounts::of(self.database)
    }

    async fn sign_up(&self, SignUp { email, password, data }: SignUp) -> Result<Response, HttpError> {
        self.charge(Limit::SignIns)?;
        let hash = self.context.service.passwords().hash(password).await?;
        let signed_up = self.stored().sign_up(&email, &hash, data.as_deref().map(RawValue::get)).await;
        match signed_up.inspect_err(|_| self.context.audit("sign-up.failed", ""))? {
            SignedUp::SignedIn(session) => Ok(self.signed_in("sign-up", &session)),
            SignedUp::Pending(mail) => {
                self.context.audit("sign-up", "awaits verification");
                Ok(self.send(async move { Ok(mail) }))
            }
        }
    }

    async fn sign_in(&self, SignIn { email, password }: SignIn) -> Result<Response, HttpError> {
        self.charge_account(&normalize_login(&email))?;
        let stored = self.check_password(password, self.stored().password_of_login(&email).await?).await?;
        let session = self.stored().sign_in(&stored).await.map_err(HttpError::from).inspect_err(|refusal| {
            self.context.audit("sign-in.failed", &format!("user:{}: {}", stored.user, refusal.message));
        })?;
        Ok(self.signed_in("sign-in", &session))
    }

    async fn set_password(&self, form: NewPassword) -> Result<Response, HttpError> {
        let (passwords, session) = (self.context.service.passwords(), &self.caller.session);
        match form {
            NewPassword::Change { new, old } => {
                self.charge_account(&self.caller.principal.name)?;
                let stored = self.check_password(old, self.stored().password_of_session(session).await?).await?;
                self.stored().change_password(session, &stored, &passwords.hash(new).await?).await?;
                self.context.audit("password.changed", &self.caller.loggable_name());
                Ok(self.empty(StatusCode::OK))
            }
            NewPassword::Reset { new, token } => {
                let token = self.mailed_token(&token)?;
                let reset = self.stored().reset_password(token, &passwords.hash(new).await?).await;
                Ok(self.signed_in("password.reset", &reset.map_err(|abort| self.token_refused(abort))?))
            }
        }
    }

    fn request_mail(&self, form: MailRequest) -> Result<Response, HttpError> {
        self.charge(Limit::SignIns)?;
        let (email, kind) = match form {
            MailRequest::Verify { email } => (email, MailKind::Verify),
            MailRequest::Reset { email } => (email, MailKind::Reset),
        };
        self.context.audit("mail.requested", "");
        let database = self.database.clone();
        Ok(self.send(async move { control::Accounts::of(&database).request_mail(&email, kind).await }))
    }

    async fn verify(&self, Verification { token }: Verification) -> Result<Response, HttpError> {
        let id =
            self.stored().verify_login(self.mailed_token(&token)?).await.map_err(|abort| self.token_refused(abort))?;
        self.context.audit("verified", &format!("user:{id}"));
        Ok(response::json(StatusCode::OK, &json!({ "user": user(id) }), self.context.request_id))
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
        form.ok_or_else(|| HttpError::bad_request(format!("The body must be a JSON object with exactly {}.", T::SHAPE)))
    }

    async fn check_password(
        &self,
        password: Secret,
        stored: Option<StoredPassword>,
    ) -> Result<StoredPassword, HttpError> {
        let hash = stored.as_ref().map(|stored| stored.hash.clone());
        let reason = match (self.context.service.passwords().verify(password, hash).await?, stored) {
            (true, Some(stored)) => return Ok(stored),
            (_, Some(stored)) => format!("user:{}: wrong password", stored.user),
            (_, None) => "unknown login".to_owned(),
        };
        self.context.audit("sign-in.failed", &reason);
        Err(wrong_password().into())
    }

    fn mailed_token(&self, text: &Secret) -> Result<Token, HttpError> {
        self.charge(Limit::SignIns)?;
        Token::parse(text.expose()).ok_or_else(|| self.context.reject_token("the mailed token is malformed"))
    }

    fn token_refused(&self, abort: TransactionError) -> HttpError {
        let refusal = HttpError::from(abort);
        self.context.audit("token.refused", &refusal.message);
        refusal
    }

    /// The address's limit comes first, which bounds the keys that one address adds to the limiter.
    fn charge_account(&self, account: &str) -> Result<(), HttpError> {
        self.charge(Limit::SignIns)?;
        self.charge(Limit::AccountSignIns(self.database.id(), account))
    }

    fn charge(&self, limit: Limit<'_>) -> Result<(), HttpError> {
        let has_admin_key = self.caller.principal.is_admin() && self.caller.session.is_revocable();
        if has_admin_key { Ok(()) } else { self.context.charge(limit) }
    }

    fn send(&self, mail: impl Future<Output = Result<Option<Mail>, TransactionError>> + Send + 'static) -> Response {
        let mailer = &self.context.service.providers().mailer;
        if let Err(reason) = mailer.send(&self.caller.database_name, self.database, mail) {
            self.context.audit("mail.dropped", reason);
        }
        self.empty(StatusCode::ACCEPTED)
    }

    fn signed_in(&self, event: &'static str, session: &SignedIn) -> Response {
        self.context.audit(event, &format!("user:{}", session.user));
        let expires_at = jiff::Timestamp::from_second((session.expires_at / 1_000_000).cast_signed());
        let expires_at = expires_at.unwrap_or(jiff::Timestamp::MAX).to_string();
        let body = json!({ "token": session.token.expose(), "expiresAt": expires_at, "user": user(session.user) });
        response::json(StatusCode::OK, &body, self.context.request_id)
    }

    fn empty(&self, status: StatusCode) -> Response {
        response::json(status, &json!({}), self.context.request_id)
    }
}

fn user(id: GlobalId) -> Value {
    json!({ "id": id.to_string() })
}
