//! The context of a request before authentication: its route and client, with their rate limits and audit events.

use super::body::CountedBody;
use super::response::{HttpError, retry_after};
use super::route::Route;
use super::service::HttpService;
use super::{client_address, cors, host};
use crate::auth::{Attempt, Rate};
use poem::Request;
use poem::http::{StatusCode, header};
use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};
use vivarium_schema::auth::{Origin, invalid_token};
use vivarium_schema::database::TraceContext;
use vivarium_schema::{Code, Session};
use vivarium_storage::DatabaseId;
use vivarium_storage::runtime::mutant;

/// Headers by which proxies and tunnels reveal themselves.
const FORWARDING: [&str; 4] = ["forwarded", "x-forwarded-for", "x-real-ip", "vivarium-forwarded"];

/// One request to a route of the table.
pub struct RequestContext<'a> {
    pub service: &'a HttpService,
    pub route: Route,
    pub database_name: Arc<str>,
    pub request_id: &'a str,
    pub trace: Option<Box<TraceContext>>,
    /// Decides what a caller without a credential may do while there is no key.
    pub origin: Origin,
    /// The address that the request came from.
    address: IpAddr,
    /// The address that a key with the role `@forward` has named.
    forwarded: OnceLock<IpAddr>,
    /// The other end of the HTTP connection.
    pub client: Option<SocketAddr>,
    /// Set once a large body has been read.
    pub body: OnceLock<CountedBody>,
}

/// A [`RequestContext`] without its trace and its body, for a response that outlives its handler.
pub struct DetachedContext {
    service: HttpService,
    route: Route,
    database_name: Arc<str>,
    request_id: String,
    origin: Origin,
    address: IpAddr,
    client: Option<SocketAddr>,
}

impl DetachedContext {
    pub fn of(context: &RequestContext<'_>) -> DetachedContext {
        DetachedContext {
            service: context.service.clone(),
            route: context.route,
            database_name: Arc::clone(&context.database_name),
            request_id: context.request_id.to_owned(),
            origin: context.origin,
            address: context.address(),
            client: context.client,
        }
    }

    pub fn context(&self) -> RequestContext<'_> {
        RequestContext {
            service: &self.service,
            route: self.route,
            database_name: Arc::clone(&self.database_name),
            request_id: &self.request_id,
            trace: None,
            origin: self.origin,
            address: self.address,
            forwarded: OnceLock::new(),
            client: self.client,
            body: OnceLock::new(),
        }
    }
}

/// A browser asks for all pictures of a page at once, and never again for one that was refused. So downloads have an
/// allowance of their own, of which a caller can save up so many seconds.
const DOWNLOAD_BURST_SECONDS: u32 = 20;

/// A rate limit. All but those of a user and of a database count by client address.
#[derive(Clone, Copy, Hash)]
pub enum Limit<'a> {
    Failures,
    SignIns,
    AccountSignIns(DatabaseId, &'a str),
    Mails,
    /// Requests that verify an address. They count whether or not it has a user, so a rejection reveals none.
    Verifications(DatabaseId),
    Public,
    PublicDownloads,
    User(DatabaseId, &'a str),
    UserDownloads(DatabaseId, &'a str),
    Database {
        id: DatabaseId,
        per_second: u32,
        public: bool,
    },
}

impl Limit<'_> {
    /// The setting that has its rate.
    fn setting(self) -> &'static str {
        match self {
            Limit::Failures => "rate_limits.failures_per_minute",
            Limit::SignIns => "rate_limits.sign_ins_per_minute",
            Limit::AccountSignIns(..) => "rate_limits.account_sign_ins_per_minute",
            Limit::Verifications(_) => "rate_limits.mails_per_day",
            Limit::Mails => "rate_limits.address_mails_per_day",
            Limit::Public | Limit::PublicDownloads => "rate_limits.public_requests_per_second",
            Limit::User(..) | Limit::UserDownloads(..) => "rate_limits.user_requests_per_second",
            Limit::Database { .. } => "requestsPerSecond",
        }
    }
}

