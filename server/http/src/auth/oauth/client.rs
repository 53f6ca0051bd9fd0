//! The calls of this node to one provider, bounded in number, time and size.

use super::ProviderSettings;
use crate::functions::read_secret;
use crate::https;
use base64::prelude::{BASE64_STANDARD, Engine};
use serde_json::Value;
use std::io::Read;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Semaphore;
use ureq::http::{Response, StatusCode};
use ureq::{Agent, Body};
use url::form_urlencoded::{self, Serializer};
use vivarium_schema::auth::{Secret, invalid_proof};
use vivarium_schema::{ApiError, Code, untrusted_json};

/// Each holds a thread.
const CALLS_MAX: usize = 16;
/// For a call, and for the wait for its turn.
const CALL_TIME_MAX: Duration = Duration::from_secs(10);
const ANSWER_BYTES_MAX: u64 = 256 << 10;
const JSON: &str = "application/json";

/// The app as a client of a provider.
pub(super) struct Client {
    provider: String,
    pub id: String,
    secret: Option<Secret>,
    agent: Agent,
    turns: Arc<Semaphore>,
}

/// Where a request to the token endpoint has the client's secret.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum SecretIn {
    Header,
    Body,
}

/// An authorization code, with what binds it to its flow.
pub(super) struct Grant<'a> {
    pub code: &'a str,
    pub redirect: &'a str,
    pub verifier: &'a str,
}

impl Client {
    pub(super) fn new(provider: &str, settings: &ProviderSettings) -> Result<Client, String> {
        let secret = settings.client_secret_file.as_deref().map(read_secret).transpose()?;
        let secret = match secret.map(String::from_utf8) {
            Some(Ok(text)) if !text.is_empty() => Some(Secret::new(text)),
            Some(_) => return Err("the file of `client_secret_file` has no text".to_owned()),
            None => None,
        };
        Ok(Client {
            provider: provider.to_owned(),
            id: settings.client_id[0].clone(),
            secret,
            agent: https::agent(settings.ca_file.as_deref(), settings.proxy.as_deref(), CALL_TIME_MAX)?,
            turns: Arc::new(Semaphore::new(CALLS_MAX)),
        })
    }

    /// Trades a code for tokens. It is not retried, since a code works once.
    pub(super) async fn redeem(&self, url: &str, grant: Grant<'_>, secret_in: SecretIn) -> Result<Value, ApiError> {
        let (form, authorization) = self.token_request(&grant, secret_in);
        let target = url.to_owned();
        let answer = self.call(url, move |agent| {
            let mut request = agent.post(&target).header("accept", JSON);
            if let Some(authorization) = authorization {
                request = request.header("authorization", authorization);
            }
            request.content_type("application/x-www-form-urlencoded").send(form)
        });
        answer.await
    }

    /// Reads something about the user of an access token.
    pub(super) async fn get(&self, url: &str, tokens: &Value) -> Result<Value, ApiError> {
        let token =
            tokens["access_token"].as_str().ok_or_else(|| invalid_proof("the provider gave no access token"))?;
        let (target, authorization) = (url.to_owned(), format!("Bearer {token}"));
        self.call(url, move |agent| {
            agent.get(&target).header("accept", JSON).header("authorization", authorization).call()
        })
        .await
    }

    /// Logs why the provider cannot be used now.
    pub(super) fn outage(&self, reason: &str) -> ApiError {
        tracing::warn!(provider = self.provider, reason, "a sign-in provider is not available");
        ApiError::new(Code::Unavailable, format!("The provider {} is not available. Try again later.", self.provider))
    }

    /// The form, and the value of `Authorization`.
    fn token_request(&self, grant: &Grant<'_>, secret_in: SecretIn) -> (String, Option<String>) {
        let mut form = Serializer::new(String::new());
        form.append_pair("grant_type", "authorization_code").append_pair("code", grant.code);
        form.append_pair("redirect_uri", grant.redirect).append_pair("code_verifier", grant.verifier);
        let secret = self.secret.as_ref().map(Secret::expose);
        if let Some(secret) = secret.filter(|_| secret_in == SecretIn::Header) {
            let encoded = |text: &str| String::from_iter(form_urlencoded::byte_serialize(text.as_bytes()));
            let credentials = BASE64_STANDARD.encode(format!("{}:{}", encoded(&self.id), encoded(secret)));
            return (form.finish(), Some(format!("Basic {credentials}")));
        }
        form.append_pair("client_id", &self.id).extend_pairs(secret.map(|secret| ("client_secret", secret)));
        (form.finish(), None)
    }

    async fn call(
        &self,
        url: &str,
        send: impl FnOnce(&Agent) -> Result<Response<Body>, ureq::Error> + Send + 'static,
    ) -> Result<Value, ApiError> {
        let turn = tokio::time::timeout(CALL_TIME_MAX, Arc::clone(&self.turns).acquire_owned()).await;
        let turn = turn.map_err(|_| self.outage("too many calls are in progress"))?;
        let agent = self.agent.clone();
        // The task owns the turn, which a client that disconnects therefore does not free.
        let task = tokio::task::spawn_blocking(move || {
            let _turn = turn;
            read(send(&agent).map_err(|error| error.to_string())?)
        });
        let answer = task.await.unwrap_or_else(|error| Err(error.to_string()));
        let (status, body) = answer.map_err(|reason| self.outage(&format!("{url}: {reason}")))?;
        // GitHub refuses with 200.
        match body["error"].as_str() {
            None if status.is_success() => Ok(body),
            error => Err(invalid_proof(format!("{url} returned {}: {}", status.as_u16(), error_name(error)))),
        }
    }
}

/// The status and the JSON of an answer or a refusal. Anything else is an outage.
fn read(response: Response<Body>) -> Result<(StatusCode, Value), String> {
    let status = response.status();
    if !status.is_success() && (!status.is_client_error() || status == StatusCode::TOO_MANY_REQUESTS) {
        return Err(format!("status {}", status.as_u16()));
    }
    let headers = response.headers();
    let asks_to_wait =
        headers.contains_key("retry-after") || headers.get("x-ratelimit-remaining").is_some_and(|left| left == "0");
    let mut bytes = Vec::new();
    let length = response.into_body().into_reader().take(ANSWER_BYTES_MAX + 1).read_to_end(&mut bytes);
    if length.map_err(|error| error.to_string())? as u64 > ANSWER_BYTES_MAX {
        return Err(format!("the response is larger than {ANSWER_BYTES_MAX} bytes"));
    }
    let body = match untrusted_json::from_slice::<Value>(&bytes) {
        Ok(body) => body,
        Err(_) if status.is_client_error() => Value::Null,
        Err(_) => return Err("the response is not JSON".to_owned()),
    };
    // GitHub also reports its rate limits with 403, and the secondary ones may have only a message.
    let names_a_limit = body["message"].as_str().is_some_and(|message| message.contains("rate limit"));
    if status == StatusCode::FORBIDDEN && (asks_to_wait || names_a_limit) {
        return Err("its rate limit is reached".to_owned());
    }
    Ok((status, body))
}

/// An error code of OAuth for the log, which must hold nothing else of a request or an answer.
pub(super) fn error_name(error: Option<&str>) -> &str {
    let is_name = |text: &&str| text.bytes().all(|byte| byte.is_ascii_lowercase() || byte == b'_');
    error.filter(is_name).unwrap_or("no error code")
}
