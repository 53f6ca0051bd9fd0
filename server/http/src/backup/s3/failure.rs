//! Why a request to a store has failed, what can help, and how to tell the operator.

use super::key::Credentials;
use super::xml;
use vivarium_backup::ErrorKind;

const QUOTED_CHARACTERS_MAX: usize = 300;
/// Ample for the name of a region.
const REGION_BYTES_MAX: usize = 64;

/// Why a request has failed.
pub(super) enum Failure {
    /// No complete answer came, for this reason.
    Silent(String),
    Refused {
        status: u16,
        code: String,
        message: String,
        /// The bucket's region, if the request was refused for naming another one.
        region: Option<String>,
    },
    /// The answer is not that of a store.
    Foreign,
}

impl Failure {
    /// The failure of an answer, with its header `x-amz-bucket-region`, to a request that `credentials` have signed.
    pub fn of(status: u16, region: Option<&str>, text: &str, credentials: &Credentials) -> Failure {
        let error = xml::parse(text, "Error");
        let member = |name: &str| xml::child(error.as_ref()?.root_element(), name);
        let code = member("Code").unwrap_or_default().to_owned();
        let region = region.or_else(|| member("Region")).map(|region| credentials.redact(region));
        let region = region.filter(|region| is_misdirected(status, &code) && is_region(region));
        Failure::Refused { status, code, message: credentials.redact(member("Message").unwrap_or_default()), region }
    }

    pub fn has_code(&self, wanted: &str) -> bool {
        matches!(self, Failure::Refused { code, .. } if code == wanted)
    }

    /// Whether the same request may succeed later.
    pub fn is_transient(&self) -> bool {
        match self {
            Failure::Silent(_) => true,
            Failure::Refused { status: 501, .. } | Failure::Foreign => false,
            // 409: two conditional writes have met.
            Failure::Refused { status, code, .. } => {
                matches!(status, 408 | 409 | 429 | 500..) || code == "RequestTimeout"
            }
        }
    }

    /// Whether another key may be accepted.
    pub fn is_of_key(&self) -> bool {
        matches!(self, Failure::Refused { status, code, .. } if is_of_key(*status, code))
    }

    pub fn kind(&self) -> ErrorKind {
        if self.is_transient() { ErrorKind::StoreUnavailable } else { ErrorKind::StoreRefused }
    }

    /// What the store did, and advice. The store's address precedes it.
    pub fn describe(&self) -> String {
        match self {
            Failure::Silent(reason) => {
                format!("did not send a complete response ({reason}). Check the endpoint and the network.")
            }
            Failure::Foreign => "does not respond like an S3-compatible store. Check the endpoint.".to_owned(),
            Failure::Refused { status, code, message, region } => {
                let said = format!("{status} {code} {message}");
                let said = String::from_iter(said.chars().filter(|it| !it.is_control()).take(QUOTED_CHARACTERS_MAX));
                let region = region.as_ref().map(|region| format!(" The bucket is in the region {region}."));
                format!("returned \"{}\".{}{}", said.trim_end(), region.unwrap_or_default(), advice(*status, code))
            }
        }
    }
}

/// Whether a text can be the region of some store. It may become part of a host's name.
pub(super) fn is_region(text: &str) -> bool {
    (1..=REGION_BYTES_MAX).contains(&text.len())
        && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte))
}

fn is_misdirected(status: u16, code: &str) -> bool {
    matches!(status, 300..=399) || matches!(code, "AuthorizationHeaderMalformed" | "IllegalLocationConstraintException")
}

fn is_of_key(status: u16, code: &str) -> bool {
    matches!(status, 401 | 403) || matches!(code, "ExpiredToken" | "InvalidToken" | "TokenRefreshRequired")
}

fn advice(status: u16, code: &str) -> &'static str {
    match (status, code) {
        (_, "NoSuchBucket") => " Create the bucket, or correct its name.",
        (_, "NoSuchKey") => " If the endpoint ends with the bucket name, remove the name.",
        (_, "RequestTimeTooSkewed") => " Correct the clock of this machine.",
        _ if is_misdirected(status, code) => " Check the region and the endpoint.",
        (_, "AccessDenied") => {
            " The key must be allowed to read, write, list and delete there. If the bucket's policy demands encryption, \
             set backup.server_side_encryption."
        }
        _ if is_of_key(status, code) => " Check the access key and its secret.",
        (507, _) => " The store is full: free up space.",
        _ => "",
    }
}
