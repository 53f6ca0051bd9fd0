//! The bodies of `POST /auth/*`.

use super::response::HttpError;
use crate::auth::passkey::Credential;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::value::RawValue;
use vivarium_schema::auth::Secret;

/// A request body.
pub trait Form: DeserializeOwned {
    /// Shown in place of the parser's error, which may quote a password.
    const SHAPE: &str;

    /// The error for a body of another shape.
    fn misshapen() -> HttpError {
        HttpError::bad_request(format!("The body must be a JSON object with exactly {}.", Self::SHAPE))
    }
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SignUp {
    pub email: String,
    pub password: Secret,
    pub data: Option<Box<RawValue>>,
}

impl Form for SignUp {
    const SHAPE: &str = r#"the strings "email" (the login, whatever its field is called) and "password", and optionally the object "data""#;
}

/// No untagged enum can hold `data` as its text.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SignIn {
    pub email: Option<String>,
    pub password: Option<Secret>,
    pub code: Option<Secret>,
    pub token: Option<Secret>,
    pub data: Option<Box<RawValue>>,
}

impl Form for SignIn {
    const SHAPE: &str = r#"the strings "email" (the login, whatever its field is called) and "password"; or "email" and "code", or "token", and optionally the object "data""#;
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NewPassword {
    pub new: Secret,
    pub old: Option<Secret>,
    pub token: Option<Secret>,
    pub data: Option<Box<RawValue>>,
}

impl Form for NewPassword {
    const SHAPE: &str = r#"the strings "new" and "old", or "new" and "token" and optionally the object "data", or "new" for a first password"#;
}

#[derive(Deserialize)]
#[serde(tag = "kind", rename_all = "SCREAMING_SNAKE_CASE", deny_unknown_fields)]
pub enum MailRequest {
    Verify { email: String },
    Reset { email: String },
    SignIn { email: String },
}

impl Form for MailRequest {
    const SHAPE: &str = r#"the strings "email" and "kind", which is VERIFY, RESET or SIGN_IN"#;
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Verification {
    pub token: Secret,
    pub password: Option<Secret>,
}

impl Form for Verification {
    const SHAPE: &str = r#"the strings "token" and "password", or only "token" if the bearer token is the user's JWT"#;
}

#[derive(Deserialize)]
#[serde(untagged, deny_unknown_fields)]
pub enum NewAddress {
    Request { email: String },
    WithPassword { email: String, password: Secret },
    Confirm { token: Secret },
}

impl Form for NewAddress {
    const SHAPE: &str =
        r#"the strings "email" and "password"; or, if the schema verifies addresses, "email" or "token""#;
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Unlink {
    pub id: String,
}

impl Form for Unlink {
    const SHAPE: &str = r#"the string "id""#;
}

#[derive(Deserialize)]
#[serde(untagged, rename_all_fields = "camelCase", deny_unknown_fields)]
pub enum Start {
    Provider { provider: String, redirect: Option<String>, prompt: Option<String>, login_hint: Option<String> },
    Passkey { passkey: Ceremony },
}

#[derive(Clone, Copy, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub enum Ceremony {
    Create,
    Get,
}

impl Form for Start {
    const SHAPE: &str = r#"the string "provider" and optionally "redirect", with which "prompt" and "loginHint" may go; or "passkey", which is CREATE or GET"#;
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Finish {
    pub flow: Secret,
    pub url: Option<Secret>,
    pub id_token: Option<Secret>,
    pub credential: Option<Credential>,
    pub name: Option<String>,
    pub data: Option<Box<RawValue>>,
}

impl Form for Finish {
    const SHAPE: &str = r#"the string "flow", and "url" or "idToken" and optionally the object "data"; or "flow", optionally the "name" of a new passkey, and the object "credential" with "id" and "response", which has "clientDataJSON" and either "attestationObject" or "authenticatorData", "signature" and "userHandle""#;
}
