//! Settings of authentication and of the rate limits.

use crate::auth::ServiceSettings;
use crate::auth::jwt::IssuerSettings;
use crate::auth::oauth::ProviderSettings;
use crate::auth::passkey::PasskeySettings;
use serde::Deserialize;
use std::collections::BTreeMap;
use std::path::PathBuf;
use vivarium_schema::database::MAIN_NAME;

/// `[auth]` as it is written. Its top level configures the database `main`.
#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(super) struct AuthFile {
    pub admin_key_file: Option<PathBuf>,
    mail_hook: Option<String>,
    mail_hook_secret_file: Option<PathBuf>,
    mail_notices: Option<bool>,
    issuer: Option<IssuerSettings>,
    issuers: Vec<IssuerSettings>,
    providers: BTreeMap<String, ProviderSettings>,
    passkeys: Option<PasskeySettings>,
    databases: BTreeMap<String, ServiceSettings>,
}

/// How callers are authenticated.
#[derive(Clone, Debug)]
pub struct AuthSettings {
    /// `--dev` and `demo`: local callers need no key, pages of localhost pass CORS, and mailed tokens are printed.
    pub dev: bool,
    /// A cluster admin key to install at startup.
    pub admin_key_file: Option<PathBuf>,
    /// By database name or pattern.
    pub services: BTreeMap<String, ServiceSettings>,
}

impl AuthFile {
    /// The services by database name.
    pub(super) fn services(self) -> Result<BTreeMap<String, ServiceSettings>, &'static str> {
        let mut databases = self.databases;
        let defaults = ServiceSettings::default();
        let main = ServiceSettings {
            mail_hook: self.mail_hook,
            mail_hook_secret_file: self.mail_hook_secret_file,
            mail_notices: self.mail_notices.unwrap_or(defaults.mail_notices),
            issuer: self.issuer,
            issuers: self.issuers,
            providers: self.providers,
            passkeys: self.passkeys,
        };
        if main != defaults && databases.insert(MAIN_NAME.to_owned(), main).is_some() {
            return Err("Both [auth] and [auth.databases.main] configure the database main. Keep one of them.");
        }
        Ok(databases)
    }
}

/// `[rate_limits]`, each counted per node. 0 turns a limit off.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct RateLimitSettings {
    /// Invalid tokens from one address.
    pub failures_per_minute: u32,
    /// Sign-ins and mail requests from one address.
    pub sign_ins_per_minute: u32,
    /// The same, for one account.
    pub account_sign_ins_per_minute: u32,
    /// Mails of one database to unverified addresses. Those to verified addresses, and notices, each have as many.
    pub mails_per_day: u32,
    /// Requests for a mail from one address.
    pub address_mails_per_day: u32,
    /// Requests without a credential from one address.
    pub public_requests_per_second: u32,
    /// Requests of one user.
    pub user_requests_per_second: u32,
    /// Uploads in progress of one user, or without a credential from one address. Further ones wait.
    pub uploads_max: u32,
    /// Open sockets and subscriptions of one user.
    pub user_subscriptions_max: u32,
    /// The same without a credential, from one address.
    pub address_subscriptions_max: u32,
    /// The same without a credential, from all addresses together.
    pub public_subscriptions_max: u32,
    /// The cost of an operation without a credential.
    pub public_cost_max: u64,
    /// The timeout of such an operation, in milliseconds.
    pub public_timeout_ms: u64,
    /// The share of each admission lane that such operations may hold.
    pub public_share_percent: u8,
    /// Concurrent password hashes. Default: half of the cores.
    pub hashes_max: Option<u16>,
    /// Queued password hashes; more get 503. Here 0 means no queue.
    pub hashes_waiting_max: u16,
    /// IPv6 addresses that share this many leading bits count as one address.
    pub ipv6_prefix_bits: u8,
}

impl RateLimitSettings {
    /// The part of each shared limit that public callers may use.
    pub fn public_percent(&self) -> usize {
        if self.public_share_percent == 0 { 100 } else { usize::from(self.public_share_percent) }
    }
}

impl Default for RateLimitSettings {
    fn default() -> RateLimitSettings {
        RateLimitSettings {
            failures_per_minute: 20,
            sign_ins_per_minute: 20,
            account_sign_ins_per_minute: 5,
            mails_per_day: 10_000,
            address_mails_per_day: 1_000,
            public_requests_per_second: 50,
            user_requests_per_second: 200,
            uploads_max: 4,
            user_subscriptions_max: 500,
            address_subscriptions_max: 200,
            public_subscriptions_max: 10_000,
            public_cost_max: 10_000,
            public_timeout_ms: 5_000,
            public_share_percent: 25,
            hashes_max: None,
            hashes_waiting_max: 16,
            ipv6_prefix_bits: 64,
        }
    }
}
