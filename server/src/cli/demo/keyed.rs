//! The demo with a key, for a container: its port is reached from outside, so no caller is trusted for being local.

use crate::client::{Client, ClientOptions, Credential};
use crate::schema_file::SchemaFile;
use crate::serve;
use crate::terminal::{CliError, Exit};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use vivarium_http::admin_key;
use vivarium_http::config::Settings;

/// Serves the demo until a signal, and prints a link with its key.
///
/// # Errors
/// As `serve`, and when the address cannot be reached through loopback.
pub fn run(mut settings: Settings, schema: SchemaFile) -> Result<(), CliError> {
    let loopback: IpAddr = match settings.listen.ip() {
        own if own.is_loopback() => own,
        IpAddr::V4(own) if own.is_unspecified() => Ipv4Addr::LOCALHOST.into(),
        IpAddr::V6(own) if own.is_unspecified() => Ipv6Addr::LOCALHOST.into(),
        _ => return Err(CliError::new(Exit::Usage, "With --with-key the demo listens on loopback, 0.0.0.0 or [::].")),
    };
    let in_folder = settings.data.join(admin_key::FILE_NAME);
    let key_file = settings.auth.admin_key_file.get_or_insert(in_folder).clone();
    let after_start = move |address: SocketAddr, _| {
        let port = address.port();
        let options = ClientOptions { credential: Credential::given(Some(&key_file))?, ..ClientOptions::default() };
        super::fill(&Client::with_options(&format!("http://{}", SocketAddr::new(loopback, port)), options)?)?;
        let key = admin_key::read(&key_file).map_err(|error| CliError::file("read", &key_file, &error))?;
        Ok(Some(format!(
            "\nOpen this link in a browser to explore the shop. If you published another port, use that:\n\n    \
             http://localhost:{port}/#key={key}\n\nPrograms send the key as `Authorization: Bearer KEY`, and the \
             command line takes it from VIVARIUM_KEY.\nThe demo is not encrypted: publish its port on 127.0.0.1 only. \
             Ctrl-C stops it.\n"
        )))
    };
    serve::run(settings, Some(schema), Some(Box::new(after_start)))
}
