//! A node with its databases, and a wall clock that tests can advance.

pub use crate::fixtures::server::run;
use crate::fixtures::server::{json, request};
pub use crate::schema_change::cluster::{soon, until};
use serde_json::Value;
use std::time::Duration;
use vivarium_consensus::{CommitOptions, Consistency, Error, Node, NodeOptions, Transaction, restore_and_replay};
use vivarium_schema::auth::{Expiry, Identity, NewKey, Scope, Secret, SignedIn, SignedUp, Token};
use vivarium_schema::control::{Accounts, Keys};
use vivarium_schema::database::{ApplyOptions, backup_filter};
use vivarium_schema::plan::Limits;
use vivarium_schema::{Catalog, Code, Database, Databases, Session, TransactionError};
use vivarium_storage::engine::{Scan, catalog_key};
use vivarium_storage::runtime::Runtime;
use vivarium_storage::{DatabaseId, Key, KeyRange, Space, StoreOptions, WalOptions};

pub const DAY: Duration = Duration::from_secs(86_400);
pub const ANN: &str = "ann@example.com";
pub const NOTES: &str = "type Note @collection { id: ID! text: String }";
pub const USERS: &str = r#"
    type User @collection @account(login: "email", subject: "subject")
      @access(to: [CREATE, READ, UPDATE], role: "user", where: { id: { eq: "$user.id" } }) {
      id: ID!
      email: Email! @unique
      name: String
      subject: String @unique @access(to: [READ])
    }"#;

pub struct Host {
    pub databases: Databases,
    pub main: Database,
    _dir: tempfile::TempDir,
}

impl Host {
    pub async fn open(schema: &str) -> Host {
        let host = Host::in_folder(tempfile::tempdir().unwrap(), 7).await;
        apply(&host.main, schema).await;
        host
    }

    pub async fn in_folder(dir: tempfile::TempDir, seed: u64) -> Host {
        let node = crate::schema_change::cluster::node(&dir.path().join("data"), seed).await;
        let databases = Databases::new(node, Limits::default());
        Host { main: databases.open_main().await.unwrap(), databases, _dir: dir }
    }

    /// A node on which no work for all databases runs by itself.
    pub async fn without_tasks() -> Host {
        let dir = tempfile::tempdir().unwrap();
        let databases = Databases::new(crate::schema_change::cluster::node(dir.path(), 7).await, Limits::default());
        Host { main: databases.main().clone(), databases, _dir: dir }
    }

    /// A node on a restored backup of all databases, or of one.
    pub async fn restored(&self, only: Option<DatabaseId>) -> Host {
        let dir = tempfile::tempdir().unwrap();
        let wal = WalOptions { segment_bytes: 1 << 20, ..WalOptions::default() };
        let store = StoreOptions { workers: 0, ..StoreOptions::default() };
        let options =
            NodeOptions { dir: dir.path().join("data"), store, wal, runtime: Runtime::seeded(8), cluster: None };
        let mut chunks = self.node().store().unwrap().snapshot().export_newest().retain(backup_filter(only));
        restore_and_replay(&options, &mut chunks, &mut std::iter::empty(), &|snapshot| {
            Databases::restore_marks(snapshot, options.runtime.now_micros())
        })
        .await
        .unwrap();
        Host::in_folder(dir, 9).await
    }

    pub fn node(&self) -> &Node {
        self.main.node()
    }

    /// Sets the clock this far ahead of the real time.
    pub fn travel_to(&self, ahead: Duration) {
        self.node().runtime().skew(ahead.as_micros().try_into().unwrap());
    }

    /// Creates the first key, which turns on authentication.
    pub async fn close(&self) -> Session {
        key(&self.main, Scope::Cluster, "root", "admin").await
    }

    pub async fn create(&self, name: &str, schema: &str) -> Database {
        self.databases.create(&Session::admin(), name, Default::default()).await.unwrap();
        let database = self.databases.get(name).await.unwrap().unwrap();
        apply(&database, schema).await;
        database
    }

    pub async fn accepts(&self, session: &Session) -> bool {
        accepts(&self.main, session).await
    }

    pub async fn identify(&self, session: &Session) -> Identity {
        self.main.identify(session, Consistency::Strong).await.unwrap()
    }

