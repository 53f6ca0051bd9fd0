//! Certificates for the nodes of a cluster, all signed by one test authority.

use rcgen::{BasicConstraints, CertificateParams, IsCa, Issuer, KeyPair};
use std::path::Path;
use std::time::Duration;

/// When a certificate expires by default, in Unix time: 2100-01-01.
pub const EXPIRY_SECONDS: u64 = 4_102_444_800;

/// The expiry that these metrics report for the certificate of `clients` or `peers`.
pub fn reported_expiry(metrics: &str, audience: &str) -> Option<u64> {
    let series = format!("vivarium_certificate_expiry_timestamp_seconds{{audience=\"{audience}\"}} ");
    let value = metrics.lines().find_map(|line| line.strip_prefix(&series)).unwrap();
    (value != "NaN").then(|| value.trim_end_matches(".0").parse().unwrap())
}

/// A certificate authority.
pub struct Authority {
    certificate: String,
    issuer: Issuer<'static, KeyPair>,
}

impl Authority {
    pub fn new() -> Authority {
        let key = KeyPair::generate().unwrap();
        let mut params = CertificateParams::new(Vec::new()).unwrap();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        Authority { certificate: params.self_signed(&key).unwrap().pem(), issuer: Issuer::new(params, key) }
    }

    /// Writes a certificate for this host into a folder. Returns the arguments that pass it to a node.
    pub fn sign(&self, host: &str, folder: &Path) -> Vec<String> {
        self.sign_until(host, folder, EXPIRY_SECONDS)
    }

    /// The same for a certificate that expires at this Unix time.
    pub fn sign_until(&self, host: &str, folder: &Path, expiry_seconds: u64) -> Vec<String> {
        let key = KeyPair::generate().unwrap();
        let mut params = CertificateParams::new([host.to_owned()]).unwrap();
        params.not_after = rcgen::date_time_ymd(1970, 1, 1) + Duration::from_secs(expiry_seconds);
        let certificate = params.signed_by(&key, &self.issuer).unwrap();
        let files =
            [("certificate", certificate.pem()), ("key", key.serialize_pem()), ("authority", self.certificate.clone())];
        let mut arguments = Vec::new();
        for (name, text) in files {
            let path = folder.join(format!("{name}.pem"));
            std::fs::write(&path, text).unwrap();
            arguments.extend([format!("--cluster-{name}"), path.to_str().unwrap().to_owned()]);
        }
        arguments
    }
}
