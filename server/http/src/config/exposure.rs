//! Settings that open the server to other machines and origins, and the conditions for doing so.

use super::patterns::{is_host, is_origin};
use super::{HttpSettings, Settings, SettingsError};
use crate::http::path_prefix;
use serde::Deserialize;
use std::path::PathBuf;

/// The options that override `[http]`.
#[derive(Clone, Debug, Default, clap::Args)]
pub struct ExposureFlags {
    /// All clients connect through a proxy that terminates TLS and appends to X-Forwarded-For
    #[arg(
        long,
        env = "VIVARIUM_BEHIND_PROXY",
        value_parser = clap::builder::BoolishValueParser::new(),
        help_heading = "Network"
    )]
    behind_proxy: bool,
    /// The host names that clients may use, in addition to localhost; also NAME:PORT and *.example.com
    #[arg(
        long = "host",
        env = "VIVARIUM_HOSTS",
        value_name = "NAME,...",
        value_delimiter = ',',
        help_heading = "Network"
    )]
    hosts: Vec<String>,
    /// The web origins that may call this server (CORS), such as https://*.example.com
    #[arg(
        long = "origin",
        env = "VIVARIUM_ORIGINS",
        value_name = "URL,...",
        value_delimiter = ',',
        help_heading = "Network"
    )]
    origins: Vec<String>,
    /// The path under which a proxy publishes this server, such as /vivarium
    #[arg(long, env = "VIVARIUM_PATH_PREFIX", value_name = "PATH", help_heading = "Network")]
    path_prefix: Option<String>,
    /// The certificate chain for clients (PEM); reloaded when it changes
    #[arg(long, env = "VIVARIUM_TLS_CERTIFICATE", value_name = "FILE", help_heading = "TLS")]
    tls_certificate: Option<PathBuf>,
    /// The private key of --tls-certificate (PEM)
    #[arg(long, env = "VIVARIUM_TLS_KEY", value_name = "FILE", help_heading = "TLS")]
    tls_key: Option<PathBuf>,
}

/// The files for TLS with clients: both, or none.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct TlsFiles {
    /// The certificate chain, in PEM.
    pub certificate: Option<PathBuf>,
    /// Its private key, in PEM.
    pub key: Option<PathBuf>,
}

impl ExposureFlags {
    /// Overrides the file's settings and validates the result.
    pub(super) fn apply_to(self, file: HttpSettings) -> Result<HttpSettings, SettingsError> {
        // A list in a variable may have spaces, or an entry that expanded to nothing.
        let hosts = if self.hosts.is_empty() { file.hosts } else { self.hosts };
        let hosts = hosts.iter().map(|host| host.trim().to_owned()).filter(|host| !host.is_empty()).collect();
        let http = HttpSettings {
            tls: TlsFiles {
                certificate: self.tls_certificate.or(file.tls.certificate),
                key: self.tls_key.or(file.tls.key),
            },
            behind_proxy: self.behind_proxy || file.behind_proxy,
            hosts,
            path_prefix: self.path_prefix.unwrap_or(file.path_prefix).trim_end_matches('/').to_owned(),
            origins: if self.origins.is_empty() { file.origins } else { self.origins },
            ..file
        };
        if http.tls.certificate.is_some() != http.tls.key.is_some() {
            return Err(SettingsError::invalid("TLS for clients needs two files: --tls-certificate and --tls-key."));
        }
        if let Some(origin) = http.origins.iter().find(|origin| !is_origin(origin)) {
            let message = format!(
                "\"{origin}\" in http.origins is not an origin as browsers send it. Write it without a path or a \
                 default port, as in https://app.example, https://*.app.example or http://localhost:5173."
            );
            return Err(SettingsError::invalid(message));
        }
        path_prefix::check(&http.path_prefix).map_err(SettingsError::invalid)?;
        Ok(http)
    }
}

impl HttpSettings {
    /// One warning for each entry of `hosts` that matches no request.
    pub fn ignored_entries(&self) -> Vec<String> {
        let hosts = self.hosts.iter().filter(|host| !is_host(host)).map(|host| {
            format!(
                "\"{host}\" in http.hosts (--host) matches no request: write a name or an address without a scheme or \
                 a path, as in db.example, db.example:8443, *.example.org or fd00::1"
            )
        });
        hosts.collect()
    }
}

impl Settings {
    /// Whether other machines can reach the server. If so, no caller is trusted for being local.
    pub fn is_exposed(&self) -> bool {
        !self.listen.ip().is_loopback() || self.http.behind_proxy
    }

    /// Checks the conditions of an exposed server that are known before its folder opens.
    ///
    /// # Errors
    /// Lists every missing safeguard.
    pub fn check_exposure(&self) -> Result<(), SettingsError> {
        self.check_sql()?;
        let conditions = [
            (
                self.http.tls.certificate.is_some() || self.http.behind_proxy || self.is_keyed_demo,
                "TLS, or a proxy that provides it:\n      --tls-certificate FILE --tls-key FILE\n      --behind-proxy",
            ),
            (
                !self.http.hosts.is_empty() || self.is_keyed_demo,
                "the names under which clients reach it:\n      --host db.example.com",
            ),
            (!self.auth.dev, "production mode, because --dev and the demo require no key:\n      vivarium serve"),
        ];
        let mut missing: Vec<String> =
            conditions.iter().filter(|(holds, _)| !holds).map(|(_, advice)| (*advice).to_owned()).collect();
        if !self.is_exposed() || missing.is_empty() {
            return Ok(());
        }
        if self.auth.admin_key_file.is_none() {
            missing.push(format!("access keys, if it has none yet:{}", self.key_commands()));
        }
        Err(self.refuse_exposure(&missing))
    }

    /// The failure of an exposed server whose database turns out to have no key.
    pub fn missing_admin_key(&self) -> SettingsError {
        self.refuse_exposure(&[format!("an admin key:{}", self.key_commands())])
    }

    fn key_commands(&self) -> String {
        format!(
            "\n      vivarium key create admin --role admin --data {}\n      --admin-key-file FILE",
            self.data.display()
        )
    }

    fn refuse_exposure(&self, missing: &[String]) -> SettingsError {
        let message = format!(
            "Refusing to serve other machines on {}. The server needs (one line of each item):\n  - {}",
            self.sql.listen.clone().filter(|_| !self.is_exposed()).unwrap_or_else(|| self.listen.to_string()),
            missing.join("\n  - ")
        );
        SettingsError::invalid(message)
    }
}