    pub async fn sign_up(&self, login: &str) -> SignedIn {
        match Accounts::of(&self.main).sign_up(login, &hash("first"), None).await.unwrap() {
            SignedUp::SignedIn(signed_in) => signed_in,
            SignedUp::Pending(_) => panic!("the schema verifies logins"),
        }
    }

    pub async fn sign_in(&self, login: &str) -> Result<Session, TransactionError> {
        Ok(bearer(&self.session_token(login).await?))
    }

    pub async fn session_token(&self, login: &str) -> Result<Secret, TransactionError> {
        let password = Accounts::of(&self.main).password_of_login(login).await?.unwrap();
        Ok(Accounts::of(&self.main).sign_in(&password).await?.token)
    }

    pub async fn password(&self, login: &str) -> Option<String> {
        Accounts::of(&self.main)
            .password_of_login(login)
            .await
            .unwrap()
            .map(|password| password.hash.expose().to_owned())
    }

    pub fn cells(&self, space: Space, prefix: &[u8]) -> Vec<(Key, Vec<u8>)> {
        let snapshot = self.node().store().unwrap().snapshot();
        let scan = Scan { range: KeyRange::prefix(prefix), reverse: false, limit: usize::MAX };
        let rows = snapshot.scan(space, &scan, snapshot.version()).unwrap().map(Result::unwrap);
        rows.map(|(key, cell)| (Key::from(&*key), cell.value.to_vec())).collect()
    }

    /// The kind byte of each credential cell of `main`.
    pub fn credential_kinds(&self) -> Vec<u8> {
        self.cells(Space::Meta, &[0x0b, 0, 0, 0, 1]).iter().map(|(key, _)| key[5]).collect()
    }
}

pub async fn apply(database: &Database, schema: &str) {
    database.apply_schema(schema, ApplyOptions { force: true, ..ApplyOptions::default() }).await.unwrap();
}

pub fn new_key(name: &str, role: &str) -> NewKey {
    NewKey { name: name.to_owned(), roles: [role.to_owned()].into(), expiry: Expiry::Default }
}

pub async fn key(database: &Database, scope: Scope, name: &str, role: &str) -> Session {
    bearer(&Keys::of(database).create(&Session::admin(), scope, new_key(name, role)).await.unwrap().token)
}

pub fn token(secret: &Secret) -> Token {
    Token::parse(secret.expose()).unwrap()
}

pub fn bearer(secret: &Secret) -> Session {
    Session::token(token(secret))
}

pub fn hash(text: &str) -> Secret {
    Secret::new(text.to_owned())
}

pub async fn accepts(database: &Database, session: &Session) -> bool {
    let Err(refusal) = database.identify(session, Consistency::Strong).await else { return true };
    assert!(refusal.reason.is_some(), "{refusal:?}");
    assert_eq!(refusal.abort.into_failure(), vivarium_schema::auth::invalid_token());
    false
}

#[track_caller]
pub fn code<T>(result: Result<T, impl Into<TransactionError>>) -> Code {
    result.err().expect("the call is refused").into().into_failure().code
}

/// The whole response to an admin's operation.
pub async fn ask(database: &Database, query: &str) -> Value {
    json(&database.execute(request(query, serde_json::json!({})).into(), &Session::admin()).await)
}

pub async fn mutate(database: &Database, field: &str) {
    assert_eq!(ask(database, &format!("mutation {{ {field} {{ __typename }} }}")).await.get("errors"), None);
}

pub async fn begin(database: &Database) -> (Transaction, Catalog) {
    let transaction = database.node().begin(Consistency::Strong, soon()).await.unwrap();
    let cell = transaction.peek(&catalog_key(database.id())).unwrap().unwrap();
    (transaction, serde_json::from_slice(&cell.value).unwrap())
}

/// An uncommitted write by a caller whose credential came from the cache.
pub async fn pending_write(database: &Database, session: &Session) -> Transaction {
    assert!(accepts(database, session).await);
    let (mut transaction, catalog) = begin(database).await;
    database.authenticate(session, &catalog, &mut transaction).await.unwrap();
    transaction.put(Space::KeyValue, [1].into(), Vec::new());
    transaction
}

pub async fn commits(transaction: Transaction) -> bool {
    match transaction.commit(CommitOptions::default(), soon()).await {
        Ok(_) => true,
        Err(Error::Conflict) => false,
        Err(error) => panic!("{error}"),
    }
}
