//! The beginning of a connection: TLS, the startup message, and the sign-in.
//!
//! Invariant: only a caller with rights on the whole cluster learns whether a database or a key exists.

use super::message::Fields;
use super::scram::Proof;
use super::wire::{SessionError, Wire, violation};
use super::{Backend, Guard, Port, scram, shutting_down, too_many};
use crate::session::sqlstate::{of_abort, of_failure};
use std::sync::Arc;
use std::time::Duration;
use vivarium_consensus::Consistency;
use vivarium_schema::auth::scram::Challenge;
use vivarium_schema::auth::{Secret, Token, single_purpose};
use vivarium_schema::control::Keys;
use vivarium_schema::database::MAIN_NAME;
use vivarium_schema::{Code, Database, Session};
use vivarium_sql_engine::{Error, SqlState};
use vivarium_storage::runtime::{self, Instant};

const CANCEL_REQUEST: i32 = 80_877_102;
const TLS_REQUEST: i32 = 80_877_103;
const GSS_REQUEST: i32 = 80_877_104;
/// A request for each kind of encryption, and the startup message.
const REQUESTS_MAX: usize = 3;
/// Several round trips on a poor network. A connection holds a thread meanwhile.
const SIGN_IN_MAX: Duration = Duration::from_secs(10);
const AUTHENTICATED: u32 = 0;
const CLEARTEXT_PASSWORD: u32 = 3;

/// A caller that has signed in.
pub(crate) struct SignedIn {
    pub database: Database,
    pub session: Session,
    pub is_admin: bool,
    pub startup: Startup,
}

/// What a startup message asks for.
pub(crate) struct Startup {
    pub user: String,
    pub database: String,
    /// The initial values of settings.
    pub settings: Vec<(String, String)>,
}

/// Signs a client in. `None` for a connection that only cancels a statement.
pub(super) fn run(
    port: &Port,
    backend: &Arc<Backend>,
    guard: &dyn Guard,
    wire: &mut Wire,
) -> Result<Option<SignedIn>, SessionError> {
    let deadline = runtime::now() + port.options.arrival_max.min(SIGN_IN_MAX);
    let (client, mut tls) = (guard.client(), None);
    if client.is_offered_tls && wire.begins_with_tls(deadline) {
        // Without a request for TLS, only ALPN shows that the client means this protocol.
        if !tls.insert(wire.encrypt(|socket| guard.start_tls(socket))?).has_alpn {
            return Err(violation(
                "received direct SSL connection request without ALPN protocol negotiation extension",
            ));
        }
    }
    for _ in 0..REQUESTS_MAX {
        let body = wire.read_startup(deadline)?;
        let mut fields = Fields(&body);
        match fields.int()? {
            CANCEL_REQUEST => {
                port.cancel(fields.int()?.cast_unsigned(), fields.int()?.cast_unsigned());
                return Ok(None);
            }
            request @ (TLS_REQUEST | GSS_REQUEST) => {
                let accepts = request == TLS_REQUEST && client.is_offered_tls && tls.is_none();
                wire.output.byte(if accepts { b'S' } else { b'N' });
                wire.flush(deadline)?;
                if accepts {
                    tls = Some(wire.encrypt(|socket| guard.start_tls(socket))?);
                }
            }
            _ if tls.is_none() && !client.is_private => {
                let error = Error::new(
                    SqlState::INVALID_AUTHORIZATION_SPECIFICATION,
                    "connections from other machines need TLS",
                );
                return Err(error.with_hint("Connect with sslmode=verify-full.").into());
            }
            _ if port.is_stopping() => return Err(shutting_down().into()),
            version => {
                let startup = Startup::read(version, fields, wire)?;
                let end_point = tls.and_then(|handshake| handshake.end_point);
                let signed_in = SignIn { port, guard, wire, deadline, end_point }.run(startup)?;
                guard.open_session(backend).map_err(|limit| too_many(&limit))?;
                wire.output.authentication(AUTHENTICATED, &[]);
                return Ok(Some(signed_in));
            }
        }
    }
    Err(violation("expected a startup message"))
}

impl Startup {
    fn read(version: i32, mut fields: Fields<'_>, wire: &mut Wire) -> Result<Startup, SessionError> {
        let (major, minor) = (version >> 16, version & 0xffff);
        if major != 3 {
            let message = format!("unsupported frontend protocol {major}.{minor}: the server speaks 3.0");
            return Err(Error::new(SqlState::FEATURE_NOT_SUPPORTED, message).into());
        }
        let mut startup = Startup { user: String::new(), database: MAIN_NAME.to_owned(), settings: Vec::new() };
        let mut extensions = Vec::new();
        while let Some(name) = Some(fields.text()?).filter(|name| !name.is_empty()) {
            match (name, fields.text()?) {
                ("user", user) => user.clone_into(&mut startup.user),
                ("database", "") | ("replication", "false" | "off" | "no" | "0") => {}
                ("database", database) => database.clone_into(&mut startup.database),
                ("replication", _) => return Err(Error::unsupported("replication").into()),
                ("options", options) => startup.settings.extend(options_of(options)?),
                _ if name.starts_with("_pq_.") => extensions.push(format!("{name}\0")),
                (name, value) => startup.settings.push((name.to_owned(), value.to_owned())),
            }
        }
        fields.end()?;
        if startup.user.is_empty() {
            return Err(Error::new(
                SqlState::INVALID_AUTHORIZATION_SPECIFICATION,
                "the startup message does not specify a user",
            )
            .into());
        }
        if minor > 0 || !extensions.is_empty() {
            let count = u32::try_from(extensions.len()).expect("the message is short").to_be_bytes();
            wire.output.message(b'v', &[&(3_u32 << 16).to_be_bytes(), &count, extensions.concat().as_bytes()]);
        }
        Ok(startup)
    }
}