impl<'a> RequestContext<'a> {
    /// The context of a request, or `None` if no route matches its path.
    pub fn of(service: &'a HttpService, request: &Request, request_id: &'a str) -> Option<RequestContext<'a>> {
        let (route, database_name) = Route::find(request.uri().path())?;
        let options = service.options();
        let origin = if options.exposed || !is_direct(request) {
            Origin::Remote
        } else if !cors::is_cross_origin(request) {
            if cors::is_from_app_page(request) { Origin::ForeignPage } else { Origin::Local }
        } else if options.cors.allows_by_wildcard(request.headers()) {
            // Otherwise every website could administer an open database through the developer's browser.
            Origin::Remote
        } else {
            Origin::ForeignPage
        };
        let address = client_address::of(request, &options.http, options.rate_limits.ipv6_prefix_bits);
        Some(RequestContext {
            service,
            route,
            database_name: database_name.into(),
            request_id,
            trace: super::trace::of(request.headers()),
            origin,
            address,
            forwarded: OnceLock::new(),
            client: request.remote_addr().as_socket_addr().copied(),
            body: OnceLock::new(),
        })
    }

    /// The context of a SQL connection, which has the same limits as `/graphql`.
    pub fn of_sql(
        service: &'a HttpService,
        database_name: Arc<str>,
        request_id: &'a str,
        origin: Origin,
        address: IpAddr,
    ) -> RequestContext<'a> {
        let (route, _) = Route::find("/graphql").expect("the table has this route");
        let route = Route { path: "the SQL port", ..route };
        RequestContext {
            service,
            route,
            database_name,
            request_id,
            trace: None,
            origin,
            address,
            forwarded: OnceLock::new(),
            client: None,
            body: OnceLock::new(),
        }
    }

    /// The address that rate limits are keyed by.
    pub fn address(&self) -> IpAddr {
        *self.forwarded.get().unwrap_or(&self.address)
    }

    /// From now on, the request counts as one from this address.
    pub fn forward_for(&self, address: IpAddr) {
        let prefix_bits = self.service.options().rate_limits.ipv6_prefix_bits;
        self.forwarded.get_or_init(|| client_address::network(address, prefix_bits));
    }

    /// A path of this server as clients reach it, for links.
    pub fn public_path(&self, path: &str) -> String {
        let prefix = &self.service.options().http.path_prefix;
        format!("{prefix}{path}")
    }

    /// Whether `--dev` applies to this client.
    pub fn is_development(&self) -> bool {
        self.origin != Origin::Remote && self.service.options().dev
    }

    /// Whether the local store has no key yet.
    pub fn is_open(&self) -> bool {
        matches!(self.service.state().databases().is_closed(), Ok(false))
    }

    /// Whether this client could act as an admin anyway, so that rate limits do not apply.
    pub fn is_unlimited(&self) -> bool {
        self.is_development() || (self.origin != Origin::Remote && self.is_open())
    }

    /// Guards requests that browsers send across origins without a preflight.
    ///
    /// # Errors
    /// 403 for a page whose origin is not allowed.
    pub fn check_origin(&self, request: &Request) -> Result<(), HttpError> {
        if self.service.options().cors.admits(request) {
            return Ok(());
        }
        self.audit("refused", &format!("a page of another origin at {}", self.route.path));
        let message = "This page's origin may not call this server. Allow it with --origin URL (http.origins).";
        Err(HttpError::of(Code::Forbidden, message))
    }

    /// The session of this client without a credential.
    pub fn anonymous(&self) -> Session {
        if !self.is_development() {
            return Session::anonymous(self.origin);
        }
        // An app's tests and its rendering on a server must meet the rules as its pages do.
        let is_app = self.service.options().is_project && !mutant("program-of-a-project-is-admin");
        Session::development(if is_app { Origin::ForeignPage } else { self.origin })
    }

    /// Logs an `audit` event. `detail` must hold no secret.
    pub fn audit(&self, event: &'static str, detail: &str) {
        let (database, address, request_id) = (&*self.database_name, self.address(), self.request_id);
        self.service.attempts().record(Attempt { event, database, address, detail, request_id });
    }

    /// Counts this request against a limit.
    ///
    /// # Errors
    /// 429 once the limit is reached.
    pub fn charge(&self, limit: Limit<'_>) -> Result<(), HttpError> {
        let (address, rate, _) = self.describe(limit);
        self.service.limiter().take((limit, address), rate, Instant::now()).or_else(|wait| self.throttle(limit, wait))
    }

    /// Whether the address has sent too many invalid tokens, so that work that another would waste has to be rationed:
    /// a signature check, a call to the leader.
    pub fn is_throttled(&self) -> bool {
        let limit = Limit::Failures;
        let (address, rate, _) = self.describe(limit);
        self.service.limiter().check((limit, address), rate, Instant::now()).is_err() && !self.is_unlimited()
    }

    /// Counts an invalid token. Only the log gets the reason.
    pub fn reject_token(&self, reason: &str) -> HttpError {
        self.audit("token.refused", reason);
        self.charge(Limit::Failures).err().unwrap_or_else(|| invalid_token().into())
    }

    /// A limit's address key, its rate, and a description of what it counts.
    fn describe(&self, limit: Limit<'_>) -> (Option<IpAddr>, Rate, &'static str) {
        let (limits, address) = (&self.service.options().rate_limits, Some(self.address()));
        let downloads = |per_second| Rate::per_second(per_second).saved_for(DOWNLOAD_BURST_SECONDS);
        match limit {
            Limit::Failures => {
                (address, Rate::per_minute(limits.failures_per_minute), "invalid tokens from this address")
            }
            Limit::SignIns => (address, Rate::per_minute(limits.sign_ins_per_minute), "attempts from this address"),
            Limit::AccountSignIns(..) => {
                (address, Rate::per_minute(limits.account_sign_ins_per_minute), "attempts for this account")
            }
            Limit::Mails => {
                (address, Rate::per_day(limits.address_mails_per_day), "requests for an email from this address")
            }
            Limit::Verifications(_) => (None, Rate::per_day(limits.mails_per_day), "requests for a verification email"),
            Limit::Public => {
                (address, Rate::per_second(limits.public_requests_per_second), "requests from this address")
            }
            Limit::User(..) => (None, Rate::per_second(limits.user_requests_per_second), "requests of this user"),
            Limit::PublicDownloads => {
                (address, downloads(limits.public_requests_per_second), "downloads from this address")
            }
            Limit::UserDownloads(..) => (None, downloads(limits.user_requests_per_second), "downloads of this user"),
            Limit::Database { per_second, .. } => {
                (None, Rate::per_second(per_second), "requests for this database's quota")
            }
        }
    }

    /// Refuses a request over a limit, unless its client could act as an admin anyway. Quotas apply to all clients.
    fn throttle(&self, limit: Limit<'_>, wait: Duration) -> Result<(), HttpError> {
        if !matches!(limit, Limit::Database { .. }) && self.is_unlimited() {
            return Ok(());
        }
        let (.., counted) = self.describe(limit);
        self.audit("rate-limited", counted);
        let message = format!("Too many {counted} ({}). Try again later.", limit.setting());
        Err(HttpError::new(StatusCode::TOO_MANY_REQUESTS, Code::RateLimited, message)
            .with_header(header::RETRY_AFTER, retry_after(wait)))
    }
}

/// Whether a request comes from this machine to a loopback name, with no sign of a proxy.
fn is_direct(request: &Request) -> bool {
    let has_local_name = host::authority(request).is_some_and(|name| host::is_local(host::without_port(name)));
    let is_forwarded = request.headers().keys().any(|name| FORWARDING.contains(&name.as_str()));
    client_address::peer(request).is_loopback()
        && ((has_local_name && !is_forwarded) || mutant("proxy-client-is-admin"))
}
