//! A server with an SQL port.

use super::client::Client;
use crate::harness::certificates::Authority;
use crate::harness::{Server, TestDir};
use std::ops::Deref;
use tokio_rustls::rustls::pki_types::CertificateDer;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::{ClientConfig, RootCertStore};

pub const ACCOUNTS: &str = "CREATE TABLE accounts (id int PRIMARY KEY, balance int NOT NULL CHECK (balance >= 0));
    INSERT INTO accounts VALUES (1, 100), (2, 100), (3, 100)";

pub struct SqlServer {
    pub server: Server,
    pub address: String,
    pub dir: TestDir,
}

impl SqlServer {
    /// An open database that is empty.
    pub fn start() -> SqlServer {
        SqlServer::with("", "")
    }

    /// A database with this schema and configuration. It is open unless the schema has access rules.
    pub fn with(schema: &str, config: &str) -> SqlServer {
        SqlServer::start_in(TestDir::new(), schema, config, &[])
    }

    /// A server with a certificate, the configuration of a client that trusts it, and the token of the key `admin`.
    pub fn with_tls() -> (SqlServer, ClientConfig, String) {
        let dir = TestDir::new();
        Authority::new().sign("localhost", &dir.path(""));
        let mut roots = RootCertStore::empty();
        roots.add(CertificateDer::from_pem_file(dir.path("authority.pem")).unwrap()).unwrap();
        let config = ClientConfig::builder_with_provider(vivarium_consensus::crypto_provider())
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_root_certificates(roots)
            .with_no_client_auth();
        let (certificate, key, admin) = (dir.text("certificate.pem"), dir.text("key.pem"), dir.text("admin.key"));
        let arguments = ["--tls-certificate", &certificate, "--tls-key", &key, "--admin-key-file", &admin];
        let server = SqlServer::start_in(dir, "", "", &arguments);
        let token = std::fs::read_to_string(server.dir.path("admin.key")).unwrap();
        (server, config, token.trim().to_owned())
    }

    pub fn start_in(dir: TestDir, schema: &str, config: &str, more: &[&str]) -> SqlServer {
        let (data, config, file) =
            (dir.text("data"), dir.write("vivarium.toml", config), dir.write("schema.graphql", schema));
        let mut arguments = vec!["--data", &data, "--config", &config, "--sql-listen", "127.0.0.1:0", "--log", "json"];
        arguments.extend(["--schema", &file].into_iter().filter(|_| !schema.is_empty()));
        let server = Server::start(&[&arguments, more].concat());
        SqlServer { address: sql_address(&server), server, dir }
    }

    /// An admin's session, after it has run `setup`. It has no key, unless the server has created `first-admin`.
    pub fn session(&self, setup: &str) -> Client {
        let mut client = match self.admin_key() {
            Some(key) => self.sign_in("first-admin", "main", &key).unwrap(),
            None => self.sign_in("someone", "main", "").unwrap(),
        };
        client.run(setup);
        client
    }

    /// A session, or the SQLSTATE of its refusal.
    pub fn sign_in(&self, user: &str, database: &str, password: &str) -> Result<Client, String> {
        Client::connect(&self.address).sign_in(&[("user", user), ("database", database)], password)
    }

    /// The value of a metric.
    pub fn metric(&self, name: &str) -> f64 {
        self.get("/metrics", self.admin_key().as_deref()).metric(name).unwrap_or(0.0)
    }
}

impl Deref for SqlServer {
    type Target = Server;

    fn deref(&self) -> &Server {
        &self.server
    }
}

/// The address of the SQL port, from the log.
pub fn sql_address(server: &Server) -> String {
    let line = server.await_log("serving SQL");
    let port: String = line.split("127.0.0.1:").nth(1).unwrap().chars().take_while(char::is_ascii_digit).collect();
    format!("127.0.0.1:{port}")
}