/// Parses `-c name=value --name=value`. A backslash escapes the next character, such as a space.
fn options_of(options: &str) -> Result<Vec<(String, String)>, Error> {
    let (mut words, mut characters) = (vec![String::new()], options.chars());
    while let Some(character) = characters.next() {
        match (character, words.last_mut()) {
            ('\\', Some(word)) => word.extend(characters.next()),
            (character, Some(word)) if !character.is_whitespace() => word.push(character),
            _ => words.push(String::new()),
        }
    }
    let setting = |word: &String| {
        let assignment = word.strip_prefix("--").or_else(|| word.strip_prefix("-c")).unwrap_or(word);
        let (name, value) = assignment.split_once('=').ok_or_else(|| {
            Error::syntax(format!("invalid option \"{word}\"")).with_hint("Write options as -c name=value.")
        })?;
        Ok((name.replace('-', "_"), value.to_owned()))
    };
    words.iter().filter(|word| !word.is_empty() && *word != "-c").map(setting).collect()
}

struct SignIn<'a> {
    port: &'a Port,
    guard: &'a dyn Guard,
    wire: &'a mut Wire,
    deadline: Instant,
    end_point: Option<Vec<u8>>,
}

impl SignIn<'_> {
    fn run(mut self, startup: Startup) -> Result<SignedIn, SessionError> {
        let handle = &self.port.handle;
        let databases = self.guard.databases().map_err(of_failure)?;
        let found = handle.block_on(databases.get(&startup.database)).map_err(of_abort)?;
        // Signing in to a database that does not exist must look like any other sign-in.
        let database = found.as_ref().unwrap_or(databases.main());
        let session = self.authenticate(database, &startup)?;
        let identity = match handle.block_on(database.identify(&session, Consistency::Stale)) {
            Ok(identity) => identity,
            Err(refusal) => match refusal.reason {
                Some(reason) => return Err(self.reject(&startup, &reason)),
                None => return Err(of_abort(refusal.abort).into()),
            },
        };
        if identity.principal.is_single_purpose() {
            return Err(of_failure(single_purpose(&identity.principal)).into());
        }
        match found {
            Some(database) => {
                let session = self.guard.sign_in((&startup.database, &database), session, &identity);
                Ok(SignedIn { database, session, is_admin: identity.is_admin(), startup })
            }
            None if identity.cluster_wide => {
                let error = Error::new(
                    SqlState::INVALID_CATALOG_NAME,
                    format!("database \"{}\" does not exist", startup.database),
                );
                Err(error.with_hint("The first database is main. `vivarium database list` shows all.").into())
            }
            None => Err(self.reject(&startup, "no such database")),
        }
    }

    /// A client that needs no key is authenticated only if it names one, so that rules can be tried in development.
    fn authenticate(&mut self, database: &Database, startup: &Startup) -> Result<Session, SessionError> {
        // A throttled address costs the leader nothing, and can still sign in with a key that this node knows.
        let consistency = if self.guard.is_throttled() { Consistency::Stale } else { Consistency::Strong };
        let challenge =
            self.port.handle.block_on(Keys::of(database).challenge(&startup.user, consistency)).map_err(of_abort)?;
        if let Some(session) = self.guard.keyless().filter(|_| !challenge.has_key()) {
            return Ok(session);
        }
        let token = if challenge.takes_scram() {
            match scram::exchange(self.wire, &challenge, self.end_point.as_deref(), &self.port.runtime, self.deadline)?
            {
                Proof::Of(token) => Some(token),
                Proof::None => None,
                // A client that requires channel binding refuses this. Any other would answer the proxy's own request too.
                Proof::Relayed => {
                    tracing::warn!(
                        "a client sees another certificate: if a proxy terminates TLS, set sql.behind_proxy"
                    );
                    self.ask_for_token(&challenge)?
                }
            }
        } else {
            self.ask_for_token(&challenge)?
        };
        // The name is not logged: it may be a token that was typed in the wrong place.
        let reason =
            if challenge.has_key() { "the password is not the key's token" } else { "no valid key has this name" };
        token.map(Session::token).ok_or_else(|| self.reject(startup, reason))
    }

    /// Asks for the token as a cleartext password.
    fn ask_for_token(&mut self, challenge: &Challenge) -> Result<Option<Token>, SessionError> {
        self.wire.output.authentication(CLEARTEXT_PASSWORD, &[]);
        self.wire.flush(self.deadline)?;
        let password = self.wire.read_password(self.deadline)?;
        Ok(challenge.verify_token(&Secret::new(Fields(&password).text()?.to_owned())))
    }

    fn reject(&self, startup: &Startup, reason: &str) -> SessionError {
        let failure = self.guard.reject(&startup.database, reason);
        if failure.code != Code::Unauthenticated {
            return of_failure(failure).into();
        }
        let error = Error::new(
            SqlState::INVALID_PASSWORD,
            format!("password authentication failed for user \"{}\"", startup.user),
        );
        error.with_hint("The user is the name of an API key of this database, and the password is its token.").into()
    }
}
