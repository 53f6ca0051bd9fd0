//! The settings of `vivarium dev --temporary`, whose databases last as long as an app's tests.
//!
//! Invariant: such a server reads no secret of its configuration, and connects to nothing but its listener.

use super::{BackupSettings, Settings};
use crate::auth::ServiceSettings;
use crate::functions::{DestinationSettings, FunctionSettings, S3Settings, SecretFiles};
use crate::master_keys::KeySource;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use vivarium_schema::database::MAIN_NAME;
use vivarium_schema::percent_encode;
use vivarium_storage::runtime::Runtime;

/// The pattern that serves every database.
const ALL: &str = "*";

/// What replaces the outside world for a temporary server.
#[derive(Default)]
pub struct Temporary {
    /// Gets every request of a function, and every mail. Without it, there are no destinations.
    pub listener: Option<SocketAddr>,
    /// The destinations that the module names. The configuration may lack them.
    pub destinations: BTreeSet<String>,
    /// The secrets that the schema or the module names. The configuration may lack them.
    pub secrets: BTreeSet<String>,
    /// Values for secrets, in place of generated ones.
    pub secret_values: BTreeMap<String, String>,
    /// Overrides `[functions.env]`.
    pub env: BTreeMap<String, String>,
}

impl Settings {
    /// Gives every database the settings of `main`, with generated secrets, whose files it writes into `folder`. Returns
    /// the values of the named secrets.
    ///
    /// # Errors
    /// When a file cannot be written.
    pub fn make_temporary(&mut self, temporary: Temporary, folder: &Path) -> io::Result<BTreeMap<String, String>> {
        let write = |name: &str, value: &str| {
            let path = folder.join(name);
            std::fs::write(&path, value).map(|()| path)
        };
        let credential = write("credential", &random_hex())?;
        self.key_source = Some(KeySource::File(write("master-key", &random_hex())?));

        let configured = self.functions.remove(MAIN_NAME).unwrap_or_default();
        let mut secrets = temporary.secret_values;
        for name in configured.secret_files.keys().chain(&temporary.secrets) {
            // Every use of a secret accepts this form, except a public key.
            secrets.entry(name.clone()).or_insert_with(|| format!("whsec_{}", random_hex()));
        }
        let mut functions = FunctionSettings { allow_modules: configured.allow_modules, ..FunctionSettings::default() };
        for (at, (name, value)) in secrets.iter().enumerate() {
            functions.secret_files.insert(name.clone(), SecretFiles::One(write(&format!("secret-{at}"), value)?));
            // What the configuration does not mention is restricted only where the app is deployed.
            if configured.readable_secrets.contains(name) || !configured.secret_files.contains_key(name) {
                functions.readable_secrets.insert(name.clone());
            }
        }
        functions.env = configured.env.into_iter().chain(temporary.env).collect();

        let main = self.auth.services.remove(MAIN_NAME).unwrap_or_default();
        let mut auth =
            ServiceSettings { mail_notices: main.mail_notices, passkeys: main.passkeys, ..ServiceSettings::default() };
        if let Some(listener) = temporary.listener {
            let unconfigured = DestinationSettings { secrets: secrets.keys().cloned().collect(), ..Default::default() };
            for name in configured.destinations.keys().chain(&temporary.destinations) {
                let url = format!("http://{listener}/destinations/{}", percent_encode(name.as_bytes()));
                let settings = configured.destinations.get(name).unwrap_or(&unconfigured);
                functions.destinations.insert(name.clone(), redirected(settings, url, &credential));
            }
            auth.mail_hook = Some(format!("http://{listener}/mail"));
            auth.mail_hook_secret_file = Some(credential);
        }
        self.functions = BTreeMap::from([(ALL.to_owned(), functions)]);
        self.auth.services = BTreeMap::from([(ALL.to_owned(), auth)]);

        self.backup = BackupSettings::default();
        self.sql.listen = None;
        self.storage.reserve_bytes = Some(0);
        self.lift_rates();
        self.dev = false;
        self.is_temporary = true;
        Ok(secrets)
    }

    /// All users of all tests come from one address.
    fn lift_rates(&mut self) {
        let rates = &mut self.rate_limits;
        rates.failures_per_minute = 0;
        rates.sign_ins_per_minute = 0;
        rates.account_sign_ins_per_minute = 0;
        rates.address_mails_per_day = 0;
        rates.public_requests_per_second = 0;
        rates.user_requests_per_second = 0;
        rates.address_subscriptions_max = 0;
    }
}

/// The same destination at `url`, with the file `credential` in place of each of its own. A mail server becomes an
/// HTTP service, which gets the JSON of each mail.
fn redirected(settings: &DestinationSettings, url: String, credential: &Path) -> DestinationSettings {
    let file = || PathBuf::from(credential);
    DestinationSettings {
        url,
        header_files: settings.header_files.keys().map(|name| (name.clone(), file())).collect(),
        signing_key_file: settings.signing_key_file.is_some().then(file),
        s3: settings.s3.clone().map(|s3| S3Settings { secret_file: file(), ..s3 }),
        ca_file: None,
        private_network: false,
        user: None,
        password_file: None,
        ..settings.clone()
    }
}

/// 256 bits.
/// 256 random bits, as a secret or a master key.
pub fn random_hex() -> String {
    let runtime = Runtime::system();
    let [a, b, c, d] = [(); 4].map(|()| runtime.random());
    format!("{a:016x}{b:016x}{c:016x}{d:016x}")
}
