//! A stub on loopback for all that a sign-in calls: an OpenID provider, GitHub and the mail hook.

use crate::app::{App, UNLIMITED};
use crate::harness::TestDir;
use crate::harness::cluster::until;
use crate::harness::provider::{Received, serve};
use base64::prelude::{BASE64_URL_SAFE_NO_PAD as BASE64, Engine};
use ring::signature::{Ed25519KeyPair, KeyPair};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::io;
use std::sync::{Arc, Mutex};

pub const ALL_METHODS: &str = r#"
type User @collection @account(login: "email", verified: "verifiedAt", methods: [PASSWORD, CODE, PROVIDER, PASSKEY])
  @access(to: [CREATE, READ, UPDATE], role: "user", where: { id: { eq: "$user.id" } }) {
  id: ID!
  email: Email! @unique @access(to: [READ])
  name: String
  verifiedAt: DateTime @access(to: [READ])
}"#;
/// In [`Outside::config`], so that no notice comes between the mails that a test awaits.
pub const NO_NOTICES: &str = "mail_notices = false";
pub const PAGE: &str = "https://app.example.com";
pub const DISCOVERY: &str = "/.well-known/openid-configuration";
pub const CLIENT_SECRET: &str = "marked-client-secret-0123456789abcdef";

pub struct Outside {
    pub url: String,
    state: Arc<Mutex<State>>,
}

#[derive(Default)]
struct State {
    /// The status, further lines of the head, and the body, by path.
    answers: BTreeMap<String, (u16, String, String)>,
    /// The path, the head and the body of each request that no test has taken.
    requests: Vec<(String, String, String)>,
}

impl Outside {
    pub fn start() -> Outside {
        let state = Arc::<Mutex<State>>::default();
        let served = state.clone();
        let outside = Outside { url: serve(move |stream| respond(Received::read(stream)?, &served)), state };
        outside.answer(DISCOVERY, 200, &outside.discovery_document());
        let jwk = json!({ "kty": "OKP", "crv": "Ed25519", "x": BASE64.encode(key(1).public_key()) });
        outside.answer("/keys", 200, &json!({ "keys": [jwk] }));
        outside.answer("/mail", 200, &json!({}));
        outside
    }

    pub fn discovery_document(&self) -> Value {
        let url = &self.url;
        json!({
            "issuer": url,
            "jwks_uri": format!("{url}/keys"),
            "authorization_endpoint": format!("{url}/authorize?tenant=1"),
            "token_endpoint": format!("{url}/token"),
            "userinfo_endpoint": format!("{url}/userinfo"),
            "authorization_response_iss_parameter_supported": true,
        })
    }

    /// Settings in which every address is the stub's. `trusted` is `sso` with both of the options for addresses.
    pub fn config(&self, dir: &TestDir) -> String {
        let (url, secret) = (&self.url, dir.write("secret", CLIENT_SECRET));
        format!(
            r#"{UNLIMITED}
            [auth]
            {NO_NOTICES}
            mail_hook = "{url}/mail"
            mail_hook_secret_file = {secret:?}
            passkeys = {{ rp_id = "example.com", origins = ["{PAGE}"] }}
            [auth.providers.sso]
            issuer = "{url}"
            client_id = ["web", "phone"]
            client_secret_file = {secret:?}
            redirects = ["{PAGE}/back/sso"]
            [auth.providers.trusted]
            issuer = "{url}"
            client_id = "web"
            trust_email = true
            link_by_email = true
            redirects = ["{PAGE}/back/trusted", "{PAGE}/back/github/"]
            [auth.providers.github]
            kind = "github"
            trust_email = true
            url = "{url}"
            client_id = "web"
            client_secret_file = {secret:?}
            redirects = ["{PAGE}/back/github"]
            "#
        )
    }

    pub fn app(&self) -> App {
        let dir = TestDir::new();
        let config = self.config(&dir);
        App::start_in(dir, ALL_METHODS, &config)
    }

    pub fn answer(&self, path: &str, status: u16, body: &Value) {
        self.answer_with_headers(path, status, "", body);
    }

    /// Each line of `headers` has its line end.
    pub fn answer_with_headers(&self, path: &str, status: u16, headers: &str, body: &Value) {
        self.state.lock().unwrap().answers.insert(path.to_owned(), (status, headers.to_owned(), body.to_string()));
    }

    /// The head and the body of the oldest request for a path.
    pub fn take(&self, path: &str) -> Option<(String, String)> {
        let requests = &mut self.state.lock().unwrap().requests;
        let at = requests.iter().position(|(asked, ..)| asked == path)?;
        let (_, head, body) = requests.remove(at);
        Some((head, body))
    }

    pub fn mail(&self) -> Value {
        serde_json::from_str(&until("a mail", || self.take("/mail")).1).unwrap()
    }

    /// A valid ID token with these changes, where null removes a claim. Only the signer 1 is the provider.
    pub fn id_token(&self, signer: u8, nonce: &str, changes: &Value) -> String {
        let now = jiff::Timestamp::now().as_second();
        let mut claims = json!({
            "iss": self.url, "aud": "web", "sub": "ada", "iat": now, "exp": now + 3_600, "nonce": nonce,
            "email": "Ada@example.com", "email_verified": true, "name": "Ada",
        });
        let members = claims.as_object_mut().unwrap();
        members.extend(changes.as_object().unwrap().clone());
        members.retain(|_, value| !value.is_null());
        let text = [json!({ "alg": "EdDSA" }), claims].map(|part| BASE64.encode(part.to_string())).join(".");
        format!("{text}.{}", BASE64.encode(key(signer).sign(text.as_bytes())))
    }
}

fn key(seed: u8) -> Ed25519KeyPair {
    Ed25519KeyPair::from_seed_unchecked(&[seed; 32]).unwrap()
}

/// Fails if the server closes the connection, as it does when an answer is too large.
fn respond(request: Received, state: &Mutex<State>) -> io::Result<()> {
    let path = request.line.split([' ', '?']).nth(1).unwrap();
    let headers = request.headers.iter().map(|(name, value)| format!("\n{name}: {value}"));
    let head = request.line.clone() + &String::from_iter(headers);
    let mut state = state.lock().unwrap();
    state.requests.push((path.to_owned(), head, request.body.clone()));
    let (status, headers, answer) = state.answers.get(path).cloned().unwrap_or((404, String::new(), String::new()));
    request.try_answer(format!("{status} X\r\n{headers}").trim_end(), &answer)
}
